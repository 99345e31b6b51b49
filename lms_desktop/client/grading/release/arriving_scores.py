"""Scores and releases the attempts at an instructor's quizzes as they arrive, whichever page is open."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.courses.assignments import AssignmentRow, list_assignments
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState
from lms_desktop.school.submissions.submission_status import list_assignment_statuses
from lms_desktop.school.years import CURRENT_COURSES

if TYPE_CHECKING:
    from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer

ARRIVAL_CHANGES: Final = Changes.SUBMISSIONS | Changes.QUIZZES
FIRST_RETRY_S: Final = 5.0
MAX_CACHED_QUIZZES: Final = 3


class ArrivingScores:
    """Call `note` with each change, and keep `run` going. It is safe to run on several computers.

    It holds answer keys, so drop it when the app is locked.
    """

    def __init__(self, session: Session, first_retry_s: float = FIRST_RETRY_S) -> None:
        self._session = session
        self._first_retry_s = first_retry_s
        self._changes = ChangeSet()
        self._has_changes = asyncio.Event()
        self._scorers: dict[int, QuizScorer] = {}

    def note(self, changes: ChangeSet) -> None:
        """Have `run` look at the quizzes that these changes may affect."""
        if relevant := changes.select(ARRIVAL_CHANGES):
            self._changes |= relevant
            self._has_changes.set()

    async def run(self) -> None:
        """Release what has arrived, and return once nothing waits. Raises `ClientError`.

        No change is announced when a quorum returns or an attempt's answers become readable. A quiz in that
        state is therefore tried again, at doubling intervals.
        """
        retry_s = self._first_retry_s
        waiting = ChangeSet()
        while self._changes or waiting:
            if self._changes:
                retry_s = self._first_retry_s
            changes = self._changes | waiting
            self._changes = ChangeSet()
            self._has_changes.clear()
            waiting = await self._release(changes)
            if waiting:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._has_changes.wait(), retry_s)
                retry_s *= 2

    async def _release(self, changes: ChangeSet) -> ChangeSet:
        """Return the quizzes to try again."""
        waiting = []
        async for row in self._list_automatic(changes):
            with suppress(CannotDecryptError):  # It is left to a colleague, and must not hold up the others.
                if await self._has_unreleased(row) and not await self._release_quiz(row.assignment):
                    waiting.append(ChangeScope(Changes.SUBMISSIONS, row.course, row.assignment))
        return ChangeSet(waiting)

    async def _list_automatic(self, changes: ChangeSet) -> AsyncIterator[AssignmentRow]:
        session = self._session
        if not session.supports(QuizReleaseState):
            return
        for course in await session.query(list_courses, session.person.number, scope=CURRENT_COURSES):
            own = changes.select(ARRIVAL_CHANGES, course=course.course)
            if not (own and course.teaches) or course.archived:
                continue
            states = await load_records(session, QuizReleaseState, course=course.course, skip_locked=True)
            automatic = {state.row.assignment for state in states if state.content.is_automatic}
            for row in await session.query(list_assignments, course.course) if automatic else ():
                is_affected = own.select(ARRIVAL_CHANGES, assignment=row.assignment)
                if row.stable_id in automatic and row.quiz and is_affected and not row.archived:
                    yield row

    async def _has_unreleased(self, row: AssignmentRow) -> bool:
        """Return whether a score may be due. Unlike scoring, this decrypts nothing."""
        statuses = await self._session.query(
            list_assignment_statuses, row.assignment, self._session.person.number
        )
        return any(
            status.submission is not None
            and (status.released != status.grade or status.graded_submission != status.submission)
            for status in statuses
        )

    async def _release_quiz(self, assignment_id: int) -> bool:
        """Return False if it should be tried again."""
        # Most sessions never score a quiz, so these are not imported at sign-in.
        from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
        from lms_desktop.client.grading.release.automatic_release import release_arrived_scores

        scorer = self._scorers.pop(assignment_id, None) or QuizScorer(self._session, assignment_id)
        self._scorers[assignment_id] = scorer
        if len(self._scorers) > MAX_CACHED_QUIZZES:
            del self._scorers[next(iter(self._scorers))]
        if not await scorer.score():
            return False
        results = await scorer.load()
        await release_arrived_scores(self._session, results)
        return not any(results.has_unreadable_attempt(row.student) for row in results.active_rows)
