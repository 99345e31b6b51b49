"""Scored answers, and the page on which a student reviews theirs."""

import asyncio
import hashlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.assessment.attempt_scores import ScoredResponse, attempt_total
from lms_desktop.assessment.prompts import ResponseFile
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.regrade_requests import RegradeSubject, load_regrades
from lms_desktop.client.grading.student.own_answers import OwnAnswer, load_own_answers
from lms_desktop.client.grading.student.own_grades import format_released_grade
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.quizzes.review import ReviewedAttempt, describe_held_answers, load_own_review
from lms_desktop.client.quizzes.submitting import read_response_file
from lms_desktop.client.submissions.student_assignment import ReleasedGrade, load_assignment_details
from lms_desktop.client.tutor.practice import describe_response
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.quizzes.attempts.paper_answers import answer_card
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.screen.chat_state import TutorChat
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.submissions.rubric_card import RegradeRequestDialog
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.widgets.common import Banner, Card, button, hbox, label, vbox
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.growing_list import GrowingList
from lms_desktop.views.widgets.view_state import ViewStateMixin, pop_view_state


def numbered(responses: Sequence[ScoredResponse]) -> Iterator[tuple[int, ScoredResponse]]:
    """Yield each item with the question number that the student saw. Text-only items are not counted."""
    number = 0
    for scored in responses:
        number += bool(scored.prompt.fields)
        yield number, scored


class ResponseCard(Card):
    """A read-only question with the student's response and its result."""

    def __init__(
        self,
        page: Page,
        number: int,
        scored: ScoredResponse,
        submission: SubmissionRow | None,
        locale: Locale,
    ) -> None:
        super().__init__()
        self.view = ItemView(
            scored.prompt, open_file=partial(_preview_upload, page, submission), locale=locale
        )
        self.view.set_response(scored.response)
        self.view.set_read_only(True)
        if scored.prompt.fields:
            self.body.addWidget(label(_("Question {number}").format(number=number), "strong"))
        self.body.addWidget(self.view)
        if scored.result.is_withdrawn:
            self.body.addWidget(Banner(_("This question was withdrawn. Everyone gets its full points.")))
        elif scored.review_reason or not scored.is_manual:
            self.view.show_review(scored.result.review)


def explain_button(name: str, context: PageContext, quiz: QuizRow, scored: ScoredResponse) -> QPushButton:
    """Create the button that asks the tutor about a scored answer, under the quiz's tutor setting."""

    def explain() -> None:
        key = quiz.course, quiz.assignment
        if key in context.tutor_chats:
            context.run_in_background(context.tutor_chats[key].cancel())
        chat = context.tutor_chats[key] = TutorChat(context.session, *key)
        question, answer, task = describe_response(scored)
        context.run_in_background(chat.ask(question, attached_text=answer, study=task))
        context.navigate(Route("ask", quiz.course, quiz.title, quiz.assignment))

    return button(_("Explain this"), name, icon_name="tutor", on_click=explain)


def _preview_upload(page: Page, submission: SubmissionRow | None, file: ResponseFile) -> None:
    dialog = Dialog(page, "upload_preview", file.name, _("Close"), page.messages, width=900)
    dialog.cancel_button.hide()
    actions = FileActions(dialog, page.context, dialog.tasks)
    view: FileView = FileView(
        "upload_preview.file",
        dialog.tasks,
        tools=actions.buttons("upload_preview", lambda: view.export_name, lambda: view.data()),
        on_open_externally=lambda: actions.open(view.export_name, view.data),
    )
    view.setMinimumHeight(480)
    view.close_file(_("Loading ..."))
    dialog.add(view)
    dialog.finished.connect(lambda: view.close_file(""))

    async def load() -> None:
        data = await read_response_file(page.session, file, submission)
        digest = await asyncio.to_thread(hashlib.sha256, data)
        await view.show_file(file.name, data, FileEntry(file.name, len(data), digest.digest()))

    dialog.open()
    dialog.tasks.start(load(), key="open", on_error=dialog.show_error)


