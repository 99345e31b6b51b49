"""What every screen of a signed-in person is: it loads, shows, and loads again when the school changed.

What a person must see themselves is shown while they are at the seat, else once they are back.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass
from typing import Any, ClassVar

from PySide6.QtCore import Qt, QTimer
from PySide6.QtWidgets import QProgressBar, QStackedLayout, QWidget

from lms_desktop.client.errors import ClientError, SignedOut
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.deadlines import over_at, passed
from lms_desktop.school.outcomes import Changes
from lms_desktop.translation import _
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.talk import Talk
from lms_desktop.views.widgets.focus import HOME, go_on
from lms_desktop.views.widgets.formats import now_ms
from lms_desktop.views.widgets.messages import Messages, explain
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.tasks import Afresh, Tasks, Until
from lms_desktop.views.widgets.widgets import EmptyState, boxed, button, clear, column, label, row

LOADING_SHOWN_AFTER_MS = 300
SETTLE_MS = 60


@dataclass(frozen=True, slots=True)
class Place:
    """Somewhere to go: a screen's name and the number of what it shows (course, assignment, ...).

    `item` carries what a number cannot name, such as one version of a hand-in.
    """

    name: str
    key: int = 0
    title: str = ""
    item: Any = None


@dataclass(frozen=True, slots=True)
class Context:
    """What a screen is given: who is signed in, the route to the person, and how to go elsewhere."""

    session: Session
    messages: Messages
    go: Callable[[Place], None]
    refresh_status: Callable[[], None]  # a write has begun that no event tells of yet
    preferences: Preferences
    later: Callable[..., Any]  # `Tasks.start`, for work that goes on when the person leaves the screen
    save: Callable[[Coroutine[Any, Any, bool]], Any]  # such work that they may not leave the seat before
    talks: dict[
        tuple[int, int | None], Talk
    ]  # with the tutor, by course and assignment, until the seat locks
    presence: Presence  # what must not be shown over a locked seat, nor be lost by a lock
    rewrapper: Rewrapper  # of past work, where this person teaches
    intervals: Intervals

    @property
    def zone(self) -> str:
        """The school's time zone, an IANA name."""
        return self.session.zone


class Page(QWidget):
    """One screen. Subclasses call `set_content` once and write `load`, which asks the client and shows the
    answer.

    `shows` says which changes of the school concern it, `keys` which keys it adds, for the ? overlay.
    """

    shows: ClassVar[Changes] = Changes(0)
    keys: ClassVar[tuple[tuple[str, str], ...]] = ()

    def __init__(self, context: Context) -> None:
        super().__init__()
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)  # where the focus lands on coming here
        self.setProperty(HOME, True)
        self.context = context
        self.messages = context.messages
        self.session = context.session
        self.tasks = Tasks(context.messages)
        self._loaded = False
        self._stack = QStackedLayout(self)
        self._instead = column()
        """What stands in the content's place until that is loaded."""
        self._stack.addWidget(boxed(self._instead))
        self._content: QWidget | None = None
        self._late = QTimer(self, singleShot=True, interval=LOADING_SHOWN_AFTER_MS)
        self._late.timeout.connect(lambda: self._show_instead(_loading()))
        self._afresh = Afresh(self, self.tasks, "load", self.refresh, SETTLE_MS)
        self._until = Until(self, self._afresh.soon)

    def set_content(self, content: QWidget) -> None:
        """Say what is shown once `load` has succeeded."""
        self._content = content
        self._stack.addWidget(content)

    async def load(self) -> None:
        """Ask and show. Errors may be raised."""

    @property
    def loaded(self) -> bool:
        """True once the screen shows what it is for."""
        return self._loaded

    def refresh(self) -> None:
        """Load (again)."""
        if not self._loaded:
            self._late.start()
        self.tasks.start(self._load(), key="load")

    def refresh_after(self, named: Iterable[int]) -> None:
        """Load again once the next of these times, as people named them (ms UTC), is over: nobody's change
        tells that something has become overdue."""
        now = now_ms()
        ahead = [over_at(each) for each in named if not passed(each, now)]
        if ahead:
            self._until.wait(min(ahead))
        else:
            self._until.stop()

    def on_changes(self, flags: Changes) -> None:
        """The school changed: load again shortly if that concerns this screen; many changes make one load."""
        if flags & self.shows:
            self._afresh.soon()

    def on_item(self, item: OutboxItem) -> None:
        """A write of this person moved on."""

    def on_files_edited(self) -> None:
        """Called when the user's edited working copies may have changed."""

    def leave(self) -> None:
        """Called before the person goes elsewhere."""

    def close_page(self) -> None:
        """End all work of the screen."""
        self._late.stop()
        self._afresh.stop()
        self._until.stop()
        self.leave()
        self.tasks.cancel()

    async def _load(self) -> None:
        try:
            await self.load()
        except SignedOut:
            return
        except ClientError as error:
            self._late.stop()
            if self._loaded:
                raise
            message = explain(error)
            retry = button(_("&Try again"), "page.retry", on_click=self.refresh)
            self._show_instead(EmptyState("alert", message.text, message.hint, retry))
            return
        self._late.stop()
        self._loaded = True
        if self._content is not None:
            self._stack.setCurrentWidget(self._content)
            QTimer.singleShot(0, self, lambda: go_on(self.window()))  # what was lost may have come only now
        clear(self._instead)

    def _show_instead(self, what: QWidget) -> None:
        clear(self._instead)
        self._instead.addWidget(what)
        QTimer.singleShot(0, self, lambda: go_on(self.window()))  # back to "Try again"


def _loading() -> QWidget:
    bar = QProgressBar()
    bar.setRange(0, 0)
    bar.setTextVisible(False)
    bar.setFixedWidth(200)
    return boxed(column(None, row(None, label(_("Loading ..."), "muted"), None), row(None, bar, None), None))


class Presence:
    """Whether the person is at the seat. What waits for them is in memory alone, and a sign-out ends it."""

    def __init__(self, shell: QWidget) -> None:
        self._shell = shell
        self._away = False
        self._waiting: list[Callable[[QWidget], None]] = []

    def show(self, what: Callable[[QWidget], None]) -> None:
        """Call `what` with the widget to show something over: now, or when the person is back."""
        if self._away:
            self._waiting.append(what)
        else:
            what(self._shell)

    def leave(self) -> None:
        """The person goes. Say so before their dialogs are closed, which may have something to show again."""
        self._away = True

    def come_back(self) -> None:
        """The person is back: show what waited."""
        self._away = False
        waiting, self._waiting = self._waiting, []
        for what in waiting:
            what(self._shell)
