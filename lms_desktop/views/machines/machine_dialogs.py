"""Dialogs of the machines page: how machines join, their names, shutting down the room, the restart."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from PySide6.QtWidgets import QCheckBox, QLineEdit, QSpinBox, QWidget

from lms_desktop.client.machines import machines as api
from lms_desktop.client.machines.restarting import Outlook, restart_school
from lms_desktop.protocol.local import MachineSeen
from lms_desktop.school import limits
from lms_desktop.school.machines import TokenRow
from lms_desktop.translation import _, ngettext
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, field, save_as
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import full_day
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, as_given, button, label, named, row


class ProvisioningDialog(Dialog):
    """Make the file with which machines join."""

    def __init__(self, parent: QWidget, context: Context) -> None:
        super().__init__(
            parent, "provisioning", _("Make a provisioning file"), _("&Save as ..."), context.messages
        )
        self._session = context.session
        self.label = named(QLineEdit(), "provisioning.label", _("For which room or machines"))
        self.label.setMaxLength(limits.NAME)
        self.label.setPlaceholderText(_("Lab machines"))
        self.kind = DropDown("provisioning.kind", _("Machines that"))
        self.kind.addItem(_("keep their disk"), False)
        self.kind.addItem(_("are reset at each boot (guest seats)"), True)
        self.kind.currentIndexChanged.connect(lambda _number: self._on_kind())
        self._explained = label("", "muted", wrap=True)
        self.uses = _count("provisioning.uses", _("How many machines may join with it"), 30, 1000)
        self.days = _count("provisioning.days", _("Days until it expires"), 7, 400)
        self.add(
            label(
                _(
                    "It carries the school's number, the addresses of some machines and a token that only "
                    "opens the door. It holds no one's data."
                ),
                "muted",
                wrap=True,
            ),
            field(_("&For"), self.label),
            field(_("Machines &that"), self.kind),
            self._explained,
            row(
                field(_("&Machines that may join"), self.uses),
                field(_("&Days it works"), self.days),
                None,
                gap=16,
            ),
        )
        self._on_kind()
        self.main.clicked.disconnect()
        self.main.clicked.connect(self._ask_where)
        KeptForm(self, context, "new")

    def _on_kind(self) -> None:
        guests = self.kind.currentData()
        self.uses.setEnabled(not guests)
        self.days.setValue(365 if guests else 7)
        self._explained.setText(
            _(
                "The file stays on these seats: each joins by itself at every boot, as a new machine; its "
                "old record ends within a day. A guest seat never keeps the school's work."
            )
            if guests
            else _("A machine uses the file once. It is removed as soon as the machine has joined.")
        )
        self.fit()

    def _ask_where(self) -> None:
        save_as(self, _("Save the provisioning file"), "provision.json", self.save_to)

    def save_to(self, path: Path) -> None:
        """Write the file to `path`."""
        self.tasks.start(self._save(path), busy=self.main, on_error=self.show_problem)

    async def _save(self, path: Path) -> None:
        written = await api.make_provisioning(
            self._session,
            destination=path,
            label=self.label.text().strip(),
            uses=self.uses.value(),
            days=self.days.value(),
            guests=self.kind.currentData(),
        )
        self.messages.success(
            _("Provisioning file saved: {name}").format(name=written.name), hint=str(written.parent)
        )
        self.accept()


def _count(name: str, spoken: str, value: int, most: int) -> QSpinBox:
    """A whole number from 1; the arrow keys count up and down."""
    box = named(QSpinBox(), name, spoken)
    box.setRange(1, most)
    box.setValue(value)
    return box


class FilesDialog(Dialog):
    """The provisioning files that still let machines in, and their end."""

    def __init__(self, parent: QWidget, context: Context) -> None:
        super().__init__(
            parent, "provisioning_files", _("Provisioning files"), _("&Done"), context.messages, width=680
        )
        self._session = context.session
        self.cancel.hide()
        zone = context.zone
        self.table: Table[TokenRow] = Table(
            "provisioning_files.table",
            _("Provisioning files"),
            [
                Column(_("For"), lambda item: item.label, strong=True),
                Column(_("Lets in"), _lets_in, 220),
                Column(_("Until"), lambda item: full_day(item.expires, zone), 230, muted=True),
            ],
            identity=lambda item: item.token,
        )
        self._none = label(_("No file lets a machine in now."), "muted")
        self._end = button(
            _("&End this file"),
            "provisioning_files.end",
            kind="danger",
            symbol="close",
            on_click=self._revoke,
        )
        self.table.picked.connect(lambda picked: self._end.setEnabled(picked is not None))
        self._end.setEnabled(False)
        self.add(
            label(
                _("A file that is ended lets nobody in any more. Machines that have joined stay."),
                "muted",
                wrap=True,
            ),
            self.table,
            self._none,
            row(self._end, None),
        )
        self.tasks.start(self._load())

    async def _load(self) -> None:
        files = await api.provisioning_files(self._session)
        self.table.show_rows(files)
        self.table.fit(8)
        self.table.setVisible(bool(files))
        self._none.setVisible(not files)
        self._end.setVisible(bool(files))
        self.fit()

    def _revoke(self) -> None:
        file = self.table.current()
        if file is not None:
            self.tasks.start(self._end_file(file), busy=self._end, on_error=self.show_problem)

    async def _end_file(self, file: TokenRow) -> None:
        await api.revoke_provisioning(self._session, token=file.token)
        await self._load()


class RenameDialog(Dialog):
    """Another name for a machine."""

    def __init__(
        self, parent: QWidget, context: Context, machine: MachineSeen, then: Callable[[], None]
    ) -> None:
        title = _("Rename {name}").format(name=machine.name)
        super().__init__(parent, "rename_machine", title, _("&Rename"), context.messages, width=440)
        self._session = context.session
        self._machine = machine
        self._then = then
        self.name = named(QLineEdit(machine.name), "rename_machine.name", _("Name"))
        self.name.setMaxLength(limits.NAME)
        self.name.selectAll()
        self.add(field(_("&Name"), self.name, _("As it stands on the case, so that people find it.")))
        self.work = self._rename
        KeptForm(self, context, str(machine.machine))

    async def _rename(self) -> None:
        await api.rename_machine(self._session, machine=self._machine.machine, name=self.name.text())
        self._then()


class RoomDialog(Dialog):
    """Is it safe to shut down everything? One sentence, and what it hangs on."""

    def __init__(self, parent: QWidget, messages: Messages, page: api.MachinesOverview) -> None:
        super().__init__(parent, "room", _("Shut down the room?"), _("&Close"), messages, width=560)
        self.cancel.hide()
        answer = api.of_room(page)
        self.answer = Banner(answer.text, "success" if answer.safe and not answer.unheard else "warning")
        self.add(self.answer)
        if answer.awaited:
            names = ", ".join(answer.awaited)
            self.add(
                label(
                    _("It waits for machines that are off. Switch on: {names}.").format(names=names),
                    wrap=True,
                )
            )
        if not answer.safe:
            self.add(
                label(_("What is held there is handed over by itself, usually within seconds."), wrap=True)
            )
        on = [item for item in page.machines if item.online]
        self.add(
            label(
                ngettext(
                    "{n} machine is on. The keepers may be shut down with the others; in the morning the "
                    "school goes on as soon as most of them are back.",
                    "{n} machines are on. The keepers may be shut down with the others; in the morning the "
                    "school goes on as soon as most of them are back.",
                    len(on),
                ).format(n=len(on)),
                "muted",
                wrap=True,
            )
        )


def _lets_in(file: TokenRow) -> str:
    if file.uses is None:
        return _("the seats of a room, at each boot")
    left = file.uses - file.used
    return ngettext("{n} more machine", "{n} more machines", left).format(n=left)


class RestartDialog(Dialog):
    """What is kept, what is lost, who comes along."""

    def __init__(
        self, parent: QWidget, context: Context, outlook: Outlook, on_done: Callable[[], None]
    ) -> None:
        super().__init__(
            parent,
            "restart",
            _("Bring the lost records back")
            if outlook.has_more
            else _("Restart the school from this machine"),
            _("&Bring them back") if outlook.has_more else _("&Restart the school"),
            context.messages,
        )
        self._session = context.session
        self._outlook = outlook
        self._on_done = on_done
        self.add(Banner(outlook.warning, "danger"), *(label(text, wrap=True) for text in outlook.sentences()))
        self.boxes: list[tuple[int, QCheckBox]] = []
        if outlook.machines:
            self.add(label(_("These machines come along; the others leave the school:"), "section"))
        for number, name in outlook.machines:
            box = named(QCheckBox(as_given(name)), f"restart.along.{number}", name)
            box.setChecked(True)
            self.boxes.append((number, box))
            self.add(box)
        self.name = named(QLineEdit(), "restart.name", _("The school's name"))
        asked = _("Type the school's &name to confirm: {school}")
        self.add(field(asked.format(school=as_given(context.session.school)), self.name))
        self.main.setEnabled(False)
        self.name.textChanged.connect(self._on_typed)
        self.main.clicked.disconnect()
        self.main.clicked.connect(self._go)

    def _on_typed(self, text: str) -> None:
        self.main.setEnabled(text.strip() == self._session.school)

    def _go(self) -> None:
        self.tasks.start(self._restart(), busy=self.main, on_error=self.show_problem)

    async def _restart(self) -> None:
        retire = tuple(number for number, box in self.boxes if not box.isChecked())
        typed = self.name.text()
        await restart_school(self._session, outlook=self._outlook, typed_name=typed, retire=retire)
        self.messages.success(_("The school goes on from this machine."))
        self._on_done()
        self.accept()
