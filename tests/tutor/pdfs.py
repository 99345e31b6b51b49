"""Generates valid and malformed PDFs for the tutor's tests."""

import io
import random
from collections.abc import Sequence
from pathlib import Path

from pypdf import PdfReader, PdfWriter
from reportlab.lib.pagesizes import A4
from reportlab.pdfbase import pdfmetrics
from reportlab.pdfbase.ttfonts import TTFont
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.resources import resource

pdfmetrics.registerFont(TTFont("DejaVu", resource("fonts", "DejaVuSans.ttf")))

_WORDS = (
    "water stone river bridge light engine field market letter window garden animal energy pressure "
    "temperature number value function table list tree node path cost memory program language record "
    "student teacher question answer example result method measure average surface volume weight "
    "force motion circle angle reaction acid metal oxygen carbon cell plant seed forest climate "
    "history empire treaty factory worker wage machine cotton coal iron railway trade price demand "
    "supply bank money law court right citizen parliament treatment patient the the the the of of of "
    "and and in in to to a a is is that which with from between under over because when carries holds "
    "changes grows falls measures compares explains shows moves joins divides builds begins ends slow "
    "fast small large early late hard soft common rare old new strong weak open closed first second "
    "third "
)


def with_text(path: Path, pages: Sequence[Sequence[str]], *, size: float = 11) -> Path:
    """Write a PDF with one page for each sequence of lines."""
    canvas = Canvas(str(path), A4)
    for lines in pages:
        text = canvas.beginText(72, 780)
        text.setFont("DejaVu", size, 1.25 * size)
        for line in lines:
            text.textLine(line)
        canvas.drawText(text)
        canvas.showPage()
    canvas.save()
    return path


def with_random_prose(path: Path, pages: int, *, words: int = 300, seed: int = 1) -> Path:
    """Write pages that have a heading and random sentences of 8 to 25 words."""
    rng = random.Random(seed)
    return with_text(path, [_prose(rng, _WORDS.split(), words) for _ in range(pages)], size=9)


def _prose(rng: random.Random, vocabulary: list[str], words: int) -> list[str]:
    lines = ["The " + " ".join(rng.sample(vocabulary, 3))]
    text: list[str] = []
    while len(text) < words:
        sentence = rng.choices(vocabulary, k=rng.randint(8, 25))
        text += [sentence[0].capitalize(), *sentence[1:-1], sentence[-1] + "."]
    for start in range(0, len(text), 14):
        lines.append(" ".join(text[start : start + 14]))
    return lines


def encrypted(path: Path, *, password: str) -> Path:
    """Write an AES-encrypted PDF. With an empty user password, anyone can open it."""
    writer = PdfWriter(clone_from=PdfReader(with_text(path, [["Sealed words on a page that all may read."]])))
    writer.encrypt(password, "the owner's", algorithm="AES-256")
    return _save(writer, path)


def without_pages(path: Path) -> Path:
    return _save(PdfWriter(), path)


def merged(path: Path, *parts: Path) -> Path:
    """Concatenate PDFs."""
    writer = PdfWriter()
    for part in parts:
        writer.append(part)
    return _save(writer, path)


def many_pages(path: Path, pages: int) -> Path:
    """Write a PDF whose pages all share one content stream."""
    content = _object(4, _stream(b"BT /F1 12 Tf 72 700 Td (The same words on every page.) Tj ET"))
    kids = b" ".join(b"%d 0 R" % (10 + number) for number in range(pages))
    objects = [_object(2, b"<</Type/Pages/Count %d/Kids[%s]>>" % (pages, kids)), content, _FONT]
    objects += (_object(10 + number, _PAGE) for number in range(pages))
    return _assemble(path, objects)


def raw_page(path: Path, content: bytes) -> Path:
    """Write one page with this raw content stream."""
    tree = _object(2, b"<</Type/Pages/Count 1/Kids[3 0 R]>>")
    return _assemble(path, [tree, _object(3, _PAGE), _object(4, _stream(content)), _FONT])


def with_forms(path: Path, forms: int) -> Path:
    """Write a page that draws a form XObject containing the word "mark" `forms` times."""
    canvas = Canvas(str(path), A4)
    canvas.drawString(72, 700, "Words beside a few forms.")
    canvas.beginForm("mark")
    canvas.drawString(72, 600, "mark")
    canvas.endForm()
    for _ in range(forms):
        canvas.doForm("mark")
    canvas.showPage()
    canvas.save()
    return path


_PAGE = b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents 4 0 R/Resources<</Font<</F1 5 0 R>>>>>>"


def _stream(data: bytes) -> bytes:
    return b"<</Length %d>>\nstream\n%s\nendstream" % (len(data), data)


def _object(number: int, body: bytes) -> bytes:
    return b"%d 0 obj\n%s\nendobj\n" % (number, body)


_FONT = _object(5, b"<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>")


def _assemble(path: Path, objects: Sequence[bytes]) -> Path:
    output = io.BytesIO()
    output.write(b"%PDF-1.7\n")
    offsets: dict[int, int] = {}
    for obj in (_object(1, b"<</Type/Catalog/Pages 2 0 R>>"), *objects):
        offsets[int(obj.split(b" ", 1)[0])] = output.tell()
        output.write(obj)
    start = output.tell()
    output.write(b"xref\n")
    for number, offset in offsets.items():
        output.write(b"%d 1\n%010d 00000 n \n" % (number, offset))
    output.write(b"trailer\n<</Size %d/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF\n" % (max(offsets) + 1, start))
    path.write_bytes(output.getvalue())
    return path


def _save(writer: PdfWriter, path: Path) -> Path:
    output = io.BytesIO()
    writer.write(output)
    path.write_bytes(output.getvalue())
    return path
