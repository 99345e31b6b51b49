"""Takes attendance through the client API."""

from collections.abc import Mapping

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.marking import blank_sheet, save_marks
from lms_desktop.client.attendance.register import load_register
from lms_desktop.client.courses.course import enrol
from lms_desktop.client.people.people import NewPerson, add_people, list_accounts
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.attendance.attendance import Mark

_FIRST_NAMES = ("Amara", "Bruno", "Chloé", "Dmitri", "Esther", "Farid", "Greta", "Hiroshi", "Inès", "Jonas")
_SURNAMES = ("Okonkwo", "Lindqvist", "Fernández-Villanueva")


async def mark_lesson(
    session: Session, course: int, key: LessonKey, marks: Mapping[int, Mark]
) -> WriteResult:
    """Save marks by student, as an instructor who has just opened the lesson."""
    register = await load_register(session, course=course, first=key.day, last=key.day)
    return await save_marks(session, register, blank_sheet(register, key).with_marks(marks))


async def enrol_class(admin: Session, course: int, count: int) -> None:
    """Create and enrol `count` students, who never sign in."""
    names = [f"{first} {last}" for last in _SURNAMES for first in _FIRST_NAMES][:count]
    new = [NewPerson(f"roll{number}", name) for number, name in enumerate(names)]
    await add_people(admin, people=new, on_progress=lambda done: None, should_stop=lambda: False)
    students = [row.person for row in await list_accounts(admin) if row.username.startswith("roll")]
    await enrol(admin, course=course, students=tuple(students))
