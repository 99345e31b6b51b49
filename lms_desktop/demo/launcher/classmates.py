"""Sample students who answer the questions that the user asks the class, through the real client."""

import asyncio
import contextlib
import random
from collections.abc import Callable, Collection
from typing import Final

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import Poll, load_own_step, load_step
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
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


class SampleClassmates:
    """They cannot read a question, so they choose at random, and leave numbers and words to the user.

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
        self._poll_id = 0

    def start(self, tasks: TaskScope, teacher: Session, poll: Poll, skipped: Collection[str]) -> None:
        """Begin to answer a new poll, one by one. `skipped` has the usernames that are left to the user."""
        if poll.id != self._poll_id and poll.options:
            self._poll_id = poll.id
            tasks.start(self._answer(teacher, poll, skipped), key="classmates")

    async def _answer(self, teacher: Session, poll: Poll, skipped: Collection[str]) -> None:
        members = await teacher.query(list_members, poll.course)
        usernames = [
            member.username for member in members if not member.staff and member.username not in skipped
        ]
        generator = random.Random(poll.id)
        generator.shuffle(usernames)
        weights = [generator.randint(1, 3) ** 2 for _option in poll.options]
        for position, username in enumerate(usernames):
            if position == (len(usernames) + 1) // 2:
                await self._wait_for_power_cut()
            (option,) = generator.choices(range(len(weights)), weights)
            with contextlib.suppress(ClientError):  # Their computer is off, or the user has reset them.
                await self._answer_as(username, poll, option)
            await asyncio.sleep(PAUSE_S)

    async def _wait_for_power_cut(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MAX_HOLD_S):
                while self._must_wait():  # noqa: ASYNC110
                    await asyncio.sleep(PAUSE_S)

    async def _answer_as(self, username: str, poll: Poll, option: int) -> None:
        session = await self._sign_in(username)
        if session is None:
            return
        seen = (await load_own_step(session)).poll
        if seen == poll:
            answer = OwnPollAnswer(session, poll)
            answer.choose(option)
            await answer.send(wait_s=0)

    async def _sign_in(self, username: str) -> Session | None:
        if username in self._sessions:
            node, session = self._sessions[username]
            if node.is_alive:
                return session
            self._sessions.pop(username)[1].sign_out()
        person = next((person for person in self._school.people if person.username == username), None)
        computer = self._choose_node()
        if person is None or computer is None:
            return None
        session = await signin.sign_in(
            computer.link, username=username, passphrase=person.passphrase, user_data=computer.user_data
        )
        self._sessions[username] = computer, session
        return session

    def sign_out(self) -> None:
        """Wipe their keys."""
        while self._sessions:
            self._sessions.popitem()[1][1].sign_out()
