"""The dialog that turns pasted text, rich text or a Word file into questions."""

import asyncio
from collections.abc import Callable
from pathlib import Path

from PySide6.QtCore import QMimeData, Signal
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QProgressBar, QTabWidget, QWidget
from shiboken6 import isValid

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.typed_tests import add_parts, open_typed_test, read_parts, store_pictures
from lms_desktop.documents.office.odf_html import odf_to_html
from lms_desktop.i18n import _, format_integer
from lms_desktop.import_export.questions.typed.items import TypedPart, check_length
from lms_desktop.import_export.questions.typed.sources import TypedSource
from lms_desktop.views.editor.clipboard import (
    Pasted,
    check_size,
    linked_image,
    read_clipboard,
    read_pasted_image,
)
from lms_desktop.views.quizzes.bank.browser import format_question_count, notify_saved
from lms_desktop.views.quizzes.bank.paste_review import PasteReview
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, button, hbox, label, named, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog, choose_file, line_edit
from lms_desktop.views.widgets.direction import PlainTextEdit
from lms_desktop.views.widgets.fields import make_completer


class _PasteBox(PlainTextEdit):
    """Leaves whatever is pasted or dropped to its owner."""

    pasted = Signal(object)

    def canInsertFromMimeData(self, data: QMimeData) -> bool:
        return data.hasText() or data.hasHtml() or data.hasUrls() or data.hasImage()

    def insertFromMimeData(self, data: QMimeData) -> None:
        self.pasted.emit(read_clipboard(data))


def _read_pasted(pasted: Pasted) -> TypedSource:
    """Convert the richest format on the clipboard. Blocking."""
    check_size(pasted._replace(text=""))
    source = TypedSource(pasted.text)
    html = pasted.html
    if pasted.package:
        document = odf_to_html(pasted.package, has_picture=bool(pasted.images))
        source.notes += document.notes
        html = document.html or html
    if html:
        source.read_html(html, linked_image)
    elif pasted.images:
        source.read_html("<img>", lambda _url: read_pasted_image(pasted.images[0]))
    return source


