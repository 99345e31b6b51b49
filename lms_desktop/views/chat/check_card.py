"""**Check yourself**: a question below an answer, with its hints and its result."""

from collections.abc import Callable
from typing import Any

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.walkthrough import HintProgress, Walkthrough
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.grading.student.item_labels import Verdict, retry_verdict
from lms_desktop.client.tutor.practice_queue import QuizQuestion, SelfMarkedQuestion
from lms_desktop.client.tutor.self_check import SelfCheck
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.hints import HintCard
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.tutor.exchange_card import create_source_card
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ElidedLabel,
    button,
    clear_layout,
    hbox,
    label,
    restyle,
    vbox,
)
from lms_desktop.views.widgets.dialogs import form_field, text_edit
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.reading_order import controls
from lms_desktop.views.widgets.screen_reader import announce

ANSWER_HEIGHT = 70  # pixels


class CheckCard(QWidget):
    """Shows a `SelfCheck`: first as a button, then as a question. It is empty if there is no question."""

    advanced = Signal(QWidget)
    """Emitted after each step by the student, with the part that should be in view."""

    def __init__(self, name: str, check: SelfCheck, open_source: Callable[[Source], Any]) -> None:
        super().__init__()
        self.check = check
        self._name = name
        self._open_source = open_source
        self._latest_hint: HintCard | None = None
        self._body = vbox()
        self.setLayout(self._body)
        self.show_check()

    def show_check(self) -> None:
        """Rebuild the card from the check's state."""
        clear_layout(self._body)
        self._latest_hint = None
        question = self.check.question
        if question is None:
            if self.check.is_open:
                self._body.addWidget(label(_("This question is no longer available."), "muted", wrap=True))
            return
        if not self.check.is_open:
            start = button(_("Check yourself"), f"{self._name}.open", icon_name="quiz", on_click=self._open)
            start.setProperty("tone", "accent")
            note = ElidedLabel(_("One question on this topic. Not graded."), "small")
            self._body.addLayout(hbox(start, note, gap=12, stretch=1))
            return
        origin = question.quiz.title if isinstance(question, QuizQuestion) else question.question.location
        title = label(_("Check yourself"), "section", tone="accent")
        self._card = Card(
            hbox(IconLabel("quiz", "accent", 18), title, ElidedLabel(origin, "small"), stretch=2),
            gap=10,
            role="answer",
        )
        self._card.setProperty("tone", "accent")
        if isinstance(question, QuizQuestion):
            buttons = self._add_quiz_question(question)
        else:
            buttons = self._add_review_question(question)
        if self.check.self_mark is not None:
            self._card.body.addWidget(self._describe_self_mark())
        if buttons:
            self._card.body.addLayout(FlowLayout(*buttons, gap=8))
        self._body.addWidget(self._card)
        self._card.show()

    def _add_quiz_question(self, question: QuizQuestion) -> list[QPushButton]:
        check = self.check
        body = self._card.body
        if question.introduction is not None:
            body.addWidget(ItemView(question.introduction, name=f"{self._name}.introduction"))
        view = ItemView(question.prompt, name=f"{self._name}.item", locale=question.quiz.locale)
        if check.response is not None:
            view.set_response(check.response)
        view.changed.connect(lambda: check.enter(view.response()))
        view.changed.connect(view.hide_review)
        body.addWidget(view)
        if check.is_checked:
            self._show_result(question, view)
            return [] if check.is_finished else self._marking_buttons()
        view.answer.entered.connect(self._check)
        buttons = [self._button(_("Check answer"), "check", self._check, "primary")]
        if check.needs_retry:
            review = question.score(view.response()).result.without_answers().review
            view.show_review(review, verdict=retry_verdict(review))
        if check.walkthrough is not None:
            buttons += self._add_hints(check.walkthrough)
        if check.walkthrough is not None or check.needs_retry:
            buttons.append(self._button(_("Show answer"), "reveal", self._reveal))
        return buttons

    def _show_result(self, question: QuizQuestion, view: ItemView) -> None:
        view.set_read_only(True)
        scored = question.score(view.response())
        review = scored.result.review
        if scored.is_manual:
            verdict = Verdict()
        elif review.credit == FULL_CREDIT:
            verdict = Verdict(_("Correct"), "success")
        elif review.credit:
            verdict = Verdict(_("Partly correct"), "warning")
        else:
            verdict = Verdict(_("Incorrect"), "danger")
        view.show_review(review, verdict=verdict)

    def _add_hints(self, walkthrough: Walkthrough) -> list[QPushButton]:
        """Add the hints so far, and return the button for the next one if there is one."""
        for hint in walkthrough.shown:
            self._add_hint(hint)
        if not walkthrough.has_next:
            return []
        following = self._button(_("Next hint"), "next_hint", lambda: self._show_next_hint(walkthrough))
        following.setEnabled(walkthrough.can_continue)
        assert self._latest_hint is not None
        self._latest_hint.finished.connect(lambda: following.setEnabled(True))
        return [following]

    def _add_hint(self, hint: HintProgress) -> None:
        self._latest_hint = HintCard(f"{self._name}.hint.{hint.number}", hint)
        restyle(self._latest_hint, role="inset")
        self._card.body.addWidget(self._latest_hint)

    def _add_review_question(self, review: SelfMarkedQuestion) -> list[QPushButton]:
        check = self.check
        body = self._card.body
        typed = check.response.value() if check.response else ""
        answer = text_edit(f"{self._name}.answer", _("Your answer"), typed, ANSWER_HEIGHT)
        answer.setMaximumHeight(ANSWER_HEIGHT)
        answer.setReadOnly(check.is_checked)
        answer.textChanged.connect(lambda: check.enter(Response(0, (answer.toPlainText(),))))
        body.addWidget(RichTextLabel(f"{self._name}.question", _("Question"), review.question.quote))
        body.addWidget(form_field(_("Your answer"), answer))
        if not check.is_checked:
            return [self._button(_("Check answer"), "check", self._check, "primary")]
        passage = review.passage
        advice = (
            _("Compare your answer with the closest passage.")
            if passage.quote
            else _("The tutor found no passage for this question. Check your answer in the material.")
        )
        body.addWidget(label(advice, "strong", wrap=True))
        body.addWidget(
            create_source_card(f"{self._name}.passage", passage, 0, lambda: self._open_source(passage))
        )
        return [] if check.is_finished else self._marking_buttons()

    def _marking_buttons(self) -> list[QPushButton]:
        return [
            self._button(_("I got it right"), "right", lambda: self._mark(is_correct=True), "primary"),
            self._button(_("I missed it"), "missed", lambda: self._mark(is_correct=False)),
        ]

    def _describe_self_mark(self) -> Banner:
        if self.check.self_mark:
            return Banner(_("You marked your answer as right."), "success")
        return Banner(_("You marked your answer as missed. Ask the tutor about the part that was unclear."))

    def _button(self, text: str, name: str, on_click: Callable[[], Any], kind: str = "") -> QPushButton:
        return button(text, f"{self._name}.{name}", kind=kind, on_click=on_click)

    def _open(self) -> None:
        self.check.is_open = True
        self._advance()
        texts = self._card.findChildren(RichTextLabel)  # the focus skips them
        announce(self, " ".join(text.plain_text() for text in texts if text.isVisibleTo(self._card)))

    def _check(self) -> None:
        self.check.check()
        self._advance()

    def _reveal(self) -> None:
        self.check.reveal()
        self._advance()

    def _mark(self, *, is_correct: bool) -> None:
        self.check.mark(is_correct=is_correct)
        self._advance()

    def _show_next_hint(self, walkthrough: Walkthrough) -> None:
        walkthrough.show_next()
        self._advance()

    def _advance(self) -> None:
        """Show the new state, and move the focus to where the student goes on."""
        self.show_check()
        hint = self._latest_hint
        walkthrough = self.check.walkthrough
        current: QWidget = self._card
        stops = list(controls(current))
        if hint is not None and walkthrough is not None:
            announce(self, hint.view.answer.question.accessibleName())
            if len(walkthrough.shown) > 1:
                current = hint
            if not walkthrough.shown[-1].is_done:
                stops = list(controls(hint))
        elif self.check.is_checked:
            stops = [stop for stop in stops if isinstance(stop, QPushButton)]
        stops = [stop for stop in stops if not isinstance(stop, RichTextLabel)]
        if stops:
            stops[0].setFocus()
        self.advanced.emit(current)
