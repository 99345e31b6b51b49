"""Right-to-left support that Qt lacks: mirroring custom geometry, and painting text of mixed directions.

Geometry is written for left to right, as in Qt's own layouts, and passed through `mirrored`. Text is given
Unicode bidi isolates: invisible characters that keep a run of one direction from reordering its neighbours.
"""

from typing import Any

from PySide6.QtCore import QLocale, QMargins, QRect, Qt
from PySide6.QtGui import QColor, QGuiApplication, QKeyEvent, QPainter, QPalette
from PySide6.QtWidgets import QLabel, QPlainTextEdit, QStyle, QStyledItemDelegate

from lms_desktop.text.bidi import has_right_to_left, is_paragraph_rtl, is_phrase_rtl, isolate, strip_isolates
from lms_desktop.views.widgets.composition import cancel_composition, displayed_document
from lms_desktop.views.widgets.mnemonics import MnemonicStyle
from lms_desktop.views.widgets.screen_reader import keep_caret

_FORCE_LTR = Qt.TextFlag.TextForceLeftToRight.value
_FORCE_RTL = Qt.TextFlag.TextForceRightToLeft.value
_WORD_WRAP = Qt.TextFlag.TextWordWrap.value
_DONT_CLIP = Qt.TextFlag.TextDontClip.value
_SIDES = Qt.AlignmentFlag.AlignLeft.value | Qt.AlignmentFlag.AlignRight.value
_DIRECTION_MARKS = {False: "\N{LEFT-TO-RIGHT MARK}", True: "\N{RIGHT-TO-LEFT MARK}"}
_SAMPLE_CHARS = 500


def mirrored(rect: QRect, bounds: QRect) -> QRect:
    """Return where a rectangle belongs within `bounds` in the interface's direction."""
    if QGuiApplication.isLeftToRight():
        return rect
    return rect.translated(bounds.left() + bounds.right() - rect.left() - rect.right(), 0)


def logical_margins(start: int, top: int, end: int, bottom: int) -> QMargins:
    """Return margins whose `start` is on the side where the interface's lines begin."""
    if QGuiApplication.isRightToLeft():
        return QMargins(end, top, start, bottom)
    return QMargins(start, top, end, bottom)


def arrow_step(event: QKeyEvent) -> int:
    """Return 1 for the arrow key that points in the reading direction, -1 for its opposite, or else 0."""
    step = {Qt.Key.Key_Right.value: 1, Qt.Key.Key_Left.value: -1}.get(event.key(), 0)
    return -step if QGuiApplication.isRightToLeft() else step


def displayed(text: str) -> str:
    """Return text with the Unicode bidi isolates that `QPainter.drawText` needs to order it correctly."""
    return isolate(text, in_rtl=QGuiApplication.isRightToLeft())


class BidiStyle(MnemonicStyle):
    """Adds Unicode bidi isolates to labels, buttons, tabs, headers and tooltips as they are painted."""

    def drawItemText(
        self,
        painter: QPainter,
        rect: QRect,
        flags: int,
        palette: QPalette | Qt.GlobalColor | QColor,
        enabled: bool,
        text: str,
        textRole: QPalette.ColorRole = QPalette.ColorRole.NoRole,  # noqa: N803
    ) -> None:
        # Qt takes a label's direction and alignment from its first letter, which can put it on the opposite
        # side from its neighbours. Use the interface's direction instead.
        if flags & (_FORCE_LTR if QGuiApplication.isRightToLeft() else _FORCE_RTL):
            flags ^= _FORCE_LTR | _FORCE_RTL
            if flags & _SIDES:
                flags ^= _SIDES
        if flags & _WORD_WRAP and QGuiApplication.isRightToLeft():
            flags |= _DONT_CLIP  # The spaces at which a line breaks can push its end into the margin.
        super().drawItemText(painter, rect, flags, palette, enabled, displayed(text), textRole)


class BidiDelegate(QStyledItemDelegate):
    """Adds Unicode bidi isolates to the cells of a list or table, which `BidiStyle` does not paint."""

    def displayText(self, value: Any, locale: QLocale | QLocale.Language) -> str:
        return displayed(super().displayText(value, locale))


class PlainTextEdit(QPlainTextEdit):
    """A multi-line field whose text includes what is being composed.

    It aligns right-to-left text to the right. Qt keeps it at the left edge.
    """

    def __init__(self, text: str = "") -> None:
        super().__init__(text)
        self.document().contentsChanged.connect(self._align)
        self._align()

    def setReadOnly(self, read_only: bool) -> None:
        super().setReadOnly(read_only)
        keep_caret(self)

    def toPlainText(self) -> str:
        return displayed_document(self).toPlainText()

    def setPlainText(self, text: str) -> None:
        cancel_composition(self)
        super().setPlainText(text)

    def clear(self) -> None:
        cancel_composition(self)
        super().clear()

    def _align(self) -> None:
        is_rtl = is_phrase_rtl(super().toPlainText()[:_SAMPLE_CHARS], in_rtl=self.isRightToLeft())
        side = Qt.AlignmentFlag.AlignRight if is_rtl else Qt.AlignmentFlag.AlignLeft
        option = self.document().defaultTextOption()
        if option.alignment() != side:
            option.setAlignment(side)
            self.document().setDefaultTextOption(option)


class SelectableLabel(QLabel):
    """A label with selectable text that displays mixed directions correctly.

    Qt paints selectable text without `BidiStyle`, so this label inserts the bidi isolates itself. `text`
    returns the text without them.
    """

    def __init__(self) -> None:
        super().__init__()
        self._text = ""
        self.setTextInteractionFlags(Qt.TextInteractionFlag.TextSelectableByMouse)
        QGuiApplication.clipboard().dataChanged.connect(
            self._clean_clipboard, Qt.ConnectionType.QueuedConnection
        )
        if self.isRightToLeft():
            self.setAlignment(QStyle.visualAlignment(self.layoutDirection(), self.alignment()))

    def text(self) -> str:
        return self._text

    def setText(self, text: str) -> None:
        self._text = text
        super().setText("\n".join(map(self._isolate, text.split("\n"))))

    def clear(self) -> None:
        self.setText("")

    def _isolate(self, line: str) -> str:
        if not has_right_to_left(line):
            return line
        is_rtl = is_paragraph_rtl(line, in_rtl=False) or is_phrase_rtl(line, in_rtl=self.isRightToLeft())
        return _DIRECTION_MARKS[is_rtl] + isolate(line, in_rtl=is_rtl)

    def _clean_clipboard(self) -> None:
        """Remove the invisible direction characters from text that was copied from this label.

        This runs after the clipboard has changed, because `QLabel` has no hook for copying.
        """
        clipboard = QGuiApplication.clipboard()
        if not self.hasSelectedText() or clipboard.text().split() != self.selectedText().split():
            return
        copied = clipboard.text()
        clean = "".join(char for char in strip_isolates(copied) if char not in _DIRECTION_MARKS.values())
        if clean != copied:
            clipboard.setText(clean)
