"""Displays a streamed answer from a language model and highlights its unsupported sentences."""

from __future__ import annotations

import re
from difflib import SequenceMatcher

from PySide6.QtCore import QEvent, Qt
from PySide6.QtGui import QHelpEvent
from PySide6.QtWidgets import QToolTip

from lms_desktop.i18n import N_, _
from lms_desktop.views.viewer.rich_text_label import RichTextLabel

UNSUPPORTED_HINT = N_("Not found in the course materials. Double-check it or ask your instructor.")
_TOKEN = re.compile(r"[^\W_]+|\S")


class GeneratedText(RichTextLabel):
    """A generated answer in Markdown."""

    def __init__(self, object_name: str) -> None:
        super().__init__(object_name, _("Generated answer"))
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self._spans: tuple[tuple[int, int], ...] = ()
        self.rendered.connect(self._highlight)

    def show_text(self, text: str, unsupported: tuple[tuple[int, int], ...] = ()) -> None:
        """Display `text`, highlighting the `unsupported` (start, end) character ranges of its source."""
        previous, self._spans = self._spans, unsupported
        if text != self.text():
            self.set_text(text)
        elif unsupported != previous:
            self._highlight()

    def _highlight(self) -> None:
        self.highlight(_map_spans(self.text(), self.plain_text(), self._spans) if self._spans else [])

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


def _map_spans(source: str, displayed: str, spans: tuple[tuple[int, int], ...]) -> list[tuple[int, int]]:
    """Map ranges of Markdown to ranges of its displayed text, by aligning their words and punctuation."""
    old, new = (list(_TOKEN.finditer(text)) for text in (source, displayed))
    matcher = SequenceMatcher(None, [token[0] for token in old], [token[0] for token in new], len(old) > 800)
    pairs = [(old[a + n], new[b + n]) for a, b, size in matcher.get_matching_blocks() for n in range(size)]
    groups = ([shown for typed, shown in pairs if start <= typed.start() < end] for start, end in spans)
    return [(tokens[0].start(), tokens[-1].end()) for tokens in groups if tokens]
