"""Exports a file with graders' annotations as a PDF, in the preview subprocess.

Marks become page content and comments go in an added margin. PDF annotation objects would not do: viewers
draw them differently and do not print their text. The original's text, forms and annotations are kept.
"""

import io
import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

import pypdfium2
from pypdf import PageObject, PdfReader, PdfWriter
from pypdf.generic import RectangleObject
from PySide6.QtCore import QBuffer, QMarginsF, QPointF, QRectF, QSizeF
from PySide6.QtGui import QColor, QImage, QPageSize, QPainter, QPdfWriter, QTransform

from lms_desktop.assessment.annotations import Annotation, number_annotations, split_into_runs
from lms_desktop.documents.annotation_shapes import draw_pin, draw_shape, highlight_colour, pin_position
from lms_desktop.documents.pdf_merge import load_pdf
from lms_desktop.documents.preview.content import PlainText, RichText
from lms_desktop.documents.preview.messages import ExportRequest, OpenRequest, OpenResult, RenderRequest
from lms_desktop.documents.preview.pdf_annotations import PageTransform
from lms_desktop.documents.preview.pdf_render import PdfHandler
from lms_desktop.documents.typeset import (
    Typesetter,
    create_pdf_writer,
    directed_text,
    document_font,
    init_headless_qt,
    make_printable,
)
from lms_desktop.wire import decode

MARGIN_PT = 190
PADDING_PT = 8
PIN_RADIUS_PT = 7
FONT_PT = 9
MARGIN_COLOUR: Final = "#f4f5f7"
IMAGE_PIXELS_PER_POINT: Final = 2

Numbered = Sequence[tuple[int, Annotation]]


def export_annotated(file: OpenRequest, handler: Any, opened: OpenResult, request: ExportRequest) -> bytes:
    """Return the PDF for an open, unrotated PDF, image or text file, or no bytes for any other."""
    init_headless_qt()
    encoded = request.annotations
    numbered = number_annotations(decode(list[Annotation], encoded, limit=len(encoded)))
    content = opened.content.source if isinstance(opened.content, RichText) else opened.content
    if isinstance(content, PlainText) and content.is_prose:
        return _export_prose(file.name, content.text, numbered)
    if isinstance(content, PlainText):
        return _export_text(file.name, content, numbered)
    if not opened.sizes:
        return b""
    data = file.data if isinstance(handler, PdfHandler) else _images_to_pdf(handler, opened.sizes)
    original = pypdfium2.PdfDocument(data)
    output = PdfWriter(clone_from=load_pdf(data))
    overflow: list[str] = []
    for page in sorted({annotation.page for _, annotation in numbered if annotation.page < len(original)}):
        on_page = [entry for entry in numbered if entry[1].page == page]
        overflow += _stamp_page(output.pages[page], original[page], on_page)
    if overflow:
        output.append(io.BytesIO(_typeset(file.name, "\n\n".join(overflow), {}, code=False)))
    result = io.BytesIO()
    output.write(result)
    return result.getvalue()


def _comment(annotation: Annotation) -> str:
    return make_printable(f"{annotation.author_name}: {annotation.text}", code=False)


def _export_prose(name: str, text: str, numbered: Numbered) -> bytes:
    """Highlight the marked words, and put the numbered comments below their paragraphs."""
    buffer = QBuffer()
    buffer.open(QBuffer.OpenModeFlag.WriteOnly)
    typesetter = Typesetter(create_pdf_writer(buffer, name), name, code=False)
    for runs in split_into_runs(text, numbered):
        pieces = []
        notes = []
        for run in runs:
            background = highlight_colour(run.colour) if run.colour else None
            pieces.append((make_printable(run.text, code=False), background))
            for number, annotation in run.comments:
                pieces.append((f"[{number}]", None))
                notes.append(f"[{number}] {_comment(annotation)}")
        typesetter.add_paragraph(pieces)
        for note in notes:
            typesetter.add_note(note)
    typesetter.finish()
    return bytes(buffer.data().data())


def _export_text(name: str, content: PlainText, numbered: Numbered) -> bytes:
    notes = defaultdict(list)
    for _number, annotation in numbered:
        first, last = (line + 1 for line in annotation.lines)
        notes[last].append(("" if first == last else f"[{first}-{last}] ") + _comment(annotation))
    # Break lines exactly where the viewer does, so that the line numbers agree.
    text = content.text.replace("\f", " ").replace("\u2029", "\n") + ("\n..." if content.is_truncated else "")
    return _typeset(name, make_printable(text, code=True), notes, code=True)


