"""The files that a student is about to submit, with a thumbnail of each photo and PDF."""

import asyncio
import math
from collections.abc import Callable, Sequence
from typing import Any

from PySide6.QtCore import QRect, QSize, Qt, Signal
from PySide6.QtGui import QColor, QIcon, QImage, QPainter, QPixmap, QResizeEvent
from PySide6.QtWidgets import QListView, QStyle, QStyleOptionViewItem, QWidget

from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.formatting import format_size
from lms_desktop.documents.preview.embeds import render_thumbnail
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.views.widgets.common import named, restyle
from lms_desktop.views.widgets.direction import BidiDelegate
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.tables import Column, Index, RowsModel
from lms_desktop.views.widgets.tasks import LatestTask
from lms_desktop.views.widgets.theme import theme

THUMBNAIL_SIDE = 96  # pixels
ROW_ICON_SIDE = 18
PLACEHOLDER_ICON_SIDE = 36
FRAME_ROOM = 8  # the list's border and padding, on both sides together
MAX_ROWS_SHOWN = 5
MAX_TILE_LINES = 2
MIN_TILE_WIDTH = THUMBNAIL_SIDE + 6
MAX_FILE_BYTES = 50_000_000  # A larger file is not read into memory just for its thumbnail.
MAX_THUMBNAILS = 200


def has_thumbnail(entry: CheckedFile) -> bool:
    """Return whether a file is a photo or a PDF that is small enough to get a thumbnail."""
    is_picture = file_type(entry.file.name) in (FileType.IMAGE, FileType.PDF)
    return is_picture and entry.file.size <= MAX_FILE_BYTES


def _describe(entry: CheckedFile) -> str:
    return f"{entry.file.name}  ·  {format_size(entry.file.size)}"


class _FilesModel(RowsModel[CheckedFile]):
    def __init__(self, parent: QWidget, get_icon: Callable[[CheckedFile], QIcon]) -> None:
        column: Column[CheckedFile] = Column("", _describe, tip=_describe)
        super().__init__([column], parent, identity=lambda entry: entry.file.name)
        self._get_icon = get_icon
        self.is_tiled = False

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        if index.isValid() and role == Qt.ItemDataRole.DecorationRole:
            return self._get_icon(self.row_at(index.row()))
        if self.is_tiled and index.isValid() and role == Qt.ItemDataRole.DisplayRole:
            return self.row_at(index.row()).file.name
        if self.is_tiled and role == Qt.ItemDataRole.TextAlignmentRole:
            return int(Qt.AlignmentFlag.AlignCenter)
        return super().data(index, role)


class _FileDelegate(BidiDelegate):
    """Tells which files are in view. The model cannot, because Qt also asks it about those it measures."""

    painted = Signal(int)

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        super().paint(painter, option, index)
        self.painted.emit(index.row())


