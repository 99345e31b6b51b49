"""The preview that pasted grades and grade files share."""

from collections.abc import Iterable, Mapping, Sequence

from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.grading.offline.column_scales import POSSIBLE_ROLE, ColumnScale
from lms_desktop.client.grading.offline.grade_sheets import (
    ID_ROLE,
    NAME_ROLE,
    ListedStudent,
    describe_reading,
)
from lms_desktop.client.tables.sheet import Sheet
from lms_desktop.i18n import _
from lms_desktop.views.grading.scale_fields import ScaleFields
from lms_desktop.views.widgets.common import Banner, hbox, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.import_preview import ImportPreview
from lms_desktop.views.widgets.sheet_view import ColumnRole, SheetView

TABS_HEIGHT = 340  # pixels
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
        self._scales = ScaleFields(prefix)
        self._scales.edited.connect(self.source.set_out_of)
        choices = hbox(self.source.chooser, self._scales, stretch=1)
        self.setLayout(vbox(choices, self._tabs, self.summary, self._reading, None))

    def set_sheets(
        self, sheets: Sequence[Sheet], roles: Sequence[ColumnRole], students: Iterable[ListedStudent]
    ) -> None:
        """Show the sheets. `roles` are those that a column can have besides identifying the students."""
        identifying = (
            ColumnRole(NAME_ROLE, _("Name"), can_join=True),
            ColumnRole(ID_ROLE, _("Username or ID")),
        )
        maximums = ColumnRole(POSSIBLE_ROLE, _("Out of"))
        names = {row.student: f"{row.name} ({row.username})" for row in students}
        self.source.set_sheets(sheets, (*identifying, *roles, maximums), names)

    def show_reading(self, sheet: Sheet, matches: Mapping[int, str], scales: Sequence[ColumnScale]) -> None:
        """Show a sheet's roles and scales, and each line's student. Open the cells if they need a choice."""
        self.source.show_reading(sheet.roles or {}, matches)
        self._scales.show_scales(scales, dict(self.source.sheet.out_of))
        if not (scales and matches):
            self._tabs.setCurrentIndex(SPREADSHEET_TAB)
        self._reading.setText(" ".join(describe_reading(sheet)))

    def begin_saving(self) -> None:
        """Show the changes and end the corrections, which would compare with outdated grades from now on."""
        self._tabs.setCurrentIndex(0)
        self.source.setEnabled(False)
        self.source.chooser.setEnabled(False)
        self._scales.setEnabled(False)


def list_questions(scales: Sequence[ColumnScale]) -> list[str]:
    """Return what the user has to say before all the marks can be imported."""
    if not scales:
        return [_("Choose the column that holds the grades.")]
    return [scale.question for scale in scales if scale.is_missing]


def describe_replaced(points: str) -> str:
    return _("Replaces {points}.").format(points=points) if points else ""
