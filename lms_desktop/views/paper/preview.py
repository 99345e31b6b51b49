"""Shows one scanned page, large enough to read handwriting."""

from PySide6.QtCore import Qt
from PySide6.QtGui import QImage, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QScrollArea, QWidget

from lms_desktop.i18n import _
from lms_desktop.views.paper.images import ScanImages, paint_scan
from lms_desktop.views.paper.page_groups import PageTile
from lms_desktop.views.widgets.common import ElidedLabel, named, vbox

MIN_WIDTH = 160  # pixels
READABLE_WIDTH = 600  # pixels; a wider page in a low window would only show less of itself


class _ScanCanvas(QWidget):
    def __init__(self) -> None:
        super().__init__()
        self.image = QImage()
        self.quarter_turns = 0

    def fit_to(self, width: int, height: int | None) -> None:
        size = self.image.size().transposed() if self.quarter_turns % 2 else self.image.size()
        if height is not None:
            width = min(width, height * size.width() // max(size.height(), 1))
        self.resize(width, width * size.height() // max(size.width(), 1))
        self.update()

    def paintEvent(self, event: QPaintEvent) -> None:
        if not self.image.isNull():
            with QPainter(self) as painter:
                paint_scan(painter, self.rect(), self.image, self.quarter_turns)


class ScanPreview(QWidget):
    """A caption above a page that fills the width. The thumbnail is shown until the page has loaded."""

    def __init__(self, object_name: str, images: ScanImages, thumbnails: ScanImages) -> None:
        super().__init__()
        self.tile: PageTile | None = None
        self._is_whole = False
        self._images = images
        self._thumbnails = thumbnails
        self._caption = ElidedLabel("", "strong")
        self._status = ElidedLabel("", "small")
        self.canvas = _ScanCanvas()
        self._area = named(QScrollArea(), object_name, _("Scanned page"))
        self._area.setWidget(self.canvas)
        self._area.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOn)
        self._area.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setMinimumWidth(MIN_WIDTH)
        self.setLayout(vbox(self._caption, self._status, self._area, gap=2, stretch=2))
        images.loaded.connect(self._update_image)
        thumbnails.loaded.connect(self._on_thumbnail_loaded)

    def show_page(self, tile: PageTile | None, caption: str = "", *, is_whole: bool = False) -> None:
        """Show a page from its top, where the name usually is, or all of it. None shows only the caption."""
        self._is_whole = is_whole
        if tile is None or self.tile is None or tile.id != self.tile.id:
            self._area.verticalScrollBar().setValue(0)
        self.tile = tile
        self._caption.set_full_text(caption)
        self._area.setAccessibleDescription(caption)
        self._update_image()

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._fit()

    def _on_thumbnail_loaded(self) -> None:
        if self.canvas.image.isNull():
            self._update_image()

    def _update_image(self) -> None:
        tile = self.tile
        image = QImage() if tile is None else self._images.request(tile.image)
        if tile is None:
            self._status.set_full_text("")
        elif image is None:
            self._status.set_full_text(_("Loading ..."))
            image = tile.request_thumbnail(self._thumbnails)
        elif image.isNull():
            failure = _("This page could not be loaded. Press F5 to try again.")
            self._status.set_full_text(self._images.archive_notice or failure)
        else:
            self._status.set_full_text(tile.source)
        self.canvas.image = QImage() if image is None else image
        self.canvas.quarter_turns = tile.quarter_turns if tile else 0
        self._fit()

    def _fit(self) -> None:
        room = self.width() - self._area.verticalScrollBar().sizeHint().width()
        height = self._area.maximumViewportSize().height() if self._is_whole else None
        self.canvas.fit_to(min(room, max(READABLE_WIDTH, self.height())), height)
