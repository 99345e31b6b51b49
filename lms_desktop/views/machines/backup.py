"""Backups of the school from this computer: where and when, how they went, what lies in the folder."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QCheckBox, QLineEdit, QProgressBar, QSpinBox

from lms_desktop.client.errors import NodeRefused
from lms_desktop.client.machines import backup as api
from lms_desktop.protocol.local import BackupFound, BackupProgress, BackupState, Covers
from lms_desktop.translation import _, ngettext, whole
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import field, open_folder
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formats import now_ms, size_text, when
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, Card, Scroll, boxed, button, column, label, named, row

REFRESH_MS = 1000
STEPS = 1000  # of the progress bar


def in_numbers(covers: Covers) -> str:
    """Return what a backup covers, in a sentence's part."""
    parts = (
        ngettext("{n} entry", "{n} entries", covers.entries).format(n=whole(covers.entries)),
        ngettext("{n} person", "{n} people", covers.people).format(n=whole(covers.people)),
        ngettext("{n} course", "{n} courses", covers.courses).format(n=whole(covers.courses)),
        ngettext("{n} assignment", "{n} assignments", covers.assignments).format(n=whole(covers.assignments)),
        ngettext("{n} submission", "{n} submissions", covers.submissions).format(n=whole(covers.submissions)),
        ngettext("{n} file", "{n} files", covers.files).format(n=whole(covers.files))
        + f" ({size_text(covers.bytes)})",
        *([_("{n} of them missing").format(n=whole(covers.missing))] if covers.missing else []),
    )
    return ", ".join(parts)


