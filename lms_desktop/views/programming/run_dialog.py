"""Runs a program next to its source, with interactive input and turtle graphics."""

from collections.abc import Awaitable, Callable

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent, QTextCursor
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.code_tests import CodeTestSuite, is_program
from lms_desktop.client.programming.running import choose_script
from lms_desktop.i18n import _
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.views.programming.run_panel import RunPanel
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.viewer.text_view import TextView
from lms_desktop.views.widgets.common import Banner, button, make_splitter, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.notifications import Notifier

ProgramReader = Callable[[], Awaitable[ProgramFiles]]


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
        self._scripts = DropDown("run.script", _("File to run"))
        self._scripts.activated.connect(lambda _index: self.submit())
        self._source = FileView("run.source", self.tasks, tools=[self._scripts])
        self._stop = button(_("&Stop"), "run.stop", icon_name="stop", on_click=self._on_stop)
        self._status = Banner()
        self._console = RunPanel(self._status)
        self._console.output.line_chosen.connect(self._open_source)
        right = vbox(self._console.drawing, self._console)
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
        self._console.clear()
        self._console.input.setFocus()
        self._status.set_message(_("Running ..."))
        self._stop.setEnabled(True)
        self.tasks.start(self._execute(), key="run", on_error=self._on_error)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter sends the input, and never restarts the program."""
        if event.key() not in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            super().keyPressEvent(event)

    async def _execute(self) -> None:
        self._files = await self._read()
        names = sorted(filter(is_program, self._files))
        script = self._scripts.currentText()
        if script not in names:
            script = choose_script(self._files, self._suite.script)
        self._scripts.clear()
        self._scripts.addItems(names)
        self._scripts.setCurrentText(script)
        self._open_source(script)
        await self._console.run(self._files, script, self._suite)
        self._stop.setEnabled(False)
        if frames := self._console.output.frames:
            self._open_source(*frames[-1])

    def _on_stop(self) -> None:
        self.tasks.cancel()
        self._stop.setEnabled(False)
        self._console.show_end(_("You stopped the program."), "warning")

    def _on_error(self, error: Exception) -> bool:
        self._stop.setEnabled(False)
        self._console.show_end("")
        return self.show_error(error)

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
