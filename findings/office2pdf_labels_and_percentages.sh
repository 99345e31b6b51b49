#!/usr/bin/env bash
# office2pdf shows Word's automatic label "Task 2" as "Tb", and 85% as 0.9% under the number format "0.0%_)".
#
# office2pdf-python 0.4.0 takes the first "a" of a label for its counter, and scales a percentage only if the format
# ends with "%". Write the labels as text, and simplify percentage formats, before converting.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check \
    office2pdf-python==0.4.0 openpyxl==3.1.5 pypdfium2==5.16.1 python-docx==1.2.0

seen=$("$folder/venv/bin/python" - <<'PYTHON'
import io

import docx
import office2pdf
import openpyxl
import pypdfium2
from docx.oxml.ns import qn


def show(document, extension):
    data = io.BytesIO()
    document.save(data)
    pdf = office2pdf.convert_bytes(data.getvalue(), office2pdf.Format(extension)).pdf
    print(*pypdfium2.PdfDocument(pdf)[0].get_textpage().get_text_range().split())


document = docx.Document()
for label in document.part.numbering_part.element.iter(qn("w:lvlText")):
    label.set(qn("w:val"), "Task %1")
for text in ("heart", "lung"):
    numbering = document.add_paragraph(text)._p.get_or_add_pPr().get_or_add_numPr()
    numbering.get_or_add_ilvl().val = 0
    numbering.get_or_add_numId().val = 5
show(document, "docx")

book = openpyxl.Workbook()
book.active.cell(1, 1, 0.85).number_format = "0.0%"
book.active.cell(2, 1, 0.85).number_format = "0.0%_)"
show(book, "xlsx")
PYTHON
)
echo "$seen"
[ "$seen" = "Ta heart Tb lung
85.0% 0.9%" ]
