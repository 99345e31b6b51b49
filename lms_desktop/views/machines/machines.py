"""The machines of the school.

Which are on, what each does, whether it may be switched off, who was refused, and how their tutors answer.
"""

from __future__ import annotations

from collections.abc import Sequence

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.machines import machines as api
from lms_desktop.client.machines.restarting import outlook
from lms_desktop.client.session import Role
from lms_desktop.protocol.local import MachineSeen, TutorState
from lms_desktop.protocol.peers import Attempt
from lms_desktop.school.outcomes import Changes
from lms_desktop.translation import N_, _, decimal, ngettext, whole
from lms_desktop.views.machines.machine_dialogs import (
    FilesDialog,
    ProvisioningDialog,
    RenameDialog,
    RestartDialog,
    RoomDialog,
)
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import Dialog, YesOrNo, confirm
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.formats import ago, now_ms, size_text
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, Scroll, button, column, label, relabel, row

REFRESH_MS = 2000
TUTORS = {
    "ready": (N_("Runs the tutor"), "success"),
    "starting": (N_("Tutor starts"), "accent"),
    "indexing": (N_("Tutor reads"), "accent"),
    "down": (N_("Tutor is down"), "danger"),
    "unreachable": (N_("Unreachable"), "danger"),
}


def duty(machine: MachineSeen) -> str:
    """Return what a machine does, in plain words."""
    if machine.role == "leader":
        return _("Keeper, in charge now")
    if machine.role == "voter":
        return _("Keeper")
    if machine.keeper:
        return _("Keeper, catching up")
    if machine.guest:
        return _("Guest seat")
    return _("Workstation") if machine.active else _("Removed")


def presence(machine: MachineSeen) -> tuple[str, str]:
    """Return whether a machine is on: words and tone. One that runs from an earlier disk is not heard."""
    if machine.online:
        return _("On"), "success"
    return (_("Put back"), "warning") if machine.set_back else (_("Off"), "")


def tutoring(machine: MachineSeen, tutor: TutorState | None) -> tuple[str, str]:
    """Return what a machine does for the tutor, which is so if it answered: words and tone; nothing unless
    the machine is tagged a GPU host."""
    if not machine.gpu_host:
        return "", ""
    if not machine.online:
        return _("GPU host, off"), "warning"
    if tutor is None or tutor.state not in TUTORS:
        return _("GPU host"), "accent"
    words, tone = TUTORS[tutor.state]
    return _(words), "warning" if tutor.words and tone == "success" else tone


def switching_off(machine: MachineSeen, page: api.MachinesOverview | None) -> tuple[str, str]:
    """Return whether the machine may be shut down: words and tone."""
    if page is None:
        return "", ""
    answer = api.of_machine(machine, page)
    return answer.text, "" if answer.safe is None else "success" if answer.safe else "warning"