class QuizReviewPage(ViewStateMixin, Page):
    """A student's counted attempt or script, once its grade is released, or their latest practice attempt."""

    reload_on = Changes.GRADES | Changes.ASSIGNMENTS | Changes.QUIZZES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._assignment = self.assignment_id = route.key
        self._shown: tuple[ReviewedAttempt, Assignment] | None = None
        self._shown_on_paper: tuple[list[OwnAnswer], ReleasedGrade | None] | None = None
        self._title = label("", "title", wrap=True)
        self._summary = label("", "muted", wrap=True)
        self._held = Banner()
        self._cards = GrowingList(vbox(self._title, self._summary, gap=2), self._held, padding=24, width=860)
        self.set_content(self._cards)

    def view_state(self) -> int | None:
        """Return the index of the first question that starts in view, or None at the top of the page."""
        return self._cards.first_in_view()

    def _show_cards(self, builders: Sequence[Callable[[], QWidget]]) -> None:
        """Replace the cards, and stay at the same question, or return to the one that the student left."""
        saved = pop_view_state(self)
        self._cards.set_cards(builders, self.view_state() if saved is None else saved)

    async def load(self) -> None:
        quiz = await load_quiz(self.session, self._assignment)
        self.course_id = quiz.course
        if quiz.kind.has_scripts:
            await self._load_on_paper(quiz)
            return
        attempt = await load_own_review(self.session, quiz)
        content = (await get_assignment(self.session, self._assignment)).content
        self._held.set_message(await describe_held_answers(self.session, quiz))
        if (attempt, content) == self._shown:
            return
        self._title.setText(quiz.title)
        graded = [scored for scored in attempt.responses if scored.points is not None]
        possible = content.points or content.scale.apply(sum(scored.prompt.points for scored in graded))
        self._summary.setText(
            _("Attempt {number}: {points} of {possible} points").format(
                number=attempt.number,
                points=format_points(min(content.scale.apply(attempt_total(graded) or 0), possible)),
                possible=format_points(possible),
            )
        )
        if len(graded) < len(attempt.responses) and not quiz.settings.practice:
            self._summary.setText(_("Attempt {number}").format(number=attempt.number))
        self._shown = attempt, content
        self._show_cards(
            [
                partial(self._card, quiz, attempt.submission, number, scored, content.scale)
                for number, scored in numbered(attempt.responses)
            ]
        )

    def _card(
        self,
        quiz: QuizRow,
        submission: SubmissionRow | None,
        number: int,
        scored: ScoredResponse,
        scale: PointScale,
    ) -> QWidget:
        card = ResponseCard(self, number, scored.scaled(scale), submission, quiz.locale)
        if scored.result.comment:
            card.body.addWidget(label(_("Instructor's comment"), "strong"))
            card.body.addWidget(label(scored.result.comment, wrap=True, selectable=True))
        if scored.prompt.fields and not scored.result.is_withdrawn:
            explain = explain_button(f"quiz_review.explain.{number}", self.context, quiz, scored)
            card.body.addLayout(hbox(explain, None))
        return card

    async def _load_on_paper(self, quiz: QuizRow) -> None:
        details = await load_assignment_details(self.session, assignment=quiz.assignment)
        answers = await load_own_answers(self.session, details.row)
        regrades = await load_regrades(self.session, course=quiz.course, assignment=quiz.assignment)
        grade = details.grade
        self._title.setText(quiz.title)
        self._summary.setText(
            format_released_grade(grade) if grade and answers else _("Your results are not available yet.")
        )
        contestable = grade if grade and regrades.open_until(grade.row.released or 0) else None
        if (answers, contestable) == self._shown_on_paper:
            return
        self._shown_on_paper = answers, contestable
        questions = [answer.subject for answer in answers]

        def build(answer: OwnAnswer) -> QWidget:
            return answer_card(answer, *self._actions(quiz, answer, contestable, questions))

        self._show_cards([partial(build, answer) for answer in answers])

    def _actions(
        self,
        quiz: QuizRow,
        answer: OwnAnswer,
        contestable: ReleasedGrade | None,
        questions: Sequence[RegradeSubject],
    ) -> Iterator[QPushButton]:
        scored = answer.scored
        if answer.place is not None:
            route = Route("script", quiz.assignment, quiz.title, scored.prompt.item)
            yield button(
                _("Show on script"),
                f"quiz_review.place.{answer.number}",
                icon_name="file",
                on_click=lambda: self.context.navigate(route),
            )
        if contestable is not None:
            dialog = partial(RegradeRequestDialog, self, self.context, contestable, questions, answer.subject)
            yield button(
                _("Request regrade ..."),
                f"quiz_review.regrade.{answer.number}",
                on_click=lambda: dialog().open(),
            )
        if scored.origin and scored.origin.is_known and not scored.result.is_withdrawn:
            yield explain_button(f"quiz_review.explain.{answer.number}", self.context, quiz, scored)
