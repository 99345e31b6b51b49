"""The demo's launcher window: three simulated machines that can be opened, killed and restarted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from PySide6.QtCore import QProcess, QProcessEnvironment, QTimer
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.people.people import ROLE_LABELS
from lms_desktop.demo.content.lab_group import ASSISTANT
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import N_, _
from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment
from lms_desktop.views.widgets.common import Banner, Card, button, hbox, label, pill, relabel, restyle, vbox
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.notifications import Notifier, ToastArea
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import TaskScope
from lms_desktop.views.widgets.theme import theme

if TYPE_CHECKING:
    from lms_desktop.demo.nodes import DemoNode
    from lms_desktop.demo.school import DemoPerson, DemoSchool

POLL_INTERVAL_MS = 1000
WINDOW_EXIT_TIMEOUT_MS = 3000
SEED_TASK = "seed"
STATUS_LABELS = {
    "off": (N_("Powered off"), "danger"),
    "starting": (N_("Starting"), "warning"),
    "leader": (N_("On, leader"), "success"),
    "voter": (N_("Powered on"), "success"),
    "learner": (N_("On, catching up"), "accent"),
    "joining": (N_("Joining"), "warning"),
    "fresh": (N_("On, not set up"), "warning"),
}
READY_ROLES = ("leader", "voter", "learner")
INTRODUCTION = N_(
    "Open a computer and sign in with any account below. Try powering one off during a submission: the "
    "others keep working and nothing is lost."
)
SEEDING_MESSAGE = N_("{what} ... You can already sign in with the accounts below.")


class DemoMachineCard(Card):
    """One demo machine's state, with buttons to open its app and to kill or restart its node."""

    def __init__(self, launcher: DemoLauncherWindow, machine: DemoNode) -> None:
        super().__init__(gap=12)
        self._launcher = launcher
        self.machine = machine
        self._state = pill(_("Starting"), "warning")
        self._process = label("", "small")
        self.window_process = QProcess(self)
        self.window_process.finished.connect(self._on_window_closed)
        name = f"machine.{machine.name}"
        self.open_button = button(
            _("Open computer &{name}").format(name=machine.name),
            f"{name}.open",
            kind="primary",
            icon_name="machine",
            accessible_name=_("Open computer {name}").format(name=machine.name),
            on_click=self.open_window,
        )
        self.power = button(
            _("Power off"),
            f"{name}.power",
            kind="danger",
            icon_name="power",
            accessible_name=_("Power computer {name} off or on").format(name=machine.name),
            on_click=self._toggle_power,
        )
        self.body.addLayout(
            hbox(
                IconLabel("machine", "accent", 28),
                vbox(label(_("Computer {name}").format(name=machine.name), "section"), self._process, gap=0),
                None,
                self._state,
                gap=12,
            )
        )
        self.open_button.setEnabled(False)
        self.body.addWidget(self.open_button)
        self.body.addWidget(self.power)
        self._is_on = True

    def show_state(self, role: str) -> None:
        """Show the machine's role. It can be opened once it has joined and accounts exist."""
        if role in READY_ROLES and self._launcher.school.people and not self.open_button.isEnabled():
            self.open_button.setEnabled(True)
            if self is self._launcher.cards[0]:
                self.open_button.setFocus()
        text, tone = STATUS_LABELS.get(role, (role, ""))
        self._state.setText(_(text))
        restyle(self._state, tone=tone)
        self._is_on = role != "off"
        pid = self.machine.pid
        self._process.setText(_("process {pid}").format(pid=pid) if pid else _("not running"))
        relabel(
            self.power,
            _("Power off") if self._is_on else _("Power on"),
            (_("Power off computer {name}") if self._is_on else _("Power on computer {name}")).format(
                name=self.machine.name
            ),
        )
        restyle(self.power, kind="danger" if self._is_on else "")

    def open_window(self) -> None:
        """Launch the app for this machine in a subprocess, unless it is already running."""
        if self.window_process.state() != QProcess.ProcessState.NotRunning:
            self._launcher.messages.info(_("Computer {name} is already open").format(name=self.machine.name))
            return
        environment = QProcessEnvironment()
        for name, value in subprocess_environment().items():
            environment.insert(name, value)
        environment.insert("LMS_DESKTOP_USER_DATA", str(self.machine.user_data))
        self.window_process.setProcessEnvironment(environment)
        self.window_process.setProcessChannelMode(QProcess.ProcessChannelMode.ForwardedChannels)
        program, *arguments = subprocess_command("--data", str(self.machine.data), "--attach")
        self.window_process.start(program, arguments)
        relabel(
            self.open_button,
            _("Window open"),
            _("Computer {name} is open").format(name=self.machine.name),
        )

    def _on_window_closed(self) -> None:
        relabel(
            self.open_button,
            _("Open computer &{name}").format(name=self.machine.name),
            _("Open computer {name}").format(name=self.machine.name),
        )

    def _toggle_power(self) -> None:
        self._launcher.tasks.start(self._kill() if self._is_on else self._restart(), busy=self.power)

    async def _kill(self) -> None:
        await self._launcher.school.kill(self.machine)
        self.show_state("off")

    async def _restart(self) -> None:
        self.show_state("starting")
        await self._launcher.school.restart(self.machine)

    def close_window(self) -> None:
        """Terminate the app's process, and kill it if it does not exit in time."""
        if self.window_process.state() != QProcess.ProcessState.NotRunning:
            self.window_process.terminate()
            if not self.window_process.waitForFinished(WINDOW_EXIT_TIMEOUT_MS):
                self.window_process.kill()
                self.window_process.waitForFinished(WINDOW_EXIT_TIMEOUT_MS)


