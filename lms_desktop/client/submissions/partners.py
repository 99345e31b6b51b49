"""A student's side of "Worked with", for the app and the web page. See `school.submissions.partners`."""

from collections.abc import Sequence
from typing import NamedTuple

from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.submissions.form_labels import PARTNERS_HEADING
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.client.submissions.team_work import TeamVersion, load_team_versions
from lms_desktop.i18n import _
from lms_desktop.school.grading.team_work import TeamWork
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
    """What "Worked with" shows.

    Attributes:
        choices: The (name, ID) of each classmate who can be added.
        versions: For a partner, the versions of the team's work: the graded one, then the newest.
    """

    lines: tuple[PartnerLine, ...] = ()
    choices: tuple[tuple[str, int], ...] = ()
    versions: tuple[TeamVersion, ...] = ()


async def load_own_partners(session: Session, details: AssignmentDetails) -> OwnPartners:
    """Load the signed-in student's partners. The result is empty if there is nothing to show."""
    status = details.deadline.status
    if not (details.row.takes_partners or status.is_shared):
        return OwnPartners()
    pairs = await session.query(list_partners, status.assignment, session.person.number)
    own_pairs = [pair for pair in pairs if status.student in (pair.submitter, pair.partner)]
    lines = [_describe(pair, details) for pair in own_pairs]
    if others := [pair.partner_name for pair in pairs if pair not in own_pairs]:
        lines.append(PartnerLine(_("Also in the team: {names}").format(names=", ".join(others))))
    joined = next((pair for pair in own_pairs if pair.is_confirmed and pair.partner == status.student), None)
    versions = await _load_versions(session, details) if joined else ()
    if joined and joined.has_access and status.is_shared:
        if joined.is_work_erased:
            lines.append(PartnerLine(_("The work was erased by an administrator.")))
        elif all(version.submission != status.submission for version in versions):
            lines.append(PartnerLine(_("You can open the latest version once an instructor has signed in.")))
    choices = await _load_choices(session, details, own_pairs)
    may_share = any(
        pair.submitter == status.student and (pair.has_access or not pair.is_confirmed) for pair in pairs
    )
    if session.supports(TeamWork) and (choices or may_share):
        lines.append(PartnerLine(_("Confirmed members can open your work, but not your private comment.")))
    return OwnPartners(tuple(lines), choices, versions)


async def _load_versions(session: Session, details: AssignmentDetails) -> tuple[TeamVersion, ...]:
    """Return the versions that matter: the graded one, the current one and any with annotations."""
    status = details.deadline.status
    graded = details.grade.row.submission if details.grade else None
    versions = await load_team_versions(session, course=status.course, assignment=status.assignment)
    relevant = [
        each for each in versions if each.annotations or each.submission in (graded, status.submission)
    ]
    return tuple(sorted(relevant, key=lambda version: version.submission != graded))


async def _load_choices(
    session: Session, details: AssignmentDetails, pairs: Sequence[PartnerRow]
) -> tuple[tuple[str, int], ...]:
    status = details.deadline.status
    named = {pair.partner for pair in pairs if pair.submitter == status.student}
    may_have_work = details.deadline.accepts_submissions or details.current_version is not None
    if status.is_shared or status.is_inactive or not may_have_work or len(named) >= MAX_PARTNERS:
        return ()
    classmates = await session.query(list_possible_partners, status.assignment, session.person.number)
    return tuple(
        (f"{row.name} ({row.username})" if row.username else row.name, row.person)
        for row in classmates
        if row.person not in named
    )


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
        text = _("{name} submitted for you. If you submit your own work, you leave the team.")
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
    return await session.send(PartnerName(assignment, student, is_named), label=_(PARTNERS_HEADING))