class FileThumbnails(QListView):
    """Shows files as tiles if any of them has a thumbnail, and otherwise as rows.

    Thumbnails are rendered one at a time, in a subprocess, as they come into view. A file that cannot be
    rendered keeps its icon.
    """

    selection_changed = Signal()

    def __init__(self) -> None:
        super().__init__()
        named(self, "submission.files", _("Files to submit"))
        self.rows = _FilesModel(self, self._get_icon)
        self.thumbnails: dict[bytes, QImage] = {}
        """By the file's SHA-256. The image is null if rendering failed."""
        self._requests: dict[bytes, CheckedFile] = {}
        self._loader = LatestTask(self)
        self.setModel(self.rows)
        delegate = _FileDelegate(self)
        delegate.painted.connect(self._request_thumbnail)
        self.setItemDelegate(delegate)
        self.setUniformItemSizes(True)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setVerticalScrollMode(QListView.ScrollMode.ScrollPerPixel)
        self.selectionModel().selectionChanged.connect(lambda *_: self.selection_changed.emit())

    def show_files(self, files: Sequence[CheckedFile]) -> None:
        """Replace the files, keeping the selection and the thumbnails of those that remain."""
        selected = self.selected_file()
        digests = {entry.file.sha256 for entry in files}
        self.thumbnails = {key: image for key, image in self.thumbnails.items() if key in digests}
        self._requests.clear()
        is_tiled = self.rows.is_tiled = any(map(has_thumbnail, files))
        self.rows.set_rows(files)
        self.setViewMode(QListView.ViewMode.IconMode if is_tiled else QListView.ViewMode.ListMode)
        self.setMovement(QListView.Movement.Static)
        self.setResizeMode(QListView.ResizeMode.Adjust)
        side = THUMBNAIL_SIDE if is_tiled else ROW_ICON_SIDE
        self.setIconSize(QSize(side, side))
        self.setTextElideMode(Qt.TextElideMode.ElideMiddle if is_tiled else Qt.TextElideMode.ElideLeft)
        restyle(self, role="tiles" if is_tiled else "")
        self._fit_files()
        if selected is not None:
            self.select(selected.file.name)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._fit_files()

    def _fit_files(self) -> None:
        """Spread the tiles over the width, and make the list as high as its first few lines."""
        count = self.rows.rowCount()
        if self.rows.is_tiled:
            # Qt keeps room for the scroll bar when it wraps, even while the bar is hidden.
            scroll_bar = self.style().pixelMetric(QStyle.PixelMetric.PM_ScrollBarExtent, None, self)
            width = self.width() - scroll_bar - FRAME_ROOM
            per_line = max(1, width // MIN_TILE_WIDTH)
            tile = QSize(width // per_line, THUMBNAIL_SIDE + self.fontMetrics().height() + 16)
            self.setGridSize(tile)
            height = tile.height() * min(math.ceil(count / per_line), MAX_TILE_LINES)
        else:
            self.setGridSize(QSize())
            height = self.sizeHintForRow(0) * min(count, MAX_ROWS_SHOWN)
        self.setFixedHeight(height + FRAME_ROOM)

    def select(self, name: str) -> None:
        """Select the file with this name, if there is one."""
        names = [entry.file.name for entry in self.rows.rows]
        if name in names:
            self.setCurrentIndex(self.rows.index(names.index(name), 0))

    def selected_file(self) -> CheckedFile | None:
        """Return the selected file, if any."""
        return next((self.rows.row_at(index.row()) for index in self.selectedIndexes()), None)

    def _get_icon(self, entry: CheckedFile) -> QIcon:
        if not self.rows.is_tiled:
            return icon("file", "muted")
        return self._paint_tile(self.thumbnails.get(entry.file.sha256))

    def _request_thumbnail(self, number: int) -> None:
        entry = self.rows.row_at(number)
        if has_thumbnail(entry) and entry.file.sha256 not in self.thumbnails:
            self._requests[entry.file.sha256] = entry
            if not self._loader.is_running:
                self._loader.start(self._render_requests())

    def _paint_tile(self, image: QImage | None) -> QIcon:
        """Centre a thumbnail or an icon in a square, so that all tiles have the same size."""
        ratio = self.devicePixelRatioF()
        square = QRect(0, 0, THUMBNAIL_SIDE, THUMBNAIL_SIDE)
        pixmap = QPixmap(square.size() * ratio)
        pixmap.setDevicePixelRatio(ratio)
        pixmap.fill(Qt.GlobalColor.transparent)
        box = QRect(0, 0, PLACEHOLDER_ICON_SIDE, PLACEHOLDER_ICON_SIDE)
        with QPainter(pixmap) as painter:
            if image is None or image.isNull():
                box.moveCenter(square.center())
                icon("file", "muted").paint(painter, box)
            else:
                box.setSize(
                    image.size().scaled(square.size() - QSize(4, 4), Qt.AspectRatioMode.KeepAspectRatio)
                )
                box.moveCenter(square.center())
                painter.setRenderHint(QPainter.RenderHint.SmoothPixmapTransform)
                painter.drawImage(box, image)
                painter.setPen(QColor(theme.palette.field))
                painter.drawRect(box)
        return QIcon(pixmap)

    async def _render_requests(self) -> None:
        while self._requests:
            digest, entry = next(iter(self._requests.items()))
            self.thumbnails[digest] = await _render(entry, round(THUMBNAIL_SIDE * self.devicePixelRatioF()))
            self._requests.pop(digest, None)
            if len(self.thumbnails) > MAX_THUMBNAILS:
                del self.thumbnails[next(iter(self.thumbnails))]
            self.viewport().update()


async def _render(entry: CheckedFile, side: int) -> QImage:
    try:
        output = await render_thumbnail(await asyncio.to_thread(entry.path.read_bytes), entry.file.name, side)
    except OSError, ResourceLimitError:  # Submitting reports a file that has gone.
        return QImage()
    if output is None or len(output.pixels) != 4 * output.width * output.height:
        return QImage()
    shape = output.width, output.height, 4 * output.width
    image = QImage(output.pixels, *shape, QImage.Format.Format_RGB32)
    return image.convertToFormat(QImage.Format.Format_RGB888)  # The fourth byte would be painted as alpha.
