"""The demo's seat chooser: three machines on one computer, each with its window and its power switch."""

from __future__ import annotations

from typing import TYPE_CHECKING

from PySide6.QtCore import QProcess, QProcessEnvironment, QTimer
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.people.people import ROLES
from lms_desktop.processes import child_command, child_environment
from lms_desktop.translation import N_, _
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.messages import Messages, Toasts
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import Banner, Card, button, column, label, pill, relabel, restyle, row

if TYPE_CHECKING:
    from lms_desktop.demo.school import DemoPerson, DemoSchool
    from lms_desktop.demo.seats import Seat

ASK_MS = 1000
WINDOW_END_MS = 3000
PEOPLE = 8
FILL = "fill"
STATES = {
    "off": (N_("Off"), "danger"),
    "starting": (N_("Starting"), "warning"),
    "leader": (N_("On, in charge"), "success"),
    "voter": (N_("On"), "success"),
    "learner": (N_("On, catching up"), "accent"),
    "joining": (N_("Joining"), "warning"),
    "fresh": (N_("On, no school"), "warning"),
}
TAKES_PEOPLE = ("leader", "voter", "learner")
ABOUT = N_(
    "Sit down at a machine and sign in as anybody below. Kill a machine while somebody hands in: the others "
    "go on, and nothing is lost."
)
FILLING = N_("{what} ... Whoever is listed below can sign in already.")


class SeatCard(Card):
    """One machine: its state, its window, its power."""

    def __init__(self, chooser: ChooserWindow, seat: Seat) -> None:
        super().__init__(gap=12)
        self._chooser = chooser
        self.seat = seat
        self._state = pill(_("Starting"), "warning")
        self._process = label("", "small")
        self.window_process = QProcess(self)
        self.window_process.finished.connect(self._on_window)
        name = f"seat.{seat.name}"
        self.open_button = button(
            _("Sit down at &{name}").format(name=seat.name),
            f"{name}.open",
            kind="primary",
            symbol="machine",
            accessible=_("Open a window at machine {name}").format(name=seat.name),
            on_click=self.open_window,
        )
        self.power = button(
            _("Kill this machine"),
            f"{name}.power",
            kind="danger",
            symbol="power",
            accessible=_("Kill or restart machine {name}").format(name=seat.name),
            on_click=self._switch,
        )
        self.body.addLayout(
            row(
                IconLabel("machine", "accent", 28),
                column(label(_("Machine {name}").format(name=seat.name), "section"), self._process, gap=0),
                None,
                self._state,
                gap=12,
            )
        )
        self.open_button.setEnabled(False)
        self.body.addWidget(self.open_button)
        self.body.addWidget(self.power)
        self._on = True

    def show_state(self, role: str) -> None:
        """Show what the machine is at present; people sit down once it has a school, and the school them."""
        if role in TAKES_PEOPLE and self._chooser.school.people and not self.open_button.isEnabled():
            self.open_button.setEnabled(True)
            if self is self._chooser.seats[0]:
                self.open_button.setFocus()
        text, tone = STATES.get(role, (role, ""))
        self._state.setText(_(text))
        restyle(self._state, tone=tone)
        self._on = role != "off"
        pid = self.seat.pid
        self._process.setText(_("process {pid}").format(pid=pid) if pid else _("no process"))
        relabel(
            self.power,
            _("Kill this machine") if self._on else _("Restart this machine"),
            (_("Kill machine {name}") if self._on else _("Restart machine {name}")).format(
                name=self.seat.name
            ),
        )
        restyle(self.power, kind="danger" if self._on else "")

    def open_window(self) -> None:
        """Open the app at this seat, as its own process; one window a seat."""
        if self.window_process.state() != QProcess.ProcessState.NotRunning:
            self._chooser.messages.info(
                _("Machine {name} has its window already").format(name=self.seat.name)
            )
            return
        environment = QProcessEnvironment()
        for name, value in child_environment().items():
            environment.insert(name, value)
        environment.insert("LMS_DESKTOP_USER_DATA", str(self.seat.user_data))
        self.window_process.setProcessEnvironment(environment)
        self.window_process.setProcessChannelMode(QProcess.ProcessChannelMode.ForwardedChannels)
        program, *arguments = child_command("--data", str(self.seat.data), "--attach")
        self.window_process.start(program, arguments)
        relabel(
            self.open_button,
            _("The window is open"),
            _("Machine {name} has its window").format(name=self.seat.name),
        )

    def _on_window(self) -> None:
        relabel(
            self.open_button,
            _("Sit down at &{name}").format(name=self.seat.name),
            _("Open a window at machine {name}").format(name=self.seat.name),
        )

    def _switch(self) -> None:
        self._chooser.tasks.start(self._kill() if self._on else self._restart(), busy=self.power)

    async def _kill(self) -> None:
        await self._chooser.school.kill(self.seat)
        self.show_state("off")

    async def _restart(self) -> None:
        self.show_state("starting")
        await self._chooser.school.restart(self.seat)

    def end_window(self) -> None:
        """Close the window's process."""
        if self.window_process.state() != QProcess.ProcessState.NotRunning:
            self.window_process.terminate()
            if not self.window_process.waitForFinished(WINDOW_END_MS):
                self.window_process.kill()
                self.window_process.waitForFinished(WINDOW_END_MS)


