"""A course's gradebook for staff, and a student's own list of grades."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field

from msgspec.structs import asdict

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.file_requirements import find_missing_files
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.grading.grades import load_file_lists
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_grade
from lms_desktop.school.assignments import AssignmentRow, RequiredFile, list_assignments
from lms_desktop.school.grades import list_assignment_grades, list_student_grades
from lms_desktop.school.submission_status import (
    ProgressRow,
    SubmissionStatusRow,
    list_assignment_statuses,
    list_course_progress,
    list_student_statuses,
)
from lms_desktop.school.submissions import list_assignment_submissions


@dataclass(frozen=True, slots=True)
class GradebookCell:
    """A student's submission status and latest grade, draft or released, for one assignment."""

    status: SubmissionStatusRow
    content: GradeContent
    missing_files: tuple[RequiredFile, ...] = ()  # Required files that the submission lacks.

    @property
    def over_maximum(self) -> bool:
        """Whether the score exceeds the assignment's maximum points."""
        return (self.content.points or 0) > self.status.points


class GradebookLine(ProgressRow):
    """A student's gradebook row. Cells are in column order; totals include only released grades."""

    cells: tuple[GradebookCell, ...]
    total: int
    possible: int


GradeCacheKey = tuple[int, bytes]
"""(grade ID, ciphertext)"""
FileCheckKey = tuple[int, tuple[RequiredFile, ...]]
"""(submission ID, required files)"""


@dataclass(frozen=True, slots=True)
class Gradebook:
    """A course's grades, with caches that let the next `load_gradebook` skip decryption."""

    title: str
    columns: tuple[AssignmentRow, ...]
    lines: tuple[GradebookLine, ...]
    grade_cache: Mapping[GradeCacheKey, GradeContent] = field(repr=False)
    missing_files_cache: Mapping[FileCheckKey, tuple[RequiredFile, ...]] = field(repr=False)


class StudentGradeEntry(SubmissionStatusRow):
    """An assignment on the student's Grades page. `content` is empty until the grade is released."""

    content: GradeContent


async def load_gradebook(session: Session, *, course: int, previous: Gradebook | None = None) -> Gradebook:
    """Load a course's gradebook and decrypt it with the staff key.

    Args:
        previous: An earlier result, whose decrypted grades are reused.

    Raises:
        CannotDecryptError: The user lacks the course's keys.
    """
    title, viewer = (await get_course(session, course)).content.title, session.person.number
    student_allowances = await load_accommodations(session)
    columns = [row for row in await session.query(list_assignments, course) if not row.archived]
    cached = previous.grade_cache if previous is not None else {}
    decrypted: dict[GradeCacheKey, GradeContent] = {}
    statuses: dict[int, list[SubmissionStatusRow]] = {}
    # Query one assignment at a time: a single large query would block the node past the election timeout.
    for column in columns:
        rows = await session.query(list_assignment_grades, column.assignment)
        encrypted = {(row.grade, row.ciphertext): row for row in rows}
        decrypted |= {key: cached[key] for key in encrypted if key in cached}
        new = {key: row for key, row in encrypted.items() if key not in cached}
        results = await session.decryptor.decrypt_all_as_staff(list(new.values()), GradeContent)
        decrypted |= {
            key: result
            for key, result in zip(new, results, strict=True)
            if not isinstance(result, CannotDecryptError)
        }
        for status in await session.query(
            list_assignment_statuses, column.assignment, viewer, student_allowances
        ):
            statuses.setdefault(status.student, []).append(status)
    current_submissions = {status.submission for group in statuses.values() for status in group}
    missing_files = await _find_missing_files(
        session, columns, current_submissions, previous.missing_files_cache if previous is not None else {}
    )
    files = {submission: missing for (submission, _required), missing in missing_files.items()}
    grades = {grade: content for (grade, _ciphertext), content in decrypted.items()}
    lines = []
    for progress in await session.query(list_course_progress, course, viewer, student_allowances):
        own = statuses.get(progress.student, [])
        if len(own) < len(columns):
            continue  # Enrolled during the load; the change event triggers a reload.
        counted = [status for status in own if status.released is not None and not status.exempt]
        line = GradebookLine(
            **asdict(progress),
            cells=tuple(
                GradebookCell(
                    status,
                    grades.get(status.grade or 0, GradeContent()),
                    files.get(status.submission or 0, ()),
                )
                for status in own
            ),
            total=sum(grades.get(status.released or 0, GradeContent()).points or 0 for status in counted),
            possible=sum(status.points for status in counted),
        )
        lines.append(line)
    return Gradebook(title, tuple(columns), tuple(lines), decrypted, missing_files)


async def load_own_grades(session: Session) -> tuple[StudentGradeEntry, ...]:
    """Return all of the signed-in student's assignments with their released grades.

    Raises:
        CannotDecryptError: A grade cannot be decrypted.
    """
    viewer = session.person.number
    rows = await session.query(list_student_grades, viewer)
    released = {row.grade: decrypt_own_grade(session, row) for row in rows}
    statuses = await session.query(list_student_statuses, viewer, await load_accommodations(session))
    return tuple(
        StudentGradeEntry(**asdict(status), content=released.get(status.released or 0, GradeContent()))
        for status in statuses
    )


async def _find_missing_files(
    session: Session,
    assignments: Sequence[AssignmentRow],
    current_submissions: Set[int | None],
    cache: Mapping[FileCheckKey, tuple[RequiredFile, ...]],
) -> dict[FileCheckKey, tuple[RequiredFile, ...]]:
    """Return the required files that each current submission lacks."""
    missing: dict[FileCheckKey, tuple[RequiredFile, ...]] = {}
    for row in assignments:
        required = row.content.required_files
        if required:
            versions = await session.query(list_assignment_submissions, row.assignment, ())
            current = [version for version in versions if version.submission in current_submissions]
            new = [version for version in current if (version.submission, required) not in cache]
            for number, files in (await load_file_lists(session, new)).items():
                missing[number, required] = find_missing_files(required, files)
            missing |= {
                key: cache[key] for version in current if (key := (version.submission, required)) in cache
            }
    return missing
