#!/usr/bin/env bash
# Reading the tab order changes which widget PySide6 takes for the owner of another.
#
# In PySide6 6.11.3, `first.nextInFocusChain()` records its result as a child of `first`, although Qt's parent is unchanged.
# Tools that check keyboard access should walk `children()` instead.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-compile PySide6-Essentials==6.11.3

cat >"$folder/chain.py" <<'PYTHON'
import shiboken6
from PySide6.QtWidgets import QApplication, QLineEdit, QPushButton, QWidget


def owner(widget: QWidget) -> str:
    (line,) = [line for line in shiboken6.dump(widget).splitlines() if line.startswith("parent")]
    return line.split()[1].rpartition(".")[2]


app = QApplication(["chain"])
window = QWidget()
first = QLineEdit(window)
second = QPushButton(window)
print("owner before:", owner(second))
assert first.nextInFocusChain() is second
print("owner after:", owner(second))
print("Qt's parent is the window:", second.parentWidget() is window)
PYTHON

seen=$(QT_QPA_PLATFORM=offscreen "$folder/venv/bin/python" "$folder/chain.py")
echo "$seen"
[ "$seen" = "owner before: QWidget
owner after: QLineEdit
Qt's parent is the window: True" ]
