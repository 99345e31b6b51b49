#!/usr/bin/env bash
# office2pdf shows 1.60E-19 as 0.00, 0042 as 42, and 12 cm as "General cm".
#
# office2pdf-python 0.4.0 ignores the exponent and the leading zeros of a workbook's number format, and prints
# "General" if a unit follows it. Write such cells as text before converting.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check \
    office2pdf-python==0.4.0 openpyxl==3.1.5 pypdfium2==5.16.1

seen=$("$folder/venv/bin/python" - <<'PYTHON'
import io

import office2pdf
import openpyxl
import pypdfium2

book = openpyxl.Workbook()
book.active.column_dimensions["A"].width = 30
for row, (value, code) in enumerate([(1.6e-19, "0.00E+00"), (42, "0000"), (12, 'General" cm"')], 1):
    book.active.cell(row, 1, value).number_format = code
data = io.BytesIO()
book.save(data)
pdf = office2pdf.convert_bytes(data.getvalue(), office2pdf.Format("xlsx")).pdf
print(*pypdfium2.PdfDocument(pdf)[0].get_textpage().get_text_range().split())
PYTHON
)
echo "$seen"
[ "$seen" = "0.00 42 General cm" ]
