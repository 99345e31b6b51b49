"""Describes the changes that are in their waiting period, and cancels them.

See docs/design/keys.md#waiting-periods.
"""

from dataclasses import dataclass

from lms_desktop.client.batch import commit
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, format_formal_date
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.people.people import get_person
from lms_desktop.school.waits import WaitCancel, WaitKind, WaitRow, list_cancellable_waits, list_waits
from lms_desktop.school.years import list_years


@dataclass(frozen=True, slots=True)
class WaitingChange:
    """A running wait, with a translated description. `can_cancel` applies to the signed-in user."""

    wait: int
    text: str
    can_cancel: bool


async def load_waiting_changes(session: Session) -> list[WaitingChange]:
    """Return the running waits, oldest first, but with those for deleted scans last.

    Deleting scans is routine, so only the course's instructors are told. All staff see every other wait.
    """
    waits = await session.query(list_waits)
    if not waits:
        return []
    cancellable = {row.wait for row in await session.query(list_cancellable_waits, session.person.number)}
    return [
        WaitingChange(row.wait, await _describe(session, row), row.wait in cancellable)
        for row in sorted(waits, key=lambda row: row.kind is WaitKind.PILE)
        if row.kind is not WaitKind.PILE or row.wait in cancellable
    ]


async def _describe(session: Session, wait: WaitRow) -> str:
    name = wait.author_name
    year_name = ""
    match wait.kind:
        case WaitKind.FREE:
            text = _("{name} is removing the work of {year} from all computers, not before {date}.")
            years = await session.query(list_years)
            year_name = next((year.name for year in years if year.id == wait.subject), "")
        case WaitKind.PILE:
            text = _("Scans that {name} deleted will be erased from Removed items, not before {date}.")
        case WaitKind.KIT:
            text = _("{name} printed a new recovery kit. It will replace the old one, not before {date}.")
        case WaitKind.PROBATION:
            text = _(
                "The recovery kit appointed {name}, who is a provisional administrator until at least {date}."
            )
            (person,) = await session.query(get_person, wait.subject)
            name = person.name
    day = to_local(wait.not_before, session.zone).date()
    text = text.format(name=name, year=year_name, date=format_formal_date(day))
    if await session.now_ms() <= wait.not_before:
        return text
    advice = _(
        "The storage computers have not yet run on enough days. If one is broken, an administrator must "
        "remove it on the Computers page."
    )
    return f"{text} {advice}"


async def cancel_waiting_change(session: Session, wait_id: int) -> None:
    """Cancel a change, and wait until that has committed.

    Raises:
        SchoolOfflineError: There is no quorum. The cancellation stays in the outbox.
        CommandRejectedError: The wait is over, or the user may not cancel it.
    """
    await commit(session, await session.send(WaitCancel(wait_id), label=_("Cancel a waiting change")))
