"""Assigns work to selected students by exempting the others.

Every current and former student gets an encrypted override, selected or not, so the ledger reveals neither
who was selected nor how many. `Assignment.selected_only` covers students who enrol later.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.courses.course import edit_assignment, get_assignment
from lms_desktop.client.courses.extensions import send_overrides
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.keys.encryption import OverrideContent
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import MemberRow, list_members
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.submissions.submission_status import list_gradebook_statuses


@dataclass(frozen=True, slots=True)
class Audience:
    """Whom an assignment or draft is for.

    Attributes:
        assignment: Its current ID, or 0 if it has not been saved.
        students: The enrolled students, by name.
        overrides: Each student's extension or exemption, including any that waits in the outbox.
    """

    course: int
    assignment: int
    selected_only: bool
    students: tuple[MemberRow, ...]
    overrides: Mapping[int, OverrideContent]

    @property
    def assigned(self) -> frozenset[int]:
        """The enrolled students who are not exempt."""
        return frozenset(row.person for row in self.students if not self._terms(row.person)[0])

    def changes(self, selection: Collection[int] | None, former: Collection[int] = ()) -> dict[int, bool]:
        """Return whose exemption must change to assign the work to `selection`, as {student: is exempt}.

        A `selection` of None means everyone, except students who were exempted individually. Former students
        are changed only if they are in `former`.
        """
        changes = {}
        for student in (*(row.person for row in self.students), *former):
            was_exempt, unselected = self._terms(student)
            exempt = (was_exempt and not unselected) if selection is None else student not in selection
            if exempt != was_exempt:
                changes[student] = exempt
        return changes

    def _terms(self, student: int) -> tuple[bool, bool]:
        if override := self.overrides.get(student):
            return override.exempt, override.unselected
        return self.selected_only, self.selected_only


async def load_audience(session: Session, course: int, assignment: int, *, selected_only: bool) -> Audience:
    """Load the audience of an assignment or draft, for an instructor.

    Raises:
        CannotDecryptError: The user is waiting for the course key.
    """
    if selected_only:
        await session.decryptor.course_key(course, (await session.decryptor.staff_recipient(course)).key)
    students = tuple(row for row in await session.query(list_members, course) if not row.staff)
    overrides = {
        student: override.content
        for (item, student), override in (await load_overrides(session)).effective.items()
        if item == assignment
    }
    return Audience(course, assignment, selected_only, students, overrides)


async def save_selection(session: Session, audience: Audience, selection: Collection[int] | None) -> None:
    """Assign work to `selection` by saving the overrides (per-student exemptions) that are missing.

    The caller must also set `selected_only` on the assignment.

    Raises:
        InvalidInputError: An override was rejected, or lost to a colleague's.
    """
    students: list[int] = []
    if audience.selected_only or selection is not None:
        members = await session.query(list_members, audience.course, None, True)
        students = [row.person for row in members if not row.staff]
    changes: dict[int, dict[str, bool]] = {
        student: {} for student in students if student not in audience.overrides
    }
    former = await _left_before_publication(session, audience, students)
    for student, exempt in audience.changes(selection, former).items():
        changes[student] = {"exempt": exempt, "unselected": exempt}
    batch = await send_overrides(
        session,
        audience.course,
        audience.assignment,
        changes,
        _("Assign to students"),
        selected_only=audience.selected_only,
    )
    if batch.rejected:
        name, reason = batch.rejected[0]
        raise InvalidInputError(reason, location=name)


async def _left_before_publication(
    session: Session, audience: Audience, students: Collection[int]
) -> set[int]:
    """Return those of `students` who left the course before the work was published.

    If they return, they are treated like new students. Other former students keep their exemptions, so that
    the totals with which they left do not change.
    """
    former = set(students) - {row.person for row in audience.students}
    statuses = (
        await session.query(list_gradebook_statuses, tuple(former), (audience.assignment,), (), True)
        if former
        else []
    )
    return former - {status.student for status in statuses if (0, NO_DUE_DATE) not in status.absences}


async def assign_to(session: Session, *, assignment: int, students: Collection[int] | None) -> None:
    """Assign published work to `students`, or to everyone if None. Raises like `save_selection`."""
    row = await get_assignment(session, assignment)
    audience = await load_audience(session, row.course, assignment, selected_only=row.content.selected_only)
    await save_selection(session, audience, students)
    if (content := replace(row.content, selected_only=students is not None)) != row.content:
        await edit_assignment(session, assignment=assignment, replaces=row.revision, content=content)
