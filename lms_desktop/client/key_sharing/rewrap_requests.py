"""Asks staff to rewrap a student's keys in past courses. See `client.key_sharing.rewrap` for their side."""

import logging

from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.grading.rewrap import (
    RewrapRequest,
    list_unrequested_rewraps,
)
from lms_desktop.school.years import CourseScope

log = logging.getLogger(__name__)


async def request_rewraps(session: Session, scope: CourseScope) -> None:
    """Ask staff to restore the student's access to the past courses in `scope`, if they lack any.

    Call it whenever a student opens work that may be past. It does not wait for the request to commit, and a
    failure is left to the next call, so that it never keeps a page from opening.
    """
    if scope.is_current or session.person.role is not Role.STUDENT:
        return
    try:
        rows = await session.query(list_unrequested_rewraps, session.person.number, now_ms(), scope=scope)
        if not rows:
            return
        request = RewrapRequest(tuple(row.course for row in rows))
        sent = session.feature_state(_SentRequests)
        if sent.get(request.courses) not in await session.uncommitted_ids():
            result = await session.send(request, label=_("Request access to earlier work"), wait_s=0)
            sent[request.courses] = result.record_id
    except ClientError as error:
        log.info("deferred a rewrap request: %s", type(error).__name__)


class _SentRequests(dict[tuple[int, ...], int]):
    """The record ID of the session's latest request for each list of courses."""
