"""The text of a post."""

from math import ceil
from typing import Final

from PySide6.QtCore import QEvent, QMimeData, QSize, Qt
from PySide6.QtGui import QShowEvent, QTextDocument, QWheelEvent
from PySide6.QtWidgets import QFrame, QSizePolicy, QTextEdit

from lms_desktop.documents.text_direction import apply_directions
from lms_desktop.text.bidi import strip_isolates
from lms_desktop.views.viewer.text_direction import is_course_rtl
from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.screen_reader import keep_caret

PREVIEW_LINES: Final = 12
PREVIEW_CHARACTERS: Final = 1_200
FOCUS_LINE_PX: Final = 2
MIN_WIDTH_PX: Final = 120


def shorten(text: str) -> str:
    """Return the start of a long post with an ellipsis, or all of a short one."""
    start = "".join(text[:PREVIEW_CHARACTERS].splitlines(keepends=True)[:PREVIEW_LINES])
    return text if start == text else start.rstrip() + "…"


class PostText(QTextEdit):
    """Selectable plain text that is as tall as its content. Unlike a label, it wraps inside long words."""

    def __init__(self, object_name: str, accessible_name: str, text: str) -> None:
        super().__init__()
        named(self, object_name, accessible_name)
        self._heights: dict[int, int] = {}
        self._in_rtl = False
        self.setReadOnly(True)
        self.setProperty("kind", "label")
        self.setFrameShape(QFrame.Shape.NoFrame)
        self.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setFocusPolicy(Qt.FocusPolicy.ClickFocus)
        keep_caret(self)
        policy = QSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Preferred)
        policy.setHeightForWidth(True)
        self.setSizePolicy(policy)
        self.document().setDocumentMargin(0)
        self.set_text(text)

    def set_text(self, text: str) -> None:
        """Show `text` literally. Markup in it has no effect."""
        self._text = text
        self.setPlainText(text)
        apply_directions(self.document(), in_rtl=self._in_rtl)
        self._heights.clear()
        self.updateGeometry()

    def showEvent(self, event: QShowEvent) -> None:
        if is_course_rtl(self) != self._in_rtl:
            self._in_rtl = not self._in_rtl
            self.set_text(self._text)
        super().showEvent(event)

    def createMimeDataFromSelection(self) -> QMimeData:
        data = QMimeData()
        data.setText(strip_isolates(self.textCursor().selection().toPlainText()))
        return data

    def heightForWidth(self, width: int) -> int:
        if width not in self._heights:
            self.ensurePolished()
            document = QTextDocument()
            document.setDocumentMargin(0)
            document.setDefaultFont(self.font())
            document.setDefaultTextOption(self.document().defaultTextOption())
            document.setPlainText(self.toPlainText())
            document.setTextWidth(width)
            self._heights[width] = ceil(document.size().height()) + FOCUS_LINE_PX
        return self._heights[width]

    def changeEvent(self, event: QEvent) -> None:
        super().changeEvent(event)
        if event.type() == QEvent.Type.FontChange:
            self._heights.clear()

    def sizeHint(self) -> QSize:
        return self.minimumSizeHint()

    def minimumSizeHint(self) -> QSize:
        return QSize(MIN_WIDTH_PX, self.fontMetrics().height())

    def wheelEvent(self, event: QWheelEvent) -> None:
        event.ignore()  # The page scrolls instead.
