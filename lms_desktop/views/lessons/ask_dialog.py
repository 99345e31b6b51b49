"""Chooses the question for a poll."""

from collections.abc import Awaitable, Callable
from functools import partial

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.lessons import questions
from lms_desktop.client.lessons.questions import PollQuestion
from lms_desktop.client.quizzes.bank.bank import BankQuestion, ItemBank
from lms_desktop.client.quizzes.bank.shared_questions import find_graded_questions
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.lessons import QuestionRound
from lms_desktop.text.folding import fold_text
from lms_desktop.views.programming.console import use_code_font
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    ScrollPage,
    button,
    divider,
    hbox,
    label,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, check_box, form_field, line_edit, text_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.lists import LazyList

BANK_ROWS = 20


class AskDialog(Dialog):
    """One click asks a spoken question or one from the bank. The dialog's own button asks a typed one.

    If it `is_projected`, it has neither the bank nor a field for the key. Anyone in the school can read a
    poll, so the questions of graded quizzes are listed only on request, each with its quiz.
    """

    def __init__(
        self,
        page: Page,
        course: CourseRow,
        ask: Callable[[PollQuestion], Awaitable[None]],
        choose_round: Callable[[], None],
        *,
        is_projected: bool,
    ) -> None:
        super().__init__(
            page,
            "ask_room",
            _("Ask the class"),
            _("Ask the typed question"),
            page.messages,
            risk="visible",
            width=520 if is_projected else 860,
        )
        self._ask = ask
        self._locale = course.locale
        self._is_projected = is_projected
        self._chosen: PollQuestion | None = None
        self._bank = ItemBank(page.session, course.course)
        self._graded: dict[int, str] | None = None
        columns = hbox(self._build_form(), gap=28)
        columns.setStretch(0, 1)
        if not is_projected:
            columns.addWidget(self._build_bank(), 1)
            self.tasks.start(self._load_bank(), on_error=self.show_error)
        self.add(self._build_spoken(), divider(), columns)
        if page.session.supports(QuestionRound):
            whole_quiz = button(
                _("Ask a quiz one by one ..."), "ask_room.round", icon_name="quiz", on_click=self.accept
            )
            whole_quiz.clicked.connect(lambda: choose_round())
            self.footer.insertWidget(0, whole_quiz)
        self.on_submit = self._submit
        self._show_fields()

    def _build_spoken(self) -> FlowLayout:
        kinds = (
            ("choice", _("A, B, C or D"), questions.choice_question),
            ("true_false", _("True or false"), questions.true_false_question),
            ("number", _("A number"), questions.number_question),
            ("text", _("A few words"), questions.text_question),
        )
        buttons = [
            button(
                text,
                f"ask_room.spoken.{name}",
                accessible_name=_("Ask aloud: {kind}").format(kind=text),
                on_click=partial(self._send, make),
            )
            for name, text, make in kinds
        ]
        return FlowLayout(label(_("Ask aloud"), "section"), *buttons, align_left=True)

    def _build_form(self) -> QWidget:
        self._text = text_edit("ask_room.text", _("Question"), "", 64)
        self._text.setMaximumHeight(84)
        self._text.setPlaceholderText(_("Question"))
        self._code = text_edit("ask_room.code", _("Code"), "", 64)
        self._code.setMaximumHeight(84)
        self._code.setPlaceholderText(_("Code (optional)"))
        use_code_font(self._code)
        self._kind = DropDown("ask_room.kind", _("Answer with"))
        self._kind.replace_items(
            [(_("A choice"), "choice"), (_("A number"), "number"), (_("A few words"), "text")]
        )
        self._kind.currentIndexChanged.connect(self._show_fields)
        self._correct = DropDown("ask_room.correct", _("Correct answer"))
        self._correct.addItem(_("None"), None)
        self._options = []
        rows = vbox(gap=6)
        for position in range(questions.SPOKEN_OPTIONS):
            letter = option_letter(position)
            name = _("Option {letter}").format(letter=letter)
            self._options.append(line_edit(f"ask_room.option.{position}", name, "", MAX_ANSWER_LENGTH))
            self._correct.addItem(letter, position)
            caption = label(letter, "strong")
            caption.setFixedWidth(16)
            rows.addLayout(hbox(caption, self._options[-1]))
        self._option_rows = wrap_layout(rows)
        self._answer = line_edit("ask_room.answer", _("Correct answer"), "", MAX_ANSWER_LENGTH)
        self._answer.setPlaceholderText(_("Optional"))
        self._correct_field = form_field(_("Correct answer"), self._correct)
        self._answer_field = form_field(_("Correct answer"), self._answer)
        settings = hbox(form_field(_("Answer with"), self._kind), self._correct_field, self._answer_field)
        return wrap_layout(
            vbox(
                label(_("Type a question"), "section"),
                self._text,
                self._code,
                settings,
                self._option_rows,
                None,
            )
        )

    def _show_fields(self) -> None:
        is_choice = self._kind.currentData() == "choice"
        self._option_rows.setVisible(is_choice)
        self._correct_field.setVisible(is_choice and not self._is_projected)
        self._answer_field.setVisible(not is_choice and not self._is_projected)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter in a typed question's last field goes to its button, past the whole bank."""
        is_enter = event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter)
        if is_enter and self.focusWidget() in (self._answer, self._options[-1]):
            self.submit_button.setFocus(Qt.FocusReason.TabFocusReason)
        else:
            super().keyPressEvent(event)

    def _build_bank(self) -> QWidget:
        self._search = line_edit("ask_room.search", _("Search the question bank"), "", 200)
        self._search.setPlaceholderText(_("Search the question bank"))
        self._search.textChanged.connect(self._show_bank)
        self._list = LazyList("ask_room.bank", _("Question bank"), dividers=True, initial_count=BANK_ROWS)
        self._note = label(_("Loading ..."), "small", wrap=True)
        self._with_graded = check_box("ask_room.graded", _("Also list the questions of graded quizzes"))
        self._with_graded.toggled.connect(self._show_bank)
        self._with_graded.hide()
        scroll = ScrollPage(self._list, self._note, None, gap=4, padding=0)
        scroll.setMinimumHeight(240)
        self._list.set_items((), self._build_row)
        return wrap_layout(
            vbox(
                label(_("From the question bank"), "section"),
                self._search,
                scroll,
                self._with_graded,
                stretch=2,
            )
        )

    async def _load_bank(self) -> None:
        await self._bank.load()
        self._graded = await find_graded_questions(self._bank)
        self._with_graded.setVisible(bool(self._graded))
        self._show_bank()

    def _show_bank(self) -> None:
        if self._graded is None:
            return
        words = fold_text(self._search.text()).split()
        matches = [
            each for each in self._bank.questions.values() if all(word in each.search_text for word in words)
        ]
        usable = [question for question in reversed(matches) if questions.can_ask(question.item)]
        held = () if self._with_graded.isChecked() else self._graded
        listed = [question for question in usable if question.question not in held]
        self._list.set_items(listed, self._build_row)
        note = "" if matches else _("No questions found.")
        if len(usable) < len(matches):
            note = _("Only questions with up to {limit} options, a number or a short answer are listed.")
        if len(listed) < len(usable):
            note = _("The questions of graded quizzes are not listed, because asking one gives it away.")
        self._note.setText(note.format(limit=questions.MAX_OPTIONS))

    def _build_row(self, question: BankQuestion) -> QWidget:
        item = question.item
        quiz = (self._graded or {}).get(question.question)
        warning = "" if quiz is None else _("The graded quiz “{title}” can ask this").format(title=quiz)
        parts = (warning, _(item.body.LABEL), item.name and question.title, item.category)
        detail = "  ·  ".join(filter(None, parts))
        text = item_plain_text(item.text)
        name = _("Ask: {question}").format(question=text)
        ask = button(
            _("Ask"),
            f"ask_room.bank.{question.question}",
            accessible_name=f"{name} {warning}".strip(),
            on_click=partial(self._send, partial(questions.bank_question, item)),
        )
        texts = vbox(ElidedLabel(text), ElidedLabel(detail, "small"), gap=0)
        return wrap_layout(hbox(texts, ask, margins=(0, 5, 6, 5), stretch=0))

    def _send(self, make: Callable[[], PollQuestion]) -> None:
        if self._chosen is None:  # or else it is the second of a double click
            self._chosen = make()
            self.submit()

    async def _submit(self) -> None:
        try:
            await self._ask(
                self._chosen or questions.with_code(self._typed_question(), self._code.toPlainText())
            )
        except Exception:
            self._chosen = None
            raise

    def _typed_question(self) -> PollQuestion:
        text = self._text.toPlainText()
        match self._kind.currentData():
            case "number":
                return questions.number_question(text, self._answer.text(), self._locale)
            case "text":
                return questions.text_question(text, self._answer.text())
        options = [option.text() for option in self._options]
        return questions.choice_question(text, options, self._correct.currentData())
