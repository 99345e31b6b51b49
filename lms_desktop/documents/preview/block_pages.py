"""Lays out blocks of Qt rich text on the pages of a PDF, in the preview subprocess.

Qt shapes Arabic and Indic scripts and reorders bidirectional text, which ReportLab cannot do without further
libraries. The A4 pages have margins that also leave everything on Letter paper.
"""

from collections.abc import Iterator

from PySide6.QtCore import QBuffer, QIODevice, QRectF, QSizeF, Qt
from PySide6.QtGui import (
    QAbstractTextDocumentLayout,
    QFont,
    QPainter,
    QPalette,
    QPdfWriter,
    QTextDocument,
    QTextOption,
)

from lms_desktop.documents.fonts import TEXT_FONTS
from lms_desktop.documents.preview.messages import BlockPages, BlockPagesRequest
from lms_desktop.documents.typeset import (
    DPI,
    FOOTER_MM,
    create_pdf_writer,
    find_missing_glyphs,
    init_headless_qt,
)
from lms_desktop.text.bidi import has_right_to_left

FONT_PT = 9.5
FOOTER_PT = 7.5
GAP = round(2.5 / 25.4 * DPI)

_Page = list[tuple[QTextDocument, QRectF, float]]


def render_blocks(request: BlockPagesRequest) -> BlockPages:
    """Return the PDF. Only a block that is taller than a page is split."""
    init_headless_qt()
    buffer = QBuffer()
    buffer.open(QIODevice.OpenModeFlag.WriteOnly)
    writer = create_pdf_writer(buffer, request.title)
    area = QSizeF(writer.width(), writer.height() - FOOTER_MM / 25.4 * DPI)
    painter = QPainter(writer)
    missing: set[str] = set()
    for index, (page, position) in enumerate(_pages(request, writer, area)):
        if index:
            writer.newPage()
        for block, part, top in page:
            painter.save()
            painter.translate(0, top - part.top())
            _draw_block(painter, block, part)
            painter.restore()
        boxes = find_missing_glyphs("".join(block.toPlainText() for block, _part, _top in page), code=False)
        missing.update(boxes)
        footer = request.missing_font_footer if boxes else request.footer
        _draw_footer(painter, writer, footer, position, request.is_right_to_left)
    painter.end()
    return BlockPages(bytes(buffer.data().data()), "".join(sorted(missing)))


def _pages(request: BlockPagesRequest, writer: QPdfWriter, area: QSizeF) -> Iterator[tuple[_Page, str]]:
    """Yield each page and its printed number. Only one section is in memory at a time."""
    for section in request.sections:
        pages = _paginate(section, request.table_headings, writer, area)
        for number, page in enumerate(pages, 1):
            yield page, f"{number} / {len(pages)}" if len(request.sections) == 1 else ""


def _draw_block(painter: QPainter, block: QTextDocument, part: QRectF) -> None:
    context = QAbstractTextDocumentLayout.PaintContext()
    context.palette = QPalette(Qt.GlobalColor.white)  # whatever the system's theme is
    context.clip = part
    painter.setClipRect(part.adjusted(-GAP, 0, GAP, 0))  # letters may overhang
    block.documentLayout().draw(painter, context)


def _font(size: float) -> QFont:
    font = QFont(TEXT_FONTS)
    font.setPointSizeF(size)
    return font


def _lay_out(html: str, writer: QPdfWriter, area: QSizeF) -> QTextDocument:
    block = QTextDocument()
    block.documentLayout().setPaintDevice(writer)
    font = _font(FONT_PT)
    if not has_right_to_left(html):  # Arabic needs its ligatures.
        font.setFeature(QFont.Tag("liga"), 0)  # "fi" would be copied as one character
    block.setDefaultFont(font)
    option = block.defaultTextOption()
    option.setWrapMode(QTextOption.WrapMode.WrapAtWordBoundaryOrAnywhere)
    block.setDefaultTextOption(option)
    block.setDocumentMargin(0)
    block.setHtml(html)
    block.setTextWidth(area.width())
    return block


def _paginate(blocks: list[str], headings: dict[str, str], writer: QPdfWriter, area: QSizeF) -> list[_Page]:
    """Return each page's blocks, with the part of the block that it shows and that part's top on the page."""
    pages: list[_Page] = [[]]
    top = 0.0
    for html in blocks:
        block = _lay_out(html, writer, area)
        if html in headings and top + block.size().height() > area.height():
            block = _lay_out(headings[html] + html, writer, area)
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


def _draw_footer(painter: QPainter, writer: QPdfWriter, text: str, page: str, is_rtl: bool) -> None:
    painter.setFont(_font(FOOTER_PT))
    box = QRectF(0, 0, writer.width(), writer.height())
    flags = Qt.AlignmentFlag
    shown = painter.fontMetrics().elidedText(text, Qt.TextElideMode.ElideRight, round(0.9 * writer.width()))
    option = QTextOption(flags.AlignBottom | flags.AlignLeading)
    option.setTextDirection(Qt.LayoutDirection.RightToLeft if is_rtl else Qt.LayoutDirection.LeftToRight)
    painter.drawText(box, shown, option)
    painter.drawText(box, flags.AlignBottom | (flags.AlignLeft if is_rtl else flags.AlignRight), page)
