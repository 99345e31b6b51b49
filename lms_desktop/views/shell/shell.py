"""The application shell: it opens pages, and passes the node's events to them and to the bars around them."""

import asyncio
from functools import partial

from PySide6.QtCore import QTimer, Signal
from PySide6.QtGui import QHideEvent, QResizeEvent, QShowEvent
from PySide6.QtWidgets import QApplication, QStackedWidget, QTabWidget, QWidget

from lms_desktop.client.class_setup.class_teachers import is_records_keeper, omit_unneeded_classes
from lms_desktop.client.connection.checkpoint import LedgerState
from lms_desktop.client.connection.link import ConnectionChanged, Event
from lms_desktop.client.courses.course import activate_courses
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import set_cluster_clock_offset
from lms_desktop.client.gradebook.grade_cache import GradeCache
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.local_work import LocalWork, LocalWorkTracker
from lms_desktop.client.messages import threads as threads_api
from lms_desktop.client.overview import inbox as inbox_api
from lms_desktop.client.overview.change_filter import ChangeFilter
from lms_desktop.client.people.appearance import load_appearance
from lms_desktop.client.session import Role, Session, may_end_access
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.client.workspaces.manager import WorkspaceManager
from lms_desktop.i18n import _
from lms_desktop.protocol.local import Changed, ItemChanged, NodeStatus, OutboxItem, StatusChanged
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import DeferredDialogs, Page, PageContext, Route, import_page
from lms_desktop.views.screen.reauthentication import confirm_commands
from lms_desktop.views.shell.appearance import apply_appearance
from lms_desktop.views.shell.background_jobs import BackgroundJobs
from lms_desktop.views.shell.catch_up import CatchUpCover
from lms_desktop.views.shell.conditions import Conditions
from lms_desktop.views.shell.exam_mode import ExamMode
from lms_desktop.views.shell.header import NARROW_WIDTH, ShellHeader
from lms_desktop.views.shell.inbox import (
    URGENT_MESSAGE,
    DesktopNotifier,
    StatusHistoryDialog,
    build_entries,
    route_for_item,
    show_kit_notice,
)
from lms_desktop.views.shell.lesson_bar import LessonBarSlot
from lms_desktop.views.shell.lesson_end import LessonEndWatcher
from lms_desktop.views.shell.pending_saves import PendingSaves
from lms_desktop.views.shell.projector import ProjectorCover, projected_page
from lms_desktop.views.shell.raised_hands import RaisedHandsIndicator
from lms_desktop.views.shell.shortcuts import ShortcutsDialog
from lms_desktop.views.shell.sidebar import NAV_ICONS, NAV_ITEMS, PAGES, Sidebar
from lms_desktop.views.shell.sync_indicator import SyncIndicator, SyncState, UserWrites, load_user_writes
from lms_desktop.views.submissions.sync_status import (
    SyncStatusDialog,
)
from lms_desktop.views.widgets.common import (
    FillScrollArea,
    MenuEntry,
    hbox,
    shortcut,
    vbox,
)
from lms_desktop.views.widgets.dialogs import PROJECTOR_KEY, SESSION_SHORTCUTS
from lms_desktop.views.widgets.focus import recover_lost_focus
from lms_desktop.views.widgets.notifications import CONNECTION_SOURCE, Notifier, ToastAction
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.reading_order import heading_text
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import ReloadTimer, TaskScope
from lms_desktop.views.widgets.unsynced_banner import EventBridge
from lms_desktop.views.widgets.view_state import ViewStates, collect_view_states, set_view_states

MAX_HISTORY = 50
INNER_NARROW_WIDTH = 1100  # pixels; replaces NARROW_WIDTH on a page that has a Back button
LOCAL_WORK_POLL_MS = 2_000
LOCKED_SOURCE = "locked"  # of the error that a workspace cannot sync
CHECKPOINT_DELAY_MS = 30_000
REFRESH_INTERVAL_MS = 10 * 60 * 1000  # no event reports an overdue backup or an offline machine


