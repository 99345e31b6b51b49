"""Follows the students in a running quiz, for its Attempts tab and for the Lesson page."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final, Self

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults, QuizScorer
from lms_desktop.client.overview.class_answers import AnswerSummary, ClassAnswers, summarise_first_tries
from lms_desktop.client.quizzes.collecting import collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.proctoring import LiveAttempt, load_live_attempts
from lms_desktop.client.quizzes.timing import load_extra_time
from lms_desktop.client.tutor.first_tries import FirstTries, load_first_tries
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.machines.machines import list_machine_identities
from lms_desktop.views.quizzes.monitor.dialogs import report_waiting
from lms_desktop.views.quizzes.monitor.students import MonitorRow
from lms_desktop.views.screen.page import Page

POLL_MS: Final = 3_000
LIVE_POLL_MS: Final = 1_000
"""The pause between polls while a student is answering."""


class LiveQuiz:
    """A quiz's results, and each student's live status. Use `load`, then `poll` it.

    Attributes:
        totals: Each student's points, or None if answers await grading.
        tries: What to show instead of attempts, if it is a practice quiz.
        extra_time: In percent, by student.
        rows: The result of the latest poll, by student.
        lacks_quorum: Students have started, and the actions of staff have to wait.
    """

    def __init__(self, page: Page, results: QuizResults) -> None:
        self._page = page
        self._answers = ClassAnswers(results)
        self.results = results
        self.totals: Mapping[int, int | None] = {}
        self.tries: FirstTries | None = None
        self.extra_time: Mapping[int, int] = {}
        self.rows: dict[int, MonitorRow] = {}
        self.lacks_quorum = False

    @classmethod
    async def load(cls, page: Page, scorer: QuizScorer) -> Self:
        """Load the submitted work. Raises like `QuizScorer.load`."""
        results = await scorer.load()
        live = cls(page, results)
        if results.quiz.settings.practice:
            live.tries = await load_first_tries(page.session, results)
        else:
            live.totals = await asyncio.to_thread(_totals, results)
        if results.quiz.kind.has_attempts:
            live.extra_time = await load_extra_time(page.session, results.quiz.course)
        return live

    @property
    def poll_ms(self) -> int:
        """How long to wait until the next `poll`."""
        is_live = any(row.is_running and not row.is_disconnected for row in self.rows.values())
        return LIVE_POLL_MS if is_live else POLL_MS

    def has_started(self, student: int) -> bool:
        """Return whether a student has an attempt, or has practised."""
        row = self.rows.get(student)
        return row is not None and (row.live is not None or row.practice_status is not None)

    async def poll(self) -> None:
        """Update each student's live status, and submit overdue attempts on their behalf.

        An attempt that has lost time is left open, because staff may still give that time back.
        """
        session = self._page.session
        tasks = self._page.tasks
        attempts = {live.row.student: live for live in await load_live_attempts(session, self.results.quiz)}
        machines = tuple({live.presence.machine for live in attempts.values() if live.presence} - {0})
        names = {row.machine: row.name for row in await session.query(list_machine_identities, machines)}
        has_quorum = (await session.status()).quorum
        if self.tries is None:
            answers = await asyncio.to_thread(self._answers.summarise, attempts)
        else:
            answers = summarise_first_tries(self.tries, self.results)
        self.rows = {
            row.student: self._build_row(row, attempts.get(row.student), names, answers.get(row.student, ()))
            for row in self.results.grading_list.rows
        }
        self.lacks_quorum = bool(attempts) and not has_quorum
        overdue = [
            row.grading
            for row in self.rows.values()
            if row.live and row.live.is_overdue and not row.live.lost_minutes and not row.grading.is_inactive
        ]
        if overdue and has_quorum and not tasks.is_running("collect"):
            tasks.start(self.collect(overdue), key="collect")

    def _build_row(
        self,
        row: GradingRow,
        live: LiveAttempt | None,
        names: Mapping[int, str],
        answers: tuple[AnswerSummary, ...],
    ) -> MonitorRow:
        quiz = self.results.quiz
        histories = self.results.histories.get(row.student, [])
        presence = live.presence if live else None
        versions = [version for history in histories for version in history.versions]
        exits = max(
            [
                presence.window_exits if presence else 0,
                *(version.save.answers.window_exits for version in versions),
            ]
        )
        extra = self.extra_time.get(row.student)
        lost = live.lost_minutes if live else 0
        is_start_missing = (live and live.is_start_missing) or any(
            history.is_start_missing for history in histories
        )
        notes = (
            (not row.has_signed_in, _("Has not signed in yet")),
            (any(history.error for history in histories), _("Answers cannot be opened")),
            (any(history.needs_choice for history in histories), _("Several versions")),
            (any(history.has_late_answers for history in histories), _("Late answers")),
            (self.tries and row.student in self.tries.unreadable, _("Some results cannot be opened")),
            (is_start_missing, _("Start lost in a system recovery")),
            (lost, _("{n} min lost").format(n=lost)),
            (exits, ngettext("Left the window {n} time", "Left the window {n} times", exits).format(n=exits)),
            (extra, _("{percent}% extra time").format(percent=extra)),
        )
        points = score = ""
        if row.student in self.totals:
            total = self.totals[row.student]
            points = _("To grade") if total is None else format_points(total)
            score = points if total is None else f"{points} / {format_points(row.points)}"
        practice_status = None
        if self.tries is not None and (tried := self.tries.by_student.get(row.student)):
            tally = self.tries.tally(row.student)
            points = score = f"{tally.correct} / {tally.total}" if tally.total else ""
            is_complete = len(tried) >= self.tries.round_length
            practice_status = (_("Practised"), "success") if is_complete else (_("Started"), "accent")
        return MonitorRow(
            row,
            live,
            row.student in quiz.sitting or not quiz.settings.exam_mode,
            names.get(presence.machine, "") if presence else "",
            points,
            " · ".join(text for applies, text in notes if applies),
            answers,
            score,
            practice_status,
        )

    async def collect(self, students: Sequence[GradingRow]) -> None:
        """Submit these students' last saved answers. Raises `InvalidInputError` if someone has none."""
        session = self._page.session
        quiz = self.results.quiz
        names = {row.student: row.name for row in students}
        attempts = [
            history
            for student in names
            for history in await load_attempt_histories(session, quiz, student)
            if history.row.submission is None
        ]
        if not all(item.state.is_settled for item in await collect_attempts(session, quiz, attempts)):
            report_waiting(self._page)
        missing = [
            names[history.row.student]
            for history in attempts
            if not any(version.is_collectable for version in history.versions)
        ]
        if missing:
            raise InvalidInputError(
                _("No saved answers were found for {names}.").format(names=", ".join(missing)),
                hint=_("Turn on the computers that they used."),
            )


def _totals(results: QuizResults) -> dict[int, int | None]:
    """Return each student's points by ID, including any adjustment by a grader."""
    counted = results.all_counted()
    grades = {
        row.student: row.saved_grade.points
        for row in results.grading_list.rows
        if row.saved_grade and not row.is_outdated
    }
    scale = results.grading_list.row.content.scale
    return {
        student: grades.get(student, attempt.total and scale.apply(attempt.total))
        for student, attempt in counted.items()
    }
