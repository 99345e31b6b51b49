"""Courses: their people, materials and assignments."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TypeVar

from msgspec.structs import replace

from lms_desktop.client.courses.announcements import announcements
from lms_desktop.client.courses.drafts import (
    Content,
    Draft,
    checked,
    drafts,
    publish,
    put_clear,
    solutions_of,
)
from lms_desktop.client.courses.overrides import allowances
from lms_desktop.client.courses.solutions import last_deadlines, withhold
from lms_desktop.client.courses.versions import send_edit, stored
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.files import Progress, StoredFiles
from lms_desktop.client.sealed import Reader, new_generation
from lms_desktop.client.session import Sent, Session
from lms_desktop.school import deadlines
from lms_desktop.school.announcements import AnnouncementRow
from lms_desktop.school.assignments import (
    Assignment,
    AssignmentArchive,
    AssignmentEdit,
    AssignmentRow,
)
from lms_desktop.school.courses import (
    Course,
    CourseArchive,
    CourseCreate,
    CourseEdit,
    CourseEnrol,
    CourseRow,
    CourseUnenrol,
    GroupRow,
    MemberRow,
)
from lms_desktop.school.materials import (
    Material,
    MaterialArchive,
    MaterialEdit,
    MaterialRead,
    MaterialRow,
)
from lms_desktop.school.people import PersonRow, Role
from lms_desktop.school.queries import Row
from lms_desktop.school.school import SchoolRow
from lms_desktop.school.sections import SectionRow
from lms_desktop.school.standings import ProgressRow, StandingRow
from lms_desktop.translation import _

R = TypeVar("R", bound=Row)


@dataclass(frozen=True, slots=True)
class CourseDetails:
    """Everything that a course's page shows.

    `standings` are a student's own, by assignment. Everybody else has the `groups` and the `members`, with
    the `progress` of each student by their number. `teachers` are the names of its staff, who alone have
    the `drafts`. For `last_deadlines`, see the function of that name.
    """

    row: CourseRow
    materials: tuple[MaterialRow, ...]
    sections: tuple[SectionRow, ...]
    assignments: tuple[AssignmentRow, ...]
    standings: dict[int, StandingRow]
    groups: tuple[GroupRow, ...]
    members: tuple[MemberRow, ...]
    progress: dict[int, ProgressRow]
    teachers: tuple[str, ...]
    announcements: tuple[AnnouncementRow, ...]
    drafts: tuple[Draft[Content], ...]
    last_deadlines: dict[int, int]

    @property
    def writes(self) -> bool:
        """Whether the person may add to the course."""
        return self.row.is_staff and not self.row.archived


async def courses(session: Session, *, archived: bool = False) -> list[CourseRow]:
    """The courses that the person teaches or attends; an administrator sees all."""
    rows = await session.query(CourseRow, "courses", session.person.number)
    return [row for row in rows if archived or not row.archived]


async def course_page(session: Session, *, course: int) -> CourseDetails:
    """One course, as the signed-in person sees it. Raises BadInput for a course that is not here."""
    row, me = await course_row(session, course), session.person.number
    overseer = row.teaches or session.person.role is Role.ADMINISTRATOR
    people = await session.query(MemberRow, "members", course)
    known = await allowances(session)
    counted = await session.query(ProgressRow, "course_progress", course, me, known) if overseer else []
    progress = {one.student: one for one in counted}
    standings = [] if overseer else await session.query(StandingRow, "student_standings", me, known)
    materials = await session.query(MaterialRow, "materials", course, me)
    assignments = await session.query(AssignmentRow, "assignments", course)
    told = await announcements(session, course)
    if not (row.teaches or row.is_student):  # an administrator only looks on
        told = [replace(one, new=False) for one in told]
    return CourseDetails(
        row,
        tuple(one for one in materials if row.is_staff or not one.archived),
        tuple(await session.query(SectionRow, "sections", course)),
        tuple(one for one in assignments if row.is_staff or not one.archived),
        {standing.assignment: standing for standing in standings},
        tuple(await session.query(GroupRow, "groups", course)) if overseer else (),
        tuple(one for one in people if one.staff or one.person in progress) if overseer else (),
        progress,
        tuple(one.name for one in people if one.staff),
        tuple(told),
        await drafts(session, course=course) if row.is_staff else (),
        last_deadlines(assignments, known),
    )


def _here(found: list[R], missing: str) -> R:
    if not found:
        raise BadInput(missing, next_step=_("Wait until this computer has caught up."))
    return found[0]


async def course_row(session: Session, course: int) -> CourseRow:
    """A course's row. Raises BadInput."""
    found = await session.query(CourseRow, "course", course, session.person.number)
    return _here(found, _("This course is not on this computer yet."))


async def assignment_row(session: Session, assignment: int) -> AssignmentRow:
    """An assignment's row. Raises BadInput."""
    found = await session.query(AssignmentRow, "assignment", assignment)
    return _here(found, _("This assignment is not on this computer yet."))


async def material_row(session: Session, material: int) -> MaterialRow:
    """A material's row. Raises BadInput."""
    found = await session.query(MaterialRow, "material", material, session.person.number)
    return _here(found, _("This material is not on this computer yet."))


