"""Keeps a teacher's view of a lesson current, for the Lesson page and for the projector."""

import asyncio
import contextlib

from PySide6.QtCore import QObject, QTimer, Signal

from lms_desktop.client.connection.link import ConnectionChanged, Event
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.plan import Plan, load_published_plan
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.lessons.steps import STEP_CHANGES, LessonStep, load_step
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.protocol.local import Changed
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.tasks import DeadlineTimer, ReloadTimer, TaskScope
from lms_desktop.views.widgets.unsynced_banner import EventBridge

REVEALED_SLOWDOWN = 8
"""After Reveal, only answers that were on their way can arrive, so they are read this much less often."""


class LessonFeed(QObject):
    """Follows a course's step, and the answers while it has a poll. Emits `changed` after each read.

    Attributes:
        counter: Set while the step has a poll.
        plan: The published plan, once loaded.
    """

    changed = Signal()

    def __init__(self, parent: QObject, context: PageContext, course: int) -> None:
        super().__init__(parent)
        self._session = context.session
        self.course_id = course
        self._interval_ms = context.intervals.answer_poll_ms
        self._tasks = TaskScope(context.messages)
        self._loading = asyncio.Lock()
        self.step = LessonStep()
        self.counter: PollCounter | None = None
        self.plan: Plan | None = None
        self._reload = ReloadTimer(self, self._tasks, "step", self._start_load, 0)
        self._expiry = DeadlineTimer(self, self._reload.schedule)
        self._timer = QTimer(self)
        self._timer.timeout.connect(self._start_read)
        self._bridge = EventBridge(self)
        self._bridge.received.connect(self._on_event)
        self._unsubscribe = self._session.subscribe(self._bridge.received.emit)
        self._is_stopped = False

    def stop(self) -> None:
        """Stop for good."""
        if not self._is_stopped:
            self._is_stopped = True
            self._unsubscribe()
        for timer in (self._reload, self._expiry, self._timer):
            timer.stop()
        self._tasks.cancel()

    async def load(self) -> None:
        """Load the step and its answers now. Raises `ClientError`."""
        session = self._session
        async with self._loading:
            step = await load_step(session, self.course_id)
            self.plan = step.plan or await load_published_plan(
                session, await get_course(session, self.course_id)
            )
            counter = None
            if step.poll is not None:
                counter = self.counter
                if counter is None or counter.poll.id != step.poll.id:
                    counter = PollCounter(session, step.poll, counter)
                await counter.load(step.poll)
                await counter.read()
                await counter.follow_round()
            self.step = step
            self.counter = counter
            self._set_timers()
            self.changed.emit()

    def _set_timers(self) -> None:
        self._timer.stop()
        self._expiry.stop()
        if self._is_stopped:
            return
        if self.step.poll is not None:
            self._timer.start(self._interval_ms * (1 if self.step.poll.is_open else REVEALED_SLOWDOWN))
        deadlines = [] if self.step.expires_at is None else [self.step.expires_at]
        item = self.step.item
        if item is not None and (opens := item.summary.opens) is not None and opens > now_ms():
            deadlines.append(opens)  # The projector shows it from then on.
        if deadlines:
            self._expiry.set_deadline(min(deadlines))

    def _on_event(self, event: Event) -> None:
        match event:
            case Changed():
                changes = ChangeSet(map(ChangeScope._make, event.scopes or [(event.flags, None, None, None)]))
                if changes.select(STEP_CHANGES, course=self.course_id):
                    self._reload.schedule()
            case ConnectionChanged(connected=True):
                self._reload.schedule()

    def _start_load(self) -> None:
        if not self._is_stopped:
            self._tasks.start(self.load(), key="step")

    def _start_read(self) -> None:
        if self.counter is not None and not self._tasks.is_running("answers"):
            self._tasks.start(self._read(self.counter), key="answers")

    async def _read(self, counter: PollCounter) -> None:
        with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
            await counter.read()
            await counter.read_stragglers()
            self.changed.emit()
