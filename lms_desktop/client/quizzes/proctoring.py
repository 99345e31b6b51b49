"""What staff see and do while a quiz runs. Actions wait in the outbox while there is no quorum."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.assessment.quiz import MAX_MINUTES
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.quizzes.attempt import INTERRUPTION_MS, lost_time
from lms_desktop.client.quizzes.autosaves import AttemptAccess, AttemptPresence, read_presence
from lms_desktop.client.quizzes.timing import cluster_time, load_extra_time
from lms_desktop.client.records import load_record, release_records
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.quiz_records import ExamKey
from lms_desktop.school.quizzes import (
    AttemptExtend,
    AttemptRow,
    AttemptSecret,
    QuizItemWithdraw,
    QuizRow,
    SittingEnd,
    SittingStart,
    list_attempt_secrets,
    list_attempts,
)

GRACE_MS: Final = 30_000
"""The time after a deadline that the student's own submission may take to arrive."""


@dataclass(frozen=True, slots=True)
class LiveAttempt:
    """An attempt as the monitor shows it. Times are cluster time in Unix ms.

    Attributes:
        presence: The last heartbeat, or None if none can be reached.
        silent_ms: The time since then, or since the start.
    """

    row: AttemptRow
    deadline: int | None
    presence: AttemptPresence | None
    silent_ms: int
    now: int

    @property
    def is_connected(self) -> bool:
        return self.silent_ms <= INTERRUPTION_MS and not (self.presence and self.presence.is_closed)

    @property
    def lost_minutes(self) -> int:
        """The minutes lost to interruptions that staff can still give back."""
        row = self.row
        if self.presence is None or not row.quiz.minutes or row.submission or row.ended:
            return 0
        minutes = min(MAX_MINUTES, -(-lost_time(self.presence, self.silent_ms) // MINUTE))
        return max(0, minutes - row.refunded_minutes)

    @property
    def is_overdue(self) -> bool:
        """Whether time is up and the student's app has not submitted, so staff should collect it."""
        if self.row.submission is not None or self.deadline is None:
            return False
        return self.now >= self.deadline + (GRACE_MS if self.is_connected else 0)


async def load_attempt_access(session: Session, quiz: QuizRow, student: int = 0) -> dict[int, AttemptAccess]:
    """Return the keys of the attempts that this staff member can decrypt, by attempt ID."""
    rows = await session.query(list_attempt_secrets, quiz.assignment, student)
    secrets = await session.decryptor.decrypt_all_as_staff(rows, AttemptSecret)
    return {
        row.attempt: AttemptAccess(row.author, secret.key)
        for row, secret in zip(rows, secrets, strict=True)
        if isinstance(secret, AttemptSecret)
    }


async def load_live_attempts(session: Session, quiz: QuizRow) -> list[LiveAttempt]:
    """Return the attempts of the students whom the user teaches. Works without a quorum; poll it."""
    access = await load_attempt_access(session, quiz)
    heartbeats = await read_presence(session, quiz, access, thorough=False)
    extra, now = await load_extra_time(session, quiz.course), await cluster_time(session)
    attempts = []
    for row in await session.query(list_attempts, quiz.assignment):
        if row.attempt in access:
            received, presence = heartbeats.get(row.attempt, (None, None))
            silent_ms = max(0, now - row.started) if received is None else received.age_ms
            attempts.append(
                LiveAttempt(row, row.deadline(extra.get(row.student, 0)), presence, silent_ms, now)
            )
    return attempts


async def start_sitting(session: Session, quiz: QuizRow, students: Sequence[int]) -> WriteResult:
    """Release an exam's key to these students and let them start. Call it again for a late arrival.

    Raises:
        CannotDecryptError: The user is not an instructor of the course.
    """
    key = await load_record(session, ExamKey, course=quiz.course, assignment=quiz.assignment)
    if key is None:
        raise CannotDecryptError(
            _("This quiz is not available on this computer."), hint=_("Try again when syncing has finished.")
        )
    await release_records(session, [key.row], students=students)
    label = _("Start “{title}”").format(title=quiz.title)
    return await session.send(SittingStart(quiz.assignment, tuple(students)), label=label)


async def end_sitting(session: Session, quiz: QuizRow, students: Iterable[int]) -> WriteResult:
    """Make these students' apps submit now. In an exam they cannot start again without a new sitting."""
    label = _("End “{title}”").format(title=quiz.title)
    return await session.send(SittingEnd(quiz.assignment, tuple(students)), label=label)


async def add_time(session: Session, quiz: QuizRow, students: Iterable[int], minutes: int) -> WriteResult:
    """Extend these students' open attempts. Raises `CommandRejectedError` if none has one."""
    label = _("Add time to “{title}”").format(title=quiz.title)
    return await session.send(AttemptExtend(quiz.assignment, tuple(students), minutes), label=label)


async def give_back_time(session: Session, attempt: LiveAttempt) -> WriteResult:
    """Extend an attempt by its `lost_minutes`. Doing so twice, or on two computers, counts once."""
    row = attempt.row
    command = AttemptExtend(row.assignment, (row.student,), row.refunded_minutes + attempt.lost_minutes, True)
    return await session.send(command, label=_("Give back lost time"))


async def withdraw_question(
    session: Session, quiz: QuizRow, item: int, *, withdrawn: bool = True
) -> WriteResult:
    """Withdraw or reinstate the question with this `ItemPrompt.item`. Its answers are kept."""
    label = _("Change the questions of “{title}”").format(title=quiz.title)
    return await session.send(QuizItemWithdraw(quiz.assignment, item, withdrawn), label=label)
