"""Displays a streamed answer from a language model and highlights its unsupported sentences."""

from __future__ import annotations

from PySide6.QtCore import QEvent, Qt
from PySide6.QtGui import QHelpEvent
from PySide6.QtWidgets import QToolTip

from lms_desktop.client.tutor.chat import map_spans
from lms_desktop.i18n import N_, _
from lms_desktop.views.viewer.rich_text_label import RichTextLabel

UNSUPPORTED_HINT = N_("Not found in the course materials. Double-check it or ask your instructor.")


class GeneratedText(RichTextLabel):
    """A generated answer in Markdown."""

    def __init__(self, object_name: str) -> None:
        super().__init__(object_name, _("Generated answer"))
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self._spans: tuple[tuple[int, int], ...] = ()
        self.rendered.connect(self._highlight)

    def show_text(self, text: str, unsupported: tuple[tuple[int, int], ...] = ()) -> None:
        """Display `text`, highlighting the `unsupported` (start, end) character ranges of its source."""
        previous = self._spans
        self._spans = unsupported
        if text != self.text():
            self.set_text(text)
        elif unsupported != previous:
            self._highlight()

    def _highlight(self) -> None:
        self.highlight(map_spans(self.text(), self.plain_text(), self._spans) if self._spans else [])

    def is_unsupported_at(self, position: int) -> bool:
        """Return whether a cursor position, in UTF-16 code units, is in a highlighted sentence."""
        return any(
            mark.cursor.selectionStart() <= position < mark.cursor.selectionEnd()
            for mark in self.extraSelections()
        )

    def viewportEvent(self, event: QEvent) -> bool:
        if isinstance(event, QHelpEvent):
            position = self.cursorForPosition(event.pos()).position()
            QToolTip.showText(
                event.globalPos(), _(UNSUPPORTED_HINT) if self.is_unsupported_at(position) else "", self
            )
            return True
        return super().viewportEvent(event)
