"""A student's own list of grades."""

from collections.abc import Sequence

from msgspec.structs import asdict

from lms_desktop.client.courses.granted_time import excuse_granted_time
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.points import format_grade, format_points
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.statuses import classify_grades, grade_result
from lms_desktop.client.submissions.own_work import OwnWork, load_own_work
from lms_desktop.client.submissions.scores import OwnGrade, count_own_grades, load_submission_times
from lms_desktop.client.submissions.status_labels import work_badge
from lms_desktop.client.submissions.student_assignment import (
    ReleasedGrade,
)
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.school.grading.grades import list_student_grades
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.school.submissions.work_status import GradeResult, WorkFacts, WorkState
from lms_desktop.school.years import ALL_COURSES, CourseScope


class StudentGradeEntry(SubmissionStatusRow, kw_only=True):
    """An assignment on the student's My work page. `content` is empty until the grade is released."""

    content: GradeContent
    late_penalty: int = 0
    result: GradeResult = GradeResult.NONE

    def facts(self, now: int) -> WorkFacts:
        return super().facts(now)._replace(released=self.result)

    @property
    def earned(self) -> int | None:
        """The hundredths of a point that count, after the late deduction."""
        return None if self.content.points is None else self.content.points - self.late_penalty


async def load_own_grades(
    session: Session, scope: CourseScope = ALL_COURSES
) -> tuple[StudentGradeEntry, ...]:
    """Return the signed-in student's assignments in `scope`. See `open_own_grades`."""
    return await open_own_grades(session, await load_own_work(session, scope))


async def open_own_grades(session: Session, work: OwnWork) -> tuple[StudentGradeEntry, ...]:
    """Return a student's assignments with their released grades.

    Raises:
        CannotDecryptError: A grade cannot be decrypted.
    """
    statuses = await excuse_granted_time(session, work.statuses)
    graded = [(work.grades[status.released], status) for status in statuses if status.released]
    counted = await count_own_grades(session, graded, work.submission_times)
    grades = {status.assignment: grade for (_row, status), grade in zip(graded, counted, strict=True)}
    # A grade that awaits the student's new keys has an explanation as its feedback, but is not feedback.
    unscored = [row for row, status in graded if grades[status.assignment].content.points is None]
    results = await classify_grades(session, unscored)
    entries = []
    for status in statuses:
        content, penalty = grades.get(status.assignment, OwnGrade(GradeContent()))
        if status.is_listed:
            result = results.get(status.released or 0, grade_result(content))
            entries.append(
                StudentGradeEntry(**asdict(status), content=content, late_penalty=penalty, result=result)
            )
    return tuple(entries)


def status_badge(entry: StudentGradeEntry) -> tuple[str, str]:
    """Return the label and colour tone for an assignment's status."""
    if entry.has_unread_grade:
        return _("New"), "accent"
    return work_badge(entry, now_ms())


def format_score(entry: StudentGradeEntry) -> str:
    """Format the points that count for a list, as in "7 / 10 (late)"."""
    return _format_own_grade(entry, OwnGrade(entry.content, entry.late_penalty))


def _format_own_grade(status: SubmissionStatusRow, grade: OwnGrade) -> str:
    points = grade.content.points
    if status.grading is GradingType.UNGRADED:
        return _("Ungraded")
    if status.grading is GradingType.COMPLETION and points is not None and not grade.late_penalty:
        return format_grade(points, status.grading)
    earned = None if points is None else points - grade.late_penalty
    score = f"{format_points(earned)} / {format_points(status.points)}"
    return _("{grade} (late)").format(grade=score) if grade.late_penalty else score


async def load_scores(
    session: Session, course_id: int, statuses: Sequence[SubmissionStatusRow]
) -> dict[int, str]:
    """Return `format_score` of the student's graded work among one course's `statuses`, by assignment ID.

    The result is empty if a late deduction cannot be calculated. My work explains why.
    """
    now = now_ms()
    graded = {row.released: row for row in statuses if row.status_at(now).state is WorkState.GRADED}
    if not graded:
        return {}
    rows = await session.query(
        list_student_grades, session.person.number, scope=CourseScope(course=course_id)
    )
    pairs = [(row, graded[row.grade]) for row in rows if row.grade in graded]
    try:
        grades = await count_own_grades(session, pairs, await load_submission_times(session, rows))
    except CannotDecryptError:
        return {}
    return {
        status.assignment: _format_own_grade(status, grade)
        for (_row, status), grade in zip(pairs, grades, strict=True)
    }


def format_released_grade(grade: ReleasedGrade) -> str:
    """Format a grade before any late deduction, as in "7 of 10" or "Complete"."""
    if not grade.is_readable:
        return _("Not available yet")
    if grade.content.points is None or grade.grading is not GradingType.POINTS:
        return format_grade(grade.content.points, grade.grading)
    return _("{points} of {maximum}").format(
        points=format_points(grade.content.points), maximum=format_points(grade.max_points)
    )


def describe_graded_version(grade: ReleasedGrade) -> str:
    """Say that a grade is not for the student's current submission, or return ""."""
    return _("This grade is for an earlier version of your work.") if grade.is_for_earlier_version else ""


def describe_late_deduction(grade: ReleasedGrade) -> str:
    """Say what a grade counts as after its late deduction, or return "" if it has none."""
    if not (grade.content.points and grade.late_penalty):
        return ""
    return _("{points} of {maximum} after the late deduction").format(
        points=format_points(grade.content.points - grade.late_penalty),
        maximum=format_points(grade.max_points),
    )
