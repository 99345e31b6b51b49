"""Preview and apply a roster import.

An import is not atomic, but it converges: after an interruption, importing the same file does what is left.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from msgspec import structs

from lms_desktop.client.cohorts.cohorts import load_cohorts, preview_departures, save_cohort
from lms_desktop.client.errors import ClientError, CommandRejectedError, InvalidInputError, NodeRequestError
from lms_desktop.client.files.csv_export import save_csv
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.people import people
from lms_desktop.client.people.access import needs_invitation
from lms_desktop.client.people.roster.columns import RosterField
from lms_desktop.client.people.roster.comparison import Leaver, RosterOptions, RosterPlan, plan_import
from lms_desktop.client.people.roster.files import RosterTable, read_tables, recall_headings, select_year
from lms_desktop.client.people.roster.groups import GroupReview, list_group_reviews
from lms_desktop.client.people.roster.name_columns import suggest_columns
from lms_desktop.client.people.roster.year_classes import YearClasses, load_year_classes
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import CohortRow, EnrolmentRow, list_cohorts
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.roster_checks import RosterCheck, list_unchecked_erasures
from lms_desktop.school.report_cards.card_style import get_card_style
from lms_desktop.school.years import current_year, list_years

_Step = tuple[str, Callable[[], Awaitable[object]]]
"""The name of a person or class, and a write that concerns it."""


@dataclass(slots=True)
class RosterResult:
    """What an import did.

    Attributes:
        problems: One message for each rejected change or interruption.
        is_complete: Every change was attempted.
        notice: Names the people whom the import left without a way to sign in, or is empty.
        group_reviews: The students whose groups need attention, even if the import was interrupted.
    """

    invited: people.InvitationResult
    problems: list[str] = field(default_factory=list)
    is_complete: bool = False
    notice: str = ""
    group_reviews: list[GroupReview] = field(default_factory=list)


async def open_roster(path: Path, script: str = "") -> tuple[RosterTable, ...]:
    """Read a roster file's tables in a worker thread. See `read_tables`."""
    return await asyncio.to_thread(read_tables, path, script)


async def preview_table(session: Session, table: RosterTable, options: RosterOptions) -> RosterPlan:
    """Return what importing a roster would change in the school's accounts and in one year's classes.

    Raises:
        InvalidInputError: The year is finished, or the file has no names or belongs to another year.
    """
    (card_settings,) = await session.query(get_card_style)
    options = replace(options, keeps_ids=card_settings.style.prints_roster_ids)
    accounts = await people.list_accounts(session)
    years = await session.query(list_years)
    erasures = await session.query(list_unchecked_erasures)
    if years:
        today = to_local(await session.now_ms(), session.zone).date()
        year = current_year([year for year in years if options.year in (0, year.id)], today.toordinal())
        if year is None:
            raise InvalidInputError(Outcome.YEAR_FINISHED.message)
        table = await asyncio.to_thread(select_year, table, year, today)
        classes = await load_year_classes(session, year, years, today)
    else:
        classes = YearClasses(await session.query(list_cohorts))
    erasure = max((row.position for row in erasures), default=0)
    return await asyncio.to_thread(
        plan_import, table, options, session.cluster_id, accounts, classes, erasure
    )


async def preview_students(
    session: Session, *, path: Path, remembered: Mapping[str, str] | None = None
) -> RosterPlan:
    """Preview a file's first table with the suggested mapping, taking people without a role as students.

    The plan only identifies existing accounts, so the file's classes and earlier erasures are ignored.
    """
    table = (await open_roster(path, session.school_locale.script))[0]
    table = recall_headings(table, remembered or {})
    mapping = {**suggest_columns(table, remembered or {}), RosterField.CLASSES: ()}
    options = RosterOptions(Role.STUDENT, mapping, erasures_checked=True)
    return await preview_table(session, table, options)


async def preview_roster_departures(
    session: Session, plan: RosterPlan, confirmed_leavers: Collection[int]
) -> list[EnrolmentRow]:
    """Return the enrolments that an import would end."""
    leavers = [leaver for leaver in plan.departed if leaver.account.person in confirmed_leavers]
    added = _group_by_class([(change.account.person, change.joins) for change in plan.changed])
    removed = _removed_by_class(plan, leavers)

    def apply(row: CohortRow) -> CohortRow:
        if row.year != plan.year:
            return row
        members = {*row.members, *added.get(row.title, ())}.difference(removed.get(row.title, ()))
        return structs.replace(row, members=tuple(sorted(members)))

    return await preview_departures(session, apply)


async def export_skipped(plan: RosterPlan, destination: Path) -> Path:
    """Write the skipped rows and their problems to a CSV file, and return its path."""
    rows = ((str(entry.line), entry.name, entry.username, entry.problem) for entry in plan.skipped)
    return await save_csv(destination, ("row", "name", "username", "problem"), rows)


