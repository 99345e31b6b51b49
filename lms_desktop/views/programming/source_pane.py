"""The part of the code page that chooses, edits, creates and deletes a project's files."""

from collections.abc import Collection

from PySide6.QtCore import QSignalBlocker, Signal
from PySide6.QtWidgets import QStackedWidget, QWidget

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.errors import ClientError, InvalidFileError, InvalidInputError
from lms_desktop.client.programming.projects import CodeProject
from lms_desktop.client.workspaces.buffers import describe_size_limit
from lms_desktop.i18n import _
from lms_desktop.views.programming.code_editor import CodeEditor
from lms_desktop.views.screen.page import Page
from lms_desktop.views.viewer.file_actions import show_folder
from lms_desktop.views.viewer.find_bar import TextFindBar
from lms_desktop.views.viewer.font_zoom import FontZoom
from lms_desktop.views.widgets.common import EmptyState, button, vbox
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.notifications import ToastAction

MAX_NAME_CHARS = 100


class SourcePane(QWidget):
    """Shows one file at a time. Each keeps its own undo history. The page lays out `chooser`.

    Emits `edited` after typing, `shown` after loading a file, and `moved` when the file or the caret's
    position has changed.

    Attributes:
        name: The file that is shown. It need not exist before the student types in it.
        program: The last program that she chose to see, which Run runs, or "".
    """

    edited = Signal()
    shown = Signal()
    moved = Signal()

    def __init__(self, page: Page) -> None:
        super().__init__()
        self.name = ""
        self.program = ""
        self.project: CodeProject
        self._page = page
        self._editors: dict[str, CodeEditor] = {}
        self._find_bars: dict[str, TextFindBar] = {}
        self.zoom = FontZoom()
        self.chooser = DropDown("code.file", _("File"))
        self.chooser.elide_to(8)
        self.chooser.textActivated.connect(lambda name: page.tasks.start(self.show_file(name), key="file"))
        self._open_folder = button(_("Open folder"), "code.folder", on_click=self._show_folder)
        self._refusal = EmptyState("file", "", " ", self._open_folder)
        self._stack = QStackedWidget()
        self._stack.addWidget(self._refusal)
        self._column = vbox(self._stack, gap=4, stretch=0)
        self.setLayout(self._column)

    @property
    def editor(self) -> CodeEditor | None:
        """The editor of the file that is shown, unless that cannot be edited."""
        widget = self._stack.currentWidget()
        return widget if isinstance(widget, CodeEditor) else None

    def focus_editor(self) -> None:
        """Let the student go on typing."""
        (self.editor or self.chooser).setFocus()

    def find_text(self) -> None:
        """Open the search bar of the file that is shown."""
        if self.editor is not None:
            self._find_bars[self.name].open_bar()

    async def show_file(self, name: str, *, keeps_program: bool = False) -> None:
        """Show a file as it is on disk now, or as the student has just changed it here.

        Args:
            keeps_program: The app has chosen the file, for example because an error is in it.
        """
        content = await self._load(name)
        if is_program(name) and not keeps_program:
            self.program = name
        self._show(name, content)

    async def follow_run(self, deleted: Collection[str]) -> None:
        """Show what a run has done to the files. If it has deleted this one, go back to the program."""
        others = sorted(self.project.names.difference(deleted), key=lambda name: name != self.program)
        await self.show_file(others[0] if self.name in deleted and others else self.name, keeps_program=True)
        for name in set(deleted) - {self.name}:
            self._drop_editor(name)

    def reload(self) -> None:
        """Show what other programs have changed."""

        async def reload(name: str) -> None:
            content = await self._load(name)
            if name == self.name:
                self._show(name, content)

        self._page.tasks.start(reload(self.name), key="reload")

    def _show_folder(self) -> None:
        if self.project.folder is not None:
            show_folder(self.project.folder)

    async def _load(self, name: str) -> str | ClientError:
        try:
            return await self.project.load(name)
        except (InvalidInputError, InvalidFileError) as error:
            return error

    def _show(self, name: str, content: str | ClientError) -> None:
        if isinstance(content, ClientError):
            self._refusal.set_heading("file", content.message)
            self._refusal.message.setText(content.hint)
            self._open_folder.setVisible(self.project.folder is not None)
            self._stack.setCurrentWidget(self._refusal)
        else:
            if name not in self._editors:
                self._add_editor(name, content)
            self._editors[name].show_text(content)
            self._stack.setCurrentWidget(self._editors[name])
        if name != self.name:
            self._hand_over_search(name)
        self.name = name
        self._list_files()
        self.shown.emit()
        self.moved.emit()

    def _hand_over_search(self, name: str) -> None:
        """Close the search in the file that was shown, and keep its words for the next one."""
        if (old := self._find_bars.get(self.name)) is None:
            return
        old.hide()
        if (new := self._find_bars.get(name)) is not None:
            with QSignalBlocker(new.field):
                new.field.setText(old.field.text())

    def _add_editor(self, name: str, text: str) -> None:
        def on_edited(text: str) -> None:
            self.project.edit(name, text)
            self.edited.emit()

        editor = CodeEditor(name, text)
        editor.edited.connect(on_edited)
        editor.cursorPositionChanged.connect(self.moved)
        editor.refused.connect(self._report_refusal)
        self._editors[name] = editor
        self._stack.addWidget(editor)
        self.zoom.add_view(editor)
        self._find_bars[name] = TextFindBar("code", editor)
        self._column.insertWidget(0, self._find_bars[name])

    def _report_refusal(self) -> None:
        self._page.messages.warning(_("That would make the file too large."), hint=describe_size_limit())

    def _list_files(self) -> None:
        names = sorted({self.name, *self.project.names})
        with QSignalBlocker(self.chooser):
            if names != [self.chooser.itemText(index) for index in range(self.chooser.count())]:
                self.chooser.clear()
                self.chooser.addItems(names)
        self.chooser.setCurrentIndex(names.index(self.name))

    def ask_for_new_file(self) -> None:
        """Ask for a name, and then create and show that file."""

        async def create() -> None:
            name = field.text().strip()
            name += ".py" if name and "." not in name else ""
            await self.project.create(name)
            self._drop_editor(name)
            await self.show_file(name)

        dialog = Dialog(self, "new_file", _("New file"), _("&Create"), self._page.messages)
        field = line_edit("new_file.name", _("Name"), "", MAX_NAME_CHARS)
        dialog.add(form_field(_("&Name"), field))
        dialog.on_submit = create
        dialog.accepted.connect(self.focus_editor)
        dialog.open()

    async def delete_file(self) -> None:
        """Delete the file that is shown, offer to undo that, and show another."""
        name = self.name
        project = self.project
        context = self._page.context
        others = sorted(project.names - {name})
        if not others:
            raise InvalidInputError(_("You cannot delete your only file."))
        data = await project.delete(name)
        await self.show_file(others[0], keeps_program=name != self.program)
        self._drop_editor(name)
        undo = ToastAction(_("Undo"), lambda: context.run_in_background(project.add_if_missing(name, data)))
        context.messages.info(_("Deleted {name}").format(name=name), action=undo)

    def _drop_editor(self, name: str) -> None:
        if (editor := self._editors.pop(name, None)) is not None:
            self._stack.removeWidget(editor)
            editor.deleteLater()
            self._find_bars.pop(name).deleteLater()
