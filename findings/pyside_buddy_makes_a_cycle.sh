#!/usr/bin/env bash
# A label whose buddy is one of its own ancestors makes PySide6 loop for ever.
#
# In PySide6 6.12.1, `setBuddy` and `setFocusProxy` record their argument as a child of the caller. With an ancestor, the
# record has a cycle, which Shiboken follows when a method such as `windowHandle` returns a new object. No signal
# handler runs meanwhile. Give them only a sibling or a descendant.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-compile PySide6-Essentials==6.12.1

seen=$(QT_QPA_PLATFORM=offscreen timeout 20 "$folder/venv/bin/python" -u - <<'PYTHON' || echo "status $?"
from PySide6.QtWidgets import QApplication, QLabel, QWidget

app = QApplication(["buddy"])
window = QWidget()
QLabel(window).setBuddy(window)
window.show()
print("shown")
window.windowHandle()
print("returned")
PYTHON
)
echo "$seen"
[ "$seen" = "shown
status 124" ]
