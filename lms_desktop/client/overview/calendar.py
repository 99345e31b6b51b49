"""Due dates across a user's courses, and their export as iCalendar (RFC 5545)."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.session import Session
from lms_desktop.client.statuses import open_grades
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.assignments import AssignmentRow, list_assignments, list_student_assignments
from lms_desktop.school.courses.courses import CourseRow, list_courses
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.school.deadlines import MINUTE, NO_DUE_DATE, DeadlineSource, effective_deadline
from lms_desktop.school.gradebook.gradebook import GradebookStudentRow, list_gradebook_students
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_student_statuses
from lms_desktop.school.years import CURRENT_COURSES


@dataclass(frozen=True, slots=True)
class CalendarEntry:
    """One due date of an assignment or quiz.

    Attributes:
        due: Unix time in ms. For a student, it includes their extension.
        is_done: The student has submitted or has a grade, and is not asked to resubmit.
        students: For staff, the names of the students whose extension ends then.
        status: A student's own status. None for staff.
    """

    course: CourseRow
    row: AssignmentRow
    due: int
    is_done: bool = False
    students: tuple[str, ...] = ()
    status: SubmissionStatusRow | None = None

    @property
    def note(self) -> str:
        """A label that says that this date is an extension, without naming any student, or else ""."""
        if count := len(self.students):
            return ngettext("Extension for {n} student", "Extension for {n} students", count).format(n=count)
        return _("Extended for you") if self.due != self.row.content.due else ""


async def load_calendar(session: Session) -> list[CalendarEntry]:
    """Return the due dates in the active courses that the user takes or teaches, in order of time.

    A student's entries omit the work that they are exempt from. Staff get a further entry for each extended
    date.
    """
    user_id = session.person.number
    accommodations = await load_accommodations(session, CURRENT_COURSES)
    statuses = await session.query(list_student_statuses, user_id, accommodations, scope=CURRENT_COURSES)
    own = {row.assignment: row for row in await open_grades(session, statuses, unsubmitted_only=True)}
    now = await session.now_ms()
    taken = await session.query(list_student_assignments, user_id, CURRENT_COURSES) if statuses else []
    entries: list[CalendarEntry] = []
    for course in await session.query(list_courses, user_id, scope=CURRENT_COURSES):
        if course.archived:
            continue
        if course.teaches:
            due_dates = _list_due_dates(course, await session.query(list_assignments, course.course))
            entries += await _with_extensions(session, due_dates, accommodations)
        elif course.is_student:
            entries += _for_student(_list_due_dates(course, taken), own, now)
    return sorted((entry for entry in entries if entry.due != NO_DUE_DATE), key=lambda entry: entry.due)


def _list_due_dates(course: CourseRow, assignments: Sequence[AssignmentRow]) -> list[CalendarEntry]:
    return [
        CalendarEntry(course, row, row.content.due)
        for row in assignments
        if row.course == course.course and not row.archived and row.content.due != NO_DUE_DATE
    ]


def _for_student(
    due_dates: Sequence[CalendarEntry], statuses: Mapping[int, SubmissionStatusRow], now: int
) -> Iterator[CalendarEntry]:
    for entry in due_dates:
        status = statuses.get(entry.row.assignment)
        if status is None or status.exempt or status.is_inactive:
            continue
        work = status.status_at(now)
        if not work.facts.dates.is_waived:
            yield replace(entry, due=status.due, is_done=work.is_done, status=status)


async def _with_extensions(
    session: Session, due_dates: Sequence[CalendarEntry], accommodations: Accommodations
) -> list[CalendarEntry]:
    """Follow each of one course's due dates with its extensions, for the students whom the user can see."""
    extensions: dict[int, dict[int, int]] = defaultdict(dict)  # by assignment, then by student
    for override in accommodations:
        if override.until is not None and not override.exempt:
            extensions[override.assignment][override.student] = override.until
    if not any(entry.row.assignment in extensions for entry in due_dates):
        return list(due_dates)
    students = await session.query(list_gradebook_students, due_dates[0].course.course, session.person.number)
    entries = []
    for entry in due_dates:
        entries.append(entry)
        entries += _list_extended_dates(entry, extensions[entry.row.assignment], students)
    return entries


def _list_extended_dates(
    entry: CalendarEntry, extensions: Mapping[int, int], students: Sequence[GradebookStudentRow]
) -> list[CalendarEntry]:
    names = defaultdict(list)
    for row in students:
        deadline = effective_deadline(entry.due, extensions.get(row.student))
        if deadline.reason is DeadlineSource.EXTENSION:
            names[deadline.due].append(row.name)
    return [replace(entry, due=due, students=tuple(extended)) for due, extended in names.items()]


def to_icalendar(entries: Sequence[CalendarEntry], cluster_id: bytes, now_ms: int) -> bytes:
    """Return an iCalendar file with one event per entry, in UTC. It names no students.

    An assignment keeps its UID, and SEQUENCE grows with `now_ms`, so that importing a later export moves the
    event instead of duplicating it.
    """
    import icalendar

    calendar = icalendar.Calendar()
    calendar.add("prodid", "-//LMS Desktop//Due dates//EN")
    calendar.add("version", "2.0")
    for entry in entries:
        event = icalendar.Event()
        suffix = f"-{entry.due}" if entry.students else ""
        event.add("uid", f"{cluster_id.hex()[:16]}-{entry.row.stable_id}{suffix}@lms-desktop")
        event.add("dtstamp", datetime.fromtimestamp(now_ms // 1000, UTC))
        event.add("sequence", now_ms // MINUTE)
        event.add("dtstart", datetime.fromtimestamp(entry.due // 1000, UTC))
        details = ", ".join(filter(None, (entry.course.content.title, entry.note)))
        event.add("summary", f"{entry.row.content.title} ({details})")
        event.add("transp", "TRANSPARENT")
        calendar.add_component(event)
    return bytes(calendar.to_ical())
