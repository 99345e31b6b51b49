"""Text and documents for the projector, one screen at a time. Both use the file viewer's renderers."""

from typing import Final, NamedTuple

from PySide6.QtCore import QPoint, QRect, QSize, QSizeF, Qt, QTimer, Signal
from PySide6.QtGui import QImage, QPainter, QPaintEvent, QResizeEvent, QTextDocument
from PySide6.QtWidgets import QWidget

from lms_desktop.documents.preview.content import RichText
from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import OpenResult, RenderedPage
from lms_desktop.i18n import _
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.viewer.pdf_canvas import render_page
from lms_desktop.views.viewer.rich_text_view import RichTextView
from lms_desktop.views.widgets.direction import displayed
from lms_desktop.views.widgets.tasks import LatestTask

MIN_FONT_PX: Final = 13
TEXT_SIZE: Final = 1 / 23
"""The size of the type, as a fraction of the height."""
UPRIGHT_PAGE_SCREENS: Final = 1.9
"""An upright page is this many screens high, so that it is legible and its two halves overlap."""


class ScreenPages(QWidget):
    """Content that is divided into screens. Emits `changed` when the current one or their number changes.

    Attributes:
        current: The screen that is shown, from 0.
    """

    changed = Signal()

    def __init__(self) -> None:
        super().__init__()
        self.current = 0

    @property
    def count(self) -> int:
        """The number of screens, at least 1."""
        raise NotImplementedError

    @property
    def page_numbers(self) -> tuple[int, int]:
        """The current page, from 1, and the number of pages."""
        return self.current + 1, self.count

    def go_to(self, screen: int) -> None:
        """Show a screen, or the nearest that exists."""
        self.current = max(0, min(screen, self.count - 1))
        self._show_current()
        self.changed.emit()

    def _show_current(self) -> None:
        raise NotImplementedError


class _ProjectedText(RichTextView):
    MARGIN = 4

    def __init__(self, name: str, context: PageContext, course_id: int) -> None:
        self._course_scope = context, course_id
        super().__init__(name, RichText(()))
        self.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)
        self.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)

    def _scope(self) -> tuple[PageContext, int]:
        return self._course_scope  # On a second screen there is no page around it.


