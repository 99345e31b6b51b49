"""Who may save attendance, its limits, and who is on a lesson's class list."""

from datetime import date, timedelta

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.merging import LessonSave, merge_saves
from lms_desktop.client.attendance.register import Register, to_attendees
from lms_desktop.school.attendance.attendance import (
    MAX_SAVES_PER_LESSON,
    LessonAction,
    LessonChange,
    Mark,
    list_attendees,
    list_lesson_changes,
)
from lms_desktop.school.courses.courses import CourseArchive, CourseEnrol, CourseUnenrol
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import RecordSave
from tests.school.world import DAY, ZONE, Classroom, fake_encrypted_item

SLOT = LessonKey(date(2026, 9, 7)).slot


def save(room: Classroom, slot: int = SLOT) -> RecordSave:
    return RecordSave(LessonChange.TYPE, room.course, None, None, slot, None, fake_encrypted_item())


def test_only_instructors_of_an_active_course_save_lessons(classroom: Classroom) -> None:
    world = classroom.world
    assistant = classroom.other_instructor
    world.add_group(classroom.instructor, classroom.course, [assistant], classroom.ann)
    for author in (assistant, classroom.ann):
        assert world.reject(author, save(classroom)) is Outcome.NOT_STAFF
    for slot in (1, SLOT - 1, 1 << 60):
        assert world.reject(classroom.instructor, save(classroom, slot)) is Outcome.INVALID
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert world.reject(classroom.instructor, save(classroom)) is Outcome.COURSE_ARCHIVED


def test_no_save_of_a_lesson_is_ever_pruned(classroom: Classroom) -> None:
    world = classroom.world
    items = [world.accept(classroom.instructor, save(classroom)) for _save in range(MAX_SAVES_PER_LESSON)]
    assert world.reject(classroom.instructor, save(classroom)) is Outcome.TOO_MANY_LESSON_SAVES
    assert [row.item for row in list_lesson_changes(world.db, classroom.course, SLOT, SLOT)] == items


def test_a_year_of_six_lessons_a_day_fits(classroom: Classroom) -> None:
    for day in range(200):
        for number in range(1, 7):
            key = LessonKey(date(2026, 9, 1) + timedelta(day), number)
            classroom.world.accept(classroom.instructor, save(classroom, key.slot))


def test_only_lessons_within_an_enrolment_list_and_count_a_student(classroom: Classroom) -> None:
    world = classroom.world
    start = to_local(world.now, ZONE).date()
    for command in (
        CourseEnrol(classroom.course, (classroom.outsider,)),
        CourseUnenrol(classroom.course, (classroom.ann, classroom.bo)),
        CourseEnrol(classroom.course, (classroom.ann,)),
    ):
        world.now += 2 * DAY
        world.accept(classroom.instructor, command)
    attendees = to_attendees(list_attendees(world.db, classroom.course), ZONE)
    days = range(-1, 8)
    keys = [LessonKey(start + timedelta(day)) for day in days]
    listed = {
        attendee.name: [
            day for day, key in zip(days, keys, strict=True) if attendee.is_listed_in(merge_saves(key, ()))
        ]
        for attendee in attendees
    }
    assert listed == {
        "Ann Lee": [-1, 0, 1, 2, 3, 6, 7],
        "Bo Chan": [-1, 0, 1, 2, 3],
        "Zoe Outside": [2, 3, 4, 5, 6, 7],
    }

    marks = {attendee.student: Mark.ABSENT for attendee in attendees}
    saves = [LessonSave(1, "", LessonAction.MARK, frozenset(), marks)]
    register = Register(classroom.course, attendees, {key: merge_saves(key, saves) for key in keys}, 0, 0, ())
    absences = {row.attendee.name: row.summary.absent for row in register.student_totals()}
    assert absences == {"Ann Lee": 8, "Bo Chan": 6, "Zoe Outside": 6}, "a mark on the day of leaving counts"
