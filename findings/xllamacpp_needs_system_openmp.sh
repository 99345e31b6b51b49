#!/usr/bin/env bash
# xllamacpp's manylinux wheel loads the system's OpenMP runtime, although its tag says that it needs no such library.
#
# xllamacpp 2026.10.11549 on x86-64. The manylinux2014 policy (PEP 599) does not list libgomp, so a wheel has to bundle
# it. This one does not. pip installs it without a warning on a minimal Debian 12, and the import then fails with
# "libgomp.so.1: cannot open shared object file". A computer that has gcc hides the problem. Install libgomp1.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --only-binary :all: xllamacpp==2026.10.11549

seen=$("$folder/venv/bin/python" - <<'PYTHON'
import sys
from importlib.metadata import distribution
from pathlib import Path

wheel = distribution("xllamacpp")
print("manylinux2014:", "manylinux2014_x86_64" in wheel.read_text("WHEEL"))
print("bundles libgomp:", any("libgomp" in file.name for file in wheel.files))
try:
    import xllamacpp
except ImportError as error:
    uses_system = "libgomp.so.1" in str(error)
else:
    mappings = Path("/proc/self/maps").read_text().splitlines()
    uses_system = any("libgomp" in line and sys.prefix not in line for line in mappings)
print("needs the system's libgomp:", uses_system)
PYTHON
)
echo "$seen"
[ "$seen" = "manylinux2014: True
bundles libgomp: False
needs the system's libgomp: True" ]
