#!/usr/bin/env bash
# qti-package-maker writes QTI 2.1 choice and text items whose rules never set a score.
#
# The blackboard_qti_v2_1 engine of version 26.7.14 compares the response with the key in a `responseIf` that has no
# action, so a reader that runs the rules gives 0 for the right answer. Its numeric items do set SCORE.
# We use the declared key when no rule sets SCORE.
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
bank.add_item("MC", ("Which organ pumps blood?", ["Liver", "Heart"], "Heart"))
bank.add_item("FIB", ("Name the organ that pumps blood.", ["heart"]))
bank.add_item("NUM", ("How many chambers has it?", 4.0, 0.5))
bank.save_package("blackboard_qti_v2_1", "test.zip")
for number, kind in enumerate(("choice", "text", "numeric"), 1):
    item = etree.fromstring(zipfile.ZipFile("test.zip").read(f"qti21_items/item_{number:05}.xml"))
    print(kind, "conditions:", len(item.findall(".//{*}responseIf")), "actions:", len(item.findall(".//{*}setOutcomeValue")))
PYTHON
)
echo "$seen"
[ "$seen" = "choice conditions: 1 actions: 0
text conditions: 1 actions: 0
numeric conditions: 1 actions: 2" ]
