"""End a school year: archive its courses, then import the new roster."""

from collections.abc import Collection

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.year_end import YearEnd
from lms_desktop.school.machines.lifecycle import get_school


async def end_year(session: Session, *, courses: Collection[int] = (), awaits_roster: bool = True) -> None:
    """End the school year by archiving `courses`, and wait until the command has committed.

    Raises:
        CommandRejectedError: The user is not an administrator.
        NodeRequestError: There is no quorum. Repeating it is harmless.
    """
    command = YearEnd(tuple(sorted(courses)), awaits_roster)
    if (
        not (await session.status()).quorum
        or (await session.send(command, label=_("End school year"))).is_pending
    ):
        raise NodeRequestError(
            "no_quorum",
            _("The school network cannot accept changes right now."),
            hint=_("Turn on more storage computers and try again."),
        )


async def is_awaiting_roster(session: Session) -> bool:
    """Return whether a year end has started, on any computer, and its roster has not been fully imported."""
    return (await session.query(get_school))[0].awaits_roster
