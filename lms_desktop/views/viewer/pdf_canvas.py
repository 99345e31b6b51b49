"""A scrolling column of rendered pages, with highlights for citations, search matches and the selection."""

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress

from PySide6.QtCore import QPoint, QPointF, QRect, QRectF, QSize, QSizeF, Qt, Signal
from PySide6.QtGui import (
    QColor,
    QGuiApplication,
    QImage,
    QKeySequence,
    QMouseEvent,
    QPainter,
    QPaintEvent,
    QPen,
    QResizeEvent,
    QTransform,
)
from PySide6.QtWidgets import QAbstractScrollArea, QFrame

from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import (
    Rect,
    RenderedPage,
    RenderRequest,
    SelectRequest,
    TextRequest,
    TextSpan,
)
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.views.widgets.common import ElidedLabel, button, hbox, icon_button, shortcut
from lms_desktop.views.widgets.direction import displayed
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import LatestTask

PAGE_GAP_PX = 12  # between and around pages
SCROLL_STEP_PX = 40
SCROLL_MARGIN = 0.25  # fraction of the viewport left before a scroll target
CURRENT_PAGE_LINE = 0.4  # the current page reaches this fraction of the viewport's height
HIGHLIGHT_PADDING = 1.0
MAX_ENLARGEMENT = 6.0  # of a narrow photo among wider ones
MAX_PAGE_PIXELS = 16_000_000  # larger pages are rendered at a lower resolution
# Pages are white in both themes, so these colours are fixed too.
HIGHLIGHT_COLOUR = QColor("#ffe27a")
UNDERLINE_COLOUR = QColor("#8a5a00")
MATCH_COLOUR = QColor("#cfe3ff")
SELECTION_COLOUR = QColor("#9cc3ff")


