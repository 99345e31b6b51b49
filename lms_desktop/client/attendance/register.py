"""A course's lessons with their marks, and each student's totals. Only its instructors can read them."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date, timedelta
from fractions import Fraction
from itertools import groupby
from typing import Final, NamedTuple

from lms_desktop.assessment.totals import to_percent
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.merging import Lesson, LessonSave, merge_saves
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.attendance.attendance import (
    MAX_LESSONS_PER_DAY,
    AttendeeRow,
    LessonAction,
    LessonChange,
    Mark,
    list_attendees,
    list_last_lessons,
    list_lesson_changes,
)
from lms_desktop.school.audit.audit import LastErasureRow, list_last_erasures
from lms_desktop.school.courses.courses import CourseRow, get_course
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.records import RecordRow
from lms_desktop.school.report_cards.term_reports import AttendanceCounts
from lms_desktop.school.tentative import is_tentative

RECENT_LESSONS: Final = 10
COUNTED_MARKS: Final = (Mark.PRESENT, Mark.LATE, Mark.ABSENT, Mark.EXCUSED, None)
"""The kinds of mark that totals count. None stands for a lesson on which teachers' marks disagree."""
_ALWAYS: Final = ((date.min, date.max),)
_MARK_LABELS: Final = {
    Mark.UNMARKED: N_("Unmarked"),
    Mark.PRESENT: N_("Present"),
    Mark.LATE: N_("Late"),
    Mark.ABSENT: N_("Absent"),
    Mark.EXCUSED: N_("Excused"),
    None: N_("Unresolved"),
}


class LessonSaveLock(asyncio.Lock):
    """Held while changes to a lesson are being added to the outbox.

    A page that loads the register waits for this lock, so that it does not miss a save that is under way.
    """


def mark_label(mark: Mark | None) -> str:
    """Return the localised name of a mark, or of a disagreement (None)."""
    return _(_MARK_LABELS[mark])


@dataclass(frozen=True, slots=True)
class AttendanceSummary:
    """One student's marks at the lessons within their enrolment.

    Attributes:
        unresolved: The lessons on which teachers disagree. They count as no other mark.
        marks: Each lesson's mark, oldest first. None is an unresolved one.
    """

    present: int = 0
    late: int = 0
    absent: int = 0
    excused: int = 0
    unresolved: int = 0
    marks: tuple[tuple[LessonKey, Mark | None], ...] = ()

    @property
    def recent(self) -> tuple[tuple[LessonKey, Mark | None], ...]:
        """The last `RECENT_LESSONS` of `marks`."""
        return self.marks[-RECENT_LESSONS:]

    @property
    def marked(self) -> int:
        """The number of lessons with an agreed mark."""
        return self.present + self.late + self.absent + self.excused

    @property
    def counts(self) -> AttendanceCounts:
        """The agreed marks. Disputed ones are left out."""
        return AttendanceCounts(self.present, self.late, self.absent, self.excused)

    @property
    def rate(self) -> Fraction | None:
        """`AttendanceCounts.rate` of the agreed marks."""
        return self.counts.rate

    @property
    def percent(self) -> int | None:
        """`rate` in hundredths of a per cent."""
        return None if self.rate is None else to_percent(self.rate, 1)

    def by_week(self) -> dict[date, AttendanceCounts]:
        """Return the agreed marks of each week that has lessons, by its first lesson's day, oldest first."""
        weeks = {}
        for _week, group in groupby(self.marks, key=lambda pair: pair[0].day.isocalendar()[:2]):
            lessons = list(group)
            counts = Counter(mark for _key, mark in lessons)
            first_lesson, _mark = lessons[0]
            weeks[first_lesson.day] = AttendanceCounts(
                counts[Mark.PRESENT], counts[Mark.LATE], counts[Mark.ABSENT], counts[Mark.EXCUSED]
            )
        return weeks

    def count(self, mark: Mark | None) -> int:
        """Return the number of lessons in which the student has `mark`. None counts the disputed lessons."""
        totals = (self.present, self.late, self.absent, self.excused, self.unresolved)
        return totals[COUNTED_MARKS.index(mark)]


@dataclass(frozen=True, slots=True)
class Attendee:
    """A current or former student.

    Attributes:
        periods: The first and last day of each enrolment. The current one ends on `date.max`.
        whole_last_days: Those last days on which the student stayed until midnight, as in corrected dates.
    """

    student: int
    name: str
    username: str
    periods: tuple[tuple[date, date], ...]
    whole_last_days: frozenset[date] = frozenset()

    @property
    def has_left(self) -> bool:
        return self.periods[-1][1] != date.max

    def is_enrolled_on(self, day: date) -> bool:
        """Return whether the student was enrolled for any part of a day."""
        return any(first <= day <= last for first, last in self.periods)

    def is_listed_in(self, lesson: Lesson) -> bool:
        """Return whether the student appears on a lesson's class list.

        A student is listed while enrolled. On the day that they left, they are listed only if they have a
        mark.
        """
        day = lesson.key.day
        if lesson.mark_of(self.student) is Mark.UNMARKED and day not in self.whole_last_days:
            return any(first <= day < last for first, last in self.periods)
        return self.is_enrolled_on(day)


