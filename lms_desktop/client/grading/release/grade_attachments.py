"""Releases the records that accompany a grade: annotations, quiz results and the script of a test on paper.

Each has its own encryption key, so releasing the grade does not make it readable. Both a first release and
a regrade call `require_unchanged_scripts` before they send the grade, and `release_attachments` afterwards.
"""

from collections.abc import Sequence

from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.scripts.script_release import (
    ScriptRelease,
    release_scripts,
    require_current_scripts,
)
from lms_desktop.client.records import release_with_grades
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import AssignmentRow


async def require_unchanged_scripts(
    session: Session, assignment: AssignmentRow, rows: Sequence[GradingRow]
) -> None:
    """Check that each student's script is still the one in their row. Does nothing unless work is on paper.

    Raises:
        InvalidInputError: A script has changed since its row was loaded, or cannot be decrypted.
    """
    if assignment.content.kind.has_scripts:
        await require_current_scripts(session, assignment, [_script_release(row) for row in rows])


async def release_attachments(
    session: Session, assignment: AssignmentRow, rows: Sequence[GradingRow]
) -> None:
    """Release the scripts, annotations and quiz results that go with each row's `grade`."""
    if assignment.content.kind.has_scripts:
        await release_scripts(session, assignment, [_script_release(row) for row in rows])
    else:
        students = {row.student for row in rows}
        await release_with_grades(
            session, course=assignment.course, assignment=assignment.assignment, students=students
        )


def _script_release(row: GradingRow) -> ScriptRelease:
    return ScriptRelease(row.student, row.name, row.script, row.grade or 0)