class PdfCanvas(QAbstractScrollArea):
    """Displays a document, rendering each page in the preview subprocess as it scrolls into view.

    `page_changed(page)` reports the current page. Pages are 0-based, and rectangles are in page points.
    """

    page_changed = Signal(int)

    def __init__(self) -> None:
        super().__init__()
        self.setLayoutDirection(Qt.LayoutDirection.LeftToRight)  # Scrolling follows page coordinates.
        self.page = 0
        self.zoom = 1.0
        self.has_equal_widths = False
        """Whether narrow pages are enlarged to match the widest. A photo's size only reflects its camera."""
        self.overlay: Callable[[QPainter], None] = lambda _painter: None  # paints over the pages
        self._margins: Mapping[int, float] = {}
        self._rotations: Mapping[int, int] = {}
        self.sizes: Sequence[QSizeF] = ()
        self._document: PreviewDocument | None = None
        self._page_rects: list[QRect] = []  # in content pixels
        self._is_auto_scrolling = False
        self._rendered: dict[int, tuple[QImage, RenderedPage]] = {}
        self._prerendered: dict[PreviewDocument, tuple[QImage, RenderedPage]] = {}  # at most one first page
        self._failed_pages: set[int] = set()
        self._highlight: tuple[int, Sequence[Rect]] = (0, ())
        self._matches: Mapping[int, Sequence[TextSpan]] = {}
        self._pressed: tuple[int, tuple[float, float]] | None = None
        self._selected: tuple[int, TextSpan] = (0, TextSpan())
        self._render_task = LatestTask(self)
        self._selection_task = LatestTask(self)
        self.verticalScrollBar().setSingleStep(SCROLL_STEP_PX)
        self.horizontalScrollBar().setSingleStep(SCROLL_STEP_PX)
        self.viewport().setMouseTracking(True)
        shortcut(self, QKeySequence(QKeySequence.StandardKey.Copy).toString(), self.copy, inside=True)

    def show_document(
        self,
        document: PreviewDocument | None,
        sizes: Iterable[tuple[float, float]] = (),
        margins: Mapping[int, float] | None = None,
    ) -> None:
        """Replace the document and cancel any work on the old one. See `OpenResult` for the arguments."""
        self._margins, self._rotations = margins or {}, dict(document.rotations) if document else {}
        self._render_task.stop()
        self._selection_task.stop()
        self._document, self.sizes = document, [QSizeF(*size) for size in sizes]
        self._rendered = {}
        self._failed_pages = set()
        self._matches = {}
        if document in self._prerendered:
            self._rendered[0] = self._prerendered.pop(document)
        self._highlight = (0, ())
        self._selected = (0, TextSpan())
        self.page = min(self.page, max(len(self.sizes) - 1, 0))
        self._lay_out()

    def add_pages(self, sizes: Iterable[tuple[float, float]]) -> None:
        """Show pages that were appended to the document, without scrolling."""
        self.sizes = [*self.sizes, *(QSizeF(*size) for size in sizes)]
        self._lay_out()

    # Layout and scrolling

    def set_zoom(self, zoom: float) -> None:
        """Set the zoom factor, where 1 is the physical size."""
        self.zoom = zoom
        self._lay_out()

    def go_to(self, page: int) -> None:
        """Scroll to the top of a page."""
        self._scroll(self._page_rects[page].top() - PAGE_GAP_PX)
        self._set_page(page)

    def scroll_to_rect(self, page: int, rect: Rect) -> None:
        """Scroll a rectangle of a page into view."""
        target = self._to_viewport(page, rect)
        horizontal_bar = self.horizontalScrollBar()
        horizontal_bar.setValue(
            horizontal_bar.value() + round(target.left() - self.viewport().width() * SCROLL_MARGIN)
        )
        self._scroll(
            self.verticalScrollBar().value() + target.top() - self.viewport().height() * SCROLL_MARGIN
        )
        self._set_page(page)

    def _scroll(self, top: float) -> None:
        self._is_auto_scrolling = True
        self.verticalScrollBar().setValue(round(top))
        self._is_auto_scrolling = False

    def _set_page(self, page: int) -> None:
        if page != self.page:
            self.page = page
            self.page_changed.emit(page)

    def _scale(self, zoom: float | None = None) -> float:
        return float(QGuiApplication.primaryScreen().logicalDotsPerInch() / 72 * (zoom or self.zoom))

    def _page_scale(self, page: int) -> float:
        """Return the viewport pixels per point of a page."""
        if not self.has_equal_widths:
            return self._scale()
        widest = max(size.width() for size in self.sizes)
        return self._scale() * min(widest / self.sizes[page].width(), MAX_ENLARGEMENT)

    def _lay_out(self) -> None:
        """Position the pages, keeping the same content at the top of the viewport."""
        top = self.verticalScrollBar().value()
        first = next(iter(self.visible_pages()), 0)
        fraction = (
            (top - self._page_rects[first].top()) / self._page_rects[first].height()
            if self._page_rects
            else 0.0
        )
        view = self.viewport().size()
        sizes = [
            (size * self._page_scale(page)).toSize().expandedTo(QSize(1, 1))
            for page, size in enumerate(self.sizes)
        ]
        width = max(max((size.width() for size in sizes), default=0) + 2 * PAGE_GAP_PX, view.width())
        self._page_rects = []
        height = PAGE_GAP_PX
        for size in sizes:
            self._page_rects.append(QRect(QPoint((width - size.width()) // 2, height), size))
            height += size.height() + PAGE_GAP_PX
        self._is_auto_scrolling = True
        for bar, total, visible in (
            (self.horizontalScrollBar(), width, view.width()),
            (self.verticalScrollBar(), height, view.height()),
        ):
            bar.setRange(0, max(total - visible, 0))
            bar.setPageStep(visible)
        if first < len(self._page_rects):
            self._scroll(self._page_rects[first].top() + fraction * self._page_rects[first].height())
        self._is_auto_scrolling = False
        self.viewport().update()

    def _page_rect(self, page: int) -> QRect:
        """Return a page's rectangle in viewport pixels."""
        return self._page_rects[page].translated(
            -self.horizontalScrollBar().value(), -self.verticalScrollBar().value()
        )

    def _to_viewport(self, page: int, rect: Rect) -> QRectF:
        left, top, width, height = (part * self._page_scale(page) for part in rect)
        return QRectF(QPointF(self._page_rect(page).topLeft()) + QPointF(left, top), QSizeF(width, height))

    def paper_rect(self, page: int) -> QRectF:
        """Return a page's rectangle in viewport pixels, without any margin for the PDF's own comments."""
        margin = self._margins.get(page, 0) * self._page_scale(page)
        return QRectF(self._page_rect(page)).adjusted(0, 0, -margin, 0)

    def page_transform(self, page: int) -> QTransform:
        """Return the map from points on the page, before the user rotated it, to viewport pixels."""
        origin = self._page_rect(page).topLeft()
        scale = self._page_scale(page)
        return self._rotation(page) * QTransform(scale, 0, 0, scale, origin.x(), origin.y())

    def _rotation(self, page: int) -> QTransform:
        width, height = self.sizes[page].width() - self._margins.get(page, 0), self.sizes[page].height()
        quarters = self._rotations.get(page, 0) % 4
        corner = ((0, 0), (width, 0), (width, height), (0, height))[quarters]
        return QTransform.fromTranslate(*corner).rotate(90 * quarters)

    def visible_pages(self) -> range:
        """Return the pages that are at least partly in the viewport."""
        top = self.verticalScrollBar().value()
        bottom = top + self.viewport().height()
        return range(
            bisect_left(self._page_rects, top, key=QRect.bottom),
            bisect_right(self._page_rects, bottom, key=QRect.top),
        )

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._lay_out()

    def scrollContentsBy(self, dx: int, dy: int) -> None:
        self.viewport().update()
        if not self._is_auto_scrolling:
            line = round(self.viewport().height() * CURRENT_PAGE_LINE)
            reached = (page for page in self.visible_pages() if self._page_rect(page).bottom() >= line)
            self._set_page(next(reached, self.page))

    # Highlights

    @property
    def highlights(self) -> Sequence[Rect]:
        """The rectangles of the highlighted lines, in page points."""
        return self._highlight[1]

    def set_highlight(self, page: int, lines: Sequence[Rect]) -> None:
        """Highlight lines on a page. An empty sequence clears the highlight."""
        self._highlight = page, lines
        self.viewport().update()

    def scroll_to_highlight(self) -> None:
        """Scroll to the first highlighted line, if there is one."""
        if self.highlights:
            self.scroll_to_rect(self._highlight[0], self.highlights[0])

    def viewport_highlights(self) -> tuple[QRectF, ...]:
        """Return the rectangles of the highlighted lines, in viewport pixels."""
        return tuple(self._to_viewport(self._highlight[0], line) for line in self.highlights)

    def set_matches(self, matches: Mapping[int, Sequence[TextSpan]]) -> None:
        """Highlight search matches, keyed by page."""
        self._matches = matches
        self.viewport().update()

    # Rendering

    def paintEvent(self, event: QPaintEvent) -> None:
        painter = QPainter(self.viewport())
        painter.setRenderHints(QPainter.RenderHint.Antialiasing | QPainter.RenderHint.SmoothPixmapTransform)
        painter.fillRect(event.rect(), self.palette().dark())
        for page in self.visible_pages():
            rect = self._page_rect(page)
            painter.fillRect(rect, Qt.GlobalColor.white)
            if page in self._failed_pages:
                painter.setPen(UNDERLINE_COLOUR)
                text = _("This page is damaged or too complex to display.")
                painter.drawText(
                    rect, Qt.AlignmentFlag.AlignCenter | Qt.TextFlag.TextWordWrap, displayed(text)
                )
            elif page in self._rendered:
                painter.drawImage(rect, self._rendered[page][0])
            painter.setCompositionMode(QPainter.CompositionMode.CompositionMode_Multiply)
            for span in self._matches.get(page, ()):
                self._fill(painter, page, span.lines, MATCH_COLOUR)
            if page == self._selected[0]:
                self._fill(painter, page, self._selected[1].lines, SELECTION_COLOUR)
            if page == self._highlight[0]:
                self._fill(painter, page, self.highlights, HIGHLIGHT_COLOUR)
            painter.setCompositionMode(QPainter.CompositionMode.CompositionMode_SourceOver)
        painter.setPen(QPen(UNDERLINE_COLOUR, 2))  # so that the highlight does not rely on colour
        for line in self.viewport_highlights():
            painter.drawLine(line.bottomLeft(), line.bottomRight())
        self.overlay(painter)
        painter.end()
        if self._next_page_to_render() is not None and not self._render_task.is_running:
            self._render_task.start(self._render_pages())

    def _fill(self, painter: QPainter, page: int, lines: Iterable[Rect], colour: QColor) -> None:
        for line in lines:
            rect = self._to_viewport(page, line)
            painter.fillRect(
                rect.adjusted(-HIGHLIGHT_PADDING, -HIGHLIGHT_PADDING, HIGHLIGHT_PADDING, HIGHLIGHT_PADDING),
                colour,
            )

    async def prerender(self, document: PreviewDocument, page_size: QSizeF, zoom: float) -> None:
        """Render the first page of a document that is likely to be shown next. `page_size` is in points."""
        size = self._render_size((page_size * self._scale(zoom)).toSize())
        with suppress(ResourceLimitError):  # reported when it is shown
            self._prerendered = {document: await render_page(document, 0, size)}

    def _render_size(self, shown: QSize) -> QSize:
        """Return the size in device pixels at which to render a page."""
        size = shown * self.devicePixelRatioF()
        excess = size.width() * size.height() / MAX_PAGE_PIXELS
        return (size if excess <= 1 else size / excess**0.5).expandedTo(QSize(1, 1))

    @property
    def is_rendered(self) -> bool:
        """Whether the visible pages and their neighbours have been rendered at the current zoom."""
        return self._next_page_to_render() is None

    def _next_page_to_render(self) -> int | None:
        """Return a visible page that needs rendering or, failing that, a neighbouring one."""
        visible = self.visible_pages()
        if not visible or self._document is None:
            return None
        for page in (*visible, visible.stop, visible.start - 1):
            if 0 <= page < len(self._page_rects) and page not in self._failed_pages:
                cached = self._rendered.get(page)
                if cached is None or cached[0].size() != self._render_size(self._page_rects[page].size()):
                    return page
        return None

    async def _render_pages(self) -> None:
        while (page := self._next_page_to_render()) is not None:
            size = self._render_size(self._page_rects[page].size())
            try:
                self._rendered[page] = await render_page(self._document, page, size)
            except ResourceLimitError:
                self._failed_pages.add(page)
            visible = self.visible_pages()
            near = range(visible.start - 1, visible.stop + 1)
            self._rendered = {page: self._rendered[page] for page in self._rendered if page in near}
            self.viewport().update()

    # Selection and links

    def _hit_test(self, event: QMouseEvent) -> tuple[int, tuple[float, float]] | None:
        """Return the page under the pointer and the position on it in points."""
        position = event.position()
        for page in self.visible_pages():
            rect = self._page_rect(page)
            if rect.contains(position.toPoint()):
                return page, ((position - QPointF(rect.topLeft())) / self._page_scale(page)).toTuple()
        return None

    def _link_target(self, event: QMouseEvent) -> int | None:
        """Return the destination page of the link under the pointer."""
        hit = self._hit_test(event)
        if hit is None or hit[0] not in self._rendered:
            return None
        page, position = hit
        links = self._rendered[page][1].links
        return next((target for rect, target in links if QRectF(*rect).contains(*position)), None)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        if event.button() == Qt.MouseButton.LeftButton:
            self._pressed = self._hit_test(event)
            self._selection_task.stop()
            self._selected = (0, TextSpan())
            self.viewport().update()

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        if self._pressed is None:
            link = self._link_target(event)
            self.viewport().setCursor(
                Qt.CursorShape.ArrowCursor if link is None else Qt.CursorShape.PointingHandCursor
            )
            return
        hit = self._hit_test(event)
        if hit is not None and hit[0] == self._pressed[0] and hit != self._pressed:
            self._selection_task.start(self._select(SelectRequest(hit[0], self._pressed[1], hit[1])))

    def mouseReleaseEvent(self, event: QMouseEvent) -> None:
        link = self._link_target(event)
        if link is not None and self._pressed == self._hit_test(event):
            self.go_to(link)
        self._pressed = None

    async def _select(self, request: SelectRequest) -> None:
        try:
            span = await asyncio.to_thread(self._document.request, request, TextSpan)
        except ResourceLimitError:
            return
        self._selected = request.page, span
        self.viewport().update()

    async def text_lines_between(self, page: int, first: QPointF, last: QPointF) -> list[QRectF]:
        """Return the lines of text between two positions, all in points on the unrotated page."""
        if page >= len(self.sizes):
            return []
        rotation = self._rotation(page)
        request = SelectRequest(page, rotation.map(first).toTuple(), rotation.map(last).toTuple())
        try:
            span = await asyncio.to_thread(self._document.request, request, TextSpan)
        except ResourceLimitError:
            return []
        return [rotation.inverted()[0].mapRect(QRectF(*line)) for line in span.lines]

    def copy(self) -> None:
        """Put the selected text on the clipboard."""
        if self._selected[1].end:
            self._selection_task.start(self._copy(*self._selected))

    async def _copy(self, page: int, span: TextSpan) -> None:
        try:
            text = await asyncio.to_thread(self._document.request, TextRequest(page), str)
        except ResourceLimitError:
            return
        QGuiApplication.clipboard().setText(text[span.start : span.end])


async def render_page(document: PreviewDocument, page: int, size: QSize) -> tuple[QImage, RenderedPage]:
    """Return a page's image, and the response whose buffer it shares."""
    rendered = await asyncio.to_thread(
        document.request, RenderRequest(page, size.width(), size.height()), RenderedPage
    )
    return QImage(rendered.pixels, *size.toTuple(), 4 * size.width(), QImage.Format.Format_RGB32), rendered


class CitationBar(QFrame):
    """A banner with the highlighted quote. Hidden until `show_message` is called."""

    def __init__(self, area: str, on_show: Callable[[], None], on_clear: Callable[[], None]) -> None:
        super().__init__()
        self.setProperty("role", "banner")
        self.setProperty("tone", "warning")
        self._label = ElidedLabel("", "")
        self._label.setObjectName(f"{area}.passage")
        show_button = button(
            _("Show"), f"{area}.to_passage", accessible_name=_("Go to passage"), on_click=on_show
        )
        close = icon_button("close", f"{area}.clear_highlight", _("Remove highlight"), on_clear)
        icon = IconLabel("quote", "warning", 18)
        self.setLayout(hbox(icon, self._label, show_button, close, margins=(12, 4, 4, 4), stretch=1))
        self.hide()

    def show_message(self, text: str) -> None:
        """Show the banner and announce its text to screen readers."""
        self._label.set_full_text(text)
        self._label.setAccessibleName(text)
        self.show()
        announce(self._label, text)
