"""Paints a `StudentTile`: a name, a status and, where there is room, quiz answers or a detail."""

from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import QRect, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QPainter, QPen
from PySide6.QtWidgets import QStyle, QStyleOptionViewItem

from lms_desktop.client.overview.class_answers import AnswerSummary, Correctness
from lms_desktop.i18n import _
from lms_desktop.views.lessons.student_tile import StudentTile
from lms_desktop.views.widgets.common import strong_font
from lms_desktop.views.widgets.direction import displayed, mirrored
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.theme import theme

THREE_LINE_HEIGHT: Final = 3.7
"""The lowest tile that has a third line, in lines of text."""
# In pixels.
GAP: Final = 2
PADDING: Final = 8
ICON_SIZE: Final = 15
TESTS_WIDTH: Final = 52
MAX_MARK_WIDTH: Final = 80
MAX_BOX_WIDTH: Final = 26
MIN_SYMBOL_WIDTH: Final = 12
_POLL_STYLES: Final = {True: ("success", "check"), False: ("danger", "close"), None: ("accent", "")}
_BOXES: Final = {
    Correctness.RIGHT: ("success", "✓"),
    Correctness.PARTLY_RIGHT: ("warning", "½"),
    Correctness.WRONG: ("danger", "✗"),
    Correctness.UNMARKED: ("accent", "•"),
}


