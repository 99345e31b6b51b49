"""End a lesson as its teacher, and learn that a lesson has ended as a student.

A request must not reach someone who signed in after it was made, although it can wait in an outbox, a node
can lag and clocks can differ. It therefore counts only if it was not yet in the ledger at sign-in, is dated
after the sign-in, and is recent.
"""

from collections.abc import Sequence
from typing import Final

from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.attendance.lesson_end import LessonEnd, LessonEndRow, list_lesson_ends

VALID_MS: Final = 5 * 60_000
"""A request that arrives later than this is ignored, because the next lesson may have begun."""


async def end_lesson(session: Session, *, course: int) -> WriteResult:
    """Ask the apps of the user's students in a course to sign out. Raises like `Session.send`."""
    return await session.send(LessonEnd(course, await session.now_ms()), label=_("End lesson"))


async def load_lesson_ends(session: Session) -> list[LessonEndRow]:
    """Return the requests that the student's teachers have made. It also works while locked."""
    return await session.query(list_lesson_ends, session.person.number)


class LessonEndFilter:
    """Recognises the requests that concern one sign-in. Times are cluster time in Unix milliseconds."""

    def __init__(self, known: Sequence[LessonEndRow], signed_in_at: int) -> None:
        self._seen = {row.position for row in known}
        self._signed_in_at = signed_in_at

    def take_new(self, rows: Sequence[LessonEndRow], now: int) -> bool:
        """Return whether any of the requests ends this sign-in. Each request is considered only once."""
        new = [row for row in rows if row.position not in self._seen]
        self._seen = {row.position for row in rows}
        return any(row.timestamp > max(self._signed_in_at, now - VALID_MS) for row in new)
