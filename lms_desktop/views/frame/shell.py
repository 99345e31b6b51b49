"""The frame around every screen of a signed-in person.

Where to go, who is here, and whether all work is safe.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from importlib import import_module

from PySide6.QtCore import Qt, QTimer, Signal
from PySide6.QtGui import QAction, QResizeEvent
from PySide6.QtWidgets import QFrame, QMenu, QStackedWidget, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.home import inbox as inbox_api
from lms_desktop.client.link import Event, LinkChanged
from lms_desktop.client.questions import questions as questions_api
from lms_desktop.client.recovery import changes as lost_changes
from lms_desktop.client.session import Role, Session
from lms_desktop.client.work import submit, unsubmitted, working_copies
from lms_desktop.client.work.lost_work import LostWork
from lms_desktop.protocol.local import Changed, ItemChanged, NodeStatus, StatusChanged
from lms_desktop.school.outcomes import Changes
from lms_desktop.translation import _, ngettext
from lms_desktop.views.frame.inbox import InboxDialog, Notifier, place_of
from lms_desktop.views.frame.palette import Destination, PaletteDialog
from lms_desktop.views.frame.saving import Saving
from lms_desktop.views.frame.shortcuts import ShortcutsDialog
from lms_desktop.views.frame.sidebar import HOMES, SCREENS, SYMBOLS, Sidebar
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.kept import flush_drafts
from lms_desktop.views.screen.page import Context, Page, Place, Presence
from lms_desktop.views.widgets.dialogs import KEYS
from lms_desktop.views.widgets.focus import look_after, tab_order
from lms_desktop.views.widgets.formats import follow_class
from lms_desktop.views.widgets.icons import IconLabel, icon
from lms_desktop.views.widgets.keep_on import Bridge
from lms_desktop.views.widgets.messages import CONNECTION, Messages
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.tasks import Afresh, Tasks
from lms_desktop.views.widgets.widgets import (
    Banner,
    Elided,
    Room,
    as_given,
    badge,
    bring_into_view,
    button,
    column,
    icon_button,
    label,
    named,
    relabel,
    restyle,
    row,
    shortcut,
)
from lms_desktop.views.work.waiting import (
    WaitingDialog,
    all_waiting,
    fewest_copies,
    standing_text,
    stored_text,
)

MAX_TRAIL = 50
INBOX_WIDTH = 58
NARROW = 1000  # pixels: a window that has less shows the sidebar only when it is asked for
BADGE_AT_MOST = 99
LOOK_AGAIN_MS = (
    10 * 60 * 1000
)  # what nobody's change tells of: a backup that is overdue, a machine that is off


class Shell(QWidget):
    """The signed-in window's content. `leaving(str)` asks for "lock", "switch" or "sign_out"."""

    leaving = Signal(str)

    def __init__(
        self,
        session: Session,
        messages: Messages,
        preferences: Preferences,
        *,
        seat: str,
        intervals: Intervals,
    ) -> None:
        super().__init__()
        self.session = session
        self.messages = messages
        self.tasks = Tasks(messages)
        self.saving = Saving(self.tasks)
        self.context = Context(
            session,
            messages,
            go=self.go,
            refresh_status=self.refresh_status,
            preferences=preferences,
            later=self.tasks.start,
            save=self.saving.start,
            talks={},
            presence=Presence(self),
            rewrapper=Rewrapper(session),
            intervals=intervals,
        )
        self._lost_work = LostWork(session)
        self.page: Page | None = None
        self.inbox: tuple[inbox_api.InboxItem, ...] = ()
        self._notifier = Notifier(self, preferences)
        self._notifier.opened.connect(self._on_notified)
        self._place = Place("")
        self._trail: list[Place] = []
        self._unsubmitted: dict[int, str] = {}
        self._edited = 0  # files whose changes exist only on this computer
        self._connected = True
        self._status_is_edited = False
        self._copies = 0
        self._quorum, self._removed, self._forgot = True, False, False
        self._pages = QStackedWidget()
        self.sidebar = Sidebar(session.school, session.person.role, self.go)
        self._header = self._make_header(seat)
        body = column(gap=0)
        body.addWidget(self._header)
        self.cut_off = Banner("", "warning")
        review = button(_("Review"), "header.lost_changes", on_click=self.show_lost_changes)
        self.lost_changes = Banner("", "warning", review)
        body.addLayout(column(self.cut_off, self.lost_changes, margins=(16, 8, 16, 0)))
        body.addWidget(Room(self._pages), 1)
        self.setLayout(row(self.sidebar, body, gap=0, stretch=1))
        self._bridge = Bridge(self)
        self._bridge.arrived.connect(self._on_event)
        self._unsubscribe = session.subscribe(self._bridge.arrived.emit)
        shortcut(self, "Alt+Left", self.back)
        for keys, what in KEYS:
            shortcut(self, keys, lambda what=what: self.leaving.emit(what))
        shortcut(self, "F5", self.refresh)
        shortcut(self, "F6", self._next_pane)
        shortcut(self, "Ctrl+K", self.show_palette)
        shortcut(self, "Ctrl+I", self.show_inbox)
        shortcut(self, "?", self.show_keys)
        for number in range(1, 10):
            shortcut(self, f"Ctrl+{number}", lambda number=number: self.sidebar.go_number(number))
        self._look = QTimer(self, interval=LOOK_AGAIN_MS)
        self._look.timeout.connect(self._look_again)
        self._look.start()
        self._afresh = Afresh(self, self.tasks, "frame", self._look_again, intervals.frame_debounce_ms)
        self.refresh_frame()
        self.go(Place(HOMES[session.person.role][0][0]))

    # Building

    def _make_header(self, seat: str) -> QFrame:
        frame = QFrame()
        frame.setObjectName("header")
        frame.setFixedHeight(56)
        self._menu = icon_button("menu", "header.menu", _("Screens and courses (F6)"))
        self._menu.setCheckable(True)
        self._menu.toggled.connect(self._fit_sidebar)
        self._menu.hide()
        self._back = icon_button("back", "header.back", _("Back (Alt+Left)"), self.back)
        self._title = Elided("", "muted")
        self.status = button("...", "header.status", kind="pill", on_click=self._explain_status)
        person = self.session.person
        self.person = button(
            as_given(person.name),
            "header.person",
            kind="quiet",
            symbol="person",
            accessible=_("{name}: lock, switch, sign out").format(name=person.name),
        )
        menu = named(QMenu(self.person), "header.person_menu", _("Person menu"))
        texts = (_("&Lock"), _("S&witch person"), _("Sign &out"))
        for text, symbol, (keys, what) in zip(texts, ("lock", "switch", "sign-out"), KEYS, strict=True):
            action = QAction(icon(symbol), f"{text}\t{keys}", menu)
            action.setObjectName(f"header.{what}")
            action.triggered.connect(lambda _=False, what=what: self.leaving.emit(what))
            menu.addAction(action)
        menu.addSeparator()
        edited = menu.addAction(icon("file"), _("&Edited files ..."))
        edited.setObjectName("header.edited")
        edited.triggered.connect(lambda: self.offer_edited(always=True))
        self.person.setMenu(menu)
        self._seat = label(seat, "muted")
        self._seat.setToolTip(_("This computer"))
        search = icon_button("search", "header.search", _("Search and go (Ctrl+K)"), self.show_palette)
        self.inbox_badge = badge(0)
        self.inbox_button = icon_button("inbox", "header.inbox", _("Inbox"), self.show_inbox)
        self.inbox_button.setFixedWidth(INBOX_WIDTH)
        self.inbox_button.setProperty("role", "badged")
        self.inbox_button.setLayout(row(None, self.inbox_badge, margins=(0, 0, 4, 0)))
        line = row(
            self._menu,
            self._back,
            self._title,
            search,
            self.inbox_button,
            self.status,
            8,
            IconLabel("machine", "muted", 16),
            self._seat,
            8,
            self.person,
            margins=(20, 0, 12, 0),
            stretch=2,
        )
        frame.setLayout(line)
        return frame

    # Going somewhere

    def go(self, place: Place) -> None:
        """Show a screen, and remember where the person came from."""
        self._menu.setChecked(False)
        if place == self._place:
            self.sidebar.mark(place)  # the click has unchecked its button
            self.refresh()
            return
        if self._place.name:
            self._trail = [*self._trail, self._place][-MAX_TRAIL:]
        if self.sidebar.has(place):
            self._trail = []
        self._show(place)

    def back(self) -> None:
        """Return to the screen before this one."""
        if self._trail:
            self._show(self._trail.pop())

    def _show(self, place: Place) -> None:
        module, kind = SCREENS[place.name]
        make: Callable[[Context, Place], Page] = getattr(import_module(f"lms_desktop.views.{module}"), kind)
        flush_drafts(self)
        old, self.page = self.page, make(self.context, place)
        self.page.setObjectName(f"page.{place.name}")
        self._place = place
        self._name_page()
        self._pages.addWidget(self.page)
        self._pages.setCurrentWidget(self.page)
        if old is None or old.isAncestorOf(self.focusWidget() or self):
            self.page.setFocus()
        if old is not None:
            old.close_page()
            self._pages.removeWidget(old)
            old.deleteLater()
        self._title.set_full(place.title)
        self._back.setVisible(bool(self._trail))
        self.sidebar.mark(place)
        self.page.refresh()

    def _name_page(self) -> None:
        """Say in the window's title, and to a screen reader, where the person is."""
        title = self._place.title or self.sidebar.title(self._place)
        self.setWindowTitle(title)
        if self.page is not None:
            self.page.setAccessibleName(title)

    def _next_pane(self) -> None:
        inside = self.sidebar.isAncestorOf(self.focusWidget() or self)
        if inside and self.page is not None:
            self._menu.setChecked(False)
            self.page.setFocus()
            self.page.focusNextChild()
        else:
            if self.sidebar.isHidden():
                self._menu.setChecked(True)
            self.sidebar.enter()

    def look_after_focus(self) -> bool:
        """Whether the focus was lost, and has been seen to: it stays on the screen."""
        return look_after(self.window(), self.page or self)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self.sidebar.fit(self.width())
        self._fit_sidebar()

    def _fit_sidebar(self) -> None:
        narrow = self.width() < NARROW
        shown = not narrow or self._menu.isChecked()
        if not shown and self.page is not None and self.sidebar.isAncestorOf(self.focusWidget() or self):
            self.page.setFocus()
        self._menu.setVisible(narrow)
        self.sidebar.setVisible(shown)

    def focusNextPrevChild(self, forward: bool) -> bool:
        if self.look_after_focus():
            return True
        here = self.window().focusWidget()
        order = list(tab_order(self.window(), here))  # messages at its foot as well
        if not order:
            return False
        at = order.index(here) if here in order else -1 if forward else 0
        reason = Qt.FocusReason.TabFocusReason if forward else Qt.FocusReason.BacktabFocusReason
        there = order[(at + (1 if forward else -1)) % len(order)]
        there.setFocus(reason)
        bring_into_view(self, there)
        return True

    # Keeping true

    def refresh(self) -> None:
        """Load the frame and the screen again."""
        self.refresh_frame()
        if self.page is not None:
            self.page.refresh()

    def refresh_frame(self) -> None:
        """Load what stands around the screen: courses, badge, pill."""
        self.tasks.start(self._load_frame(), key="frame")

    def _look_again(self) -> None:
        if not self.session.locked:
            self.refresh_frame()

    def refresh_status(self) -> None:
        """Load the pill again."""
        self.tasks.start(self._load_status(), key="status")

    def refresh_edited(self) -> None:
        """Update the status after another program has saved a working copy."""
        self.tasks.start(self._load_edited(), key="edited")
        if self.page is not None:
            self.page.on_files_edited()

    def offer_edited(self, *, always: bool = False) -> None:
        """List the edited working copies, by default only if one exists nowhere else."""
        self.tasks.start(self._offer_edited(always), key="offer")

    async def _load_edited(self) -> list[working_copies.EditedFile]:
        files = await asyncio.to_thread(working_copies.edited, self.session)
        before, self._edited = self._edited, sum(file.needs_reminder for file in files)
        if before != self._edited:
            self.refresh_status()
        return files

    async def _offer_edited(self, always: bool) -> None:
        files = await self._load_edited()
        if always or self._edited:
            from lms_desktop.views.frame.local_work import EditedFilesDialog  # loads Qt's print support

            self.context.presence.show(
                lambda shell: EditedFilesDialog(shell, self.context, files, self.refresh_edited).open()
            )

    async def _load_frame(self) -> None:
        self.sidebar.show_courses(await courses_api.courses(self.session, archived=True))
        self._name_page()
        await self.session.ready()  # nothing is notified, signed or kept before it is known who sits here
        await self._load_inbox()
        if self.session.person.role == Role.STUDENT:
            grades = sum(item.kind == inbox_api.InboxKind.FEEDBACK for item in self.inbox)
            self.sidebar.show_badge("grades", grades, _("unread"))
            counts = await questions_api.counts(self.session)
            self.sidebar.show_badge("questions", counts.unread, _("unread"))
            self.tasks.start(self._guard_work())
        else:
            counts = await questions_api.counts(self.session)
            self.sidebar.show_badge("answering", counts.unanswered, _("unanswered"))
            self.tasks.start(self.context.rewrapper.run())
        await self._count_lost_changes()
        await self._load_status()

    async def _count_lost_changes(self) -> None:
        count = await lost_changes.count(self.session)
        text = ngettext(
            "{n} of your changes was left out when the school's records were recovered.",
            "{n} of your changes were left out when the school's records were recovered.",
            count,
        )
        self.lost_changes.say(text.format(n=count) if count else "", "warning")

    def show_lost_changes(self) -> None:
        """Open the list of the person's changes that a recovery left out."""
        from lms_desktop.views.frame.lost_changes import LostChangesDialog  # rarely needed, slow to import

        LostChangesDialog(self, self.session, self.messages).open()

    async def _guard_work(self) -> None:
        for told in await self._lost_work.run():
            self.messages.warning(told)

    async def _load_inbox(self) -> tuple[inbox_api.InboxItem, ...]:
        self.inbox = await inbox_api.inbox(self.session)
        count = len(self.inbox)
        self.inbox_badge.setText(str(count) if count <= BADGE_AT_MOST else f"{BADGE_AT_MOST}+")
        self.inbox_badge.setVisible(count > 0)
        unread = ngettext("Inbox, {n} unread", "Inbox, {n} unread", count).format(n=count)
        self.inbox_button.setAccessibleName(unread if count else _("Inbox"))
        self.inbox_button.setToolTip(_("{inbox} (Ctrl+I)").format(inbox=self.inbox_button.accessibleName()))
        self._notifier.look(self.inbox)
        return self.inbox

    async def _load_status(self) -> None:
        await self.session.checkpoints.look()
        await self.session.sign_checkpoint()
        self._copies = await fewest_copies(self.session)
        self.show_standing(await self.session.status())
        if self.session.person.role is Role.STUDENT:
            self._unsubmitted = await unsubmitted.titles(self.session)
        if self._edited:  # they may have been submitted
            self.tasks.start(self._load_edited(), key="edited")
        items = await all_waiting(self.session)
        accepted = sum(item.accepted for item in items)
        self._show_status(len(items) - accepted, len(await submit.refused(self.session)), accepted)

    def _on_event(self, event: Event) -> None:
        if isinstance(event, LinkChanged):
            self._connected = event.connected
        if self.page is None:
            return  # locked: nothing can be opened now; all is loaded again when the person is back
        match event:
            case Changed(flags=flags):
                if flags & inbox_api.CHANGES:
                    self._afresh.soon()
                if flags & Changes.SCHOOL:
                    self.tasks.start(self._look_at_school(), key="school")
                if self.page is not None:
                    self.page.on_changes(Changes(flags))
            case ItemChanged():
                self.refresh_status()
                if self.page is not None:
                    self.page.on_item(event.item)
            case StatusChanged(status=status):
                self.show_standing(status)
                self.refresh_status()
            case LinkChanged(connected=connected):
                if connected:
                    self.messages.worked.emit(CONNECTION)
                    self.refresh()
                else:
                    self._show_status(0)

    async def _look_at_school(self) -> None:
        await self.session.look_at_school()
        self.sidebar.show_school(self.session.school)
        if self.page is not None:
            self.page.refresh()

    def show_standing(self, status: NodeStatus) -> None:
        """Show where this machine's node stands."""
        follow_class(status.ahead_ms)
        self._quorum, self._removed = status.quorum, status.removed
        self._forgot = status.forgotten is not None
        role = self.session.person.role
        self.cut_off.say(standing_text(self.session.checkpoints.words(), status, role), "warning")

    def _show_status(self, waiting: int, refused: int = 0, accepted: int = 0) -> None:
        self._status_is_edited = False
        if not self._connected:
            text, tone = _("Reconnecting ..."), "warning"
        elif waiting:
            text = ngettext("{n} item waiting", "{n} items waiting", waiting).format(n=waiting)
            tone = "warning"
        elif self._removed:
            text, tone = _("Out of the school"), "warning"
        elif not self._quorum:
            text, tone = _("Waiting for other machines"), "warning"
        elif self._forgot or self.lost_changes.text():
            text, tone = _("Some work is missing here"), "warning"
        elif refused:
            text = ngettext("{n} hand-in not accepted", "{n} hand-ins not accepted", refused).format(
                n=refused
            )
            tone = "danger"
        elif self._unsubmitted:
            text, tone = _("Not submitted yet"), "warning"
        elif accepted:
            text = ngettext("{n} item not copied yet", "{n} items not copied yet", accepted)
            text, tone = text.format(n=accepted), "warning"
        elif self._edited:
            self._status_is_edited = True
            text = ngettext("{n} edited file", "{n} edited files", self._edited)
            text, tone = text.format(n=self._edited), "warning"
        elif self._copies:
            text, tone = stored_text(self._copies), "success" if self._copies > 1 else "warning"
        else:
            text, tone = _("All work safe"), "success"
        self.status.setIcon(icon("check-circle" if tone == "success" else "clock", tone))
        relabel(self.status, text, _("Status: {text}").format(text=text))
        restyle(self.status, tone=tone)

    def show_inbox(self) -> None:
        """Show what waits for the person, and what the app has said since they came in."""
        InboxDialog(
            self, self.messages, self.session.zone, self.inbox, self._open_item, self._load_inbox
        ).open()

    def _open_item(self, item: inbox_api.InboxItem) -> None:
        place = place_of(item, self.session.person.role)
        if place is not None:
            self.go(place)
        else:
            self.show_waiting()

    def _on_notified(self) -> None:
        self.window().show()
        self.window().raise_()
        self.window().activateWindow()
        if not self.session.locked:
            self.show_inbox()

    def _explain_status(self) -> None:
        if self._status_is_edited:
            self.offer_edited(always=True)
        else:
            self.show_waiting()

    def show_waiting(self) -> None:
        """Show what is not safe yet, item by item."""
        WaitingDialog(self, self.session, self.messages).open()

    def show_palette(self) -> None:
        """Let the person type where to go."""
        screens = [
            Destination(place, text, "", SYMBOLS.get(place.name, "book"))
            for place, text in self.sidebar.screens()
        ]
        PaletteDialog(self, self.session, self.messages, screens, self.go).open()

    def show_keys(self) -> None:
        """Show the keys of this screen and of all screens."""
        ShortcutsDialog(self, self.messages, self.page.keys if self.page is not None else ()).open()

    async def put_away(self, timeout_s: float = 2.0) -> None:
        """Leave the screen and let what it still saves finish; call before the keys are wiped."""
        flush_drafts(self)
        if self.page is not None:
            self.page.close_page()
            self._pages.removeWidget(self.page)
            self.page.deleteLater()
            self.page = None
        for talk in self.context.talks.values():
            self.tasks.start(talk.cancel())
        self.context.talks.clear()
        if self.tasks.running:
            await asyncio.wait(self.tasks.running, timeout=timeout_s)

    def bring_back(self) -> None:
        """Show the screen again that was left by `put_away`."""
        self._show(self._place)
        self.refresh_frame()
        self.context.presence.come_back()

    def close_shell(self) -> None:
        """End everything that runs here; call before the session is signed out."""
        self._unsubscribe()
        self._look.stop()
        self._afresh.stop()
        self._notifier.end()
        if self.page is not None:
            self.page.close_page()
        self.tasks.cancel()
