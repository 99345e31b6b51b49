"""Ranks the students who need attention, and assesses a course again only after a change in it."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass
from typing import Final, NamedTuple

from lms_desktop.client.attendance.register import AttendanceSummary, load_recent_attendance
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.gradebook.book import GradebookLine
from lms_desktop.client.gradebook.loading import GradebookLoader
from lms_desktop.client.people.names import sort_name
from lms_desktop.client.session import Session
from lms_desktop.client.students.concerns import Concerns, find_concerns, first_recent_day
from lms_desktop.client.students.profile import UnreadableCourse, describe_attendance_error
from lms_desktop.client.students.taught import list_taught_courses, open_taught_gradebook
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.deadlines import MINUTE, end_of_minute, has_passed
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.people import list_people

MAX_AGE_MS: Final = 60 * MINUTE
"""How often a course is reassessed even if no data changes, because old work and lessons stop counting."""
_WORK_AREAS: Final = Changes.SUBMISSIONS | Changes.GRADES | Changes.ASSIGNMENTS
_SCHOOL_AREAS: Final = Changes.COURSES | Changes.PEOPLE | Changes.ERASED | Changes.SCHOOL
ATTENTION_CHANGES: Final = _WORK_AREAS | _SCHOOL_AREAS | Changes.ATTENDANCE
"""The changes that can affect the ranking."""


class CourseConcerns(NamedTuple):
    """A student's concerns in one course."""

    course: int
    title: str
    concerns: Concerns

    def describe(self) -> str:
        """Return the course's title and the reasons, in the user's language."""
        return _("{course}: {reasons}").format(course=self.title, reasons=self.concerns.describe())


class FlaggedStudent(NamedTuple):
    """A student who needs attention. The course with the weightiest concerns is first."""

    student: int
    name: str
    courses: tuple[CourseConcerns, ...]

    @property
    def weight(self) -> int:
        return sum(course.concerns.weight for course in self.courses)


@dataclass(frozen=True, slots=True)
class AttentionReport:
    """Who needs attention in the user's courses.

    Attributes:
        students: The students who need attention, the most serious cases first and then by name.
        unreadable: The courses in which some students may need attention without being listed.
        without_pass_mark: The courses that have totals but no pass mark, and in which the user can set one.
    """

    students: tuple[FlaggedStudent, ...]
    unreadable: tuple[UnreadableCourse, ...]
    without_pass_mark: tuple[CourseRow, ...]


