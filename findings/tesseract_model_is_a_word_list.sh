#!/usr/bin/env bash
# Tesseract's Latin-script model is 89 MB, of which 88.5 MB is a dictionary that it hardly needs.
#
# `script/Latin` from tessdata_fast 4.1.0 (Debian's tesseract-ocr-script-latn) covers over a hundred languages.
# Without its `lstm-word-dawg` component it is 0.6 MB, loads quickly and reads clean print equally well. Remove the
# component with `combine_tessdata` or the code below. Ambiguous characters (l, I, 1) suffer: about one word in 200 on
# our scans. Requires Debian or Ubuntu.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check tesserocr==2.13.0 pillow==13.1.0
(cd "$folder" && apt-get download -qq tesseract-ocr-script-latn 2>/dev/null && dpkg-deb -x ./*.deb .)

cat >"$folder/read.py" <<'PYTHON'
import re
import struct
import sys
import time
from pathlib import Path

import tesserocr
from PIL import Image, ImageDraw, ImageFont

WORDS = 19  # of the parts of a .traineddata file, the one called lstm-word-dawg
TEXT = """A river begins at its source, which may be a spring in the mountains.
De rivier begint bij haar bron in de bergen en stroomt daarna naar de zee.
Sungai mengalir dari gunung yang tinggi ke laut yang luas di bawah.
Il fiume nasce in montagna e scorre lento verso il mare dopo molti anni."""

whole = next(Path(sys.argv[1]).rglob("Latin.traineddata"))
data = whole.read_bytes()
(count,) = struct.unpack_from("<i", data)
starts = struct.unpack_from(f"<{count}q", data, 4)
ends = [min((other for other in (*starts, len(data)) if other > start), default=0) for start in starts]
parts = [data[start:end] if start >= 0 else None for start, end in zip(starts, ends, strict=True)]
parts[WORDS] = None
place, table = 4 + 8 * count, []
for part in parts:
    table.append(-1 if part is None else place)
    place += len(part or b"")
small = whole.with_name("small.traineddata")
small.write_bytes(struct.pack(f"<i{count}q", count, *table) + b"".join(filter(None, parts)))

page = Image.new("L", (1700, 400), "white")
ImageDraw.Draw(page).multiline_text((40, 40), TEXT, "black", ImageFont.load_default(44), spacing=24)
wanted = set(re.findall(r"\w+", TEXT))
found = {}
for model in (whole, small):
    began = time.monotonic()
    with tesserocr.PyTessBaseAPI(str(model.parent), model.stem) as engine:
        engine.SetImage(page)
        found[model] = len(wanted & set(re.findall(r"\w+", engine.GetUTF8Text()))) / len(wanted)
    seconds = time.monotonic() - began
    print(f"{model.name}: {model.stat().st_size / 1e6:.1f} MB, {found[model]:.0%} of the words, {seconds:.1f} s")
is_so = small.stat().st_size * 100 < whole.stat().st_size and found[small] > 0.95
print("as described" if is_so else "this has changed")
sys.exit(not is_so)
PYTHON
"$folder/venv/bin/python" "$folder/read.py" "$folder/usr"
