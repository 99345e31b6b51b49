"""The grading page's actions for Python submissions."""

from collections.abc import Callable
from functools import partial

from PySide6.QtWidgets import QMenu

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.courses.file_requirements import requires_code
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grading_list import GradingList
from lms_desktop.client.programming.copies import StudentSubmission
from lms_desktop.client.programming.suites import has_suite, load_suite
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.i18n import _
from lms_desktop.views.grading.grading_form import GradingForm
from lms_desktop.views.programming.autograde_dialog import AutogradeDialog
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.programming.suite_editor import edit_suite
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.widgets.common import button
from lms_desktop.views.widgets.icons import icon


class CodeActions:
    """Adds Run to the viewer, and Autograde and the test editor to the page, for programs only."""

    _grading_list: GradingList | None = None

    def __init__(
        self, page: Page, viewer: FileView, form: GradingForm, menu: QMenu, save_form: Callable[[], None]
    ) -> None:
        self._page = page
        self._viewer = viewer
        self._form = form
        self._save_form = save_form
        start = partial(page.tasks.start, key="code")
        self._edit = menu.addAction(
            icon("check-circle"),
            _("P&ython tests ..."),
            lambda: start(edit_suite(page, self._grading_list.row)),
        )
        self._edit.setObjectName("grading.more.tests")
        self._grade = menu.addAction(icon("play"), _("Autograde"), lambda: start(self._autograde()))
        self._grade.setObjectName("grading.more.autograde")
        self._run_button = button(_("Run"), "grading.run", icon_name="play", on_click=self._run)
        form.rubric.autograde_requested.connect(lambda: start(self._autograde()))
        viewer.add_tool(self._run_button)
        viewer.file_changed.connect(self._update_actions)
        self._has_suite = False
        for control in (self._run_button, self._edit, self._grade):
            control.setVisible(False)

    def set_grading_list(self, grading_list: GradingList) -> None:
        """Offer the actions that suit the assignment and the user's role."""
        self._grading_list = grading_list
        if grading_list.row.quiz is None:
            self._page.tasks.start(self._find_suite(), key="suite")

    async def _find_suite(self) -> None:
        row = self._grading_list.row
        self._has_suite = await has_suite(self._page.session, course=row.course, assignment=row.assignment)
        self._update_actions()

    def _update_actions(self) -> None:
        if self._grading_list is None:  # the page was closed before it had loaded
            return
        stored = self._viewer.stored_files
        has_program = isinstance(stored, DecryptedSubmission) and any(
            is_program(file.name) for file in stored.files
        )
        self._run_button.setVisible(has_program)
        asks_for_program = requires_code(self._grading_list.row.content.required_files)
        is_programming = self._has_suite or has_program or asks_for_program
        self._edit.setVisible(is_programming and self._grading_list.course.is_staff)
        self._grade.setVisible(self._has_suite)

    def _run(self) -> None:
        stored = self._viewer.stored_files
        student = self._form.row
        if isinstance(stored, DecryptedSubmission) and student is not None:
            row = self._grading_list.row
            # Back returns to this student.
            self._page.rerouted.emit(Route("grading", row.assignment, row.content.title, student.student))
            self._page.context.navigate(copy_route(StudentSubmission(stored.version), "run"))

    async def _autograde(self) -> None:
        self._save_form()
        row = self._grading_list.row
        suite = await load_suite(self._page.session, course=row.course, assignment=row.assignment)
        if not suite.has_tests:
            hint = _("An instructor can add them under “Python tests”.")
            raise InvalidInputError(_("This assignment has no tests."), hint=hint)
        AutogradeDialog(self._page, self._grading_list, suite).open()