class StudentTotals(NamedTuple):
    """A student and their totals."""

    attendee: Attendee
    summary: AttendanceSummary


@dataclass(frozen=True, slots=True)
class Register:
    """A course's attendance, including the user's saves that wait in this computer's outbox.

    Attributes:
        attendees: Sorted by name.
        records: Every lesson that was ever saved, deleted ones included, oldest first.
        log_time: The cluster time when the register was loaded. The next `LessonChange` carries this time and
            `erasure_stamp`, so that readers can tell whether its marks predate a student's erasure.
        erasures: The latest erasure of each current or former student.
    """

    course: int
    attendees: Sequence[Attendee]
    records: Mapping[LessonKey, Lesson]
    log_time: int
    erasure_stamp: int
    erasures: Sequence[LastErasureRow]

    @property
    def lessons(self) -> list[Lesson]:
        """The lessons that exist, oldest first."""
        return [lesson for lesson in self.records.values() if lesson.exists]

    def lesson(self, key: LessonKey) -> Lesson:
        """Return the lesson with this key, or a lesson without marks if it was never saved."""
        return self.records.get(key) or merge_saves(key, ())

    def last_number(self, day: date) -> int:
        """Return the number of a day's last lesson, or 0 if it has none."""
        return max((lesson.key.number for lesson in self.lessons if lesson.key.day == day), default=0)

    def count_marks(self, lesson: Lesson) -> Counter[Mark | None]:
        """Count the students on a lesson's class list by `Lesson.mark_of`."""
        return Counter(lesson.mark_of(each.student) for each in self.attendees if each.is_listed_in(lesson))

    def student_totals(self) -> list[StudentTotals]:
        """Return the current students, and the former ones who have marks, by name."""
        summaries = self.summaries()
        totals = [StudentTotals(attendee, summaries[attendee.student]) for attendee in self.attendees]
        return [each for each in totals if each.summary.marks or not each.attendee.has_left]

    def summaries(self) -> dict[int, AttendanceSummary]:
        """Return the totals of every attendee, by student."""
        return _summarise_all(self.attendees, self.lessons)


def _summarise_all(attendees: Sequence[Attendee], lessons: Sequence[Lesson]) -> dict[int, AttendanceSummary]:
    return {attendee.student: _summarise(attendee, lessons) for attendee in attendees}


def _summarise(attendee: Attendee, lessons: Sequence[Lesson]) -> AttendanceSummary:
    student = attendee.student
    if attendee.periods != _ALWAYS:
        lessons = [lesson for lesson in lessons if attendee.is_enrolled_on(lesson.key.day)]
    marks = [
        (lesson.key, lesson.marks.get(student))
        for lesson in lessons
        if student in lesson.marks or student in lesson.disputes
    ]
    counts = Counter(mark for _key, mark in marks)
    return AttendanceSummary(
        present=counts[Mark.PRESENT],
        late=counts[Mark.LATE],
        absent=counts[Mark.ABSENT],
        excused=counts[Mark.EXCUSED],
        unresolved=counts[None],
        marks=tuple(marks),
    )


async def load_taught_course(session: Session, course: int) -> CourseRow:
    """Return a course. Raises `CannotDecryptError` unless the user is one of its instructors."""
    rows = await session.query(get_course, course, session.person.number)
    if not (rows and rows[0].is_staff):
        raise CannotDecryptError(
            _("Only this course's instructors can see its attendance."),
            hint=_("Ask another instructor in the course to give you access."),
        )
    return rows[0]


async def load_attendance(
    session: Session, *, course: int, first: date = date.min, last: date = date.max, as_of: int | None = None
) -> dict[int, AttendanceSummary]:
    """Return the totals of current and former students, by student. See `load_register`.

    The result is empty unless the user is an instructor of the course, and the school has attendance.

    Args:
        as_of: Leave out changes that were made after this cluster time, in Unix ms. Marks that an offline
            computer took earlier count, whenever they arrive.
    """
    rows = await session.query(get_course, course, session.person.number)
    if not (rows and rows[0].is_staff):
        return {}
    attendees, erased = await _load_attendees(session, course)
    return _summarise_all(attendees, await _load_lessons(session, course, first, last, erased, as_of))


async def load_recent_attendance(
    session: Session, course: CourseRow, first: date
) -> dict[int, AttendanceSummary]:
    """Return the current students' attendance in recent lessons, from day `first` at the earliest.

    This is a cheaper form of `load_attendance`. If every student has a mark in each of the last
    `RECENT_LESSONS` lessons, earlier lessons are not decrypted. Rely only on `AttendanceSummary.recent`,
    because the totals may be incomplete.
    """
    if not course.is_staff:
        return {}
    newest = await session.query(list_last_lessons, course.course, RECENT_LESSONS)
    start = max(first, LessonKey.from_slot(newest[-1].slot).day) if len(newest) == RECENT_LESSONS else first
    attendees, erased = await _load_attendees(session, course.course)
    current = [attendee for attendee in attendees if not attendee.has_left]
    lessons = await _load_lessons(session, course.course, start, date.max, erased)
    summaries = _summarise_all(current, lessons)
    if start == first or all(len(summary.recent) == RECENT_LESSONS for summary in summaries.values()):
        return summaries
    earlier = await _load_lessons(session, course.course, first, start - timedelta(days=1), erased)
    return _summarise_all(current, earlier + lessons)


