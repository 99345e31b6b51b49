"""Shows staff whether the tutor has indexed each material."""

from contextlib import suppress

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QLabel, QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.tutor.tutor import get_index_status
from lms_desktop.i18n import N_, _
from lms_desktop.protocol.tutor import DocumentStatus, IndexState
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import label, pill, restyle

_LABELS = {
    IndexState.PENDING: (N_("Tutor: waiting"), ""),
    IndexState.INDEXED: (N_("Tutor: indexed"), "success"),
    IndexState.PARTIAL: (N_("Tutor: partly indexed"), "warning"),
    IndexState.SKIPPED: (N_("Tutor: not indexed"), "warning"),
}


class IndexStatusLabels:
    """Creates a badge and an explanation for each material, and polls while a visible one is pending."""

    def __init__(self, tab: QWidget, page: Page, course: int) -> None:
        self._tab = tab
        self._page = page
        self._course = course
        self._labels: dict[int, tuple[QLabel, QLabel]] = {}
        self._statuses: dict[int, DocumentStatus] = {}
        self._timer = QTimer(tab, singleShot=True, interval=page.context.intervals.index_poll_ms)
        self._timer.timeout.connect(self.refresh)

    def clear(self) -> None:
        """Forget the labels, before their rows are deleted."""
        self._labels = {}

    def create(self, material: int) -> tuple[QLabel, QLabel]:
        """Return a material's badge and explanation. Call `refresh` once they are in a layout."""
        badge, note = self._labels[material] = pill(), label("", "small", wrap=True)
        badge.setObjectName(f"course.index_state.{material}")
        note.setObjectName(f"course.index_note.{material}")
        note.setContentsMargins(46, 0, 12, 8)  # aligned with the row's title
        return badge, note

    def refresh(self) -> None:
        """Show the last known statuses and request the current ones."""
        self._update_labels()
        if self._labels and self._tab.isVisible():
            self._page.tasks.start(self._load(), key="index_status")

    async def _load(self) -> None:
        with suppress(ClientError):  # the window already reports an unreachable node
            statuses = await get_index_status(self._page.session, course=self._course)
            self._statuses = {status.document: status for status in statuses}
        self._update_labels()
        if any(self._status(material).state is IndexState.PENDING for material in self._labels):
            self._timer.start()

    def _status(self, material: int) -> DocumentStatus:
        return self._statuses.get(material) or DocumentStatus(material, IndexState.PENDING, "")

    def _update_labels(self) -> None:
        for material, (badge, note) in self._labels.items():
            status = self._status(material)
            text, tone = _LABELS[status.state]
            badge.setText(_(text))
            restyle(badge, tone=tone)
            note.setText(str(status.note))
            note.setVisible(bool(status.note))
