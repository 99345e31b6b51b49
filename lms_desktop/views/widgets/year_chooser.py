"""A drop-down of school years."""

from collections.abc import Sequence

from lms_desktop.i18n import _
from lms_desktop.school.years import SchoolYear
from lms_desktop.views.widgets.common import set_visible
from lms_desktop.views.widgets.fields import DropDown


class YearChooser(DropDown):
    """Selects a school year. It is hidden unless there are at least two."""

    def __init__(self, object_name: str) -> None:
        super().__init__(object_name, _("School year"))
        self.setSizeAdjustPolicy(DropDown.SizeAdjustPolicy.AdjustToContents)
        self.hide()

    def set_years(self, years: Sequence[SchoolYear], selected_id: int) -> None:
        """List the years and select one, or else the last. Emits no signals."""
        self.blockSignals(True)
        self.clear()
        for year in years:
            self.addItem(year.label, year.id)
        ids = [year.id for year in years]
        self.setCurrentIndex(ids.index(selected_id) if selected_id in ids else len(ids) - 1)
        self.blockSignals(False)
        set_visible(self, len(years) > 1)

    def year_id(self) -> int:
        """Return the ID of the selected year, or 0 if there are none."""
        return int(self.currentData() or 0)
