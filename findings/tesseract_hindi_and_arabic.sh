#!/usr/bin/env bash
# Tesseract's Hindi model loses the digit 1, and tesserocr's iterator loses most of an Arabic line.
#
# `hin` from tessdata_fast 4.1.0 misreads years such as 1947, which `script/Devanagari` reads. For a right-to-left
# line, tesserocr's `GetIterator().GetUTF8Text(RIL.TEXTLINE)` returns a single word, backwards. The engine's own
# `GetUTF8Text` and `GetTSVText` are right. Neither fault raises an error. Requires Debian 12.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3.14 -m venv venv
venv/bin/pip install -q --disable-pip-version-check tesserocr==2.13.0 pillow==13.1.0
apt-get download -qq tesseract-ocr-{hin,ara,script-deva}=1:4.1.0-2 fonts-dejavu-core 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" .; done

OMP_THREAD_LIMIT=1 venv/bin/python - <<'PYTHON'
import sys
from pathlib import Path

import tesserocr
from PIL import Image, ImageDraw, ImageFont

font = ImageFont.truetype(next(Path("usr").rglob("DejaVuSans.ttf")), 36, layout_engine=ImageFont.Layout.BASIC)


def read(model, text):
    page = Image.new("L", (1000, 140), "white")
    ImageDraw.Draw(page).text((40, 40), text, "black", font)
    models = next(Path("usr").rglob(f"{model}.traineddata")).parent
    with tesserocr.PyTessBaseAPI(str(models), model, psm=tesserocr.PSM.SINGLE_BLOCK) as engine:
        engine.SetImage(page)
        whole = engine.GetUTF8Text().split()
        line = engine.GetIterator().GetUTF8Text(tesserocr.RIL.TEXTLINE).split()
    print(f"{model}: the engine gives {whole}, the iterator {line}")
    return whole, line


YEARS = ["1857", "1947", "2011"]
hindi, _ = read("hin", " ".join(YEARS))
devanagari, _ = read("Devanagari", " ".join(YEARS))
whole, line = read("ara", "ﺗﺘﻜﻮﻥ ﺍﻟﺨﻠﻴﺔ ﻣﻦ ﻏﺸﺎﺀ ﻭﻧﻮﺍﺓ"[::-1])  # shaped, in painting order
is_so = devanagari == YEARS and "1" not in "".join(hindi) and len(whole) == 5 and line == [whole[0][::-1]]
print("as described" if is_so else "this has changed")
sys.exit(not is_so)
PYTHON