def _typeset(name: str, text: str, notes: dict[int, list[str]], *, code: bool) -> bytes:
    buffer = QBuffer()
    buffer.open(QBuffer.OpenModeFlag.WriteOnly)
    typesetter = Typesetter(create_pdf_writer(buffer, name), name, code=code)
    typesetter.add_text(text, notes)
    typesetter.finish()
    return bytes(buffer.data().data())


class _PageDrawing:
    """A single PDF page that is painted in points."""

    def __init__(self, width: float, height: float) -> None:
        self._buffer = QBuffer()
        self._buffer.open(QBuffer.OpenModeFlag.WriteOnly)
        self._writer = QPdfWriter(self._buffer)
        self._writer.setResolution(72)
        size = QSizeF(math.ceil(width), math.ceil(height))  # Qt supports only whole points
        self._writer.setPageSize(
            QPageSize(size, QPageSize.Unit.Point, "", QPageSize.SizeMatchPolicy.ExactMatch)
        )
        self._writer.setPageMargins(QMarginsF())
        self.painter = QPainter(self._writer)
        font = document_font(code=False)
        font.setPixelSize(FONT_PT)
        font.setHintingPreference(font.HintingPreference.PreferNoHinting)
        self.painter.setFont(font)

    def finish(self) -> PageObject:
        self.painter.end()
        return PdfReader(io.BytesIO(self._buffer.data().data())).pages[0]


def _images_to_pdf(handler: Any, sizes: Sequence[tuple[float, float]]) -> bytes:
    output = PdfWriter()
    result = io.BytesIO()
    for page, size in enumerate(sizes):
        width, height = (math.ceil(side * IMAGE_PIXELS_PER_POINT) for side in size)
        pixels = handler.handle(RenderRequest(page, width, height)).pixels
        drawing = _PageDrawing(*size)
        image = QImage(pixels, width, height, 4 * width, QImage.Format.Format_RGB32)
        drawing.painter.drawImage(QRectF(0, 0, *size), image)
        output.add_page(drawing.finish())
    output.write(result)
    return result.getvalue()


def _stamp_page(page: PageObject, original: Any, numbered: Numbered) -> list[str]:
    """Draw annotations on a page, given its PDFium counterpart. Return the comments that do not fit."""
    width, height = original.get_size()
    comments = [(number, annotation) for number, annotation in numbered if number]
    area = QRectF(0, 0, width + (MARGIN_PT if comments else 0), height)
    drawing = _PageDrawing(area.width(), height)
    overflow = (
        _draw_margin(drawing.painter, QRectF(width, 0, MARGIN_PT, height), comments) if comments else []
    )
    for _number, annotation in numbered:
        draw_shape(drawing.painter, annotation)
    for number, annotation in comments:
        draw_pin(drawing.painter, pin_position(annotation), PIN_RADIUS_PT, number, annotation.colour)
    overlay = drawing.finish()
    to_user_space = QTransform(*PageTransform(original).matrix).inverted()[0]
    matrix = QTransform(1, 0, 0, -1, 0, float(overlay.mediabox.height)) * to_user_space
    page.merge_transformed_page(
        overlay, (matrix.m11(), matrix.m12(), matrix.m21(), matrix.m22(), matrix.dx(), matrix.dy())
    )
    box = to_user_space.mapRect(area)
    page.mediabox = page.cropbox = RectangleObject((box.left(), box.top(), box.right(), box.bottom()))
    for name in ("/TrimBox", "/BleedBox", "/ArtBox"):
        page.pop(name, None)
    return overflow


def _draw_margin(painter: QPainter, margin: QRectF, comments: Numbered) -> list[str]:
    """Draw each comment as near to its pin as possible. Return those that do not fit."""
    painter.fillRect(margin, QColor(MARGIN_COLOUR))
    column = margin.adjusted(2 * PIN_RADIUS_PT + 1.5 * PADDING_PT, PADDING_PT, -PADDING_PT, 0)
    fitting = []
    overflow = []
    needed = 0.0
    for number, annotation in comments:
        height = painter.boundingRect(column, *directed_text(_comment(annotation))).height() + PADDING_PT
        if needed + height > column.height():
            overflow.append(f"({number}) {_comment(annotation)}")
        else:
            fitting.append((number, annotation, height))
            needed += height
    top = column.top()
    for number, annotation, height in fitting:
        top = max(top, min(pin_position(annotation).y() - PIN_RADIUS_PT, column.bottom() - needed))
        centre = QPointF(margin.left() + PADDING_PT + PIN_RADIUS_PT, top + PIN_RADIUS_PT - 1)
        draw_pin(painter, centre, PIN_RADIUS_PT, number, annotation.colour)
        painter.drawText(
            QRectF(column.left(), top, column.width(), height), *directed_text(_comment(annotation))
        )
        top = top + height
        needed = needed - height
    return overflow
