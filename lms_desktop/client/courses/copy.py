"""A course copied to a new term: the same materials, the assignments at later due times, the comment bank.

Nobody is enrolled in the copy, and whoever makes it teaches it. Materials and assignments name the same
files, so that nothing is uploaded. Due times move by whole days on the clock of the zone that they were meant
in, over changes of summer time too.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, Write, send_all
from lms_desktop.client.courses.course import course_row
from lms_desktop.client.courses.materials import things
from lms_desktop.client.errors import CannotOpen
from lms_desktop.client.sealed import COMMENT, BankComment, Reader, new_generation, seal_item
from lms_desktop.client.session import LanePlace, Session
from lms_desktop.school import deadlines, limits
from lms_desktop.school.assignments import Assignment, AssignmentPublish, AssignmentRow
from lms_desktop.school.courses import Course, CourseCreate
from lms_desktop.school.grades import CommentKeep, CommentRow
from lms_desktop.school.materials import Material, MaterialPublish, MaterialRow, Solutions
from lms_desktop.school.schema import Command
from lms_desktop.school.school import SchoolRow
from lms_desktop.school.sections import Section, SectionPublish, SectionRow
from lms_desktop.translation import _


@dataclass(frozen=True, slots=True)
class CopiedAssignment:
    """An assignment as it will be; `moved` where the clocks skip its time on the new day."""

    content: Assignment
    was_due_ms: int
    moved: bool
    number: int
    """Of the one that is copied."""


@dataclass(frozen=True, slots=True)
class CopyPreview:
    """What a copy will hold, without what is archived; `unopened` comments of the bank stay behind."""

    content: Course
    contents: tuple[Material | Section, ...]
    assignments: tuple[CopiedAssignment, ...]
    comments: tuple[BankComment, ...]
    unopened: int

    @property
    def materials(self) -> tuple[Material, ...]:
        """The materials without the headings among them."""
        return tuple(one for one in self.contents if isinstance(one, Material))


def shift(due_ms: int, days: int, zone: str) -> tuple[int, bool]:
    """A due time so many days on, at the same time by the clock of the zone, in UTC ms.

    A time that the clocks skip on that day is as much later as they go forward; the second value says so.
    """
    then = deadlines.local(due_ms, zone).replace(tzinfo=None) + timedelta(days=days)
    moved = int(then.replace(tzinfo=deadlines.zone(zone)).timestamp()) * 1000
    return moved, deadlines.local(moved, zone).replace(tzinfo=None) != then


async def preview(session: Session, *, course: int, days: int) -> CopyPreview:
    """What copying a course would make, its due times `days` later. Raises BadInput."""
    row = await course_row(session, course)
    materials = await session.query(MaterialRow, "materials", course, session.person.number)
    sections = await session.query(SectionRow, "sections", course)
    kept = await session.query(CommentRow, "bank", course)
    opened = await session.opener.open_all_as_staff(kept, BankComment)
    comments = tuple(each for each in opened if not isinstance(each, CannotOpen))
    copied = []
    for one in await session.query(AssignmentRow, "assignments", course):
        if not one.archived:
            due, moved = shift(one.content.due, days, one.content.zone)
            copied.append(
                CopiedAssignment(replace(one.content, due=due), one.content.due, moved, one.assignment)
            )
    return CopyPreview(
        row.content,
        tuple(one.content for one in things([one for one in materials if not one.archived], sections)),
        tuple(copied),
        comments,
        len(opened) - len(comments),
    )


async def copy_course(
    session: Session, *, plan: CopyPreview, content: Course, comments: bool = True
) -> tuple[int, BatchResult]:
    """Make the course that a preview shows: all is handed over at once. Returns its number and what became of
    each write. Raises BadInput, NodeUnreachable."""
    recovery = Reader(1, (await session.query(SchoolRow, "school"))[0].recovery)
    mine = Reader(session.person.key, session.keys.sealing.public)
    label = _("Copy of “{title}”").format(title=plan.content.title)
    made: list[LanePlace] = []
    staff: list[Reader] = []
    copies: dict[int, int] = {}  # of assignments, by the number of what was copied

    def create(place: LanePlace) -> Command:
        generation = new_generation(
            session.cluster_id, place.reference, 1, {session.person.number: mine}, recovery
        )
        made.append(place)
        staff.append(Reader(1, generation.public))
        return CourseCreate(content, generation)

    def keep(comment: BankComment) -> Write:
        def at(place: LanePlace) -> Command:
            course = made[0].reference
            return CommentKeep(
                course,
                None,
                seal_item(comment, place.context(COMMENT, course, 0), staff=staff[0], student=None),
            )

        return Write(at, label, _("a comment"))

    def put(one: Material | Section) -> Write:
        def at(_place: LanePlace) -> Command:
            course = made[0].reference
            if isinstance(one, Section):
                return SectionPublish(course, one)
            copied = None if one.solutions is None else copies.get(one.solutions.assignment)
            solutions = None if copied is None else Solutions(copied)
            return MaterialPublish(course, replace(one, solutions=solutions))

        return Write(at, label, one.title)

    def assignment(one: CopiedAssignment) -> Write:
        def at(place: LanePlace) -> Command:
            copies[one.number] = place.reference
            return AssignmentPublish(made[0].reference, one.content)

        return Write(at, label, one.content.title)

    writes: Sequence[Write] = [
        Write(create, label, content.title),
        *(assignment(one) for one in plan.assignments),
        *(put(one) for one in plan.contents),  # after the assignments whose solutions are among them
        *(keep(fields) for fields in (plan.comments[: limits.COMMENTS] if comments else ())),
    ]
    batch = await send_all(session, writes)
    return made[0].reference, batch
