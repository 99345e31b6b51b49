"""What a student's app reports during a lesson, and the class list that staff build from it."""

import asyncio
import secrets
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.autosaves.latest_values import ReceivedValue, ValueWriter, put_value, read_values
from lms_desktop.client.autosaves.synced_autosaves import ValueSubject, encrypt_value, read_saved
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.school.courses.assignments import AssignmentRow, get_assignment
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.machines.machines import list_machine_identities
from lms_desktop.school.records import list_records
from lms_desktop.school.schema import Timestamp
from lms_desktop.school.submissions.submission_status import list_assignment_statuses
from lms_desktop.school.workspaces.workspaces import LoweredHand, WorkspaceCheckpoint
from lms_desktop.wire import Count

ABSENT_AFTER_MS: Final = 60_000
_PRESENCE_TTL_S: Final = 14 * 86_400
_HAND_TTL_S: Final = 2 * 3_600
_SKEW_MS: Final = 5_000
"""A hand's own time is believed unless it is this much later than its arrival, as after a wrong clock."""


class LessonPresence(ItemPlaintext):
    """The heartbeat with which a student's app tells staff that they are present, and how far they are.

    Attributes:
        saved_at: When the last replicated change was made, in Unix ms, or 0.
        unsynced: How many files are only on the student's computer.
        tests: (passed, total) of the last test run.
    """

    TYPE = "lesson-presence"

    machine: Count = 0
    is_present: bool = False
    has_started: bool = False
    saved_at: Timestamp = 0
    unsynced: Count = 0
    tests: tuple[Count, Count] | None = None


class RaisedHand(ItemPlaintext):
    """A request for help with a random ID, or 0 once withdrawn. The queue is ordered by time of arrival."""

    TYPE = "lesson-hand"

    request: Count


def course_subject(course: int) -> ValueSubject:
    """Return the subject of a hand that is about no assignment. IDs are hashes, so none has the course's."""
    return ValueSubject(course, course)


def _assignment_of(subject: AssignmentRow | ValueSubject) -> int:
    return 0 if subject.assignment == subject.course else subject.assignment


class HandReporter:
    """Reports a student's presence and raised hand, in an assignment or a `course_subject`, to their staff.

    `hand` is the ID of the student's open request for help, or 0.
    """

    def __init__(self, session: Session, subject: ValueSubject) -> None:
        self._session = session
        self.subject = subject
        self._last: LessonPresence | None = None
        self._counter = 0
        self._min_takeovers: dict[str, int] = {}  # by topic
        self._lock = asyncio.Lock()
        self.hand = 0

    async def report(self, *, is_present: bool = True) -> None:
        """Send a heartbeat, and learn whether staff have lowered the student's hand."""
        session = self._session
        student = self._session.person.number
        async with self._lock:
            if self._last is None or self.hand:
                hands = await _read_hands(session, self.subject, student)
                self.hand = hands[student][0] if hands else 0
            if self._last is None:
                saved = await read_saved(session, self.subject, LessonPresence, student)
                earlier = saved.values
                if not saved.unreadable:
                    self._note_earlier(LessonPresence.TYPE, [received for received, _presence in earlier])
                machine = (await session.link.hello()).machine or 0
                self._last = replace(earlier[0][1] if earlier else LessonPresence(), machine=machine)
            self._last = self._with_progress(replace(self._last, is_present=is_present))
            await self._put(self._last, _PRESENCE_TTL_S if _assignment_of(self.subject) else _HAND_TTL_S)

    def _with_progress(self, last: LessonPresence) -> LessonPresence:
        return last

    async def set_hand(self, is_raised: bool) -> None:
        """Join the end of the help queue, or leave it."""
        async with self._lock:
            request = secrets.randbits(52) + 1 if is_raised else 0
            await self._put(RaisedHand(request), _HAND_TTL_S)
            self.hand = request

    def _note_earlier(self, topic: str, earlier: Collection[ReceivedValue]) -> None:
        """Make the next value replace the student's earlier ones, even if their clock was ahead."""
        self._min_takeovers[topic] = max((each.value.takeover + 1 for each in earlier), default=0)

    async def _put(self, content: ItemPlaintext, ttl_s: int) -> None:
        session = self._session
        row = self.subject
        if content.TYPE not in self._min_takeovers:
            earlier = await read_values(
                session, content.TYPE, row.assignment, author=session.person.number, thorough=False
            )
            self._note_earlier(content.TYPE, earlier)
        self._counter += 1
        writer = ValueWriter(
            session=session,
            topic=content.TYPE,
            subject=row.assignment,
            ttl_s=ttl_s,
            takeover=max(await session.now_ms(), self._min_takeovers[content.TYPE]),
            counter=self._counter,
        )
        await put_value(session, await writer.sign(await encrypt_value(session, row, content)), wait_s=0)