class Shell(QWidget):
    """The window's content while a user is signed in.

    `leave_requested` is emitted with "lock" or "sign_out". The window puts `conditions` in its
    status bar.
    """

    leave_requested = Signal(str)
    projection_started = Signal()
    _has_appearance = False

    def __init__(
        self,
        session: Session,
        messages: Notifier,
        preferences: Preferences,
        *,
        intervals: Intervals,
    ) -> None:
        super().__init__()
        self.session = session
        self.messages = messages
        self.tasks = TaskScope(messages)
        self.pending_saves = PendingSaves(self.tasks)
        self.context = PageContext(
            session,
            messages,
            navigate=self.navigate,
            go_back=self.go_back,
            sign_out=lambda: self.leave_requested.emit("sign_out"),
            refresh_status=self.refresh_status,
            reload_inbox=self._load_inbox,
            open_inbox_item=self._open_item,
            preferences=preferences,
            run_in_background=self.tasks.start,
            run_save=self.pending_saves.start,
            tutor_chats={},
            practice_rounds={},
            deferred_dialogs=DeferredDialogs(self),
            attention=AttentionTracker(session),
            rewrapper=Rewrapper(session),
            intervals=intervals,
            workspaces=WorkspaceManager(session, self.refresh_edited_files),
            shell=self,
            toggle_projector=self.toggle_projector,
            is_projecting=lambda: self.is_projecting,
            is_hand_in_bar=lambda course: self.lesson_bar.hand_course == course,
        )
        self.local_work = LocalWorkTracker(session, self.context.workspaces)
        self.lesson_bar = LessonBarSlot(self.context, lambda: self.page)
        session.confirm_commands = partial(confirm_commands, self, self.context)
        self._exam = ExamMode(self, self.context, self._on_exam_changed)
        self._jobs = BackgroundJobs(self, self.context, self.tasks, lambda: self.page is not None)
        self._change_filter = ChangeFilter(session)
        self._inbox_changes = ChangeSet()
        self._inbox_loader = inbox_api.InboxLoader(session)
        self._node_status: NodeStatus | None = None
        self.page: Page | None = None
        self.inbox: tuple[inbox_api.InboxItem, ...] = ()
        self._notifier = DesktopNotifier(self, preferences, session.person.number)
        self._notifier.call_arrived.connect(self._announce_call)
        self._notifier.opened.connect(self._on_notification_clicked)
        self._route = Route("")
        self._history: list[tuple[Route, int, ViewStates]] = []  # each page with its selected tab
        self._work = UserWrites()
        self._shown_work = LocalWork()
        self._connected = True
        self.is_projecting = False
        """Whether names and grades are hidden."""
        self._pages = QStackedWidget()
        self.sidebar = Sidebar(session.school, session.person.role, self.navigate)
        self._hands = RaisedHandsIndicator(self.context)
        self.status = SyncIndicator(session.person.role)
        self._header = self._build_header()
        self.lesson_end = LessonEndWatcher(
            self, self.context, self.pending_saves, self.local_work, self._shows_exam
        )
        self.conditions = Conditions(self, self.context, self.tasks, self.lesson_end)
        self.status_banner = self.conditions.connection
        page_area = FillScrollArea(self._pages)
        self._cover = CatchUpCover(page_area)
        self._cover.lifted.connect(self._on_cover_lifted)
        body = vbox(self._header, vbox(page_area, self._cover, gap=0), self.lesson_bar, gap=0, stretch=1)
        self.setLayout(hbox(self.sidebar, body, gap=0, stretch=1))
        self._bridge = EventBridge(self)
        self._bridge.received.connect(self._on_event)
        self._unsubscribe = session.subscribe(self._bridge.received.emit)
        self._add_shortcuts()
        self._start_timers(intervals)
        self.refresh()
        self.navigate(self._home)

    def _start_timers(self, intervals: Intervals) -> None:
        self._refresh_timer = QTimer(self, interval=REFRESH_INTERVAL_MS)
        self._refresh_timer.timeout.connect(self._refresh_if_unlocked)
        self._refresh_timer.start()
        self._local_work_timer = QTimer(self, interval=LOCAL_WORK_POLL_MS)
        self._local_work_timer.timeout.connect(self._poll_local_work)
        self._local_work_timer.start()
        self._checkpoint_timer = QTimer(self, singleShot=True, interval=CHECKPOINT_DELAY_MS)
        self._checkpoint_timer.timeout.connect(self.refresh_status)
        self._refresh_debouncer = ReloadTimer(
            self, self.tasks, "navigation", self._apply_inbox_changes, intervals.sidebar_debounce_ms
        )

    @property
    def _home(self) -> Route:
        return Route(NAV_ITEMS[self.session.person.role][0][0])

    def _add_shortcuts(self) -> None:
        shortcut(self, "Alt+Left", self.go_back)
        if self.isRightToLeft():  # where the Back button points
            shortcut(self, "Alt+Right", self.go_back)
        for keys, mode in SESSION_SHORTCUTS:
            shortcut(self, keys, lambda mode=mode: self.leave_requested.emit(mode))
        shortcut(self, PROJECTOR_KEY, self.toggle_projector)
        shortcut(self, "F5", self.refresh)
        shortcut(self, "F6", self._focus_next_pane)
        shortcut(self, "F8", self.lesson_bar.toggle_focus)
        shortcut(self, "Ctrl+K", self.show_palette)
        shortcut(self, "?", self.show_shortcuts)
        for number in range(1, 10):
            shortcut(self, f"Ctrl+{number}", lambda number=number: self.sidebar.activate_item(number))

    # Layout

    def showEvent(self, event: QShowEvent) -> None:
        self.conditions.update_visibility()

    def hideEvent(self, event: QHideEvent) -> None:
        self.conditions.update_visibility()

    def _build_header(self) -> ShellHeader:
        person = self.session.person
        entries: list[MenuEntry] = [
            ("edited", "file", _("&Edited files ..."), lambda: self.show_edited_files(always=True)),
            ("history", "history", _("Status history"), self.show_status_history),
        ]
        if person.role is not Role.STUDENT:
            entries += [
                ("backup", "shield", _("Back up to a &USB stick ..."), self.show_stick_backup),
                ("lock", "lock", _("&Lock") + "\tCtrl+L", lambda: self.leave_requested.emit("lock")),
            ]
        header = ShellHeader(person.name, entries, (self._hands.button, self.status))
        self.status.clicked.connect(self._on_status_clicked)
        header.menu.toggled.connect(self._fit_sidebar)
        header.back.clicked.connect(self.go_back)
        header.search.clicked.connect(self.show_palette)
        header.sign_out.clicked.connect(lambda: self.leave_requested.emit("sign_out"))
        return header

    # Navigation

    def navigate(self, route: Route) -> None:
        """Open a page and add the current one to the history. Sidebar destinations clear the history."""
        self._header.menu.setChecked(False)
        if not self._exam.allows(route):
            return
        if route == self._route:
            self.sidebar.set_current(route)  # the click has unchecked its button
            self.refresh()
            return
        if self.page is not None:
            tabs = self._page_tabs()
            visit = (
                self._route,
                tabs.currentIndex() if tabs is not None else 0,
                collect_view_states(self.page),
            )
            self._history = [*self._history, visit][-MAX_HISTORY:]
        if self.sidebar.has_route(route) and route.item is None:
            self._history = []
        self._show_page(route)

    def go_back(self) -> None:
        """Return to the previous page, its selected tab and the user's place in its lists."""
        if self._history and self._exam.route is None:
            route, tab, states = self._history.pop()
            self._show_page(route)
            assert self.page is not None
            set_view_states(self.page, states)
            if (tabs := self._page_tabs()) is not None:
                tabs.setCurrentIndex(tab)

    def _shows_exam(self) -> bool:
        is_timed = self._route.name == "attempt" and self.page is not None and self.page.prevents_idle_lock
        return is_timed or (self.is_in_exam and self.page is not None)

    def _on_exam_changed(self) -> None:
        route = self._exam.route
        self._history = []
        if route is not None and not self._exam.allows(self._route):
            self._route = route
            if self.page is not None:
                self._show_page(route)
        self._allow_lesson_bar()
        self._header.back.hide()
        self._header.search.setVisible(route is None)
        self._header.help.setVisible(route is None)
        self._fit_sidebar()

    def _allow_lesson_bar(self) -> None:
        is_busy = self.page is not None and self.page.needs_full_attention
        self.lesson_bar.restrict(is_in_exam=self.is_in_exam, is_busy=is_busy)

    @property
    def is_in_exam(self) -> bool:
        """Whether the window is kept on a student's exam."""
        return self._exam.route is not None

    @property
    def help_key(self) -> str:
        """The key of the current page or tab in `PAGE_TOPICS`."""
        if self.page is not None and self.page.is_loaded:
            return self.page.help_key or self._route.name
        return self._route.name

    def toggle_projector(self) -> None:
        """Hide or show names and grades."""
        if self.page is None or self.session.person.role is Role.STUDENT:
            return
        self.is_projecting = not self.is_projecting
        self.conditions.set_projecting(self.is_projecting)
        for control in (self._header.search, self.status):
            control.setEnabled(not self.is_projecting)
        if self.is_projecting:
            self.projection_started.emit()
        else:
            self._notifier.update_items(self.inbox)  # what arrived meanwhile
        if self.page.can_project:
            self.page.set_projecting(self.is_projecting)
        else:
            self._show_page(self._route)

    def _page_tabs(self) -> QTabWidget | None:
        return self.page.find_tabs() if self.page is not None else None

    def _show_page(self, route: Route) -> None:
        page_class = import_page(*PAGES[route.name])
        if self.is_projecting and not getattr(page_class, "can_project", False):
            page_class = projected_page(route)
        old = self.page
        self.page = page_class(self.context, route)
        self.page.set_projecting(self.is_projecting)
        self.page.setObjectName(f"page.{route.name}")
        self.page.retitled.connect(self._header.title.set_full_text)
        self.page.loaded.connect(self._announce_page)
        self.page.rerouted.connect(self._on_rerouted)
        self.page.replaced_by.connect(self._show_page)
        self.page.attention_changed.connect(self._allow_lesson_bar)
        self._route = route
        self._allow_lesson_bar()
        self._update_title()
        self._pages.addWidget(self.page)
        self._pages.setCurrentWidget(self.page)
        if old is None or old.isAncestorOf(self.focusWidget() or self):
            self.page.setFocus()
        if old is not None:
            old.close_page()
            self._pages.removeWidget(old)
            old.deleteLater()
        self._header.title.set_full_text("" if page_class is ProjectorCover else route.title)
        self._update_back_button()
        self.sidebar.set_current(route)
        if self._shown_work.unsubmitted:
            self.refresh_status()
        self._fit_sidebar()
        self.page.refresh()
        self._show_inbox()

    def _update_back_button(self) -> None:
        """Label the arrow unless it leads to the title beside it, which would be read as its label."""
        if not self._history:
            self._header.back.hide()
            return
        previous, _tab, _states = self._history[-1]
        if previous.name in NAV_ICONS and self.sidebar.has_route(previous):
            text = self.sidebar.title_for(previous)
        elif (previous.title or self.sidebar.title_for(previous)) == self._route.title:
            text = ""
        else:
            text = _("Back")
        self._header.show_back(text)

    def _on_rerouted(self, route: Route) -> None:
        self._route = route

    def _announce_page(self) -> None:
        """Speak the loaded page's heading, unless that was already its name when it took the focus."""
        if self.page is None:
            return
        earlier_name = self.page.accessibleName()
        self._update_title()
        if self.focusWidget() is self.page and self.page.accessibleName() != earlier_name:
            announce(self.page, self.page.accessibleName())

    def _update_title(self) -> None:
        """Set the window title and the page's accessible name."""
        title = self._route.title or self.sidebar.title_for(self._route)
        if isinstance(self.page, ProjectorCover):  # the title may name a student
            title = _("Hidden for the projector")
        self.setWindowTitle(title)
        if self.page is not None:
            self.page.setAccessibleName(heading_text(self.page) or title)

    def _focus_next_pane(self) -> None:
        inside = self.sidebar.isAncestorOf(self.focusWidget() or self)
        if inside and self.page is not None:
            self._header.menu.setChecked(False)
            self.page.setFocus()
            self.page.focusNextChild()
        else:
            if self.sidebar.isHidden():
                self._header.menu.setChecked(True)
            self.sidebar.focus_first_item()

    def show_stick_backup(self) -> None:
        """Open the dialog that backs up the school to a USB stick."""
        from lms_desktop.views.machines.stick_backup import StickBackupDialog  # not needed at sign-in

        StickBackupDialog(self, self.context).open()

    def recover_focus(self) -> bool:
        """Move keyboard focus back to the page if it was lost. Return whether it was."""
        return recover_lost_focus(self.window(), self.page or self)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self.sidebar.fit_width(self.width())
        self._header.fit_labels()
        self._update_back_button()
        self._fit_sidebar()

    def _fit_sidebar(self) -> None:
        needed = INNER_NARROW_WIDTH if self._history else NARROW_WIDTH
        narrow = self.width() < needed or (self.page is not None and self.page.needs_full_width)
        shown = (not narrow or self._header.menu.isChecked()) and self._exam.route is None
        if not shown and self.page is not None and self.sidebar.isAncestorOf(self.focusWidget() or self):
            self.page.setFocus()
        self._header.menu.setVisible(narrow and self._exam.route is None)
        self.sidebar.setVisible(shown)

    # Refreshing

    def refresh(self) -> None:
        """Reload the sidebar, the header and the current page."""
        self.session.feature_state(GradeCache).clear()
        self.context.attention.invalidate()
        self.refresh_navigation()
        self.lesson_bar.refresh()
        if self.page is not None:
            self.page.refresh()

    def refresh_navigation(self, changes: ChangeSet = inbox_api.EVERYTHING) -> None:
        """Reload the sidebar's courses, the badges, the sync status and the inbox after `changes`."""
        self._exam.refresh()
        self._jobs.refresh_pins()
        self.tasks.start(self._load_navigation(changes), key="navigation")

    def _on_cover_lifted(self) -> None:
        self.context.attention.invalidate()
        if self.page is not None:
            self._show_page(self._route)  # a reload would show the outdated content meanwhile
            self.refresh_navigation()
            self.lesson_bar.refresh()

    def _refresh_if_unlocked(self) -> None:
        if not self.session.locked:
            self.refresh_navigation()

    def _apply_inbox_changes(self) -> None:
        changes = self._inbox_changes
        self._inbox_changes = ChangeSet()
        if self.session.locked:
            return
        if self.session.person.role is Role.STUDENT or not changes.is_individual_work:
            self.refresh_navigation(changes)
        elif work := changes.select(Changes.SUBMISSIONS | Changes.GRADES):
            self.tasks.start(self._load_inbox(work), key="navigation")
            self.tasks.start(self.context.rewrapper.run_if_stale(work))
            if work.areas & Changes.GRADES:
                self._jobs.share_team_work()

    def refresh_status(self) -> None:
        """Reload the sync status in the header."""
        self.tasks.start(self._load_status(), key="status")

    def refresh_edited_files(self) -> None:
        """Update the status after another program has saved a working copy."""
        self.tasks.start(self._scan_local_work(), key="edited")
        self.lesson_bar.update_visibility()  # Staff may have lowered a hand.
        if self.page is not None:
            self.page.on_files_edited()
            self.refresh_status()

    def _poll_local_work(self) -> None:
        if self.page is None or self.session.locked:
            return
        self._show_local_work()
        if not self.tasks.is_running("send"):
            self.tasks.start(self.local_work.send(), key="send")

    def _show_local_work(self) -> None:
        if self.local_work.work != self._shown_work:
            self._show_status(self._work)

    async def _scan_local_work(self) -> None:
        before = len(self.local_work.work.edited_files)
        has_grown = len((await self.local_work.scan()).edited_files) > before
        self._show_local_work()
        if has_grown and not self.session.locked:  # perhaps in a workspace that is not open
            self.tasks.start(self.local_work.recover())
        elif has_grown and self.context.workspaces.opened:
            text = _("Your workspace does not sync while the app is locked.")
            self.messages.error(ClientError(text, hint=_("Unlock it to continue.")), LOCKED_SOURCE)

    def show_edited_files(self, *, always: bool = False) -> None:
        """List the files edited in other programs. Unless `always`, only if one has no other copy."""
        self.tasks.start(self._show_edited_files(always), key="offer")

    async def _show_edited_files(self, always: bool) -> None:
        await self._scan_local_work()
        files = self.local_work.files
        if (always or any(file.needs_reminder for file in files)) and self._exam.route is None:
            from lms_desktop.views.shell.local_work import EditedFilesDialog  # loads Qt's print support

            self.context.deferred_dialogs.run_when_present(
                lambda shell: EditedFilesDialog(shell, self.context, files, self.refresh_edited_files).open()
            )

    async def _load_navigation(self, changes: ChangeSet) -> None:
        if self._node_status is None:
            self._cover.show_status(await self.session.status())
        courses = await self._change_filter.load_courses()
        listed = await omit_unneeded_classes(self.session, [row for row in courses if row.is_listed])
        self.sidebar.set_courses(listed, has_past=self._change_filter.has_past_courses)
        self.sidebar.show_transcripts(is_keeper=await is_records_keeper(self.session))
        self._update_title()
        await self.session.wait_for_keys()  # do not notify, sign or store anything before authentication
        if not self._cover.isHidden():
            await self._load_status()
            return  # the inbox and badges would be outdated
        if not self._has_appearance:
            apply_appearance(self.window(), self.context, await load_appearance(self.session))
            self._has_appearance = True
        await self._load_inbox(changes)
        if self.session.person.role == Role.STUDENT:
            grades = sum(item.kind == inbox_api.InboxKind.FEEDBACK for item in self.inbox)
            self.sidebar.set_badge("grades", grades, _("unread"))
            counts = await threads_api.load_counts(self.session)
            self.sidebar.set_badge("questions", counts.unread, _("unread"))
        else:
            counts = await threads_api.load_counts(self.session)
            self.sidebar.set_badge("staff_questions", counts.unanswered, _("unanswered"))
        self._jobs.recover_work()
        self._jobs.release_scores(changes)  # also those that arrived while the user was away
        await self.conditions.load()
        await self._load_status()
        await activate_courses(self.session, courses)  # last, so that downloads do not delay the first page

    async def _load_inbox(self, changes: ChangeSet = inbox_api.EVERYTHING) -> tuple[inbox_api.InboxItem, ...]:
        self.inbox = await self._inbox_loader.load(changes)
        self._show_inbox()
        if all(item.kind is not inbox_api.InboxKind.CALL_FOR_HELP for item in self.inbox):
            self.messages.resolved.emit(inbox_api.InboxKind.CALL_FOR_HELP.value)
        self._notifier.update_items(self.inbox, is_projecting=self.is_projecting)
        return self.inbox

    def _announce_call(self, call: inbox_api.InboxItem) -> None:
        open_call = ToastAction(_("Open"), lambda: self.context.open_inbox_item(call))
        self.messages.warning(_(URGENT_MESSAGE), action=open_call, source=call.kind)
        QApplication.alert(self.window())

    def _show_inbox(self) -> None:
        entries = build_entries(self.inbox, self.session.person.role)
        count = sum(entry.is_notification for entry in entries)
        self.sidebar.set_badge(self._home.name, count, _("unread"))
        if self.page is not None:
            self.page.set_inbox(entries)

    async def _load_status(self) -> None:
        await self.session.checkpoints.check()
        await self.session.sign_checkpoint()
        status = await self.session.status()
        self.show_node_status(status)
        work = await load_user_writes(self.session, status, await self.local_work.load_unsubmitted())
        if self.local_work.work.edited_files:  # they may have been submitted
            self.tasks.start(self._scan_local_work(), key="edited")
        self._show_status(work)

    def _on_event(self, event: Event) -> None:
        if isinstance(event, ConnectionChanged):
            self._connected = event.connected
        self.lesson_end.on_event(event)
        if may_end_access(event):
            self.tasks.start(self.session.check_access(), key="access")
        if self.page is None:
            return  # locked: nothing can be decrypted, and unlocking reloads everything
        match event:
            case Changed() if self._cover.isHidden() or event.flags & Changes.SCHOOL:
                self._on_changes(self._change_filter.select(event, self.page.course_id))
            case ItemChanged():
                self._on_outbox_item(event.item)
            case StatusChanged(status=status):
                self._on_status(status)
            case ConnectionChanged(connected=connected):
                if connected:
                    self.messages.resolved.emit(CONNECTION_SOURCE)
                    self.refresh()
                else:
                    self._show_status(self._work)

    def _on_outbox_item(self, item: OutboxItem) -> None:
        if self._exam.route is not None:
            self._exam.refresh()
        self.refresh_status()
        if self.page is not None:
            self.page.on_outbox_item(item)

    def _on_changes(self, changes: ChangeSet) -> None:
        self.context.attention.note_changes(changes)
        self.lesson_bar.on_changes(changes)
        self._jobs.release_scores(changes)
        if inbox_changes := changes.select(inbox_api.INBOX_CHANGES):
            self._inbox_changes |= inbox_changes
            self._refresh_debouncer.schedule()
        if changes.areas & (Changes.QUIZZES | Changes.SUBMISSIONS):
            self._exam.refresh()
        if changes.areas & Changes.COURSES:
            self._jobs.refresh_pins()
        if changes.areas & Changes.SCHOOL:
            self.tasks.start(self._reload_school_settings(), key="school")
        if self.page is not None:
            self.page.on_changes(changes)

    def _on_status(self, status: NodeStatus) -> None:
        """Handle a status event from the node.

        Every command in the school causes one. If only the log position has advanced, updating the user's
        audit checkpoint is left to a timer.
        """
        is_routine = self._node_status is not None and status.only_advances(self._node_status)
        if not is_routine or self.session.checkpoints.state is not LedgerState.CURRENT:
            self.show_node_status(status)
            self.refresh_status()
        elif not self._checkpoint_timer.isActive():
            self._checkpoint_timer.start()

    async def _reload_school_settings(self) -> None:
        await self.session.refresh_settings()
        self.sidebar.set_school_name(self.session.school)
        if self.page is not None:
            self.page.refresh()
        if self.session.person.role is not Role.STUDENT:
            await self.conditions.load_waiting_changes()

    def show_node_status(self, status: NodeStatus) -> None:
        """Apply the node's status: update the clock offset and the warning banner."""
        self._node_status = status
        self._cover.show_status(status)
        set_cluster_clock_offset(status.ahead_ms)
        self.conditions.show_node_status(status)

    def _show_status(self, work: UserWrites) -> None:
        self._work = work
        self._shown_work = self.local_work.work
        state = SyncState(
            work,
            self._shown_work,
            self._node_status,
            is_connected=self._connected,
            has_lost_changes=bool(self.conditions.lost_changes.text()),
            open_assignment=None if self.page is None else self.page.assignment_id,
        )
        self.status.show_state(state)

    def show_status_history(self) -> None:
        """List the status bar's earlier messages. They can name students, so a projector never shows them."""
        if self._exam.route is None and not self.is_projecting:
            StatusHistoryDialog(self, self.messages, self.session.zone).open()

    async def submit_work(self, route: Route) -> bool:
        """Open an assignment and submit the work prepared for it. If that fails, its page says why."""
        if (self._route.name, self._route.key) != (route.name, route.key):
            self.navigate(route)
        if self.page is None or self.page.assignment_id != route.key:
            return False
        return bool(await self.page.tasks.start(self.page.submit_work()))

    def _open_item(self, item: inbox_api.InboxItem) -> None:
        route = route_for_item(item, self.session.person.role)
        if route is not None:
            self.navigate(route)
        elif item.kind is inbox_api.InboxKind.RECOVERY_KIT:
            show_kit_notice(self, item, self.messages)
        elif item.notice is not None:
            self.conditions.show_unsent_work(rejection=item.notice.row.rejection)
        else:
            self.show_sync_status()

    def _on_notification_clicked(self) -> None:
        self.window().show()
        self.window().raise_()
        self.window().activateWindow()
        if not self.session.locked:
            self.navigate(self._home)

    def _on_status_clicked(self) -> None:
        if self.status.shows_edited_files:
            self.show_edited_files(always=True)
        else:
            self.show_sync_status()

    def show_sync_status(self) -> None:
        """Open the list of the user's items that are not yet durable."""
        SyncStatusDialog(self, self.session, self.messages, self.local_work).open()

    def show_palette(self) -> None:
        """Open the search palette."""
        from lms_desktop.views.shell.search_commands import PaletteItem  # not needed at sign-in
        from lms_desktop.views.shell.search_palette import PaletteDialog

        if self._exam.route is not None or self.is_projecting:
            return
        pages = [
            PaletteItem(route, text, "", NAV_ICONS.get(route.name, "book"))
            for route, text in self.sidebar.visible_pages()
        ]
        PaletteDialog(self, self.context, pages).open()

    def show_shortcuts(self) -> None:
        """Open the list of keyboard shortcuts, including those of the current page."""
        ShortcutsDialog(
            self, self.messages, self.page.innermost.shortcut_help if self.page is not None else ()
        ).open()

    async def suspend(self, timeout_s: float = 2.0) -> None:
        """Close the page, cancel tutor requests and wait for running tasks. Call before wiping the keys."""
        self._checkpoint_timer.stop()
        self.lesson_bar.stop()
        self._jobs.suspend()
        if self.page is not None:
            self.page.close_page()
            self._pages.removeWidget(self.page)
            self.page.deleteLater()
            self.page = None
            self._jobs.report_signed_in()
        for conversation in self.context.tutor_chats.values():
            self.tasks.start(conversation.cancel())
        self.context.tutor_chats.clear()
        self.context.practice_rounds.clear()
        self.context.scratch_copies.clear()
        self.context.attention.clear()
        for job in self.context.scan_imports.values():
            job.stop()
        await self.context.workspaces.suspend()
        if self.tasks.running:
            await asyncio.wait(self.tasks.running, timeout=timeout_s)
        if not self.session.locked:
            await self.session.local_autosaves.flush()
        await self.local_work.scan()

    def resume(self) -> None:
        """Reopen the page that `suspend` closed."""
        self._change_filter = ChangeFilter(self.session)  # it missed events while locked
        self.context.workspaces.resume()
        self.messages.resolved.emit(LOCKED_SOURCE)
        self._show_page(self._route)
        self._jobs.report_signed_in()
        self.refresh_navigation()
        self.lesson_bar.refresh()
        self.context.deferred_dialogs.mark_present()

    def shutdown(self) -> None:
        """Stop all timers, subscriptions and tasks. Call before signing out."""
        self._unsubscribe()
        self.conditions.transfers.stop()
        self.lesson_end.stop()
        self.lesson_bar.stop()
        self._hands.stop()
        self.context.workspaces.stop()
        self._exam.restore_window()
        self._refresh_timer.stop()
        self._local_work_timer.stop()
        self._jobs.stop()
        self._checkpoint_timer.stop()
        self._refresh_debouncer.stop()
        self._notifier.stop()
        if self.page is not None:
            self.page.close_page()
        self.tasks.cancel()
