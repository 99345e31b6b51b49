"""The preview that pasted grades and grade files share."""

from collections.abc import Iterable, Mapping, Sequence

from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.grading.offline.grade_sheets import (
    ID_ROLE,
    NAME_ROLE,
    ListedStudent,
    describe_reading,
)
from lms_desktop.client.tables.sheet import Sheet
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import Banner, hbox, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.import_preview import ImportPreview
from lms_desktop.views.widgets.sheet_view import ColumnRole, SheetView

TABS_HEIGHT = 380  # pixels
SPREADSHEET_TAB = 1


class GradeSheetPreview(QWidget):
    """Has one tab for the changes, and one for correcting how the spreadsheet is read.

    The texts that change with a correction are below the tabs, so that no cell moves under the pointer.
    """

    def __init__(self, prefix: str, changes: ImportPreview) -> None:
        super().__init__()
        self.summary = Banner()
        self.source: SheetView[Sheet] = SheetView(prefix)
        self._reading = label("", "muted", wrap=True)
        self._tabs = named(QTabWidget(), f"{prefix}.tabs", _("Import preview"))
        named(self._tabs.tabBar(), f"{prefix}.tab_bar", _("Import preview"))
        for title, page in ((_("Changes"), changes), (_("Spreadsheet"), self.source)):
            self._tabs.addTab(wrap_layout(vbox(page, margins=(0, 10, 0, 0))), title)
        self._tabs.setFixedHeight(TABS_HEIGHT)
        self.setLayout(vbox(hbox(self.source.chooser, None), self._tabs, self.summary, self._reading, None))

    def set_sheets(
        self, sheets: Sequence[Sheet], roles: Sequence[ColumnRole], students: Iterable[ListedStudent]
    ) -> None:
        """Show the sheets. `roles` are those that a column can have besides identifying the students."""
        identifying = (
            ColumnRole(NAME_ROLE, _("Name"), can_join=True),
            ColumnRole(ID_ROLE, _("Username or ID")),
        )
        names = {row.student: f"{row.name} ({row.username})" for row in students}
        self.source.set_sheets(sheets, (*identifying, *roles), names)

    def show_reading(self, sheet: Sheet, matches: Mapping[int, str]) -> None:
        """Show a sheet's roles, and the student of each line. Open the cells if nothing could be matched."""
        roles = sheet.roles or {}
        self.source.show_reading(roles, matches)
        sentences = list(describe_reading(sheet))
        has_grades = any(columns for role, columns in roles.items() if role not in (NAME_ROLE, ID_ROLE))
        if not has_grades:
            sentences.insert(0, _("Choose the column that holds the grades."))
        if not (has_grades and matches):
            self._tabs.setCurrentIndex(SPREADSHEET_TAB)
        self._reading.setText(" ".join(sentences))

    def begin_saving(self) -> None:
        """Show the changes and end the corrections, which would compare with outdated grades from now on."""
        self._tabs.setCurrentIndex(0)
        self.source.setEnabled(False)
        self.source.chooser.setEnabled(False)
