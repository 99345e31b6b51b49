"""Saves and deletes lessons. All of it works without a quorum."""

from collections.abc import Mapping
from typing import Annotated

from msgspec.structs import replace

from lms_desktop.client.attendance.merging import Lesson
from lms_desktop.client.attendance.register import QueuedLessonChange, Register, queued_prefix
from lms_desktop.client.queued_edits import remember_edit
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.attendance.attendance import LessonAction, LessonChange, LessonKey, Mark, StudentMark
from lms_desktop.school.records import record_label
from lms_desktop.school.schema import Numbers, Timestamp, length_range
from lms_desktop.wire import MAX_ARRAY_ITEMS, Count, Record


class MarkSheet(Record):
    """Marks that are not saved yet, and what the teacher had seen when they began. See `LessonChange`."""

    SINCE = 2

    seen: Numbers
    log_time: Timestamp
    erasure_stamp: Count
    marks: Annotated[tuple[StudentMark, ...], length_range(0, MAX_ARRAY_ITEMS)] = ()

    @property
    def changes(self) -> dict[int, Mark]:
        """The marks by student."""
        return {entry.student: entry.mark for entry in self.marks if entry.mark is not None}

    def with_marks(self, marks: Mapping[int, Mark]) -> "MarkSheet":
        """Return a copy with these marks added, by student."""
        changes = self.changes | dict(marks)
        return replace(self, marks=tuple(StudentMark(*change) for change in changes.items()))


def blank_sheet(register: Register, key: LessonKey) -> MarkSheet:
    """Begin to mark a lesson as it is in `register`."""
    return MarkSheet(register.lesson(key).versions, register.log_time, register.erasure_stamp)


async def save_marks(session: Session, register: Register, key: LessonKey, sheet: MarkSheet) -> WriteResult:
    """Save a sheet with one command, whose size does not depend on the marks. A new lesson is created.

    Marks of students who were not enrolled on that day would never count, and are not stored.

    Raises:
        FeatureUnavailableError: The school does not have attendance yet.
        CommandRejectedError: The user is not an instructor of the course, or it is archived.
    """
    changes = sheet.changes
    students = sorted(attendee.student for attendee in register.attendees if attendee.is_enrolled_on(key.day))
    marks = tuple(StudentMark(student, changes.get(student)) for student in students)
    change = LessonChange(LessonAction.MARK, sheet.seen, marks, sheet.log_time, sheet.erasure_stamp)
    return await _send(session, register.course, key, change)


async def delete_lesson(session: Session, *, course: int, lesson: Lesson) -> WriteResult:
    """Delete a lesson. It stays if a colleague marks it concurrently. Raises like `save_marks`."""
    return await _send(session, course, lesson.key, LessonChange(LessonAction.DELETE, lesson.versions))


async def undo_deletion(session: Session, *, course: int, key: LessonKey, deletion: int) -> WriteResult:
    """Restore a lesson, given the record ID that `delete_lesson` returned. Raises like `save_marks`."""
    return await _send(session, course, key, LessonChange(LessonAction.UNDO_DELETE, (deletion,)))


async def _send(session: Session, course: int, key: LessonKey, change: LessonChange) -> WriteResult:
    sent = await save_record(session, change, course=course, slot=key.slot, wait_s=0)
    queued = QueuedLessonChange(sent.record_id, key.slot, change)
    await remember_edit(session, f"{queued_prefix(course)}{sent.record_id}", sent, queued)
    item = await session.wait_for_outcome(sent.item, record_label(change.TYPE))
    return WriteResult(item, sent.record_id)
