"""The app's real window on one of the demo's computers, with a bar that guides the tour.

It runs in the launcher's process, so the passphrase reaches the sign-in form without leaving memory.
"""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from typing import Final, cast

from PySide6.QtCore import Signal
from PySide6.QtGui import QCloseEvent
from PySide6.QtWidgets import QBoxLayout, QWidget

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Session
from lms_desktop.demo.launcher.tour import (
    ASK,
    CHECK_HINT,
    NEXT_STEPS,
    POWER_OFF,
    REVEAL,
    ROOM,
    TourStep,
    WindowStep,
)
from lms_desktop.demo.launcher.tour_panel import TourPanel
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoPerson
from lms_desktop.i18n import _
from lms_desktop.school.machines.lifecycle import MAX_IDLE_MINUTES
from lms_desktop.views.shell.passphrase_dialogs import NewPassphraseDialog
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.signin.signin import PassphraseView
from lms_desktop.views.widgets.common import Banner, button, escape_mnemonics, relabel
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.screen_reader import announce

POLL_S: Final = 0.05
SHUTDOWN_TIMEOUT_S: Final = 4.0
BAR_HEIGHT: Final = 40
MIN_VISIBLE_HEIGHT: Final = 24  # enough of a button to read it


class DemoAppWindow(AppWindow):
    """One person's app window. Call `release` after it has emitted `closed`, or in order to close it.

    Attributes:
        step: The tour step that was last started in this window.
        checked_index: The log index up to which the tour has looked for finished steps.
    """

    closed = Signal()
    tour_requested = Signal()
    step_requested = Signal(object)
    sign_in_requested = Signal()
    passphrase_changed = Signal(str, str)
    """Emitted with a username and the new passphrase that this window has shown for it."""

    def __init__(self, node: DemoNode, person: DemoPerson) -> None:
        user_data = node.folder / f"user-{person.username}"
        preferences = Preferences(user_data)
        super().__init__(user_data, preferences, has_school=True, idle_minutes=MAX_IDLE_MINUTES)
        self.node = node
        self.person = person
        self.step: WindowStep | None = None
        self.checked_index = 0
        self._next_step: TourStep | None = None
        self._sign_in_button = button(
            _("Sign in as {name}").format(name=escape_mnemonics(person.name)),
            "demo.sign_in",
            kind="link",
            on_click=self.sign_in_requested.emit,
        )
        back = button(
            _("Back to the tour"),
            "demo.tour",
            kind="link",
            icon_name="back",
            on_click=self.tour_requested.emit,
        )
        self.bar = Banner(action=self._sign_in_button)
        self.bar.layout().addWidget(back)
        self._next_button = button(_("Next"), "demo.next", kind="link", on_click=self._on_next)
        self.bar.layout().addWidget(self._next_button)
        self._next_button.hide()
        self.bar.layout().setContentsMargins(16, 2, 12, 2)
        self.bar.setMinimumHeight(BAR_HEIGHT)
        cast(QBoxLayout, self.layout()).insertWidget(0, self.bar)
        self._sign_in_button.hide()
        link = NodeClient(node.data)
        link.start()
        self.start(link)

    @property
    def unlocked_session(self) -> Session | None:
        """The session, unless nobody is signed in or it is locked."""
        return None if self.session is None or self.session.locked else self.session

    @property
    def is_signed_in(self) -> bool:
        """Whether `person` is signed in and unlocked."""
        session = self.unlocked_session
        return session is not None and session.person.username == self.person.username

    @property
    def lesson_course(self) -> int:
        """The course whose Lesson page is open, or 0."""
        page = self.shell.page if self.shell is not None else None
        return page.course_id if page is not None and page.objectName() == "page.live" else 0

    def after_program_run(self, callback: Callable[[], None]) -> None:
        """Call back whenever a program ends or is stopped in the editor that is open now."""
        from lms_desktop.views.programming.editor_page import EditorPage  # slow to import

        def on_running_changed(is_running: bool) -> None:
            if not is_running:
                callback()

        page = self.shell.page
        if isinstance(page, EditorPage):
            page.results.running_changed.connect(on_running_changed)

    async def sign_in(self) -> bool:
        """Fill in and submit the ordinary form, and return whether it worked. The form shows any error."""
        await self._wait_for_task("attempt")
        await self._wait_for_task("leave")
        if self.is_signed_in:
            return True
        self.switch_user()  # saves the work of anyone else who has signed in here
        await self._wait_for_task("leave")
        if self.unlocked_session is not None:
            return False
        form = self.sign_in_view
        form.reset()
        self.show_view(form)
        form.username.setText(self.person.username)
        form.passphrase.setText(self.person.passphrase)
        form.sign_in_button.click()
        await self._wait_for_task("attempt")
        return self.is_signed_in

    def show_view(self, view: QWidget) -> None:
        super().show_view(view)
        if isinstance(view, PassphraseView):  # after a reset
            self.passphrase_changed.emit(view.username, view.passphrase)

    def _on_access_ended(self, session: Session, reason: str) -> None:
        # A change of passphrase ends the session once it is committed, while its dialog is still open.
        for dialog in self.findChildren(NewPassphraseDialog):
            self.passphrase_changed.emit(session.person.username, dialog.change.passphrase)
        super()._on_access_ended(session, reason)

    async def _wait_for_task(self, key: str) -> None:
        while self.tasks.is_running(key):  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)

    def show_tour(self, tour: TourPanel, *, progress: str, hints: Mapping[WindowStep, str]) -> None:
        """Update the bar with this window's step of the tour.

        Args:
            progress: What is still being set up, or "". It is shown until a step starts.
            hints: What to say in place of the usual hint of a step.
        """
        step = self.step
        if step is ROOM and tour.done >= {ROOM, POWER_OFF}:  # The power cut happens in the launcher's window.
            step = REVEAL
        text, tone = self._describe_step(step, tour, progress, hints)
        if text != self.bar.text():
            self.bar.set_message(text, tone)
            announce(self.bar, text)
        is_idle = self.unlocked_session is None and not self.tasks.is_running("attempt")
        self._sign_in_button.setVisible(is_idle)
        self._next_step = None if step is None else NEXT_STEPS.get(step)
        if self._next_step is POWER_OFF and POWER_OFF in tour.done:
            self._next_step = REVEAL
        self._next_button.setVisible(self._next_step is not None)
        if self._next_step is not None:
            relabel(self._next_button, _("Next: {step}").format(step=_(self._next_step.title)))

    def _on_next(self) -> None:
        if self._next_step is not None:
            self.step_requested.emit(self._next_step)

    def _describe_step(
        self, step: WindowStep | None, tour: TourPanel, progress: str, hints: Mapping[WindowStep, str]
    ) -> tuple[str, str]:
        if step is None:
            text = _("This is the real app, on demo computer {name}. Try anything.")
            return progress or text.format(name=self.node.name), "accent"
        if step is ASK and step not in tour.done and self._shows_check():
            return _(CHECK_HINT), "accent"
        if step not in tour.done:
            return hints.get(step) or _(step.hint), "accent"
        return _("Done. {result}").format(result=_(step.result)), "success"

    def _shows_check(self) -> bool:
        from lms_desktop.views.chat.check_card import CheckCard  # slow to import

        cards = self.findChildren(CheckCard)
        return any(card.visibleRegion().boundingRect().height() >= MIN_VISIBLE_HEIGHT for card in cards)

    def closeEvent(self, event: QCloseEvent) -> None:
        super().closeEvent(event)
        if event.isAccepted():
            self.closed.emit()

    async def release(self) -> None:
        """Hide the window, save what can be saved, wipe the keys and delete it."""
        self.hide()
        self.tasks.cancel()
        try:
            if not self.node.is_alive:
                self.link.close()  # requests fail at once, instead of waiting for the node
            with contextlib.suppress(ClientError, TimeoutError):
                async with asyncio.timeout(SHUTDOWN_TIMEOUT_S):
                    await self.shutdown()
        finally:
            self.link.close()
            self.deleteLater()