class MachinesPage(Page):
    """Live: asked again every two seconds while it is on the screen."""

    shows = Changes.MACHINES

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._page: api.MachinesOverview | None = None
        zone = context.zone
        self._facts = label("", "muted")
        self._alarm = Banner("", "danger")
        self._differing = Banner("", "danger")
        self._clock = Banner("", "warning")
        self._tutor = Banner("", "warning")
        self._raise = button(_("Use them no&w ..."), "machines.raise", on_click=self._ask_raise)
        self._outdated = Banner("", "accent", self._raise)
        self._room = button(
            _("&Shut down the room?"), "machines.room", symbol="power", on_click=self._show_room
        )
        self._files = button(
            _("Provisioning &files ..."), "machines.files", symbol="key", on_click=self._show_files
        )
        self._rename = button(_("Re&name ..."), "machines.rename", symbol="edit", on_click=self._ask_name)
        self._make = button(
            _("Make a &provisioning file ..."),
            "machines.provision",
            kind="primary",
            symbol="plus",
            on_click=self._provision,
        )
        self._keeper = button(
            _("Make &keeper"), "machines.keeper", symbol="shield", on_click=self._ask_keeper
        )
        self._gpu = button(_("Make &GPU host"), "machines.gpu", symbol="tutor", on_click=self._ask_gpu)
        self._remove = button(_("&Remove ..."), "machines.remove", symbol="close", on_click=self._ask_remove)
        self._restart = button(
            _("Restart the school from &here ..."),
            "machines.restart",
            symbol="alert",
            on_click=self._ask_restart,
        )
        self._rebuild = button(
            _("Re&build this computer's records ..."),
            "machines.rebuild",
            symbol="alert",
            on_click=self._ask_rebuild,
        )
        self._stop = button(
            _("S&top this computer's service ..."), "machines.stop", symbol="power", on_click=self._ask_stop
        )
        self.table: Table[MachineSeen] = Table(
            "machines.table",
            _("Machines"),
            [
                Column(
                    _("Machine"),
                    lambda item: _("{name} (here)").format(name=item.name) if item.here else item.name,
                    strong=True,
                ),
                Column("", lambda item: presence(item)[0], 80, tone=lambda item: presence(item)[1]),
                Column(_("What it does"), duty, 170),
                Column(
                    _("Tutor"),
                    lambda item: tutoring(item, self._tutor_on(item))[0],
                    90,
                    tone=lambda item: tutoring(item, self._tutor_on(item))[1],
                    tip=self._tutor_tip,
                ),
                Column(
                    _("Records"),
                    self._records,
                    100,
                    tone=lambda item: "danger" if item.differs else None,
                    tip=lambda item: (
                        _("They differ from the others' at entry {index}.").format(index=item.differs)
                        if item.differs
                        else ""
                    ),
                    muted=True,
                    key=lambda item: item.applied,
                ),
                Column(
                    _("Safe to shut down?"),
                    lambda item: switching_off(item, self._page)[0],
                    150,
                    tone=lambda item: switching_off(item, self._page)[1],
                    tip=lambda item: switching_off(item, self._page)[0],
                ),
                Column(
                    _("Seen"),
                    lambda item: "" if item.last_seen_ms is None else ago(item.last_seen_ms, zone, now_ms()),
                    90,
                    muted=True,
                ),
                Column(_("Address"), lambda item: f"{item.host}:{item.port}", 110, muted=True),
            ],
            identity=lambda item: item.machine,
        )
        self.table.picked.connect(self._on_pick)
        self.attempts: Table[Attempt] = Table(
            "machines.attempts",
            _("Refused attempts to join"),
            [
                Column(_("Address"), lambda item: item.address, 180, strong=True),
                Column(_("Why it was refused"), lambda item: item.reason),
                Column(
                    _("Key"),
                    lambda item: item.key.hex()[:16] + " ...",
                    180,
                    muted=True,
                    tip=lambda item: item.key.hex(),
                ),
                Column(_("Times"), lambda item: str(item.count), 70, right=True, key=lambda item: item.count),
                Column(_("Last"), lambda item: ago(item.last_ms, zone, now_ms()), 150, muted=True),
            ],
            identity=lambda item: (item.key, item.address),
        )
        self._tutors = Tutors(context)
        self._none_refused = label(_("None since this computer was started."), "muted")
        head = row(
            column(label(_("Machines"), "display"), self._facts, gap=2),
            Flow(self._room, self._files, self._make),
            stretch=1,
        )
        self.set_content(
            Scroll(
                head,
                self._alarm,
                self._differing,
                row(self._rebuild, self._restart, None),
                self._clock,
                self._tutor,
                self._outdated,
                Flow(self._rename, self._keeper, self._gpu, self._remove, self._stop),
                self.table,
                self._tutors,
                8,
                label(_("Refused attempts to join"), "section"),
                self._none_refused,
                self.attempts,
                None,
                gap=12,
            )
        )
        self._administrates = administrator = context.session.person.role == Role.ADMINISTRATOR
        self._restart.setVisible(False)
        self._rebuild.setVisible(False)
        for widget in (
            self._files,
            self._make,
            self._rename,
            self._keeper,
            self._gpu,
            self._remove,
            self._stop,
            self._raise,
        ):
            widget.setVisible(administrator)
        self._on_pick(None)
        self._timer = QTimer(self, interval=REFRESH_MS)
        self._timer.timeout.connect(self.refresh)
        self._timer.start()

    async def load(self) -> None:
        """Ask and show."""
        self.show_machines(await api.machines_page(self.session))

    def show_machines(self, page: api.MachinesOverview) -> None:
        """Show what the client found."""
        self._page, status = page, page.status
        on = sum(machine.online or machine.set_back for machine in page.members)
        keepers = sum(machine.keeper for machine in page.members)
        self._facts.setText(
            ngettext(
                "{on} of {count} on, {keepers} keeper", "{on} of {count} on, {keepers} keepers", keepers
            ).format(on=on, count=len(page.members), keepers=keepers)
        )
        has_more = status.forgotten is not None and status.forgotten.here
        relabel(
            self._restart,
            _("&Bring the lost records back ...") if has_more else _("Restart the school from &here ..."),
        )
        self._restart.setVisible(
            (has_more or not status.quorum) and not status.removed and self._administrates
        )
        self._rebuild.setVisible(status.unsound and self._administrates)
        self._alarm.say(status.alarm, "danger")
        self._clock.say(page.clock, "warning")
        differing = ", ".join(
            item.name for item in page.machines if item.differs and not item.here and status.forgotten is None
        )
        self._differing.say(
            _(
                "The records of {names} differ from those of the other machines. Keep the data folder there, "
                "sign in there as an administrator, and rebuild that computer's records on this page."
            ).format(names=differing)
            if differing
            else "",
            "danger",
        )
        tutors = [(item.name, tutor.words) for item in page.machines if (tutor := page.tutor_on(item))]
        self._tutor.say(" ".join(f"{name}: {words}" for name, words in tutors if words), "warning")
        outdated = _("New functions wait until LMS Desktop is updated on: {names}.")
        self._outdated.say(outdated.format(names=", ".join(page.outdated)) if page.outdated else "")
        self.table.show_rows(page.machines)
        self.table.fit(12)
        self._tutors.show_tutors(page.tutors)
        self.attempts.show_rows(page.attempts)
        self.attempts.fit(6)
        self.attempts.setVisible(bool(page.attempts))
        self._none_refused.setVisible(not page.attempts)
        self._on_pick(self.table.current())

    def _tutor_on(self, machine: MachineSeen) -> TutorState | None:
        return self._page.tutor_on(machine) if self._page else None

    def _tutor_tip(self, machine: MachineSeen) -> str:
        tutor = self._tutor_on(machine)
        return tutor.words or tutor.model or tutor.engine if tutor else ""

    def _records(self, machine: MachineSeen) -> str:
        if machine.differs:
            return _("Differ")
        if self._page is None or not machine.applied:  # it has not told this one how far it is
            return ""
        if self._page.status.forgotten is not None:  # who lost records may have written more since
            return ""
        newest = max(item.applied for item in self._page.machines)
        behind = newest - machine.applied
        return _("Complete") if behind <= 0 else _("{behind} behind").format(behind=behind)

    def _on_pick(self, machine: MachineSeen | None) -> None:
        there = machine is not None and machine.active
        self._rename.setEnabled(there)
        self._keeper.setEnabled(there and not machine.guest)
        self._gpu.setEnabled(there and not machine.guest)
        tagged = machine is not None and machine.gpu_host
        relabel(self._gpu, _("No longer &GPU host") if tagged else _("Make &GPU host"))
        self._remove.setEnabled(there and not machine.here)
        keeps = machine is not None and machine.keeper
        relabel(self._keeper, _("No longer &keeper") if keeps else _("Make &keeper"))

    def _provision(self) -> None:
        ProvisioningDialog(self, self.context).open()

    def _show_files(self) -> None:
        FilesDialog(self, self.context).open()

    def _show_room(self) -> None:
        if self._page is not None:
            RoomDialog(self, self.messages, self._page).open()

    def _ask_name(self) -> None:
        machine = self.table.current()
        if machine is not None:
            RenameDialog(self, self.context, machine, self.refresh).open()

    def _ask_keeper(self) -> None:
        machine = self.table.current()
        if machine is None:
            return
        keeper = not machine.keeper

        async def work() -> None:
            await api.set_keeper(self.session, machine=machine.machine, keeper=keeper)
            self.refresh()

        text = (
            _(
                "A keeper stays on and keeps its disk. It holds every submission; nothing is accepted unless "
                "most keepers are on."
            )
            if keeper
            else _("It stays a workstation. With fewer keepers less may fail.")
        )
        title = (
            _("Make {name} a keeper?").format(name=machine.name)
            if keeper
            else _("{name}: no longer a keeper?").format(name=machine.name)
        )
        confirm(self, "machines.keeper_ask", YesOrNo(title, text, _("&Yes")), self.messages, work)

    def _ask_gpu(self) -> None:
        machine = self.table.current()
        if machine is None:
            return
        on = not machine.gpu_host

        async def work() -> None:
            await api.set_gpu_host(self.session, machine=machine.machine, on=on)
            self.refresh()

        text = (
            _(
                "It runs the tutor for the whole school: it checks what students ask, quotes the courses' "
                "pages and, where a language model was added, writes answers. Choose a machine that stays "
                "on, best one with a graphics card."
            )
            if on
            else _("Its tutor stops. Students' own machines then quote the course's pages, without a model.")
        )
        title = (
            _("Make {name} a GPU host?").format(name=machine.name)
            if on
            else _("{name}: no longer a GPU host?").format(name=machine.name)
        )
        confirm(self, "machines.gpu_ask", YesOrNo(title, text, _("&Yes")), self.messages, work)

    def _ask_remove(self) -> None:
        machine = self.table.current()
        if machine is None:
            return

        async def work() -> None:
            await api.remove_machine(self.session, machine=machine.machine)
            self.refresh()

        text = _("It can no longer talk to the others. To come back it joins anew, with a provisioning file.")
        confirm(
            self,
            "machines.remove_ask",
            YesOrNo(
                _("Remove {name} from the school?").format(name=machine.name),
                " ".join(filter(None, (api.before_removal(machine), text))),
                _("&Remove"),
                danger=True,
            ),
            self.messages,
            work,
        )

    def _ask_restart(self) -> None:
        self.tasks.start(self._look_ahead(), busy=self._restart)

    async def _look_ahead(self) -> None:
        RestartDialog(self, self.context, await outlook(self.session), self.refresh).open()

    def _ask_rebuild(self) -> None:
        async def work() -> None:
            await api.rebuild(self.session)
            self.messages.info(_("This computer fetches the school's records anew."))

        confirm(
            self,
            "machines.rebuild_ask",
            YesOrNo(
                _("Rebuild this computer's records?"),
                _(
                    "It fetches everything anew from the other machines, which takes some minutes; most "
                    "keepers must be on. What it holds now is kept beside its data, what was kept as "
                    "evidence too. Work that waits here to be handed in goes on. Nothing on the other "
                    "machines changes."
                ),
                _("&Rebuild"),
                danger=True,
            ),
            self.messages,
            work,
        )

    def _ask_raise(self) -> None:
        async def work() -> None:
            await api.raise_rules(self.session)
            self.refresh()

        text = _(
            "Until they are updated, these computers show what was before, and what is done there waits: "
            "{names}."
        )
        names = ", ".join(self._page.outdated) if self._page else ""
        question = YesOrNo(
            _("Use the new functions now?"), text.format(names=names), _("&Use them"), danger=True
        )
        confirm(self, "machines.raise_ask", question, self.messages, work)

    def _ask_stop(self) -> None:
        async def work() -> None:
            await api.stop_node(self.session)

        confirm(
            self,
            "machines.stop_ask",
            YesOrNo(
                _("Stop the service on this computer?"),
                _("The app here stops working until the service is started again. Others go on without it."),
                _("&Stop"),
                danger=True,
            ),
            self.messages,
            work,
        )

    def close_page(self) -> None:
        """Ask no more."""
        self._timer.stop()
        super().close_page()


