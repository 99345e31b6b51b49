"""Who is in the lesson, who waits for help, and how far each student is in one assignment."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.attendance.signed_in import list_signed_in
from lms_desktop.client.autosaves.latest_values import read_replicas
from lms_desktop.client.courses.groups import CourseGroups
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.lessons.answers import STRAGGLER_S
from lms_desktop.client.lessons.steps import ITEM_LIFETIME_MS
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.client.workspaces.presence import (
    HelpRequest,
    LessonPresence,
    StudentActivity,
    list_raised_hands,
    load_activity,
)
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.attendance.lesson_end import list_course_lesson_ends
from lms_desktop.school.courses.assignments import AssignmentRow, list_assignments
from lms_desktop.school.courses.courses import CourseRow, MemberRow, list_members
from lms_desktop.school.lessons import ANSWER_TOPIC, answer_slot, list_recent_polls
from lms_desktop.school.submissions.work_status import WorkState

MAX_LESSON_POLLS: Final = 60
"""How many earlier polls are read to find who is here."""


@dataclass(frozen=True, slots=True)
class ClassState:
    """What the students' apps report. None of it is in the log, so it has to be polled.

    Attributes:
        activity: By student, in the assignment that the teacher follows.
        hands: About the course or any of its assignments, the longest wait first.
    """

    signed_in: frozenset[int]
    activity: Mapping[int, StudentActivity]
    hands: Sequence[HelpRequest]

    def is_here(self, student: int) -> bool:
        """Return whether the student's app is open. Laptops report that only for an assignment."""
        is_working = student in self.activity and self.activity[student].presence.is_present
        is_waiting = any(hand.activity.student == student for hand in self.hands)
        return student in self.signed_in or is_working or is_waiting


async def load_class_state(session: Session, course: int, work: GradingList | None) -> ClassState:
    """Read the reports of a course's students, with their progress in `work`. It needs no quorum."""

    async def load_progress() -> dict[int, StudentActivity]:
        if work is None:
            return {}
        students = [row.student for row in work.rows if row.is_listed and not row.is_inactive]
        return await load_activity(session, work.row, students)

    signed_in, activity, hands = await asyncio.gather(
        list_signed_in(session), load_progress(), list_raised_hands(session)
    )
    return ClassState(
        frozenset(signed_in), activity, [hand for hand in hands if hand.subject.course == course]
    )


class LessonAttendance:
    """The students who have answered a poll in this lesson, perhaps on a phone, which reports nothing else.

    A lesson reaches back to the last End lesson, and at most `ITEM_LIFETIME_MS`.

    Attributes:
        since: When the lesson began at the earliest (Unix ms), as of the last `load`.
    """

    def __init__(self, session: Session, course_id: int) -> None:
        self._session = session
        self._course_id = course_id
        self._by_poll: dict[int, set[int]] = {}
        self._finished: set[int] = set()
        self.since = 0

    @property
    def students(self) -> set[int]:
        return set[int]().union(*self._by_poll.values())

    def add(self, poll_id: int, students: Iterable[int]) -> None:
        """Count the answers to the current poll, which the caller reads anyway."""
        self._by_poll.setdefault(poll_id, set()).update(students)

    async def load(self, current_poll_id: int) -> None:
        """Read who answered the lesson's other polls, each only once, and forget an ended lesson."""
        session = self._session
        ends = await session.query(list_course_lesson_ends, self._course_id)
        self.since = max([await session.now_ms() - ITEM_LIFETIME_MS, *(end.timestamp for end in ends)])
        rows = await session.query(list_recent_polls, self._course_id, MAX_LESSON_POLLS)
        poll_ids = {row.slot for row in rows if row.slot > self.since}  # An ID is the time of asking.
        self._by_poll = {each: students for each, students in self._by_poll.items() if each > self.since}
        self._finished &= poll_ids
        for poll_id in poll_ids - self._finished - {current_poll_id}:
            query = GetValues(ANSWER_TOPIC, poll_id, 0)
            values, is_complete = await read_replicas(session, query, thorough=False, straggler_s=STRAGGLER_S)
            slot = answer_slot(self._course_id)
            self.add(poll_id, (each.value.author for each in values if each.value.slot == slot))
            if is_complete:
                self._finished.add(poll_id)


async def list_taught_students(session: Session, course: CourseRow, groups: CourseGroups) -> list[MemberRow]:
    """Return a course's students by name. A teaching assistant gets only those of their `groups`."""
    own = {student for group in groups.groups for student in group.students}
    members = await session.query(list_members, course.course)
    return [member for member in members if not member.staff and (course.is_staff or member.person in own)]


async def list_followable_work(session: Session, course: int) -> list[AssignmentRow]:
    """Return the published assignments and quizzes whose progress students' apps report."""

    def is_reported(row: AssignmentRow) -> bool:
        return row.content.kind.has_workspaces if row.quiz is None else row.content.kind.has_attempts

    rows = await session.query(list_assignments, course)
    return [row for row in rows if is_reported(row) and not row.archived]


def progress_badge(row: GradingRow, presence: LessonPresence) -> tuple[str, str]:
    """Return the (text, tone) of a student's progress, such as "Started" or "Submitted"."""
    work = row.status_at(now_ms()).without_drafts()
    version = row.current_version
    if version is not None and version.is_collected:
        return _("Collected"), "success"
    if work.is_received:
        return state_badge(WorkState.SUBMITTED, row.kind)
    if work.held:
        return state_badge(work.held, row.kind)
    if presence.has_started:
        return _("Started"), "accent"
    if work.is_outstanding:
        return _("Not started"), ""
    return state_badge(work.state, row.kind)