async def load_register(
    session: Session, *, course: int, first: date = date.min, last: date = date.max
) -> Register:
    """Load the lessons from day `first` to day `last` inclusive, in the school's time zone.

    It needs no quorum. Only those lessons are decrypted, so a short range is cheap. Marks that were entered
    before their student's erasure are left out.

    Raises:
        CannotDecryptError: The user lacks the course's key, or a record is damaged or of an unknown format.
    """
    attendees, erased = await _load_attendees(session, course)
    records = {lesson.key: lesson for lesson in await _load_lessons(session, course, first, last, erased)}
    log_time = (await session.status()).timestamp_ms
    return Register(
        course, attendees, records, log_time, await session.erasure_stamp(), list(erased.values())
    )


async def _load_attendees(session: Session, course: int) -> tuple[list[Attendee], dict[int, LastErasureRow]]:
    """Return a course's students, and the latest erasure of each by student ID.

    Former students whose data has been erased are left out of the list.
    """
    rows = await session.query(list_attendees, course)
    erasures = await session.query(list_last_erasures, tuple(row.student for row in rows))
    erased = {erasure.person: erasure for erasure in erasures if erasure.timestamp}
    everyone = to_attendees(rows, session.zone)
    return [each for each in everyone if not (each.has_left and each.student in erased)], erased


async def _load_lessons(
    session: Session,
    course: int,
    first: date,
    last: date,
    erased: Mapping[int, LastErasureRow],
    as_of: int | None = None,
) -> list[Lesson]:
    """Return the lessons from day `first` to day `last`, oldest first. Deleted lessons have no marks."""
    slots = range(LessonKey(first).slot, LessonKey(last, MAX_LESSONS_PER_DAY).slot + 1)
    saves = await _load_saves(session, course, slots, erased, as_of)
    return [merge_saves(LessonKey.from_slot(slot), saves[slot]) for slot in sorted(saves)]


async def _load_saves(
    session: Session, course: int, slots: range, erased: Mapping[int, LastErasureRow], as_of: int | None
) -> dict[int, list[LessonSave]]:
    async with session.feature_state(LessonSaveLock):
        rows = await session.query(list_lesson_changes, course, slots[0], slots[-1]) if slots else []
    saves = defaultdict(list)
    for row, change in zip(rows, await decrypt_records(session, rows, LessonChange), strict=True):
        if isinstance(change, CannotDecryptError):
            raise change
        if as_of is None or row.timestamp <= as_of or _began_before(change, as_of):
            saves[row.slot].append(_to_save(row, change, erased))
    return saves


def _began_before(change: LessonChange, time_ms: int) -> bool:
    return change.action is LessonAction.MARK and change.log_time < time_ms


def _to_save(row: RecordRow, change: LessonChange, erased: Mapping[int, LastErasureRow]) -> LessonSave:
    marks = {entry.student: entry.mark for entry in change.marks if entry.mark is not None}
    for student, erasure in erased.items():
        if erasure.covers(change.log_time, change.erasure_stamp):
            marks.pop(student, None)
    return LessonSave(
        row.item, row.author_name, change.action, frozenset(change.seen), marks, is_tentative(row.position)
    )


def to_attendees(rows: Sequence[AttendeeRow], zone: str) -> list[Attendee]:
    """Convert all of a course's enrolments to days in a time zone.

    The students of the course's first day also belong to any earlier lesson, so that a paper register from
    before the school used the app can be entered.
    """
    first_day = min((_day(row.first_roster or row.gaps[0][1], zone) for row in rows), default=date.min)
    return [_attendee(row, first_day, zone) for row in rows]


def _attendee(row: AttendeeRow, first_day: date, zone: str) -> Attendee:
    starts = [_day(joined_at, zone) for _left_at, joined_at in row.gaps]
    departures = [left_at for left_at, _joined_at in row.gaps[1:]]
    if row.left_at is not None:
        departures.append(row.left_at)
    ends = [_day(left_at - 1, zone) for left_at in departures]
    whole = frozenset(day for day, left_at in zip(ends, departures, strict=True) if day < _day(left_at, zone))
    if row.left_at is None:
        ends.append(date.max)
    if starts[0] == first_day:
        starts[0] = date.min
    return Attendee(row.student, row.name, row.username, tuple(zip(starts, ends, strict=True)), whole)


def _day(time_ms: int, zone: str) -> date:
    return to_local(time_ms, zone).date()


async def school_today(session: Session) -> date:
    """Return the date in the school's time zone, by cluster time."""
    return _day(await session.now_ms(), session.zone)
