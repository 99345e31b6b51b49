"""A student's own list of grades."""

from msgspec.structs import asdict

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.scores import load_late_penalty, load_own_grade
from lms_desktop.school.grading.grades import list_student_grades
from lms_desktop.school.submissions.submission_status import (
    SubmissionStatusRow,
    list_student_statuses,
)


class StudentGradeEntry(SubmissionStatusRow):
    """An assignment on the student's Grades page. `content` is empty until the grade is released."""

    content: GradeContent
    late_penalty: int = 0

    @property
    def earned(self) -> int | None:
        """The hundredths of a point that count, after the late deduction."""
        return None if self.content.points is None else self.content.points - self.late_penalty


async def load_own_grades(session: Session) -> tuple[StudentGradeEntry, ...]:
    """Return all of the signed-in student's assignments with their released grades.

    Raises:
        CannotDecryptError: A grade cannot be decrypted.
    """
    viewer = session.person.number
    rows = {row.grade: row for row in await session.query(list_student_grades, viewer)}
    statuses = await session.query(list_student_statuses, viewer, await load_accommodations(session))
    entries = []
    for status in statuses:
        content, penalty = GradeContent(), 0
        if row := rows.get(status.released or 0):
            content = await load_own_grade(session, row, status)
            penalty = await load_late_penalty(session, row, status)
        if status.is_listed:
            entries.append(StudentGradeEntry(**asdict(status), content=content, late_penalty=penalty))
    return tuple(entries)
