#!/usr/bin/env bash
# scanimage labels the JPEG in a greyscale PDF as DeviceRGB, and PDFium draws a white page without an error.
#
# sane-utils 1.2.1 (Debian 12), pypdfium2 5.16.1. The scan looks like a blank sheet, although the JPEG is intact. Extract
# the image's stream, and decode it with a JPEG library.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3.14 -m venv venv
venv/bin/pip install -q --disable-pip-version-check pypdfium2==5.16.1 pillow==13.1.0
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
venv/bin/python - <<'PYTHON'
import io
from pathlib import Path

import pypdfium2
from PIL import Image

page = pypdfium2.PdfDocument("scan.pdf")[0]
jpeg = Image.open(io.BytesIO(bytes(next(page.get_objects()).get_data())))
rendered = page.render().to_pil().convert("L")
print("JPEG:", jpeg.mode, jpeg.getextrema(), "rendered:", rendered.getextrema())
assert b"/ColorSpace /DeviceRGB" in Path("scan.pdf").read_bytes()
assert jpeg.mode == "L" and jpeg.getextrema()[0] < 10
assert rendered.getextrema() == (255, 255)
PYTHON
