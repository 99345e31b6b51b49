"""Shows staff what a student has saved so far, without submitting it."""

from collections.abc import Callable, Mapping

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.programming.copies import UnsubmittedWork
from lms_desktop.client.submissions.run_marks import run_mark
from lms_desktop.client.workspaces.collecting import CollectableWork, preview_collection, read_collectable
from lms_desktop.i18n import _
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.screen.page import Page
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.widgets.common import button, hbox, label
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import DropDown

VIEW_HEIGHT = 380


class SavedWorkDialog(Dialog):
    """A student's last synced files and typed answer.

    `actions` has the (text, callback) of further buttons by name. Each closes the dialog first.
    """

    def __init__(
        self,
        page: Page,
        work: GradingList,
        row: GradingRow,
        actions: Mapping[str, tuple[str, Callable[[], object]]],
    ) -> None:
        super().__init__(page, "saved_work", row.name, _("Close"), page.messages, width=820)
        self.cancel_button.hide()
        self._page = page
        self._saved: CollectableWork | None = None
        self._status = label(_("Loading ..."), "muted", wrap=True)
        self._files = DropDown("saved_work.files", _("File"))
        self._files.elide_to(24)
        self._files.hide()
        self._files.activated.connect(
            lambda: self.tasks.start(self._show_file(), key="open", on_error=self.show_error)
        )
        self.view = FileView("saved_work", self.tasks)
        self.view.setMinimumHeight(min(VIEW_HEIGHT, page.window().height() // 2))
        self.add(hbox(self._status, self._files, stretch=0), self.view)
        for position, (name, (text, action)) in enumerate(actions.items()):
            control = button(text, f"saved_work.{name}", on_click=self.accept)
            control.clicked.connect(lambda _checked=False, action=action: action())
            self.footer.insertWidget(position, control)
        origin = UnsubmittedWork(work.row.assignment, row.student)
        self._run_button = button(_("&Run"), "saved_work.run", icon_name="play", on_click=self.accept)
        self._run_button.clicked.connect(lambda: self._run_program(origin))
        self.view.add_tool(self._run_button)
        self._run_button.hide()
        self.finished.connect(lambda _result: self.view.close_file())
        self.tasks.start(self._load(work, row), on_error=self.show_error)

    async def _load(self, work: GradingList, row: GradingRow) -> None:
        (saved,) = await preview_collection(self._page.session, work, [row])
        self._saved = saved
        when = format_time_ago(saved.saved_at, self._page.context.zone, now_ms()) if saved.saved_at else ""
        parts = (work.row.content.title, when and _("Last saved {time}").format(time=when), saved.note)
        self._status.setText("  ·  ".join(filter(None, parts)))
        if not saved.files:
            self.view.close_file(
                _("No saved work"), _("Open Grade to see what was submitted.") if row.versions else ""
            )
            return
        # The file that they changed last is the one that they need help with, unless their program wrote it.
        files = sorted(
            saved.files,
            key=lambda file: (
                run_mark(file.entry.name, file.entry.sha256) in saved.run_marks,
                file.is_starter,
                -file.time,
            ),
        )
        self._files.replace_items([(file.entry.name, saved.files.index(file)) for file in files])
        self._files.setCurrentIndex(0)
        self._files.show()
        self._run_button.setVisible(any(is_program(file.entry.name) for file in files))
        await self._show_file()

    def _run_program(self, origin: UnsubmittedWork) -> None:
        """Run the program that is shown, or else the assignment's usual one."""
        assert self._saved is not None
        name = self._saved.files[self._files.currentData()].entry.name
        self._page.context.navigate(copy_route(origin, "run", name if is_program(name) else ""))

    async def _show_file(self) -> None:
        assert self._saved is not None
        file = self._saved.files[self._files.currentData()]
        await self.view.show_file(
            file.entry.name, await read_collectable(self._page.session, self._saved, file)
        )
