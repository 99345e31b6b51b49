"""Attendance until the last school day. Today's is left for the user to take."""

from collections.abc import Iterable, Mapping
from typing import Final

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.marking import blank_sheet, save_marks
from lms_desktop.client.attendance.register import load_register
from lms_desktop.demo.content.algorithms import HANDSHAKES, PAPER_TEST_DAY, QUIZ_DAY
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_date, school_time
from lms_desktop.school.attendance.attendance import Mark

_EXCEPTIONS: Final[Mapping[tuple[str, Mark], Iterable[int]]] = {
    ("emil", Mark.ABSENT): (-19, -12, -8, -4, -3, -2),
    ("emil", Mark.LATE): (-22, -15, -6),
    ("anders", Mark.ABSENT): (-6, -5, -1),
    ("sander", Mark.ABSENT): (-14, -6),
    ("jonas", Mark.LATE): (-24, -21, -17, -13, -10, -7, -4, -1),
    ("thea", Mark.LATE): (-16, -2),
    ("wei", Mark.ABSENT): (-23,),
    ("mia", Mark.LATE): (-18,),
    ("daniel", Mark.EXCUSED): (QUIZ_DAY - 1, QUIZ_DAY, QUIZ_DAY + 1),
    ("leila", Mark.EXCUSED): (PAPER_TEST_DAY,),
    ("oksana", Mark.EXCUSED): range(HANDSHAKES.due_day - 2, HANDSHAKES.due_day + 1),
}
"""The days on which a student has a mark other than present."""


def schedule(timeline: Timeline, classroom: Classroom, days: Iterable[int], clock: str) -> None:
    """Schedule taking a course's attendance at the time `clock` ("HH:MM") on these school days."""
    for day in days:
        timeline.at(school_time(day, clock), _take_attendance, classroom, day)


async def _take_attendance(classroom: Classroom, day: int) -> None:
    exceptions = {username: mark for (username, mark), days in _EXCEPTIONS.items() if day in days}
    marks = {
        student.person.number: exceptions.get(username, Mark.PRESENT)
        for username, student in classroom.students.items()
    }
    key = LessonKey(school_date(day))
    register = await load_register(classroom.instructor, course=classroom.course, first=key.day)
    await save_marks(classroom.instructor, register, blank_sheet(register, key).with_marks(marks))
