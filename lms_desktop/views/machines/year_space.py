"""The tab of the Computers page that shows the space left, and the space that each school year takes."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.formatting import format_size
from lms_desktop.client.machines.lab_health import assess_year_archives
from lms_desktop.client.machines.machines import load_free_space
from lms_desktop.client.machines.year_space import YearSpace, format_space_forecast, load_year_space
from lms_desktop.client.session import Role
from lms_desktop.i18n import _
from lms_desktop.protocol.local import MachineInfo
from lms_desktop.school.year_archives import list_unverified_archives
from lms_desktop.school.years import utc_day
from lms_desktop.views.machines.year_archives import ArchiveYearDialog, AttachYearDialog
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, MenuEntry, label, vbox
from lms_desktop.views.widgets.row_menu import RowMenu, menu_column
from lms_desktop.views.widgets.tables import Column, Table


class YearSpacePanel(QWidget):
    """Shows the space of storage nodes and years. The page places the two banners among its notices."""

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self._context = context
        is_administrator = context.session.person.role == Role.ADMINISTRATOR
        self.forecast = Banner("", "warning")
        self.unverified = Banner("", "warning")
        self._free_space = label("", "muted", wrap=True)
        self.table: Table[YearSpace] = Table(
            "machines.years",
            _("Files by school year"),
            [
                Column(_("School year"), lambda row: row.year.label, strong=True),
                Column(
                    _("On each storage computer"),
                    lambda row: format_size(row.stored_bytes),
                    200,
                    right=True,
                    key=lambda row: row.stored_bytes,
                ),
                Column(
                    _("Only in the year archive"),
                    lambda row: format_size(row.freed_bytes) if row.freed_bytes else "",
                    200,
                    right=True,
                    key=lambda row: row.freed_bytes,
                ),
                *([menu_column()] if is_administrator else []),
            ],
            identity=lambda row: row.year.id,
        )
        if is_administrator:
            RowMenu(self.table, "machines.years", self._list_actions)
        self.table.hide()
        self._no_years = label(_("Files are counted by year once the school has terms."), "muted", wrap=True)
        self._no_years.hide()
        self.setLayout(vbox(self.table, self._no_years, self._free_space, gap=12))

    async def load(self, machines: Sequence[MachineInfo]) -> None:
        """Measure the space. This takes seconds in a large school, or while a storage node is off."""
        session = self._context.session
        years = await load_year_space(session)
        self.table.set_rows(years)
        self.table.fit_to_rows(10)
        self.table.setVisible(bool(years))
        self._no_years.setVisible(not years)
        overdue = await session.query(list_unverified_archives, await session.now_ms())
        finding = assess_year_archives([row.name for row in overdue])
        self.unverified.set_message(f"{finding.what} {finding.fix}" if overdue else "", "warning")
        by_machine = await load_free_space(session)
        free = [(row.name, by_machine[row.machine]) for row in machines if row.machine in by_machine]
        sizes = ", ".join(f"{name} ({format_size(size)})" for name, size in free)
        self._free_space.setText(_("Space left for files: {sizes}").format(sizes=sizes) if sizes else "")
        today = utc_day(await session.now_ms())
        self.forecast.set_message(format_space_forecast(years, free, today), "warning")

    def _list_actions(self, row: YearSpace) -> list[MenuEntry]:
        def archive() -> None:
            ArchiveYearDialog(self, self._context, row.year).open()

        def attach() -> None:
            AttachYearDialog(self, self._context, row.year).open()

        # Both are always offered. The first explains that a year must be finished, and a disaster recovery
        # can lose the record that a year has an archive.
        return [
            ("archive", "download", _("&Archive files ..."), archive),
            ("attach", "upload", _("A&ttach year archive ..."), attach),
        ]
