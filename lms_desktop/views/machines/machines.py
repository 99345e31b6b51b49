"""The Computers page: each machine's status and role, GPU hosts, and rejected connection attempts."""

from collections.abc import Sequence

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QSizePolicy, QTabWidget, QWidget

from lms_desktop.client.connection.rules_gate import format_names
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_size, format_time_ago, now_ms
from lms_desktop.client.machines import machines as api
from lms_desktop.client.machines.lab_health import LabArea, assess_lab, observe_lab
from lms_desktop.client.machines.language_models import describe_sample_answer
from lms_desktop.client.machines.tutor_devices import format_device, format_speed
from lms_desktop.client.machines.updates import UpdateProgress, upgrade_rules_version
from lms_desktop.client.session import Role
from lms_desktop.i18n import N_, _, format_decimal, format_integer, ngettext, pgettext
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import MachineInfo, NodeStatus, TutorState
from lms_desktop.protocol.peers import RejectedConnection
from lms_desktop.protocol.tutor import LOADING_ENGINE
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.machines.gpu_hosts import GpuHostDialog, ModelOffer
from lms_desktop.views.machines.lab_picture import REFRESH_INTERVAL_MS, LabView
from lms_desktop.views.machines.language_models import ModelsDialog
from lms_desktop.views.machines.machine_dialogs import (
    LabShutdownDialog,
    ProvisioningDialog,
    ProvisioningFilesDialog,
    RenameMachineDialog,
)
from lms_desktop.views.machines.removal_dialog import RemovalDialog
from lms_desktop.views.machines.repair import RepairDialog
from lms_desktop.views.machines.year_space import YearSpacePanel
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    LayoutItem,
    MenuEntry,
    ScrollPage,
    button,
    hbox,
    label,
    menu_button,
    named,
    set_visible,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, Dialog, confirm
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notice_area import ContentWithNotices, critical
from lms_desktop.views.widgets.row_menu import RowMenu, menu_column
from lms_desktop.views.widgets.tables import Column, Table

TAB_MARGINS = (0, 12, 0, 0)
MAX_LISTED_NAMES = 20
TUTOR_STATE_LABELS = {
    "ready": (N_("Running"), "success"),
    "starting": (N_("Starting"), "accent"),
    "indexing": (N_("Indexing"), "accent"),
    "down": (N_("Not running"), "danger"),
    "unreachable": (N_("Unreachable"), "danger"),
}


def format_role(machine: MachineInfo) -> str:
    """Return the translated name of a machine's role in the cluster."""
    if machine.role == "leader":
        return _("Storage (leader)")
    if machine.storage_node and machine.online and not machine.has_all_files:
        return _("Storage (copying)")
    if machine.role == "voter" or machine.storage_node:
        return _("Storage")
    if machine.guest:
        return _("Guest computer")
    return _("Workstation") if machine.active else _("Removed")


def presence_badge(machine: MachineInfo) -> tuple[str, str]:
    """Return the text and colour of a machine's online status. A rolled-back one is not online."""
    if machine.online:
        return _("Online"), "success"
    return (_("Rolled back"), "warning") if machine.rolled_back else (_("Offline"), "")


def tutor_badge(machine: MachineInfo, tutor: TutorState | None) -> tuple[str, str]:
    """Return the text and colour of a GPU host's tutor status, or empty strings for other machines."""
    if not machine.gpu_host:
        return "", ""
    if not machine.online:
        return _("Offline"), "warning"
    if tutor is None or tutor.state not in TUTOR_STATE_LABELS:
        return _("GPU host"), "accent"
    text, tone = TUTOR_STATE_LABELS[tutor.state]
    return _(text), "warning" if tutor.message and tone == "success" else tone


def shutdown_badge(machine: MachineInfo, overview: api.MachinesOverview | None) -> tuple[str, str]:
    """Return the text and colour that say whether a machine is safe to shut down."""
    if overview is None:
        return "", ""
    check = api.check_machine_shutdown(machine, overview)
    return check.text, "" if check.safe is None else "success" if check.safe else "warning"


def _format_tutor_problems(overview: api.MachinesOverview) -> str:
    tutors = [(item.name, overview.tutor_on(item)) for item in overview.machines]
    return " ".join(f"{name}: {tutor.message}" for name, tutor in tutors if tutor and str(tutor.message))