class TextPages(ScreenPages):
    """Rich text in large type. A screen ends between two lines."""

    def __init__(self, name: str, context: PageContext, course_id: int) -> None:
        super().__init__()
        self._frame = QWidget(self)  # It clips the text, which is as tall as the whole document.
        self.view = _ProjectedText(name, context, course_id)
        self.view.setParent(self._frame)
        self._tops = [0]
        self._font_px = 0
        self._font_limit: int | None = None
        self._layout_timer = QTimer(self, singleShot=True, interval=0)
        self._layout_timer.timeout.connect(self._lay_out)
        self.view.rendered.connect(self._layout_timer.start)  # Formulas and images arrive later.

    @property
    def count(self) -> int:
        return len(self._tops)

    def show_text(self, content: RichText, screen: int) -> None:
        """Replace the text, and show one of its screens."""
        self.current = screen
        self._font_limit = None
        self.view.update_content(content)
        self._lay_out()

    def resizeEvent(self, event: QResizeEvent) -> None:
        self._font_limit = None
        self._layout_timer.start()

    def _lay_out(self) -> None:
        document = self.view.document()
        self.view.resize(self.width(), self.view.height())
        usual = round(min(self.height(), self.width() * 2 // 3) * TEXT_SIZE)
        self._set_font_size(self._font_limit or usual)
        while self._font_px > MIN_FONT_PX and document.size().width() > self.width() + 1:  # a wide table
            self._font_limit = self._font_px * 7 // 8
            self._set_font_size(self._font_limit)
        self._layout_timer.stop()
        self.view.resize(self.width(), max(self.height(), round(document.size().height())))
        self._tops = break_into_screens(document, max(self.height(), 1))
        self.go_to(self.current)

    def _set_font_size(self, size: int) -> None:
        size = max(size, MIN_FONT_PX)
        if size != self._font_px:
            self._font_px = size
            self.view.setStyleSheet(
                f"QTextBrowser {{ font-size: {size}px; border: 0; padding: 0; background: transparent; }}"
            )

    def _show_current(self) -> None:
        top = self._tops[self.current]
        is_last = self.current + 1 == self.count
        self._frame.resize(self.width(), self.height() if is_last else self._tops[self.current + 1] - top)
        self.view.move(0, -top)


def break_into_screens(document: QTextDocument, height: int) -> list[int]:
    """Return the top of each screen in pixels. Only a picture that is taller than a screen is cut."""
    lines: list[tuple[int, int]] = []
    block = document.begin()
    while block.isValid():
        offset = document.documentLayout().blockBoundingRect(block).top()
        for number in range(block.layout().lineCount() if block.length() > 1 else 0):
            rect = block.layout().lineAt(number).rect()
            lines.append((round(offset + rect.top()), round(offset + rect.bottom())))
        block = block.next()
    tops = [0]
    for top, bottom in sorted(lines):  # The cells of a table's row are not in order of height.
        if bottom - tops[-1] > height >= bottom - top:
            tops.append(top)
        while bottom - tops[-1] > height:
            tops.append(tops[-1] + height)
    return tops


class _Screen(NamedTuple):
    page: int
    is_lower_half: bool = False


class DocumentPages(ScreenPages):
    """Slides, a PDF or a picture. A slide fills the screen, and an upright page is shown in two halves."""

    def __init__(self) -> None:
        super().__init__()
        self._document: PreviewDocument | None = None
        self._sizes: list[QSizeF] = []
        self._halved: set[int] = set()
        self._screens = [_Screen(0)]
        self._rendered: dict[int, tuple[QImage, RenderedPage]] = {}
        self._failed: set[int] = set()
        self._rendering = LatestTask(self)

    @property
    def count(self) -> int:
        return len(self._screens)

    @property
    def page_numbers(self) -> tuple[int, int]:
        return self._screens[self.current].page + 1, self._screens[-1].page + 1

    def show_document(self, document: PreviewDocument, result: OpenResult, screen: int) -> None:
        """Take ownership of a document that has pages, and show one of its screens."""
        self.close_document()
        self._document = document
        self._sizes = [QSizeF(*size) for size in result.sizes]
        upright = {page for page, size in enumerate(self._sizes) if size.height() > size.width()}
        self._halved = set() if result.is_image else upright
        self._screens = [
            _Screen(page, is_lower_half)
            for page in range(len(self._sizes))
            for is_lower_half in ((False, True) if page in self._halved else (False,))
        ]
        self.go_to(screen)

    def close_document(self) -> None:
        """Release the document and its subprocess."""
        self._rendering.stop()
        if self._document is not None:
            self._document.close()
        self._document = None
        self._rendered = {}
        self._failed = set()
        self.update()

    def _show_current(self) -> None:
        self.update()

    def _shown_size(self, page: int) -> QSize:
        screens = UPRIGHT_PAGE_SCREENS if page in self._halved else 1
        room = QSizeF(self.width(), self.height() * screens)
        return self._sizes[page].scaled(room, Qt.AspectRatioMode.KeepAspectRatio).toSize()

    def _render_size(self, page: int) -> QSize:
        return (self._shown_size(page) * self.devicePixelRatioF()).expandedTo(QSize(1, 1))

    def paintEvent(self, event: QPaintEvent) -> None:
        if self._document is None:
            return
        page, is_lower_half = self._screens[self.current]
        size = self._shown_size(page)
        spare = self.size() - size
        top = spare.height() // 2
        if spare.height() < 0:
            top = spare.height() if is_lower_half else 0
        with QPainter(self) as painter:
            if page in self._rendered:
                painter.drawImage(QRect(QPoint(spare.width() // 2, top), size), self._rendered[page][0])
            elif page in self._failed:
                text = _("This page is damaged or too complex to display.")
                painter.drawText(self.rect(), Qt.AlignmentFlag.AlignCenter, displayed(text))
        if self._next_to_render() is not None and not self._rendering.is_running:
            self._rendering.start(self._render_pages(self._document))

    @property
    def is_rendered(self) -> bool:
        """Whether the current page and its neighbours are ready to be shown."""
        return self._document is not None and self._next_to_render() is None

    def _near_pages(self) -> list[int]:
        current = self._screens[self.current].page
        return [page for page in (current, current + 1, current - 1) if 0 <= page < len(self._sizes)]

    def _next_to_render(self) -> int | None:
        for page in self._near_pages():
            is_ready = page in self._rendered and self._rendered[page][0].size() == self._render_size(page)
            if not (is_ready or page in self._failed):
                return page
        return None

    async def _render_pages(self, document: PreviewDocument) -> None:
        while (page := self._next_to_render()) is not None:
            try:
                self._rendered[page] = await render_page(document, page, self._render_size(page))
            except ResourceLimitError:
                self._failed.add(page)
            near = self._near_pages()
            self._rendered = {each: image for each, image in self._rendered.items() if each in near}
            if page == near[0]:
                self.update()
