"""What one tab knows of the lesson. The bar is drawn from this alone, so a tap always shows at once."""

import asyncio
from collections.abc import Callable
from typing import Final

from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.home_access.gateway_client import is_outage
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import LessonStep, Poll, load_own_step
from lms_desktop.client.session import Session
from lms_desktop.i18n import _

RETRY_S: Final = 1.0


class FollowedLesson:
    """The last step that was loaded, and the student's answer, which is sent in the background.

    Attributes:
        answer: To the poll of `step`.
        typed: What the answer's field holds, or None until the student has typed in it.
    """

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._on_change = on_change
        self._step = LessonStep()
        self.answer: OwnPollAnswer | None = None
        self.typed: str | None = None
        self._refreshed_poll: Poll | None = None
        self._hidden_poll: Poll | None = None
        self._sending: asyncio.Task[None] | None = None
        self._ticking: asyncio.Task[None] | None = None

    @property
    def step(self) -> LessonStep:
        """It also expires without a connection."""
        expires_at = self._step.expires_at
        return self._step if expires_at is not None and now_ms() < expires_at else LessonStep()

    @property
    def poll(self) -> Poll | None:
        """The step's poll, unless the student has hidden it."""
        poll = self.step.poll
        return None if poll == self._hidden_poll else poll

    @property
    def is_outcome_known(self) -> bool:
        """Whether the answers from the student's other computers were read since the poll last changed."""
        return self._refreshed_poll == self._step.poll

    async def refresh(self, session: Session) -> None:
        """Load the step. Raises `ClientError`, and then keeps what it has."""
        step = await load_own_step(session)
        if session.locked:  # The device was removed meanwhile.
            return
        poll = step.poll
        self._step = step
        if poll is None:
            self._replace_answer(None)
        elif self.answer is None or not self.answer.belongs_to(session, poll):
            self._replace_answer(OwnPollAnswer(session, poll, self.answer))
        self._on_change()
        if poll is None or (answer := self.answer) is None:
            return
        await answer.refresh(poll)
        if answer is not self.answer:
            return
        self._refreshed_poll = poll
        if answer.needs_sending(poll) and not _is_running(self._sending):
            self._start_sending(answer)
        if answer.countdown.left_s and not _is_running(self._ticking):
            self._ticking = asyncio.create_task(self._tick(answer))
        self._on_change()

    def clear(self) -> None:
        """Forget the student's lesson, and stop sending."""
        self._step = LessonStep()
        self._refreshed_poll = None
        self._hidden_poll = None
        self._replace_answer(None)
        self._on_change()

    def _replace_answer(self, answer: OwnPollAnswer | None) -> None:
        for task in (self._sending, self._ticking):
            if task is not None:
                task.cancel()
        self._sending = None
        self._ticking = None
        self.answer = answer
        self.typed = None

    def choose(self, poll_id: int, option: int) -> None:
        """Choose an option, and start to send it. Raises `InvalidInputError` if the poll has closed."""
        answer = self._require_open(poll_id)
        answer.choose(option)
        self._start_sending(answer)

    def edit(self, poll_id: int, text: str) -> None:
        """Note what the field holds, without sending it."""
        if self.poll is not None and self.poll.id == poll_id:
            self.typed = text
            self._on_change()

    def enter(self, poll_id: int, text: str) -> None:
        """Start to send a text. Raises `InvalidInputError` if the poll has closed or cannot take it."""
        answer = self._require_open(poll_id)
        self.edit(poll_id, text)
        answer.enter(text)
        self._start_sending(answer)

    def hide(self) -> None:
        """Hide the poll, unless a new question has just arrived."""
        if self.poll is not None and not self.poll.is_open:
            self._hidden_poll = self.poll
            self._on_change()

    def _require_open(self, poll_id: int) -> OwnPollAnswer:
        poll = self.poll
        if poll is None or self.answer is None or poll.id != poll_id or not poll.is_open:
            raise InvalidInputError(_("This question is closed."))
        return self.answer

    def _start_sending(self, answer: OwnPollAnswer) -> None:
        if self._sending is not None:
            self._sending.cancel()
        self._sending = asyncio.create_task(self._send(answer))
        self._on_change()

    async def _send(self, answer: OwnPollAnswer) -> None:
        while (poll := self.step.poll) is not None and answer.needs_sending(poll):
            try:
                await answer.send()
            except ClientError as error:
                if not is_outage(error):  # The bar says that it is not sent, and `refresh` tries again.
                    return
            finally:
                self._on_change()
            if not answer.is_sent:
                await asyncio.sleep(RETRY_S)

    async def _tick(self, answer: OwnPollAnswer) -> None:
        while left_s := answer.countdown.left_s:
            await asyncio.sleep(left_s % 1 or 1)
            self._on_change()


def _is_running(task: asyncio.Task[None] | None) -> bool:
    return task is not None and not task.done()
