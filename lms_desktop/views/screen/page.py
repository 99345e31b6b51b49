"""The base class of signed-in pages, with the routes and shared context that they use."""

import asyncio
from collections.abc import Callable, Coroutine, Iterable, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from typing import TYPE_CHECKING, Any, ClassVar

from PySide6.QtCore import Qt, QTimer, Signal
from PySide6.QtWidgets import QProgressBar, QStackedLayout, QTabWidget, QWidget

from lms_desktop.client.errors import ClientError, SignedOutError, UnpublishedError, UpdateRequiredError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.session import Session
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.workspaces.manager import WorkspaceManager
from lms_desktop.i18n import _
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.deadlines import end_of_minute, has_passed
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.chat_state import TutorChat
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.widgets.common import EmptyState, button, clear_layout, hbox, label, vbox, wrap_layout
from lms_desktop.views.widgets.focus import FOCUS_SCOPE_PROPERTY, restore_focus
from lms_desktop.views.widgets.notifications import Notifier, describe_error
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.tasks import DeadlineTimer, ReloadTimer, TaskScope

if TYPE_CHECKING:
    from lms_desktop.client.overview.inbox import InboxItem
    from lms_desktop.client.paper.import_job import ScanImportJob
    from lms_desktop.client.programming.copies import ProgramCopy, ProgramOrigin

LOADING_INDICATOR_DELAY_MS = 300
RELOAD_DELAY_MS = 60
PLAYING_PROPERTY = "playing"
"""A Qt property that is true on a widget while it plays a recording."""
PROJECTED_PROPERTY = "projected"
"""A Qt property that is true on a window for the class, which projector mode leaves open."""


@dataclass(frozen=True, slots=True)
class Route:
    """A navigation target: a page's `name` and the ID (`key`) of the record that it shows.

    `item` carries anything that an ID cannot express, such as one version of a submission.
    """

    name: str
    key: int = 0
    title: str = ""
    item: Any = None


@dataclass(slots=True)
class PlanViewState:
    """How the user left a course's plan, so that it can reopen in the same state.

    Attributes:
        position: The scroll position, from `VirtualList.position`.
        focus: The plan ID of the focused item.
        collapsed: The plan IDs of the collapsed sections.
    """

    position: tuple[int, int] | None = None
    is_student_view: bool = False
    focus: int = 0
    collapsed: set[int] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class InboxEntry:
    """An inbox item as the dashboard shows it.

    Attributes:
        is_notification: False if another part of the dashboard already lists the item's subject.
    """

    item: InboxItem
    badge: str
    tone: str
    is_notification: bool


@dataclass(frozen=True, slots=True)
class PageContext:
    """The session and window services that every page receives.

    Attributes:
        refresh_status: Updates the sync indicator after starting a write that has raised no event yet.
        reload_inbox: Updates the inbox after a change on this computer only.
        run_in_background: Like `TaskScope.start`, for tasks that continue after the user leaves the page.
        run_save: Runs a background save that must finish before the user locks the app or signs out.
        tutor_chats: Open tutor conversations by (course, assignment). Cleared on lock.
        practice_rounds: Recent practice rounds, by their route's key and item. Cleared on lock.
        deferred_dialogs: Holds dialogs back while the app is locked.
        attention: Finds the user's students who need attention. Cleared on lock.
        rewrapper: Rewraps students' earlier work in the courses that the user teaches.
        scan_imports: The current or last import of scans, by assignment. Stopped on lock.
        group_filters: The ID of the group that each course's pages show, by course. None shows all.
        shell: The parent for a window that outlives the page.
        is_hand_in_bar: Whether the lesson's bar offers Raise hand in a course, so that its pages need not.
        projected_answers: The typed answers that the teacher has picked for the projector, by poll ID.
        scratch_copies: The programs that were last typed outside any workspace. Cleared on lock.
    """

    session: Session
    messages: Notifier
    navigate: Callable[[Route], None]
    go_back: Callable[[], None]
    sign_out: Callable[[], None]
    refresh_status: Callable[[], None]
    reload_inbox: Callable[[], Coroutine[Any, Any, object]]
    open_inbox_item: Callable[[InboxItem], None]
    preferences: Preferences
    run_in_background: Callable[..., Any]
    run_save: Callable[[Coroutine[Any, Any, bool]], Any]
    tutor_chats: dict[tuple[int, int | None], TutorChat]
    practice_rounds: dict[tuple[int, object], PracticeRound]
    deferred_dialogs: DeferredDialogs
    attention: AttentionTracker
    rewrapper: Rewrapper
    intervals: Intervals
    workspaces: WorkspaceManager
    shell: QWidget
    toggle_projector: Callable[[], None]
    is_projecting: Callable[[], bool]
    is_hand_in_bar: Callable[[int], bool]
    plan_views: dict[int, PlanViewState] = field(default_factory=dict)
    scan_imports: dict[int, ScanImportJob] = field(default_factory=dict)
    group_filters: dict[int, int | None] = field(default_factory=dict)
    projected_answers: dict[int, frozenset[str]] = field(default_factory=dict)
    scratch_copies: dict[ProgramOrigin, ProgramCopy] = field(default_factory=dict)

    @property
    def zone(self) -> str:
        """The school's time zone, an IANA name."""
        return self.session.zone


