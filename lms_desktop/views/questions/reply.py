"""Writing an answer, to the one who asked or to the whole class without their name, with pages it cites."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

import msgspec
from PySide6.QtCore import QSize, Qt, Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QLineEdit, QPlainTextEdit, QRadioButton, QSpinBox, QWidget
from shiboken6 import isValid

from lms_desktop.client.courses import sources as sources_api
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import BadInput
from lms_desktop.client.questions import questions as api
from lms_desktop.client.questions.questions import QuestionCard, Thread
from lms_desktop.client.session import Sent
from lms_desktop.school import limits
from lms_desktop.school.questions import QuestionState
from lms_desktop.school.tutor import DocumentRow
from lms_desktop.translation import _, ngettext, whole
from lms_desktop.views.reading.document import PdfDocument
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, Problem, field
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.messages import explain
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import (
    Card,
    Elided,
    as_given,
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    named,
    relabel,
    row,
)

NAME_WIDTH = 130


class ReplyForm(Card):
    """The form under a thread. For its asker it adds to the question; for staff it answers it.

    `changed` is called once something was handed in.
    """

    draft_changed = Signal()

    def __init__(
        self, area: str, context: Context, tasks: Tasks, changed: Callable[[], None], *, staff: bool
    ) -> None:
        super().__init__(gap=8, padding=12)
        self._area = area
        self._context = context
        self._session = context.session
        self._tasks = tasks
        self._changed = changed
        self._staff = staff
        self._card: QuestionCard | None = None
        self._pages: list[Source] = []
        self.problem = Problem(self)
        heading = _("Your reply") if staff else _("Add to your question")
        self.text = named(QPlainTextEdit(), f"{area}.reply", heading)
        self.text.setPlaceholderText(heading)
        self.text.setTabChangesFocus(True)
        self.text.setFixedHeight(80)
        self.text.textChanged.connect(self._on_edit)
        self._draft: KeptForm | None = None
        self.to_one = named(QRadioButton(), f"{area}.to_one", _("To the student alone"))
        self.to_class = named(
            QRadioButton(_("To the whole class")), f"{area}.to_class", _("To the whole class")
        )
        self.to_class.toggled.connect(lambda _: self._on_audience())
        self.wording = named(QLineEdit(), f"{area}.wording", _("The question as the class will read it"))
        self.wording.setMaxLength(limits.TITLE)
        self.wording.setPlaceholderText(_("Restate the question without personal details"))
        self._wording_label = label(_("The question as the class will read it, without a name"), "small")
        self._audience = label("", "small", wrap=True)
        self._references = column(gap=4)
        self._named_pages = boxed(self._references)
        self._named_pages.hide()
        self._add = button(_("Add a &page ..."), f"{area}.add_page", symbol="plus", on_click=self._pick)
        self._settle = button(_("No reply needed"), f"{area}.settle", on_click=self._on_settle)
        self._count = label("", "small")
        self.send = button(
            "",
            f"{area}.send",
            kind="primary",
            symbol="send",
            accessible=_("Send the reply"),
            on_click=self._on_send,
        )
        self._whom = boxed(row(self.to_one, self.to_class, None, gap=16))
        for item in (self.problem, self._whom, self._wording_label, self.wording, self.text):
            self.body.addWidget(item)
        self.body.addWidget(self._named_pages)
        self.body.addWidget(self._audience)
        self.body.addLayout(row(Flow(self._add, self._settle), self._count, self.send, stretch=0))
        self._settle.setVisible(staff)
        self.hide()

    def minimumSizeHint(self) -> QSize:
        # With its wrapped lines: what has too little room is scrolled, where it would be squeezed.
        return super().minimumSizeHint().expandedTo(QSize(0, self.heightForWidth(self.width())))

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        if event.size().width() != event.oldSize().width():
            self.updateGeometry()

    def show_for(self, thread: Thread) -> None:
        """Write to this thread; what is typed for another is kept for when it is chosen again."""
        other = self._card is None or self._card.question != thread.card.question
        self._card = thread.card
        relabel(
            self._settle,
            _("Open it again") if thread.card.state is QuestionState.SETTLED else _("No reply needed"),
        )
        self._settle.setVisible(self._staff and thread.card.state is not QuestionState.ANSWERED)
        self._whom.setVisible(self._staff and thread.is_staff)
        self.show()
        if other:
            if self._draft is not None:
                self._draft.stop()
            self.text.clear()
            name = self.fontMetrics().elidedText(thread.card.name, Qt.TextElideMode.ElideRight, NAME_WIDTH)
            self.to_one.setText(_("To {name} alone").format(name=as_given(name)))
            self.to_one.setAccessibleName(_("To {name} alone").format(name=thread.card.name))
            self.to_one.setChecked(True)
            self.wording.clear()  # never prefilled: any private question may be a call for help
            self.problem.say("")
            self._pages.clear()
            self._show_pages()
            self._on_audience()
            self._draft = KeptForm(self, self._context, f"reply/{thread.card.question}")
        self._on_edit()

    def put_away(self) -> None:
        """Nothing is chosen."""
        self._card = None
        self.hide()

    def draft_text(self) -> str:
        """Return the cited pages as JSON."""
        return msgspec.json.encode(self._pages).decode()

    def restore_draft(self, text: str) -> None:
        """Cite the pages from `draft_text`."""
        self._pages = msgspec.json.decode(text, type=list[Source])
        self._show_pages()

    def _on_edit(self) -> None:
        length = len(self.text.toPlainText().strip())
        self._count.setText(
            _("{length} of {POST}").format(length=whole(length), POST=whole(limits.POST))
            if length > limits.POST // 2
            else ""
        )
        self.send.setEnabled(0 < length <= limits.POST)

    def _on_audience(self) -> None:
        public = self.to_class.isChecked()
        self.wording.setVisible(public)
        self._wording_label.setVisible(public)
        card = self._card
        text = _("&Send to the class") if public else _("&Send")
        relabel(self.send, text, "" if public else _("Send the reply"))
        if card is None or not self._staff:
            self._audience.hide()
            return
        self._audience.setText(
            _(
                "Everyone in “{course_title}” reads the question as worded above, and your answer. "
                "Who asked is not shown: look that the wording does not tell it."
            ).format(course_title=card.course_title)
            if public
            else _("Only {name} and those who teach “{course_title}” read it.").format(
                name=card.name, course_title=card.course_title
            )
        )
        self._audience.show()

    # Pages

    def _pick(self) -> None:
        if self._card is not None:
            PagePickerDialog(self, self._context, self._card.course, self.add_page).open()

    def add_page(self, page: Source) -> None:
        """Refer to a page."""
        if page not in self._pages and len(self._pages) < limits.CITATIONS:
            self._pages.append(page)
            self._show_pages()

    def _show_pages(self) -> None:
        clear(self._references)
        self._named_pages.setVisible(bool(self._pages))
        for number, page in enumerate(self._pages, 1):
            quote = f": “{page.quote}”" if page.quote else ""
            remove = icon_button(
                "close",
                f"{self._area}.remove_page.{number}",
                _("Remove {place}").format(place=page.place),
                lambda page=page: self._remove(page),
            )
            self._references.addLayout(row(Elided(f"{page.place}{quote}"), remove, stretch=0))
        self._add.setEnabled(len(self._pages) < limits.CITATIONS)
        self.draft_changed.emit()

    def _remove(self, page: Source) -> None:
        self._pages.remove(page)
        self._show_pages()

    # Sending

    def _on_send(self) -> None:
        self.problem.say("")
        card = self._card
        if card is None:
            return
        text, pages = self.text.toPlainText().strip(), tuple(self._pages)
        if self._staff and self.to_class.isChecked():
            title = " ".join(self.wording.text().split())
            if not title:
                self.wording.setFocus()
                self._on_error(BadInput(_("Word the question for the class.")))
                return
            send = partial(
                api.answer_class,
                self._session,
                course=card.course,
                assignment=card.assignment or None,
                question=card.question,
                title=title,
                text=text,
                pages=pages,
            )
            done = _("Answered for the class")
        else:
            send = partial(api.reply, self._session, question=card.question, text=text, pages=pages)
            done = _("Sent to {name}").format(name=card.name) if self._staff else _("Sent to your instructor")
        # Not the screen's own task: it is sent though the person goes elsewhere at once.
        self._context.later(
            self._send(card, self._draft, send, done), busy=self.send, on_error=self._on_error
        )

    async def _send(
        self, card: QuestionCard, draft: KeptForm, send: Callable[[], Awaitable[Sent]], done: str
    ) -> None:
        sent = await send()
        self._context.messages.success(_("Kept here; it is sent by itself") if sent.waiting else done)
        if isValid(self) and self._card is not None and self._card.question == card.question:
            self.to_one.setChecked(True)
            self._pages.clear()
            self._show_pages()
            self.text.clear()
            self._changed()
        draft.clear()

    def _on_settle(self) -> None:
        card = self._card
        if card is None:
            return

        async def work() -> None:
            settled = card.state is not QuestionState.SETTLED
            await api.settle(self._session, question=card.question, settled=settled)
            self._changed()

        self._tasks.start(work(), key="settle", busy=self._settle)

    def _on_error(self, error: Exception) -> bool:
        if not isValid(self):
            return False
        message = explain(error)
        self.problem.say(f"{message.text} {message.hint}".strip(), "danger")
        return not message.details


@dataclass(frozen=True, slots=True)
class _Choice:
    """One entry of the list: a file of a document, or its own text (`file` None)."""

    document: DocumentRow
    file: int | None

    @property
    def name(self) -> str:
        files = self.document.files
        return "" if self.file is None or files is None else files.files[self.file].name

    @property
    def text(self) -> str:
        if self.file is None:
            return _("{title} (its text)").format(title=self.document.title)
        return f"{self.document.title}: {self.name}"


class PagePickerDialog(Dialog):
    """Gives the chosen place to `then`."""

    def __init__(
        self, parent: QWidget, context: Context, course: int, then: Callable[[Source], None]
    ) -> None:
        super().__init__(
            parent, "page_picker", _("Refer to a page"), _("&Add the page"), context.messages, width=600
        )
        self._session = context.session
        self._context = context
        self._course = course
        self._then = then
        self._choices: list[_Choice] = []
        self.document = DropDown("page_picker.document", _("Document"))
        self.document.currentIndexChanged.connect(lambda _: self._on_document())
        self.page = named(QSpinBox(), "page_picker.page", _("Page"))
        self.page.setMinimumWidth(90)
        self.quote = named(QPlainTextEdit(), "page_picker.quote", _("Passage to mark, optional"))
        self.quote.setTabChangesFocus(True)
        self.quote.setFixedHeight(84)
        self._page_field = field(_("&Page"), self.page)
        self.add(
            row(field(_("&Document"), self.document), self._page_field, gap=16, stretch=0),
            field(
                _("Pa&ssage (optional)"),
                self.quote,
                _("Word for word from that page: it is marked when it is opened."),
            ),
        )
        self.main.setEnabled(False)
        self.work = self._choose
        self.tasks.start(self._load(), on_error=self.show_problem)

    async def _load(self) -> None:
        for document in await sources_api.documents(self._session, course=self._course):
            for number, file in enumerate(document.files.files if document.files else ()):
                if sources_api.is_pdf(file.name):
                    self._choices.append(_Choice(document, number))
            if document.text.strip():
                self._choices.append(_Choice(document, None))
        for choice in self._choices:
            self.document.addItem(choice.text)
        self.main.setEnabled(bool(self._choices))
        KeptForm(self, self._context, str(self._course))

    def _on_document(self) -> None:
        has_pages = self._choices[self.document.currentIndex()].file is not None
        self.page.setRange(int(has_pages), limits.PAGES if has_pages else 0)
        self.page.setEnabled(has_pages)

    async def _choose(self) -> None:
        quote = " ".join(self.quote.toPlainText().split())
        if len(quote) > limits.QUOTE:
            raise BadInput(
                _("A passage has at most {QUOTE} characters.").format(QUOTE=limits.QUOTE), where="passage"
            )
        chosen = self._choices[self.document.currentIndex()]
        source = sources_api.source_of(
            {chosen.document.document: chosen.document},
            chosen.document.document,
            self.page.value(),
            quote,
            file=chosen.file or 0,
        )
        if chosen.file is not None:
            await self._check_page(source)
        self._then(source)

    async def _check_page(self, source: Source) -> None:
        """Raise BadInput for a page that the file does not have."""
        _name, data = await sources_api.open_document(self._session, source=source)
        document = PdfDocument(data)
        try:
            pages = len((await asyncio.to_thread(document.open)).sizes)
        finally:
            document.close()
        if source.page > pages:
            self.page.setFocus()
            raise BadInput(
                ngettext("This file has {n} page.", "This file has {n} pages.", pages).format(n=pages)
            )
