"""Releases scripts, the scanned pages of tests on paper, to their students together with their grades.

A student gets the version of the script that the grader saw, the annotations on its pages and their quiz
results in one command. Nodes reject it if a colleague has meanwhile taken a page out of that version, or if
the grade was not released. So nothing about a misassigned page reaches the student, even from an offline
computer.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from lms_desktop.client.batch import BatchWrite
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.scripts.script_status import ScriptStatus
from lms_desktop.client.paper.annotations import page_positions
from lms_desktop.client.records import list_due_with_grades, load_records, prepare_shares
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.grading.annotations import AnnotationBatch, merge_batches
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.quizzes.quiz_records import QuizReview
from lms_desktop.school.records import RecordContent, RecordRow, list_records


class ScriptRelease(NamedTuple):
    """A student's script as the grader saw it, and the ID of the grade that must be released first."""

    student: int
    name: str
    script: ScriptStatus
    grade: int


async def require_current_scripts(
    session: Session, assignment: AssignmentRow, releases: Sequence[ScriptRelease]
) -> None:
    """Raise `InvalidInputError` if one of the scripts has changed since it was loaded, or is unreadable."""
    reader = session.person.number
    rows = await session.query(list_records, Script.TYPE, reader, assignment.course, assignment.assignment)
    current = {row.student: row.item for row in rows}
    for release in releases:
        if release.script.error:
            raise InvalidInputError(release.script.error, location=release.name)
        if current.get(release.student) != release.script.version:
            raise InvalidInputError(
                _("The script has just changed, so nothing was released."),
                location=release.name,
                hint=_("Close this window, check the script and release again."),
            )


async def prepare_script_releases(
    session: Session, assignment: AssignmentRow, releases: Sequence[ScriptRelease]
) -> list[BatchWrite]:
    """Return the commands that let students read their scripts, with the annotations and quiz results.

    They must follow the commands that release the grades.
    """
    students = {release.student for release in releases}
    due = await list_due_with_grades(
        session, course=assignment.course, assignment=assignment.assignment, students=students
    )
    writes = []
    for release in releases:
        script = release.script.row
        rows: list[RecordRow] = [] if script is None or script.is_released else [script]
        own = [(row, content) for row, content in due if row.student == release.student]
        rows += [row for row, content in own if _goes_with(content, release.script)]
        requires = (release.grade,) if script is None else (release.grade, script.item)
        label = _("Release of {name}'s script").format(name=release.name)
        shares = await prepare_shares(session, rows, requires)
        writes += [BatchWrite(share, label, release.name) for share in shares]
    return writes


def _goes_with(content: object, script: ScriptStatus) -> bool:
    if isinstance(content, AnnotationBatch):
        return content.script_page in page_positions(script.content)
    if isinstance(content, QuizReview):  # Until the quiz is scored again, it may have a classmate's answers.
        return content.script == script.digest
    return isinstance(content, RecordContent) and not isinstance(content, Script)


async def find_stray_annotations(
    session: Session, assignment: AssignmentRow, scripts: Mapping[int, ScriptStatus]
) -> set[int]:
    """Return the students who have annotations on a page that is no longer in their script."""
    if not assignment.content.kind.has_scripts:
        return set()
    batches: defaultdict[int, dict[int, AnnotationBatch]] = defaultdict(dict)
    for record in await load_records(
        session, AnnotationBatch, course=assignment.course, assignment=assignment.assignment, skip_locked=True
    ):
        batches[record.row.student][record.row.slot] = record.content
    students = set()
    for student, script in scripts.items():
        annotated = {annotation.script_page for annotation in merge_batches(batches[student])}
        if not annotated <= page_positions(script.content).keys():
            students.add(student)
    return students
