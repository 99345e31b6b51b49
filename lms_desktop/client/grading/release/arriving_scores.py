"""Scores and releases the attempts at a staff member's quizzes as they arrive, whichever page is open.

Several of a course's staff may be signed in. If their apps all acted at once, each would save a draft, and
all but one would have its release rejected. So one app leads: at first that of whoever saved the quiz's
`QuizReleaseState`. The others stand by, and take over if a score is still waiting after a randomised timeout.
A leader that is overtaken stands by in turn. The rules keep any race safe, so this needs no agreement.
"""

import asyncio
import random
import time
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from lms_desktop.client.errors import (
    CannotDecryptError,
    ClientError,
    NodeRequestError,
    NodeUnreachableError,
    SignedOutError,
)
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
STANDBY_S: Final = 5.0
"""An app that stands by waits between one and two times this long. It is also the first retry interval."""
MAX_DOUBLINGS: Final = 6
MAX_CACHED_QUIZZES: Final = 3


@dataclass(slots=True)
class _WatchedQuiz:
    """One quiz whose scores are released as they arrive. Times are those of `time.monotonic`.

    Attributes:
        takeovers: When to take over, by the ID of a submission that is waiting.
        handled: The IDs of the submissions that this app has scored. Any that still wait need a person.
        retry_at: When to look again even if nothing changes.
        failures: How many times in a row it could not be scored completely.
    """

    scope: ChangeScope
    is_leading: bool
    takeovers: dict[int, float] = field(default_factory=dict)
    handled: set[int] = field(default_factory=set)
    retry_at: float | None = None
    failures: int = 0


class ArrivingScores:
    """Call `note` with each change, and keep `run` going. It holds answer keys, so drop it on locking.

    Args:
        on_error: Gets each error of one quiz that waiting would not cure. The other quizzes go on.
    """

    def __init__(
        self, session: Session, on_error: Callable[[ClientError], None], standby_s: float = STANDBY_S
    ) -> None:
        self._session = session
        self._on_error = on_error
        self._standby_s = standby_s
        self._changes = ChangeSet()
        self._has_changes = asyncio.Event()
        self._quizzes: dict[int, _WatchedQuiz] = {}
        self._scorers: dict[int, QuizScorer] = {}

    def note(self, changes: ChangeSet) -> None:
        """Have `run` look at the quizzes that these changes may affect."""
        if relevant := changes.select(ARRIVAL_CHANGES):
            self._changes |= relevant
            self._has_changes.set()

    async def run(self) -> None:
        """Release what has arrived, and return once nothing waits. Raises `ClientError`."""
        while True:
            changes = self._take_changes()
            try:
                await self._release(changes)
            except NodeRequestError, NodeUnreachableError:  # The status bar reports a lost connection.
                self.note(changes)  # After the last submission, nothing would announce them again.
                await asyncio.sleep(self._standby_s)
            retries = [quiz.retry_at for quiz in self._quizzes.values() if quiz.retry_at is not None]
            if self._changes:
                continue
            if not retries:
                return
            with suppress(TimeoutError):
                await asyncio.wait_for(self._has_changes.wait(), min(retries) - time.monotonic())

    def _take_changes(self) -> ChangeSet:
        changes = self._changes
        self._changes = ChangeSet()
        self._has_changes.clear()
        for quiz in self._quizzes.values():
            if quiz.retry_at is not None and quiz.retry_at <= time.monotonic():
                quiz.retry_at = None
                changes |= ChangeSet([quiz.scope])
        return changes

    async def _release(self, changes: ChangeSet) -> None:
        async for row, author in self._list_automatic(changes):
            scope = ChangeScope(Changes.SUBMISSIONS, row.course, row.assignment)
            is_own = author == self._session.person.number
            quiz = self._quizzes.setdefault(row.assignment, _WatchedQuiz(scope, is_leading=is_own))
            quiz.retry_at = None
            waiting = await self._list_unreleased(row)
            if waiting and (quiz.is_leading or self._should_take_over(quiz, waiting)):
                try:
                    await self._release_quiz(row.assignment, quiz, waiting)
                except CannotDecryptError, NodeRequestError:  # A key or a file may yet arrive.
                    self._retry_later(quiz)
                except NodeUnreachableError, SignedOutError:
                    raise
                except ClientError as error:
                    self._on_error(error)

    async def _list_automatic(self, changes: ChangeSet) -> AsyncIterator[tuple[AssignmentRow, int]]:
        """Yield each affected quiz that asks for it, with the ID of the person who saved that choice."""
        session = self._session
        if not (changes and session.supports(QuizReleaseState)):
            return
        for course in await session.query(list_courses, session.person.number, scope=CURRENT_COURSES):
            own = changes.select(ARRIVAL_CHANGES, course=course.course)
            if not (own and course.teaches) or course.archived:
                continue
            states = await load_records(session, QuizReleaseState, course=course.course, skip_locked=True)
            authors = {each.row.assignment: each.row.author for each in states if each.content.is_automatic}
            for row in await session.query(list_assignments, course.course) if authors else ():
                is_affected = own.select(ARRIVAL_CHANGES, assignment=row.assignment)
                if row.stable_id in authors and row.quiz and is_affected and not row.archived:
                    yield row, authors[row.stable_id]

    async def _list_unreleased(self, row: AssignmentRow) -> set[int]:
        """Return the IDs of the submissions whose score may be due. Unlike scoring, this decrypts nothing."""
        session = self._session
        return {
            status.submission
            for status in await session.query(list_assignment_statuses, row.assignment, session.person.number)
            if status.submission is not None
            and (status.released != status.grade or status.graded_submission != status.submission)
        }

    def _should_take_over(self, quiz: _WatchedQuiz, waiting: set[int]) -> bool:
        now = time.monotonic()
        deadline = now + self._standby_s * random.uniform(1, 2)
        quiz.takeovers = {each: quiz.takeovers.get(each, deadline) for each in waiting - quiz.handled}
        earliest = min(quiz.takeovers.values(), default=None)
        if earliest is not None and earliest <= now:
            return True
        quiz.retry_at = earliest
        return False

    async def _release_quiz(self, assignment_id: int, quiz: _WatchedQuiz, waiting: set[int]) -> None:
        # Most sessions never score a quiz, so these are not imported at sign-in.
        from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
        from lms_desktop.client.grading.release.automatic_release import (
            ReleaseOutcome,
            release_arrived_scores,
        )

        scorer = self._scorers.pop(assignment_id, None) or QuizScorer(self._session, assignment_id)
        self._scorers[assignment_id] = scorer
        if len(self._scorers) > MAX_CACHED_QUIZZES:
            del self._scorers[next(iter(self._scorers))]
        if not await scorer.score():
            self._retry_later(quiz)
            return
        results = await scorer.load()
        outcome = await release_arrived_scores(self._session, results)
        if outcome is ReleaseOutcome.OVERTAKEN:
            quiz.is_leading = False
            quiz.takeovers = {}
            quiz.retry_at = time.monotonic()
            return
        quiz.is_leading |= outcome is ReleaseOutcome.RELEASED
        if any(results.has_unreadable_attempt(row.student) for row in results.active_rows):
            self._retry_later(quiz)
        else:
            quiz.handled |= waiting
            quiz.failures = 0

    def _retry_later(self, quiz: _WatchedQuiz) -> None:
        """Back off. No change is announced when a quorum returns, or when answers become readable."""
        quiz.retry_at = time.monotonic() + self._standby_s * 2**quiz.failures
        quiz.failures = min(quiz.failures + 1, MAX_DOUBLINGS)
