"""Displays a typed answer as paragraphs."""

from collections.abc import Callable

from PySide6.QtCore import QMimeData, QPoint, Qt
from PySide6.QtGui import QFocusEvent, QPainter, QPaintEvent, QTextBlockFormat, QTextCursor
from PySide6.QtWidgets import QTextEdit

from lms_desktop.i18n import _
from lms_desktop.text.bidi import is_paragraph_rtl
from lms_desktop.views.viewer.text_view import plain_text_mime_data
from lms_desktop.views.widgets.common import named

MARGIN_PX = 16
LINE_GAP_PX = 12  # room for the numbers of comments


class ProseView(QTextEdit):
    """Read-only paragraphs, each in its own direction.

    Nothing is inserted into `text`, not even bidi isolates, because annotations refer to its offsets.
    """

    def __init__(self, area: str, text: str) -> None:
        super().__init__()
        named(self, f"{area}.text", _("Answer"))
        self.text = text
        self.overlay: Callable[[QPainter], None] = lambda _painter: None  # paints over the text
        flags = Qt.TextInteractionFlag
        self.setTextInteractionFlags(flags.TextSelectableByMouse | flags.TextSelectableByKeyboard)
        self.setUndoRedoEnabled(False)
        self.setTabChangesFocus(True)
        self.document().setDocumentMargin(MARGIN_PX)
        cursor = QTextCursor(self.document())
        cursor.beginEditBlock()
        for index, paragraph in enumerate(text.split("\n")):
            if index:
                cursor.insertBlock()
            cursor.setBlockFormat(_paragraph_format(paragraph))
            cursor.insertText(paragraph)
        cursor.endEditBlock()
        self.moveCursor(QTextCursor.MoveOperation.Start)

    def focusInEvent(self, event: QFocusEvent) -> None:
        """Move the cursor to the text in view, so that the next key does not scroll back to the start."""
        super().focusInEvent(event)
        if event.reason() == Qt.FocusReason.MouseFocusReason or self.textCursor().hasSelection():
            return
        if not self.viewport().rect().intersects(self.cursorRect()):
            cursor = self.cursorForPosition(QPoint(MARGIN_PX, self.cursorRect().height() + LINE_GAP_PX))
            cursor.movePosition(QTextCursor.MoveOperation.StartOfLine)
            self.setTextCursor(cursor)

    def createMimeDataFromSelection(self) -> QMimeData:
        return plain_text_mime_data(self.textCursor())

    def paintEvent(self, event: QPaintEvent) -> None:
        super().paintEvent(event)
        painter = QPainter(self.viewport())
        self.overlay(painter)
        painter.end()


def _paragraph_format(paragraph: str) -> QTextBlockFormat:
    is_rtl = is_paragraph_rtl(paragraph, in_rtl=False)
    style = QTextBlockFormat()
    style.setLayoutDirection(Qt.LayoutDirection.RightToLeft if is_rtl else Qt.LayoutDirection.LeftToRight)
    style.setLineHeight(LINE_GAP_PX, QTextBlockFormat.LineHeightTypes.LineDistanceHeight.value)
    return style
