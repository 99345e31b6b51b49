"""The main window and its transitions between setup, sign-in, the shell and the lock screen.

To start quickly, the sign-in form is painted before other modules are imported; `start` loads the rest.
"""

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Coroutine, Set
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from PySide6.QtCore import QEvent, QSize, QTimer
from PySide6.QtGui import QCloseEvent, QPaintEvent
from PySide6.QtWidgets import QApplication, QStackedWidget, QWidget

from lms_desktop.client.errors import ClientError, FileWriteError, NodeUnreachableError
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.shell.catch_up import CatchUpBanner
from lms_desktop.views.shell.idle_timer import Countdown, IdleTimer, system_clocks
from lms_desktop.views.shell.language import apply_language
from lms_desktop.views.shell.preloading import preload_pages, preload_sign_in
from lms_desktop.views.shell.working_copy_watcher import WorkingCopyWatcher
from lms_desktop.views.signin.signin import LockView, PassphraseView, SignInView
from lms_desktop.views.widgets.clipboard import clear_clipboard, clear_own_clipboard
from lms_desktop.views.widgets.common import EmptyState, button, named, shortcut, vbox
from lms_desktop.views.widgets.dialogs import (
    HELP_KEY,
    ConfirmPrompt,
    confirm,
    set_default_folder,
    standard_folder,
    suspend_dialog,
    was_suspended,
)
from lms_desktop.views.widgets.focus import focus_next
from lms_desktop.views.widgets.garbage import collect_soon
from lms_desktop.views.widgets.notifications import Notifier, ToastArea
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.status_bar import StatusBar, StatusMessage
from lms_desktop.views.widgets.tasks import TaskScope
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.unsynced_banner import UnsyncedWorkBanner

if TYPE_CHECKING:
    from lms_desktop.client.connection.node_client import NodeClient
    from lms_desktop.client.local_work import LocalWork
    from lms_desktop.client.machines.setup import SetupStatus
    from lms_desktop.client.people.recovery_kit import Appointment
    from lms_desktop.client.session import Person, Session
    from lms_desktop.client.signin.signin import FirstSignIn
    from lms_desktop.system.os_account import OsAccount
    from lms_desktop.views.screen.page import Route
    from lms_desktop.views.shell.school_sign_in import SchoolSignIn
    from lms_desktop.views.shell.shell import Shell

DEFAULT_SIZE = (1280, 800)
MAX_DECORATION_SIZE = QSize(8, 40)  # the window manager's borders and title bar
MIN_SIZE = (640, 360)  # a small display at 200%; pages scroll if they need more
STAGE_POLL_INTERVAL_S = 1.0
HELD_AUTOSAVES_RETRY_MS = 10_000
UPDATE_POLL_INTERVAL_MS = 500
CLEANUP_TIMEOUT_S = 2.0
QUIT_SETTLE_S = 60.0
"""On quitting, a file saved within this many seconds is assumed to be still open in another program.

The app cannot check again later, as it does after a sign-out.
"""
AUTO_SIGN_OUT_MINUTES = 15  # after a student's screen is locked


def _describe_left_work(work: LocalWork, name: str) -> str:
    """Say where the work of someone who has left is, without naming it."""
    from lms_desktop.client.files.user_folder import with_restart_warning

    if work.is_synced:
        return _("Their work has been saved.")
    text = _("Some work is saved on this computer only.")
    if work.unsent or work.is_stalled:
        text += " " + _("To sync it, {name} must sign in here.").format(name=name)
    return with_restart_warning(text)


