"""The shown item on the projector: its text or files page by page, and how far the class is."""

import contextlib
import sys
from typing import Final, NamedTuple

from PySide6.QtCore import QObject, QTimer, Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QStackedLayout, QWidget

from lms_desktop.assessment.text import literal_text
from lms_desktop.client.courses.plan import PlanItem
from lms_desktop.client.errors import ClientError, InvalidInputError, NodeRequestError, NodeUnreachableError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.lessons.projected import ProjectedContent, describe_class_progress, load_projected
from lms_desktop.documents.preview.content import PlainText, RichText
from lms_desktop.documents.preview.document import open_file
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.i18n import _
from lms_desktop.views.lessons.projected_pages import MIN_FONT_PX, DocumentPages, ScreenPages, TextPages
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.viewer.pdf_viewer import PROBLEM_MESSAGES
from lms_desktop.views.widgets.common import ElidedLabel, hbox, label, vbox, wrap_layout
from lms_desktop.views.widgets.tasks import TaskScope

PROGRESS_POLL_MS: Final = 3_000
RETRY_MS: Final = 5_000
_LAST_SCREEN: Final = sys.maxsize


class _Place(NamedTuple):
    part: int = 0
    screen: int = 0


class _Presenter(QObject):
    """What a session's screens share. `turned(record, step)` turns each screen that shows that record.

    Attributes:
        places: Where the teacher left each item, by its record's ID, so that a change of screen keeps it.
    """

    turned = Signal(object, int)

    def __init__(self) -> None:
        super().__init__()
        self.places: dict[int, _Place] = {}


