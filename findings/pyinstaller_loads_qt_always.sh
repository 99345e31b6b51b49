#!/usr/bin/env bash
# A PyInstaller program loads Qt in every process, even those that never import it.
#
# PyInstaller 6.22.3 runs its PySide6 runtime hook before the first line of any program that mentions PySide6. The
# hook imports QtCore to set the plugin path, so a service, a worker or `--version` pays for Qt too: here 15 MB and 80
# of 130 ms. PySide6 6.12.1 finds its plugins without the hook, so the spec file can remove "pyi_rth_pyside6" from
# `analysis.scripts`.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check PySide6-Essentials==6.12.1 pyinstaller==6.22.3

cat >"$folder/program.py" <<'PYTHON'
import sys

print("Qt is loaded:", "PySide6.QtCore" in sys.modules)
if "--window" in sys.argv:
    from PySide6.QtWidgets import QApplication

    print("Qt found its plugins:", QApplication([]).platformName() == "offscreen")
PYTHON

freeze() {
    (cd "$folder" && "$folder/venv/bin/pyinstaller" --log-level ERROR --noconfirm "$@")
}
freeze program.py
seen=$("$folder/dist/program/program")
sed -i 's/^pyz = /a.scripts = [each for each in a.scripts if each[0] != "pyi_rth_pyside6"]\npyz = /' "$folder/program.spec"
freeze program.spec
seen+=$'\n'$(QT_QPA_PLATFORM=offscreen "$folder/dist/program/program" --window)
echo "$seen"
[ "$seen" = "Qt is loaded: True
Qt is loaded: False
Qt found its plugins: True" ]
