"""The place for a page's banners that come and go while it is shown."""

from __future__ import annotations

from PySide6.QtCore import QEvent, QObject, Qt
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.views.widgets.common import FramelessScrollArea, HeightForWidthWidget, LayoutItem, vbox

MAX_NOTICE_SHARE = 0.4  # of the height


class ContentWithNotices(QWidget):
    """Keeps `notices` in view below `content`, whose top stays in place. List the most serious first.

    They take no space while all are hidden, and scroll if they need more than `MAX_NOTICE_SHARE`.
    """

    def __init__(self, content: QWidget, *notices: LayoutItem) -> None:
        super().__init__()
        self._notices = vbox(*notices, margins=(24, 8, 24, 8))
        inner = HeightForWidthWidget()
        inner.setLayout(self._notices)
        self._area = FramelessScrollArea(inner)
        self._area.setWidgetResizable(True)
        self._area.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self._area.setFixedHeight(0)
        self.setLayout(vbox(content, self._area, gap=0, stretch=0))
        inner.installEventFilter(self)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Resize when a notice appears, changes or disappears."""
        if event.type() == QEvent.Type.LayoutRequest:
            self._fit()
        return False

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._fit()

    def _fit(self) -> None:
        needed = self._needed_height()
        limit = round(MAX_NOTICE_SHARE * self.height())
        policies = Qt.ScrollBarPolicy
        # A scroll bar's width could add a line and so make itself necessary.
        self._area.setVerticalScrollBarPolicy(
            policies.ScrollBarAsNeeded if needed > limit else policies.ScrollBarAlwaysOff
        )
        self._area.setFixedHeight(min(needed, limit))

    def _needed_height(self) -> int:
        if self._notices.isEmpty():
            return 0
        if self._notices.hasHeightForWidth():
            return self._notices.totalHeightForWidth(self.width())
        return self._notices.totalSizeHint().height()
