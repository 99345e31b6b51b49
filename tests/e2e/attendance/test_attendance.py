"""Attendance on real nodes."""

from datetime import timedelta
from fractions import Fraction

from lms_desktop.client.attendance.register import load_attendance, school_today
from lms_desktop.school.attendance.attendance import LessonKey, Mark
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.attendance import mark_lesson


@async_test
async def test_totals_count_marked_lessons_and_leave_out_excused_ones(classroom: Classroom) -> None:
    teacher = classroom.instructor
    mia, other = (student.person.number for student in classroom.students)
    today = await school_today(teacher)
    marks = [Mark.ABSENT, Mark.PRESENT, Mark.LATE, Mark.EXCUSED, Mark.UNMARKED]
    keys = [LessonKey(today - timedelta(days)) for days in range(len(marks))]
    for key, mark in zip(keys, marks, strict=True):
        await mark_lesson(teacher, classroom.course, key, {mia: mark})

    totals = await load_attendance(teacher, course=classroom.course)
    assert (totals[mia].marked, totals[mia].rate) == (4, Fraction(2, 3))
    assert totals[mia].recent[-2:] == ((keys[1], Mark.PRESENT), (keys[0], Mark.ABSENT))
    assert (totals[other].marked, totals[other].rate) == (0, None)

    ranged = await load_attendance(teacher, course=classroom.course, first=keys[2].day, last=keys[1].day)
    assert [mark for _key, mark in ranged[mia].recent] == [Mark.LATE, Mark.PRESENT]