class PresenceReporter(HandReporter):
    """Also reports the student's progress in an assignment."""

    def __init__(self, workspace: Workspace, typed: AnswerAutosave | None = None) -> None:
        super().__init__(workspace.session, ValueSubject(workspace.row.course, workspace.row.assignment))
        self._typed = typed
        self._workspace = workspace
        self.tests: tuple[int, int] | None = None

    def _with_progress(self, last: LessonPresence) -> LessonPresence:
        workspace = self._workspace
        typed_at = self._typed.synced_at if self._typed else 0
        saved_at = workspace.state.time if workspace.is_open and workspace.is_durable else last.saved_at
        return replace(
            last,
            has_started=last.has_started or workspace.is_open or typed_at > 0,
            saved_at=max(typed_at, saved_at),
            unsynced=len(workspace.unsynced),
            tests=self.tests or last.tests,
        )


async def _read_hands(
    session: Session, row: AssignmentRow | ValueSubject, student: int = 0
) -> dict[int, tuple[int, int]]:
    """Return (request, milliseconds waited) by student, the longest wait first.

    A hand comes down when staff lower it, when the work is submitted, and when its grade is released.
    """
    values = [
        value for value in (await read_saved(session, row, RaisedHand, student)).values if value[1].request
    ]
    if not values:
        return {}
    records = await load_records(
        session,
        LoweredHand,
        course=row.course,
        assignment=_assignment_of(row),
        student=student or None,
        skip_locked=True,
    )
    students = tuple(received.value.author for received, _hand in values)
    statuses = []
    if _assignment_of(row):
        statuses = await session.query(
            list_assignment_statuses, row.assignment, session.person.number, students=students
        )
    settled = {status.student: max(status.submitted or 0, status.released_at or 0) for status in statuses}
    now = await session.now_ms()
    values = [
        (received, hand)
        for received, hand in values
        if settled.get(received.value.author, 0)
        <= min(received.value.takeover, now - received.age_ms + _SKEW_MS)
    ]
    lowered = {(record.row.student, record.content.request) for record in records}
    return {
        received.value.author: (hand.request, received.age_ms)
        for received, hand in sorted(values, key=lambda value: -value[0].age_ms)
        if (received.value.author, hand.request) not in lowered
    }


@dataclass(frozen=True, slots=True)
class StudentActivity:
    """One student during a lesson. `queue_position` starts at 1, and is 0 unless their hand is raised."""

    student: int
    presence: LessonPresence
    computer: str
    queue_position: int
    request: int
    waited_ms: int


async def load_activity(
    session: Session, row: AssignmentRow | ValueSubject, students: Collection[int]
) -> dict[int, StudentActivity]:
    """Return what each of these students is doing, for their staff. It needs no quorum."""
    reports = dict.fromkeys(students, LessonPresence())
    for received, presence in (await read_saved(session, row, LessonPresence)).values:
        if received.value.author in reports:
            is_present = presence.is_present and received.age_ms < ABSENT_AFTER_MS
            reports[received.value.author] = replace(presence, is_present=is_present)
    for saved in await session.query(
        list_records, WorkspaceCheckpoint.TYPE, session.person.number, row.course, row.assignment
    ):
        if saved.student in reports and not reports[saved.student].has_started:
            reports[saved.student] = replace(
                reports[saved.student], has_started=True, saved_at=saved.timestamp
            )
    machines = tuple({presence.machine for presence in reports.values()} - {0})
    names = {entry.machine: entry.name for entry in await session.query(list_machine_identities, machines)}
    hands = await _read_hands(session, row)
    waiting = (student for student in hands if student in reports and reports[student].is_present)
    queue = {student: (position, *hands[student]) for position, student in enumerate(waiting, 1)}
    return {
        student: StudentActivity(
            student, presence, names.get(presence.machine, ""), *queue.get(student, (0, 0, 0))
        )
        for student, presence in reports.items()
    }


@dataclass(frozen=True, slots=True)
class HelpRequest:
    """A raised hand, and what it is about."""

    subject: ValueSubject
    activity: StudentActivity

    @property
    def assignment(self) -> int:
        """The ID of the assignment that it is about, or 0."""
        return _assignment_of(self.subject)


async def list_raised_hands(session: Session) -> list[HelpRequest]:
    """Return the raised hands in the courses that the user teaches, longest wait first."""
    values = await read_values(session, RaisedHand.TYPE, 0, thorough=False)
    if not values:
        return []
    taught = {course.course for course in await list_courses(session) if course.teaches}
    subjects = []
    for number in {received.value.subject for received in values}:
        if number in taught:
            subjects.append(course_subject(number))
        else:
            rows = await session.query(get_assignment, number)
            subjects += [ValueSubject(row.course, row.assignment) for row in rows if row.course in taught]
    waits = []
    for subject in subjects:
        if hands := await _read_hands(session, subject):
            members = await session.query(list_members, subject.course, tuple(hands))
            activity = await load_activity(session, subject, [member.person for member in members])
            waits += [HelpRequest(subject, each) for each in activity.values() if each.queue_position]
    return sorted(waits, key=lambda wait: -wait.activity.waited_ms)


async def lower_hand(
    session: Session, row: AssignmentRow | ValueSubject, activity: StudentActivity
) -> WriteResult:
    """Take a student out of the help queue, as their staff."""
    return await save_record(
        session,
        LoweredHand(activity.request),
        course=row.course,
        assignment=_assignment_of(row),
        student=activity.student,
    )
