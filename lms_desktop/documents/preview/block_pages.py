"""Lays out blocks of Qt rich text on the pages of a PDF, in the preview subprocess.

Qt shapes Arabic and Indic scripts and reorders bidirectional text, which ReportLab cannot do without further
libraries. The A4 pages have margins that also leave everything on Letter paper.
"""

from PySide6.QtCore import QBuffer, QIODevice, QRectF, QSizeF, Qt
from PySide6.QtGui import QFont, QPainter, QPdfWriter, QTextDocument, QTextOption

from lms_desktop.documents.fonts import TEXT_FONTS
from lms_desktop.documents.preview.messages import BlockPages, BlockPagesRequest
from lms_desktop.documents.typeset import (
    DPI,
    FOOTER_MM,
    create_pdf_writer,
    find_missing_glyphs,
    init_headless_qt,
)

FONT_PT = 9.5
FOOTER_PT = 7.5
GAP = round(2.5 / 25.4 * DPI)


def render_blocks(request: BlockPagesRequest) -> BlockPages:
    """Return the PDF, unless a character has no font. Only a block that is taller than a page is split."""
    init_headless_qt()
    buffer = QBuffer()
    buffer.open(QIODevice.OpenModeFlag.WriteOnly)
    writer = create_pdf_writer(buffer, request.title)
    area = QSizeF(writer.width(), writer.height() - FOOTER_MM / 25.4 * DPI)
    blocks = [_lay_out(html, writer, area) for html in request.blocks]
    if missing := find_missing_glyphs("".join(block.toPlainText() for block in blocks), code=False):
        return BlockPages(b"", missing)
    pages = _paginate(blocks, area)
    painter = QPainter(writer)
    for number, page in enumerate(pages, 1):
        if number > 1:
            writer.newPage()
        for block, part, top in page:
            painter.save()
            painter.translate(0, top - part.top())
            block.drawContents(painter, part)
            painter.restore()
        _draw_footer(painter, writer, request.footer, f"{number} / {len(pages)}")
    painter.end()
    return BlockPages(bytes(buffer.data().data()))


def _font(size: float) -> QFont:
    font = QFont(TEXT_FONTS)
    font.setPointSizeF(size)
    return font


def _lay_out(html: str, writer: QPdfWriter, area: QSizeF) -> QTextDocument:
    block = QTextDocument()
    block.documentLayout().setPaintDevice(writer)
    block.setDefaultFont(_font(FONT_PT))
    option = block.defaultTextOption()
    option.setWrapMode(QTextOption.WrapMode.WrapAtWordBoundaryOrAnywhere)
    block.setDefaultTextOption(option)
    block.setDocumentMargin(0)
    block.setHtml(html)
    block.setTextWidth(area.width())
    return block


def _paginate(blocks: list[QTextDocument], area: QSizeF) -> list[list[tuple[QTextDocument, QRectF, float]]]:
    """Return each page's blocks, with the part of the block that it shows and that part's top on the page."""
    pages: list[list[tuple[QTextDocument, QRectF, float]]] = [[]]
    top = 0.0
    for block in blocks:
        height = block.size().height()
        if height > area.height():
            block.setPageSize(area)  # Qt now avoids breaking a page within a line.
            for number in range(block.pageCount()):
                pages.append([(block, QRectF(0, number * area.height(), *area.toTuple()), 0)])
            top = area.height()
            continue
        if top + height > area.height():
            pages.append([])
            top = 0
        pages[-1].append((block, QRectF(0, 0, area.width(), height), top))
        top += height + GAP
    return [page for page in pages if page]


def _draw_footer(painter: QPainter, writer: QPdfWriter, text: str, page: str) -> None:
    painter.setFont(_font(FOOTER_PT))
    box = QRectF(0, 0, writer.width(), writer.height())
    flags = Qt.AlignmentFlag
    shown = painter.fontMetrics().elidedText(text, Qt.TextElideMode.ElideRight, round(0.9 * writer.width()))
    painter.drawText(box, flags.AlignBottom | flags.AlignLeft, shown)
    painter.drawText(box, flags.AlignBottom | flags.AlignRight, page)
