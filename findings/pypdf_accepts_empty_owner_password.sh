#!/usr/bin/env bash
# With only a user password, pikepdf writes a PDF that readers disagree about.
#
# pikepdf 10.18.4, pypdf 7.5.0, pypdfium2 5.16.1. `Encryption(user="secret")` leaves the owner password empty, and the
# empty string is a valid password (ISO 32000-2, 7.6.4). pikepdf, pypdf and poppler open the file without asking;
# PDFium asks. A program that validates with one library and renders with another accepts a file that it cannot show.
# With the older R=4, an empty owner password defaults to the user password. Always set both.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check pikepdf==10.18.4 pypdf==7.5.0 cryptography pypdfium2==5.16.1

cat >"$folder/protect.py" <<'PYTHON'
import io

import pikepdf
import pypdf
import pypdfium2


def openers(**protection: object) -> str:
    """Those that open a PDF with this protection for somebody who gives no password."""
    paper, written = pikepdf.new(), io.BytesIO()
    paper.add_blank_page()
    paper.save(written, encryption=pikepdf.Encryption(**protection))
    found = []
    try:
        pikepdf.open(written)
        found.append("pikepdf")
    except pikepdf.PasswordError:
        pass
    if pypdf.PdfReader(written).decrypt(""):
        found.append("pypdf")
    try:
        pypdfium2.PdfDocument(written.getvalue())
        found.append("PDFium")
    except pypdfium2.PdfiumError:
        pass
    return ", ".join(found) or "none"


print("a password:", openers(user="secret"))
print("the same, R=4:", openers(user="secret", R=4))
print("two passwords:", openers(user="secret", owner="boss"))
PYTHON

seen=$("$folder/venv/bin/python" "$folder/protect.py")
echo "$seen"
[ "$seen" = "a password: pikepdf, pypdf
the same, R=4: none
two passwords: none" ]