class Page(QWidget):
    """Base class of pages. A subclass calls `set_content` once and implements `load`.

    Attributes:
        reload_on: The areas whose changes make the page reload.
        course_id: If set, changes in other courses are ignored.
        assignment_id: If set, changes to other assignments are ignored.
        shortcut_help: (keys, description) of the page's shortcuts, for the help overlay.
        needs_full_width: Whether the sidebar collapses into a menu button on this page.
        can_project: Whether it shows no names or grades after `set_projecting(True)`.
    """

    rerouted = Signal(object)
    """Emitted with the `Route` that now leads to this page, for example once a new item has an ID."""

    replaced_by = Signal(object)
    """Emitted with a `Route` whose page takes the place of this one, so that Back skips this one."""

    loaded = Signal()
    """Emitted when the content is first shown."""

    retitled = Signal(str)
    """Emitted with the text for the window's top bar, which otherwise shows the route's title."""

    attention_changed = Signal()
    """Emitted when `needs_full_attention` may have changed."""

    reload_on: ClassVar[Changes] = Changes(0)
    shortcut_help: ClassVar[tuple[tuple[str, str], ...]] = ()
    needs_full_width: ClassVar[bool] = False
    can_project: ClassVar[bool] = False
    course_id: int | None = None
    assignment_id: int | None = None

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)  # receives the focus after navigation
        self.setProperty(FOCUS_SCOPE_PROPERTY, True)
        self.context = context
        self.messages = context.messages
        self.session = context.session
        self.tasks = TaskScope(context.messages)
        self._loaded = False
        self._pending_changes = ChangeSet()
        self._needs_full_load = True
        self._stack = QStackedLayout(self)
        self._placeholder = vbox()
        """Holds the loading indicator or error until the content has loaded."""
        self._stack.addWidget(wrap_layout(self._placeholder))
        self._content: QWidget | None = None
        self._waiting_content: QWidget | None = None
        self._loading_timer = QTimer(self, singleShot=True, interval=LOADING_INDICATOR_DELAY_MS)
        self._loading_timer.timeout.connect(lambda: self._show_placeholder(_loading_indicator()))
        self._reload_timer = ReloadTimer(
            self, self.tasks, "load", self._apply_pending_changes, RELOAD_DELAY_MS
        )
        self._deadline_timer = DeadlineTimer(self, self._on_deadline)

    def set_content(self, content: QWidget) -> None:
        """Set the widget to show once `load` has succeeded."""
        self._content = content
        self._stack.addWidget(content)

    def set_content_later(self, content: QWidget) -> None:
        """Like `set_content`, for a large widget. Styling it as soon as it is built would stall the window.

        It joins the page just before the first `load`.
        """
        self._waiting_content = content

    def _add_waiting_content(self) -> None:
        if self._waiting_content is not None:
            self.set_content(self._waiting_content)
            self._waiting_content = None

    def find_tabs(self) -> QTabWidget | None:
        """Return the page's tab widget, if it has one."""
        return (self._waiting_content or self).findChild(QTabWidget)

    async def load(self) -> None:
        """Fetch the page's data and update its widgets. The base class reports any exception."""

    async def apply_changes(self, changes: ChangeSet) -> None:
        """Update the page after the changes that concern it. Override this to reload only the affected rows.

        It runs only after a successful load or update, and never concurrently with one.
        """
        await self.load()

    @property
    def is_loaded(self) -> bool:
        """Whether `load` has succeeded at least once."""
        return self._loaded

    @property
    def content_course(self) -> int | None:
        """The course whose content the page shows, if there is just one."""
        return self.course_id

    @property
    def help_key(self) -> str:
        """The loaded page's key in `PAGE_TOPICS` if that depends on its tab, or "" for its route's name."""
        return ""

    @property
    def innermost(self) -> Page:
        """The page of the current tab if this page's tabs are pages, or else itself."""
        return self

    @property
    def prevents_idle_lock(self) -> bool:
        """Whether the user counts as present even without any input."""
        return any(child.property(PLAYING_PROPERTY) for child in self.findChildren(QWidget))

    @property
    def needs_full_attention(self) -> bool:
        """Whether a lesson's questions and links must stay away."""
        return False

    def refresh(self) -> None:
        """Start loading the page, cancelling any load in progress."""
        if not self._loaded:
            self._loading_timer.start()
        self.tasks.start(self._load(), key="load")

    def refresh_if_idle(self) -> None:
        """Reload the page, unless it is already loading.

        Use this from a repeating timer. `refresh` cancels the running load, so a load that is slower than the
        timer would never finish.
        """
        if not self.tasks.is_running("load"):
            self.refresh()

    def refresh_after(self, due_dates: Iterable[int]) -> None:
        """Reload when the next of these due dates (Unix ms) passes, because that raises no change event."""
        now = now_ms()
        upcoming = [end_of_minute(due) for due in due_dates if not has_passed(due, now)]
        if upcoming:
            self._deadline_timer.set_deadline(min(upcoming))
        else:
            self._deadline_timer.stop()

    def on_changes(self, changes: ChangeSet) -> None:
        """Schedule a coalesced `apply_changes` if any of the changes concern this page."""
        if relevant := changes.select(self.reload_on, course=self.course_id, assignment=self.assignment_id):
            self._pending_changes |= relevant
            self._reload_timer.schedule()

    def on_outbox_item(self, item: OutboxItem) -> None:
        """Called when one of the user's outbox items changes state."""

    def on_hand_changed(self) -> None:
        """Called when the lesson's bar takes over Raise hand or gives it back, and when it is used there."""

    def on_files_edited(self) -> None:
        """Called when the user's edited working copies or workspaces may have changed."""

    def set_projecting(self, is_projecting: bool) -> None:
        """Called when projector mode is switched, and before the first load."""

    def set_inbox(self, entries: Sequence[InboxEntry]) -> None:
        """Called when the page opens, and whenever the user's inbox has been reloaded."""

    async def submit_work(self) -> bool:
        """Submit the work that the student has prepared on this page, and return whether that succeeded."""
        return False

    def on_leave(self) -> None:
        """Called before the user navigates away."""

    def close_page(self) -> None:
        """Stop the page's timers, call `on_leave` and cancel its tasks."""
        self._loading_timer.stop()
        self._reload_timer.stop()
        self._deadline_timer.stop()
        self._add_waiting_content()  # so that it is deleted with the page
        self.on_leave()
        self.tasks.cancel()

    def _on_deadline(self) -> None:
        self._pending_changes = ChangeSet.unscoped(~Changes.NOTHING)
        self._reload_timer.schedule()

    def _apply_pending_changes(self) -> None:
        changes = self._pending_changes
        self._pending_changes = ChangeSet()
        if self._needs_full_load or not changes:
            self.refresh()
        else:
            self.tasks.start(self._load(changes), key="load")

    async def _load(self, changes: ChangeSet | None = None) -> None:
        self._needs_full_load = True  # stays set if this fails or is cancelled
        if self._waiting_content is not None:
            await asyncio.sleep(0)
            self._add_waiting_content()
        try:
            await (self.load() if changes is None else self.apply_changes(changes))
        except SignedOutError:
            return
        except ClientError as error:
            self._loading_timer.stop()
            is_content_outdated = isinstance(error, (UpdateRequiredError, UnpublishedError))
            if self._loaded and not is_content_outdated:
                raise
            self._stack.setCurrentIndex(0)
            message = describe_error(error)
            retry = button(_("&Try again"), "page.retry", on_click=self.refresh)
            self._show_placeholder(EmptyState("alert", message.text, message.hint, retry))
            return
        self._loading_timer.stop()
        is_first_load = not self._loaded
        self._loaded = True
        self._needs_full_load = False
        if self._content is not None:
            self._stack.setCurrentWidget(self._content)
            QTimer.singleShot(0, self, lambda: restore_focus(self.window()))  # its target may only exist now
        clear_layout(self._placeholder)
        if is_first_load:
            self.loaded.emit()

    def _show_placeholder(self, widget: QWidget) -> None:
        clear_layout(self._placeholder)
        self._placeholder.addWidget(widget)
        QTimer.singleShot(0, self, lambda: restore_focus(self.window()))  # back to "Try again"


