"""The one editor for programs: the code above its output, and a column beside them."""

import asyncio
from collections.abc import Sequence

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.programming.running import check_program, choose_script
from lms_desktop.client.programming.tutor import ProgramQuestion
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.sandbox.spare import discard_spare, start_spare
from lms_desktop.school.changes import ChangeSet
from lms_desktop.views.programming.code_editor import LEAVING_HINT
from lms_desktop.views.programming.results_pane import ResultsPane
from lms_desktop.views.programming.source_pane import SourcePane
from lms_desktop.views.screen.page import Page, PageContext, Route, import_page
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    MenuEntry,
    attach_menu,
    button,
    hbox,
    icon_button,
    label,
    make_splitter,
    named,
    relabel,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.notice_area import ContentWithNotices

_MAX_PROGRAM_NAME_PX = 130  # on the Run button, which shares a row with four others
_FOOTER_HEIGHT_PX = 26
WIDE_SIDE_SHARE = 0.42  # of the width, for a tab that needs more room than the instructions


class EditorPage(Page):
    """Edits and runs `source.project`, which a subclass sets in `load`. It also calls `lay_out` once.

    Attributes:
        side: The column beside the code. It has tabs only while it holds several things.
        saving: Says whether the files are kept.
        tutor: The conversation in `side`, once the student has asked something.
    """

    needs_full_width = True
    shortcut_help = (
        ("Ctrl+R", N_("Run")),
        ("Ctrl+T", N_("Run tests")),
        ("Ctrl+F2", N_("Stop the program")),
        ("Ctrl+F", N_("Find in document")),
        ("Ctrl++ / Ctrl+- / Ctrl+0", N_("Zoom")),
        ("Ctrl+Z / Ctrl+Shift+Z", N_("Undo or redo")),
        ("Tab / Shift+Tab", N_("Indent or unindent")),
        (N_("Esc, Tab"), N_("Leave the editor")),
    )

    def __init__(self, context: PageContext) -> None:
        super().__init__(context)
        self.source = SourcePane(self)
        self.source.moved.connect(self._show_position)
        self.results = ResultsPane(self, self._read_program)
        self.results.line_chosen.connect(self._show_line)
        self.results.files_bar.files_changed.connect(
            lambda deleted: self.tasks.start(self.source.follow_run(deleted))
        )
        for view in self.results.text_views:
            self.source.zoom.add_view(view)
        self.source.shown.connect(self._name_program)
        self.results.running_changed.connect(self._on_running_changed)
        self.results.drawing_changed.connect(self._on_drawing_changed)
        self._arguments = wrap_layout(hbox(label(_("Arguments"), "muted"), self.results.arguments, stretch=1))
        self._arguments.hide()
        self.side = named(QTabWidget(tabBarAutoHide=True, documentMode=True), "code.side", _("Side panel"))
        self.tutor: Page | None = None
        self._tutor_topic: tuple[int, int | None] = (0, None)
        self.results.tutor_asked.connect(self._ask_tutor)
        self.saving = label("", "small")
        self._position = label("", "small")
        self._run = button(
            _("Run"),
            "code.run",
            kind="primary",
            icon_name="play",
            tooltip="Ctrl+R",
            on_click=lambda: self.results.run(self.source.project, self._choose_program()),
        )
        self._stop = button(
            _("Stop"), "code.stop", icon_name="stop", tooltip="Ctrl+F2", on_click=self.results.stop
        )
        self._stop.setEnabled(False)
        self.test_button = button(
            _("Run tests"),
            "code.test",
            icon_name="check-circle",
            tooltip="Ctrl+T",
            on_click=lambda: self.results.test(self.source.project),
        )
        shortcut(self, "Ctrl+R", self._run.click)
        shortcut(self, "Ctrl+T", lambda: self.test_button.click() if self.test_button.isVisible() else None)
        shortcut(self, "Ctrl+F2", self.results.stop)
        self.loaded.connect(self.source.focus_editor)
        self.loaded.connect(self._prepare_next_run)

    def lay_out(
        self,
        actions: Sequence[QWidget],
        file_actions: Sequence[MenuEntry],
        notices: Sequence[QWidget],
        side_action: QWidget | None = None,
    ) -> None:
        """Build the page, with further buttons after Run tests and further entries in the file menu.

        `side_action` stands below the side column, whichever tab is in front.
        """
        entries: list[MenuEntry] = [
            ("new", "plus", _("New file ..."), self.source.ask_for_new_file),
            ("delete", "close", _("Delete this file"), lambda: self.tasks.start(self.source.delete_file())),
            ("arguments", "keyboard", _("Command-line arguments"), self._show_arguments),
            *file_actions,
        ]
        more = attach_menu(icon_button("more", "code.more", _("More file actions")), "code", entries)
        running = (self._run, self._stop, self.test_button)
        toolbar = wrap_layout(hbox(self.source.chooser, more, None, *running, *actions, gap=6))
        hint = ElidedLabel(_(LEAVING_HINT), "small")
        footer = hbox(hint, None, self._position, self.saving, self._build_view_tools(), gap=16)
        writing = wrap_layout(vbox(toolbar, self._arguments, self.source, footer, gap=4, stretch=2))
        work = make_splitter(
            "code.rows", _("Code and output"), writing, self.results, sizes=[640, 360], gap=8
        )
        work.setOrientation(Qt.Orientation.Vertical)
        side: QWidget = self.side
        if side_action is not None:
            side = wrap_layout(vbox(self.side, hbox(side_action, None), stretch=0))
        self._columns = make_splitter(
            "code.columns", _("Instructions and code"), side, work, sizes=[290, 710], gap=16
        )
        content = wrap_layout(vbox(self._columns, margins=(20, 10, 16, 10)))
        self.set_content(ContentWithNotices(content, *notices))

    def offer_tutor(self, course_id: int, assignment_id: int | None) -> None:
        """Offer Ask the tutor after an error or a failed test, under the rules of this assignment."""
        self._tutor_topic = course_id, assignment_id
        self.results.can_ask = True

    def _ask_tutor(self, question: ProgramQuestion) -> None:
        earlier = self.tutor
        if earlier is not None:  # The conversation outlives its page.
            earlier.close_page()
            self.remove_beside(earlier)
            earlier.deleteLater()
        course_id, assignment_id = self._tutor_topic
        route = Route("ask", course_id, item=(assignment_id, question))
        self.tutor = import_page("chat.side_chat", "SideChatPage")(self.context, route)
        self.show_beside(self.tutor, _("Tutor"))
        self.tutor.refresh()

    def on_changes(self, changes: ChangeSet) -> None:
        super().on_changes(changes)
        if self.tutor is not None:
            self.tutor.on_changes(changes)

    def close_page(self) -> None:
        """Stop the program, and close the conversation."""
        if self.tutor is not None:
            self.tutor.close_page()
        super().close_page()
        discard_spare()

    def _build_view_tools(self) -> QWidget:
        find = icon_button("search", "code.find", _("Find in this document (Ctrl+F)"), self.source.find_text)
        tools = (find, *self.source.zoom.create_controls("code", self))
        for tool in tools:
            tool.setFixedHeight(_FOOTER_HEIGHT_PX)
        return wrap_layout(hbox(*tools, gap=2))

    def show_beside(self, widget: QWidget, title: str) -> None:
        """Bring a widget to the front of the side column, in a tab of its own, and give it room."""
        if self.side.indexOf(widget) < 0:
            self.side.addTab(widget, title)
        self.side.setCurrentWidget(widget)
        self.side.show()
        side_width, work_width = self._columns.sizes()
        total = side_width + work_width
        wanted = max(side_width, round(total * WIDE_SIDE_SHARE))
        self._columns.setSizes([wanted, total - wanted])

    def remove_beside(self, widget: QWidget) -> None:
        """Undo `show_beside`. The column disappears with its last tab."""
        self.side.removeTab(self.side.indexOf(widget))
        self.side.setVisible(self.side.count() > 0)

    def _choose_program(self) -> str:
        """Return the file that Run runs, or "" if there is no program."""
        names = {self.source.name, *self.source.project.names}
        if self.source.program in names or not any(map(is_program, names)):
            return self.source.program
        return choose_script(names, self.results.suite.script)

    def _name_program(self) -> None:
        name = self._choose_program()
        shortened = self._run.fontMetrics().elidedText(name, Qt.TextElideMode.ElideLeft, _MAX_PROGRAM_NAME_PX)
        text = _("Run {name}") if name else _("Run")
        relabel(self._run, text.format(name=shortened.replace("&", "&&")), text.format(name=name))

    def _show_position(self) -> None:
        editor = self.source.editor
        if editor is None:
            self._position.clear()
        else:
            self._position.setText(_("Line {number}").format(number=editor.textCursor().blockNumber() + 1))

    def _show_arguments(self) -> None:
        self._arguments.show()
        self.results.arguments.setFocus()

    def _prepare_next_run(self) -> None:
        self.tasks.start(asyncio.to_thread(start_spare), key="spare")

    def _on_drawing_changed(self, has_drawing: bool) -> None:
        drawing = self.results.drawing
        if has_drawing:
            self.show_beside(drawing, _("Drawing"))
        elif self.side.indexOf(drawing) >= 0:
            self.remove_beside(drawing)

    def _on_running_changed(self, is_running: bool) -> None:
        focus = self.focusWidget()
        if focus is not None and (focus is self._stop or self.results.isAncestorOf(focus)):
            self.source.focus_editor()
        self._stop.setEnabled(is_running)
        if is_running and self.source.editor is not None:
            self.source.editor.clear_error()
        if not is_running:
            self._prepare_next_run()

    def _show_line(self, name: str, line: int) -> None:
        async def show() -> None:
            await self.source.show_file(name, keeps_program=True)
            if (editor := self.source.editor) is not None:
                editor.show_error_at(line)
                if not self.results.drawing.view.hasFocus():  # A player may still be pressing keys.
                    editor.setFocus()

        self.tasks.start(show(), key="file")

    async def _read_program(self) -> ProgramFiles:
        files = await self.source.project.read_all()
        if self.source.editor is not None:
            files.setdefault(self.source.name, self.source.editor.code.encode())  # It is still empty.
        check_program({name: len(data) for name, data in files.items()})
        self.source.reload()  # What runs is what the user sees.
        return files
