#!/usr/bin/env bash
# zxing-cpp reads a mirrored QR code, but exchanges two of its corners and does not say that it is mirrored.
#
# zxing-cpp 3.2.3. A code and its transpose give the same text, position, rotation and `extra`, although the top right
# corner of one is the bottom left corner of the other. A mapping that is fitted to the corners of codes on a mirrored
# page is therefore wrong. `to_image` returns the modules as they were seen, so compare that with the original.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check --no-deps zxing-cpp==3.2.3 numpy==2.6.0

seen=$("$folder/venv/bin/python" - <<'PYTHON'
import numpy as np
import zxingcpp

image = np.array(zxingcpp.create_barcode("PAGE1", zxingcpp.BarcodeFormat.QRCode).to_image(scale=5))
(plain,) = zxingcpp.read_barcodes(image)
(mirrored,) = zxingcpp.read_barcodes(image.T.copy())
for code in (plain, mirrored):
    print(code.text, code.position, code.rotation)
print("same extra:", plain.extra == mirrored.extra)
print("modules transposed:", np.array_equal(np.array(plain.to_image()).T, mirrored.to_image()))
PYTHON
)
echo "$seen"
[ "$seen" = "PAGE1 20x20 125x20 125x125 20x125 0
PAGE1 20x20 125x20 125x125 20x125 0
same extra: True
modules transposed: True" ]