class ChooserWindow(QWidget):
    """The demo's first window; closing it ends the demo."""

    def __init__(self, school: DemoSchool) -> None:
        super().__init__()
        self.setObjectName("chooser")
        self.setWindowTitle(_("LMS Desktop: demo school"))
        self.resize(1040, 720)
        self.school = school
        self.messages = Messages(self)
        self.tasks = Tasks(self.messages)
        self.seats = [SeatCard(self, seat) for seat in school.seats]
        self.copy = button(_("Copy the &passphrase"), "chooser.copy", symbol="copy", on_click=self._copy)
        self.copy.setEnabled(False)
        self.people: Table[DemoPerson] = Table(
            "chooser.people",
            _("People of the demo"),
            [
                Column(_("Name"), lambda person: person.name, 200, strong=True),
                Column(_("Role"), lambda person: _(ROLES[person.role]), 140),
                Column(_("Login"), lambda person: person.login, 130),
                Column(_("Passphrase"), lambda person: person.passphrase),
            ],
            identity=lambda person: person.login,
        )
        self.people.fit(PEOPLE)
        self.people.picked.connect(lambda person: self.copy.setEnabled(person is not None))
        self.people.chosen.connect(lambda _: self._copy())
        self.banner = Banner(_(ABOUT))
        cards = row(*self.seats, gap=16)
        for place in range(len(self.seats)):
            cards.setStretch(place, 1)
        self.setLayout(
            column(
                row(
                    IconLabel("school", "accent", 32),
                    column(
                        label(_("A school on this computer"), "display"),
                        label(_("Three machines, each with its own records; no server."), "muted"),
                        gap=0,
                    ),
                    None,
                    gap=14,
                ),
                self.banner,
                cards,
                8,
                row(label(_("Who can sign in, at any machine"), "section"), None, self.copy),
                self.people,
                label(_("In a real school nobody but the person ever sees a passphrase."), "small"),
                None,
                gap=14,
                margins=(28, 24, 28, 20),
            )
        )
        self.toasts = Toasts(self, self.messages)
        self.layout().addWidget(self.toasts)
        theme.dress(self)
        self._timer = QTimer(self, interval=ASK_MS)
        self._timer.timeout.connect(self._ask)
        self._timer.start()
        self._ask()

    def fill(self) -> None:
        """Seed the school while people look around; a machine can be killed once everything is there."""
        for card in self.seats:
            card.power.setEnabled(False)
        self.tasks.start(self._fill(), key=FILL, on_error=self._on_not_filled)

    async def _fill(self) -> None:
        await self.school.seed(self._say)
        self._end_filling(_(ABOUT))

    def _say(self, what: str) -> None:
        self.banner.say(_(FILLING).format(what=what) if self.school.people else f"{what} ...")
        self._ask(anew=True)

    def _on_not_filled(self, error: Exception) -> bool:
        plain = isinstance(error, ClientError)
        self._end_filling(_("The demo cannot go on. {error}").format(error=error) if plain else "", "danger")
        return plain

    def _end_filling(self, text: str, tone: str = "accent") -> None:
        self.banner.say(text, tone)
        for card in self.seats:
            card.power.setEnabled(True)

    def _ask(self, *, anew: bool = False) -> None:
        for card in self.seats:
            key = f"seat {card.seat.name}"
            if anew or not self.tasks.runs(key):  # a busy computer answers later than it is asked again
                self.tasks.start(self._ask_seat(card), key=key)

    async def _ask_seat(self, card: SeatCard) -> None:
        try:
            role = await self.school.status(card.seat)
        except ClientError:
            role = "starting" if card.seat.alive else "off"
        if len(self.people.rows.rows) < len(self.school.people):
            self.people.show_rows(self.school.people)
            self.people.fit(PEOPLE)
        card.show_state("starting" if role == "off" and self.tasks.runs(FILL) else role)

    def _copy(self) -> None:
        person = self.people.current()
        if person is not None:
            QGuiApplication.clipboard().setText(person.passphrase)
            self.messages.info(_("{name}'s passphrase is copied").format(name=person.name))

    def finish(self) -> None:
        """Close the seats' windows and ask no more."""
        self._timer.stop()
        self.tasks.cancel()
        for card in self.seats:
            card.end_window()