class ProjectedItem(QWidget):
    """Shows one item of a course. Emits `turned` when the page, or what can be turned, has changed."""

    turned = Signal()

    def __init__(self, name: str, context: PageContext, course_id: int) -> None:
        super().__init__()
        self._session = context.session
        self.tasks = TaskScope(context.messages)
        self._presenter = context.session.feature_state(_Presenter)
        self._presenter.turned.connect(self._turn)
        self._item: PlanItem | None = None
        self._content: ProjectedContent | None = None
        self._part: int | None = None
        """The index of the part that is on screen. None while one is loading."""
        self.text = TextPages(name, context, course_id)
        self.document = DocumentPages()
        self._stack = QStackedLayout()
        self._text_box = vbox(self.text)
        self._stack.addWidget(wrap_layout(self._text_box))
        self._stack.addWidget(self.document)
        for pages in (self.text, self.document):
            pages.changed.connect(self._on_page)
        self._progress = ElidedLabel("", "strong")
        self._progress.setProperty("tone", "accent")
        self._number = label("", "muted")
        self._footer = wrap_layout(hbox(self._progress, self._number, stretch=0))
        self.setLayout(vbox(wrap_layout(self._stack), self._footer, gap=0, stretch=0))
        self._timer = QTimer(self, interval=PROGRESS_POLL_MS)
        self._timer.timeout.connect(self._poll_progress)
        self._retry = QTimer(self, singleShot=True, interval=RETRY_MS)
        self._retry.timeout.connect(self._start_load)

    @property
    def _pages(self) -> ScreenPages:
        return self.document if self._stack.currentWidget() is self.document else self.text

    @property
    def has_pages(self) -> bool:
        """Whether there is more than one screen."""
        return self._content is not None and (len(self._content.parts) > 1 or self._pages.count > 1)

    @property
    def page_text(self) -> str:
        """Such as "Page 3 of 12", or "" if there is nothing to turn."""
        if self._content is None or self._part is None:
            return ""
        page, pages = self._pages.page_numbers
        parts = [_("Page {page} of {pages}").format(page=page, pages=pages) if self._pages.count > 1 else ""]
        if len(self._content.parts) > 1:
            text = _("Part {number} of {total}")
            parts.insert(0, text.format(number=self._part + 1, total=len(self._content.parts)))
        return "  ·  ".join(filter(None, parts))

    def show_item(self, item: PlanItem | None) -> None:
        """Show a published item that the class may see, or nothing. An edited one is loaded again."""
        if _version(item) == _version(self._item):
            return
        self._item = item
        self._content = None
        self._part = None
        self.tasks.cancel()
        self._timer.stop()
        self._retry.stop()
        self._progress.set_full_text("")
        self._show_title(item.title if item else "")
        if item is not None:
            self._start_load()
            if item.is_coursework:
                self._timer.start()
                self._poll_progress()

    def turn(self, step: int) -> None:
        """Go back (-1) or on (1), if there is a screen there."""
        if self._item is not None:
            self._presenter.turned.emit(self._item.record, step)

    def _turn(self, record: int, step: int) -> None:
        if self._item is None or self._item.record != record or self._content is None or self._part is None:
            return
        pages = self._pages
        if 0 <= pages.current + step < pages.count:
            pages.go_to(pages.current + step)
        elif 0 <= self._part + step < len(self._content.parts):
            place = _Place(self._part + step, 0 if step > 0 else _LAST_SCREEN)
            self._part = None
            self.tasks.start(self._open(self._content, place), key="open", on_error=self._on_error)

    def _start_load(self) -> None:
        if self._item is not None:
            self.tasks.start(self._load(self._item), key="open", on_error=self._on_error)

    def _on_error(self, error: Exception) -> bool:
        if isinstance(error, NodeRequestError | NodeUnreachableError):  # The file's computer may be off.
            self._retry.start()
        return False

    async def _load(self, item: PlanItem) -> None:
        self._content = await load_projected(self._session, item)
        await self._open(self._content, self._presenter.places.get(item.record, _Place()))

    async def _open(self, content: ProjectedContent, place: _Place) -> None:
        part = min(place.part, len(content.parts) - 1)
        try:
            if (file := content.parts[part]) is not None:
                await self._open_file(content, file, place.screen)
            else:
                self.text.view.set_attachments(content.stored)
                self._show_text(_with_title(content.title, content.text), place.screen)
        except ClientError:
            self._show_title(content.title)  # The reason is for the teacher's screen.
            self._reach(part)
            raise
        self._reach(part)

    async def _open_file(self, content: ProjectedContent, file: FileEntry, screen: int) -> None:
        data = await content.stored.read_preview(file) or await content.stored.read(file)
        document, result = await open_file(data, file.name)
        if result.sizes and not result.problem:
            self._stack.setCurrentWidget(self.document)
            self.document.show_document(document, result, screen)
            return
        document.close()
        if not isinstance(result.content, RichText | PlainText):
            raise InvalidInputError(_(PROBLEM_MESSAGES[result.problem or "other"]), location=file.name)
        self.text.view.set_attachments(content.stored, file.name)
        text = result.content
        self._show_text(text if isinstance(text, RichText) else RichText((text,), text.is_truncated), screen)

    def _show_title(self, title: str) -> None:
        self._show_text(_with_title(title, "") if title else RichText(()), 0)

    def _show_text(self, text: RichText, screen: int) -> None:
        self.document.close_document()
        self._stack.setCurrentIndex(0)
        self.text.show_text(text, screen)

    def _reach(self, part: int) -> None:
        self._retry.stop()
        self._part = part
        self._on_page()

    def _on_page(self) -> None:
        if self._item is not None and self._part is not None:
            self._presenter.places[self._item.record] = _Place(self._part, self._pages.current)
        self._number.setText(self.page_text)
        self.turned.emit()

    def _poll_progress(self) -> None:
        if self._item is not None and not (self.isHidden() or self.tasks.is_running("progress")):
            self.tasks.start(self._show_progress(self._item.record), key="progress")

    async def _show_progress(self, assignment_id: int) -> None:
        with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
            self._progress.set_full_text(await describe_class_progress(self._session, assignment_id))

    def resizeEvent(self, event: QResizeEvent) -> None:
        margin = self.height() // 18
        self._text_box.setContentsMargins(2 * margin, margin, 2 * margin, 0)
        self._footer.layout().setContentsMargins(2 * margin, 0, 2 * margin, 0)
        size = max(MIN_FONT_PX, self.height() // 30)
        self._footer.setStyleSheet(f"* {{ font-size: {size}px; }}")
        self._footer.setFixedHeight(2 * size)


def _version(item: PlanItem | None) -> tuple[int, int] | None:
    return None if item is None else (item.record, item.row.position)


def _with_title(title: str, text: str) -> RichText:
    return render_content(f"# {literal_text(title)}\n\n{text}")
