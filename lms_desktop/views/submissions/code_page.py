"""The page on which a student writes, runs and tests a program beside its instructions."""

from typing import NamedTuple, cast

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.programming.projects import WorkspaceProject
from lms_desktop.client.programming.running import choose_first_file
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.submissions.labels import assignment_badge
from lms_desktop.client.submissions.student_assignment import AssignmentDetails, load_assignment_details
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.client.workspaces.status_messages import (
    describe_problems,
    describe_saving,
    describe_staff_view,
)
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.programming.editor_page import EditorPage
from lms_desktop.views.programming.task_view import TaskView
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.submissions.workspace_dialogs import WorkspaceHistoryDialog
from lms_desktop.views.submissions.workspace_panel import WorkspaceSubmitRequest
from lms_desktop.views.viewer.file_actions import show_folder
from lms_desktop.views.widgets.common import (
    Banner,
    button,
    label,
    relabel,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.notice_area import critical

STATUS_DELAY_MS = 300  # between looks at a file that waits to be written


class CaretPlace(NamedTuple):
    """Where the student was typing and what Run ran, so that Back and unlocking return there."""

    name: str
    position: int
    program: str = ""


class CodePage(EditorPage):
    """Edits the workspace of the assignment `route.key`. `route.item` may be a `CaretPlace`."""

    reload_on = Changes.ASSIGNMENTS | Changes.SUBMISSIONS | Changes.GRADES

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.assignment_id = route.key
        self.workspace: Workspace
        self._reporter: PresenceReporter
        self._route = route
        self._details: AssignmentDetails | None = None
        self.source.edited.connect(self._show_status)
        self.source.shown.connect(self._show_status)
        self.source.moved.connect(self._on_moved)
        self.results.tested.connect(self._report_tests)
        self._problems = Banner()
        self._closed = Banner()
        self._late = Banner()
        self._status_timer = QTimer(self, singleShot=True, interval=STATUS_DELAY_MS)
        self._status_timer.timeout.connect(self._show_status)
        self._submit = button(
            _("&Submit"),
            "code.submit",
            icon_name="send",
            on_click=lambda: self.tasks.start(self._hand_in(), key="submit"),
        )
        self._hand = button(
            _("Raise hand"),
            "code.hand",
            kind="quiet",
            icon_name="flag",
            on_click=lambda: self.tasks.start(self._toggle_hand(), busy=self._hand),
        )
        self.side.addTab(self._build_task(), _("Instructions"))
        file_actions = (
            ("history", "history", _("Earlier versions ..."), lambda: self.tasks.start(self._show_history())),
            ("open", "open", _("Open folder"), lambda: self.tasks.start(self._open_folder())),
        )
        notices = (critical(self._problems), critical(self._late), self._closed)
        self.lay_out([self._submit], file_actions, notices, self._hand)
        shortcut(self, "Ctrl+S", lambda: self.tasks.start(self._save(), key="save"))
        app = cast(QGuiApplication, QGuiApplication.instance())
        app.applicationStateChanged.connect(self._on_application_state)

    def _build_task(self) -> QWidget:
        self._task = TaskView(self.context, "assignment")
        self._privacy = label("", "small", wrap=True)
        return wrap_layout(vbox(self._task, self._privacy, stretch=0))

    @property
    def content_course(self) -> int | None:
        return None if self._details is None else self._details.row.course

    async def load(self) -> None:
        """Show the assignment, and at first also fetch the student's work from the other computers."""
        details = await load_assignment_details(self.session, assignment=self._route.key)
        row = details.row
        self.workspace, self._reporter = self.context.workspaces.attend(row)
        if not self.is_loaded:
            self.source.project = WorkspaceProject(self.workspace)
        self.offer_tutor(row.course, row.assignment)
        self.results.suite = await load_suite(self.session, course=row.course, assignment=row.assignment)
        if not self.is_loaded:
            await self.workspace.open()
            self.context.workspaces.wake(row.assignment)
            await self._show_first_file()
        self._show_assignment(details)
        self._show_status()
        self.refresh_after(details.deadline.status.availability.transitions)

    async def _show_first_file(self) -> None:
        names = self.workspace.listing.files
        place = self._route.item
        if not isinstance(place, CaretPlace) or place.name not in names:
            required = self.workspace.row.content.required_files
            starters = {file.entry.name for file in self.workspace.state.files if file.is_starter}
            output = self.workspace.state.output_names(self.workspace.row.content)
            own = [name for name in names.keys() - starters - output if is_program(name)]
            place = CaretPlace(choose_first_file(own or names, self.results.suite, required), 0)
        self.source.program = place.program
        await self.source.show_file(place.name, keeps_program=bool(place.program))
        if (editor := self.source.editor) is not None:
            editor.move_caret(place.position)

    def _show_assignment(self, details: AssignmentDetails) -> None:
        self._details = details
        deadline = details.deadline
        self.retitled.emit(deadline.status.course_title)
        due = _("Due {due_text}.").format(due_text=deadline.due_text)
        self._task.show_assignment(details.row, due if deadline.has_due_date else _("No due date"))
        self._task.show_grade(*(assignment_badge(details) if details.grade else ()))
        has_tests = self.results.suite.has_tests
        self._privacy.setText(describe_staff_view(has_files=True, has_tests=has_tests))
        self.test_button.setVisible(has_tests)
        self._submit.setVisible(deadline.accepts_submissions)
        self._closed.set_message("" if deadline.accepts_submissions else deadline.late_policy_text())
        self._late.set_message(deadline.late_warning(), "warning")

    def on_hand_changed(self) -> None:
        if self.is_loaded:
            self._show_status()

    def on_files_edited(self) -> None:
        """Follow other programs' changes, and the progress of syncing."""
        if self.is_loaded:
            self.source.reload()
            self._show_status()

    def _on_application_state(self, state: Qt.ApplicationState) -> None:
        if state is Qt.ApplicationState.ApplicationActive and self.isVisible():
            self.on_files_edited()  # The student may come from another editor, and type at once.

    def _show_status(self) -> None:
        self.saving.setText(describe_saving(self.workspace, self.source.name))
        if self.workspace.buffers.is_dirty:
            self._status_timer.start()
        self._problems.set_message(describe_problems(self.workspace), "warning")
        self._hand.setHidden(self.context.is_hand_in_bar(self.workspace.row.course))
        relabel(self._hand, _("Lower hand") if self._reporter.hand else _("Raise hand"))

    def _on_moved(self) -> None:
        if (editor := self.source.editor) is not None:
            place = CaretPlace(self.source.name, editor.textCursor().position(), self.source.program)
            self.rerouted.emit(Route("code", self._route.key, self._route.title, place))

    async def _save(self) -> None:
        await self.workspace.buffers.save()
        self._show_status()

    def _report_tests(self, passed: int, total: int) -> None:
        self._reporter.tests = passed, total
        self.context.workspaces.wake(self._route.key)

    async def _toggle_hand(self) -> None:
        self.results.focus_program()
        await self._reporter.set_hand(not self._reporter.hand)
        self.context.workspaces.wake(self._route.key)
        self._show_status()

    async def _hand_in(self) -> None:
        await self._save()
        self.context.navigate(
            Route("assignment", self._route.key, self._route.title, WorkspaceSubmitRequest())
        )

    async def _show_history(self) -> None:
        WorkspaceHistoryDialog(self, self.workspace, await self.workspace.history()).open()

    async def _open_folder(self) -> None:
        await self.workspace.open()
        show_folder(self.workspace.folder.path)

    def close_page(self) -> None:
        """Stop the program. The workspace writes what was just typed."""
        self._status_timer.stop()
        super().close_page()
