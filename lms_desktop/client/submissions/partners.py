"""A student's side of "Worked with", for the app and the web page. See `school.submissions.partners`."""

from typing import NamedTuple

from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.i18n import _
from lms_desktop.school.submissions.partners import (
    MAX_PARTNERS,
    PartnerName,
    PartnerRow,
    list_partners,
    list_possible_partners,
)


class PartnerLine(NamedTuple):
    """A sentence about one partner. `removable` is their ID if the student may still withdraw the name."""

    text: str
    removable: int | None = None


class OwnPartners(NamedTuple):
    """What "Worked with" shows. `choices` has the (name, ID) of each classmate who can be added."""

    lines: tuple[PartnerLine, ...] = ()
    choices: tuple[tuple[str, int], ...] = ()


async def load_own_partners(session: Session, details: AssignmentDetails) -> OwnPartners:
    """Load the signed-in student's partners. The result is empty if there is nothing to show."""
    status = details.deadline.status
    if not (details.row.takes_partners or status.is_shared):
        return OwnPartners()
    pairs = await session.query(list_partners, status.assignment, session.person.number)
    lines = tuple(_describe(pair, details) for pair in pairs)
    named = {pair.partner for pair in pairs if pair.submitter == status.student}
    may_have_work = details.deadline.accepts_submissions or details.current_version is not None
    if status.is_shared or status.is_inactive or not may_have_work or len(named) >= MAX_PARTNERS:
        return OwnPartners(lines)
    classmates = await session.query(list_possible_partners, status.assignment, session.person.number)
    choices = tuple(
        (f"{row.name} ({row.username})" if row.username else row.name, row.person)
        for row in classmates
        if row.person not in named
    )
    return OwnPartners(lines, choices)


def _describe(pair: PartnerRow, details: AssignmentDetails) -> PartnerLine:
    status = details.deadline.status
    if pair.submitter == status.student:
        if pair.is_confirmed:
            return PartnerLine(_("{name}: confirmed").format(name=pair.partner_name))
        return PartnerLine(_("{name}: not confirmed by staff").format(name=pair.partner_name), pair.partner)
    if details.current_version is not None:
        text = _("{name} named you, but your own submission counts instead.")
    elif not pair.is_confirmed:
        text = _("{name} named you. This counts only once staff confirm it.")
    elif status.is_shared:
        text = _("{name} submitted for you. If you submit your own work, it counts instead.")
    else:
        text = _("{name} unsubmitted the work, so nothing is submitted for you.")
    return PartnerLine(text.format(name=pair.submitter_name))


async def name_partner(
    session: Session, *, assignment: int, student: int, is_named: bool = True
) -> WriteResult:
    """Name a classmate under "Worked with", or withdraw the name.

    Raises:
        CommandRejectedError: The classmate has submitted their own work or is a confirmed partner, or the
            assignment allows no more partners.
    """
    return await session.send(PartnerName(assignment, student, is_named), label=_("Worked with"))
