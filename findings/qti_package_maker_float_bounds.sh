#!/usr/bin/env bash
# qti-package-maker exports 0.7 ± 0.1 as a range that excludes 0.8.
#
# The canvas_qti_v1_2 engine of version 26.7.14 calculates the bounds in binary floats and writes all their digits.
# The middle of the range is then not the key either. We centre such a range on the key that `varequal` states.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check qti-package-maker==26.7.14

seen=$(venv/bin/python - <<'PYTHON'
import zipfile

from lxml import etree
from qti_package_maker.package_interface import QTIPackageInterface

bank = QTIPackageInterface("test", allow_mixed=True)
bank.add_item("NUM", ("What is the density?", 0.7, 0.1))
bank.save_package("canvas_qti_v1_2", "test.zip")
root = etree.fromstring(zipfile.ZipFile("test.zip").read("canvas_qti12_questions/canvas_qti12_questions.xml"))
print(*(root.findtext(".//{*}" + tag) for tag in ("vargte", "varequal", "varlte")))
PYTHON
)
echo "$seen"
[ "$seen" = "0.6 0.7 0.7999999999999999" ]
