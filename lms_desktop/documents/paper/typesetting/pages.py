"""Writes pages to a PDF, with their headers and corner codes, and records where everything went."""

from collections import defaultdict
from collections.abc import Sequence
from html import escape
from itertools import groupby
from typing import Final, NamedTuple

import segno
from PySide6.QtCore import QBuffer, QMarginsF, QPointF, QRectF, QSizeF, Qt
from PySide6.QtGui import (
    QAbstractTextDocumentLayout,
    QFontMetricsF,
    QPageLayout,
    QPageSize,
    QPainter,
    QPainterPath,
    QPalette,
    QPdfWriter,
    QPen,
)

from lms_desktop.assessment.annotations import Point
from lms_desktop.assessment.paper.layout import Box, BubbleGroup, PageCode, PrintedPage, WrittenArea
from lms_desktop.documents.paper.printing import PageSize, SheetsPerPage
from lms_desktop.documents.paper.typesetting.pieces import (
    MM,
    PT,
    BubbleCrop,
    Piece,
    PlacedContent,
    Ring,
    RuledLine,
    TextSlice,
    WrittenCrop,
    overlay,
    stack,
)
from lms_desktop.documents.paper.typesetting.text import BODY_SIZE, SMALL_SIZE, TextLayouts, print_font
from lms_desktop.i18n import _

PAGE_SIZES: Final[dict[PageSize, QSizeF]] = {
    "A4": QSizeF(595 * PT, 842 * PT),
    "Letter": QSizeF(612 * PT, 792 * PT),
}
CODE_MARGIN: Final = round(10 * MM)
CODE_SIDE: Final = round(15 * MM)
CODE_REACH: Final = CODE_MARGIN + CODE_SIDE + 4 * MM
"""The distance from the page's edge to just past a corner QR code and its quiet zone (2.9 mm)."""
SIDE_MARGIN: Final = 13 * MM
SMALL_MARGIN: Final = round(7 * MM)
"""The margin of a small answer sheet. A laser printer leaves up to 6.35 mm at the paper's edge unprinted."""
SMALL_REACH: Final = SMALL_MARGIN + CODE_SIDE + 3 * MM
TITLE_SIZE: Final = 12 * PT
NAME_HEIGHT: Final = 8.8 * MM
RING_PEN_WIDTH: Final = 0.7 * PT
RULE_PEN_WIDTH: Final = 0.3 * PT
BUBBLE_CROP_MARGIN: Final = 1.5 * MM
WRITTEN_CROP_MARGIN: Final = 4 * MM


class PageBody(NamedTuple):
    """What goes between the header and the footer of a page of this `size`."""

    size: QSizeF
    content: Piece = Piece(0)


def body_rect(size: QSizeF) -> QRectF:
    """Return the part of a page that is between its corner codes."""
    return QRectF(SIDE_MARGIN, CODE_REACH, size.width() - 2 * SIDE_MARGIN, size.height() - 2 * CODE_REACH)


def plain_body_rect(size: QSizeF) -> QRectF:
    """Return the part of a page without codes that is below its header."""
    return body_rect(size).adjusted(0, 0, 0, CODE_REACH - SIDE_MARGIN)