class TilePainter:
    """Paints one tile. Rectangles are computed from left to right, and mirrored as they are drawn."""

    def __init__(self, painter: QPainter, option: QStyleOptionViewItem) -> None:
        self._painter = painter
        self._state = option.state
        self._line = option.fontMetrics.height()
        self._is_tall = option.rect.height() >= THREE_LINE_HEIGHT * self._line
        self._box = option.rect.adjusted(GAP, GAP, -GAP, -GAP)
        self._font = option.font
        self._small = QFont(option.font)
        self._small.setPointSizeF(option.font.pointSizeF() * 0.88)

    def paint(self, tile: StudentTile) -> None:
        self._painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        self._paint_frame(tile)
        count = 3 if self._is_tall else 2
        inner = self._box.adjusted(PADDING, GAP, -PADDING, -GAP)
        height = min(self._line + 5, inner.height() // count)
        top = inner.top() + (inner.height() - count * height) // 2
        lines = [QRect(inner.left(), top + height * at, inner.width(), height) for at in range(count)]
        self._paint_name(lines[0], tile)
        is_urgent = bool(tile.answer) or tile.status[1] in ("warning", "danger")
        if self._is_tall or is_urgent or not tile.answers:
            self._paint_progress(lines[1], tile)
        if tile.answers and (self._is_tall or not is_urgent):
            self._paint_answers(lines[-1], tile.answers)
        elif self._is_tall:
            self._paint_text(lines[2], tile.detail, self._small, "muted")

    def _paint_frame(self, tile: StudentTile) -> None:
        is_selected = bool(self._state & QStyle.StateFlag.State_Selected)
        has_focus = bool(self._state & QStyle.StateFlag.State_HasFocus)
        is_hovered = bool(self._state & QStyle.StateFlag.State_MouseOver)
        fill = "surface" if tile.is_here else "window"
        border = "border" if tile.is_here else "field"
        if tile.answer:
            fill = f"{_POLL_STYLES[tile.is_correct][0]}_soft"
        elif tile.hand:
            fill = "warning_soft"
        elif is_selected:
            fill = "accent_soft"
        if is_selected or has_focus or is_hovered:
            border = "accent"
        elif tile.hand:
            border = "warning"
        pen = QPen(QColor(theme.colour(border)), 2 if has_focus or tile.hand else 1)
        if not (tile.is_here or has_focus):
            pen.setStyle(Qt.PenStyle.DotLine)
        self._painter.setPen(pen)
        self._painter.setBrush(QColor(theme.colour(fill)))
        self._painter.drawRoundedRect(QRectF(self._box).adjusted(0.5, 0.5, -0.5, -0.5), 6, 6)

    def _paint_name(self, area: QRect, tile: StudentTile) -> None:
        if tile.hand:
            area = self._paint_mark(area, str(tile.hand), "warning", "flag")
        if tile.note:
            area = self._paint_mark(area, "", "warning", "info")
        if tile.total:
            area = self._paint_mark(area, tile.total, "accent", "")
        font = strong_font(self._font) if tile.is_here else self._font
        self._paint_text(area, tile.name, font, "text" if tile.is_here else "muted")

    def _paint_progress(self, area: QRect, tile: StudentTile) -> None:
        status, tone = tile.status
        text = "  ·  ".join(filter(None, (status, tile.figure))) if tile.is_here or tone else _("Not here")
        if tile.answer:
            answer_tone, icon_name = _POLL_STYLES[tile.is_correct]
            limit = area.width() - (TESTS_WIDTH if tile.tests else 0)
            area = self._paint_mark(area, tile.answer, answer_tone, icon_name, limit)
        if tile.tests:
            passed, total = tile.tests
            tests_tone = "success" if passed == total else "muted"
            area = self._paint_mark(area, f"{passed}/{total}", tests_tone, "code")
        self._painter.setFont(self._small)
        is_whole = self._painter.fontMetrics().horizontalAdvance(text) <= area.width()
        if is_whole or not (tile.answer or tile.tests):
            self._paint_text(area, text, self._small, tone or "muted")

    def _paint_answers(self, line: QRect, answers: Sequence[AnswerSummary]) -> None:
        """Paint a box for each answer. Boxes too narrow for a symbol differ in height and in colour."""
        painter = self._painter
        painter.setFont(self._small)
        pitch = min(line.width() / len(answers), MAX_BOX_WIDTH)
        width = max(1, round(pitch) - (GAP if pitch > 3 * GAP else 0))
        height = min(line.height() - GAP, painter.fontMetrics().height() + GAP)
        has_symbol = width >= MIN_SYMBOL_WIDTH
        for number, answer in enumerate(answers):
            box = mirrored(QRect(line.left() + round(number * pitch), line.top() + 1, width, height), line)
            if answer.correctness is Correctness.BLANK:
                painter.setPen(QPen(QColor(theme.palette.field), 0.6))
                painter.setBrush(Qt.BrushStyle.NoBrush)
                painter.drawRoundedRect(QRectF(box).adjusted(0.5, 0.5, -0.5, -0.5), 3, 3)
                continue
            tone, symbol = _BOXES[answer.correctness]
            if not has_symbol and answer.correctness is not Correctness.RIGHT:
                box.setTop(box.center().y())
            painter.setPen(Qt.PenStyle.NoPen)
            painter.setBrush(QColor(theme.colour(f"{tone}_soft" if has_symbol else tone)))
            painter.drawRoundedRect(box, 3, 3)
            if has_symbol:
                letter = answer.letter if answer.correctness is Correctness.WRONG else ""
                painter.setPen(QColor(theme.colour(tone)))
                painter.drawText(box, Qt.AlignmentFlag.AlignCenter, letter or symbol)

    def _paint_mark(
        self, area: QRect, text: str, tone: str, icon_name: str, limit: int = MAX_MARK_WIDTH
    ) -> QRect:
        """Paint an icon and a short text at the end of a line, and return the rest of the line."""
        font = strong_font(self._small)
        self._painter.setFont(font)
        icon_width = ICON_SIZE + 2 if icon_name else 0
        width = min(self._painter.fontMetrics().horizontalAdvance(text) + 2, limit - icon_width)
        rect = QRect(area.right() - width, area.top(), width + 1, area.height())
        self._paint_text(rect, text, font, tone)
        if icon_name:
            top = area.center().y() - ICON_SIZE // 2
            place = QRect(rect.left() - icon_width, top, ICON_SIZE, ICON_SIZE)
            icon(icon_name, tone).paint(self._painter, mirrored(place, self._box))
        return area.adjusted(0, 0, -(width + icon_width + 6), 0)

    def _paint_text(self, area: QRect, text: str, font: QFont, role: str) -> None:
        painter = self._painter
        painter.setFont(font)
        painter.setPen(QColor(theme.colour(role)))
        elided = painter.fontMetrics().elidedText(text, Qt.TextElideMode.ElideRight, area.width())
        painter.drawText(mirrored(area, self._box), Qt.AlignmentFlag.AlignVCenter, displayed(elided))
