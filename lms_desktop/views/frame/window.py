"""The app's window: what stands in it before, while and after somebody is signed in, and who moves it on.

The sign-in is painted before anything that it does not need is imported: `begin` brings the rest.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Coroutine, Set
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

from PySide6.QtCore import QEvent, QSize
from PySide6.QtGui import QCloseEvent, QPaintEvent
from PySide6.QtWidgets import QStackedWidget, QWidget

from lms_desktop.client.errors import ClientError, DocumentFailed, NodeUnreachable
from lms_desktop.translation import _
from lms_desktop.views.entry.signin import LockView, PassphraseView, SignInView
from lms_desktop.views.frame.copy_watcher import CopyWatcher
from lms_desktop.views.frame.idle import Countdown, IdleWatch, system_clocks
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.widgets.dialogs import put_away, was_put_away
from lms_desktop.views.widgets.keep_on import KeepOn
from lms_desktop.views.widgets.messages import Messages, Toasts
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import EmptyState, button, column, named

if TYPE_CHECKING:
    from lms_desktop.client.link import Link
    from lms_desktop.client.machines.setup import MachineStage
    from lms_desktop.client.session import Person, Session
    from lms_desktop.client.signin import FirstSignIn
    from lms_desktop.views.frame.shell import Shell

SIZE = (1280, 800)
FRAME = QSize(8, 40)  # of what a window manager draws around a window, at most
SMALLEST = (640, 360)  # a small display at 200 %; the screens scroll where they need more
STAGE_AGAIN_S = 1.0
TIDY_S = 2.0
QUIT_SETTLE_S = 60.0
"""On quitting, a file saved this recently counts as still open: no later check can tell."""
SEAT_LEFT_MINUTES = 15  # that a student's locked seat is kept for them
AHEAD = ("lms_desktop.client.signin", "lms_desktop.views.frame.shell", "lms_desktop.views.home.today")


class AppWindow(QWidget):
    """One window: starting, welcome, sign-in, signed in, locked."""

    def __init__(
        self,
        user_data: Path,
        preferences: Preferences,
        *,
        known: bool,
        intervals: Intervals | None = None,
        clocks: Callable[[], tuple[float, float]] = system_clocks,
    ) -> None:
        """Show the sign-in at once where this machine is `known` to have a school; `begin` does the rest."""
        super().__init__()
        self.setObjectName("window")
        self.setMinimumSize(*SMALLEST)
        self.resize(QSize(*SIZE).boundedTo(self.screen().availableSize() - FRAME))
        if not preferences.geometry.isEmpty():
            self.restoreGeometry(preferences.geometry)
        self.link: Link | None = None
        self.painted = asyncio.Event()
        self._begun = asyncio.Event()
        self.session: Session | None = None
        self.shell: Shell | None = None
        self._prepared: Shell | None = None
        self._in_use: Set[Path] | None = None
        """What the person whose seat is locked was handing in."""
        self.user_data = user_data
        self._preferences = preferences
        self._intervals = intervals or Intervals()
        self._machine = ""
        self._version_note_shown = False
        self._school = ""
        self._stack = QStackedWidget()
        self._stack.currentChanged.connect(self._name_window)
        self.keep_on = KeepOn()
        self.messages = Messages(self)
        self.toasts = Toasts(self, self.messages)
        self.setLayout(column(self.keep_on, self._stack, self.toasts, gap=0, stretch=1))
        self.tasks = Tasks(self.messages)
        self.sign_in_view = SignInView()
        self.sign_in_view.sign_in.connect(self._sign_in)
        self.sign_in_view.use_slip.connect(self._use_slip)
        self.sign_in_view.back_to_locked.connect(lambda: self._show_lock())
        self.keep_on.status_changed.connect(self.sign_in_view.show_standing)
        self._stack.addWidget(self.sign_in_view)
        self.copies = CopyWatcher(self, user_data, self.messages)
        self._idle = IdleWatch(self, lambda: preferences.idle_minutes, clocks, self._idle_outside)
        self._idle.over.connect(self.lock)
        self._left = Countdown(self, lambda: SEAT_LEFT_MINUTES, clocks, self._idle_outside)
        self._left.over.connect(self._give_seat_back)
        self._offered_pin = False
        if not known:
            self.show_view(EmptyState("clock", _("Starting ...")))
        theme.dress(self)

    def paintEvent(self, event: QPaintEvent) -> None:
        super().paintEvent(event)
        self.painted.set()

    def changeEvent(self, event: QEvent) -> None:
        """See to the focus before Qt does: behind a dialog its widget may have gone."""
        super().changeEvent(event)
        active = event.type() == QEvent.Type.ActivationChange and self.isActiveWindow()
        if active and self.shell is not None and self.shell.isVisible():
            self.shell.look_after_focus()

    def focusNextPrevChild(self, forward: bool) -> bool:
        """Let Tab go round the whole window while somebody is signed in."""
        if self.shell is not None and self.shell.isVisible():
            return self.shell.focusNextPrevChild(forward)
        return super().focusNextPrevChild(forward)

    def begin(self, link: Link) -> None:
        """Find out over the link what this machine is ready for, and go on from there."""
        self.link = link
        self._begun.set()
        self.keep_on.begin(link)
        self.tasks.start(self._find_stage(), key="stage")
        self.tasks.start(self._import_ahead())

    async def _import_ahead(self) -> None:
        """Import what comes after the sign-in, in a thread: the person types meanwhile."""
        for name in AHEAD:
            await asyncio.to_thread(import_module, name)
        self.copies.start()

    def show_view(self, view: QWidget) -> None:
        """Let a view take the window."""
        old = self._stack.currentWidget()
        if self._stack.indexOf(view) < 0:
            self._stack.addWidget(view)
        self._stack.setCurrentWidget(view)
        if old is not None and old not in (view, self.sign_in_view, self.shell):
            self._stack.removeWidget(old)
            old.deleteLater()

    # Before sign-in

    async def _find_stage(self) -> None:
        """Wait for the node, then show what this machine is ready for."""
        await asyncio.to_thread(import_module, "lms_desktop.client.machines.setup")
        from lms_desktop.client.machines import setup

        while True:
            try:
                found = await setup.stage(self.link)
            except NodeUnreachable:
                continue  # the link keeps trying; a node that cannot start says so by `node_failed`
            if found.stage != setup.Stage.JOINING:
                break
            self._show_joining(found.words)
            await asyncio.sleep(STAGE_AGAIN_S)
        self.on_stage(found)

    def _show_joining(self, words: str) -> None:
        """Say that a provisioned machine joins by itself, and what holds it up; it needs no wizard."""
        told = _(words) if words else _("It fetches the school's records. Then you can sign in.")
        view = self._stack.currentWidget()
        if isinstance(view, EmptyState) and view.objectName() == "window.joining":
            view.sentence.setText(told)
            return
        self.show_view(
            named(EmptyState("clock", _("This computer joins its school ..."), told), "window.joining", told)
        )

    def show_place(self, school: str) -> None:
        """Say to which school this computer belongs."""
        self.sign_in_view.show_place(school, self._machine)
        self._school = school
        self._name_window()

    def _name_window(self) -> None:
        """Say in the title where the person is, for who looks for this window among others."""
        view = self._stack.currentWidget()
        parts = (view.windowTitle() if view is not None else "", self._school, _("LMS Desktop"))
        self.setWindowTitle(" - ".join(filter(None, parts)))

    def on_stage(self, found: MachineStage) -> None:
        """Show what this machine is ready for."""
        from lms_desktop.client.machines.setup import Stage

        self._machine = found.machine_name
        self.show_place(found.school)
        if found.stage == Stage.READY:
            if self.shell is not None and self.session is not None and not self.session.locked:
                self.show_view(self.shell)
            elif self._stack.currentWidget() is not self.sign_in_view:
                self.show_view(self.sign_in_view)
                self.sign_in_view.login.setFocus()
            return
        from lms_desktop.views.frame.first_start import FirstStart

        self._first_start = FirstStart(self, found.machine_name)

    def node_failed(self, reason: str, again: Callable[[], None]) -> None:
        """Say that this computer's service cannot run, and why."""
        retry = button(_("&Try again"), "window.retry", kind="primary", on_click=again)
        self.show_view(EmptyState("alert", _("The LMS Desktop service cannot start"), reason, retry))

    def node_restarted(self) -> None:
        """Wait for the node again."""
        self.show_view(EmptyState("clock", _("Starting ...")))
        self.tasks.start(self._find_stage(), key="stage")

    def attempt(self, work: Callable[[], Coroutine[Any, Any, None]], view: Any) -> asyncio.Task[Any]:
        """Run `work`; a ClientError is the view's to say, anything else goes to the messages too."""

        def on_error(error: Exception) -> bool:
            view.fail(error)
            return isinstance(error, ClientError)

        async def attempt() -> None:
            await self._begun.wait()  # the sign-in is painted, and can be used, before there is a link
            await work()

        return self.tasks.start(attempt(), key="attempt", on_error=on_error)

    # Signing in

    def _sign_in(self, login: str, passphrase: str) -> None:
        from lms_desktop.client import signin

        async def work() -> None:
            try:
                session = await signin.sign_in(
                    self.link,
                    login=login,
                    passphrase=passphrase,
                    user_data=self.user_data,
                    meanwhile=self._prepare,
                )
            except signin.FirstTime:
                await self._greet(passphrase)
                return
            except BaseException:
                self._discard()
                raise
            self.enter(session)

        self.attempt(work, self.sign_in_view)

    def _prepare(self, session: Session) -> None:
        """Make and fill the app's frame and first screen unseen, while the keys are derived."""
        from lms_desktop.views.frame.shell import Shell

        self._discard()
        seat = self._machine or (session.link.node.machine_name if session.link.node else "")
        self._prepared = Shell(
            session, self.messages, self._preferences, seat=seat, intervals=self._intervals
        )
        self._stack.addWidget(self._prepared)

    def _discard(self) -> None:
        """Let go of what was prepared for somebody whose passphrase was wrong."""
        shell, self._prepared = self._prepared, None
        if shell is not None:
            self._take_out(shell)

    def _take_out(self, shell: Shell) -> None:
        shell.close_shell()
        self._stack.removeWidget(shell)
        shell.deleteLater()

    def _use_slip(self, words: str) -> None:
        self.attempt(lambda: self._greet(words), self.sign_in_view)

    async def _greet(self, words: str) -> None:
        """Make the keys of somebody who comes for the first time, with a slip, and show their passphrase."""
        from lms_desktop.client import signin

        first = await signin.open_invitation(self.link, words=words, user_data=self.user_data)
        view = PassphraseView.of(first)
        view.confirmed.connect(lambda: self._publish(first, view))
        self.sign_in_view.reset()
        self.show_view(view)

    def _publish(self, first: FirstSignIn, view: PassphraseView) -> None:
        async def work() -> None:
            self.enter(await first.publish())

        view.go_on.setEnabled(False)
        self.attempt(work, view)

    def enter(self, session: Session) -> None:
        """Show the app to the person who has just signed in."""
        from lms_desktop.client.link import other_version

        self._drop_session()
        if self._prepared is None or self._prepared.session is not session:
            self._prepare(session)
        self.session, self.shell, self._prepared = session, self._prepared, None
        self.sign_in_view.reset()
        self.sign_in_view.offer_locked(None)
        self.copies.session = session
        self.copies.saved.connect(self.shell.refresh_edited)
        self.copies.poll()
        self.shell.leaving.connect(self.leave)
        self.shell.windowTitleChanged.connect(self._name_window)
        self.show_view(self.shell)
        if (note := other_version(session.link.node)) and not self._version_note_shown:
            self._version_note_shown = True
            self.messages.info(note)
        self.shell.page.setFocus()
        self._idle.restart()
        self.tasks.start(self._begin_session(session, self.shell), key="unfinished")

    async def _begin_session(self, session: Session, shell: Shell) -> None:
        from lms_desktop.client.work import working_copies
        from lms_desktop.views.frame.saving import go_on

        try:
            await asyncio.to_thread(working_copies.restore, session)
        except DocumentFailed as error:
            self.messages.error(error)
        await self._tidy(session)
        await go_on(shell)
        if self.shell is shell:
            shell.offer_edited()

    async def _tidy(self, session: Session | None) -> None:
        """Remove what the person had in the clear on this computer, but what is still being handed in."""
        from lms_desktop.client.work import private

        if session is not None:
            in_use = self._in_use if session.locked else await self._find_in_use(session)
            if in_use is not None:
                await asyncio.to_thread(private.clean, session.private, in_use)

    async def _find_in_use(self, session: Session) -> Set[Path] | None:
        """What is being handed in; None where that cannot be told, and all stays until the next sign-in."""
        from lms_desktop.client.work import private

        with contextlib.suppress(ClientError, TimeoutError):
            async with asyncio.timeout(TIDY_S):
                return await private.in_use(session)
        return None

    # Leaving

    def _idle_outside(self) -> float:
        """Return the seconds since a student last worked in another program. This never counts for staff."""
        from lms_desktop.client.session import Role
        from lms_desktop.views.frame import desktop_activity

        if self.session is None or self.session.person.role is not Role.STUDENT:
            return math.inf
        idle = desktop_activity.idle_seconds()
        return time.time() - self.copies.last_save if idle is None else idle

    def leave(self, what: str) -> None:
        """Leave as the person asked: "lock", "switch" or "sign_out"."""
        {"lock": self.lock, "switch": self.switch, "sign_out": self.sign_out}[what]()

    def lock(self) -> None:
        """Take the keys from the app, and ask for the PIN or the passphrase."""
        if self.session is not None and not self.session.locked:
            self.tasks.start(self._lock(self._show_lock), key="leave")

    def switch(self) -> None:
        """Lock, and let another person sign in; the first may come back."""
        if self.session is not None and not self.session.locked:
            self.tasks.start(self._lock(self._show_switch), key="leave")

    async def _is_saved(self) -> bool:
        """Let what is being saved on this computer end, with nothing of the person's in sight, unless they
        leave all the same. False where it failed: they are shown why instead of leaving.
        """
        from lms_desktop.views.frame.saving import saving_view

        while self.shell is not None and self.shell.saving:
            self._idle.stop()
            self._close_dialogs()
            self.show_view(saving_view(self.shell.saving))
            if not await self.shell.saving.end():
                self.show_view(self.shell)
                self.shell.context.presence.come_back()
                self._idle.restart()
                return False
        return True

    async def _lock(self, then: Callable[[], None]) -> None:
        from lms_desktop.client.session import Role

        if not await self._is_saved():
            return
        self._idle.stop()
        self._close_dialogs()
        if self.shell is not None:
            await self.shell.put_away()
        if self.session is not None:
            self._in_use = await self._find_in_use(self.session)
            self.session.lock()
            if self.session.person.role is Role.STUDENT:
                self._left.restart()
            then()

    def _close_dialogs(self) -> None:
        """Close what lies over the window: it may show what only this person may see."""
        if self.shell is not None:
            self.shell.context.presence.leave()
        self.toasts.clear()
        for dialog in self.findChildren(QWidget):
            if dialog.isWindow() and dialog.isVisible():
                put_away(dialog)

    def _person(self) -> Person | None:
        return self.session.person if self.session is not None else None

    def _show_lock(self) -> None:
        if self.session is not None:
            view = LockView(self.session.person, has_pin=self.session.has_pin)
            view.unlock.connect(lambda typed: self._unlock(view, typed))
            view.switch.connect(self._show_switch)
            self.show_view(view)
            view.passphrase.setFocus()

    def _show_switch(self) -> None:
        self.sign_in_view.reset()
        self.sign_in_view.offer_locked(self._person())
        self.show_view(self.sign_in_view)
        self.sign_in_view.login.setFocus()

    def _unlock(self, view: LockView, typed: str) -> None:
        from lms_desktop.views.frame.saving import go_on

        async def work() -> None:
            if self.session is None or self.shell is None:
                return
            await self.session.unlock(passphrase=typed)
            self._left.stop()
            self.show_view(self.shell)
            self.shell.bring_back()
            self._idle.restart()
            self._offer_pin(self.session)
            self.tasks.start(go_on(self.shell), key="unfinished")

        self.attempt(work, view)

    def _offer_pin(self, session: Session) -> None:
        """Offer a PIN once, to who has just typed the passphrase. Nobody is asked on locking: whoever passes
        next would choose it."""
        if session.may_have_pin and not session.has_pin and not self._offered_pin:
            from lms_desktop.views.frame.settings import PinDialog

            self._offered_pin = True
            PinDialog(self, session, self.messages).open()

    def _give_seat_back(self) -> None:
        """Sign a student out who has not come back, so that the seat is free; what they wrote is kept."""
        if self.tasks.runs("attempt"):  # they are coming back, or somebody else comes in
            self._left.restart()
        elif self.session is not None and self.session.locked:
            self.tasks.start(self._end_left_session(self.session.person), key="leave")

    async def _end_left_session(self, person: Person) -> None:
        await self._tidy(self.session)
        await self.copies.release()
        self._drop_session()
        self.sign_in_view.offer_locked(None)
        if self._stack.currentWidget() is not self.sign_in_view:
            self._show_switch()
            told = _("{name} was signed out, as nobody came back. What they wrote is kept for them.")
            self.sign_in_view.problem.say(told.format(name=person.name), "accent")

    def sign_out(self) -> None:
        """Wipe the keys and show the sign-in; what waits in the outbox goes on."""
        self.tasks.start(self._remind(_("Sign &out anyway"), self._sign_out), key="leave")

    async def _remind(self, action: str, leave: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Leave, after a confirmation if there is unsubmitted work or a file is still open."""
        from lms_desktop.views.frame.local_work import ReminderDialog, reminders

        if not await self._is_saved():
            return
        shell = self.shell
        if shell is not None and not shell.session.locked:
            self._close_dialogs()
            if pending := await reminders(shell.session):
                self.show_view(shell)
                self._idle.restart()
                dialog = ReminderDialog(self, shell.context, pending, action)
                dialog.accepted.connect(lambda: self.tasks.start(leave(), key="leave"))
                dialog.rejected.connect(
                    lambda: None if was_put_away(dialog) else shell.context.presence.come_back()
                )
                dialog.open()
                return
        await leave()

    async def _sign_out(self) -> None:
        if not await self._is_saved():
            return
        self._close_dialogs()
        if self.shell is not None:
            # Encrypting a large project takes a while, and its owner may already have walked away.
            self.show_view(EmptyState("clock", _("Signing out ...")))
            self._idle.stop()
            await self.shell.put_away()
        await self._tidy(self.session)
        await self.copies.release()
        self._drop_session()
        self._show_switch()

    def _drop_session(self) -> None:
        self._idle.stop()
        self._left.stop()
        self.copies.session = None
        self._offered_pin = False
        self.messages.history.clear()  # the next person must not read them
        shell, self.shell = self.shell, None
        if shell is not None:
            self._take_out(shell)
        session, self.session = self.session, None
        if session is not None:
            session.sign_out()

    async def finish(self) -> None:
        """Leave in good order: drafts are saved, keys are wiped, nothing is left running."""
        self._close_dialogs()
        if self.shell is not None:
            await self.shell.put_away()
        self.copies.stop()
        await self.copies.release(QUIT_SETTLE_S)
        await self._tidy(self.session)
        self._discard()
        self._drop_session()
        self.keep_on.end()
        self.tasks.cancel()

    async def _close_saved(self) -> None:
        if await self._is_saved():
            self.close()

    def closeEvent(self, event: QCloseEvent) -> None:
        if self.shell is not None and event.spontaneous():  # the user's click; a shutdown cannot wait
            event.ignore()
            self.tasks.start(self._remind(_("&Quit anyway"), self._close_saved), key="leave")
            return
        if self.shell is not None and self.shell.saving:
            event.ignore()
            self.tasks.start(self._close_saved(), key="leave")
            return
        self._preferences.geometry = self.saveGeometry()
        self.keep_on.end()
        super().closeEvent(event)
