"""The page on which a student practises, one question at a time."""

from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.tutor.practice import PracticeRound, QuizQuestion, SelfMarkedQuestion
from lms_desktop.i18n import _
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.quizzes.attempts.review import explain_button
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.tutor.exchange_card import create_source_card
from lms_desktop.views.viewer.citation_panel import CitationPanel, CitationSplitter
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    vbox,
)
from lms_desktop.views.widgets.dialogs import form_field, text_edit
from lms_desktop.views.widgets.focus import tab_order


class PracticePage(Page):
    """The route's `key` is the course and its `item` the topic. An unfinished round is resumed."""

    reload_on = Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.QUIZZES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._course = self.course_id = route.key
        self._course_title, topic = route.title, route.item or ""
        earlier = context.practice_rounds.get(route.key)
        if earlier is None or earlier.topic != topic or not (earlier.queue or earlier.has_more):
            context.practice_rounds[route.key] = PracticeRound(self.session, route.key, topic)
        self.round = context.practice_rounds[route.key]
        self._progress = label("", "muted", wrap=True)
        self._problems = Banner("", "warning")
        self._card = Card(gap=12)
        self.cited = CitationPanel("practice", self.session, self.tasks, margins=(0, 12, 16, 12))
        heading = vbox(label(_("Practice"), "title"), self._progress, gap=2)
        self._split = CitationSplitter(
            "practice.split",
            ScrollPage(heading, self._card, self._problems, None, width=860),
            cited=self.cited,
        )
        self.set_content(self._split)

    async def load(self) -> None:
        await self.round.load()
        self._show_round()

    async def apply_changes(self, changes: ChangeSet) -> None:
        if await self.round.remove_withdrawn():
            self._clear_question()
            await self.load()

    def _show_round(self) -> None:
        practice = self.round
        self._problems.set_message("\n".join(practice.problems), "warning")
        progress = _("Correct: {correct}  ·  To try again: {missed}  ·  Not graded")
        self._progress.setText(
            progress.format(
                correct=len(practice.correct), missed=len(practice.missed.intersection(practice.queue))
            )
        )
        clear_layout(self._card.body)
        if not practice.queue:
            buttons = self._show_end()
        else:
            question = practice.queue[0]
            if question in practice.missed:
                self._add(label(_("You missed this one earlier."), "small", tone="warning"))
            if isinstance(question, QuizQuestion):
                buttons = self._show_quiz_question(question)
            else:
                buttons = self._show_review_question(question)
        self._card.body.addLayout(hbox(None, *buttons))
        for widget in buttons:
            widget.show()
        inputs = [] if practice.is_checked else list(tab_order(self._card, None))
        (inputs[0] if inputs else buttons[-1]).setFocus()

    def _add(self, *widgets: QWidget) -> None:
        for widget in widgets:
            self._card.body.addWidget(widget)
            widget.show()

    def _show_quiz_question(self, question: QuizQuestion) -> list[QPushButton]:
        self._add(label(question.quiz.title, "small", wrap=True))
        if question.introduction is not None:
            self._add(ItemView(question.introduction))
        view = ItemView(question.prompt)
        if self.round.response is not None:
            view.set_response(self.round.response)
        view.changed.connect(lambda: self._remember(view.response()))
        self._add(view)
        if not self.round.is_checked:
            return self._check_buttons()
        view.set_read_only(True)
        scored = question.score(view.response())
        explain = explain_button("practice.explain", self.context, question.quiz, scored)
        view.show_review(scored.result.review, unmarked=None if scored.review_reason else "")
        if scored.is_manual:
            return [explain, *self._marking_buttons()]
        is_correct = scored.result.review.credit == FULL_CREDIT
        return [
            explain,
            button(_("Next"), "practice.next", kind="primary", on_click=lambda: self._advance(is_correct)),
        ]

    def _show_review_question(self, review: SelfMarkedQuestion) -> list[QPushButton]:
        question, passage, response = review.question, review.passage, self.round.response
        answer = text_edit("practice.answer", _("Your answer"), response.value() if response else "", 90)
        answer.setMaximumHeight(120)
        answer.setReadOnly(self.round.is_checked)
        answer.textChanged.connect(lambda: self._remember(Response(0, (answer.toPlainText(),))))
        self._add(
            label(question.location, "small", wrap=True),
            RichTextLabel("practice.question", _("Question"), question.quote),
            form_field(_("Your answer"), answer),
        )
        if not self.round.is_checked:
            return self._check_buttons()
        advice = (
            _("Compare your answer with the closest passage.")
            if passage.quote
            else _("The tutor found no passage for this question. Check your answer in the material.")
        )
        self._add(
            label(advice, "strong", wrap=True),
            create_source_card("practice.passage", passage, 0, lambda: self._split.open_source(passage)),
        )
        return self._marking_buttons()

    def _show_end(self) -> list[QPushButton]:
        practice = self.round
        if total := len(practice.correct) + practice.skipped:
            result = _("Right the first time: {count} of {total}").format(
                count=len(practice.correct - practice.missed), total=total
            )
            self._add(EmptyState("check-circle", _("Practice complete"), result))
        elif not practice.problems:
            advice = _(
                "There is no practice quiz or review question for this yet. "
                "You can ask the tutor for a summary instead."
            )
            self._add(EmptyState("question", _("No practice questions"), advice))
        buttons = [self._link(_("Ask the tutor"), "ask")]
        if practice.topic:
            buttons.append(self._link(_("Practise the whole course"), "practice"))
        if total or practice.problems:
            buttons.append(button(_("Start again"), "practice.again", kind="primary", on_click=self._restart))
        return buttons

    def _link(self, text: str, page: str) -> QPushButton:
        route = Route(page, self._course, self._course_title)
        return button(text, f"practice.open_{page}", on_click=lambda: self.context.navigate(route))

    def _check_buttons(self) -> list[QPushButton]:
        return [
            button(_("Skip"), "practice.skip", on_click=lambda: self._advance(None)),
            button(_("Check answer"), "practice.check", kind="primary", on_click=self._check),
        ]

    def _marking_buttons(self) -> list[QPushButton]:
        return [
            button(_("I missed it"), "practice.missed", on_click=lambda: self._advance(False)),
            button(
                _("I got it right"), "practice.right", kind="primary", on_click=lambda: self._advance(True)
            ),
        ]

    def _remember(self, response: Response) -> None:
        self.round.response = response

    def _check(self) -> None:
        self.round.is_checked = True
        self._show_round()

    def _advance(self, is_correct: bool | None) -> None:
        self.round.advance(is_correct=is_correct)
        self._load_next()

    def _restart(self) -> None:
        self.round = self.context.practice_rounds[self._course] = PracticeRound(
            self.session, self._course, self.round.topic
        )
        self._load_next()

    def _load_next(self) -> None:
        self._clear_question()
        self.refresh()

    def _clear_question(self) -> None:
        self.cited.close_panel()
        clear_layout(self._card.body)
        self._add(label(_("Loading ..."), "muted"))

    def close_page(self) -> None:
        super().close_page()
        self.cited.clear()
