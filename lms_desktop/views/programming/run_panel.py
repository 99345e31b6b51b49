"""Runs a program with interactive input and turtle graphics."""

from collections.abc import Callable
from contextlib import suppress
from itertools import groupby

import msgspec
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.programming.running import ProgramRunner
from lms_desktop.i18n import _
from lms_desktop.sandbox.file_changes import FileChanges
from lms_desktop.sandbox.messages import RunEvent, RunOutcome, TurtleDrawing
from lms_desktop.sandbox.process import ProgramFiles, describe_outcome
from lms_desktop.views.programming.console import OutputView, TurtleView, use_code_font
from lms_desktop.views.widgets.common import Banner, button, hbox, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import line_edit

MAX_ERROR_CHARS = 4_000
_COLOURS = {"stdout": "text", "prompt": "text", "stderr": "danger"}
_TONES = {RunOutcome.OK: "success", RunOutcome.UNSUPPORTED: "warning"}


class RunPanel(QWidget):
    """A program's output and input. The owner lays out `drawing`, and `status`, which says how the run goes.

    Attributes:
        errors: The end of what the last run wrote to standard error.
    """

    def __init__(self, status: Banner) -> None:
        super().__init__()
        self.errors = ""
        self._status = status
        self._runner: ProgramRunner | None = None
        self.drawing = TurtleView()
        self.output = OutputView("run.output", _("Output"))
        self.input = line_edit("run.input", _("Input"), "", 4_000)
        self.input.setPlaceholderText(_("Type here and press Enter"))
        self.input.returnPressed.connect(lambda: self._send(f"{self.input.text()}\n"))
        use_code_font(self.input)
        self._end = button(_("&End input"), "run.end", on_click=lambda: self._send(""))
        self.input_row = wrap_layout(hbox(self.input, self._end, stretch=0))
        self.setLayout(vbox(self.output, self.input_row, gap=6, stretch=0))
        self.drawing.hide()
        self._end.setEnabled(False)

    def clear(self) -> None:
        """Remove what the last run has shown."""
        self.errors = ""
        self.drawing.hide()
        self.output.clear()
        self.input.clear()
        self._end.setEnabled(False)

    async def run(
        self,
        files: ProgramFiles,
        script: str,
        suite: CodeTestSuite,
        on_changes: Callable[[FileChanges], object] | None = None,
    ) -> RunOutcome:
        """Run a program until it ends. Cancelling the task stops it. Raises like `ProgramRunner.run`."""
        self.output.files = files
        with ProgramRunner(suite, self._status.set_message) as self._runner:
            outcome = await self._runner.run(files, script, self._on_events, on_changes=on_changes)
        self.show_end(describe_outcome(outcome), _TONES.get(outcome, "danger"))
        return outcome

    def show_end(self, text: str, tone: str = "accent") -> None:
        """Say why the program no longer runs."""
        self._status.set_message(text, tone)
        self._end.setEnabled(False)

    def _on_events(self, events: list[RunEvent]) -> None:
        for kind, group in groupby(events, lambda event: event.kind):
            texts = [event.text for event in group]
            if kind == "stderr":
                self.errors = "".join([self.errors, *texts])[-MAX_ERROR_CHARS:]
            if kind in _COLOURS:
                self.output.write("".join(texts), _COLOURS[kind])
                self.output.moveCursor(QTextCursor.MoveOperation.End)
            elif kind == "drawing":
                with suppress(msgspec.MsgspecError, RecursionError):
                    self.drawing.set_drawing(msgspec.json.decode(texts[-1], type=TurtleDrawing))
            elif kind == "read":
                self._ask_for_input()

    def _ask_for_input(self) -> None:
        self._status.set_message(_("The program is waiting for input."))
        self._end.setEnabled(True)
        self.input_row.show()
        self.input.setAccessibleDescription(self.output.document().lastBlock().text())  # the prompt
        self.input.setFocus()

    def _send(self, line: str) -> None:
        if self._runner is None or not self._end.isEnabled():
            return
        self.output.write(line, "accent")
        self.input.clear()
        self.input.setFocus()
        self._end.setEnabled(False)
        self._status.set_message(_("Running ..."))
        self._runner.send(line)
