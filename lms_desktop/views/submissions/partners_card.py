"""The "Worked with" card of a student's assignment page."""

from functools import partial

from PySide6.QtCore import Qt
from PySide6.QtGui import QKeyEvent, QWheelEvent

from lms_desktop.client.submissions.form_labels import CHOOSE_PARTNER, PARTNER_PENDING, PARTNERS_HEADING
from lms_desktop.client.submissions.labels import open_version_label
from lms_desktop.client.submissions.partners import OwnPartners, name_partner
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import (
    Card,
    button,
    clear_layout,
    hbox,
    label,
    set_visible,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import DropDown


class _ClassmateChooser(DropDown):
    """Is activated only from its open list, so that scrolling or an arrow key cannot name a partner."""

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if event.key() in (Qt.Key.Key_Space, Qt.Key.Key_Up, Qt.Key.Key_Down, Qt.Key.Key_F4):
            self.showPopup()
        else:
            event.ignore()

    def wheelEvent(self, event: QWheelEvent) -> None:
        event.ignore()


class PartnersCard(Card):
    """Lists the student's partners, and lets them name a classmate. It is hidden if neither applies."""

    def __init__(self, page: Page, assignment: int) -> None:
        super().__init__(label(_(PARTNERS_HEADING), "section"), gap=8)
        self._page = page
        self._assignment = assignment
        self._shown = OwnPartners()
        self._classmate = _ClassmateChooser("partners.classmate", _("Classmate"))
        self._classmate.addItem(_(CHOOSE_PARTNER))
        self._classmate.elide_to(16)
        self._classmate.activated.connect(self._add)
        self._lines = vbox(gap=4)
        self.body.addWidget(self._classmate)
        self.body.addLayout(self._lines)
        self.hide()

    def show_partners(self, partners: OwnPartners) -> None:
        """Update the card. If nothing has changed, its controls keep the focus."""
        if partners == self._shown:
            return
        self._shown = partners
        self._classmate.replace_items(partners.choices)
        clear_layout(self._lines)
        for line in partners.lines:
            row = hbox(label(line.text, wrap=True), stretch=0)
            if line.removable is not None:
                remove = partial(self._start, line.removable, is_named=False)
                row.addWidget(button(_("Remove"), "partners.remove", kind="link", on_click=remove))
            self._lines.addWidget(wrap_layout(row))
        for version in partners.versions[1:]:  # The page shows the first.
            route = Route("version", version.submission, version.title, version)
            open_version = partial(self._page.context.navigate, route)
            text = open_version_label(version.content.number)
            link = button(text, f"partners.version.{version.content.number}", on_click=open_version)
            self._lines.addWidget(wrap_layout(hbox(link, None)))
        set_visible(self._classmate, bool(partners.choices))
        set_visible(self, bool(partners.lines or partners.choices))

    def _add(self, index: int) -> None:
        student = self._classmate.itemData(index)
        self._classmate.setCurrentIndex(0)  # A name that stayed in the box would look saved.
        if student is not None:
            self._start(student, is_named=True)

    def _start(self, student: int, *, is_named: bool) -> None:
        self._page.tasks.start(self._save(student, is_named=is_named))

    async def _save(self, student: int, *, is_named: bool) -> None:
        page = self._page
        sent = await name_partner(
            page.session, assignment=self._assignment, student=student, is_named=is_named
        )
        if sent.is_pending:
            page.messages.info(_(PARTNER_PENDING))
