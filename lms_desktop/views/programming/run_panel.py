"""Runs a program with interactive input and turtle graphics."""

from collections.abc import Callable

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.client.programming.running import ProgramRunner, split_arguments
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.file_changes import FileChanges
from lms_desktop.sandbox.messages import DRAWING_EVENTS, RunEvent, RunOutcome, WindowEvent
from lms_desktop.sandbox.process import ProgramFiles, describe_outcome
from lms_desktop.views.programming.console import OutputView, use_code_font
from lms_desktop.views.programming.paced_output import PacedOutput
from lms_desktop.views.programming.turtle_view import TurtlePane
from lms_desktop.views.widgets.common import Banner, button, hbox, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import line_edit

MAX_ERROR_CHARS = 4_000
MAX_PROMPT_CHARS = 500
_COLOURS = {"stdout": "text", "prompt": "text", "stderr": "danger"}
_NOTES = {
    "ignored": N_("Run has ignored this: {what}"),
    "unavailable": N_("This does not work as in desktop Python: {what}"),
}
_TONES = {RunOutcome.OK: "success", RunOutcome.UNSUPPORTED: "warning"}


class RunPanel(QWidget):
    """A program's output and input. The owner lays out `status`, which says how the run goes.

    Emits `drawing_changed(has_drawing)` when a program opens its turtle window, or ends without one, and
    `needs_room_changed`.

    Attributes:
        errors: The end of what the last run wrote to standard error.
        drawing: With the field `arguments`, this is for the owner to lay out too.
        needs_room: False while the program only draws.
    """

    drawing_changed = Signal(bool)
    needs_room_changed = Signal()

    def __init__(self, status: Banner) -> None:
        super().__init__()
        self.errors = ""
        self._status = status
        self._runner: ProgramRunner | None = None
        self.needs_room = True
        self._has_drawn = False
        self._last_line = ""
        self._notes: list[RunEvent] = []
        self.drawing = TurtlePane(self)
        self.drawing.view.used.connect(self._send_window_event)
        self.output = OutputView("run.output", _("Output"))
        self.output.textChanged.connect(self._update_room)
        self._paced = PacedOutput(self.output)
        self.arguments = line_edit("run.arguments", _("Command-line arguments"), "", 4_000)
        use_code_font(self.arguments)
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
        self._has_drawn = False
        self._last_line = ""
        self._notes.clear()
        self.drawing.set_running(False)
        self._paced.clear()
        self._update_room()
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
        arguments = split_arguments(self.arguments.text())
        with ProgramRunner(suite, self._status.set_message) as self._runner:
            outcome = await self._runner.run(
                files, script, self._on_events, arguments=arguments, on_changes=on_changes
            )
        if outcome is not RunOutcome.UNSUPPORTED:  # Otherwise the traceback has said it.
            for event in self._notes:
                self._write_note(event)
        await self._paced.drain()
        self.show_end(describe_outcome(outcome), _TONES.get(outcome, "danger"))
        return outcome

    def show_end(self, text: str, tone: str = "accent") -> None:
        """Say why the program no longer runs."""
        self._status.set_message(text, tone)
        self.drawing.set_running(False)
        if not self._has_drawn:
            self.drawing_changed.emit(False)
        self._end.setEnabled(False)

    def focus_program(self) -> None:
        """Give the keyboard to the program, if it waits for a line or listens for keys."""
        view = self.drawing.view
        if self._end.isEnabled():
            self.input.setFocus()
        elif view.is_running and view.scene.window.wants_keys and view.isVisible():
            view.setFocus()

    def _on_events(self, events: list[RunEvent]) -> None:
        for event in events:
            if event.kind == "stderr":
                self.errors = (self.errors + event.text[-MAX_ERROR_CHARS:])[-MAX_ERROR_CHARS:]
            if event.kind in _COLOURS:
                self._write(event.text, _COLOURS[event.kind])
            elif event.kind in DRAWING_EVENTS:
                self._draw(event)
            elif event.kind == "ignored":
                self._write_note(event)
            elif event.kind == "unavailable":
                self._notes.append(event)
            elif event.kind == "read":
                self._ask_for_input()

    def _write(self, text: str, colour: str) -> None:
        self._last_line = (self._last_line + text[-MAX_PROMPT_CHARS:])[-MAX_PROMPT_CHARS:].rpartition("\n")[2]
        self._paced.write(text, colour)

    def _write_note(self, event: RunEvent) -> None:
        note = _(_NOTES[event.kind]).format(what=event.text.strip())
        self._write(f"\n{note}\n" if self._last_line else f"{note}\n", "warning")

    def _draw(self, event: RunEvent) -> None:
        view = self.drawing.view
        if not self._has_drawn:
            self._has_drawn = True
            view.reset()
            self.drawing.set_running(True)
            self.drawing_changed.emit(True)
            self._update_room()
        before = view.scene.window
        self.drawing.show_event(event)
        window = view.scene.window
        if window.is_waiting and not before.is_waiting:
            self._status.set_message(_("The program is waiting for a key or a click in the drawing."))
        if window.wants_keys and not before.wants_keys:
            view.setFocus()

    def _update_room(self) -> None:
        is_empty = self.output.document().isEmpty() and not self._end.isEnabled()
        needs_room = not (self._has_drawn and is_empty)
        if needs_room != self.needs_room:
            self.needs_room = needs_room
            self.needs_room_changed.emit()

    def _send_window_event(self, event: WindowEvent) -> None:
        if self._runner is not None:
            self._runner.send_window_event(event)

    def _ask_for_input(self) -> None:
        self._status.set_message(_("The program is waiting for input."))
        self._end.setEnabled(True)
        self.input_row.show()
        self._update_room()
        self.input.setAccessibleDescription(self._last_line)  # the prompt
        self.input.setFocus()

    def _send(self, line: str) -> None:
        if self._runner is None or not self._end.isEnabled():
            return
        self._write(line, "accent")
        self.input.clear()
        is_game = self._has_drawn and self.drawing.view.scene.window.wants_keys
        (self.drawing.view if is_game else self.input).setFocus()
        self._end.setEnabled(False)
        self._status.set_message(_("Running ..."))
        self._runner.send(line)
