"""The line under a program's output that names the files which it has changed."""

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QSizePolicy
from shiboken6 import isValid

from lms_desktop.client.programming.projects import CodeProject
from lms_desktop.client.programming.run_files import RunFiles, describe_plan
from lms_desktop.client.programming.run_plan import RunPlan
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, button, relabel
from lms_desktop.views.widgets.screen_reader import announce


class RunFilesBar(Banner):
    """Says what the last run did to the files, and offers to undo that.

    Emits `files_changed(deleted names)` after a run or an undo has written to the project.
    """

    files_changed = Signal(list)

    def __init__(self, page: Page) -> None:
        undo = button(_("Undo"), "code.undo_run", kind="link")
        super().__init__("", "accent", undo)
        self.setObjectName("code.run_files")
        self.layout().setContentsMargins(10, 2, 10, 2)
        self.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Maximum)
        self._messages = page.messages
        self._run_files: RunFiles | None = None
        self._is_undoing = False
        self._undo_button = undo
        undo.clicked.connect(lambda: page.tasks.start(self._undo(), busy=undo))

    def start_run(self, project: CodeProject) -> RunFiles:
        """Remove the last run's message, and return what saves the next run's files."""
        if self._run_files is None or self._run_files.project is not project:
            self._run_files = RunFiles(project, self._show)
        self.set_message("")
        return self._run_files

    def offer_undo(self) -> None:
        """After a run that changed nothing, keep the way back: it may just have shown what was lost."""
        if not self.text() and self._run_files is not None and self._run_files.can_undo:
            self.set_message(_("This run changed no files."))
            self._show_undo(is_earlier=True)

    async def _undo(self) -> None:
        assert self._run_files is not None
        self._is_undoing = True
        try:
            await self._run_files.undo()
        finally:
            self._is_undoing = False

    def _show(self, plan: RunPlan) -> None:
        assert self._run_files is not None
        is_kept = self._run_files.project.folder is not None
        text = describe_plan(plan, is_kept=is_kept)
        if not isValid(self):  # The page was closed during the run.
            if plan.discarded and is_kept:
                self._messages.warning(text)
            return
        if self._is_undoing:
            text = f"{_('Undone.')} {text}"
        self.set_message(text, "warning" if plan.discarded else "accent")
        if not plan.discarded:
            announce(self, text)  # A banner speaks only warnings.
        self._show_undo(is_earlier=self._is_undoing or not plan.writes)
        self.files_changed.emit([write.name for write in plan.writes if write.after is None])

    def _show_undo(self, *, is_earlier: bool) -> None:
        relabel(self._undo_button, _("Undo an earlier run") if is_earlier else _("Undo"))
        self._undo_button.setVisible(self._run_files is not None and self._run_files.can_undo)
