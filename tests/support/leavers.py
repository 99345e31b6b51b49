"""Makes students leavers who are past the retention period."""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from unittest.mock import AsyncMock, patch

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


def two_months_later(admin: Session) -> AbstractContextManager[object]:
    """Advance cluster time as one session sees it."""
    return patch.object(admin, "now_ms", AsyncMock(return_value=now_ms() + 61 * DAY))
