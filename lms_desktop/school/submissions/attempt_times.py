"""The times of submitted quiz attempts, from which apps work out their lateness."""

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.schema import Database, Numbers
from lms_desktop.school.submissions.submission_status import ADMITTED_SQL, SUBMITTED_SQL


class AttemptTimeRow(Row):
    """The timing of a quiz submission. If staff reopened the attempt, the original attempt is described.

    Attributes:
        first_submitted: The same as `submitted`, unless the attempt was reopened.
        granted_minutes: The minutes that staff added, or gave back for interruptions. The student's standing
            extra time is encrypted, and is not included.
    """

    course: int
    assignment: int
    student: int
    submission: int
    submitted: int
    quiz: QuizSettings
    started: int
    first_submitted: int
    granted_minutes: int


@query(remote=Remote("students", rows=Scope.OWN_WORK))
def list_attempt_times(
    db: Database, assignments: Numbers, students: Numbers, late_only: bool
) -> list[AttemptTimeRow]:
    """Return the timing of these students' submissions to these quizzes.

    With `late_only`, return only submissions made after the regular due date, regardless of extensions.
    """
    sql = f"""
        SELECT a.course, s.assignment, s.student, s.submission, {SUBMITTED_SQL} AS submitted,
            f.quiz, f.started, f.added_minutes + f.refunded_minutes AS granted_minutes,
            coalesce(
                (SELECT {SUBMITTED_SQL} FROM school_submissions s
                    WHERE t.reopenings AND s.submission = f.submission),
                {SUBMITTED_SQL}) AS first_submitted
        FROM school_attempts t
        CROSS JOIN school_submissions s
            ON s.assignment = t.assignment AND s.student = t.student AND s.attempt = t.attempt
            AND {ADMITTED_SQL}
        JOIN school_attempts f
            ON f.assignment = t.assignment AND f.student = t.student AND f.number = t.number
            AND f.reopenings = 0
        JOIN school_assignments a ON a.assignment = t.assignment
        JOIN school_revisions r ON r.revision = a.revision
        WHERE t.assignment IN {id_list_sql(assignments)} AND t.student IN {id_list_sql(students)}
            AND (NOT ? OR submitted > r.due)
        ORDER BY s.position"""
    return fetch_rows(AttemptTimeRow, db.execute(sql, (late_only,)))