class MachinesPage(Page):
    """Shows the school's machines, refreshed every two seconds. Only administrators get the actions."""

    reload_on = Changes.MACHINES | Changes.SCHOOL

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._overview: api.MachinesOverview | None = None
        self._is_administrator = context.session.person.role == Role.ADMINISTRATOR
        self.lab = LabView()
        self.space = YearSpacePanel(context)
        self._is_space_stale = False
        self.table = self._build_table()
        self.attempts = self._build_attempts_table()
        self._attempts_title = label(_("Rejected connections"), "section")
        self._tutors = TutorHostsPanel(context)
        self.tabs = self._build_tabs()
        content = ScrollPage(self._build_header(), Card(self.lab), self.tabs, None, gap=12)
        self.set_content(ContentWithNotices(content, *self._build_notices()))
        self._timer = QTimer(self, interval=REFRESH_INTERVAL_MS)
        self._timer.timeout.connect(self.refresh_if_idle)
        self._timer.timeout.connect(lambda: self.lab.check_connection(self.session.link))
        self._timer.start()

    def _build_tabs(self) -> QTabWidget:
        tabs = named(QTabWidget(), "machines.tabs", _("Tabs"))
        named(tabs.tabBar(), "machines.tab_bar", _("Tabs"))
        computers = vbox(self.table, self._attempts_title, self.attempts, None, gap=12, margins=TAB_MARGINS)
        tabs.addTab(wrap_layout(computers), _("Computers"))
        tabs.addTab(wrap_layout(vbox(self.space, None, margins=TAB_MARGINS)), _("Files by school year"))
        tabs.addTab(self._tutors, _("Tutors"))
        return tabs

    def _build_header(self) -> LayoutItem:
        title = label(_("Computers"), "display")
        check = button(
            _("&Shutdown check"),
            "machines.shutdown_check",
            icon_name="power",
            on_click=self._show_shutdown_check,
        )
        if not self._is_administrator:
            return hbox(title, FlowLayout(check), stretch=1)
        entries = (
            ("files", "key", _("Provisioning &files ..."), self._show_files),
            ("stop", "power", _("S&top background service ..."), self._confirm_stop),
        )
        provision = button(
            _("Add a com&puter ..."),
            "machines.provision",
            kind="primary",
            icon_name="plus",
            on_click=self._provision,
        )
        return hbox(
            title, FlowLayout(check, menu_button("machines.more", _("&More"), entries), provision), stretch=1
        )

    def _build_notices(self) -> tuple[QWidget, ...]:
        """Create the banners and the buttons that appear only when something needs attention."""
        self._dismiss_button = button(
            _("&Dismiss missing files"),
            "machines.dismiss_missing",
            on_click=lambda: self.tasks.start(
                api.dismiss_missing_files(self.session), busy=self._dismiss_button
            ),
        )
        self._alarm = Banner("", "danger", self._dismiss_button)
        self._storage_warning = Banner("", "warning")
        self._divergence = Banner("", "danger")
        self._clock = Banner("", "warning")
        self._tutor = Banner("", "warning")
        self._model_offer = ModelOffer(self, self.context, self.refresh)
        self._upgrade_button = button(
            _("Enable no&w ..."), "machines.upgrade", on_click=self._confirm_upgrade
        )
        self._outdated = Banner("", "accent", self._upgrade_button)
        self._stopped = Banner("", "warning")
        self._guest_expiry = Banner("", "warning")
        self._snapshots = Banner("", "warning")
        self._remove_old_button = button(
            _("Remove o&ld entries ..."), "machines.remove_old", on_click=self._confirm_remove_old
        )
        self._replaced = Banner("", "warning", self._remove_old_button)
        self._keep_storage_button = button(
            _("&Confirm"),
            "machines.keep_storage",
            on_click=lambda: self.tasks.start(self._keep_storage(), busy=self._keep_storage_button),
        )
        self._storage_notice = Banner("", "accent", self._keep_storage_button)
        self._repair_button = button(
            _("Repair the sc&hool ..."), "machines.repair", icon_name="alert", on_click=self._open_repair
        )
        self._repair_button.setSizePolicy(QSizePolicy.Policy.Maximum, QSizePolicy.Policy.Fixed)
        self._repair_button.hide()
        return (
            critical(self._alarm),
            critical(self._storage_warning),
            self.space.forecast,
            self.space.unverified,
            self._divergence,
            self._repair_button,
            self._clock,
            self._tutor,
            self._model_offer,
            self._stopped,
            self._outdated,
            self._guest_expiry,
            self._snapshots,
            self._replaced,
            self._storage_notice,
        )

    def _build_table(self) -> Table[MachineInfo]:
        zone = self.context.zone
        table: Table[MachineInfo] = Table(
            "machines.table",
            _("Computers"),
            [
                Column(
                    _("Computer"),
                    lambda item: (
                        _("{name} (this one)").format(name=item.name) if item.is_local else item.name
                    ),
                    strong=True,
                ),
                Column(
                    "", lambda item: presence_badge(item)[0], 80, tone=lambda item: presence_badge(item)[1]
                ),
                Column(_("Role"), format_role, 140, minor=True),
                Column(
                    _("Tutor"),
                    lambda item: tutor_badge(item, self._tutor_on(item))[0],
                    97,
                    tone=lambda item: tutor_badge(item, self._tutor_on(item))[1],
                    tip=self._tutor_tip,
                    minor=True,
                ),
                Column(
                    _("Records"),
                    self._format_replication,
                    100,
                    tone=lambda item: "danger" if item.diverged_at or item.is_damaged else None,
                    tip=lambda item: (
                        _("Differs from the other computers at log entry {index}.").format(
                            index=item.diverged_at
                        )
                        if item.diverged_at
                        else ""
                    ),
                    muted=True,
                    key=lambda item: item.applied,
                ),
                Column(
                    _("Safe to shut down?"),
                    lambda item: shutdown_badge(item, self._overview)[0],
                    150,
                    tone=lambda item: shutdown_badge(item, self._overview)[1],
                    tip=lambda item: self._unsent_notice(item) or shutdown_badge(item, self._overview)[0],
                ),
                Column(
                    _("Last seen"),
                    lambda item: (
                        ""
                        if item.last_seen_ms is None
                        else format_time_ago(item.last_seen_ms, zone, now_ms())
                    ),
                    90,
                    muted=True,
                    minor=True,
                ),
                Column(
                    pgettext("software", "Version"),
                    lambda item: item.version or (_("Older") if self._version_tone(item) else ""),
                    80,
                    tone=self._version_tone,
                    tip=lambda item: _("Update needed") if self._version_tone(item) else "",
                    minor=True,
                ),
                Column(
                    _("Address"),
                    lambda item: item.host,
                    110,
                    tip=lambda item: f"{item.host}:{item.port}",
                    minor=True,
                ),
                *([menu_column()] if self._is_administrator else []),
            ],
            identity=lambda item: item.machine,
        )
        if self._is_administrator:
            RowMenu(table, "machines", self._list_actions)
        return table

    def _build_attempts_table(self) -> Table[RejectedConnection]:
        zone = self.context.zone
        return Table(
            "machines.attempts",
            _("Rejected connections"),
            [
                Column(_("Address"), lambda item: item.address, 180, strong=True),
                Column(_("Reason"), lambda item: item.reason),
                Column(
                    _("Key"),
                    lambda item: item.key.hex()[:16] + " ...",
                    180,
                    muted=True,
                    tip=lambda item: item.key.hex(),
                    minor=True,
                ),
                Column(
                    _("Attempts"), lambda item: str(item.count), 70, right=True, key=lambda item: item.count
                ),
                Column(
                    _("Last attempt"),
                    lambda item: format_time_ago(item.last_ms, zone, now_ms()),
                    150,
                    muted=True,
                ),
            ],
            identity=lambda item: (item.key, item.address),
        )

    async def load(self) -> None:
        overview = await api.load_overview(self.session)
        if self._overview is None or overview.online_storage != self._overview.online_storage:
            self._is_space_stale = True
        if self._is_space_stale and not self.tasks.is_running("space"):
            self._is_space_stale = False
            self.tasks.start(self.space.load(overview.machines), key="space")
        self.show_machines(overview)

    def on_changes(self, changes: ChangeSet) -> None:
        if changes.areas & Changes.SCHOOL:
            self._is_space_stale = True
        super().on_changes(changes)

    def show_machines(self, overview: api.MachinesOverview) -> None:
        """Update the tables, banners and buttons."""
        self._overview = overview
        self.lab.show_lab(overview.lab)
        self._show_repair_buttons(overview.status)
        self._show_warnings(overview)
        self._show_update(overview.update, is_current=not overview.status.is_cut_off)
        self.table.set_rows(overview.machines)
        self.table.fit_to_rows(12)
        local = next((item.machine for item in overview.machines if item.is_local), None)
        self._tutors.show_tutors(overview.tutors, local)
        self.tabs.setTabVisible(self.tabs.indexOf(self._tutors), bool(overview.tutors))
        self.attempts.set_rows(overview.attempts)
        self.attempts.fit_to_rows(6)
        self.attempts.setVisible(bool(overview.attempts))
        self._attempts_title.setVisible(bool(overview.attempts))

    def _show_repair_buttons(self, status: NodeStatus) -> None:
        self._repair_button.setVisible(self._is_administrator and status.may_need_repair)

    def _show_warnings(self, overview: api.MachinesOverview) -> None:
        health = assess_lab(overview.lab)
        others = [machine for machine in overview.machines if not machine.is_local]
        others_health = assess_lab(observe_lab(others, overview.status))  # This one's alarms are in `_alarm`.
        self._alarm.set_message(overview.status.alarm_text, "danger")
        lacks_files = any(active.alarm is Alarm.BLOBS_MISSING for active in overview.status.alarms)
        set_visible(self._dismiss_button, lacks_files and self._is_administrator)
        self._storage_warning.set_message(others_health.warning(LabArea.DISK, LabArea.FILES), "warning")
        self._clock.set_message(overview.clock_warning, "warning")
        self._guest_expiry.set_message(overview.guest_warning, "warning")
        self._snapshots.set_message(health.warning(LabArea.SNAPSHOTS), "warning")
        self._replaced.set_message(overview.replacement_warning, "warning")
        set_visible(self._remove_old_button, self._is_administrator)
        self._storage_notice.set_message(overview.storage_notice if self._is_administrator else "")
        self._divergence.set_message(health.warning(LabArea.DIVERGENCE), "danger")
        self._tutor.set_message(_format_tutor_problems(overview), "warning")
        self._model_offer.show_hosts(overview if self._is_administrator else None)

    def _show_update(self, update: UpdateProgress, *, is_current: bool) -> None:
        waiting = _("New features will be enabled once LMS Desktop is updated on: {names}.")
        stopped = _("Syncing has stopped until LMS Desktop is updated on: {names}.")
        for banner, text, rows, tone in (
            (self._outdated, waiting, update.holding_back, "accent"),
            (self._stopped, stopped, update.stopped, "warning"),
        ):
            banner.set_message(text.format(names=format_names(rows)) if rows and is_current else "", tone)
        set_visible(self._upgrade_button, self._is_administrator and update.can_force)

    def _version_tone(self, machine: MachineInfo) -> str | None:
        update = self._overview.update if self._overview and machine.active else None
        if update is None or machine.rules_version >= update.newest:
            return None
        return "danger" if machine.rules_version < update.rules_version else "warning"

    def _tutor_on(self, machine: MachineInfo) -> TutorState | None:
        return self._overview.tutor_on(machine) if self._overview else None

    def _gateway_warning(self, machine: MachineInfo) -> str:
        return self._overview.gateway_warning(machine) if self._overview else ""

    def _unsent_notice(self, machine: MachineInfo) -> str:
        return self._overview.unsent_notice(machine) if self._overview else ""

    def _tutor_tip(self, machine: MachineInfo) -> str:
        tutor = self._tutor_on(machine)
        return str(tutor.message) or tutor.model or tutor.engine if tutor else ""

    def _format_replication(self, machine: MachineInfo) -> str:
        if machine.diverged_at:
            return _("Mismatch")
        if machine.is_damaged:
            return _("Damaged")
        if self._overview is None or not machine.applied:  # it has not reported its applied index
            return ""
        if self._overview.status.majority_rollback is not None:  # indexes are not comparable after a rollback
            return ""
        newest = max(item.applied for item in self._overview.machines)
        behind = newest - machine.applied
        return _("Up to date") if behind <= 0 else _("{behind} behind").format(behind=behind)

    def _list_actions(self, machine: MachineInfo) -> list[MenuEntry]:
        if not machine.active:
            return []
        entries: list[MenuEntry] = [("rename", "edit", _("Re&name ..."), lambda: self._show_rename(machine))]
        if not machine.guest:
            storage = _("Stop &using for storage") if machine.storage_node else _("&Use for storage")
            gpu = _("Stop using as &GPU host") if machine.gpu_host else _("Use as &GPU host")
            entries.append(("storage_node", "shield", storage, lambda: self._confirm_storage_role(machine)))
            entries.append(("gpu", "tutor", gpu, lambda: self._confirm_gpu_host(machine)))
        if api.can_release_unsent_work(self.session, machine):
            release = _("Re&lease unsent work ...")
            entries.append(("release", "check", release, lambda: self._confirm_release(machine)))
        if not machine.is_local:
            entries.append(("remove", "close", _("&Remove ..."), lambda: self._confirm_remove(machine)))
        return entries

    def _provision(self) -> None:
        ProvisioningDialog(self, self.context).open()

    def _show_files(self) -> None:
        ProvisioningFilesDialog(self, self.context).open()

    def _show_shutdown_check(self) -> None:
        if self._overview is not None:
            LabShutdownDialog(self, self.messages, self._overview).open()

    def _show_rename(self, machine: MachineInfo) -> None:
        RenameMachineDialog(self, self.context, machine, self.refresh).open()

    async def _keep_storage(self) -> None:
        for row in self._overview.unconfirmed_storage if self._overview else ():
            await api.set_storage_node(self.session, machine=row.machine, storage_node=True)
        self.refresh()

    def _confirm_storage_role(self, machine: MachineInfo) -> None:
        storage_node = not machine.storage_node

        async def work(_is_forced: bool = False) -> None:
            await api.set_storage_node(self.session, machine=machine.machine, storage_node=storage_node)
            self.refresh()

        text = (
            _(
                "A storage computer holds every submission, so it should stay on and never be reset. "
                "Changes sync only while most storage computers are on."
            )
            if storage_node
            else _(
                "It will remain a workstation. Fewer storage computers means less protection against "
                "failures."
            )
        )
        title = (
            _("Use {name} for storage?").format(name=machine.name)
            if storage_node
            else _("Stop using {name} for storage?").format(name=machine.name)
        )
        action = _("&Use for storage") if storage_node else _("&Stop using for storage")
        text = f"{self._gateway_warning(machine)} {text}".lstrip()
        prompt = ConfirmPrompt(title, text, action)
        if storage_node or self._overview is None:
            confirm(self, "machines.storage_node_ask", prompt, self.messages, work)
            return
        RemovalDialog(
            self,
            self.context,
            "machines.storage_node_ask",
            prompt,
            machine=machine,
            overview=self._overview,
            precheck=lambda current: api.require_storage_without(current, [machine]),
            action=work,
        ).open()

    def _confirm_gpu_host(self, machine: MachineInfo) -> None:
        if not machine.gpu_host:
            GpuHostDialog(self, self.context, machine, self.refresh).open()
            return

        async def work() -> None:
            await api.set_gpu_host(self.session, machine=machine.machine, enabled=False)
            self.refresh()

        prompt = ConfirmPrompt(
            _("Stop using {name} as a GPU host?").format(name=machine.name),
            _(
                "Its tutor will stop. Without a GPU host, students' own computers quote the course "
                "materials instead."
            ),
            _("&Stop using as GPU host"),
        )
        confirm(self, "machines.gpu_ask", prompt, self.messages, work)

    def _confirm_release(self, machine: MachineInfo) -> None:
        async def work() -> None:
            await api.release_unsent_work(self.session, machine=machine.machine)
            self.refresh()

        text = _("Releasing it deletes nothing, but you will no longer be warned that a reset would lose it.")
        prompt = ConfirmPrompt(
            _("Release the unsent work on {name}?").format(name=machine.name),
            f"{self._unsent_notice(machine)} {text}",
            pgettext("unsent work", "&Release"),
            danger=True,
        )
        confirm(self, "machines.release_ask", prompt, self.messages, work)

    def _confirm_remove(self, machine: MachineInfo) -> None:
        def precheck(current: api.MachinesOverview) -> None:
            api.require_removable(current, [machine])
            api.require_expired_proofs(current, machine.machine)

        async def work(is_forced: bool) -> None:
            await api.remove_machine(self.session, machine=machine.machine, is_forced=is_forced)
            self.refresh()

        text = _(
            "It will be disconnected from the other computers and will need a provisioning file to rejoin."
        )
        overview = self._overview
        if overview is None:
            return
        sentences = [
            *overview.loss_warnings([machine]),
            overview.trusted_gateways.get(machine.machine, ""),
            text,
        ]
        if not overview.is_old_entry(machine):  # An old entry has no data left to wait for.
            unsynced = api.format_removal_warning(machine), overview.unsent_notice(machine)
            sentences = [*unsynced, overview.files_warning(machine), *sentences]
        RemovalDialog(
            self,
            self.context,
            "machines.remove_ask",
            ConfirmPrompt(
                _("Remove {name} from the school?").format(name=machine.name),
                " ".join(filter(None, sentences)),
                _("&Remove"),
                danger=True,
            ),
            machine=machine,
            overview=overview,
            precheck=precheck,
            action=work,
        ).open()

    def _confirm_remove_old(self) -> None:
        overview = self._overview
        if overview is None:
            return
        old = [row for row in overview.members if overview.is_old_entry(row)]
        entries = [row for row in old if row.machine not in overview.trusted_gateways]
        if not entries and old:  # Its dialog says why a recent gateway has to wait.
            self._confirm_remove(old[0])
            return

        async def work() -> None:  # One task asks for the passphrase only once.
            for row in entries:
                await api.remove_machine(self.session, machine=row.machine)
            self.refresh()

        title = ngettext("Remove {n} old entry?", "Remove {n} old entries?", len(entries))
        text = _("These computers stay in the school under their new entries: {names}.")
        names = summarize_names(sorted({row.name for row in entries}), shown=MAX_LISTED_NAMES)
        sentences = (text.format(names=names), *overview.loss_warnings(entries))
        question = ConfirmPrompt(title.format(n=len(entries)), " ".join(sentences), _("&Remove"), danger=True)
        confirm(self, "machines.remove_old_ask", question, self.messages, work)

    def _open_repair(self) -> None:
        dialog = RepairDialog(self, self.session.link, self.messages)
        dialog.username.setText(self.session.person.username)
        dialog.accepted.connect(self.refresh)
        dialog.open()

    def _confirm_upgrade(self) -> None:
        async def work() -> None:
            await upgrade_rules_version(self.session)
            self.refresh()

        text = _("These computers will stop syncing until they are updated: {names}.")
        names = format_names(self._overview.update.holding_back) if self._overview else ""
        question = ConfirmPrompt(
            _("Enable new features now?"), text.format(names=names), _("&Enable"), danger=True
        )
        confirm(self, "machines.upgrade_ask", question, self.messages, work)

    def _confirm_stop(self) -> None:
        async def work() -> None:
            await api.stop_node(self.session)

        confirm(
            self,
            "machines.stop_ask",
            ConfirmPrompt(
                _("Stop the background service on this computer?"),
                _(
                    "The app will not work on this computer until the service is started again. Other "
                    "computers continue without it."
                ),
                _("&Stop"),
                danger=True,
            ),
            self.messages,
            work,
        )

    def close_page(self) -> None:
        self._timer.stop()
        super().close_page()


