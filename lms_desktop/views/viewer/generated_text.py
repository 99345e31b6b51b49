"""Displays a streamed answer from a language model and highlights its unsupported sentences."""

from __future__ import annotations

from PySide6.QtCore import QEvent, QSize, Qt
from PySide6.QtGui import QColor, QHelpEvent, QResizeEvent, QTextCharFormat, QTextCursor, QTextOption
from PySide6.QtWidgets import QFrame, QTextEdit, QToolTip

from lms_desktop.documents.text_search import utf16_offset
from lms_desktop.i18n import N_, _
from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.theme import theme

UNSUPPORTED_HINT = N_("Not found in the course materials. Double-check it or ask your instructor.")


class GeneratedText(QTextEdit):
    """A read-only plain text widget that grows with its content. Appending lays out only the new text."""

    def __init__(self, object_name: str) -> None:
        super().__init__()
        named(self, object_name, _("Generated answer"))
        self.setReadOnly(True)
        self.setAcceptRichText(False)
        self.setFrameShape(QFrame.Shape.NoFrame)
        self.setTabChangesFocus(True)
        self.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setWordWrapMode(QTextOption.WrapMode.WrapAtWordBoundaryOrAnywhere)
        self.setProperty("kind", "generated")
        self.document().setDocumentMargin(0)
        self._text = ""
        self._spans: tuple[tuple[int, int], ...] = ()
        theme.changed.connect(self._highlight)

    def text(self) -> str:
        """Return the displayed text."""
        return self._text

    def show_text(self, text: str, unsupported: tuple[tuple[int, int], ...] = ()) -> None:
        """Display `text`, highlighting the `unsupported` (start, end) character ranges."""
        if text.startswith(self._text):
            cursor = QTextCursor(self.document())
            cursor.movePosition(QTextCursor.MoveOperation.End)
            cursor.insertText(text[len(self._text) :])
        else:
            self.setPlainText(text)
        self._text = text
        if unsupported != self._spans:
            self._spans = unsupported
            self._highlight()
        self._fit_height()

    def _highlight(self) -> None:
        highlights = []
        for start, end in self._spans:
            highlight = QTextEdit.ExtraSelection()
            highlight.cursor = QTextCursor(self.document())
            highlight.cursor.setPosition(utf16_offset(self._text, start))
            highlight.cursor.setPosition(utf16_offset(self._text, end), QTextCursor.MoveMode.KeepAnchor)
            highlight.format.setBackground(QColor(theme.palette.warning_soft))
            highlight.format.setForeground(QColor(theme.palette.text))
            highlight.format.setUnderlineStyle(QTextCharFormat.UnderlineStyle.DashUnderline)
            highlight.format.setUnderlineColor(QColor(theme.palette.warning))
            highlights.append(highlight)
        self.setExtraSelections(highlights)

    def is_unsupported_at(self, position: int) -> bool:
        """Return whether a cursor position, in UTF-16 code units, is in a highlighted sentence."""
        return any(
            utf16_offset(self._text, start) <= position < utf16_offset(self._text, end)
            for start, end in self._spans
        )

    def viewportEvent(self, event: QEvent) -> bool:
        if isinstance(event, QHelpEvent):
            position = self.cursorForPosition(event.pos()).position()
            QToolTip.showText(
                event.globalPos(), _(UNSUPPORTED_HINT) if self.is_unsupported_at(position) else "", self
            )
            return True
        return super().viewportEvent(event)

    def _fit_height(self) -> None:
        height = round(self.document().size().height()) + 4
        if height != self.height():
            self.setFixedHeight(height)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._fit_height()

    def minimumSizeHint(self) -> QSize:
        return QSize(120, 0)
