"""Shows the parts of scanned pages that hold an answer."""

from collections.abc import Sequence
from functools import reduce
from typing import Final

from PySide6.QtCore import QEvent, QMargins, QObject, QRect, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QImage, QPainter, QPaintEvent, QPen, QTransform
from PySide6.QtWidgets import QSizePolicy, QWidget

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.paper.layout import Box
from lms_desktop.assessment.paper.responses import PageRegion
from lms_desktop.i18n import _
from lms_desktop.school.paper.scripts import Script, ScriptPage
from lms_desktop.views.paper.images import ScanImages
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import named
from lms_desktop.views.widgets.theme import theme

MAX_PAGE_SIDE: Final = 2_000  # pixels; A4 at 150 dpi is not reduced
CACHED_PAGES: Final = 10  # about 6.5 MB each
GAP: Final = 8
MESSAGE_HEIGHT: Final = 60
OUTLINE_WIDTH: Final = 3
MIN_ZOOM: Final = 0.4  # At 150 dpi, a bubble is then 11 pixels wide.
MAX_EXTRA_PAGES: Final = 8
WHOLE_PAGE: Final = MAX_PAGE_SIDE
"""A `context` margin for `CropView.show_regions` that is large enough to show the whole page."""


def page_images(page: Page) -> ScanImages:
    """Create the cache that a page's `CropView`s share."""
    return ScanImages(page, page.session, max_side=MAX_PAGE_SIDE, capacity=CACHED_PAGES)


def scanned_pages(script: Script, regions: Sequence[PageRegion]) -> list[ScriptPage]:
    """Return the pages that the regions are on, in the script's order."""
    wanted = {region.page for region in regions}
    return [page for page in script.pages if page.id in wanted]


def extra_pages(script: Script) -> list[ScriptPage]:
    """Return up to `MAX_EXTRA_PAGES` pages on which a student may have continued any answer.

    These are added sheets, and printed pages that have no answer spaces.
    """
    pages = [page for page in script.pages if page.printed is None or not page.printed.has_answer_spaces]
    return pages[:MAX_EXTRA_PAGES]


