#!/usr/bin/env bash
# PDFium renders an ink annotation that has no appearance stream, but flattening erases it and reports success.
#
# pypdfium2 5.16.1. Evince, Okular and others omit the appearance stream (/AP) of ink,
# highlight, box and note annotations, because a viewer can generate it. FPDF_RenderPageBitmap does. FPDFPage_Flatten
# removes the annotation and returns FLATTEN_SUCCESS, so flattening a worksheet loses what was written on it. A form
# environment generates the streams on page load (FORM_OnAfterLoadPage), after which flattening keeps them.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check pypdfium2==5.16.1 pypdf==7.5.0 pillow

cat >"$folder/flatten.py" <<'PYTHON'
import io

import pypdfium2
from pypdf import PdfReader, PdfWriter
from pypdf.generic import ArrayObject, DictionaryObject, FloatObject, NameObject, NumberObject
from pypdfium2 import raw


def numbers(*values: float) -> ArrayObject:
    return ArrayObject([FloatObject(value) for value in values])


def pen_stroke() -> DictionaryObject:
    stroke = numbers(30, 70, 60, 130, 90, 70, 150, 130)
    return DictionaryObject(
        {
            NameObject("/Type"): NameObject("/Annot"),
            NameObject("/Subtype"): NameObject("/Ink"),
            NameObject("/Rect"): numbers(20, 60, 200, 140),
            NameObject("/C"): numbers(1, 0, 0),
            NameObject("/F"): NumberObject(4),
            NameObject("/InkList"): ArrayObject([stroke]),
        }
    )


def drawn(data: bytes) -> bool:
    with pypdfium2.PdfDocument(data) as document:
        page = document[0]
        darkest, _ = page.render(grayscale=True).to_pil().getextrema()
        page.close()
        return darkest < 200


def marks(data: bytes) -> int:
    return len(PdfReader(io.BytesIO(data)).pages[0].get("/Annots", []))


def flattened(data: bytes) -> tuple[int, bytes]:
    with pypdfium2.PdfDocument(data) as document:
        page = document[0]
        result = raw.FPDFPage_Flatten(page.raw, raw.FLAT_NORMALDISPLAY)
        page.close()
        after = io.BytesIO()
        document.save(after)
        return result, after.getvalue()


writer = PdfWriter()
writer.add_blank_page(300, 200)
writer.add_annotation(0, pen_stroke())
before = io.BytesIO()
writer.write(before)
print("marks before:", marks(before.getvalue()), "drawn:", drawn(before.getvalue()))
result, after = flattened(before.getvalue())
print("flattening says:", {raw.FLATTEN_SUCCESS: "success"}.get(result, result))
print("marks after:", marks(after), "drawn:", drawn(after))
PYTHON

seen=$("$folder/venv/bin/python" "$folder/flatten.py")
echo "$seen"
[ "$seen" = "marks before: 1 drawn: True
flattening says: success
marks after: 0 drawn: False" ]