async def import_roster(
    session: Session,
    plan: RosterPlan,
    *,
    confirmed_leavers: Collection[int] = (),
    on_progress: Callable[[int, int], None] = lambda done, total: None,
    should_stop: Callable[[], bool] = lambda: False,
    before_inviting: people.InvitationSaver | None = None,
) -> RosterResult:
    """Apply a plan. Once it has begun, errors are returned, so that no invitation code is lost.

    Args:
        confirmed_leavers: The IDs of the departed people to remove. The others are left as they are.
        on_progress: Called with the numbers of finished and known changes.
        should_stop: Polled between changes.
        before_inviting: See `add_people`.

    Raises:
        InvalidInputError: A role has yet to be chosen, or the plan has a `refusal`.
        NodeRequestError: There is no quorum, so the plan may be out of date.
    """
    if plan.needs_role:
        raise InvalidInputError(_("Choose a role for the people who have none in the file."))
    if plan.refusal:
        raise InvalidInputError(plan.refusal)
    await require_quorum(session)
    if plan.unchecked_erasure and plan.options.erasures_checked:
        await session.send(RosterCheck(plan.unchecked_erasure), label=_("Import roster"))
    added = len(plan.new)
    # Found now too, because a repeated import no longer sees the changes that an interrupted one made.
    expected_reviews = await list_group_reviews(session, plan)
    result = RosterResult(
        await people.add_people(
            session,
            people=[newcomer.person for newcomer in plan.new],
            on_progress=lambda done: on_progress(done, added),
            should_stop=should_stop,
            before_inviting=before_inviting,
        ),
        group_reviews=expected_reviews,
    )
    if result.invited.pending or result.invited.unsent:
        return result
    leavers = [leaver for leaver in plan.departed if leaver.account.person in confirmed_leavers]
    try:
        steps = [
            *_account_steps(session, plan, leavers),
            *await _class_steps(session, plan, leavers, result.invited),
        ]
        for done, (name, write) in enumerate(steps, start=added + 1):
            if should_stop():
                return result
            await require_quorum(session)
            try:
                await write()
            except CommandRejectedError as error:
                result.problems.append(f"{name}: {error.message}")
            on_progress(done, added + len(steps))
        result.is_complete = True
        result.notice = await _describe_uninvited(session, plan)
        result.group_reviews = await list_group_reviews(session, plan)  # Reactivation restores a group.
    except ClientError as error:
        result.problems.append(error.message)
    return result


async def _describe_uninvited(session: Session, plan: RosterPlan) -> str:
    """Name the changed accounts that need an invitation, such as students who have joined the staff."""
    changed = {change.account.person for change in plan.changed}
    accounts = await people.list_accounts(session)
    names = [row.name for row in accounts if row.person in changed and needs_invitation(row)]
    text = _("These people need a new invitation: {names}. Under People, choose Reset passphrases.")
    return text.format(names=summarize_names(names)) if names else ""


async def require_quorum(session: Session) -> None:
    """Raise `NodeRequestError` unless changes can commit now."""
    if not (await session.status()).quorum:
        raise NodeRequestError(
            "no_quorum",
            _("The roster cannot be imported because too few storage computers are online."),
            hint=_("Turn on more storage computers and try again."),
        )


def _account_steps(session: Session, plan: RosterPlan, leavers: Sequence[Leaver]) -> Iterator[_Step]:
    for change in plan.changed:
        name = change.account.name
        person = change.account.person
        if change.rename is not None:
            yield name, partial(session.send, change.rename, label=_("Change name and username"))
        if change.role is not None:
            yield name, partial(people.set_role, session, person=person, role=change.role)
        if not change.account.active:
            yield name, partial(people.set_active, session, person=person, active=True)
    for leaver in leavers:
        if leaver.deactivate:
            yield (
                leaver.account.name,
                partial(people.set_active, session, person=leaver.account.person, active=False),
            )


async def _class_steps(
    session: Session, plan: RosterPlan, leavers: Sequence[Leaver], invited: people.InvitationResult
) -> list[_Step]:
    """Add before removing, so that a student who moves between a course's classes stays enrolled."""
    created = {invitation.username for invitation in invited.invitations}
    ids = {row.username: row.person for row in await people.list_accounts(session) if row.username in created}
    joins = [(ids[new.person.username], new.classes) for new in plan.new if new.person.username in ids]
    joins += [(change.account.person, change.joins) for change in plan.changed]
    joins += plan.confirmed
    cohorts = await load_cohorts(session, plan.year)
    cohort_ids = {row.title.casefold(): row.cohort for row in cohorts}
    removed = _removed_by_class(plan, leavers)
    return [
        *(
            (
                title,
                partial(
                    save_cohort,
                    session,
                    title=title,
                    cohort=cohort_ids.get(title.casefold()),
                    added=members,
                    year=plan.year,
                ),
            )
            for title, members in _group_by_class(joins).items()
        ),
        *(
            (
                row.title,
                partial(save_cohort, session, title=row.title, cohort=row.cohort, removed=removed[row.title]),
            )
            for row in cohorts
            if row.title in removed
        ),
    ]


def _removed_by_class(plan: RosterPlan, leavers: Sequence[Leaver]) -> dict[str, list[int]]:
    leaves = [(change.account.person, change.leaves) for change in plan.changed]
    return _group_by_class(leaves + [(leaver.account.person, leaver.leaves) for leaver in leavers])


def _group_by_class(memberships: Sequence[tuple[int, tuple[str, ...]]]) -> dict[str, list[int]]:
    members = defaultdict(list)
    for person, titles in memberships:
        for title in titles:
            members[title].append(person)
    return members