async def create_course(session: Session, content: Course) -> Sent:
    """Make a course with the signed-in person as its staff, and its first key generation."""
    recovery = Reader(1, (await session.query(SchoolRow, "school"))[0].recovery)
    mine = {session.person.number: Reader(session.person.key, session.keys.sealing.public)}
    return await session.send(
        lambda place: CourseCreate(
            content, new_generation(session.cluster_id, place.reference, 1, mine, recovery)
        ),
        label=_("New course “{title}”").format(title=content.title),
    )


async def edit_course(session: Session, *, course: int, replaces: int, content: Course) -> Sent:
    """Change the texts of a course; `replaces` is the revision that the person saw. Raises Overtaken."""
    return await send_edit(session, partial(CourseEdit, course), course, replaces, content)


async def archive_course(session: Session, *, course: int, archived: bool = True) -> Sent:
    """Put a course away, or take it out again."""
    return await session.send(CourseArchive(course, archived), label=_("Course archive"))


async def enrol(session: Session, *, course: int, students: tuple[int, ...]) -> Sent:
    """Enrol students; those already enrolled stay so."""
    return await session.send(
        CourseEnrol(course, students), label=_("Enrolment of {count}").format(count=len(students))
    )


async def unenrol(session: Session, *, course: int, student: int) -> Sent:
    """End a student's enrolment; what they handed in stays."""
    return await session.send(CourseUnenrol(course, (student,)), label=_("End of an enrolment"))


async def candidates(session: Session, *, course: int, enrolled: bool = False) -> list[PersonRow]:
    """Active students of the school who are not enrolled in the course, or those who are, by name."""
    members = {row.person for row in await session.query(MemberRow, "members", course)}
    return [
        row
        for row in await session.query(PersonRow, "people")
        if row.role == Role.STUDENT and row.active and (row.person in members) == enrolled
    ]


async def add_material(
    session: Session,
    *,
    course: int,
    content: Material,
    paths: Sequence[Path] = (),
    on_progress: Progress | None = None,
) -> Sent:
    """Publish a material for everyone in the course, with the files at `paths`, if any. Raises BadFile,
    BadInput."""
    files = await checked(paths)
    return await publish(session, course=course, content=content, files=files, on_progress=on_progress)


async def edit_material(
    session: Session, *, material: int, replaces: int, content: Material, paths: Sequence[Path] = ()
) -> Sent:
    """Change a material; `replaces` is the revision that the person saw, `paths` are new files in the place
    of the old ones. A material that is newly marked as solutions is withheld from students instead.

    Raises Overtaken, BadFile, BadInput.
    """
    if content.solutions is not None:
        row = await material_row(session, material)
        if solutions_of(row.content) != solutions_of(content):
            return await withhold(session, row, content, await checked(paths))
    if paths:
        content = replace(content, files=await put_clear(session, await checked(paths)))
    return await send_edit(session, partial(MaterialEdit, material), material, replaces, content)


async def archive_material(session: Session, *, material: int, archived: bool = True) -> Sent:
    """Put a material away, or take it out again."""
    return await session.send(MaterialArchive(material, archived), label=_("Material archive"))


async def open_material(session: Session, *, material: int) -> StoredFiles:
    """A material's files; marks it read for a student of the course."""
    row = await material_row(session, material)
    if session.person.role is Role.STUDENT and row.read != row.revision:
        label = _("Read “{title}”").format(title=row.content.title)
        await session.send(MaterialRead(material, row.revision), label=label, wait_s=0)
    return stored(session, row.content)


async def add_assignment(
    session: Session, *, course: int, content: Assignment, paths: Sequence[Path] = ()
) -> Sent:
    """Set an assignment, with the files at `paths`, if any. Raises BadFile, BadInput."""
    return await publish(session, course=course, content=content, files=await checked(paths))


async def edit_assignment(
    session: Session, *, assignment: int, replaces: int, content: Assignment, paths: Sequence[Path] = ()
) -> Sent:
    """Change an assignment; `replaces` is the revision seen, `paths` are new files in the place of the old
    ones.

    Raises Overtaken, BadFile, BadInput.
    """
    if paths:
        content = replace(content, files=await put_clear(session, await checked(paths)))
    return await send_edit(session, partial(AssignmentEdit, assignment), assignment, replaces, content)


async def archive_assignment(session: Session, *, assignment: int, archived: bool = True) -> Sent:
    """Put an assignment away, or take it out again."""
    return await session.send(AssignmentArchive(assignment, archived), label=_("Assignment archive"))


async def open_assignment(session: Session, *, assignment: int) -> StoredFiles:
    """The files that came with an assignment."""
    return stored(session, (await assignment_row(session, assignment)).content)


def assignment_state(row: AssignmentRow, standing: StandingRow | None, now: int, zone: str) -> str:
    """How an assignment stands for a student, or with none for who looks on: "3 days to submit"."""
    if standing is None:
        return deadlines.until(row.content.due, now, zone)
    if standing.released is not None:
        return _("graded")
    if standing.submission is not None:
        return _("handed in")
    return deadlines.sentence(standing.due, now, zone)
