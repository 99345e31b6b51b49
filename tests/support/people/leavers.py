"""Makes students leavers who are past the retention period."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from unittest.mock import AsyncMock, Mock, patch

from lms_desktop.client.audit.retention import set_retention
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.people.people import set_active
from lms_desktop.client.session import Session
from lms_desktop.school.deadlines import DAY


async def leave(admin: Session, students: Iterable[int]) -> None:
    """Deactivate students in a school that keeps their data for a month."""
    await set_retention(admin, 1)
    for student in students:
        await set_active(admin, person=student, active=False)


@contextmanager
def two_months_later(admin: Session) -> Iterator[None]:
    """Advance cluster time as one session sees it, and the clock that retention checks it against."""
    later = now_ms() + 61 * DAY
    with (
        patch.object(admin, "now_ms", AsyncMock(return_value=later)),
        patch("lms_desktop.client.audit.retention.time", Mock(time_ns=lambda: later * 1_000_000)),
    ):
        yield