def answers_with(tutor: TutorState) -> str:
    """Return what the tutor's answers are made by."""
    return tutor.model or (_("Quoted passages") if tutor.engine else "")


def speed(tutor: TutorState) -> str:
    """Return how fast its language model writes, where that is known."""
    return _("{n} tokens a second").format(n=whole(tutor.speed)) if tutor.speed else ""


class Tutors(QWidget):
    """Hidden while no machine answers for all."""

    def __init__(self, context: Context) -> None:
        super().__init__()
        self._context = context
        self.table: Table[TutorState] = Table(
            "machines.tutors",
            _("Tutors"),
            [
                Column(_("Machine"), lambda item: item.machine, strong=True),
                Column(_("Answers with"), answers_with, 220),
                Column(_("Answering"), lambda item: whole(item.active), 90, right=True),
                Column(_("Waiting"), lambda item: whole(item.queued), 90, right=True),
                Column(_("Speed"), speed, 150, muted=True),
                Column(
                    _("Memory"), lambda item: size_text(item.memory) if item.memory else "", 90, muted=True
                ),
            ],
            identity=lambda item: item.number or 0,
        )
        self._ask = button(
            _("Ask a sample &question ..."), "machines.sample", symbol="tutor", on_click=self._ask_sample
        )
        self.setLayout(column(row(label(_("Tutors"), "section"), None, self._ask), self.table, gap=8))
        self.hide()

    def show_tutors(self, tutors: Sequence[TutorState]) -> None:
        """Show how they are now."""
        self.table.show_rows(tutors)
        self.table.fit(6)
        self.setVisible(bool(tutors))

    def _ask_sample(self) -> None:
        tutor = self.table.current() or self.table.rows.row_at(0)
        SampleDialog(self, self._context, tutor).open()


class SampleDialog(Dialog):
    """A question about a text that every tutor brings along, and its answer."""

    def __init__(self, parent: QWidget, context: Context, tutor: TutorState) -> None:
        title = _("Ask the tutor on {machine}").format(machine=tutor.machine)
        super().__init__(parent, "sample", title, _("&Ask"), context.messages)
        self._session = context.session
        self._machine = tutor.number or 0
        self.answer = label("", wrap=True)
        self._seconds = label("", "small", wrap=True)
        self.add(label(_(api.SAMPLE_QUESTION), "strong", wrap=True), self.answer, self._seconds)
        self.cancel.setText(_("Close"))
        self.main.clicked.disconnect()
        self.main.clicked.connect(self._start)

    def _start(self) -> None:
        self.problem.say("")
        self.tasks.start(self._work(), key="work", busy=self.main, on_error=self.show_problem)

    async def _work(self) -> None:
        found = await api.ask_sample(self._session, machine=self._machine)
        self.answer.setText(found.text)
        self._seconds.setText(
            _("First words after {first} s, all after {whole} s.").format(
                first=decimal(found.first_s), whole=decimal(found.whole_s)
            )
        )
