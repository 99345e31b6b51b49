"""Takes attendance through the client API."""

from collections.abc import Mapping

from lms_desktop.client.attendance.marking import blank_sheet, save_marks
from lms_desktop.client.attendance.register import load_register
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.attendance.attendance import LessonKey, Mark


async def mark_lesson(
    session: Session, course: int, key: LessonKey, marks: Mapping[int, Mark]
) -> WriteResult:
    """Save marks by student, as an instructor who has just opened the lesson."""
    register = await load_register(session, course=course, first=key.day, last=key.day)
    return await save_marks(session, register, key, blank_sheet(register, key).with_marks(marks))
