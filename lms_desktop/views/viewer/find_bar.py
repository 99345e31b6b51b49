"""Find bars for text views and PDFs."""

import asyncio
from typing import cast

from PySide6.QtCore import QEvent, Qt, Signal
from PySide6.QtGui import QKeyEvent, QTextCursor
from PySide6.QtWidgets import QFrame, QPlainTextEdit, QTextEdit

from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import FindRequest, TextSpan
from lms_desktop.documents.text_search import string_offset, utf16_offset
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.text.folding import FoldedText
from lms_desktop.views.widgets.common import hbox, icon_button, label, named, shortcut
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import LatestTask


class _FindBar(QFrame):
    """A search field with previous and next buttons, initially hidden. Subclasses do the searching."""

    closed = Signal()

    def __init__(self, area: str) -> None:
        super().__init__()
        self.field = named(LineEdit(), f"{area}.find.words", _("Find in this document"))
        self.field.setPlaceholderText(_("Find in this document"))
        self.field.setMaxLength(200)
        self.count = label("", "muted")
        self.count.setMinimumWidth(70)
        self._previous_button = icon_button(
            "chevron-up", f"{area}.find.previous", _("Previous (Shift+F3)"), lambda: self.step_match(-1)
        )
        self._next_button = icon_button(
            "chevron-down", f"{area}.find.next", _("Next (F3)"), lambda: self.step_match(1)
        )
        close = icon_button("close", f"{area}.find.close", _("Close search (Esc)"), self.close_bar)
        self.setLayout(
            hbox(self.field, self.count, self._previous_button, self._next_button, close, gap=4, stretch=0)
        )
        self.field.textChanged.connect(self.search)
        shortcut(self, "F3", lambda: self.step_match(1))
        shortcut(self, "Shift+F3", lambda: self.step_match(-1))
        self.hide()

    def event(self, event: QEvent) -> bool:
        """Claim Esc so that it closes the bar rather than the enclosing window."""
        if event.type() == QEvent.Type.ShortcutOverride and cast(QKeyEvent, event).key() == Qt.Key.Key_Escape:
            event.accept()
            return True
        return super().event(event)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Close on Esc. Go to the next match on Enter, or the previous one on Shift+Enter."""
        if event.key() == Qt.Key.Key_Escape:
            self.close_bar()
        elif event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):  # would otherwise accept a dialog
            self.step_match(-1 if event.modifiers() & Qt.KeyboardModifier.ShiftModifier else 1)
        else:
            super().keyPressEvent(event)

    def open_bar(self) -> None:
        """Show the bar and focus the search field."""
        self.show()
        self.field.setFocus()
        self.field.selectAll()
        self.search(self.field.text())

    def close_bar(self) -> None:
        """Hide the bar and clear the highlights."""
        self.hide()
        self.search("")
        self.closed.emit()

    def search(self, query: str) -> None:
        """Go to the first match. An empty query clears the search."""
        raise NotImplementedError

    def step_match(self, step: int) -> None:
        """Go to the next (1) or previous (-1) match, wrapping around."""
        raise NotImplementedError

    def set_status(self, text: str, announcement: str = "") -> None:
        """Show the search status, with an optional screen reader announcement."""
        self.count.setText(text)
        if announcement:
            announce(self.count, announcement)


class TextFindBar(_FindBar):
    """Searches a text widget."""

    def __init__(self, area: str, view: QPlainTextEdit | QTextEdit) -> None:
        super().__init__(area)
        self._view = view
        self._folded = FoldedText("")
        self.closed.connect(view.setFocus)
        shortcut(view, "Ctrl+F", self.open_bar)

    def search(self, query: str) -> None:
        if not query:  # Closing the bar leaves the current match selected.
            self.set_status("")
            return
        cursor = self._view.textCursor()
        cursor.setPosition(cursor.selectionStart())  # stay on the current match while it still matches
        self._view.setTextCursor(cursor)
        self.step_match(1)

    def step_match(self, step: int) -> None:
        query = self.field.text()
        has_match = not query or self._select_match(query, backward=step < 0)
        text = "" if has_match else _("Not found")
        self.set_status(text, text)

    def _select_match(self, query: str, *, backward: bool) -> bool:
        text = self._view.document().toPlainText()
        if text != self._folded.text:
            self._folded = FoldedText(text)
        cursor = self._view.textCursor()
        position = cursor.selectionStart() if backward else cursor.selectionEnd()
        match = self._folded.find(query, string_offset(text, position), backward=backward)
        if match is None:
            return False
        start, end = match
        cursor.setPosition(utf16_offset(text, start))
        cursor.setPosition(utf16_offset(text, end), QTextCursor.MoveMode.KeepAnchor)
        self._view.setTextCursor(cursor)
        return True


class PdfFindBar(_FindBar):
    """Searches a paginated document in the background.

    `match_selected(page, index)` identifies the current entry of `matches`. Pages are 0-based.
    """

    match_selected = Signal(int, int)
    changed = Signal()

    def __init__(self, area: str) -> None:
        super().__init__(area)
        self.matches: dict[int, list[TextSpan]] = {}  # for the pages searched so far
        self._document: PreviewDocument | None = None
        self._page_count = 0
        self._start_page = 0
        self._query = ""
        self._current: tuple[int, int] | None = None
        self._search_task = LatestTask(self)

    def open_at_page(self, page: int) -> None:
        """Open the bar, starting the search at this 0-based page."""
        self._start_page = page
        self.open_bar()

    def set_document(self, document: PreviewDocument | None, page_count: int) -> None:
        """Switch to a new or changed document and repeat any active search."""
        self._document = document
        self._page_count = page_count
        self.search(self.field.text() if self.isVisible() else "")

    def step_match(self, step: int) -> None:
        if self._current is None:
            return
        page = self._current[0]
        number = self._current[1] + step
        while not 0 <= number < len(self.matches.get(page, ())):
            page = (page + step) % self._page_count
            number = 0 if step > 0 else len(self.matches.get(page, ())) - 1
        self._select_match(page, number)

    def search(self, query: str) -> None:
        self._query = query.strip()
        self.matches = {}
        self._current = None
        self._search_task.stop()
        if self._query and self._document is not None:
            self._search_task.start(self._search_pages(self._document, self._query))
        self._update_status()

    async def _search_pages(self, document: PreviewDocument, query: str) -> None:
        for page in (*range(self._start_page, self._page_count), *range(self._start_page)):
            try:
                self.matches[page] = await asyncio.to_thread(
                    document.request, FindRequest(page, query), list[TextSpan]
                )
            except ResourceLimitError:
                self.matches[page] = []
            if self._current is None and self.matches[page]:
                self._select_match(page, 0)
            self._update_status()

    def _select_match(self, page: int, number: int) -> None:
        self._current = page, number
        self._update_status()
        text = _("{matches}, page {page}").format(matches=self.count.text(), page=page + 1)
        self.set_status(self.count.text(), text)
        self.match_selected.emit(page, number)

    def _update_status(self) -> None:
        count = sum(map(len, self.matches.values()))
        text = _("{count} found").format(count=count) if self._query else ""
        if self._current is not None and len(self.matches) == self._page_count:
            page, number = self._current
            position = sum(len(self.matches[before]) for before in range(page)) + number
            text = _("{n} of {count}").format(n=position + 1, count=count)
        self.set_status(text)
        for button in (self._previous_button, self._next_button):
            button.setEnabled(count > 0)
        self.changed.emit()