class CropView(QWidget):
    """Shows regions of a student's scanned pages, one below the other, scaled to the available width.

    Args:
        max_zoom: The most screen pixels for one pixel of the scan.
    """

    def __init__(self, object_name: str, images: ScanImages, *, max_zoom: float) -> None:
        super().__init__()
        named(self, object_name, _("Scanned answer"))
        self._images = images
        self._max_zoom = max_zoom
        self._regions: Sequence[PageRegion] = ()
        self._pages: list[ScriptPage] = []
        self._extras: Sequence[ScriptPage] = ()
        self._viewport: QWidget | None = None
        self._context = 0
        self._answer_top = 0  # in pixels of the first picture
        self._by_page: dict[int, list[QImage]] = {}
        policy = QSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Preferred)
        policy.setHeightForWidth(True)
        self.setSizePolicy(policy)
        images.loaded.connect(self._collect)

    def fit_into(self, viewport: QWidget) -> None:
        """Shrink tall regions to the height of a scroll area's viewport, so that no mark is overlooked."""
        self._viewport = viewport
        viewport.installEventFilter(self)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.Resize:
            self.updateGeometry()
        return False

    def show_regions(
        self,
        script: Script,
        regions: Sequence[PageRegion],
        *,
        context: int = 0,
        extras: Sequence[ScriptPage] = (),
    ) -> None:
        """Replace the contents at once, so that no answer is ever shown under another student's name.

        Args:
            context: How many pixels of the scan to show around the regions, which are then outlined.
            extras: Pages without regions, to show whole below them.
        """
        self._regions = regions
        self._pages = [*scanned_pages(script, regions), *extras]
        self._extras = extras
        self._context = context
        self._answer_top = 0
        self._by_page = {}
        self._collect()

    @property
    def pictures(self) -> list[QImage]:
        """The cropped images on display. Empty until every page has loaded, or if one is unavailable."""
        if not all(self._by_page.get(page.id) for page in self._pages):
            return []
        return [picture for page in self._pages for picture in self._by_page[page.id]]

    @property
    def message(self) -> str:
        """What is shown instead of `pictures`."""
        if not self._pages:
            return _("The page with this question is missing from the script.")
        if len(self._by_page) < len(self._pages):
            return _("Loading ...")
        if self._images.archive_notice:
            return self._images.archive_notice
        return _("This page is not available. Turn on the computer that imported it, or scan it again.")

    @property
    def answer_top(self) -> int:
        """Where the first region starts, in pixels from the top of the widget."""
        pictures = self.pictures
        return round(self._answer_top * self._zoom(pictures[0], self.width())) if pictures else 0

    def _collect(self) -> None:
        for page in self._pages:
            if page.id not in self._by_page and (image := self._images.request(page.image)) is not None:
                self._by_page[page.id] = [] if image.isNull() else self._cut(page, image)
        self.setAccessibleDescription("" if self.pictures else self.message)
        self.updateGeometry()
        self.update()

    def _boxes(self, page: ScriptPage) -> list[Box]:
        boxes = [region.box for region in self._regions if region.page == page.id]
        return sorted(boxes, key=lambda box: (box.top, box.left))

    def _cut(self, page: ScriptPage, image: QImage) -> list[QImage]:
        """Return the parts of a page's image to display.

        A scan that could not be straightened is returned whole, because its regions are only approximate.
        """
        if page in self._extras:
            return [_turn(page, image)]
        if not page.reading.is_straightened:
            whole = _turn(page, image)
            if page is self._pages[0]:
                self._answer_top = _to_pixels(self._boxes(page)[0], page, whole).top()
            return [whole]
        image = _with_letters(image, page, self._boxes(page))
        rects = [_to_pixels(box, page, image) for box in self._boxes(page)]
        if not self._context:
            return [image.copy(rect.intersected(image.rect())) for rect in rects]
        outlined = image.copy()
        with QPainter(outlined) as painter:
            painter.setPen(QPen(QColor(theme.colour("accent")), OUTLINE_WIDTH))
            painter.drawRects(rects)
        shown = reduce(QRect.united, rects).marginsAdded(QMargins() + self._context).intersected(image.rect())
        if page is self._pages[0]:
            self._answer_top = rects[0].top() - shown.top()
        return [outlined.copy(shown)]

    def _zoom(self, picture: QImage, width: int) -> float:
        zoom = min(width / max(picture.width(), 1), self._max_zoom)
        is_cropped = self._context != WHOLE_PAGE and all(page.reading.is_straightened for page in self._pages)
        if self._viewport is None or not is_cropped:
            return zoom
        pictures = self.pictures
        room = self._viewport.height() - GAP * len(pictures)
        return min(zoom, max(room / sum(each.height() for each in pictures), MIN_ZOOM))

    def _places(self, width: int) -> list[QRect]:
        places = []
        top = 0
        for picture in self.pictures:
            size = picture.size() * self._zoom(picture, width)
            places.append(QRect(0, top, size.width(), size.height()))
            top += size.height() + GAP
        return places

    def heightForWidth(self, width: int) -> int:
        places = self._places(width)
        return places[-1].bottom() + 1 if places else MESSAGE_HEIGHT

    def sizeHint(self) -> QSize:
        return QSize(0, MESSAGE_HEIGHT)

    def paintEvent(self, event: QPaintEvent) -> None:
        ratio = self.devicePixelRatioF()
        with QPainter(self) as painter:
            for picture, place in zip(self.pictures, self._places(self.width()), strict=True):
                if not place.intersects(event.rect()):
                    continue
                # The painter's own bilinear scaling would drop thin pen strokes.
                scaled = picture.scaled(place.size() * ratio, mode=Qt.TransformationMode.SmoothTransformation)
                painter.drawImage(QRectF(place), scaled)
            if not self.pictures:
                painter.drawText(self.rect(), Qt.TextFlag.TextWordWrap, self.message)


def _with_letters(image: QImage, page: ScriptPage, boxes: Sequence[Box]) -> QImage:
    """Label the bubbles in `boxes` whose letters are printed only at the top of their column."""
    assert page.printed is not None
    groups = [group for group in page.printed.bubbles if group.crop in boxes and group.is_unlettered]
    if not groups:
        return image
    lettered = image.copy()
    scale = image.width() / page.printed.width
    with QPainter(lettered) as painter:
        painter.scale(scale, scale)
        painter.setPen(Qt.GlobalColor.blue)  # the paper is white in every theme
        font = painter.font()
        for group in groups:
            radius = group.radius
            font.setPixelSize(radius)
            painter.setFont(font)
            for position, (x, y) in enumerate(group.centres):
                above = QRectF(x - radius, y - 2.3 * radius, 2 * radius, 1.3 * radius)
                painter.drawText(above, Qt.AlignmentFlag.AlignCenter, option_letter(position))
    return lettered


def _turn(page: ScriptPage, image: QImage) -> QImage:
    return image.transformed(QTransform().rotate(90 * page.quarter_turns))


def _to_pixels(box: Box, page: ScriptPage, image: QImage) -> QRect:
    assert page.printed is not None
    to_image = QTransform.fromScale(image.width() / page.printed.width, image.height() / page.printed.height)
    return to_image.mapRect(QRect(box.left, box.top, box.width, box.height))
