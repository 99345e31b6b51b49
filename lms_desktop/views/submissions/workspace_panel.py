"""The assignment page's panel for a workspace: a student's folder that syncs between computers."""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QProgressBar, QWidget
from shiboken6 import isValid

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.courses.file_requirements import requires_code
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.submissions.student_assignment import AssignmentDetails
from lms_desktop.client.submissions.submit import PreparedSubmission, empty_selection
from lms_desktop.client.workspaces import import_export
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.client.workspaces.quarantined_files import preview_files, save_copies
from lms_desktop.client.workspaces.status_messages import describe_problems, describe_staff_view
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.submissions.quarantine_dialog import QuarantineDialog
from lms_desktop.views.submissions.workspace_dialogs import WorkspaceFilesDialog, WorkspaceHistoryDialog
from lms_desktop.views.viewer.file_actions import show_folder
from lms_desktop.views.widgets.common import (
    Banner,
    attach_menu,
    button,
    divider,
    hbox,
    icon_button,
    label,
    named,
    relabel,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_folder, set_default_folder
from lms_desktop.views.widgets.layouts import FlowLayout


class WorkspaceSubmitRequest:
    """As a `Route.item`, asks the assignment's page to submit the workspace.

    It counts once, because Back and unlocking open the same route again.
    """

    def __init__(self) -> None:
        self._is_taken = False

    def take(self) -> bool:
        """Return True the first time."""
        was_taken = self._is_taken
        self._is_taken = True
        return not was_taken


class WorkspacePanel(QWidget):
    """Starts, opens and submits a workspace. `on_submit` gets the files and whether to review them.

    Attributes:
        is_preferred: The workspace is the way to submit, because it is in use or has Python starter files.
            `preferred` is emitted when that changes.
        notices: The banners that come and go, for the page to lay out.
    """

    preferred = Signal()

    def __init__(
        self, page: Page, assignment: int, on_submit: Callable[[PreparedSubmission, bool], None]
    ) -> None:
        super().__init__()
        self.is_preferred = False
        self._page = page
        self._assignment = assignment
        self._on_submit = on_submit
        self.workspace: Workspace
        self._reporter: PresenceReporter
        self._is_leading = self._is_loaded = self._exists = self._can_submit = False
        self._has_submitted = False
        self._has_tests = False
        self._submitted: PreparedSubmission | None = None
        self._unsubmitted = Banner()
        self._task: asyncio.Task[Any] | None = None
        introduction = _(
            "Open a folder for this assignment. What you save there follows you to any computer."
        )
        self._edit = button(_("Start &working"), "workspace.edit", on_click=self._open_editor)
        self._open = button(
            _("Start &working"),
            "workspace.open",
            on_click=lambda: self._start(self._open_folder),
        )
        self._submit = button(
            _("Submit workspace"),
            "workspace.submit",
            on_click=self.submit,
        )
        self._offer = button(
            _("Start a &workspace"),
            "workspace.open",
            kind="link",
            tooltip=introduction,
            on_click=lambda: self._start(self._open_folder),
        )
        self._hand = button(
            _("Raise hand"),
            "workspace.hand",
            kind="quiet",
            icon_name="flag",
            on_click=lambda: page.tasks.start(self._toggle_hand(), busy=self._hand),
        )
        self._more = attach_menu(
            icon_button("more", "workspace.more", _("More actions for your files")),
            "workspace",
            (
                ("start", "open", _("Start a &workspace"), lambda: self._start(self._open_folder)),
                ("editor", "code", _("Write a Python program"), self._open_editor),
                ("files", "file", _("Files ..."), lambda: self._start(self._show_files)),
                ("history", "history", _("Earlier versions ..."), lambda: self._start(self._show_history)),
                (
                    "export",
                    "download",
                    _("Export to a USB stick ..."),
                    lambda: self._choose(_("Choose where to save the folder"), self._export),
                ),
                (
                    "import",
                    "upload",
                    _("Import from a USB stick ..."),
                    lambda: self._choose(_("Choose the exported folder"), self._import),
                ),
            ),
        )
        self._status = label(introduction, "muted", wrap=True)
        self._details = button(
            _("Details"),
            "workspace.details",
            on_click=lambda: WorkspaceFilesDialog(page, self.workspace).open(),
        )
        self._warning = Banner("", "warning", self._details)
        review = button(
            _("Review ..."),
            "workspace.review",
            on_click=lambda: self._page.tasks.start(self._review_quarantined(), busy=review),
        )
        self._quarantined = Banner("", "warning", review)
        self._queued = Banner()
        self._bar = named(QProgressBar(textVisible=False), "workspace.progress", _("Progress"))
        cancel = button(_("Cancel"), "workspace.cancel", on_click=lambda: self._task and self._task.cancel())
        self._progress = wrap_layout(hbox(self._bar, cancel, stretch=0))
        self._title = label(_("Workspace"), "strong")
        self._notice = label("", "small", wrap=True)
        self._inline_notice = label("", "small", wrap=True)
        heading = vbox(self._title, hbox(self._offer, None), self._inline_notice, gap=0)
        header = hbox(heading, self._hand, self._more, stretch=0)
        self.notices = (self._quarantined, self._warning, self._unsubmitted, self._queued)
        actions = FlowLayout(self._edit, self._open, self._submit, first_at_left=True)
        self.setLayout(vbox(divider(), header, self._status, actions, self._progress, self._notice))
        for widget in (
            self._title,
            self._inline_notice,
            self._status,
            self._open,
            self._offer,
            self._progress,
            self._submit,
            self._edit,
        ):
            widget.hide()

    def show_assignment(self, details: AssignmentDetails) -> None:
        """Show the status, and report the student as present."""
        self.workspace, self._reporter = self._page.context.workspaces.attend(details.row)
        self._can_submit = details.deadline.accepts_submissions
        self._has_submitted = details.current_version is not None
        self._page.tasks.start(self._find_tests(details.row.course), key="tests")
        if not self._is_loaded or self.workspace.warning:
            self._is_loaded = True
            self._page.tasks.start(self._find_earlier_work(), key="workspace_earlier")
        self._page.tasks.start(self._load_submitted(details), key="workspace_submitted")
        self.update_status()

    async def _find_tests(self, course: int) -> None:
        suite = await load_suite(self._page.session, course=course, assignment=self._assignment)
        self._has_tests = suite.has_tests
        self.update_status()

    async def _load_submitted(self, details: AssignmentDetails) -> None:
        if details.current_version and self._can_submit and not details.pending:
            self._submitted = await empty_selection(self._page.session, details.row, details.versions)
        else:
            self._submitted = None
        self.update_status()

    async def _find_earlier_work(self) -> None:
        if self.workspace.is_open:
            set_default_folder(self._page, self.workspace.folder.path)
        self._exists = await self.workspace.exists()
        self.update_status()

    def update_status(self) -> None:
        """Show the current sync status."""
        if not self._is_loaded:
            return
        workspace = self.workspace
        is_started = self._exists or self.workspace.is_open
        if workspace.is_open:
            action = _("Open folder")
            status = _status_text(workspace)
        elif is_started:
            action = _("Continue &working")
            status = "" if workspace.warning else _("Your saved work is ready to open on this computer.")
        else:
            action = _("Start &working")
            status = self._status.text()
            if self._is_program:
                status = _("Write and run your program here. It follows you to any computer.")
        relabel(self._edit, _("Continue &working") if is_started else _("Start &working"))
        relabel(self._submit, _("Submit program") if self._is_program else _("Submit workspace"))
        relabel(self._open, _("Open folder") if self._is_program else action)
        self._hand.setHidden(self._page.context.is_hand_in_bar(workspace.row.course))
        relabel(self._hand, _("Lower hand") if self._reporter.hand else _("Raise hand"))
        self._queued.set_message(
            _("Your hand is raised. You are in the queue for help.") if self._reporter.hand else ""
        )
        self._status.setText(status)
        self._quarantined.set_message(workspace.warning if workspace.quarantined else "", "warning")
        problems = describe_problems(workspace, lists_waiting=True).splitlines()
        others = [line for line in problems if line != self._quarantined.text()]
        self._warning.set_message("\n".join(others), "warning")
        self._details.setVisible(workspace.is_open)  # Until then, it has no files to list.
        self._unsubmitted.set_message(_unsubmitted_text(workspace, self._submitted), "warning")
        self._submit.setVisible(is_started and self._can_submit)
        self._update_prominence(is_started=is_started)

    @property
    def _is_program(self) -> bool:
        """Whether the assignment asks for a program that the app can run, or the student has written one."""
        content = self.workspace.row.content
        names = [file.name for file in content.files.files] if content.files is not None else []
        has_program = any(map(is_program, [*names, *self.workspace.listing.files]))
        return content.expects_work and (
            has_program or self._has_tests or requires_code(content.required_files)
        )

    def _update_prominence(self, *, is_started: bool) -> None:
        """Decide how much of the panel shows, and whether it has the page's primary action."""
        content = self.workspace.row.content
        has_code = content.files is not None and any(
            file.name.endswith(".py") for file in content.files.files
        )
        is_preferred = content.kind.takes_files and (is_started or has_code or self._has_tests)
        uses_editor = self._is_program
        self._show_folder_controls(is_expanded=is_started or uses_editor)
        self._edit.setVisible(uses_editor)
        is_primary = self._is_leading and is_preferred
        restyle(self._edit, kind="primary" if is_primary else "")
        restyle(self._open, kind="primary" if is_primary and not (is_started or uses_editor) else "")
        restyle(self._submit, kind="primary" if is_primary and not uses_editor else "")
        if is_preferred != self.is_preferred:
            self.is_preferred = is_preferred
            self.preferred.emit()

    def set_leading(self, is_leading: bool) -> None:
        """Set whether the panel may show the page's primary button: if nothing else is being submitted."""
        self._is_leading = is_leading
        self.update_status()

    def _show_folder_controls(self, *, is_expanded: bool) -> None:
        """Show the workspace's full controls if `is_expanded`, or else only a menu entry that starts it.

        The collapsed form suits work other than programs, which needs no folder. It also has a link if the
        assignment has attachments, because they may be starter files. After a submission, it shrinks to one
        row, in which the privacy notice replaces the heading.
        """
        content = self.workspace.row.content
        takes_files = content.kind.takes_files or content.files is not None
        is_offered = takes_files and self._can_submit and not is_expanded
        is_one_row = self._has_submitted and not is_expanded
        has_link = is_offered and content.files is not None and not is_one_row
        for widget in (self._open, self._status):
            widget.setVisible(is_expanded)
        start, editor, *others = self._more.menu().actions()
        editor.setVisible(content.kind.takes_files and not self._is_program)
        start.setVisible(is_offered)
        for action in others:
            action.setVisible(is_expanded)
        self._more.setVisible(is_expanded or is_offered)
        self._offer.setVisible(has_link)
        self._title.setVisible(not (has_link or is_one_row))
        title = _("Your program") if self._is_program else _("Workspace")
        self._title.setText(title if is_expanded else _("In class"))
        for notice in (self._notice, self._inline_notice):
            notice.setText(describe_staff_view(has_files=is_expanded, has_tests=self._has_tests))
        self._notice.setHidden(is_one_row)
        self._inline_notice.setVisible(is_one_row)

    def submit(self) -> None:
        """Submit the folder's files, if the assignment still takes work."""
        if self._can_submit:
            self._start(self._submit_files)

    def _open_editor(self) -> None:
        self._page.context.navigate(Route("code", self._assignment, self.workspace.row.content.title))

    def _start(self, action: Callable[[], Coroutine[Any, Any, None]]) -> None:
        async def run() -> None:
            self._bar.setRange(0, 0)
            self._progress.show()
            try:
                await action()
            finally:
                self._page.context.workspaces.wake(self._assignment)
                if isValid(self):
                    self._progress.hide()
                    self.update_status()

        if self._task is None or self._task.done():
            self._task = self._page.tasks.start(run(), key="workspace")

    def _show_progress(self, done: int, total: int) -> None:
        self._bar.setRange(0, 100)
        self._bar.setValue(100 * done // max(total, 1))

    async def _open_folder(self) -> None:
        await self.workspace.open(self._show_progress)
        set_default_folder(self._page, self.workspace.folder.path)
        show_folder(self.workspace.folder.path)

    async def _review_quarantined(self) -> None:
        workspace = self.workspace
        zone = self._page.session.zone
        lines = []
        for _received, state in workspace.quarantined:
            lines.append(_("Saved {time}").format(time=format_datetime(state.time, zone, now_ms())))
            lines.append(await preview_files(self._page.session, state))

        async def resolve(*, keep: bool) -> None:
            await workspace.resolve_quarantined(keep=keep)
            self._page.context.workspaces.wake(self._assignment)
            self.update_status()

        states = [state for _received, state in workspace.quarantined]
        save_copy = partial(save_copies, self._page.session, states)
        QuarantineDialog(self._page, self._page.context, "\n".join(lines), resolve, save_copy).open()

    async def _submit_files(self) -> None:
        workspace = self.workspace
        prepared = await import_export.prepare_workspace_submission(workspace)
        self._on_submit(prepared, bool(workspace.conflicts or workspace.warning) or not workspace.is_complete)

    async def _toggle_hand(self) -> None:
        await self._reporter.set_hand(not self._reporter.hand)
        self._page.context.workspaces.wake(self._assignment)
        self.update_status()

    async def _show_files(self) -> None:
        await self.workspace.open(self._show_progress)
        WorkspaceFilesDialog(self._page, self.workspace).open()

    async def _show_history(self) -> None:
        WorkspaceHistoryDialog(self._page, self.workspace, await self.workspace.history()).open()

    def _choose(self, title: str, action: Callable[[Path], Coroutine[Any, Any, None]]) -> None:
        set_default_folder(self._page, Path.home())
        choose_folder(self, title, lambda path: self._start(partial(action, path)))

    async def _export(self, parent: Path) -> None:
        folder = await import_export.export_workspace(self.workspace, parent)
        text = _("Exported to “{folder}”. Import that folder when you are back.")
        self._page.messages.success(text.format(folder=folder.name), hint=str(parent))

    async def _import(self, source: Path) -> None:
        names, problems = await import_export.import_workspace(self.workspace, source)
        messages = self._page.messages
        if problems:
            text = _("Not imported: {names}").format(names=summarize_names(list(problems)))
            messages.warning(text, hint=next(iter(problems.values())))
        if names:
            messages.success(_("Imported: {names}").format(names=summarize_names(names)))
        elif not problems:
            messages.info(_("That folder has no changes to import."))


def _status_text(workspace: Workspace) -> str:
    count = len(workspace.state.files)
    saved_at = workspace.state.time
    if not saved_at:
        return _("Save your work in the folder, with any program. It syncs automatically.")
    parts = [
        ngettext("{n} file", "{n} files", count).format(n=count),
        _("last saved {when}").format(when=format_datetime(saved_at, workspace.session.zone, now_ms())),
    ]
    if not (workspace.unsynced or workspace.error):
        parts.append(_("syncing ...") if workspace.is_syncing else _("synced"))
    if excluded := workspace.listing.excluded:
        parts.append(_("excluded: {names}").format(names=summarize_names(list(excluded))))
    return "  ·  ".join(parts)


def _unsubmitted_text(workspace: Workspace, submitted: PreparedSubmission | None) -> str:
    if submitted is None or submitted.previous is None:
        return ""
    hashes = {file.sha256 for file in submitted.previous_files}
    output = workspace.state.output_names(workspace.row.content)
    names = [
        file.entry.name
        for file in import_export.files_to_submit(workspace.state.files, workspace.row.content)
        if not file.is_starter
        and file.time > submitted.previous.queued_at
        and file.entry.sha256 not in hashes
        and file.entry.name not in output
    ]
    text = _("Changed since you submitted: {names}. Submit again to include the changes.")
    return text.format(names=summarize_names(names)) if names else ""