def import_page(module: str, class_name: str) -> Callable[[PageContext, Route], Page]:
    """Return a page class from a module of `views`. Importing on first use lets the window open sooner."""
    page_class: Callable[[PageContext, Route], Page] = getattr(
        import_module(f"lms_desktop.views.{module}"), class_name
    )
    return page_class


def _loading_indicator() -> QWidget:
    bar = QProgressBar()
    bar.setRange(0, 0)
    bar.setTextVisible(False)
    bar.setFixedWidth(200)
    return wrap_layout(
        vbox(None, hbox(None, label(_("Loading ..."), "muted"), None), hbox(None, bar, None), None)
    )


class DeferredDialogs:
    """Defers UI that the user must see while the app is locked. Signing out discards the queue."""

    def __init__(self, shell: QWidget) -> None:
        self._shell = shell
        self._is_away = False
        self._deferred: list[Callable[[QWidget], None]] = []

    def run_when_present(self, callback: Callable[[QWidget], None]) -> None:
        """Call `callback` with the parent widget for dialogs, now or when the user unlocks the app."""
        if self._is_away:
            self._deferred.append(callback)
        else:
            callback(self._shell)

    def mark_away(self) -> None:
        """Start deferring. Call this before closing dialogs, which may ask to be shown again."""
        self._is_away = True

    def mark_present(self) -> None:
        """Stop deferring and run the queued callbacks."""
        self._is_away = False
        deferred = self._deferred
        self._deferred = []
        for callback in deferred:
            callback(self._shell)