def format_model(tutor: TutorState) -> str:
    """Return the tutor's model name, or "Quoted passages" if it runs without one."""
    if tutor.engine == LOADING_ENGINE:
        return _("{model} (loading)").format(model=tutor.model)
    return tutor.model or (_("Quoted passages") if tutor.engine else "")


class TutorHostsPanel(QWidget):
    """A table of each GPU host's model and load."""

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self._context = context
        self.table: Table[TutorState] = Table(
            "machines.tutors",
            _("Tutors"),
            [
                Column(_("Computer"), lambda item: item.machine, strong=True),
                Column(_("Model"), format_model, 180),
                Column(_("Device"), format_device, 220, minor=True),
                Column(_("In progress"), lambda item: format_integer(item.active), 90, right=True),
                Column(_("Queued"), lambda item: format_integer(item.queued), 90, right=True),
                Column(_("Speed"), format_speed, 110, muted=True, minor=True),
                Column(
                    _("Memory"),
                    lambda item: format_size(item.memory) if item.memory else "",
                    90,
                    muted=True,
                    minor=True,
                ),
            ],
            identity=lambda item: item.number or 0,
        )
        self._ask = button(
            _("Ask a sample &question ..."), "machines.sample", icon_name="tutor", on_click=self._ask_sample
        )
        self._local: TutorState | None = None
        self._models = button(
            _("Language mod&els ..."), "machines.models", icon_name="download", on_click=self._show_models
        )
        self._hint = label(
            _("To change a GPU host's language model, sign in on that computer."), "small", wrap=True
        )
        self._unused_cards = label("", "small", wrap=True)
        actions = FlowLayout(self._ask, self._models, align_left=True)
        self.setLayout(
            vbox(self.table, self._unused_cards, actions, self._hint, None, gap=8, margins=TAB_MARGINS)
        )

    def show_tutors(self, tutors: Sequence[TutorState], local_machine: int | None) -> None:
        """Update the table and the buttons."""
        self._local = next((tutor for tutor in tutors if tutor.number == local_machine), None)
        is_administrator = self._context.session.person.role == Role.ADMINISTRATOR
        self._models.setVisible(is_administrator and self._local is not None)
        self._hint.setVisible(is_administrator and self._local is None)
        # The page already warns of the faulty ones.
        spare = [
            f"{tutor.machine}: {card.reason}"
            for tutor in tutors
            for card in tutor.unused_cards
            if not card.is_fault
        ]
        self._unused_cards.setText("\n".join(spare))
        self._unused_cards.setVisible(bool(spare))
        self.table.set_rows(tutors)
        self.table.fit_to_rows(6)

    def _show_models(self) -> None:
        context = self._context
        tutor = self._local
        ModelsDialog(self, context, lambda parent: SampleQuestionDialog(parent, context, tutor).open()).open()

    def _ask_sample(self) -> None:
        tutor = self.table.selected_row() or self.table.rows.row_at(0)
        SampleQuestionDialog(self, self._context, tutor).open()


