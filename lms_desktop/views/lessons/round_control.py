"""Moves a round on: at a key press, or when its countdown runs out."""

import contextlib
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final

from PySide6.QtCore import QObject, Qt, QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.rounds import RoundPlayer
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.views.lessons.feed import LessonFeed
from lms_desktop.views.widgets.tasks import LatestTask

ROUND_KEY: Final = "PgDown"
"""A presenter's remote sends it too."""
SETTLE_MS: Final = 600
"""For this long after a step, the key does nothing. Neither Reveal nor the next question can be undone."""
RETRY_MS: Final = 2_000
LessonAction = Callable[[], Coroutine[Any, Any, WriteResult]]


class RoundControl(QObject):
    """Acts on the round that a feed follows, through `act`, if the user is an instructor of the course."""

    def __init__(
        self, parent: QWidget, session: Session, feed: LessonFeed, act: Callable[[LessonAction], None]
    ) -> None:
        super().__init__(parent)
        self._session = session
        self._feed = feed
        self._act = act
        self._seen: Poll | None = None
        self._task = LatestTask(parent)
        self._settling = QTimer(self, singleShot=True, interval=SETTLE_MS)
        self._time_up = QTimer(self, timerType=Qt.TimerType.PreciseTimer)
        self._time_up.timeout.connect(self._on_time_up)
        self.player = RoundPlayer(session, feed.course_id)
        feed.changed.connect(self._follow)

    @property
    def is_settled(self) -> bool:
        """Whether the last step was so long ago that a press or click is not the second of a double one."""
        return not self._settling.isActive()

    @property
    def poll(self) -> Poll | None:
        """The current question of a round that the user can move on."""
        feed = self._feed
        poll = feed.step.poll
        if poll is None or poll.content.round is None or poll.ends_round or feed.plan is None:
            return None
        return poll if feed.plan.course.is_staff and not feed.plan.course.archived else None

    def advance(self) -> None:
        """Reveal the question once someone has answered, or else go on to the next."""
        poll = self.poll
        counter = self._feed.counter
        if poll is None or counter is None or not self.is_settled:
            return
        if not poll.is_open:
            self.go_on()
        elif counter.responses:
            self._reveal()

    def go_on(self) -> None:
        """Ask the next question or, after the last, show the result."""
        if (poll := self.poll) is not None:
            self._start(partial(self.player.go_on, poll))

    def _on_time_up(self) -> None:
        self._time_up.setInterval(RETRY_MS)  # Another step may be on its way, so try until the poll changes.
        self._reveal()

    def _reveal(self) -> None:
        if (poll := self.poll) is not None and poll.is_open:
            self._start(partial(teaching.reveal, self._session, poll))

    def _start(self, action: LessonAction) -> None:
        async def start() -> None:
            with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
                if not await teaching.has_waiting_step(self._session):
                    self._act(action)

        self._task.start(start())

    def _follow(self) -> None:
        feed = self._feed
        if feed.step.poll == self._seen:
            return
        self._seen = feed.step.poll
        self._settling.start()
        self._time_up.stop()
        left_s = feed.counter.countdown.left_s if feed.counter else None
        if left_s is not None:
            self._time_up.start(round(1000 * left_s))

    def stop(self) -> None:
        """Stop for good. The feed must have been stopped."""
        self._time_up.stop()
        self._task.stop()
