"""Create a class, its students' accounts and a course for it from a pasted list of names.

The set-up takes several commands, so it can be interrupted. Repeating it with the same input does what is
left, because each step first looks for what an earlier attempt created.
"""

import asyncio
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Final

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.class_setup.class_teachers import find_tutor_group, set_class_teachers
from lms_desktop.client.cohorts.cohorts import link_cohort, load_cohorts, save_cohort
from lms_desktop.client.courses.course import create_course, list_courses
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.people import people
from lms_desktop.client.people.names import clean_name
from lms_desktop.client.people.roster.columns import RosterField, suggest_mapping
from lms_desktop.client.people.roster.files import RosterTable, as_roster
from lms_desktop.client.people.roster.matching import UsernameGenerator
from lms_desktop.client.people.roster.rows import RosterEntry, read_entries
from lms_desktop.client.session import Role, Session
from lms_desktop.client.tables.reader import read_pasted
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import CohortRow, list_cohorts
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.people.people import AccountRow
from lms_desktop.school.schema import CommandError, Title, validate_field

MAX_NAMES: Final = 500
_LIST_MARKER: Final = re.compile(r"^(?:[^\w'‘’?]|[\dº])*(?:[a-zA-Z]\)\s+)?(?<![(\[\"“«])")
"""The numbering or bullet before a name. An opening bracket or quote stays, as does a lost letter's "?"."""
_NEXT_NAME: Final = re.compile(r";|\s\d+[.)]\s*\w")
"""A separator or a further list number within a line."""


@dataclass(slots=True)
class ClassList:
    """What a list of names means for a class.

    Attributes:
        new: The students who get an account.
        existing: The listed students who keep the account that they have.
        skipped: The lines that are left out, each with its `problem`.
        member_count: How many people the class already has. They stay in it, whether listed or not.
    """

    new: list[people.NewPerson] = field(default_factory=list)
    existing: list[AccountRow] = field(default_factory=list)
    skipped: list[RosterEntry] = field(default_factory=list)
    member_count: int = 0


def read_name_table(text: str) -> RosterTable:
    """Return pasted lines as a table. Raises like `read_names`."""
    sheet = read_pasted("\n".join(text.splitlines()))
    if len(sheet.cells) > MAX_NAMES:
        message = _("There are more than {n} names. For a whole school, import a roster under People.")
        raise InvalidInputError(message.format(n=MAX_NAMES))
    return as_roster(sheet)


def read_names(text: str) -> list[RosterEntry]:
    """Return an entry for each non-blank line, without its numbering. A repeated name has a `problem`.

    Cells that were copied from a spreadsheet are separated by tabs. Their headings say which hold the name.

    Raises:
        InvalidInputError: There are more than `MAX_NAMES` names.
    """
    table = read_name_table(text)
    columns = find_name_columns(table.headings) if len(table.headings) > 1 else ()
    names = {number: _read_name_cells(cells, columns) for number, cells in table.cells}
    rows = [(number, [" ".join(cells).rstrip(",; ")]) for number, cells in names.items()]
    entries = read_entries(RosterTable("", tuple(rows)), {RosterField.NAME: (0,)})
    for entry in entries:
        cells = names[entry.line]
        if entry.line in table.heading_lines or entry.line in table.left_out:
            entry.problem = _("this is a heading")
        elif entry.line < min(table.heading_lines, default=0):
            entry.problem = _("it is above the headings")
        elif not columns and _has_other_columns(cells):
            entry.problem = _("choose the column of names under Change columns")
        elif ("," in entry.name and "".join(cells).count(",") > 1) or _NEXT_NAME.search(entry.name):
            entry.problem = _("put each name on its own line")
    return entries


def find_name_columns(headings: Sequence[str]) -> tuple[int, ...]:
    """Return the columns whose headings say that they hold a name, given names first."""
    mapping = suggest_mapping(headings)
    parts = mapping.get(RosterField.FIRST_NAME, ()) + mapping.get(RosterField.LAST_NAME, ())
    return mapping.get(RosterField.NAME, parts)


def _read_name_cells(row: Sequence[str], columns: Sequence[int]) -> list[str]:
    """Return the non-blank cells in `columns`, or else all of them, without numbering or enclosing quotes."""
    cells = [clean_name(cell) for cell in row]
    if columns and len(cells) > 1:
        cells = [cells[index] for index in columns if index < len(cells)]
    unnumbered = _LIST_MARKER.sub("", "\t".join(cells))
    return [re.sub(r'^"(.*)"$', r"\1", cell) for cell in unnumbered.split("\t") if cell]


def _has_other_columns(cells: Sequence[str]) -> bool:
    """Return whether the cells are more than a name, or than a given name and a surname."""
    has_digits = any(character.isdigit() for character in "".join(cells))
    return len(cells) > (1 if has_digits else 2)


