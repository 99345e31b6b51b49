"""Fills a lesson's tiles: who is here, and how far each student is in the followed assignment or quiz."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.lessons.class_state import (
    ClassState,
    LessonAttendance,
    load_class_state,
    progress_badge,
)
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.workspaces.presence import HelpRequest, StudentActivity
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.courses import MemberRow
from lms_desktop.views.lessons.student_tile import StudentTile, build_quiz_tile
from lms_desktop.views.quizzes.monitor.live_quiz import LiveQuiz
from lms_desktop.views.screen.page import Page


def name_computer(activity: StudentActivity) -> str:
    """Return where a student works. A computer's bare name, such as "B", could be taken for an answer."""
    return _("on {computer}").format(computer=activity.computer) if activity.computer else ""


class ClassProgress:
    """The state of a course's class, which `poll` keeps current.

    Attributes:
        work: The followed assignment or quiz.
        quiz: Set if that is a quiz.
        state: None until the first poll.
    """

    def __init__(self, page: Page, course_id: int) -> None:
        self._page = page
        self._session = page.session
        self._course_id = course_id
        self._attendance = LessonAttendance(page.session, course_id)
        self._scorer: tuple[int, QuizScorer] | None = None
        self._rows: Mapping[int, GradingRow] = {}
        self.work: GradingList | None = None
        self.quiz: LiveQuiz | None = None
        self.state: ClassState | None = None

    async def follow(self, row: AssignmentRow | None) -> None:
        """Load the work to follow, or load it again after a change."""
        is_same = row is not None and self.work is not None and self.work.row.assignment == row.assignment
        quiz = None
        work = None
        if row is not None and row.quiz is not None:
            if self._scorer is None or self._scorer[0] != row.assignment:
                self._scorer = row.assignment, QuizScorer(self._session, row.assignment)
            quiz = await LiveQuiz.load(self._page, self._scorer[1])
            await quiz.poll()
            work = quiz.results.grading_list
        elif row is not None:
            previous = self.work if is_same else None
            work = await load_grading_list(self._session, assignment=row.assignment, previous=previous)
        if not is_same and self.state is not None:
            self.state = replace(self.state, activity={})
        self.quiz = quiz
        self.work = work
        self._rows = {each.student: each for each in work.rows} if work else {}

    async def poll(self) -> None:
        """Read what the students' apps report. It needs no quorum."""
        if self.quiz is not None:
            await self.quiz.poll()
        await self.load_state()

    async def load_state(self) -> None:
        """Like `poll`, but without the quiz, which `follow` has just read."""
        work = self.work
        state = await load_class_state(self._session, self._course_id, None if self.quiz else work)
        if work is self.work:
            self.state = state

    async def load_attendance(self, counter: PollCounter | None) -> None:
        """Find who has answered the lesson's earlier polls. Call it when the lesson has moved on."""
        await self._attendance.load(counter.poll.id if counter else 0)

    def list_hands(self, members: Sequence[MemberRow]) -> list[HelpRequest]:
        """Return the raised hands of these students, the longest wait first."""
        students = {member.person for member in members}
        return [hand for hand in self.state.hands if hand.activity.student in students] if self.state else []

    def build_tiles(self, members: Sequence[MemberRow], counter: PollCounter | None) -> list[StudentTile]:
        """Return a tile for each student, with their answer to the current poll."""
        assert self.state is not None
        responses = counter.responses if counter else {}
        verdicts = counter.verdicts if counter else {}
        if counter is not None:
            self._attendance.add(counter.poll.id, responses)
        if counter is not None and counter.poll.ends_round:  # The tiles have only the totals then.
            responses = {}
            verdicts = {}
        answered = self._attendance.students
        places = {hand.activity.student: place for place, hand in enumerate(self.list_hands(members), 1)}
        tiles = []
        for member in members:
            student = member.person
            response = responses.get(student)
            is_here = self.state.is_here(student) or student in answered or self._is_in_quiz(student)
            total = counter.total(student) if counter else None
            if total is not None and not (is_here or total[0]):  # A zero would suggest wrong answers.
                total = None
            tile = replace(
                self._build_work_tile(self.state, member),
                is_here=is_here,
                hand=places.get(student, 0),
                answer=counter.poll.describe(response) if counter and response else "",
                is_correct=verdicts.get(student),
                total=_("{right} of {count}").format(right=total[0], count=total[1]) if total else "",
            )
            tiles.append(tile)
        return tiles

    def _is_in_quiz(self, student: int) -> bool:
        row = self.quiz.rows.get(student) if self.quiz else None
        if row is None or row.live is None:
            return False
        return (row.is_open and not row.is_disconnected) or row.live.row.started > self._attendance.since

    def _build_work_tile(self, state: ClassState, member: MemberRow) -> StudentTile:
        student = member.person
        if self.quiz is not None and student in self.quiz.rows:
            return build_quiz_tile(self.quiz.rows[student])
        activity = state.activity.get(student)
        if activity is None or student not in self._rows:
            return StudentTile(student, member.name)
        return StudentTile(
            student,
            member.name,
            status=progress_badge(self._rows[student], activity.presence),
            tests=activity.presence.tests,
            detail=self._describe_activity(activity),
        )

    def _describe_activity(self, activity: StudentActivity) -> str:
        presence = activity.presence
        now = now_ms()
        count = presence.unsynced
        zone = self._session.zone
        parts = (
            ngettext("{n} file not synced", "{n} files not synced", count).format(n=count) if count else "",
            name_computer(activity) if presence.is_present else "",
            format_time_ago(min(presence.saved_at, now), zone, now) if presence.saved_at else "",
        )
        return "  ·  ".join(filter(None, parts))

    def summarise(self, tiles: Sequence[StudentTile]) -> str:
        """Return how many of these students are here, have started and have submitted."""
        assert self.state is not None
        present = sum(tile.is_here for tile in tiles)
        parts = [_("{present} of {count} here").format(present=present, count=len(tiles))]
        students = {tile.student for tile in tiles if tile.student in self._rows}
        if self.quiz is None:
            students &= self.state.activity.keys()
            started = {student for student in students if self.state.activity[student].presence.has_started}
        else:
            started = {student for student in students if self.quiz.has_started(student)}
        submitted = {student for student in students if self._rows[student].current_submission is not None}
        if self.quiz is not None and self.quiz.tries is not None:
            parts.append(_("{started} started").format(started=len(started)))
        elif self._rows:
            text = _("{started} started  ·  {submitted} submitted")
            parts.append(text.format(started=len(started | submitted), submitted=len(submitted)))
        return "  ·  ".join(parts)