class _CourseAssessor:
    """Keeps the concerns about one course's students, until one of the `pending` areas changes."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._loader: GradebookLoader | None = None
        self._attendance: dict[int, AttendanceSummary] = {}
        self._attendance_error = ""
        self._error = ""
        self._loaded_at = 0
        self.pending = ATTENTION_CHANGES
        self.lines: dict[int, GradebookLine] = {}
        self.concerns: dict[int, Concerns] = {}

    @property
    def expires_at(self) -> int:
        """When the passing of time alone can change the result, in Unix ms."""
        due_dates = self._loader.due_dates if self._loader else ()
        upcoming = [end_of_minute(due) for due in due_dates if not has_passed(due, self._loaded_at)]
        return min([*upcoming, self._loaded_at + MAX_AGE_MS])

    @property
    def lacks_pass_mark(self) -> bool:
        """Whether the course has totals, but no pass mark to compare them with."""
        has_totals = any(line.percent is not None for line in self.lines.values())
        return has_totals and self._loader is not None and self._loader.book.scheme.pass_mark is None

    @property
    def problems(self) -> list[str]:
        """Sentences that say what could not be read."""
        if self._error:
            return [self._error]
        problems = [self._attendance_error] if self._attendance_error else []
        if count := sum(line.unreadable for line in self.lines.values()):
            text = ngettext(
                "Some grades of {n} student cannot be opened.",
                "Some grades of {n} students cannot be opened.",
                count,
            )
            problems.append(text.format(n=count))
        return problems

    async def update(self, course: CourseRow, now: int) -> None:
        """Apply the pending changes. They stay pending if this fails or is cancelled."""
        changes = self.pending if self._loaded_at <= now < self.expires_at else ATTENTION_CHANGES
        if not changes:
            return
        self.pending = Changes.NOTHING
        try:
            await self._apply(course, changes, now)
        except CannotDecryptError as error:
            self._error = str(error)
            self._loader = None
            self._loaded_at = now
            self.lines = {}
            self.concerns = {}
        except BaseException:
            self.pending |= changes
            raise

    async def _apply(self, course: CourseRow, changes: Changes, now: int) -> None:
        if self._loader is None or changes & (Changes.ATTENDANCE | _SCHOOL_AREAS):
            await self._load_attendance(course, now)
            self._loaded_at = now
            self.lines = {}
        loader = await open_taught_gradebook(self._session, course)
        book = await loader.load_all()
        concerns = {}
        for line in book.lines:
            if self.lines.get(line.student) is line:  # The cache returns the same line if nothing changed.
                concerns[line.student] = self.concerns[line.student]
                continue
            attendance = self._attendance.get(line.student)
            concerns[line.student] = find_concerns(book, line, attendance, now=now, zone=self._session.zone)
            if len(concerns) % loader.batch_size == 0:
                await asyncio.sleep(0)  # a large course must not hold up the window
        self._loader = loader
        self._error = ""
        self.lines = {line.student: line for line in book.lines}
        self.concerns = concerns

    async def _load_attendance(self, course: CourseRow, now: int) -> None:
        first = first_recent_day(now, self._session.zone)
        try:
            self._attendance = await load_recent_attendance(self._session, course, first)
            self._attendance_error = ""
        except CannotDecryptError as error:
            self._attendance = {}
            self._attendance_error = describe_attendance_error(error)


class AttentionTracker:
    """Derives the `AttentionReport` of a signed-in user. Tell it about every change.

    It keeps decrypted grades in memory between updates, so call `clear` when the session locks.

    Attributes:
        report: The result of the latest `update`, or None.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._lock = asyncio.Lock()
        self._courses: list[CourseRow] = []
        self._inactive: frozenset[int] = frozenset()
        self._are_courses_stale = True
        self._assessors: dict[int, _CourseAssessor] = {}
        self.report: AttentionReport | None = None

    @property
    def expires_at(self) -> int | None:
        """When to update even without a change, in Unix ms. None if the user has no courses."""
        return min((assessor.expires_at for assessor in self._assessors.values()), default=None)

    def note_changes(self, changes: ChangeSet) -> None:
        """Remember what the next update has to reload."""
        if changes.areas & _SCHOOL_AREAS:
            self._are_courses_stale = True
        for course, assessor in self._assessors.items():
            assessor.pending |= changes.select(ATTENTION_CHANGES, course=course).areas

    def invalidate(self) -> None:
        """Make the next update reload everything. Call it when changes may have been missed."""
        self.note_changes(ChangeSet.unscoped(ATTENTION_CHANGES))

    def clear(self) -> None:
        """Forget everything that was decrypted. No update may be running."""
        self._are_courses_stale = True
        self._courses = []
        self._assessors = {}
        self.report = None

    async def update(self) -> AttentionReport:
        """Reload what has changed, a few students at a time, and return the report. It needs no quorum.

        Raises:
            ClientError: A query failed. Content that cannot be decrypted is listed in the report instead.
        """
        async with self._lock:
            if self._are_courses_stale:
                await self._load_courses()
            now = await self._session.now_ms()
            for course in self._courses:
                await self._assessors[course.course].update(course, now)
            self.report = self._build_report()
            return self.report

    async def _load_courses(self) -> None:
        self._are_courses_stale = False  # first, so that a change meanwhile sets it again
        try:
            courses = await list_taught_courses(self._session)
            people = await self._session.query(list_people) if courses else []
        except BaseException:
            self._are_courses_stale = True
            raise
        self._courses = courses
        self._inactive = frozenset(row.person for row in people if not row.active)
        self._assessors = {
            row.course: self._assessors.get(row.course) or _CourseAssessor(self._session) for row in courses
        }

    def _build_report(self) -> AttentionReport:
        flagged: dict[tuple[int, str], list[CourseConcerns]] = defaultdict(list)
        unreadable = []
        for course in self._courses:
            assessor = self._assessors[course.course]
            unreadable += [UnreadableCourse(course, reason) for reason in assessor.problems]
            for student, concerns in assessor.concerns.items():
                if concerns and student not in self._inactive:
                    name = assessor.lines[student].name
                    flagged[student, name].append(
                        CourseConcerns(course.course, course.content.title, concerns)
                    )
        students = [
            FlaggedStudent(student, name, tuple(sorted(courses, key=lambda course: -course.concerns.weight)))
            for (student, name), courses in flagged.items()
        ]
        students.sort(key=lambda entry: (-entry.weight, sort_name(entry.name), entry.student))
        without_pass_mark = tuple(
            row for row in self._courses if row.is_staff and self._assessors[row.course].lacks_pass_mark
        )
        return AttentionReport(tuple(students), tuple(unreadable), without_pass_mark)
