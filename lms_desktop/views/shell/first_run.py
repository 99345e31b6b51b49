"""First-run setup: create a school, join one, or restore one from a backup."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.printouts import RecoveryKitText
from lms_desktop.client.machines import restore, setup
from lms_desktop.client.node_client import NodeClient
from lms_desktop.client.session import Session
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Route
from lms_desktop.views.signin.restore import RestoreFormData
from lms_desktop.views.signin.signin import PassphraseView
from lms_desktop.views.signin.welcome import WelcomeView
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog, text_edit
from lms_desktop.views.widgets.notifications import Notifier

if TYPE_CHECKING:
    from lms_desktop.views.shell.shell import Shell


class WizardHost(Protocol):
    """The part of the main window that the wizard drives."""

    link: NodeClient | None
    messages: Notifier
    user_data: Path
    shell: Shell | None

    def show_view(self, view: QWidget) -> None: ...

    def show_stage(self, status: setup.SetupStatus) -> None: ...

    def set_school_name(self, school: str) -> None: ...

    def choose_language(self, tag: str) -> None: ...

    def open_session(self, session: Session) -> None: ...

    def appoint_administrator(self, recovery_key: str = "") -> None: ...

    def run_for_view(self, work: Callable[[], Coroutine[Any, Any, None]], view: Any) -> asyncio.Task[Any]: ...


class FirstRunWizard:
    """Shows the welcome screen in a window and carries out the setup that the user chooses."""

    def __init__(self, window: WizardHost, machine: str) -> None:
        self._window = window
        self._view = WelcomeView(machine)
        self._view.create_requested.connect(self._create_school)
        self._view.language_chosen.connect(window.choose_language)
        self._view.join_requested.connect(self._join)
        self._view.restore_view.opened.connect(self._find_stick)
        self._view.restore_view.folder_selected.connect(self._find_backups)
        self._view.restore_view.restore_requested.connect(self._restore)
        window.show_view(self._view)

    def _create_school(self, school: str, zone: str, locale: str, name: str, username: str) -> None:
        async def work() -> None:
            created = await setup.create_school(
                self._window.link,
                school=school,
                zone=zone,
                locale=locale,
                administrator_name=name,
                administrator_username=username,
                kit=self._show_kit,
                user_data=self._window.user_data,
            )
            self._window.set_school_name(school)
            person = created.session.person
            view = PassphraseView(person.name, person.username, created.passphrase)
            view.confirmed.connect(lambda: self._open_class_setup(created.session))
            self._window.show_view(view)

        self._window.run_for_view(work, self._view)

    def _open_class_setup(self, session: Session) -> None:
        self._window.open_session(session)
        assert self._window.shell is not None
        self._window.shell.navigate(Route("class_setup"))

    async def _show_kit(self, kit: RecoveryKitText) -> None:
        from lms_desktop.views.machines.kit_sheet import RecoveryKitDialog  # loads Qt's print support

        dialog = RecoveryKitDialog(self._view, kit, self._window.user_data, self._window.messages)
        dialog.rejected.connect(self._view.show_creation_cancelled)
        await dialog.ask()

    def _join(self, path: Path) -> None:
        async def work() -> None:
            self._window.show_stage(await setup.join_school(self._window.link, provisioning=path))

        self._window.run_for_view(work, self._view)

    def _find_stick(self) -> None:
        async def work() -> None:
            stick = await restore.find_stick_with_backups()
            if stick is not None:
                self._view.restore_view.show_backups(stick, await restore.find_backups(stick))

        self._window.run_for_view(work, self._view)

    def _find_backups(self, folder: Path) -> None:
        async def work() -> None:
            self._view.restore_view.show_backups(folder, await restore.find_backups(folder))

        self._window.run_for_view(work, self._view)

    def _restore(self, request: RestoreFormData) -> None:
        form = self._view.restore_view

        async def work() -> None:
            try:
                restored = await restore.restore_school(
                    self._window.link,
                    backup=request.backup,
                    recovery_key=request.recovery_key,
                    username=request.username,
                    passphrase=request.passphrase,
                    on_progress=form.show_progress,
                )
            finally:
                form.on_finished()
            self._window.messages.success(
                _("{school} has been restored on this computer.").format(school=restored.school),
                hint=_("Sign in. If the school has other computers, add them again under Computers."),
            )
            self._window.show_stage(await setup.get_setup_status(self._window.link))
            if not request.username:
                self._window.appoint_administrator(request.recovery_key)
            if restored.was_state_damaged:  # Unlike a warning, an error stays until it is dismissed.
                self._window.messages.error(UserFacingError(_(restore.DAMAGED_STATE_WARNING)))
            if restored.missing_files:
                self._show_missing_files(restored.missing_files)

        form.stop_requested.connect(self._window.run_for_view(work, self._view).cancel)

    def _show_missing_files(self, lines: tuple[str, ...]) -> None:
        title = _("Files that were not restored")
        dialog = Dialog(self._view.window(), "missing_files", title, _("Close"), self._window.messages)
        names = text_edit("missing_files.names", title, "\n".join(lines), 160)
        names.setReadOnly(True)
        dialog.add(label(_(restore.MISSING_FILES_WARNING), wrap=True), names)
        dialog.cancel_button.hide()
        dialog.open()
