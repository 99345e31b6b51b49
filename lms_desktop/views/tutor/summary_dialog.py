"""The dialog in which a student chooses the material that the tutor summarises."""

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.sources import Source
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table


class SummaryDialog(Dialog):
    """Lists at least one material, and passes the selected one to `on_choose`."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        materials: Sequence[Source],
        on_choose: Callable[[Source], None],
    ) -> None:
        super().__init__(
            parent, "summary", _("Choose a material"), _("&Summarise"), context.messages, width=640
        )
        self._on_choose = on_choose
        self.table: Table[Source] = Table(
            "summary.materials",
            _("Materials"),
            [
                Column(_("Title"), lambda source: source.title, strong=True),
                Column(_("Details"), lambda source: source.name, muted=True),
            ],
            identity=lambda source: source,
        )
        self.table.set_rows(materials)
        self.table.fit_to_rows(9)
        self.table.row_selected.connect(lambda source: self.submit_button.setEnabled(source is not None))
        self.table.row_activated.connect(lambda _: self.submit())
        self.add(self.table)
        self.table.select(materials[0])
        self.accepted.connect(self._choose_selected)

    def _choose_selected(self) -> None:
        source = self.table.selected_row()
        if source is not None:
            self._on_choose(source)
