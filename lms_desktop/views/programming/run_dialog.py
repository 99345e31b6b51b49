"""Runs a program next to its source, with interactive input and turtle graphics."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from itertools import groupby

import msgspec
from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent, QTextCursor
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite, is_program
from lms_desktop.client.programming.running import ProgramRunner, choose_script
from lms_desktop.i18n import _
from lms_desktop.sandbox.messages import RunEvent, RunOutcome, TurtleDrawing
from lms_desktop.sandbox.process import ProgramFiles, describe_outcome
from lms_desktop.views.programming.console import OutputView, TurtleView, use_code_font
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.viewer.text_view import TextView
from lms_desktop.views.widgets.common import Banner, button, hbox, make_splitter, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog, line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.notifications import Notifier

ProgramReader = Callable[[], Awaitable[ProgramFiles]]
_COLOURS = {"stdout": "text", "prompt": "text", "stderr": "danger"}
_TONES = {RunOutcome.OK: "success", RunOutcome.UNSUPPORTED: "warning"}


class RunDialog(Dialog):
    """Runs a student's program as soon as it opens.

    Each run reads the files again, so the user can edit them while the dialog stays open.
    """

    def __init__(
        self, parent: QWidget, messages: Notifier, read: ProgramReader, suite: CodeTestSuite
    ) -> None:
        super().__init__(parent, "run", _("Run program"), _("&Run again"), messages, width=1100)
        self._read = read
        self._suite = suite
        self._files: ProgramFiles = {}
        self._runner: ProgramRunner | None = None
        self._scripts = DropDown("run.script", _("File to run"))
        self._scripts.activated.connect(lambda _index: self.submit())
        self._source = FileView("run.source", self.tasks, tools=[self._scripts])
        self._drawing = TurtleView()
        self._output = OutputView("run.output", _("Output"))
        self._output.line_chosen.connect(self._open_source)
        self._input = line_edit("run.input", _("Input"), "", 4_000)
        self._input.setPlaceholderText(_("Type here and press Enter"))
        use_code_font(self._input)
        self._end = button(_("&End input"), "run.end", on_click=lambda: self._send(""))
        self._stop = button(_("&Stop"), "run.stop", icon_name="stop", on_click=self._on_stop)
        self._status = Banner()
        right = vbox(self._drawing, self._output, self._input, hbox(None, self._end))
        right.setStretch(0, 3)
        right.setStretch(1, 2)
        panes = make_splitter(
            "run.split", _("Program and output"), self._source, wrap_layout(right), sizes=[520, 520], gap=12
        )
        panes.setMinimumHeight(440)
        self.add(panes)
        self.add_status(self._status)
        self.footer.insertWidget(0, self._stop)
        relabel(self.cancel_button, _("Close"))
        self.finished.connect(lambda _result: self._source.close_file())
        self.submit()

    def submit(self) -> None:
        """Start the program again."""
        self.error_banner.set_message("")
        self._drawing.hide()
        self._input.setFocus()
        self._output.clear()
        self._output.frames.clear()
        self._show_state(_("Running ..."), running=True)
        self.tasks.start(self._execute(), key="run", on_error=self._on_error)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter sends the input, and never restarts the program."""
        if event.key() not in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            super().keyPressEvent(event)
        elif self._end.isEnabled():
            self._send(f"{self._input.text()}\n")

    async def _execute(self) -> None:
        self._output.files = self._files = await self._read()
        names = sorted(filter(is_program, self._files))
        script = self._scripts.currentText()
        if script not in names:
            script = choose_script(self._files, self._suite.script)
        self._scripts.clear()
        self._scripts.addItems(names)
        self._scripts.setCurrentText(script)
        self._open_source(script)
        with ProgramRunner(self._suite, self._status.set_message) as self._runner:
            outcome = await self._runner.run(self._files, script, self._on_events)
        self._show_state(describe_outcome(outcome), _TONES.get(outcome, "danger"))
        if self._output.frames:
            self._open_source(*self._output.frames[-1])

    def _on_events(self, events: list[RunEvent]) -> None:
        for kind, group in groupby(events, lambda event: event.kind):
            texts = [event.text for event in group]
            if kind in _COLOURS:
                self._output.write("".join(texts), _COLOURS[kind])
                self._output.moveCursor(QTextCursor.MoveOperation.End)
            elif kind == "drawing":
                with suppress(msgspec.MsgspecError, RecursionError):
                    self._drawing.set_drawing(msgspec.json.decode(texts[-1], type=TurtleDrawing))
            elif kind == "read":
                self._show_state(_("The program is waiting for input."), running=True, reading=True)
                self._input.setFocus()

    def _send(self, line: str) -> None:
        self._output.write(line, "accent")
        self._input.clear()
        self._show_state(_("Running ..."), running=True)
        self._runner.send(line)

    def _on_stop(self) -> None:
        self.tasks.cancel()
        self._show_state(_("You stopped the program."), "warning")

    def _on_error(self, error: Exception) -> bool:
        self._show_state("")
        return self.show_error(error)

    def _show_state(
        self, text: str, tone: str = "accent", *, running: bool = False, reading: bool = False
    ) -> None:
        self._status.set_message(text, tone)
        self._stop.setEnabled(running)
        self._input.setReadOnly(not running)
        self._end.setEnabled(reading)

    def _open_source(self, name: str, line: int = 0) -> None:
        self.tasks.start(self._show_source(name, line), key="source")

    async def _show_source(self, name: str, line: int) -> None:
        await self._source.show_file(name, self._files[name])
        view = self._source.view
        if isinstance(view, TextView) and 0 < line <= view.blockCount():
            cursor = QTextCursor(view.document().findBlockByNumber(line - 1))
            cursor.movePosition(QTextCursor.MoveOperation.EndOfBlock, QTextCursor.MoveMode.KeepAnchor)
            view.setTextCursor(cursor)
            view.centerCursor()
