"""The editor on a temporary copy, which a teacher can project."""

from typing import Final

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.client.programming.copies import ModelSolution, ProgramCopy, StarterProgram
from lms_desktop.client.session import Role
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.views.programming.copy_route import CopyRequest, copy_route
from lms_desktop.views.programming.editor_page import EditorPage
from lms_desktop.views.programming.examples import ExamplesView
from lms_desktop.views.programming.task_view import TaskView
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import Banner, MenuEntry, button, named, relabel
from lms_desktop.views.widgets.dialogs import PROJECTOR_KEY, Dialog

MAX_SCRATCH_COPIES: Final = 20
PROJECTED_SCALE: Final = 1.75  # A line of 80 characters still fits in 1366 pixels.
DIALOG_EDITOR_HEIGHT: Final = 520


class CopyPage(EditorPage):
    """`route.item` is a `CopyRequest`. Nothing that is typed or run here is stored.

    While it is projected, it has only the visible tests, and does not say whose work it shows.
    """

    can_project = True

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._request: CopyRequest = route.item
        self._copy: ProgramCopy | None = None
        self._task: TaskView | None = None
        self._is_projecting = False
        self._notice = Banner()
        self.project_button = button(
            _("&Project"),
            "code.project",
            icon_name="full-screen",
            tooltip=PROJECTOR_KEY,
            on_click=context.toggle_projector,
        )
        file_actions: list[MenuEntry] = [("restart", "history", _("Start again"), self._restart)]
        if self._request.origin.is_scratch:
            file_actions.append(("save", "download", _("Save this file ..."), self._save_file))
        self.lay_out([self.project_button], file_actions, [self._notice])
        self.project_button.setVisible(self.session.person.role is not Role.STUDENT)
        self.saving.setText(_("Temporary copy: changes are not kept"))
        self.side.hide()
        self.loaded.connect(self._start_first_action)

    async def load(self) -> None:
        """Copy the files, once: reloading must not undo the user's typing."""
        if self.is_loaded:
            return
        self._copy = copy = await self._load_copy()
        self.course_id = copy.course
        self.source.project = copy.project
        is_student = self.session.person.role is Role.STUDENT
        if is_student:
            assignment_id = copy.source.assignment if isinstance(copy.source, AssignmentRow) else None
            self.offer_tutor(copy.course, assignment_id)
        name = self._request.file if self._request.file in copy.project.names else copy.first_file
        await self.source.show_file(name)
        if isinstance(copy.source, MaterialRow):
            self._show_page(copy.source, name)
        elif copy.source is not None:
            is_preview = isinstance(self._request.origin, StarterProgram)
            self._task = TaskView(self.context, "assignment_preview" if is_preview else "")
            self._task.show_assignment(copy.source, copy.description)
            if is_student:  # It looks like the editor in which she does this assignment.
                text = _("This is a temporary copy. What you change here is not kept, and is not submitted.")
                self._notice.set_message(text)
        self._show_copy(copy)

    async def _load_copy(self) -> ProgramCopy:
        origin = self._request.origin
        if not origin.is_scratch:
            return await origin.load(self.session)
        copies = self.context.scratch_copies
        copy = copies.pop(origin, None) or await origin.load(self.session)
        copies[origin] = copy  # as the most recent
        if len(copies) > MAX_SCRATCH_COPIES:
            del copies[next(iter(copies))]
        return copy

    def _show_page(self, row: MaterialRow, example: str) -> None:
        view = ExamplesView("code.page", lambda name: self.tasks.start(self._try(name), key="file"))
        self.show_beside(view, _("Page"))
        self.retitled.emit(row.content.title)
        view.setAccessibleName(row.content.title)
        view.update_content(render_content(row.content.text))
        if self._request.file:  # Otherwise the user has not been reading the page, and starts at its top.
            self.loaded.connect(lambda: QTimer.singleShot(0, view, lambda: view.scroll_to_example(example)))

    async def _try(self, name: str) -> None:
        await self.source.show_file(name)
        self.source.focus_editor()

    def _start_first_action(self) -> None:
        action = self._request.action
        self._request.action = ""
        if action == "run":
            self._run.click()
        elif action == "test":
            self.test_button.click()

    def set_projecting(self, is_projecting: bool) -> None:
        self._is_projecting = is_projecting
        self.source.zoom.set_scale(PROJECTED_SCALE if is_projecting else 1)
        relabel(self.project_button, _("Stop &projecting") if is_projecting else _("&Project"))
        if self._copy is not None:
            if is_projecting:
                self.results.forget_tests()
            self._show_copy(self._copy)
            self.source.focus_editor()  # or a game's Space would press the button again
            self.results.focus_program()

    def _show_copy(self, copy: ProgramCopy) -> None:
        self.results.suite = copy.suite.for_students() if self._is_projecting else copy.suite
        self.test_button.setVisible(self.results.suite.has_tests)
        if self._task is not None and isinstance(copy.source, AssignmentRow):
            # The title or text of work for selected students can name them.
            is_private = bool(copy.description) or copy.source.content.selected_only
            if self._is_projecting and is_private:
                self.remove_beside(self._task)
            elif self.side.indexOf(self._task) < 0:
                self.side.insertTab(0, self._task, _("Instructions"))
                self.side.show()

    def _restart(self) -> None:
        self.context.scratch_copies.pop(self._request.origin, None)
        self.replaced_by.emit(copy_route(self._request.origin, file=self.source.name))

    def _save_file(self) -> None:
        name = self.source.name

        async def read() -> bytes:
            return (await self.source.project.read_all()).get(name, b"")

        FileActions(self, self.context, self.tasks).save(name, read)


class ValidationDialog(Dialog):
    """The editor on a model solution, over the form with its unsaved tests. It runs them at once."""

    def __init__(self, parent: QWidget, context: PageContext, solution: ModelSolution) -> None:
        super().__init__(parent, "validation", _("Model solution"), _("Close"), context.messages, width=1200)
        self._context = context
        self.cancel_button.hide()
        self.page = self._open(copy_route(solution, "test"))
        self.finished.connect(lambda _result: self.page.close_page())

    def _open(self, route: Route) -> CopyPage:
        page = named(CopyPage(self._context, route), "validation.editor", route.title)
        page.project_button.hide()
        page.setMinimumHeight(min(DIALOG_EDITOR_HEIGHT, self._available_size().height() * 3 // 4))
        page.replaced_by.connect(self._restart)
        self.add(page)
        page.refresh()
        return page

    def _restart(self, route: Route) -> None:
        self.page.close_page()
        self.page.hide()
        self.page.deleteLater()
        self.page = self._open(route)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter in a program's input, and the Esc that leaves the editor, must not close the dialog."""
        is_enter = event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter)
        editor = self.page.source.editor
        if not (is_enter or (editor is not None and editor.hasFocus())):
            super().keyPressEvent(event)