class AppWindow(QWidget):
    """The main window. Shows one view at a time: starting, welcome, sign-in, shell or lock screen."""

    def __init__(
        self,
        user_data: Path,
        preferences: Preferences,
        *,
        has_school: bool,
        intervals: Intervals | None = None,
        clocks: Callable[[], tuple[float, float]] = system_clocks,
        idle_minutes: int | None = None,
    ) -> None:
        """Build the window. Call `start` once there is a link to the node.

        Args:
            user_data: The OS user's application data folder.
            has_school: This machine is known to be set up, so the sign-in form is shown immediately.
            clocks: Returns monotonic and wall-clock seconds, for the inactivity timers.
            idle_minutes: Replaces the school's idle lock setting, for the demo's windows.
        """
        super().__init__()
        self.setObjectName("window")
        self.setMinimumSize(*MIN_SIZE)
        self.resize(QSize(*DEFAULT_SIZE).boundedTo(self.screen().availableSize() - MAX_DECORATION_SIZE))
        if not preferences.geometry.isEmpty():
            self.restoreGeometry(preferences.geometry)
        self.link: NodeClient | None = None
        self.painted = asyncio.Event()
        self._started = asyncio.Event()
        self.session: Session | None = None
        self.shell: Shell | None = None
        self._prepared_shell: Shell | None = None
        self._files_in_use: Set[Path] | None = None
        """The files of unfinished submissions, recorded when the session was locked."""
        self.user_data = user_data
        self._preferences = preferences
        self._intervals = intervals or Intervals()
        self._language = preferences.interface_language
        self._machine = ""
        self._school = ""
        self._stack = QStackedWidget()
        self._stack.currentChanged.connect(self._update_title)
        self.messages = Notifier(self)
        self.status_bar = self._build_status_bar()
        self.setLayout(vbox(self._stack, self.status_bar, gap=0, stretch=0))
        self.tasks = TaskScope(self.messages)
        self.sign_in_view = SignInView()
        self.sign_in_view.sign_in_requested.connect(self._sign_in)
        self.sign_in_view.invitation_entered.connect(self._use_invitation)
        self.sign_in_view.passphrase_forgotten.connect(self._offer_reset)
        self.sign_in_view.recovery_kit_chosen.connect(self.appoint_administrator)
        self.sign_in_view.repair_chosen.connect(self.repair_school)
        self.sign_in_view.language_chosen.connect(self.choose_language)
        self.sign_in_view.back_to_locked.connect(lambda: self._show_lock_screen())
        self.shutdown_guard.status_changed.connect(self.sign_in_view.show_node_status)
        self._stack.addWidget(self.sign_in_view)
        self.copy_watcher = WorkingCopyWatcher(self, user_data, self.messages)
        self._idle_timer = IdleTimer(
            self, lambda: idle_minutes or self._school_idle_minutes(), clocks, self._desktop_idle_seconds
        )
        self._idle_timer.expired.connect(self.lock)
        self._sign_out_timer = Countdown(
            self, lambda: AUTO_SIGN_OUT_MINUTES, clocks, self._desktop_idle_seconds
        )
        self._sign_out_timer.expired.connect(self._on_sign_out_timeout)
        self._held_autosaves_timer = QTimer(self, interval=HELD_AUTOSAVES_RETRY_MS)
        self._held_autosaves_timer.timeout.connect(
            lambda: self.tasks.start(self._write_held_autosaves(), key="held_autosaves")
        )
        self._offered_pin = False
        self._school_sign_in: SchoolSignIn | None = None
        if not has_school:
            self.show_view(EmptyState("clock", _("Starting ...")))
        shortcut(self, HELP_KEY, lambda: self.show_help(self))
        theme.apply_to(self)

    def _build_status_bar(self) -> StatusBar:
        self.toasts = ToastArea(self, self.messages)
        self.shutdown_guard = UnsyncedWorkBanner()
        self.catch_up = CatchUpBanner()
        self.shutdown_guard.status_changed.connect(self.catch_up.show_status)
        self.version_notice = StatusMessage()
        self.shutdown_guard.status_changed.connect(self._show_version_notice)
        self._update_timer = QTimer(self, interval=UPDATE_POLL_INTERVAL_MS)
        self._update_timer.timeout.connect(self._show_version_notice)
        self.shutdown_guard.connection_lost.connect(self._update_timer.start)
        return StatusBar(self.toasts, self.shutdown_guard, self.catch_up, self.version_notice)

    def paintEvent(self, event: QPaintEvent) -> None:
        super().paintEvent(event)
        self.painted.set()

    def changeEvent(self, event: QEvent) -> None:
        """Recover focus before Qt does: the focused widget may have been deleted behind a dialog."""
        super().changeEvent(event)
        active = event.type() == QEvent.Type.ActivationChange and self.isActiveWindow()
        if active and self.shell is not None and self.shell.isVisible():
            self.shell.recover_focus()

    def focusNextPrevChild(self, forward: bool) -> bool:
        if self.shell is not None and self.shell.isVisible() and self.shell.recover_focus():
            return True
        return focus_next(self, forward)

    def start(self, link: NodeClient) -> None:
        """Ask the node for this machine's setup stage in the background, then show the matching view."""
        self.link = link
        self.copy_watcher.marker_folder = link.marker_folder
        self._started.set()
        self.shutdown_guard.start(link)
        self.tasks.start(self._wait_for_stage(), key="stage")
        self.tasks.start(self._preload_modules())

    async def _preload_modules(self) -> None:
        await preload_sign_in()
        self.copy_watcher.start()

    def _show_version_notice(self) -> None:
        """Show a notice if the node runs a different version from this window.

        That happens because an installer restarts the node, but leaves open windows running. While the node
        is down, the notice shows the progress of its update, or why it refuses to start.
        """
        from lms_desktop.client.connection.node_client import version_mismatch_notice
        from lms_desktop.protocol.startup import read_startup_status

        notice = ""
        tone = "accent"
        if self.link is None or self.link.connected:
            self._update_timer.stop()
            notice = version_mismatch_notice(self.link.node if self.link else None)
        elif status := read_startup_status(self.link.data_dir):
            notice = str(status.message)
            tone = "danger" if status.failed else "accent"
        if notice != self.version_notice.text():
            self.version_notice.set_message(notice, tone)

    def show_view(self, view: QWidget) -> None:
        """Switch to a view. The previous one is deleted unless it is the sign-in form or the shell."""
        old = self._stack.currentWidget()
        if self._stack.indexOf(view) < 0:
            self._stack.addWidget(view)
        self._stack.setCurrentWidget(view)
        if old is not None and old not in (view, self.sign_in_view, self.shell):
            self._stack.removeWidget(old)
            old.deleteLater()

    def show_help(self, over: QWidget, topic: str = "") -> None:
        """Open Help over this window or one of its dialogs, by default at the topic that explains it.

        There is no Help during an exam, because the guides have worked examples and can link to the web.
        """
        from lms_desktop.views.help.dialog import HelpDialog

        if self.shell is not None and self.shell.is_in_exam:
            self.messages.warning(_("Help is not available during an exam. Ask your instructor."))
        elif not any(dialog.isVisible() for dialog in self.findChildren(HelpDialog)):
            HelpDialog(over, self.messages, topic or self._find_help_topic(over)).open()

    def _find_help_topic(self, window: QWidget) -> str:
        from lms_desktop.views.help import topics

        while window is not self:
            if window.objectName() in topics.DIALOG_TOPICS:
                return topics.DIALOG_TOPICS[window.objectName()]
            window = window.parentWidget().window()
        view = self._stack.currentWidget()
        if view is self.shell:
            return topics.page_topic(self.shell.help_key, self.session.person.role)
        return topics.SIGNED_OUT_TOPICS.get(getattr(view, "help_key", ""), topics.CONTENTS)

    # Before sign-in

    async def _wait_for_stage(self) -> None:
        """Wait until the node responds and has finished joining, then show the matching view."""
        await asyncio.to_thread(import_module, "lms_desktop.client.machines.setup")
        from lms_desktop.client.machines import setup

        while True:
            try:
                status = await setup.get_setup_status(self.link)
            except NodeUnreachableError:
                continue  # the link retries; startup failures go to `on_node_failed`
            if status.stage != setup.SetupStage.JOINING:
                break
            self._show_joining(status.message)
            await asyncio.sleep(STAGE_POLL_INTERVAL_S)
        self.show_stage(status)

    def _show_joining(self, reason: str) -> None:
        """Show that a provisioned machine is joining automatically, and why it is delayed if it is."""
        message = reason or _("Downloading school data. You can sign in when this has finished.")
        self._show_progress(
            "window.joining", _("Joining the school network ..."), message, offers_repair=True
        )

    def on_node_updating(self, message: str) -> None:
        """Show how far the node has updated its data, until it responds."""
        self._show_progress("window.updating", _("Finishing the update ..."), message)
        if not self.tasks.is_running("stage"):
            self.tasks.start(self._wait_for_stage(), key="stage")

    def _show_progress(self, name: str, title: str, message: str, *, offers_repair: bool = False) -> None:
        view = self._stack.currentWidget()
        if isinstance(view, EmptyState) and view.objectName() == name:
            view.message.setText(message)
        else:
            action = None
            if offers_repair:
                action = button(
                    _("Repair the school"), "window.repair", kind="link", on_click=self.repair_school
                )
            self.show_view(named(EmptyState("clock", title, message, action), name, message))

    def set_school_name(self, school: str) -> None:
        """Show the school's name on the sign-in form and in the window title."""
        self.sign_in_view.show_school(school, self._machine)
        self._school = school
        self._update_title()

    def _update_title(self) -> None:
        view = self._stack.currentWidget()
        parts = (view.windowTitle() if view is not None else "", self._school, _("LMS Desktop"))
        self.setWindowTitle(" - ".join(filter(None, parts)))

    def show_stage(self, status: SetupStatus) -> None:
        """Show the sign-in form or the shell if the machine is set up, and otherwise the first-run wizard."""
        from lms_desktop.client.machines.setup import SetupStage

        self._preferences.school_language = status.locale
        self._update_language()
        self._machine = status.machine_name
        self.status_bar.set_machine_name(self._machine)
        self.set_school_name(status.school)
        if status.stage == SetupStage.READY:
            if self.shell is not None and self.session is not None and not self.session.locked:
                self.show_view(self.shell)
            elif self._stack.currentWidget() is not self.sign_in_view:
                self.show_view(self.sign_in_view)
                self.sign_in_view.username.setFocus()
            return
        from lms_desktop.views.shell.first_run import FirstRunWizard

        self._first_run_wizard = FirstRunWizard(self, status.machine_name)

    def choose_language(self, tag: str) -> None:
        """Save the interface language, and show the sign-in form or the wizard in it."""
        self._preferences.language = tag
        self._update_language()
        if self._stack.currentWidget() is not self.sign_in_view:
            self.tasks.start(self._wait_for_stage(), key="stage")

    def _update_language(self) -> None:
        """Apply a changed interface language, unless a user's pages are already open in the old one."""
        language = self._preferences.interface_language
        if language == self._language or self.session is not None or self.tasks.is_running("attempt"):
            return
        self._language = language
        apply_language(cast("QApplication", QApplication.instance()), language)
        self.sign_in_view.retranslate()
        self.set_school_name(self._school)

    def on_node_failed(self, reason: str, on_retry: Callable[[], None]) -> None:
        """Show why the node could not start, with a button to try again."""
        retry = button(_("&Try again"), "window.retry", kind="primary", on_click=on_retry)
        self.show_view(EmptyState("alert", _("The background service could not start"), reason, retry))

    def on_node_restarted(self) -> None:
        """Show the startup screen until the node responds again."""
        self.show_view(EmptyState("clock", _("Starting ...")))
        self.tasks.start(self._wait_for_stage(), key="stage")

    def run_for_view(self, work: Callable[[], Coroutine[Any, Any, None]], view: Any) -> asyncio.Task[Any]:
        """Run `work` once the link exists, and pass any error to the view.

        Errors other than UserFacingError are also shown as toasts.
        """

        def on_error(error: Exception) -> bool:
            view.show_error(error)
            return isinstance(error, UserFacingError)

        async def run() -> None:
            await self._started.wait()  # the sign-in form is usable before the link exists
            await work()

        return self.tasks.start(run(), key="attempt", on_error=on_error)

    # Signing in

    def _sign_in(self, username: str, passphrase: str) -> None:
        from lms_desktop.client.signin import signin

        async def work() -> None:
            try:
                session = await signin.sign_in(
                    self.link,
                    username=username,
                    passphrase=passphrase,
                    user_data=self.user_data,
                    on_deriving=self._prepare_shell,
                )
            except signin.InvitationRequiredError:
                await self._redeem_invitation(passphrase)
                return
            except BaseException:
                self._discard_prepared_shell()
                raise
            self.open_session(session)

        self.run_for_view(work, self.sign_in_view)

    def use_school_account(self, account: OsAccount) -> None:
        """Let the OS account's student sign in without a passphrase. Call it after `start`."""
        from lms_desktop.views.shell.school_sign_in import SchoolSignIn

        view = self.sign_in_view
        self._school_sign_in = school = SchoolSignIn(
            self.link, account, self.user_data, view, self.open_session
        )

        async def sign_in() -> None:
            self.open_session(await school.sign_in())

        def offer(*_args: object) -> None:
            if self._stack.currentWidget() is view and not self.tasks.is_running("school_account"):
                self.tasks.start(school.offer(), key="school_account")

        view.school_account_chosen.connect(lambda: self.run_for_view(sign_in, view))
        self._stack.currentChanged.connect(offer)
        # The grant may not have synced yet, or the home folder may not be mounted yet.
        self.shutdown_guard.status_changed.connect(
            lambda _status: None if view.school_account.button.isVisible() else offer()
        )
        offer()

    def _prepare_shell(self, session: Session) -> None:
        """Build and load the shell and home page, hidden, while the keys are being derived."""
        from lms_desktop.views.shell.shell import Shell

        self._discard_prepared_shell()
        session.on_autosave_error = self.messages.error
        self._prepared_shell = Shell(session, self.messages, self._preferences, intervals=self._intervals)
        self.status_bar.add_condition(self._prepared_shell.conditions)
        self._stack.addWidget(self._prepared_shell)

    def _discard_prepared_shell(self) -> None:
        shell = self._prepared_shell
        self._prepared_shell = None
        if shell is not None:
            self._remove_shell(shell)

    def _remove_shell(self, shell: Shell) -> None:
        shell.shutdown()
        self._stack.removeWidget(shell)
        shell.conditions.hide()
        shell.conditions.deleteLater()
        shell.deleteLater()

    def _offer_reset(self, typed: str) -> None:
        from lms_desktop.client.passphrases.forgotten_passphrases import find_student
        from lms_desktop.views.signin.forgotten_passphrase import ForgottenPassphraseDialog

        async def work() -> None:
            student = await find_student(self.link, typed)
            approve = partial(self._approve_reset, student.person)
            ForgottenPassphraseDialog(self, self.messages, student, self.tasks, approve).open()

        self.run_for_view(work, self.sign_in_view)

    async def _approve_reset(self, student_id: int, username: str, passphrase: str) -> None:
        from lms_desktop.client.passphrases.forgotten_passphrases import approve_reset

        clear_clipboard()  # The instructor may have pasted the passphrase.
        reset = await approve_reset(
            self.link,
            student_id=student_id,
            username=username,
            passphrase=passphrase,
            user_data=self.user_data,
        )
        if self.session is not None:  # If this locked session ended later, it would hide the new passphrase.
            await self._end_session()
        student = reset.session.person
        view = PassphraseView(student.name, student.username, reset.passphrase)
        view.confirmed.connect(lambda: self.open_session(reset.session))
        self.sign_in_view.reset()
        self.show_view(view)

    def _use_invitation(self, code: str) -> None:
        from lms_desktop.client.signin import signin

        async def work() -> None:
            try:
                await self._redeem_invitation(code)
            except signin.UsedInvitationError as error:
                self._sign_in(error.username, code)

        self.run_for_view(work, self.sign_in_view)

    async def _redeem_invitation(self, code: str) -> None:
        """Generate keys for a newly invited user and show their passphrase."""
        from lms_desktop.client.signin import signin

        first_sign_in = await signin.open_invitation(self.link, code=code, user_data=self.user_data)
        view = PassphraseView.from_first_sign_in(first_sign_in)
        view.confirmed.connect(lambda: self._publish_keys(first_sign_in, view))
        self.sign_in_view.reset()
        self.show_view(view)

    def _publish_keys(self, first_sign_in: FirstSignIn, view: PassphraseView) -> None:
        async def work() -> None:
            self.open_session(await first_sign_in.publish())

        view.continue_button.setEnabled(False)
        self.run_for_view(work, view)

    def repair_school(self) -> None:
        """Open Repair the school, which needs nobody to be signed in."""
        from lms_desktop.views.machines.repair import RepairDialog

        if self.link is not None:
            dialog = RepairDialog(self, self.link, self.messages)
            dialog.accepted.connect(self._continue_after_repair)
            dialog.open()

    def _continue_after_repair(self) -> None:
        if self._stack.currentWidget() is self.sign_in_view:
            self.sign_in_view.set_invitation_mode(False)  # This moves the focus off the Repair link.
        self.tasks.start(self._wait_for_stage(), key="stage")

    def appoint_administrator(self) -> None:
        """Let the holder of the recovery kit create an administrator's account and sign in with it."""
        from lms_desktop.views.signin.appointment import AppointmentDialog

        if self.link is not None:
            AppointmentDialog(self, self.link, self.messages, self._show_appointment).open()

    def _show_appointment(self, appointment: Appointment) -> None:
        async def publish() -> None:
            view.continue_button.setEnabled(False)
            self.open_session(await appointment.publish(self.user_data))

        view = PassphraseView(appointment.name, appointment.username, appointment.passphrase)
        view.confirmed.connect(lambda: self.run_for_view(publish, view))
        self.show_view(view)

    def open_session(self, session: Session) -> None:
        """Show the shell for a user who has just signed in, ending any previous session."""
        from lms_desktop.client.session import Role

        if self.session is not None and self.session.person.number != session.person.number:
            self.tasks.start(self._delete_plaintext_files(self.session))  # left by Switch user
        self._drop_session()
        if self._prepared_shell is None or self._prepared_shell.session is not session:
            self._prepare_shell(session)
        self.session, self.shell, self._prepared_shell = session, self._prepared_shell, None
        self.shutdown_guard.set_staff(session.person.role is not Role.STUDENT)
        self.sign_in_view.reset()
        self.sign_in_view.set_locked_user(None)
        self.copy_watcher.set_session(session)
        self.copy_watcher.saved.connect(self.shell.refresh_edited_files)
        self.copy_watcher.poll()
        session.on_access_ended = lambda reason: self._on_access_ended(session, reason)
        self.shell.tasks.start(session.check_access(), key="access")  # It may have ended during sign-in.
        self.shell.leave_requested.connect(self.leave)
        self.shell.lesson_end.sign_out_due.connect(self.force_sign_out)
        self.shell.lesson_end.refresh()
        self.shell.projection_started.connect(self._dismiss_popups)
        self.shell.windowTitleChanged.connect(self._update_title)
        self.show_view(self.shell)
        self.shell.page.setFocus()
        self._idle_timer.restart()
        self._held_autosaves_timer.start()  # It goes on after the user has left.
        self.tasks.start(self._resume_local_work(session, self.shell), key="unfinished")
        self._link_school_account(self.shell)
        self.tasks.start(
            preload_pages(session.person.role, lambda: self.shell.page if self.shell else None),
            key="preload",
            # An update may have replaced the modules. Opening the page reports that, if the user needs it.
            on_error=lambda error: isinstance(error, ImportError),
        )

    def _link_school_account(self, shell: Shell) -> None:
        if self._school_sign_in is not None:
            shell.tasks.start(self._school_sign_in.on_signed_in(shell.session, self.messages))

    async def _resume_local_work(self, session: Session, shell: Shell) -> None:
        from lms_desktop.client.submissions import working_copies
        from lms_desktop.views.shell.interrupted_submissions import resume_submissions

        await self._delete_abandoned_copies(session)
        await self._avoid_secret_folders()
        try:
            await asyncio.to_thread(working_copies.restore, session)
        except FileWriteError as error:
            self.messages.error(error)
        await session.local_autosaves.report_earlier_keys()
        await self._delete_plaintext_files(session)
        await shell.local_work.recover()
        await resume_submissions(shell)
        if self.shell is shell:
            shell.show_edited_files()
            await shell.context.workspaces.release_autosaves()

    async def _write_held_autosaves(self) -> bool:
        from lms_desktop.client.files.local_autosaves import write_held_autosaves

        return await write_held_autosaves()

    async def _delete_abandoned_copies(self, session: Session) -> None:
        """Delete the copies of students' data that a power cut, or someone who never signed out, has left."""
        from lms_desktop.client.machines.backup_trial import delete_abandoned_trial
        from lms_desktop.client.student_downloads import delete_abandoned_downloads

        await asyncio.to_thread(delete_abandoned_downloads, session)
        await asyncio.to_thread(delete_abandoned_trial, self.user_data)

    async def _delete_downloads(self, session: Session | None) -> None:
        """Delete a student's downloads of her grades and data, except those that she chose to keep."""
        from lms_desktop.client.student_downloads import delete_downloads

        if session is None:
            return
        remaining = await asyncio.to_thread(delete_downloads, session)
        if remaining:
            self.messages.warning(
                _("A download of your grades or data could not be deleted."),
                hint=_("Close it in other programs, and delete it yourself."),
            )

    async def _avoid_secret_folders(self) -> None:
        """Keep file dialogs from opening in a folder that holds saved secrets or students' data."""
        from lms_desktop.client.files.secret_files import list_secret_files

        files = await asyncio.to_thread(list_secret_files, self.user_data)
        folders = {file.listed_path.parent for file in files}
        if standard_folder() in folders:
            set_default_folder(self, standard_folder(avoid=folders))

    async def _delete_plaintext_files(self, session: Session | None) -> None:
        """Delete the user's decrypted temporary files, except those still being submitted."""
        from lms_desktop.client.submissions import temp_files

        if session is not None:
            in_use = self._files_in_use if session.locked else await self._find_files_in_use(session)
            if in_use is not None:
                await asyncio.to_thread(temp_files.remove_temp_files, session.private_dir, in_use)

    async def _find_files_in_use(self, session: Session) -> Set[Path] | None:
        """Return the files being submitted. None means unknown: keep all until the next sign-in."""
        from lms_desktop.client.submissions import temp_files

        with contextlib.suppress(ClientError, TimeoutError):
            async with asyncio.timeout(CLEANUP_TIMEOUT_S):
                return await temp_files.files_in_use(session)
        return None

    # Locking and signing out

    def _school_idle_minutes(self) -> float:
        return math.inf if self.session is None else self.session.idle_minutes

    def _desktop_idle_seconds(self) -> float:
        """Return the seconds since the user last watched a video, or a student worked in another program."""
        from lms_desktop.client.session import Role
        from lms_desktop.views.shell import desktop_activity

        is_student = self.session is not None and self.session.person.role is Role.STUDENT
        page = self.shell.page if self.shell is not None else None
        if page is not None and (is_student or page.can_project) and page.prevents_idle_lock:
            return 0
        if not is_student:
            return math.inf
        idle = desktop_activity.idle_seconds()
        return time.time() - self.copy_watcher.last_save if idle is None else idle

    def leave(self, mode: str) -> None:
        """Lock or sign out; `mode` is "lock" or "sign_out"."""
        {"lock": self.lock, "sign_out": self.sign_out}[mode]()

    def toggle_projector(self) -> None:
        """Hide or show names and grades, if a staff member is signed in."""
        if self.shell is not None:
            self.shell.toggle_projector()

    def lock(self) -> None:
        """Wipe the session's keys and show the lock screen."""
        if self.session is not None and not self.session.locked:
            self.tasks.start(self._lock(self._show_lock_screen), key="leave")
            if self._school_sign_in is not None and self.session.has_school_account:
                self.tasks.start(self._school_sign_in.lock_desktop())

    def switch_user(self) -> None:
        """Lock the session and show the sign-in form. It can be unlocked until someone else signs in."""
        if self.session is not None and not self.session.locked:
            self.tasks.start(self._lock(self._show_sign_in), key="leave")

    async def _wait_for_saves(self) -> bool:
        """Hide the user's content until pending saves finish or are cancelled.

        Returns:
            False if a save failed. The shell is then shown again so that the user sees the error.
        """
        from lms_desktop.views.shell.pending_saves import create_saving_view

        while self.shell is not None and self.shell.pending_saves:
            self._idle_timer.stop()
            self._close_dialogs()
            self.show_view(create_saving_view(self.shell.pending_saves))
            if not await self.shell.pending_saves.wait():
                self.show_view(self.shell)
                self.shell.context.deferred_dialogs.mark_present()
                self._idle_timer.restart()
                return False
        return True

    async def _lock(self, on_locked: Callable[[], None]) -> None:
        from lms_desktop.client.session import Role

        clear_own_clipboard()
        if not await self._wait_for_saves():
            return
        self._idle_timer.stop()
        self._close_dialogs()
        if self.shell is not None:
            if self.shell.context.workspaces.opened:
                self.show_view(EmptyState("clock", _("Saving your workspace ...")))
            await self.shell.suspend()
        if self.session is not None:
            self._files_in_use = await self._find_files_in_use(self.session)
            self.session.lock()
            collect_soon(self)
            if self.session.person.role is Role.STUDENT:
                self._sign_out_timer.restart()
            on_locked()

    def _close_dialogs(self) -> None:
        """Close all dialogs and toasts, which may show private content."""
        if self.shell is not None:
            self.shell.context.deferred_dialogs.mark_away()
        self._dismiss_popups()

    def _dismiss_popups(self) -> None:
        from lms_desktop.views.screen.page import PROJECTED_PROPERTY  # not needed before sign-in

        self.toasts.clear()
        for dialog in self.findChildren(QWidget):
            if dialog.isWindow() and dialog.isVisible() and not dialog.property(PROJECTED_PROPERTY):
                suspend_dialog(dialog)

    def _person(self) -> Person | None:
        return self.session.person if self.session is not None else None

    def _show_lock_screen(self) -> None:
        if self.session is not None:
            view = LockView(self.session.person, has_pin=self.session.has_pin)
            view.unlock_requested.connect(lambda secret: self._unlock(view, secret))
            view.switch_user_requested.connect(self._show_sign_in)
            self.show_view(view)
            view.passphrase.setFocus()
            if self.session.has_school_account:
                view.school_account.show_account(self.session.person.name)
                view.school_account.button.clicked.connect(lambda: self._unlock(view, None))
                view.school_account.button.setFocus()

    def _show_sign_in(self) -> None:
        self._update_language()
        self.sign_in_view.reset()
        self.sign_in_view.set_locked_user(self._person())
        self.show_view(self.sign_in_view)
        self.sign_in_view.username.setFocus()

    def _unlock(self, view: LockView, secret: str | None) -> None:
        """Unlock with a passphrase or PIN, or with the school account if `secret` is None."""
        from lms_desktop.views.shell.interrupted_submissions import resume_submissions

        async def work() -> None:
            if self.session is None or self.shell is None:
                return
            if secret is None:
                assert self._school_sign_in is not None
                self.session.unlock_from(await self._school_sign_in.sign_in())
            else:
                await self.session.unlock(passphrase=secret)
            self._sign_out_timer.stop()
            self.show_view(self.shell)
            self.shell.resume()
            self._idle_timer.restart()
            if secret is not None:
                self._offer_pin(self.session)
                self._link_school_account(self.shell)
            self.tasks.start(resume_submissions(self.shell), key="unfinished")

        self.run_for_view(work, view)

    def _offer_pin(self, session: Session) -> None:
        """Offer a PIN once, just after a passphrase unlock.

        If offered on locking, a passer-by could set it.
        """
        if session.can_use_pin and not session.has_pin and not self._offered_pin:
            from lms_desktop.views.shell.settings import PinDialog

            self._offered_pin = True
            PinDialog(self, session, self.messages).open()

    def _on_sign_out_timeout(self) -> None:
        """Sign out a student who has not returned, to free the computer. Their work is kept."""
        if self.shell is not None:
            self.shell.tasks.start(self._sign_out_if_safe(self.shell), key="timeout")

    async def _sign_out_if_safe(self, shell: Shell) -> None:
        work = await shell.local_work.save()
        if not shell.session.locked:
            return
        if work.is_at_risk or self.tasks.is_running("attempt"):  # an unlock or sign-in is in progress
            self._sign_out_timer.restart()
        else:
            message = _("{name} was signed out due to inactivity.")
            self.force_sign_out(message.format(name=shell.session.person.name))

    def force_sign_out(self, message: str) -> None:
        """Sign out without asking, whether locked or not, and show `message` on the sign-in form.

        The form adds where the user's work is. As with any sign-out, unsent input is kept in the user's
        autosaves and the outbox keeps syncing.
        """
        if self.session is not None:
            self.tasks.start(self._force_sign_out(message, reports_work=bool(message)), key="leave")

    def _on_access_ended(self, session: Session, reason: str) -> None:
        """Sign out in a task of its own, which locking or a cancelled sign-out cannot replace."""
        if session is self.session and not self.tasks.is_running("access_ended"):
            self.tasks.start(self._force_sign_out(reason), key="access_ended")

    async def _force_sign_out(self, message: str, *, reports_work: bool = False) -> None:
        await self._wait_for_saves()
        await self._end_session(message, reports_work=reports_work)

    def sign_out(self) -> None:
        """Wipe the keys and show the sign-in form. The outbox keeps syncing."""
        self.tasks.start(self._confirm_sign_out(), key="leave")

    async def _confirm_sign_out(self, message: str = "") -> None:
        await self._confirm_leave(
            _("Sign &out anyway"), lambda: self._sign_out(message), offers_submission=True
        )

    async def _submit_and_sign_out(self, shell: Shell, route: Route) -> None:
        from lms_desktop.views.submissions.sync_status import list_pending_items

        if not await shell.submit_work(route):
            self.messages.warning(_("Nothing was submitted, and you are still signed in. Check your work."))
        elif all(item.accepted for item in await list_pending_items(shell.session)):
            await self._confirm_sign_out(_("Your work was submitted."))
        else:
            await self._confirm_sign_out(_("Not synced yet. Keep this computer on."))

    async def _confirm_leave(
        self, action: str, leave: Callable[[], Coroutine[Any, Any, None]], *, offers_submission: bool = False
    ) -> None:
        """Leave, after a confirmation if there is unsubmitted work or a file is still open."""
        from lms_desktop.views.shell.local_work import ReminderDialog, load_reminders

        if not await self._wait_for_saves():
            return
        shell = self.shell
        if shell is not None and not shell.session.locked:
            self._close_dialogs()
            if shell.context.workspaces.opened:
                self.show_view(EmptyState("clock", _("Saving your workspace ...")))
            if pending := await load_reminders(shell.context, shell.local_work):
                self.show_view(shell)
                self._idle_timer.restart()
                dialog = ReminderDialog(self, shell.context, pending, action)

                async def keep_downloads_and(proceed: Callable[[], Coroutine[Any, Any, None]]) -> None:
                    await dialog.keep_chosen_downloads()
                    await proceed()

                route = pending.route_to_submit(shell.page.assignment_id if shell.page else None)
                if offers_submission and route is not None:
                    dialog.offer_submission(
                        route.title,
                        lambda: self.tasks.start(
                            keep_downloads_and(lambda: self._submit_and_sign_out(shell, route)), key="leave"
                        ),
                    )
                dialog.accepted.connect(lambda: self.tasks.start(keep_downloads_and(leave), key="leave"))
                dialog.rejected.connect(
                    lambda: None if was_suspended(dialog) else shell.context.deferred_dialogs.mark_present()
                )
                dialog.open()
                return
        await leave()

    async def _sign_out(self, message: str) -> None:
        if await self._wait_for_saves():
            await self._end_session(message)

    async def _end_session(self, message: str = "", *, reports_work: bool = False) -> None:
        """Sign out. The form mentions work that was left unsent, or in any case with `reports_work`."""
        self._close_dialogs()
        if self.shell is not None and not self.shell.session.locked:
            # Encrypting a large project takes a while, and its owner may already have walked away.
            self.show_view(EmptyState("clock", _("Signing out ...")))
            self._idle_timer.stop()
            await self.shell.suspend()
        session = self.session
        if self.shell is not None:  # Only now has the last page saved its input.
            work = self.shell.local_work.work
            if reports_work or work.unsent or work.is_stalled:
                message = f"{message} {_describe_left_work(work, self.shell.session.person.name)}".strip()
        await self._delete_plaintext_files(session)
        await self._delete_downloads(session)
        # While a locked session is being ended, the next person can already sign in.
        if self.session is session:
            await self.copy_watcher.release()
        if self.session is not session:
            return
        self._drop_session()
        self.sign_in_view.set_locked_user(None)
        if self._stack.currentWidget() is not self.sign_in_view:
            self._show_sign_in()
            self.sign_in_view.problem.set_message(message, "accent")

    def _drop_session(self) -> None:
        self._idle_timer.stop()
        self._sign_out_timer.stop()
        self.copy_watcher.session = None
        set_default_folder(self, None)  # it may be this user's workspace
        self._offered_pin = False
        self.messages.history.clear()  # the next person must not read them
        shell = self.shell
        self.shell = None
        if shell is not None:
            self._remove_shell(shell)
        self.shutdown_guard.set_staff(False)
        session = self.session
        self.session = None
        if session is not None:
            self._preferences.school_language = session.school_locale.tag
            clear_clipboard()
            session.sign_out()
            collect_soon(self)

    async def shutdown(self) -> None:
        """Write the autosaves, wipe the keys and stop all tasks before the app exits."""
        self._close_dialogs()
        if self.shell is not None:
            await self.shell.suspend()
        self.copy_watcher.stop()
        await self.copy_watcher.release(QUIT_SETTLE_S)
        await self._delete_plaintext_files(self.session)
        if self._held_autosaves_timer.isActive():
            self._held_autosaves_timer.stop()
            await self._write_held_autosaves()
        self._discard_prepared_shell()
        self._drop_session()
        self.shutdown_guard.stop()
        self._update_timer.stop()
        self.tasks.cancel()

    async def _close_after_saves(self) -> None:
        if await self._wait_for_saves():
            await self._delete_downloads(self.session)
            self.close()

    async def _confirm_quit(self) -> None:
        """Quit, after a confirmation if that would lose anyone's typing."""

        async def leave() -> None:
            self.tasks.start(self._confirm_leave(_("&Quit anyway"), self._close_after_saves), key="leave")

        shell = self.shell
        locked = await shell.local_work.save() if shell is not None and shell.session.locked else None
        if not await self._write_held_autosaves():
            message = _(
                "Some typing could not be saved on this computer, and may be lost if you quit. Free some "
                "disk space, or ask IT for help, and then quit."
            )
        elif locked is not None and (locked.unsent or locked.edited_files or locked.is_at_risk):
            message = _describe_left_work(locked, shell.session.person.name)  # The reminder would name it.
        else:
            await self._confirm_leave(_("&Quit anyway"), self._close_after_saves)
            return
        prompt = ConfirmPrompt(_("Before you leave"), message, _("&Quit anyway"), danger=True)
        confirm(self, "unsaved_typing", prompt, self.messages, leave)

    def closeEvent(self, event: QCloseEvent) -> None:
        has_had_user = self._held_autosaves_timer.isActive()
        if has_had_user and event.spontaneous():  # the user's click; a shutdown cannot wait
            event.ignore()
            self.tasks.start(self._confirm_quit(), key="leave")
            return
        if self.shell is not None and self.shell.pending_saves:
            event.ignore()
            self.tasks.start(self._close_after_saves(), key="leave")
            return
        self._preferences.geometry = self.saveGeometry()
        self.shutdown_guard.stop()
        super().closeEvent(event)
