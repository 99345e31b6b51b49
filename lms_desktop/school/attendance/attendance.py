"""Attendance: one record per lesson, for the course's instructors.

A mark is one student's attendance status. Each version of the record holds only the marks that one save
changed. `client.attendance.merging` combines the versions.

Every machine sees a record's size and whom it is about, so one record per absence would reveal who was
absent. A version therefore has a fixed-width entry for every student. The slot is derived from the lesson's
date and number, so two offline computers choose the same one. The merge needs every version, so nodes reject
saves beyond a limit instead of pruning old ones.

Teaching assistants cannot read a lesson, because it covers students outside their groups. An erased student's
marks are hidden but stay in the records, because rewriting those would need an instructor's keys.

See docs/design/grades.md#grading-together.
"""

from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec

from lms_desktop.i18n import N_
from lms_desktop.school.courses.memberships import OPEN, PERIODS_JSON_SQL, first_roster_time, gaps_between
from lms_desktop.school.deadlines import Absences
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import ErasureStamp
from lms_desktop.school.people.people import NAME_ORDER_SQL, Role
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import RecordContent, RecordPolicy, RecordRow, RecordSave, get_records
from lms_desktop.school.rules import CommandContext, require, select_int
from lms_desktop.school.schema import Database, Number, Numbers, Timestamp, length_range
from lms_desktop.wire import MAX_ARRAY_ITEMS, Record

MAX_LESSONS: Final = 10_000
MAX_LESSONS_PER_DAY: Final = 99
MAX_SAVES_PER_LESSON: Final = 200
SLOTS_PER_DAY: Final = MAX_LESSONS_PER_DAY + 1
"""The multiplier that packs a date and a lesson number into one integer, the slot of the lesson's record.

``slot = day.toordinal() * SLOTS_PER_DAY + lesson_number``.
"""
_LAST_DAY: Final = 3_652_059  # 31 December 9999
_IN_COURSE: Final = "course = ? AND type = ? AND assignment = 0 AND student = 0"


class Mark(IntEnum):
    """A student's attendance status at a lesson.

    Every value encodes to one byte, as None does, so the size of an encrypted record does not reveal the
    marks.
    """

    UNMARKED = 0
    PRESENT = 1
    LATE = 2
    ABSENT = 3
    EXCUSED = 4


class LessonAction(IntEnum):
    """The kind of change that one save makes to a lesson's attendance."""

    MARK = 1
    DELETE = 2
    UNDO_DELETE = 3


class StudentMark(Record):
    """A student's new mark, or None to leave it as it is."""

    student: Number
    mark: Mark | None


class LessonChange(RecordContent):
    """One save of a lesson's attendance.

    The record's size depends only on the class list and on earlier saves, so it reveals no student's status.

    Attributes:
        seen: The IDs of the earlier saves that the author had seen. For `UNDO_DELETE`, the deletion to undo.
        marks: For `MARK`, an entry for every student who was enrolled on that day.
        log_time: The cluster time when marking began, in Unix ms. With `erasure_stamp`, it tells whether
            the marks predate a student's erasure.
    """

    TYPE = "attendance"
    POLICY = RecordPolicy(
        N_("Attendance"), Changes.ATTENDANCE, versions=MAX_SAVES_PER_LESSON, max_slots=MAX_LESSONS
    )
    MERGED = True
    OUTLIVES_AUTHOR = True

    action: LessonAction
    seen: Numbers
    marks: Annotated[tuple[StudentMark, ...], length_range(0, MAX_ARRAY_ITEMS)] = ()
    log_time: Timestamp = 0
    erasure_stamp: ErasureStamp = 0

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Reject a save whose slot is not a valid day and lesson number, or whose lesson has too many saves.

        Beyond `MAX_SAVES_PER_LESSON`, the oldest save would be dropped, and its marks would be lost.
        """
        ordinal, number = divmod(command.slot, SLOTS_PER_DAY)
        require(command.assignment is None, Outcome.INVALID)
        require(number >= 1 and 1 <= ordinal <= _LAST_DAY, Outcome.INVALID)
        sql = f"SELECT count(*) FROM school_records WHERE {_IN_COURSE} AND slot = ?"
        saves = select_int(db, sql, (command.course, cls.TYPE, command.slot))
        require(saves < MAX_SAVES_PER_LESSON, Outcome.TOO_MANY_LESSON_SAVES)


@query
def list_lesson_changes(db: Database, course: int, first_slot: int, last_slot: int) -> list[RecordRow]:
    """Return every unerased version of the lessons in an inclusive range of slots, in log order."""
    sql = f"""
        SELECT item FROM school_records d WHERE {_IN_COURSE} AND slot BETWEEN ? AND ?
            AND (SELECT {is_live_sql("i")} FROM school_items i WHERE i.item = d.item)"""
    items = db.execute(sql, (course, LessonChange.TYPE, first_slot, last_slot))
    return get_records(db, tuple(item for (item,) in items))


class LessonSlotRow(Row):
    """The slot (day and lesson number) of a lesson with saved attendance, even if it was later deleted."""

    slot: int


@query
def list_last_lessons(db: Database, course: int, count: int) -> list[LessonSlotRow]:
    """Return up to `count` of a course's lessons, newest first."""
    sql = f"SELECT DISTINCT slot FROM school_records WHERE {_IN_COURSE} ORDER BY slot DESC LIMIT ?"
    return fetch_rows(LessonSlotRow, db.execute(sql, (course, LessonChange.TYPE, count)))


class AttendeeRow(Row):
    """A current or former student of a course. Times are in Unix ms.

    Attributes:
        left_at: None while they are enrolled.
        gaps: When they were not enrolled, in order. The first gap ends with their first enrolment.
        first_roster: The course's `first_roster_time`. It is 0 until dates can be corrected.
    """

    student: int
    name: str
    username: str
    left_at: int | None
    gaps: Absences
    first_roster: int = 0


@query
def list_attendees(db: Database, course: int) -> list[AttendeeRow]:
    """Return everyone who was ever enrolled in a course and is still a student, sorted by name."""
    sql = f"""
        SELECT e.student, p.name, p.username, {PERIODS_JSON_SQL} AS periods
        FROM school_enrolments e JOIN school_people p ON p.person = e.student
        WHERE e.course = ? AND p.role = {Role.STUDENT.value} ORDER BY {NAME_ORDER_SQL}"""

    def dates(row: dict[str, Any]) -> dict[str, Any]:
        gaps = list(gaps_between(msgspec.json.decode(row["periods"], type=Absences)))
        left_at = gaps.pop()[0] if gaps[-1][1] == OPEN else None
        first_roster = first_roster_time(db, course)
        return {"left_at": left_at, "gaps": tuple(gaps), "first_roster": first_roster}

    return fetch_rows(AttendeeRow, db.execute(sql, (course,)), dates)
