"""The file list and the version history of a workspace."""

from collections.abc import Sequence

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.user_folder import with_restart_warning
from lms_desktop.client.formatting import format_datetime, format_size, now_ms
from lms_desktop.client.workspaces.storage import list_changes
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _
from lms_desktop.school.workspaces.workspaces import Dot, WorkspaceCheckpoint
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


class WorkspaceFilesDialog(Dialog):
    """Lists every file with its sync status, problems first."""

    def __init__(self, page: Page, workspace: Workspace) -> None:
        super().__init__(page, "workspace_files", _("Your files"), _("&Close"), page.messages, width=720)
        self.cancel_button.hide()
        self.table: Table[tuple[str, str]] = Table(
            "workspace_files.table",
            _("Your files"),
            [
                Column(_("File"), lambda row: row[0], 260, strong=True, tip=lambda row: row[0]),
                Column(_("Status"), lambda row: row[1], tip=lambda row: row[1]),
            ],
            identity=lambda row: row[0],
        )
        statuses = workspace.unsynced
        for name in sorted(workspace.listing.files):
            statuses.setdefault(name, _("Synced"))
        for name, kind in workspace.listing.excluded.items():
            statuses[name or "."] = _("Excluded: {kind}").format(kind=kind)
        self.table.set_rows(list(statuses.items()))
        self.table.setMinimumHeight(240)
        limit = with_restart_warning(_("Up to {size} is synced. Other files stay on this computer."))
        self.add(
            label(limit.format(size=format_size(workspace.row.content.max_bytes)), wrap=True),
            self.table,
            label(str(workspace.folder.path), "small", wrap=True, selectable=True),
        )


class WorkspaceHistoryDialog(Dialog):
    """Restores one of a workspace's checkpoints."""

    def __init__(self, page: Page, workspace: Workspace, versions: Sequence[WorkspaceCheckpoint]) -> None:
        super().__init__(
            page, "workspace_history", _("Earlier versions"), _("&Restore"), page.messages, width=720
        )
        self._changes: dict[Dot, str] = {}
        self._page = page
        self._workspace = workspace
        self.table: Table[WorkspaceCheckpoint] = Table(
            "workspace_history.table",
            _("Earlier versions"),
            [
                Column(_("Saved"), lambda row: format_datetime(row.time, page.context.zone, now_ms()), 210),
                Column(_("Changed files"), lambda row: self._changes.get(row.dot, "")),
                Column(_("Files"), lambda row: str(row.file_count), 80, right=True),
                Column(_("Size"), lambda row: format_size(row.size), 110, right=True),
            ],
            identity=lambda row: row.dot,
            sortable=False,
        )
        self.table.set_rows(versions)
        self.table.selectRow(0)
        self.table.setMinimumHeight(240)
        text = _(
            "A version is kept every ten minutes and when you sign out. Close your editor before you restore "
            "one. Your current files are added to this list first."
        )
        self.add(label(text, wrap=True), self.table)
        self.submit_button.setEnabled(bool(versions))
        self.on_submit = self._restore
        self.tasks.start(self._show_changes(versions))

    async def _show_changes(self, versions: Sequence[WorkspaceCheckpoint]) -> None:
        changes = await list_changes(self._workspace.session, versions)
        self._changes = {dot: summarize_names(names) for dot, names in changes.items() if names}
        self.table.viewport().update()

    async def _restore(self) -> None:
        if (version := self.table.selected_row()) is not None:
            await self._workspace.restore(version)
            self._page.context.workspaces.wake(self._workspace.row.assignment)
            self.messages.success(_("Version restored"))
