"""Sample students who sit in the user's lesson and answer its questions, through the real client."""

import asyncio
import contextlib
import random
import time
from collections.abc import Callable, Collection
from typing import Final

from lms_desktop.assessment.items import AnyBody
from lms_desktop.client.attendance.signed_in import REPORT_INTERVAL_MS, report_signed_in
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import Poll, load_own_step, load_step
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.session import Session
from lms_desktop.demo.content.people import knows_answer
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.courses import list_members
from lms_desktop.views.widgets.tasks import TaskScope

PAUSE_S: Final = 0.3
MAX_HOLD_S: Final = 120


async def find_open_poll(teacher: Session) -> Poll | None:
    """Return the open poll of one of the user's courses."""
    for course in await list_courses(teacher):
        poll = (await load_step(teacher, course.course)).poll if course.is_staff else None
        if poll is not None and poll.is_open:
            return poll
    return None


def choose_answer(username: str, poll: Poll, key: AnyBody | None) -> str | None:
    """Return what a student enters, or None if they would have to read the question.

    With a key, they are right about as often as in their other work. Without one, they choose at random.
    """
    generator = random.Random(f"{username} {poll.id}")
    if key is not None and knows_answer(username, poll.text):
        return key.solution()[0]
    if poll.options:
        right = key.correct_options(0) if key is not None else ()
        wrong = [option for option in range(len(poll.options)) if option not in right]
        return str(generator.choice(wrong or [0]))
    if key is not None and poll.takes_number and (solution := key.solution()[0]).isdecimal():
        return str(int(solution) + generator.choice((-1, 1)))
    return None


class SampleClassmates:
    """The students who have no window.

    Args:
        choose_node: Returns a computer that is on, if there is one.
        must_wait: Whether the second half of the class should wait for the tour's power cut.
    """

    def __init__(
        self, school: DemoSchool, choose_node: Callable[[], DemoNode | None], must_wait: Callable[[], bool]
    ) -> None:
        self._school = school
        self._choose_node = choose_node
        self._must_wait = must_wait
        self._sessions: dict[str, tuple[DemoNode, Session]] = {}
        self._sign_in_lock = asyncio.Lock()
        self._seated_until: dict[int, float] = {}  # by course, in monotonic seconds
        self._poll_id = 0

    async def take_seats(self, teacher: Session, course: int, skipped: Collection[str]) -> None:
        """Report the class as signed in, unless it has just done so. `skipped` are left to the user."""
        if time.monotonic() < self._seated_until.get(course, 0):
            return
        with contextlib.suppress(ClientError):  # The next call tries again.
            for username in await _list_students(teacher, course, skipped):
                with contextlib.suppress(ClientError):  # Their computer is off, or the user has reset them.
                    if session := await self._sign_in(username):
                        await report_signed_in(session, is_signed_in=True)
            self._seated_until[course] = time.monotonic() + REPORT_INTERVAL_MS / 1000

    def start(self, tasks: TaskScope, teacher: Session, poll: Poll, skipped: Collection[str]) -> None:
        """Begin to answer a new poll, one by one. `skipped` has the usernames that are left to the user."""
        if poll.id != self._poll_id:
            self._poll_id = poll.id
            tasks.start(self._answer(teacher, poll, skipped), key="classmates")

    async def _answer(self, teacher: Session, poll: Poll, skipped: Collection[str]) -> None:
        usernames = await _list_students(teacher, poll.course, skipped)
        counter = PollCounter(teacher, poll)
        await counter.load(poll, compares=False)
        random.Random(poll.id).shuffle(usernames)
        for position, username in enumerate(usernames):
            if position == (len(usernames) + 1) // 2:
                await self._wait_for_power_cut()
            if (text := choose_answer(username, poll, counter.key)) is not None:
                with contextlib.suppress(ClientError):  # Their computer is off, or the user has reset them.
                    await self._answer_as(username, poll, text)
                await asyncio.sleep(PAUSE_S)

    async def _wait_for_power_cut(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MAX_HOLD_S):
                while self._must_wait():  # noqa: ASYNC110
                    await asyncio.sleep(PAUSE_S)

    async def _answer_as(self, username: str, poll: Poll, text: str) -> None:
        session = await self._sign_in(username)
        if session is None:
            return
        seen = (await load_own_step(session)).poll
        if seen == poll:
            answer = OwnPollAnswer(session, poll)
            answer.enter(text)
            await answer.send(wait_s=0)

    async def _sign_in(self, username: str) -> Session | None:
        async with self._sign_in_lock:
            if username in self._sessions:
                node, session = self._sessions[username]
                if node.is_alive:
                    return session
                self._sessions.pop(username)[1].sign_out()
            person = next((person for person in self._school.people if person.username == username), None)
            computer = self._choose_node()
            if person is None or computer is None:
                return None
            session = await self._school.open_session(person, computer)
            self._sessions[username] = computer, session
            return session

    def sign_out(self) -> None:
        """Wipe their keys."""
        while self._sessions:
            self._sessions.popitem()[1][1].sign_out()


async def _list_students(teacher: Session, course: int, skipped: Collection[str]) -> list[str]:
    members = await teacher.query(list_members, course)
    return [member.username for member in members if not member.staff and member.username not in skipped]
