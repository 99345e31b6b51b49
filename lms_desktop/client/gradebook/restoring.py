"""Previews what restoring the changes that a disaster recovery lost would do to grades."""

from collections.abc import Iterator, Mapping, Sequence

from lms_desktop.client.gradebook import changes
from lms_desktop.client.gradebook.loading import manual_mark
from lms_desktop.client.keys.encryption import GradeContent, OverrideContent
from lms_desktop.client.recovery.lost_changes import LostChange
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.courses.assignments import AssignmentArchive, AssignmentEdit
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.school.courses.overrides import Override
from lms_desktop.school.gradebook.gradebook import (
    MANUAL_GRADE_TYPES,
    CourseScheme,
    ManualColumn,
    ManualGrade,
    list_submission_times,
)
from lms_desktop.school.grading.grades import GradeCorrect, GradeDraft, GradeRelease, list_grades_by_id
from lms_desktop.school.records import RecordSave, RecordShare, get_records


async def preview_restore(session: Session, lost: Sequence[LostChange]) -> list[changes.GradeChange]:
    """Return the effect on existing gradebook columns if every restorable change succeeds."""
    affected = []
    for course in await session.query(list_courses, session.person.number):
        own = [change for change in lost if change.course == course.course and not change.manual_reason]
        if course.teaches and own and (edits := await _load_edits(session, own)):
            affected += await changes.preview_changes(session, course.course, *edits)
    return affected


async def _load_edits(session: Session, lost: Sequence[LostChange]) -> list[changes.Edit]:
    released: list[int] = []
    graded = []
    for change in lost:
        match change.command:
            case GradeRelease(grades=grades):
                released += (key.grade for key in grades)
            case RecordShare(keys=keys):
                released += (key.item for key in keys)
            case GradeDraft(submission=int(number)) | GradeCorrect(submission=int(number)):
                graded.append(number)
    times = {
        row.submission: row.submitted for row in await session.query(list_submission_times, tuple(graded))
    }
    edits = [
        changes.release_drafts(row.assignment, [row.student])
        for row in await session.query(list_grades_by_id, tuple(released))
    ] + [
        changes.release_drafts(row.slot, [row.student])
        for row in await session.query(get_records, tuple(released))
        if row.type in MANUAL_GRADE_TYPES
    ]
    for change in lost:
        edits += _edits(change, times, is_released=change.command_id.reference in released)
    return edits


def _edits(change: LostChange, times: Mapping[int, int], *, is_released: bool) -> Iterator[changes.Edit]:
    command = change.command
    content = change.plaintext
    match command:
        case AssignmentEdit():
            yield changes.set_assignment(command.assignment, command.content)
        case AssignmentArchive():
            yield changes.set_archived(command.assignment, command.archived)
        case Override() if isinstance(content, OverrideContent):
            yield changes.set_extension(command.assignment, [content.student], content.until)
            yield changes.set_exempt(command.assignment, [content.student], content.exempt)
        case GradeDraft() | GradeCorrect() if isinstance(content, GradeContent) and (
            is_released or command.content.student
        ):
            score = Score.of(content, content.scale, times.get(command.submission or 0))
            yield changes.set_scores(command.assignment, {command.student: score})
        case RecordSave() if isinstance(content, CourseScheme):
            yield changes.set_scheme(content.scheme)
        case RecordSave() if isinstance(content, ManualColumn):
            yield changes.set_maximum(command.slot, content.points, content.scale)
            yield changes.set_archived(command.slot, content.deleted)
        case RecordSave() if isinstance(content, ManualGrade) and (is_released or command.content.student):
            yield changes.set_mark(command.slot, command.address.student, manual_mark(content))
