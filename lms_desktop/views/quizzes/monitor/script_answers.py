"""A quiz on paper in the grading page: each answer's crop, with what was read from it."""

import asyncio
from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.paper.responses import BubbleDecision
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.quizzes.response_sources import UnscoredReason
from lms_desktop.client.grading.quizzes.script_questions import (
    ScriptQuestion,
    count_progress,
    script_questions,
)
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.monitor.bubbles import ReadingDialog, describe_readings
from lms_desktop.views.quizzes.monitor.crops import CropView, page_images
from lms_desktop.views.quizzes.monitor.marks import describe_key
from lms_desktop.views.quizzes.monitor.paper_progress import UNSCORED_MESSAGES, ScriptQueueButtons
from lms_desktop.views.quizzes.monitor.quiz_answers import AnswersPane, describe_scoring
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, Card, ElidedLabel, button, hbox, label, vbox


class ScriptAnswersPane(AnswersPane):
    """Shows one student's scanned answers on the grading page. Staff can correct misread bubbles here."""

    def __init__(self, page: Page, assignment: int, former: tuple[int, ...] = ()) -> None:
        super().__init__(page, assignment, former)
        self._images = page_images(page)
        self._row: GradingRow | None = None
        self._items: list[int] = []
        self._queues = ScriptQueueButtons(page, "grading", assignment)
        self._notice = Banner()
        tools = hbox(self._queues, None, self.scoring.progress)
        self.setLayout(vbox(tools, self.cards, self._notice, margins=(0, 8, 0, 0), stretch=1))

    async def show_student(self, row: GradingRow, item: int | None = None) -> None:
        """Show the answers in a student's script, and scroll to the one with this `ItemPrompt.item`."""
        self._row = row
        self.clear_cards()
        self._notice.set_message("")
        self._images.retry()
        await self.wait_for_marks()
        results = await self.scoring.scorer.load()
        questions = [question for question in script_questions(results, row) if question.answer.prompt.fields]
        notes = describe_scoring(questions[0].attempt) if questions else [_describe_absence(results, row)]
        self._notice.set_message("\n".join(notes), "warning")
        self._items = [question.answer.prompt.item for question in questions]
        start = self._items.index(item) if item in self._items else None
        self.cards.set_cards([partial(self._card, results, question) for question in questions], start)
        self.restore_focus()
        self._queues.show_progress(await asyncio.to_thread(count_progress, results))

    def _card(self, results: QuizResults, question: ScriptQuestion) -> QWidget:
        answer = question.answer
        number = answer.number
        item = results.key.items[answer.prompt.item]
        crop = CropView(f"grading.crop.{number}", self._images, max_zoom=1)
        crop.show_regions(question.script, answer.regions)
        heading = label(_("Question {number}").format(number=number), "strong")
        card = Card(hbox(heading, ElidedLabel(item.title, "muted"), stretch=1), crop)
        if answer.bubbles:
            correct = button(
                _("Correct the reading ..."),
                f"grading.reading.{number}",
                accessible_name=_("Correct the reading of question {number}").format(number=number),
                on_click=partial(self._correct_reading, question),
            )
            card.body.addLayout(hbox(label(describe_readings(answer), wrap=True), correct, stretch=0))
        if key := describe_key(item, answer.prompt, results.quiz.locale):
            card.body.addWidget(ItemText(f"grading.key.{number}", key, item.images))
        if score := _describe_score(question.scored):
            card.body.addWidget(label(score, "muted", wrap=True))
        if not question.scored.result.is_withdrawn:
            card.body.addWidget(self.add_editor(results, question.attempt, number, question.scored))
        return card

    def _correct_reading(self, question: ScriptQuestion) -> None:
        async def save(decision: BubbleDecision) -> None:
            await self.scoring.scorer.save_decision(question.attempt, decision)

        dialog = ReadingDialog(self.page, self._images, question, save)
        dialog.accepted.connect(lambda: self.page.tasks.start(self._reload(), key="open"))
        dialog.open()

    async def _reload(self) -> None:
        assert self._row is not None
        self.scoring.request()
        first = self.cards.first_in_view()
        await self.show_student(self._row, None if first is None else self._items[first])


def _describe_absence(results: QuizResults, row: GradingRow) -> str:
    reason = results.scripts.unscored.get(row.student)
    if reason in UNSCORED_MESSAGES:
        return _(UNSCORED_MESSAGES[reason]).format(names=row.name)
    return _("Absent") if reason is UnscoredReason.ABSENT else _("No script")


def _describe_score(scored: ScoredResponse) -> str:
    """Describe an answer's automatic score. Returns "" if it is graded by hand, as its editor shows that."""
    if scored.result.is_withdrawn:
        return _("This question was withdrawn. Everyone gets its full points.")
    if scored.is_manual:
        return ""
    return _("Points: {points} / {possible}").format(
        points=format_points(scored.points), possible=format_points(scored.prompt.points)
    )
