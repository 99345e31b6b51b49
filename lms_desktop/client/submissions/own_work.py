"""The rows that a student's list of grades, submission history and course totals all start from."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.scores import load_submission_times
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.school.grading.grades import GradeRow, list_grades_by_id, list_student_grades
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_student_statuses
from lms_desktop.school.years import CourseScope


@dataclass(frozen=True, slots=True)
class OwnWork:
    """A student's work in the courses of one scope. A page loads it again whenever it reloads.

    Attributes:
        statuses: As the node reports them, so their lateness does not allow for granted time.
        grades: By ID. They include the released grade of every status.
        submission_times: See `load_submission_times`.
    """

    scope: CourseScope
    accommodations: Accommodations
    statuses: Sequence[SubmissionStatusRow]
    grades: Mapping[int, GradeRow]
    submission_times: Mapping[int, int]


async def load_own_work(session: Session, scope: CourseScope) -> OwnWork:
    """Load the signed-in student's statuses and released grades in `scope`, without decrypting the grades."""
    student = session.person.number
    accommodations, grades = await asyncio.gather(
        load_accommodations(session, scope), session.query(list_student_grades, student, scope=scope)
    )
    statuses, times = await asyncio.gather(
        session.query(list_student_statuses, student, accommodations, scope=scope),
        load_submission_times(session, grades),
    )
    released = {status.released for status in statuses if status.released}
    if just_released := released - {row.grade for row in grades}:
        newer = await session.query(list_grades_by_id, tuple(just_released))
        grades += newer
        times |= await load_submission_times(session, newer)
    return OwnWork(scope, accommodations, statuses, {row.grade: row for row in grades}, times)
