"""A course's students by group, for pages that can show one group at a time. `staff` edits the groups."""

from collections.abc import Sequence
from dataclasses import dataclass

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.courses import CourseRow, GroupRow, MemberRow, list_groups, list_members

NO_GROUP = 0
NAMES_SHOWN = 3


@dataclass(frozen=True, slots=True)
class StudentGroup:
    """The IDs of the current students in a group or, if `id` is `NO_GROUP`, of those who are in none."""

    id: int
    title: str
    students: frozenset[int]


@dataclass(frozen=True, slots=True)
class CourseGroups:
    """The groups that a member of staff teaches.

    Attributes:
        groups: Those with students, by title. For an instructor, the students without a group come last.
        notice: See `describe_ungrouped`.
    """

    groups: tuple[StudentGroup, ...] = ()
    notice: str = ""


async def load_course_groups(session: Session, course: CourseRow) -> CourseGroups:
    """Load all of a course's groups for an instructor, and only their own for a teaching assistant."""
    rows = await session.query(list_groups, course.course)
    if not rows:
        return CourseGroups()
    members = await session.query(list_members, course.course)
    titles = {
        row.group: row.title for row in rows if course.is_staff or session.person.number in row.assistants
    }
    if course.is_staff:
        titles[NO_GROUP] = _("No group")
    groups = []
    for group_id, title in titles.items():
        if students := _students_in(group_id, members):
            groups.append(StudentGroup(group_id, title, frozenset(row.person for row in students)))
    return CourseGroups(tuple(groups), describe_ungrouped(course, rows, members))


def describe_ungrouped(course: CourseRow, groups: Sequence[GroupRow], members: Sequence[MemberRow]) -> str:
    """Name the students whom a course's groups leave out. Returns "" unless the user could assign them."""
    names = [row.name for row in _students_in(NO_GROUP, members)]
    if not (groups and names and course.is_staff) or course.archived:
        return ""
    text = ngettext(
        "{n} student is in no group: {names}. Assign them under People > Groups.",
        "{n} students are in no group: {names}. Assign them under People > Groups.",
        len(names),
    )
    return text.format(n=len(names), names=summarize_names(names, shown=NAMES_SHOWN))


def _students_in(group_id: int, members: Sequence[MemberRow]) -> list[MemberRow]:
    return [row for row in members if not row.staff and row.group == group_id]