class PasteQuestionsDialog(Dialog):
    """Adds a test's questions to the bank, once the teacher has seen them and each has its key.

    Args:
        on_added: Receives the IDs of the questions, in the test's order.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        bank: ItemBank,
        on_added: Callable[[list[int]], None] = lambda _ids: None,
    ) -> None:
        super().__init__(
            parent, "paste_questions", _("Paste questions"), _("Next"), context.messages, width=1340
        )
        self._context = context
        self._bank = bank
        self._on_added = on_added
        self._reviewed_text: str | None = None
        self.text = named(_PasteBox(), "paste_questions.text", _("Text"))
        self.text.setTabChangesFocus(True)
        self.text.setPlaceholderText(_("1. Which organ pumps blood?\nA. Liver\nB. Heart\nAnswer: B"))
        self.text.pasted.connect(self._start_paste)
        self.review = PasteReview()
        self.review.input_changed.connect(self._summarise)
        self.review.table.row_activated.connect(self._edit_source)
        self._summary = label("", wrap=True)
        self.tabs = self._build_tabs()
        self._category = line_edit("paste_questions.category", _("Category"), "", 1_000)
        self._category.setCompleter(make_completer(bank.categories, self._category))
        self._notes = Banner()
        self._bar = named(
            QProgressBar(maximum=0, textVisible=False), "paste_questions.progress", _("Progress")
        )
        self.add(self.tabs, hbox(label(_("Category")), self._category, stretch=1))
        self.add_status(self._notes, self._bar)
        self._bar.hide()
        self.on_submit = self._add
        self._autosave = FormAutosave(self, context, str(bank.course))
        self.text.setFocus()

    def _build_tabs(self) -> QTabWidget:
        hint = label(
            _("Paste a test from Word, a web page or a chatbot, with or without its answers."), wrap=True
        )
        choose = button(_("Open file ..."), "paste_questions.open", icon_name="upload", on_click=self._choose)
        tabs = named(QTabWidget(), "paste_questions.tabs", _("Paste questions"))
        text_page = vbox(hbox(hint, choose, stretch=0), self.text, margins=(0, 10, 0, 0), stretch=1)
        tabs.addTab(wrap_layout(text_page), _("Text"))
        tabs.addTab(wrap_layout(vbox(self.review, self._summary, stretch=0)), _("Questions"))
        tabs.setMinimumHeight(420)
        tabs.currentChanged.connect(self._on_tab_changed)
        return tabs

    def open_file(self, path: Path) -> None:
        """Read a Word or text file in place of the text, which Undo brings back."""
        self._start_paste(Pasted(images=(path,)))

    def submit(self) -> None:
        """Go on to the questions, or add them if they are already shown."""
        if self.tabs.currentIndex() == 0:
            self.tabs.setCurrentIndex(1)
        elif part := self.review.select_unfinished():
            self.review.table.setFocus()
            self.error_banner.set_message(
                _("A picture or formula could not be read. Double-click the row to replace it, or untick it.")
                if part.has_placeholder
                else _("This question has no key. Choose its answer, make it an essay, or untick it.")
            )
        elif self._reviewed_text == self.text.toPlainText():
            super().submit()

    def show_error(self, error: Exception) -> bool:
        self._bar.hide()
        return super().show_error(error)

    def _choose(self) -> None:
        choose_file(self, _("Paste questions"), _("Word and text files (*.docx *.txt *.md)"), self.open_file)

    def _start_paste(self, pasted: Pasted) -> None:
        self._bar.show()
        self.tasks.start(self._paste(pasted), on_error=self.show_error)

    async def _paste(self, pasted: Pasted) -> None:
        await asyncio.wait([self._autosave.restoring])
        path = next((file for file in pasted.images if isinstance(file, Path)), None)
        source = await (open_typed_test(path) if path else asyncio.to_thread(_read_pasted, pasted))
        check_length(source.text)
        await store_pictures(self._bank, source)
        is_whole_test = path is not None or self.text.document().isEmpty()
        self.tabs.setCurrentIndex(0)
        if path:
            self.text.selectAll()
            self._category.setText(path.stem)
        self.text.insertPlainText(source.text)
        self._notes.set_message(" ".join(dict.fromkeys(source.notes))[:500], "warning")
        self._bar.hide()
        if is_whole_test:
            self.tabs.setCurrentIndex(1)

    def _on_tab_changed(self, index: int) -> None:
        relabel(self.submit_button, _("Add") if index else _("Next"))
        if index and self._reviewed_text != self.text.toPlainText():
            self.tasks.start(self._read(), key="read", on_error=self.show_error)

    async def _read(self) -> None:
        text = self.text.toPlainText()
        self._reviewed_text = None
        self.review.set_parts(())
        self._show_progress(0)
        self.review.set_parts(await read_parts(text, self._show_progress))
        self._reviewed_text = text
        self._summarise()
        if self.review.isVisible():
            self.review.table.setFocus()

    def _show_progress(self, count: int) -> None:
        self._summary.setText(_("Questions so far: {count}").format(count=format_integer(count)))

    def _summarise(self) -> None:
        self.error_banner.set_message("")
        parts = list(map(self.review.settings, self.review.parts))
        if any(part.is_question for part in parts):
            summary = _(
                "To add: {questions}. Without a key: {missing}. Double-click a row to edit its text."
            ).format(
                questions=format_question_count(sum(part.is_included for part in parts)),
                missing=format_integer(sum(part.needs_key for part in parts)),
            )
        else:
            summary = _(
                "No questions were found. Number the questions and letter their options. A scan cannot be "
                "read here, but you can print it as a paper test from your own PDF."
            )
        self._summary.setText(summary)

    def _edit_source(self, part: TypedPart) -> None:
        self.tabs.setCurrentIndex(0)
        self.text.setTextCursor(QTextCursor(self.text.document().findBlockByNumber(part.line - 1)))
        self.text.centerCursor()
        self.text.setFocus()

    async def _add(self) -> None:
        review = self.review
        parts = [(part, review.settings(part)) for part in review.parts if review.settings(part).is_included]
        if not parts:
            raise InvalidInputError(
                _("There are no questions to add."), hint=_("Paste a test, or tick a row.")
            )
        self._bar.show()
        self.tabs.setEnabled(False)  # A key that changed now would not be saved.
        try:
            added = await add_parts(self._bank, parts, category=self._category.text())
        finally:
            if isValid(self):
                self.tabs.setEnabled(True)
        if added.result is None:
            self.messages.info(_("These questions are already in the bank."))
        else:
            message = _("Imported: {questions}").format(questions=format_question_count(added.new_count))
            notify_saved(self._context, added.result, message)
        if added.edited_count:
            text = _("Questions that were corrected in the bank keep the bank's answers: {count}.")
            self.messages.warning(text.format(count=added.edited_count))
        self._on_added(added.ids)
