"""The page on which a student practises, one question at a time."""

from typing import Final

from PySide6.QtCore import QTimer
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QBoxLayout, QPushButton, QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.client.grading.student.item_labels import Verdict, retry_verdict
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.tutor.practice_queue import MAX_KEPT_ROUNDS, QuizQuestion, SelfMarkedQuestion
from lms_desktop.client.tutor.practice_results import send_results
from lms_desktop.i18n import _
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.quizzes.attempts.report_problem import ReportProblemDialog
from lms_desktop.views.quizzes.attempts.review import explain_button
from lms_desktop.views.quizzes.items.hints import HintPanel
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.tutor.exchange_card import create_source_card
from lms_desktop.views.tutor.skills import OwnSkillsPanel
from lms_desktop.views.viewer.citation_panel import NARROW_WIDTH, CitationPanel, CitationSplitter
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
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import form_field, text_edit
from lms_desktop.views.widgets.direction import logical_margins
from lms_desktop.views.widgets.reading_order import controls

MIN_PANE_HEIGHT: Final = 240


class PracticePage(Page):
    """Asks a student practice questions, resuming their unfinished round if there is one.

    `route.key` is the course ID. `route.item` is what to practise: a topic, a quiz's ID or a tuple of skills
    to review.
    """

    reload_on = Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.QUIZZES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._course = self.course_id = route.key
        self._course_title = route.title
        self._scope = route.item or ""
        earlier = context.practice_rounds.get((self._course, self._scope))
        self._keep(earlier if earlier and (earlier.queue or earlier.has_more) else self._new_round())
        self._progress = label("", "muted", wrap=True)
        self._problems = Banner("", "warning")
        self._card = Card(gap=12)
        self.cited = CitationPanel("practice", self.session, self.tasks, margins=(0, 12, 16, 12))
        heading = vbox(label(_("Practice"), "title"), self._progress, gap=2)
        self._skills = OwnSkillsPanel(self, self._course, self._course_title)
        question = ScrollPage(heading, self._card, self._problems, self._skills, None, width=860)
        self._hints: HintPanel | None = None
        self._hint_pane = wrap_layout(vbox())
        self._panes = hbox(gap=0)
        for pane in (question, self._hint_pane):
            pane.setMinimumHeight(MIN_PANE_HEIGHT)
            self._panes.addWidget(pane, 1)
        self._hint_pane.hide()
        self._split = CitationSplitter("practice.split", wrap_layout(self._panes), cited=self.cited)
        self.set_content(self._split)

    def _new_round(self) -> PracticeRound:
        if isinstance(self._scope, int):
            return PracticeRound(self.session, self._course, "", quiz=self._scope)
        if isinstance(self._scope, tuple):
            return PracticeRound(self.session, self._course, "", skills=self._scope)
        return PracticeRound(self.session, self._course, self._scope)

    def _keep(self, practice: PracticeRound) -> None:
        """Make a round the current one, and forget the least recently used if there are too many."""
        rounds = self.context.practice_rounds
        rounds.pop((self._course, self._scope), None)
        self.round = rounds[self._course, self._scope] = practice
        if len(rounds) > MAX_KEPT_ROUNDS:
            del rounds[next(iter(rounds))]

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        is_narrow = self.window().width() < NARROW_WIDTH
        directions = QBoxLayout.Direction
        self._panes.setDirection(directions.TopToBottom if is_narrow else directions.LeftToRight)
        self._hint_pane.layout().setContentsMargins(logical_margins(24 if is_narrow else 0, 24, 24, 24))

    async def load(self) -> None:
        await self.round.load()
        self._show_round()
        if not self.is_loaded:  # The question can take the focus only once the page is shown.
            QTimer.singleShot(0, self, self._focus_question)
        if not self.round.queue:
            self._send_results()
        if not self.round.queue or not self.is_loaded:
            self._skills.refresh()

    def on_leave(self) -> None:
        self._send_results()

    def _send_results(self) -> None:
        self.context.run_in_background(send_results(self.session))

    async def apply_changes(self, changes: ChangeSet) -> None:
        is_withdrawn = await self.round.remove_withdrawn()
        is_corrected = await self.round.apply_corrections()
        if is_withdrawn or is_corrected:
            self._clear_question()
            await self.load()

    def _show_round(self) -> None:
        practice = self.round
        self._problems.set_message("\n".join(practice.problems), "warning")
        self._progress.setText(practice.describe_progress())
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
        self._default_button = buttons[-1]
        self._show_hints()
        self._focus_question()

    def _focus_question(self) -> None:
        """Start at the question's text or, for another try, at its first input."""
        stops = [] if self.round.is_checked else list(controls(self._card))
        stops = [stop for stop in stops if stop.objectName() != "practice.report"]
        if self.round.needs_retry or self.round.walkthrough is not None:
            stops = [stop for stop in stops if not isinstance(stop, RichTextLabel)]
        (stops[0] if stops else self._default_button).setFocus()

    def _show_hints(self) -> None:
        walkthrough = self.round.walkthrough
        if self._hints is not None and self._hints.walkthrough is walkthrough:
            return
        clear_layout(self._hint_pane.layout())
        self._hints = None if walkthrough is None else HintPanel(walkthrough)
        if self._hints is not None:
            self._hints.exhausted.connect(self._focus_question)
            self._hint_pane.layout().addWidget(self._hints)
        self._hint_pane.setVisible(self._hints is not None)

    def _add(self, *widgets: QWidget) -> None:
        for widget in widgets:
            self._card.body.addWidget(widget)
            widget.show()

    def _show_quiz_question(self, question: QuizQuestion) -> list[QPushButton]:
        report = button(
            _("Report a problem"), "practice.report", kind="link", on_click=lambda: self._report(question)
        )
        self._add(wrap_layout(hbox(label(question.quiz.title, "small", wrap=True), report, stretch=0)))
        if question.introduction is not None:
            self._add(ItemView(question.introduction))
        view = ItemView(question.prompt, locale=question.quiz.locale)
        if self.round.response is not None:
            view.set_response(self.round.response)
        view.changed.connect(lambda: self.round.enter(view.response()))
        view.changed.connect(view.hide_review)
        self._add(view)
        if self.round.needs_retry:
            result = question.score(view.response()).result.without_answers()
            view.show_review(result.review, verdict=retry_verdict(result.review))
        if not self.round.is_checked:
            view.answer.entered.connect(self._check)
            return self._check_buttons()
        view.set_read_only(True)
        scored = question.score(view.response())
        explain = explain_button("practice.explain", self.context, question.quiz, scored)
        is_essay = scored.is_manual and not scored.review_reason
        view.show_review(scored.result.review, verdict=Verdict() if is_essay else None)
        if self.round.walkthrough is not None:
            self._add(label(_("You needed hints, so this question will come back."), "muted", wrap=True))
        elif scored.is_manual:
            return [explain, *self._marking_buttons()]
        is_correct = scored.result.review.credit == FULL_CREDIT
        return [
            explain,
            button(_("Next"), "practice.next", kind="primary", on_click=lambda: self._advance(is_correct)),
        ]

    def _show_review_question(self, review: SelfMarkedQuestion) -> list[QPushButton]:
        question = review.question
        passage = review.passage
        response = self.round.response
        answer = text_edit("practice.answer", _("Your answer"), response.value() if response else "", 90)
        answer.setMaximumHeight(120)
        answer.setReadOnly(self.round.is_checked)
        answer.textChanged.connect(lambda: self.round.enter(Response(0, (answer.toPlainText(),))))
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
        if outcome := practice.describe_outcome():
            self._add(EmptyState("check-circle", _("Practice complete"), outcome))
        elif not practice.problems:
            advice = _(
                "There is no practice quiz or review question for this yet. "
                "You can ask the tutor for a summary instead."
            )
            self._add(EmptyState("question", _("No practice questions"), advice))
        buttons = [self._link(_("Ask the tutor"), "ask")]
        if self._scope:
            buttons.append(self._link(_("Practise the whole course"), "practice"))
        if outcome or practice.problems:
            buttons.append(button(_("Start again"), "practice.again", kind="primary", on_click=self._restart))
        return buttons

    def _link(self, text: str, page: str) -> QPushButton:
        route = Route(page, self._course, self._course_title)
        return button(text, f"practice.open_{page}", on_click=lambda: self.context.navigate(route))

    def _check_buttons(self) -> list[QPushButton]:
        buttons = []
        if self.round.walkthrough is None:
            buttons.append(button(_("Skip"), "practice.skip", on_click=lambda: self._advance(None)))
        if self.round.walkthrough is not None or self.round.needs_retry:
            buttons.append(button(_("Show answer"), "practice.reveal", on_click=self._reveal))
        return [*buttons, button(_("Check answer"), "practice.check", kind="primary", on_click=self._check)]

    def _marking_buttons(self) -> list[QPushButton]:
        return [
            button(_("I missed it"), "practice.missed", on_click=lambda: self._advance(False)),
            button(
                _("I got it right"), "practice.right", kind="primary", on_click=lambda: self._advance(True)
            ),
        ]

    def _check(self) -> None:
        had_hints = self._hints is not None
        self.round.check()
        self._show_round()
        if self._hints is not None and not had_hints:
            self._hints.focus_latest()
            self._hints.announce_latest()

    def _reveal(self) -> None:
        self.round.reveal()
        self._show_round()

    def _report(self, question: QuizQuestion) -> None:
        ReportProblemDialog(self, self.context, self.round, question).open()

    def _advance(self, is_correct: bool | None) -> None:
        self.round.advance(is_correct=is_correct)
        self._load_next()

    def _restart(self) -> None:
        self._keep(self._new_round())
        self._load_next()

    def _load_next(self) -> None:
        self._clear_question()
        self.refresh()

    def _clear_question(self) -> None:
        self.cited.close_panel()
        self._show_hints()
        clear_layout(self._card.body)
        self._add(label(_("Loading ..."), "muted"))

    def close_page(self) -> None:
        super().close_page()
        self.cited.clear()