class SampleQuestionDialog(Dialog):
    """Tests a GPU host with the built-in sample question and shows the answer and its latency."""

    def __init__(self, parent: QWidget, context: PageContext, tutor: TutorState) -> None:
        title = _("Ask the tutor on {machine}").format(machine=tutor.machine)
        super().__init__(parent, "sample", title, _("&Ask"), context.messages)
        self._session = context.session
        self._machine = tutor.number or 0
        self.answer = label("", wrap=True)
        self._timing = label("", "small", wrap=True)
        self._model = label("", "small", wrap=True)
        self.add(label(_(api.SAMPLE_QUESTION), "strong", wrap=True), self.answer, self._timing, self._model)
        self.cancel_button.setText(_("Close"))
        self.submit_button.clicked.disconnect()
        self.submit_button.clicked.connect(self._start)

    def _start(self) -> None:
        self.error_banner.set_message("")
        self.tasks.start(self._ask(), key="work", busy=self.submit_button, on_error=self.show_error)

    async def _ask(self) -> None:
        sample = await api.ask_sample_question(self._session, machine=self._machine)
        self.answer.setText(describe_sample_answer(sample.signed))
        self._timing.setText(
            _("First response after {first} s, completed in {total} s.").format(
                first=format_decimal(sample.first_token_s), total=format_decimal(sample.total_s)
            )
        )
        overview = await api.load_overview(self._session)
        for tutor in overview.tutors:
            if tutor.number == self._machine:  # a model that failed to load still answers, with quotes
                self._model.setText(_("Model: {name}").format(name=format_model(tutor)))
                self.error_banner.set_message(str(tutor.message), "warning")
