"""A read-only viewer for a script (a student's scanned test) and its annotations."""

from PySide6.QtWidgets import QWidget

from lms_desktop.client.paper.annotations import load_script_annotations
from lms_desktop.client.paper.documents import open_script
from lms_desktop.client.records import LoadedRecord
from lms_desktop.i18n import _
from lms_desktop.school.paper.scripts import Script
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.screen.page import Page
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.widgets.common import vbox


class ScriptView(QWidget):
    """Shows a script as one document, with a menu to save and print it. Call `clear` when the page closes.

    Args:
        area: Prefix for the object names of child widgets.
    """

    def __init__(self, page: Page, area: str) -> None:
        super().__init__()
        self._session = page.session
        self.file = FileView(area, page.tasks)
        self.annotated = AnnotatedView(self.file, page.tasks)
        actions = FileActions(page, page.context, page.tasks, holds_grades=True)
        exports = self.annotated.export_entries(actions)
        self.file.add_tool(
            actions.menu(area, lambda: self.file.export_name, self.file.data, _("File actions"), exports)
        )
        self.setLayout(vbox(self.annotated))

    async def show_script(self, record: LoadedRecord[Script], name: str) -> None:
        """Show a scanned script. If this version is already shown, reload only its annotations.

        Raises the same errors as `open_script`.

        Args:
            record: The script, which must have pages.
            name: The file name for saved copies, without an extension.
        """
        row = record.row
        shown = self.annotated.script
        if shown is None or shown.version != row.item:
            self.clear(_("Loading ..."))
            await self.annotated.show_script(await open_script(self._session, record), name)
        stored = await load_script_annotations(
            self._session, course=row.course, assignment=row.assignment, student=row.student
        )
        if self.annotated.script is not None:
            self.annotated.set_annotations(self.annotated.script.place(stored))
            self.annotated.list.setVisible(bool(self.annotated.annotations))

    def clear(self, message: str = "") -> None:
        """Unload the script, optionally showing a message in its place."""
        self.file.close_file(message)
        self.annotated.set_annotations(())
        self.annotated.list.hide()
