"""Grades in a table: a course's for its staff, one's own for a student."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field

from msgspec.structs import asdict

from lms_desktop.client.courses.asked import missing_from
from lms_desktop.client.courses.course import course_row
from lms_desktop.client.courses.overrides import allowances
from lms_desktop.client.errors import CannotOpen
from lms_desktop.client.grading.grading import files_of
from lms_desktop.client.sealed import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.work.work import own_grade
from lms_desktop.school.assignments import AskedFile, AssignmentRow
from lms_desktop.school.grades import GradeRow
from lms_desktop.school.standings import ProgressRow, StandingRow
from lms_desktop.school.submissions import SubmissionRow


@dataclass(frozen=True, slots=True)
class Cell:
    """One student's standing in one assignment, and what staff last wrote."""

    standing: StandingRow
    written: GradeContent
    lacking: tuple[AskedFile, ...] = ()  # what is asked for and was not handed in with the others

    @property
    def over_maximum(self) -> bool:
        """There are more points than possible."""
        return (self.written.points or 0) > self.standing.points


class GradebookLine(ProgressRow):
    """One student's line; the cells stand in the order of the columns; totals count released grades only."""

    cells: tuple[Cell, ...]
    total: int
    possible: int


Sealed = tuple[int, bytes]
"""A grade and its box."""
Asked = tuple[int, tuple[AskedFile, ...]]
"""A submission, and what is asked for."""


@dataclass(frozen=True, slots=True)
class Gradebook:
    """A course's grades; `opened` are those that need not be opened again for the next look at it, and
    `lacking` what was found to be, or not to be, in hand-ins."""

    title: str
    columns: tuple[AssignmentRow, ...]
    lines: tuple[GradebookLine, ...]
    opened: Mapping[Sealed, GradeContent] = field(repr=False)
    lacking: Mapping[Asked, tuple[AskedFile, ...]] = field(repr=False)


class MyLine(StandingRow):
    """One assignment on the student's own grades page; there are no points in `content` until released."""

    content: GradeContent


async def gradebook(session: Session, *, course: int, before: Gradebook | None = None) -> Gradebook:
    """The course's gradebook, opened with the staff key; of what was seen `before` only what is new.

    Raises CannotOpen.
    """
    title, me = (await course_row(session, course)).content.title, session.person.number
    known = await allowances(session)
    columns = [row for row in await session.query(AssignmentRow, "assignments", course) if not row.archived]
    seen = before.opened if before is not None else {}
    opened: dict[Sealed, GradeContent] = {}
    standings: dict[int, list[StandingRow]] = {}
    # One by one: asked for all at once, a node is silent for longer than others wait for their leader.
    for column in columns:
        rows = await session.query(GradeRow, "assignment_grades", column.assignment)
        sealed = {(row.grade, row.box): row for row in rows}
        opened |= {key: seen[key] for key in sealed if key in seen}
        new = {key: row for key, row in sealed.items() if key not in seen}
        found = await session.opener.open_all_as_staff(list(new.values()), GradeContent)
        opened |= {key: one for key, one in zip(new, found, strict=True) if not isinstance(one, CannotOpen)}
        for standing in await session.query(
            StandingRow, "assignment_standings", column.assignment, me, known
        ):
            standings.setdefault(standing.student, []).append(standing)
    counting = {one.submission for each in standings.values() for one in each}
    lacking = await _lacking(session, columns, counting, before.lacking if before is not None else {})
    files = {submission: found for (submission, _asked), found in lacking.items()}
    grades = {grade: content for (grade, _box), content in opened.items()}
    lines = []
    for progress in await session.query(ProgressRow, "course_progress", course, me, known):
        own = standings.get(progress.student, [])
        if len(own) < len(columns):
            continue  # enrolled just now: the change is told, and all is asked again
        counted = [one for one in own if one.released is not None and not one.excused]
        line = GradebookLine(
            **asdict(progress),
            cells=tuple(
                Cell(one, grades.get(one.grade or 0, GradeContent()), files.get(one.submission or 0, ()))
                for one in own
            ),
            total=sum(grades.get(one.released or 0, GradeContent()).points or 0 for one in counted),
            possible=sum(one.points for one in counted),
        )
        lines.append(line)
    return Gradebook(title, tuple(columns), tuple(lines), opened, lacking)


async def my_grades(session: Session) -> tuple[MyLine, ...]:
    """Every assignment of the signed-in student, with what has been released. Raises CannotOpen."""
    me = session.person.number
    rows = await session.query(GradeRow, "student_grades", me)
    released = {row.grade: own_grade(session, row) for row in rows}
    standings = await session.query(StandingRow, "student_standings", me, await allowances(session))
    return tuple(
        MyLine(**asdict(one), content=released.get(one.released or 0, GradeContent())) for one in standings
    )


async def _lacking(
    session: Session,
    assignments: Sequence[AssignmentRow],
    counting: Set[int | None],
    known: Mapping[Asked, tuple[AskedFile, ...]],
) -> dict[Asked, tuple[AskedFile, ...]]:
    """What the submissions that count lack, where something is asked for."""
    found: dict[Asked, tuple[AskedFile, ...]] = {}
    for row in assignments:
        asked = row.content.asked
        if asked:
            versions = await session.query(SubmissionRow, "assignment_submissions", row.assignment, ())
            here = [one for one in versions if one.submission in counting]
            new = [one for one in here if (one.submission, asked) not in known]
            for number, files in (await files_of(session, new)).items():
                found[number, asked] = missing_from(asked, files)
            found |= {key: known[key] for one in here if (key := (one.submission, asked)) in known}
    return found
