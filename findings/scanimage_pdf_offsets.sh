#!/usr/bin/env bash
# scanimage writes 0 for every offset in a PDF. Through a pipe it leaves out the page, and still exits with status 0.
#
# sane-utils 1.2.1 (Debian 12), pypdfium2 5.15.2. A reader must rebuild the cross-reference table of every such file, so an
# invalid table does not mean that a scan was damaged. Send the output to a file, never to a pipe.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check pypdfium2==5.15.2 pillow==13.0.0
mapfile -t missing < <(apt-get -s install --no-install-recommends sane-utils | awk '/^Inst/ {print $2}')
apt-get download -qq sane-utils libsane1 "${missing[@]}" 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" .; done
libraries=lib/$(uname -m)-linux-gnu
export LD_LIBRARY_PATH=$folder/$libraries:$folder/usr/$libraries
LD_LIBRARY_PATH+=:$folder/usr/$libraries/sane
export SANE_CONFIG_DIR=$folder
echo pnm >dll.conf  # a backend that scans an image file

venv/bin/python -c 'from PIL import Image; Image.linear_gradient("L").save("page.pgm")'
scan() { usr/bin/scanimage -d pnm:0 --filename page.pgm --resolution 200 --format=pdf; }
scan >scan.pdf
scan | cat >piped.pdf
venv/bin/python - <<'PYTHON'
import re
from pathlib import Path

import pypdfium2

offsets = [int(offset) for offset in re.findall(rb"(\d{10}) 00000 n", Path("scan.pdf").read_bytes())]
has_page = b"/Page" in Path("piped.pdf").read_bytes()
print("offsets:", offsets, "piped file has a page:", has_page)
assert set(offsets) == {0}
assert len(pypdfium2.PdfDocument("scan.pdf")) == 1
assert not has_page
PYTHON