def small_sheet_size(paper: QSizeF, per_page: SheetsPerPage) -> QSizeF:
    """Return the size of each of the two or four answer sheets on a page. They are in two rows."""
    return QSizeF(paper.width() / (per_page // 2), paper.height() / 2)


def small_body_rect(size: QSizeF) -> QRectF:
    """Return the part of a small answer sheet that is between its corner codes."""
    return QRectF(SMALL_MARGIN, SMALL_REACH, size.width() - 2 * SMALL_MARGIN, size.height() - 2 * SMALL_REACH)


class PageWriter:
    """One PDF, whose pages share their fonts and pictures."""

    def __init__(self, texts: TextLayouts, title: str) -> None:
        self._texts = texts
        self._title = title
        self.page_count = 0
        self._buffer = QBuffer()
        self._buffer.open(QBuffer.OpenModeFlag.WriteOnly)
        self._writer = QPdfWriter(self._buffer)
        self._writer.setResolution(72 * PT)
        self._writer.setTitle(title)
        self._writer.setCreator("LMS Desktop")
        self._painter = QPainter()
        self._context = QAbstractTextDocumentLayout.PaintContext()
        self._context.palette = QPalette(Qt.GlobalColor.white)  # whatever the system's theme is

    def add_coded_page(self, body: PageBody, code: PageCode, page_count: int, name: str) -> PrintedPage:
        """Add a page with corner QR codes, and return its layout. `name` is empty on a spare copy."""
        self._start_page(body.size)
        corners = self._draw_codes(code, body.size, CODE_MARGIN)
        width = body.size.width() - 2 * CODE_REACH
        position = _("Copy {copy} · page {page} of {count}").format(
            copy=code.copy, page=code.page, count=page_count
        )
        header = stack((self._title_line(position, width), self._name_line(name, width)))
        self._draw(self._texts.in_reading_order(header, width).moved(CODE_REACH, CODE_MARGIN))
        area = body_rect(body.size)
        content = body.content.moved(area.left(), area.top())
        self._draw(content)
        bubbles = _bubble_groups(content.placed)
        if bubbles:
            instruction = self._instruction(width)
            self._draw(instruction.moved(CODE_REACH, body.size.height() - CODE_MARGIN - instruction.height))
        size = body.size.toSize()
        return PrintedPage(size.width(), size.height(), corners, bubbles, _written_areas(content.placed))

    def add_small_sheet(
        self, page: PageBody, per_page: SheetsPerPage, code: PageCode, name: str
    ) -> PrintedPage:
        """Add a copy's answer sheet in the next place on a shared page, and return the sheet's own layout."""
        size = small_sheet_size(page.size, per_page)
        row, column = divmod((code.copy - 1) % per_page, per_page // 2)
        if row == column == 0:
            self._start_page(page.size)
            self._draw_cutting_lines(page.size, size)
        self._painter.save()
        self._painter.translate(column * size.width(), row * size.height())
        corners = self._draw_codes(code, size, SMALL_MARGIN)
        area = small_body_rect(size)
        content = page.content.moved(area.left(), area.top())
        bubbles = _bubble_groups(content.placed)
        width = size.width() - 2 * SMALL_REACH
        self._draw(self._small_header(name, width).moved(SMALL_REACH, SMALL_MARGIN))
        self._draw(content)
        self._draw(self._small_footer(code, bubbles, width).moved(SMALL_REACH, corners[2].top))
        self._painter.restore()
        written = _written_areas(content.placed)
        return PrintedPage(round(size.width()), round(size.height()), corners, bubbles, written)

    def add_blank_page(self, size: QSizeF) -> None:
        self._start_page(size)

    def add_plain_pages(self, size: QSizeF, contents: Sequence[Piece], subtitle: str) -> None:
        """Add numbered pages that have neither a name nor codes."""
        area = plain_body_rect(size)
        for number, content in enumerate(contents, 1):
            self._start_page(size)
            position = _("Page {page} of {count}").format(page=number, count=len(contents))
            below = self._texts.tight(escape(subtitle), area.width()).whole.moved(down=1 * MM)
            header = stack((self._title_line(position, area.width()), below, _rule(area.width(), 1.5 * MM)))
            self._draw(self._texts.in_reading_order(header, area.width()).moved(area.left(), SIDE_MARGIN))
            self._draw(content.moved(area.left(), area.top()))

    def finish(self) -> bytes:
        """Return the PDF."""
        self._painter.end()
        return bytes(self._buffer.data().data())

    def _start_page(self, size: QSizeF) -> None:
        self.page_count += 1
        is_landscape = size.width() > size.height()
        portrait = size.transposed() if is_landscape else size
        orientation = QPageLayout.Orientation.Landscape if is_landscape else QPageLayout.Orientation.Portrait
        page_size = QPageSize(portrait / PT, QPageSize.Unit.Point)
        self._writer.setPageLayout(QPageLayout(page_size, orientation, QMarginsF()))
        if self._painter.isActive():
            self._writer.newPage()
        else:
            self._painter.begin(self._writer)

    def _title_line(self, position: str, width: float) -> Piece:
        right = self._texts.tight(escape(position), width, SMALL_SIZE)
        room = width - right.natural_width - 3 * MM
        title = self._one_line(self._title, room, TITLE_SIZE)
        return overlay(title, right.whole.moved(width - right.width, title.height - right.height - 0.3 * MM))

    def _name_line(self, name: str, width: float) -> Piece:
        """Return the header's "Name:" line. On a spare copy it is blank, for the student to fill in."""
        label = self._texts.tight(escape(_("Name:")), width)
        indent = label.natural_width + 2 * MM
        name = " ".join(name.split())
        text = self._fitted(f"<b>{escape(name)}</b>", width - indent, NAME_HEIGHT, BODY_SIZE, name)
        line = overlay(
            label.whole.moved(down=NAME_HEIGHT - label.height), text.moved(indent, NAME_HEIGHT - text.height)
        )
        return stack((line, _rule(width, 1 * MM)))

    def _small_header(self, name: str, width: float) -> Piece:
        height = CODE_SIDE - NAME_HEIGHT
        title = self._fitted(escape(self._title), width, height, SMALL_SIZE, self._title)
        header = overlay(title, self._name_line(name, width).moved(down=height))
        return self._texts.in_reading_order(header, width)

    def _small_footer(self, code: PageCode, bubbles: Sequence[BubbleGroup], width: float) -> Piece:
        lines = [" ".join(_marking_instructions(self._texts))] if bubbles else []
        if not all(group.is_single for group in bubbles):
            lines.insert(0, "* " + escape(_("Mark all that apply.")))
        lines.append(escape(_("Copy {number}").format(number=code.copy)))
        footer = self._fitted("<br>".join(lines), width, CODE_SIDE, SMALL_SIZE)
        return self._texts.in_reading_order(footer, width)

    def _fitted(self, html: str, width: float, height: float, size: int, name: str = "") -> Piece:
        """Return text that is wrapped, and made smaller until all of it fits."""
        text = self._texts.tight(html, width, size, name)
        while text.height > height and size > PT:
            size -= PT // 2
            text = self._texts.tight(html, width, size, name)
        return text.whole

    def _one_line(self, text: str, width: float, size: int) -> Piece:
        """Return bold text that is made smaller, and then shortened, until it fits."""
        text = " ".join(text.split())
        font = print_font(size)
        font.setWeight(font.Weight.DemiBold)
        needed = QFontMetricsF(font).horizontalAdvance(text) + 1 * MM
        font.setPixelSize(max(min(size, int(size * width / needed)), SMALL_SIZE))
        shown = QFontMetricsF(font).elidedText(text, Qt.TextElideMode.ElideRight, width)
        html = f'<p style="white-space: pre"><b>{escape(shown)}</b></p>'
        return self._texts.tight(html, width, font.pixelSize(), text).whole

    def _instruction(self, width: float) -> Piece:
        lines = _marking_instructions(self._texts)
        return self._texts.html(f'<p align="center">{"<br>".join(lines)}</p>', width, SMALL_SIZE).whole

    def _draw(self, piece: Piece) -> None:
        for rect, content in piece.placed:
            match content:
                case TextSlice():
                    self._draw_text(rect, content)
                case Ring():
                    self._painter.setPen(QPen(Qt.GlobalColor.black, RING_PEN_WIDTH))
                    radius = round(rect.width() / 2)
                    self._painter.drawEllipse(QPointF(*_centre(rect)), radius, radius)
                case RuledLine():
                    self._painter.setPen(QPen(Qt.GlobalColor.black, RULE_PEN_WIDTH))
                    self._painter.drawLine(rect.bottomLeft(), rect.bottomRight())

    def _draw_text(self, rect: QRectF, text: TextSlice) -> None:
        self._painter.save()
        self._painter.translate(rect.left(), rect.top() - text.top)
        self._painter.scale(text.scale, text.scale)
        # Letters may overhang at the sides. Above and below are the other slices.
        clip = QRectF(
            -MM, text.top / text.scale, rect.width() / text.scale + 2 * MM, rect.height() / text.scale
        )
        if clip.height() < text.document.size().height() - 1:
            self._painter.setClipRect(clip)
        self._context.clip = clip
        text.document.documentLayout().draw(self._painter, self._context)
        self._painter.restore()

    def _draw_cutting_lines(self, paper: QSizeF, sheet: QSizeF) -> None:
        pen = QPen(Qt.GlobalColor.black, RULE_PEN_WIDTH)
        pen.setDashPattern([15, 15])
        self._painter.setPen(pen)
        x = sheet.width()
        y = sheet.height()
        self._painter.drawLine(QPointF(SMALL_MARGIN, y), QPointF(paper.width() - SMALL_MARGIN, y))
        if x < paper.width():
            self._painter.drawLine(QPointF(x, SMALL_MARGIN), QPointF(x, paper.height() - SMALL_MARGIN))

    def _draw_codes(self, code: PageCode, size: QSizeF, margin: int) -> tuple[Box, Box, Box, Box]:
        corners = _corners(size, margin)
        for index, corner in enumerate(corners):
            self._draw_code(code.text(index), corner)
        return corners

    def _draw_code(self, text: str, corner: Box) -> None:
        matrix = segno.make_qr(text, version=1, error="m", boost_error=False).matrix
        path = QPainterPath()
        for y, row in enumerate(matrix):
            x = 0
            for is_dark, modules in groupby(row):
                length = len(list(modules))
                if is_dark:
                    path.addRect(x, y, length, 1)
                x += length
        self._painter.save()
        self._painter.translate(corner.left, corner.top)
        self._painter.scale(corner.width / len(matrix), corner.height / len(matrix))
        self._painter.fillPath(path, Qt.GlobalColor.black)
        self._painter.restore()


def _marking_instructions(texts: TextLayouts) -> tuple[str, ...]:
    """Return lines of HTML."""
    filling = _(
        "Fill the bubble completely, like this: ●. Mark only one, unless you may mark all that apply."
    )
    correcting = _(
        "To correct a mark, erase it completely, or draw a large cross: {picture}. Then fill another."
    )
    return (
        escape(filling),
        escape(correcting).format(picture=texts.cancelled_bubble()),
        escape(_("Do not write on the corner codes.")),
    )


def _rule(width: float, height: float) -> Piece:
    return Piece(height, (PlacedContent(QRectF(0, 0, width, height), RuledLine()),))


def _corners(size: QSizeF, margin: int) -> tuple[Box, Box, Box, Box]:
    right = round(size.width()) - margin - CODE_SIDE
    bottom = round(size.height()) - margin - CODE_SIDE
    return (
        Box(margin, margin, CODE_SIDE, CODE_SIDE),
        Box(right, margin, CODE_SIDE, CODE_SIDE),
        Box(margin, bottom, CODE_SIDE, CODE_SIDE),
        Box(right, bottom, CODE_SIDE, CODE_SIDE),
    )


def _bubble_groups(placed: Sequence[PlacedContent]) -> tuple[BubbleGroup, ...]:
    rings = defaultdict(list)
    for rect, content in placed:
        if isinstance(content, Ring):
            rings[content.item, content.field].append((content.option, rect))
    groups = []
    for rect, crop in placed:
        if isinstance(crop, BubbleCrop):
            bubbles = rings[crop.item, crop.field]
            group = BubbleGroup(
                question=crop.question,
                item=crop.item,
                field=crop.field,
                is_single=crop.is_single,
                options=tuple(option for option, _ring in bubbles),
                centres=tuple(_centre(ring) for _option, ring in bubbles),
                radius=round(bubbles[0][1].width() / 2),
                crop=_box(_with_margin(rect, BUBBLE_CROP_MARGIN)),
            )
            groups.append(group)
    return tuple(groups)


def _written_areas(placed: Sequence[PlacedContent]) -> tuple[WrittenArea, ...]:
    """Return a page's areas for handwritten answers, merging each question's adjacent ruled lines."""
    areas: list[tuple[WrittenCrop, QRectF]] = []
    for line, crop in placed:
        if isinstance(crop, WrittenCrop):
            rect = _with_margin(line, WRITTEN_CROP_MARGIN)
            if areas and areas[-1][0] == crop and areas[-1][1].intersects(rect):
                rect = rect.united(areas.pop()[1])
            areas.append((crop, rect))
    return tuple(WrittenArea(crop.question, crop.item, _box(rect)) for crop, rect in areas)


def _centre(rect: QRectF) -> Point:
    return round(rect.center().x()), round(rect.center().y())


def _with_margin(rect: QRectF, margin: float) -> QRectF:
    return rect.adjusted(-margin, -margin, margin, margin)


def _box(rect: QRectF) -> Box:
    return Box(round(rect.left()), round(rect.top()), round(rect.width()), round(rect.height()))
