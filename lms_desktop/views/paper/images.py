"""Downloads and decodes scanned pages as they come into view."""

from collections import OrderedDict, deque

from PySide6.QtCore import QObject, QRect, QRectF, Qt, Signal
from PySide6.QtGui import QImage, QPainter
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.files.blobs import year_archive_notice
from lms_desktop.client.records import read_blob
from lms_desktop.client.session import Session
from lms_desktop.documents.preview.embeds import render_scan
from lms_desktop.school.records import RecordBlob
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.views.widgets.tasks import LatestTask


class ScanImages(QObject):
    """An LRU cache of decoded JPEGs. It loads one at a time, the most recently requested first.

    Args:
        max_side: Larger images are reduced to this many pixels.
        capacity: How many images it keeps, and how many requests. It must exceed the number on screen.

    Attributes:
        archive_notice: Names the year archive if the latest image that failed is in one, and is otherwise "".
    """

    loaded = Signal()

    def __init__(self, owner: QWidget, session: Session, *, max_side: int, capacity: int) -> None:
        super().__init__(owner)
        self._session = session
        self._max_side = max_side
        self._capacity = capacity
        self._images: OrderedDict[RecordBlob, QImage] = OrderedDict()
        self._requests: deque[RecordBlob] = deque(maxlen=capacity)
        self.archive_notice = ""
        self._loader = LatestTask(owner)

    def request(self, blob: RecordBlob) -> QImage | None:
        """Return a cached image, or start loading it and return None.

        If the image could not be loaded, the result is a null `QImage`.
        """
        if blob in self._images:
            self._images.move_to_end(blob)
            return self._images[blob]
        if blob in self._requests:
            self._requests.remove(blob)
        self._requests.append(blob)
        if not self._loader.is_running:
            self._loader.start(self._load_requests())
        return None

    def retry(self) -> None:
        """Forget which images were unavailable."""
        for blob in [blob for blob, image in self._images.items() if image.isNull()]:
            del self._images[blob]

    def stop(self) -> None:
        """Stop loading, before the page closes."""
        self._loader.stop()

    async def _load_requests(self) -> None:
        while self._requests:
            blob = self._requests.pop()
            if blob in self._images:  # It was requested again while it was loading.
                continue
            self._images[blob] = await self._load(blob)
            if len(self._images) > self._capacity:
                self._images.popitem(last=False)
            self.loaded.emit()

    async def _load(self, blob: RecordBlob) -> QImage:
        try:
            scan = await render_scan(await read_blob(self._session, blob), self._max_side)
        except (ClientError, ResourceLimitError) as error:
            self.archive_notice = year_archive_notice(error)
            return QImage()
        if scan is None or len(scan.pixels) != 4 * scan.width * scan.height:
            return QImage()
        image = QImage(scan.pixels, scan.width, scan.height, 4 * scan.width, QImage.Format.Format_RGB32)
        return image.convertToFormat(QImage.Format.Format_RGB888)


def paint_scan(painter: QPainter, box: QRect, image: QImage, quarter_turns: int) -> QRect:
    """Paint an image as large as fits in the middle of `box`, turned clockwise, and return where it is."""
    is_sideways = quarter_turns % 2 == 1
    size = image.size().transposed() if is_sideways else image.size()
    shown = QRect(box.topLeft(), size.scaled(box.size(), Qt.AspectRatioMode.KeepAspectRatio))
    shown.moveCenter(box.center())
    upright = shown.size().transposed() if is_sideways else shown.size()
    ratio = painter.device().devicePixelRatioF()
    # The painter's own bilinear scaling would drop thin pen strokes.
    scaled = image.scaled(upright * ratio, mode=Qt.TransformationMode.SmoothTransformation)
    painter.save()
    painter.translate(QRectF(shown).center())
    painter.rotate(90 * quarter_turns)
    target = QRectF(-upright.width() / 2, -upright.height() / 2, upright.width(), upright.height())
    painter.drawImage(target, scaled)
    painter.restore()
    return shown