def plan_class_list(
    text: str, accounts: Sequence[AccountRow], members: Collection[int], placed: Collection[int]
) -> ClassList:
    """Match pasted names with the school's accounts. Raises like `read_names`.

    A name alone must not give one student another's work. It therefore matches only a member of this class,
    or an unused account in no class, such as an interrupted set-up leaves.

    Args:
        members: The IDs of the people who are already in this class.
        placed: The IDs of the people who are in any class.
    """
    by_name = defaultdict(list)
    for account in accounts:
        if account.active and account.role is Role.STUDENT:
            by_name[account.name.casefold()].append(account)

    def is_unused(account: AccountRow) -> bool:
        has_courses = account.courses or account.has_past_courses
        return not (account.has_signed_in or has_courses or account.person in placed)

    usernames = UsernameGenerator([account.username for account in accounts], ())
    class_list = ClassList(member_count=len(members))
    for entry in read_names(text):
        namesakes = by_name[entry.name.casefold()]
        matches = [row for row in namesakes if row.person in members] or list(filter(is_unused, namesakes))
        if entry.problem:
            class_list.skipped.append(entry)
        elif len(matches) == 1:
            class_list.existing += matches
        elif namesakes:
            problem = _(
                "{username} has this name. If it is the same student, add them under People > Classes"
            )
            entry.problem = problem.format(username=namesakes[0].username)
            class_list.skipped.append(entry)
        else:
            username, _source = usernames.generate(entry)
            class_list.new.append(people.NewPerson(username, entry.name, surname=entry.surname))
    return class_list


async def preview_class(session: Session, *, title: str, names: str) -> ClassList:
    """Return what `set_up_class` would do with these names. Raises like `read_names`."""
    cohort = await _find_class(session, title)
    accounts = await people.list_accounts(session)
    placed = {person for row in await session.query(list_cohorts) for person in row.members}
    return await asyncio.to_thread(plan_class_list, names, accounts, cohort.members if cohort else (), placed)


async def set_up_class(
    session: Session,
    *,
    title: str,
    subject: str,
    names: str,
    on_invited: Callable[[people.InvitationResult], None],
    replace_invitations: bool = False,
) -> int:
    """Create or complete a class and its course, which the user teaches. Return the ID of the course.

    Nobody is removed from an existing class, so the same function gives a class another subject.
    The user also becomes its class teacher, unless it has one.

    Args:
        subject: May be empty, for a teacher who teaches the class everything.
        on_invited: Receives new invitations at once, so that an error in a later step cannot lose them.
        replace_invitations: Also invite the listed students again who have an account but never signed in.

    Raises:
        InvalidInputError: A name is missing or invalid, or there is no quorum.
        CommandRejectedError: The user is not an administrator.
    """
    title = clean_name(title)
    course_title = clean_name(f"{subject} {title}")
    if not title:
        raise InvalidInputError(_("Enter the name of the class."))
    try:
        validate_field("title", course_title, Title)
    except CommandError as error:
        raise InvalidInputError(_("Use a shorter class name and subject, in plain text.")) from error
    await settle_outbox(session)
    cohort = await _find_class(session, title)
    class_list = await preview_class(session, title=title, names=names)
    if not (class_list.new or class_list.existing or cohort):
        raise InvalidInputError(_("Enter the students' names, one on each line."))
    invited = await people.add_people(
        session, people=class_list.new, on_progress=lambda _done: None, should_stop=lambda: False
    )
    on_invited(invited)
    if replace_invitations:
        waiting = people.filter_never_signed_in(class_list.existing)
        on_invited(await people.reinvite_all(session, people=waiting))
    await settle_outbox(session)

    # The new accounts now exist, so the same names find all of the students.
    students = (await preview_class(session, title=title, names=names)).existing
    cohort_id = await save_cohort(
        session,
        title=cohort.title if cohort else title,
        cohort=cohort.cohort if cohort else None,
        added=[student.person for student in students],
    )
    await settle_outbox(session)
    linked = cohort.courses if cohort else ()
    course_id = await _find_or_create_course(session, course_title, linked)
    if course_id not in linked:
        await commit(session, await link_cohort(session, course=course_id, cohort=cohort_id))
    if await find_tutor_group(session, cohort_id) is None:
        await set_class_teachers(session, cohort=cohort_id, teachers=[session.person.number])
    return course_id


async def keep_invitation_codes(session: Session) -> None:
    """Let the school's students keep their invitations as their passphrases. Raises like `set_up_class`."""
    await settle_outbox(session)
    await session.refresh_settings()
    sent = await people.edit_school(
        session,
        name=session.school,
        zone=session.zone,
        student_pins=session.student_pins,
        safety_message=session.safety_message,
        sort_by_surname=session.sort_by_surname,
        keep_invitation_codes=True,
    )
    await commit(session, sent)
    await session.refresh_settings()


async def _find_class(session: Session, title: str) -> CohortRow | None:
    wanted = clean_name(title).casefold()
    return next((row for row in await load_cohorts(session) if row.title.casefold() == wanted), None)


async def _find_or_create_course(session: Session, title: str, linked: Collection[int]) -> int:
    for row in await list_courses(session):
        is_same = row.is_staff and not row.is_class_page and row.content.title.casefold() == title.casefold()
        if is_same and (row.course in linked or not row.students):
            return row.course
    return await commit(session, await create_course(session, Course(title, "", "")))
