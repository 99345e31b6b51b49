"""The part of the code page that shows a run or the results of the tests."""

from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from PySide6.QtCore import Signal
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QLayout, QStackedWidget, QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.programming.autograding import format_pass_count
from lms_desktop.client.programming.projects import CodeProject
from lms_desktop.client.programming.running import ProgramRunner, choose_script
from lms_desktop.client.programming.tutor import question_about_error, question_about_test
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.messages import RunOutcome
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.views.programming.results import CaseResultsView, write_meaning
from lms_desktop.views.programming.run_files_bar import RunFilesBar
from lms_desktop.views.programming.run_panel import RunPanel
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, button, vbox
from lms_desktop.views.widgets.notifications import describe_error
from lms_desktop.views.widgets.screen_reader import announce

_FIRST_STATUS = N_("Choose Run to see what your program does.")


class ResultsPane(QWidget):
    """Runs the program that `read_files` returns, one run at a time. The page sets `suite` and `can_ask`.

    Emits `line_chosen(file, line)` for an error's place, `tested(passed, total)`, `running_changed`,
    `tutor_asked(ProgramQuestion)`, and `drawing_changed` as `RunPanel` does. The page lays out `drawing` and
    `arguments`.
    """

    line_chosen = Signal(str, int)
    tested = Signal(int, int)
    running_changed = Signal(bool)
    tutor_asked = Signal(object)
    drawing_changed = Signal(bool)

    def __init__(self, page: Page, read_files: Callable[[], Awaitable[ProgramFiles]]) -> None:
        super().__init__()
        self.suite = CodeTestSuite()
        self.can_ask = False
        self._page = page
        self._read_files = read_files
        self._files: ProgramFiles = {}
        self._script = ""
        self._ask = button(
            _("As&k the tutor"),
            "code.ask",
            kind="link",
            icon_name="tutor",
            on_click=self._ask_tutor,
        )
        self._status = Banner(_(_FIRST_STATUS), "accent", self._ask)
        self._status.layout().setContentsMargins(10, 2, 10, 2)
        self._status.setMinimumHeight(self._ask.sizeHint().height() + 8)
        self._console = RunPanel(self._status)
        self._console.output.line_chosen.connect(self.line_chosen)
        self._console.drawing_changed.connect(self.drawing_changed)
        self._console.needs_room_changed.connect(self._update_room)
        self.drawing = self._console.drawing
        self.arguments = self._console.arguments
        self._results = CaseResultsView("tests", is_compact=True)
        self._results.details.line_chosen.connect(self.line_chosen)
        self._results.table.row_selected.connect(
            lambda row: self._ask.setVisible(self.can_ask and bool(row and not row.passed))
        )
        self._stack = QStackedWidget()
        self._stack.addWidget(self._console)
        self._stack.addWidget(self._results)
        self.text_views = (self._console.output, self._console.input, *self._results.views)
        self.files_bar = RunFilesBar(page)
        self._layout = vbox(self._status, self._stack, self.files_bar, gap=6, stretch=1)
        self.setLayout(self._layout)
        self._ask.hide()
        self._console.input_row.hide()

    def run(self, project: CodeProject, script: str) -> None:
        """Run one of a project's programs, and save what it does to the files."""
        self._start(self._run(project, script), self._console)

    def test(self, project: CodeProject) -> None:
        """Run the assignment's visible tests."""
        self._start(self._test(project), self._results)

    def stop(self) -> None:
        """End the run, if there is one."""
        if self._page.tasks.is_running("run"):
            self._page.tasks.cancel_key("run")
            self._console.show_end(_("You stopped the program."), "warning")
            self._finish()

    def focus_program(self) -> None:
        """Give the keyboard back to a running program that needs it, after a button has taken it."""
        self._console.focus_program()

    def forget_tests(self) -> None:
        """Stop the tests and remove their results, which may include hidden ones. A program goes on."""
        if self._stack.currentWidget() is self._results:
            self.stop()
            self._results.set_results(())
            self._stack.setCurrentWidget(self._console)
            self._status.set_message(_(_FIRST_STATUS))

    def _start(self, work: Coroutine[Any, Any, None], view: QWidget) -> None:
        self._console.clear()
        self._results.set_results(())
        self._ask.hide()
        self._stack.setCurrentWidget(view)
        self._status.set_message(_("Running ..."))
        self.running_changed.emit(True)
        self._page.tasks.start(work, key="run", on_error=self._show_error)

    def _update_room(self) -> None:
        """Leave the space to the code while a program only draws."""
        self._stack.setVisible(self._console.needs_room)
        constraints = QLayout.SizeConstraint
        vertical = constraints.SetMinAndMaxSize if self._console.needs_room else constraints.SetFixedSize
        self._layout.setVerticalSizeConstraint(vertical)

    def _finish(self) -> None:
        self.running_changed.emit(False)  # The page takes the focus from the input field before that hides.
        self._console.input_row.hide()

    async def _read(self, script: str) -> None:
        self._files = await self._read_files()
        self._script = script if script in self._files else choose_script(self._files, self.suite.script)

    async def _run(self, project: CodeProject, script: str) -> None:
        async with self.files_bar.start_run(project).saving() as on_changes:
            await self._read(script)
            folders = {f"{name}/": b"" for name in await project.list_empty_folders()}
            outcome = await self._console.run(
                folders | dict(self._files), self._script, self.suite, on_changes
            )
        self.files_bar.offer_undo()
        self._finish()
        output = self._console.output
        spoken = output.toPlainText().splitlines()[-3:]
        self._ask.setVisible(self.can_ask and outcome is RunOutcome.ERROR)
        if outcome is not RunOutcome.OK and output.frames:
            name, line = output.frames[-1]
            self.line_chosen.emit(name, line)
            # Above its last line, a traceback has only code and a row of carets.
            spoken = [_("Line {number}").format(number=line), *spoken[-1:]]
        if outcome is RunOutcome.ERROR:
            spoken += filter(None, [write_meaning(output, self._console.errors)])
        self.layout().activate()  # The line about files takes its room from the end of the output.
        output.moveCursor(QTextCursor.MoveOperation.End)
        announce(self, f"{self._status.text()} {', '.join(spoken)}")

    async def _test(self, project: CodeProject) -> None:
        async with project.run_lock:  # A run that has just been stopped may still be saving its files.
            await self._read("")
            files = await project.for_tests(self._files)
        with ProgramRunner(self.suite, self._status.set_message) as runner:
            results = await runner.test(files)
        passed = sum(result.passed for result in results)
        self._status.set_message(
            format_pass_count(results), "success" if passed == len(results) else "warning"
        )
        if passed == len(results):
            announce(self, self._status.text())  # A banner speaks only warnings.
        self._results.details.files = self._files
        self._results.set_results(results)
        self._finish()
        self.tested.emit(passed, len(results))

    def _show_error(self, error: Exception) -> bool:
        message = describe_error(error)
        self._console.show_end(f"{message.text} {message.hint}".strip(), "danger")
        self._finish()
        return not message.details

    def _ask_tutor(self) -> None:
        if self._stack.currentWidget() is self._console:
            frames = self._console.output.frames
            source = self._files[frames[-1][0] if frames else self._script]
            self.tutor_asked.emit(question_about_error(self._console.errors, source))
        elif (result := self._results.table.selected_row()) is not None:
            self.tutor_asked.emit(question_about_test(result, self._files[self._script]))
