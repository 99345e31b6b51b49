"""Loads what a student's page shows: how they are doing in each course in which the user teaches them."""

from dataclasses import dataclass

from lms_desktop.client.attendance.register import AttendanceSummary, load_attendance
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine
from lms_desktop.client.messages.threads import ThreadSummary, list_threads_with
from lms_desktop.client.session import Session
from lms_desktop.client.students.concerns import Concerns, MissingWork, find_concerns, list_missing_work
from lms_desktop.client.students.taught import list_taught_courses, open_taught_gradebook
from lms_desktop.i18n import _
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.gradebook import list_gradebook_students
from lms_desktop.school.people.people import PersonRow, get_person


@dataclass(frozen=True, slots=True)
class CourseStanding:
    """How a student is doing in one course.

    Attributes:
        book: The gradebook, without the cells of its lines.
        missing: The overdue work. Empty once the student has left or the course is archived.
        attendance: None if the user may not read it, or if there is an `attendance_error`.
        due_dates: See `GradebookLoader.due_dates`.
    """

    book: Gradebook
    line: GradebookLine
    missing: tuple[MissingWork, ...]
    attendance: AttendanceSummary | None
    attendance_error: str
    concerns: Concerns
    due_dates: frozenset[int]

    @property
    def is_current(self) -> bool:
        """Whether the student is still taking the course."""
        return not (self.line.former or self.book.course.archived)


@dataclass(frozen=True, slots=True)
class UnreadableCourse:
    """A course whose grades or attendance could not all be read, and a sentence that says why."""

    course: CourseRow
    reason: str


@dataclass(frozen=True, slots=True)
class StudentProfile:
    """A student as one member of staff sees them. It is empty for someone who has never taught them.

    Attributes:
        erased_at: When their data was last erased, in Unix ms, or 0.
        standings: Current courses first, and among them those with coursework.
    """

    person: PersonRow
    erased_at: int
    standings: tuple[CourseStanding, ...]
    unreadable: tuple[UnreadableCourse, ...]
    threads: tuple[ThreadSummary, ...]


async def load_student_profile(session: Session, student: int) -> StudentProfile:
    """Load a student's page, by person number. It needs no quorum.

    Raises:
        InvalidInputError: This computer does not have the person yet.
    """
    people = await session.query(get_person, student)
    if not people:
        raise InvalidInputError(
            _("This student is not on this computer yet."),
            hint=_("Wait for this computer to finish syncing."),
        )
    standings = []
    unreadable = []
    for course in await list_taught_courses(session, archived=True):
        if not await session.query(
            list_gradebook_students, course.course, session.person.number, student, True
        ):
            continue
        try:
            standings += await _load_standing(session, course, people[0])
        except CannotDecryptError as error:
            unreadable.append(UnreadableCourse(course, str(error)))
    standings.sort(key=lambda standing: (not standing.is_current, not standing.book.items))
    (erasure,) = await session.query(list_last_erasures, (student,))
    erased_at = erasure.timestamp if standings or unreadable else 0
    threads = await list_threads_with(session, student=student)
    return StudentProfile(people[0], erased_at, tuple(standings), tuple(unreadable), threads)


def describe_attendance_error(error: CannotDecryptError) -> str:
    """Say that a course's attendance cannot be read, and why."""
    return _("Attendance cannot be read. {reason}").format(reason=error)


async def _load_standing(session: Session, course: CourseRow, person: PersonRow) -> list[CourseStanding]:
    """Return how a student is doing in a course, as a list of one element.

    The list is empty if the user is a teaching assistant and the student has just left their group.
    """
    student = person.person
    loader = await open_taught_gradebook(session, course, student=student)
    book = loader.book
    attendance = None
    attendance_error = ""
    try:
        attendance = (await load_attendance(session, course=course.course)).get(student)
    except CannotDecryptError as error:
        attendance_error = describe_attendance_error(error)
    now = await session.now_ms()
    return [
        CourseStanding(
            book,
            line,
            () if line.former or course.archived else tuple(list_missing_work(book, line)),
            attendance,
            attendance_error,
            find_concerns(book, line, attendance, now=now, zone=session.zone)
            if person.active
            else Concerns(),
            frozenset(loader.due_dates),
        )
        for line in await loader.load_lines(book.lines)
    ]
