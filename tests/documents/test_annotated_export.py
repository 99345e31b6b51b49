"""Exported annotations appear in the same place in PDFium and poppler, on screen and in print."""

import asyncio
import io
import shutil
import subprocess
from collections.abc import Callable
from functools import partial

import pypdfium2
import pytest
from PIL import Image
from pypdf import PdfWriter
from pypdf.generic import RectangleObject
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.assessment.annotations import Annotation, AnnotationColour, AnnotationKind
from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.annotated_pdf import export_annotated_pdf
from tests.documents import office_files
from tests.support.files.images import blank_page_png
from tests.support.files.pdf_text import page_texts

mark = partial(Annotation, 1, 1, ("work",), "Omar")
MARKS = (
    mark(AnnotationKind.HIGHLIGHT, points=((200, 200), (600, 400))),
    mark(AnnotationKind.INK, AnnotationColour.RED, points=((200, 505), (900, 505))),
    mark(AnnotationKind.COMMENT, AnnotationColour.BLUE, points=((1500, 300),), text="Très bien, Ωμέγα"),
)
EXPECTED_PIXELS = {
    (23, 23): (255, 240, 175),
    (57, 37): (255, 240, 175),
    (63, 30): (255, 255, 255),
    (50, 50): (198, 40, 40),
    (145, 30): (29, 85, 201),
}


def export(name: str, data: bytes, *marks: Annotation) -> bytes:
    return asyncio.run(export_annotated_pdf(name, data, marks))


def cropped_pdf(rotation: int = 0) -> bytes:
    source, result = io.BytesIO(), io.BytesIO()
    canvas = Canvas(source, pagesize=(500, 600))
    canvas.drawString(220, 300, "My answer")
    canvas.scale(2, 2)  # left in effect at the end of the page
    canvas.save()
    writer = PdfWriter(clone_from=source)
    writer.pages[0].rotate(rotation).cropbox = RectangleObject((30, 50, 450, 560))
    writer.write(result)
    return result.getvalue()


def pdfium(pdf: bytes) -> list[Image.Image]:
    return [pypdfium2.PdfDocument(pdf)[0].render(optimize_mode=mode).to_pil() for mode in (None, "print")]


def poppler(pdf: bytes) -> list[Image.Image]:
    printed = subprocess.check_output(["pdftocairo", "-pdf", "-", "-"], input=pdf)
    command = ["pdftoppm", "-r", "72", "-singlefile", "-"]
    return [Image.open(io.BytesIO(subprocess.check_output(command, input=data))) for data in (pdf, printed)]


NEEDS_POPPLER = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("pdftoppm"), reason="needs poppler")]
FILES = {f"{angle}.pdf": partial(cropped_pdf, angle) for angle in (0, 90, 180, 270)} | {
    "photo.png": blank_page_png,
    "essay.docx": office_files.docx,
}


@pytest.mark.parametrize("render", [pdfium, pytest.param(poppler, marks=NEEDS_POPPLER)])
@pytest.mark.parametrize("name", FILES)
def test_marks_are_displayed_and_printed_in_place(
    name: str, render: Callable[[bytes], list[Image.Image]]
) -> None:
    pdf = export(name, FILES[name](), *MARKS)
    for image in render(pdf):
        for position, colour in EXPECTED_PIXELS.items():
            assert image.convert("RGB").getpixel(position) == pytest.approx(colour, abs=25), position
        assert min(image.convert("L").crop((image.width - 160, 20, image.width, 40)).tobytes()) < 128
    assert "Omar:Trèsbien,Ωμέγα" in page_texts(pdf)[0].replace(" ", "")  # PDFium guesses at spaces


def test_comments_that_overflow_the_margin_follow_on_a_new_page() -> None:
    comments = [mark(AnnotationKind.COMMENT, text=f"{'word ' * 100}end{number}") for number in range(5)]
    first, last = page_texts(export("work.pdf", cropped_pdf(), *comments))
    assert "My answer" in first
    assert all((first + last).replace(" ", "").count(f"end{number}") == 1 for number in range(5))


def test_line_comments_follow_their_lines() -> None:
    (text,) = page_texts(
        export("a.py", b"one\ntwo\nthree\n", mark(AnnotationKind.LINES, lines=(0, 1), text="Why?"))
    )
    assert "two [1-2] Omar: Why? 3 three" in text


def test_file_without_pages_or_lines_is_refused() -> None:
    with pytest.raises(FileWriteError, match="cannot be exported"):
        export("table.csv", b"a,b\n1,2\n")
