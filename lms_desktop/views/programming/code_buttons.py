"""The Run and Run tests buttons above a student's submitted version."""

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite, is_program
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.programming.running import check_program, choose_script
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.programming.tutor import prepare_question
from lms_desktop.i18n import _
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.views.programming.results import RunTestsDialog
from lms_desktop.views.programming.run_dialog import ProgramReader, RunDialog
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import button, hbox


class CodeButtons(QWidget):
    """The Run and Run tests buttons, for the program that `read_files` returns."""

    def __init__(self, page: Page, assignment: int, read_files: ProgramReader) -> None:
        super().__init__()
        self._page = page
        self._assignment = assignment
        self._read_files = read_files
        self._suite = CodeTestSuite()
        self._run_button = button(_("Run"), "code.run", icon_name="play", on_click=self._run)
        self._test_button = button(_("Run tests"), "code.test", icon_name="check-circle", on_click=self._test)
        self.setLayout(hbox(self._run_button, self._test_button))
        self._run_button.hide()
        self._test_button.hide()

    def set_file_names(self, names: list[str]) -> None:
        """Offer Run if any of these files is a Python program."""
        self._run_button.setVisible(any(map(is_program, names)))

    def refresh(self, course: int) -> None:
        """Load the tests in the background, and offer Run tests if there are any."""
        self._page.tasks.start(self._load(course), key="tests")

    async def _load(self, course: int) -> None:
        self._suite = await load_suite(self._page.session, course=course, assignment=self._assignment)
        self._test_button.setVisible(self._suite.has_tests)

    async def _read(self) -> ProgramFiles:
        files = await self._read_files()
        check_program({name: len(data) for name, data in files.items()})
        return files

    def _run(self) -> None:
        RunDialog(self._page, self._page.messages, self._read, self._suite).open()

    def _test(self) -> None:
        dialog = RunTestsDialog(self._page, self._page.messages, self._read, self._suite)
        ask = button(_("&Ask the tutor"), "tests.ask", icon_name="tutor")
        ask.setEnabled(False)
        ask.clicked.connect(lambda: dialog.tasks.start(self._ask(dialog), key="ask"))
        dialog.results.table.row_selected.connect(lambda row: ask.setEnabled(bool(row and not row.passed)))
        dialog.footer.insertWidget(0, ask)
        dialog.open()

    async def _ask(self, dialog: RunTestsDialog) -> None:
        if (result := dialog.results.table.selected_row()) is None:
            return
        session = self._page.session
        files = await self._read()
        script = choose_script(files, self._suite.script)
        row = await get_assignment(session, self._assignment)
        await prepare_question(session, result, files[script], course=row.course, assignment=self._assignment)
        dialog.accept()
        self._page.context.navigate(Route("ask", row.course, row.content.title, self._assignment))
