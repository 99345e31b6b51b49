"""A student's own list of grades."""

from msgspec.structs import asdict

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.scores import load_own_grade
from lms_desktop.school.grading.grades import list_student_grades
from lms_desktop.school.submissions.submission_status import (
    SubmissionStatusRow,
    list_student_statuses,
)


class StudentGradeEntry(SubmissionStatusRow):
    """An assignment on the student's Grades page. `content` is empty until the grade is released."""

    content: GradeContent


async def load_own_grades(session: Session) -> tuple[StudentGradeEntry, ...]:
    """Return all of the signed-in student's assignments with their released grades.

    Raises:
        CannotDecryptError: A grade cannot be decrypted.
    """
    viewer = session.person.number
    rows = {row.grade: row for row in await session.query(list_student_grades, viewer)}
    statuses = await session.query(list_student_statuses, viewer, await load_accommodations(session))
    released = {
        status.released: await load_own_grade(session, rows[status.released], status)
        for status in statuses
        if status.released in rows
    }
    return tuple(
        StudentGradeEntry(**asdict(status), content=released.get(status.released or 0, GradeContent()))
        for status in statuses
    )
