"""The clock that times an attempt, and students' extra time."""

import sys
import time
from collections.abc import Callable, Mapping
from typing import Final

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.records import load_record, load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetClusterTime
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.quizzes.quiz_records import MAX_EXTRA_PERCENT, ExtraTime

CLOCK_TOLERANCE_MS: Final = 1_000
MAX_CLOCK_STEP_MS: Final = 60_000


def elapsed_s() -> float:
    """Read a monotonic clock that counts the time during which the computer is suspended."""
    if sys.platform == "linux":
        seconds = time.clock_gettime(time.CLOCK_BOOTTIME)
    else:
        seconds = time.monotonic()
    return seconds


class AttemptClock:
    """Cluster time that runs on the monotonic clock, so it ignores the wall clock and needs no quorum."""

    def __init__(self, now_ms: int, monotonic: Callable[[], float] = elapsed_s) -> None:
        self._monotonic = monotonic
        self._offset_ms = now_ms - int(monotonic() * 1000)

    def now_ms(self) -> int:
        """Return the estimated cluster time in Unix ms."""
        return self._offset_ms + int(self._monotonic() * 1000)

    async def sync(self, session: Session) -> None:
        """Follow the leader's clock, unless it has jumped: setting a clock must not end everyone's exam."""
        cluster_ms = await session.link.call(GetClusterTime())
        if (
            cluster_ms is not None
            and CLOCK_TOLERANCE_MS < abs(drift := cluster_ms - self.now_ms()) <= MAX_CLOCK_STEP_MS
        ):
            self._offset_ms += drift


async def cluster_time(session: Session) -> int:
    """Return the leader's time in Unix ms, or an estimate to the minute if there is no leader."""
    return await session.link.call(GetClusterTime()) or await session.now_ms()


async def load_extra_time(session: Session, course: int, student: int | None = None) -> dict[int, int]:
    """Return the extra time, in per cent, of the students who have any and whom the user may see."""
    records = await load_records(session, ExtraTime, course=course, student=student, skip_locked=True)
    return {record.row.student: record.content.percent for record in records if record.content.percent}


async def set_extra_time(session: Session, course: int, percents: Mapping[int, int]) -> bool:
    """Change some students' extra time in all of a course's quizzes, including attempts in progress.

    Returns:
        False if the change is waiting for a quorum.

    Raises:
        InvalidInputError: A percentage is out of range, or is for a student who has never signed in.
    """
    if not all(0 <= percent <= MAX_EXTRA_PERCENT for percent in percents.values()):
        raise InvalidInputError(_("Enter a percentage from 0 to {limit}.").format(limit=MAX_EXTRA_PERCENT))
    current = await load_records(session, ExtraTime, course=course)
    records = {record.row.student: record.content for record in current}
    now = await cluster_time(session)
    for student, percent in percents.items():
        records[student] = records.get(student, ExtraTime(0)).changed_to(percent, now)
    members = [row for row in await session.query(list_members, course) if not row.staff]
    for row in members:
        if percents.get(row.person) and not row.key:
            raise InvalidInputError(
                _("{name} has not signed in yet.").format(name=row.name),
                hint=_("You can give them extra time after their first sign-in."),
            )
    students = [row.person for row in members if row.key]
    is_pending = False
    for student in students:
        wait_s = None if student == students[-1] else 0
        record = records.get(student, ExtraTime(0))
        is_pending = (
            await save_record(session, record, course=course, student=student, wait_s=wait_s)
        ).is_pending
    return not is_pending


async def load_own_extra_time(session: Session, course: int) -> int:
    """Return the student's extra time in per cent. Raises `CannotDecryptError` instead of assuming none."""
    record = await load_record(session, ExtraTime, course=course, student=session.person.number)
    return 0 if record is None else record.content.percent