class BackupPage(Page):
    """Asked again every second while it is on the screen; the folder itself only when something changed."""

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._shown: BackupState | None = None
        self._warning = Banner("", "warning")
        self._unsaved = Banner("", "accent")
        self._failure = Banner("", "danger")
        self._incomplete = Banner("", "warning")
        self._last = label("", wrap=True)
        self._covers = label("", "muted", wrap=True)
        self.folder = named(QLineEdit(), "backup.folder", _("Backup folder"))
        self.folder.setMaxLength(1000)
        choose = button(_("&Choose ..."), "backup.choose", symbol="open", on_click=self._choose)
        self.hour = DropDown("backup.hour", _("Hour of the night"))
        for hour in range(24):
            self.hour.addItem(f"{hour:02d}:00", hour)
        self.keep = named(QSpinBox(), "backup.keep", _("Backups that stay"))
        self.keep.setRange(1, 365)
        self.elsewhere = named(
            QCheckBox(_("&Another computer makes the school's backups")),
            "backup.elsewhere",
            _("Another computer makes the school's backups"),
        )
        self._save = button(_("&Save"), "backup.save", kind="primary", on_click=self._on_save)
        self._now = button(_("&Back up now"), "backup.now", symbol="download", on_click=self._on_now)
        self._cancel = button(_("S&top"), "backup.cancel", symbol="stop", on_click=self._on_cancel)
        self._bar = named(QProgressBar(), "backup.progress", _("Progress"))
        self._bar.setRange(0, STEPS)
        self._bar.setTextVisible(False)
        self._doing = label("", "muted")
        self._progress = boxed(column(self._doing, row(self._bar, self._cancel, stretch=0), gap=4))
        self._progress.hide()
        self._check = button(
            _("C&heck the chosen one"), "backup.check", symbol="check-circle", on_click=self._on_check
        )
        self._checked = label("", "muted", wrap=True)
        self._unreachable = Banner("", "danger")
        zone = context.zone
        self.table: Table[BackupFound] = Table(
            "backup.table",
            _("Backups in the folder"),
            [
                Column(
                    _("Made"),
                    lambda item: when(item.made_ms, zone, now_ms()) if not item.problem else item.name,
                    strong=True,
                    key=lambda item: item.name,
                ),
                Column(
                    "",
                    lambda item: (
                        _("Damaged")
                        if item.problem
                        else _("Incomplete")
                        if item.covers.missing
                        else _("Whole")
                    ),
                    115,
                    tone=lambda item: (
                        "danger" if item.problem else "warning" if item.covers.missing else "success"
                    ),
                    tip=lambda item: item.problem,
                ),
                Column(
                    _("Up to"),
                    lambda item: "" if item.problem else when(item.covers.reaches_ms, zone, now_ms()),
                    165,
                    muted=True,
                    key=lambda item: item.covers.reaches_ms,
                ),
                *(
                    Column(
                        title,
                        lambda item, name=name: "" if item.problem else f"{getattr(item.covers, name)}",
                        width,
                        right=True,
                        key=lambda item, name=name: getattr(item.covers, name),
                    )
                    for title, name, width in (
                        (_("Entries"), "entries", 85),
                        (_("People"), "people", 95),
                        (_("Courses"), "courses", 85),
                        (_("Submissions"), "submissions", 115),
                        (_("Files"), "files", 70),
                    )
                ),
                Column(
                    _("Size"),
                    lambda item: "" if item.problem else size_text(item.covers.bytes),
                    105,
                    right=True,
                    key=lambda item: item.covers.bytes,
                ),
            ],
            identity=lambda item: item.name,
        )
        self.table.picked.connect(self._on_pick)
        self._none = label(_("None yet."), "muted")
        self._none.hide()
        self.set_content(
            Scroll(
                row(
                    column(label(_("Backups"), "display"), self._last, self._covers, gap=2),
                    self._now,
                    stretch=0,
                ),
                self._warning,
                self._failure,
                self._incomplete,
                self._progress,
                Card(
                    label(_("Where and when"), "section"),
                    self._unsaved,
                    row(
                        field(
                            _("&Folder or share"),
                            self.folder,
                            _(
                                "Off this room: a disk that is taken home, or a share elsewhere. What lies "
                                "there is encrypted: only the school's recovery key opens it."
                            ),
                        ),
                        choose,
                        stretch=0,
                    ),
                    row(
                        field(_("Each ni&ght at"), self.hour),
                        field(_("Backups that sta&y"), self.keep),
                        None,
                        gap=24,
                    ),
                    self.elsewhere,
                    row(None, self._save),
                    gap=12,
                ),
                row(label(_("In the folder"), "section"), None, self._check),
                self._checked,
                self._unreachable,
                self._none,
                self.table,
                None,
                gap=12,
            )
        )
        self._on_pick(None)
        self._timer = QTimer(self, interval=REFRESH_MS)
        self._timer.timeout.connect(self.refresh)
        self._timer.start()

    async def load(self) -> None:
        """Ask and show."""
        self.show_state(await api.backup_state(self.session))

    def leave(self) -> None:
        self._timer.stop()

    def show_state(self, state: BackupState) -> None:
        """Show what the client found."""
        before, self._shown = self._shown, state
        if before is None or (before.folder, before.hour, before.keep, before.elsewhere) != (
            state.folder,
            state.hour,
            state.keep,
            state.elsewhere,
        ):
            self._fill(state)
            if before is None:
                self._draft = KeptForm(self, self.context, "settings")
                self._draft.restored.connect(
                    lambda: self._unsaved.say(_("Your unsaved changes were restored."))
                )
            else:
                self._draft.clear()
                self._unsaved.say("")
        self._warning.say(api.warning(state), "warning")
        self._failure.say(
            _("The backup of {when} failed. {words}").format(
                when=when(state.failed_ms, self.context.zone, now_ms()), words=state.words
            )
            if state.failed_ms
            else "",
            "danger",
        )
        self._show_last(state)
        self._show_running(state.running)
        self._checked.setText(state.checked)
        self._checked.setVisible(bool(state.checked))
        self._now.setEnabled(bool(state.folder) and state.running is None)
        self._on_pick(self.table.current())
        if before is None or (before.folder, before.made) != (state.folder, state.made):
            self.tasks.start(self._list(), key="list")

    def _show_last(self, state: BackupState) -> None:
        made = state.made
        if made is None:
            last = state.last
            self._last.setText(
                _("No backup has been made from this computer yet.")
                if last is None
                else _("{machine} made the last one {when}.").format(
                    machine=last.machine, when=when(last.made_ms, self.context.zone, now_ms())
                )
            )
            self._covers.setText("")
            self._incomplete.say("")
            return
        self._last.setText(
            _("The last one was made and read back {when}.").format(
                when=when(made.made_ms, self.context.zone, now_ms())
            )
        )
        self._covers.setText(
            _("It covers {numbers}, up to {when}.").format(
                numbers=in_numbers(made.covers),
                when=when(made.covers.reaches_ms, self.context.zone, now_ms()),
            )
        )
        missing = made.covers.missing
        self._incomplete.say(
            ngettext(
                "{n} file was not on this computer, and is not in the backup.",
                "{n} files were not on this computer, and are not in the backup.",
                missing,
            ).format(n=missing)
            + " "
            + _("Only a keeper has all that is handed in: let one make the backups.")
            if missing
            else "",
            "warning",
        )

    def _show_running(self, running: BackupProgress | None) -> None:
        self._progress.setVisible(running is not None)
        if running is None:
            return
        what = _("Reading back") if running.what == "check" else _("Backing up and reading back")
        self._doing.setText(
            _("{what}: {done} of {total}").format(
                what=what, done=size_text(running.done), total=size_text(running.total)
            )
        )
        self._bar.setValue(STEPS * running.done // max(1, running.total))

    async def _list(self) -> None:
        self._unreachable.say("")
        try:
            found = await api.backups(self.session)
        except NodeRefused as error:
            self._unreachable.say(f"{error.what} {error.next_step}".strip(), "danger")
            found = ()
        self.table.show_rows(found)
        self.table.fit(10)
        self.table.setVisible(bool(found))
        self._none.setVisible(not found and self._unreachable.isHidden())
        self._on_pick(self.table.current())

    def _fill(self, state: BackupState) -> None:
        self.folder.setText(state.folder)
        self.hour.setCurrentIndex(state.hour)
        self.keep.setValue(state.keep)
        self.elsewhere.setChecked(state.elsewhere)

    def _choose(self) -> None:
        open_folder(self, _("Where the backups go"), self._take_folder)

    def _take_folder(self, path: Path) -> None:
        self.folder.setText(str(path))
        self.elsewhere.setChecked(False)

    def _on_pick(self, found: BackupFound | None) -> None:
        idle = self._shown is not None and self._shown.running is None
        self._check.setEnabled(found is not None and idle)

    def _on_save(self) -> None:
        folder, elsewhere = self.folder.text().strip(), self.elsewhere.isChecked()

        async def work() -> None:
            await api.set_backup(
                self.session,
                folder=folder,
                hour=self.hour.currentData(),
                keep=self.keep.value(),
                elsewhere=elsewhere,
            )
            if folder:
                hint = _("“Back up now” shows at once whether the folder can be used.")
                self.messages.success(_("Saved: the school is backed up each night."), hint=hint)
            elif elsewhere:
                self.messages.success(_("Saved: another computer makes the backups."))
            else:
                self.messages.warning(_("Saved: this computer makes no backups."))
            await self.load()

        self.tasks.start(work(), key="save", busy=self._save)

    def _on_now(self) -> None:
        async def work() -> None:
            await api.backup_now(self.session)
            await self.load()

        self.tasks.start(work(), key="now", busy=self._now)

    def _on_cancel(self) -> None:
        async def work() -> None:
            await api.cancel_backup(self.session)
            await self.load()

        self.tasks.start(work(), key="cancel", busy=self._cancel)

    def _on_check(self) -> None:
        found = self.table.current()
        if found is None:
            return

        async def work() -> None:
            await api.check_backup(self.session, name=found.name)
            await self.load()

        self.tasks.start(work(), key="check", busy=self._check)
