"""Sends grades with the key of an instructor who has been deactivated."""

import pytest

from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.grading.grade_drafts import send_draft
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.people import people
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.gradebook import ManualColumn, ManualGrade
from tests.e2e.lab import Classroom
from tests.support.people.accounts import add_instructor


async def add_departed_colleague(room: Classroom, course: int, username: str = "tom") -> Session:
    """Return the session of a second instructor, which stays open although he has been deactivated."""
    colleague = await add_instructor(room.school, room.admin, username)
    colleague.on_access_ended = lambda _reason: None
    await set_staff(
        room.instructor, course=course, people=[room.instructor.person.number, colleague.person.number]
    )
    await people.set_active(room.admin, person=colleague.person.number, active=False)
    return colleague


async def hold_grade(departed: Session, row: GradingRow, points: int) -> None:
    with pytest.raises(CommandRejectedError):
        await send_draft(departed, row, GradeContent(points), row.grade, None)


async def hold_manual_grade(departed: Session, course: int, slot: int, student: int, points: int) -> None:
    (column,) = await load_records(departed, ManualColumn, course=course, slot=slot)
    grade = ManualGrade(points, scale=column.content.scale)
    with pytest.raises(CommandRejectedError):
        await save_record(departed, grade, course=course, student=student, slot=slot)