class DemoLauncherWindow(QWidget):
    """The demo's first window; closing it ends the demo."""

    def __init__(self, school: DemoSchool) -> None:
        super().__init__()
        self.setObjectName("launcher")
        self.setWindowTitle(_("LMS Desktop: demo school"))
        self.resize(1040, 680)
        self.school = school
        self.messages = Notifier(self)
        self.tasks = TaskScope(self.messages)
        self.cards = [DemoMachineCard(self, machine) for machine in school.nodes]
        self.copy = button(_("Copy &passphrase"), "launcher.copy", icon_name="copy", on_click=self._copy)
        self.copy.setEnabled(False)
        self.people: Table[DemoPerson] = Table(
            "launcher.people",
            _("Demo accounts"),
            [
                Column(_("Name"), lambda person: person.name, 200, strong=True),
                Column(
                    _("Role"),
                    lambda person: (
                        _("Teaching assistant")
                        if person.username == ASSISTANT.username
                        else _(ROLE_LABELS[person.role])
                    ),
                    160,
                ),
                Column(_("Username"), lambda person: person.username, 130),
                Column(_("Passphrase"), lambda person: person.passphrase),
            ],
            identity=lambda person: person.username,
        )
        self.people.row_selected.connect(lambda person: self.copy.setEnabled(person is not None))
        self.people.row_activated.connect(lambda _: self._copy())
        self.banner = Banner(_(INTRODUCTION))
        self.tutor_banner = Banner()
        card_row = hbox(*self.cards, gap=16)
        for index in range(len(self.cards)):
            card_row.setStretch(index, 1)
        self.setLayout(
            vbox(
                hbox(
                    IconLabel("school", "accent", 32),
                    vbox(
                        label(_("Demo school"), "display"),
                        label(
                            _("Three simulated computers, each with its own copy of the data. No server."),
                            "muted",
                        ),
                        gap=0,
                    ),
                    None,
                    gap=14,
                ),
                self.banner,
                self.tutor_banner,
                card_row,
                hbox(label(_("Demo accounts"), "section"), None, self.copy),
                self.people,
                label(_("In a real school, each passphrase is shown only to its owner."), "small"),
                gap=10,
                margins=(28, 20, 28, 16),
                stretch=5,
            )
        )
        self.toasts = ToastArea(self, self.messages)
        self.layout().addWidget(self.toasts)
        theme.apply_to(self)
        self._timer = QTimer(self, interval=POLL_INTERVAL_MS)
        self._timer.timeout.connect(self._poll)
        self._timer.start()
        self._poll()

    def seed_school(self) -> None:
        """Create the demo data in the background. The power buttons are disabled until it is complete."""
        for card in self.cards:
            card.power.setEnabled(False)
        self.tasks.start(self._seed(), key=SEED_TASK, on_error=self._on_seed_error)

    async def _seed(self) -> None:
        await self.school.seed(self._on_seed_progress)
        if self.school.after_seed is not None:
            await self.school.after_seed()
        self._finish_seeding(_(INTRODUCTION))

    def _on_seed_progress(self, step: str) -> None:
        self.banner.set_message(_(SEEDING_MESSAGE).format(what=step) if self.school.people else f"{step} ...")
        self._poll(force=True)

    def _on_seed_error(self, error: Exception) -> bool:
        is_expected = isinstance(error, UserFacingError)
        self._finish_seeding(
            _("The demo cannot continue. {error}").format(error=error) if is_expected else "", "danger"
        )
        return is_expected

    def _finish_seeding(self, text: str, tone: str = "accent") -> None:
        self.banner.set_message(text, tone)
        for card in self.cards:
            card.power.setEnabled(True)

    def _show_download(self) -> None:
        download = self.school.encoder_download
        if download.is_running:
            text, tone = _("The tutor starts within a minute after its download. {status}"), "accent"
        else:
            text, tone = (
                _("Everything works except the tutor. Restart the demo to add it. {status}"),
                "warning",
            )
        message = text.format(status=download.status) if download.status else ""
        if message != self.tutor_banner.text():
            self.tutor_banner.set_message(message, tone)

    def _poll(self, *, force: bool = False) -> None:
        self._show_download()
        for card in self.cards:
            key = f"machine {card.machine.name}"
            if force or not self.tasks.is_running(key):  # on a busy computer a poll can outlast the interval
                self.tasks.start(self._poll_machine(card), key=key)

    async def _poll_machine(self, card: DemoMachineCard) -> None:
        try:
            role = await self.school.status(card.machine)
        except ClientError:
            role = "starting" if card.machine.is_alive else "off"
        if len(self.people.rows.rows) < len(self.school.people):
            self.people.set_rows(self.school.people)
        card.show_state("starting" if role == "off" and self.tasks.is_running(SEED_TASK) else role)

    def _copy(self) -> None:
        person = self.people.selected_row()
        if person is not None:
            QGuiApplication.clipboard().setText(person.passphrase)
            self.messages.info(_("Copied {name}'s passphrase").format(name=person.name))

    def shutdown(self) -> None:
        """Stop polling and close the machines' app windows."""
        self._timer.stop()
        self.tasks.cancel()
        for card in self.cards:
            card.close_window()
