"""Releases the records that accompany a grade: annotations, quiz results and the script of a test on paper.

Each has its own encryption key, so releasing the grade does not make it readable. Each student's
records follow the grade in a command that nodes reject unless the grade was released. A release that waits on
an offline computer, and is rejected later, therefore reveals nothing.
"""

from collections.abc import Sequence

from lms_desktop.client.batch import BatchWrite
from lms_desktop.client.errors import UpdateRequiredError
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.scripts.script_release import (
    ScriptRelease,
    prepare_script_releases,
    require_current_scripts,
)
from lms_desktop.client.records import list_due_with_grades, prepare_shares
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.records import RecordContent


async def require_unchanged_scripts(
    session: Session, assignment: AssignmentRow, rows: Sequence[GradingRow]
) -> None:
    """Check that each student's script is still the one in their row. Does nothing unless work is on paper.

    Raises:
        InvalidInputError: A script has changed since its row was loaded, or cannot be decrypted.
    """
    if assignment.content.kind.has_scripts:
        await require_current_scripts(session, assignment, [_script_release(row) for row in rows])


async def prepare_attachments(
    session: Session, assignment: AssignmentRow, rows: Sequence[GradingRow]
) -> list[BatchWrite]:
    """Return the commands that release the scripts, annotations and quiz results of each row's `grade`.

    Records that the user cannot decrypt are left out.
    """
    if assignment.content.kind.has_scripts:
        return await prepare_script_releases(session, assignment, [_script_release(row) for row in rows])
    students = {row.student for row in rows}
    due = await list_due_with_grades(
        session, course=assignment.course, assignment=assignment.assignment, students=students
    )
    readable = [record for record, content in due if isinstance(content, RecordContent | UpdateRequiredError)]
    writes = []
    for row in rows:
        own = [record for record in readable if record.student == row.student]
        label = _("Release of feedback for {name}").format(name=row.name)
        shares = await prepare_shares(session, own, requires=(row.grade or 0,))
        writes += [BatchWrite(share, label, row.name) for share in shares]
    return writes


def _script_release(row: GradingRow) -> ScriptRelease:
    return ScriptRelease(row.student, row.name, row.script, row.grade or 0)
