"""The widget that previews any kind of file, used throughout the app."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from typing import Any

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QPushButton, QStackedWidget, QWidget

from lms_desktop.client.courses.versions import MarkdownPageFiles
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.recordings import read_subtitles
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.documents.office.conversion import needs_conversion
from lms_desktop.documents.preview.content import (
    ArchiveListing,
    ArchiveMember,
    CsvContent,
    PlainText,
    PreviewContent,
    RichText,
)
from lms_desktop.documents.preview.document import PreviewDocument, open_file
from lms_desktop.documents.preview.messages import ExtractRequest, ExtractResult, OpenResult
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.school import limits
from lms_desktop.system.limited_process import ResourceLimitError
from lms_desktop.text.words import count_words
from lms_desktop.views.viewer.answer_strip import AnswerStrip, read_answer_beside
from lms_desktop.views.viewer.archive_view import ArchiveView
from lms_desktop.views.viewer.csv_view import CsvView
from lms_desktop.views.viewer.file_actions import Siblings
from lms_desktop.views.viewer.find_bar import TextFindBar
from lms_desktop.views.viewer.font_zoom import FontZoom
from lms_desktop.views.viewer.media_view import MediaView, name_subtitles
from lms_desktop.views.viewer.pdf_viewer import PROBLEM_MESSAGES, PdfViewer
from lms_desktop.views.viewer.photo_pages import PhotoPages
from lms_desktop.views.viewer.prose_view import ProseView
from lms_desktop.views.viewer.rich_text_view import RichTextView
from lms_desktop.views.viewer.text_view import TextView
from lms_desktop.views.widgets.common import (
    button,
    hbox,
    icon_button,
    label,
    relabel,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.lists import list_overflow, move_to_overflow
from lms_desktop.views.widgets.tasks import LatestTask, TaskScope

MAX_EXTRACTED_FILES = 2_000  # per archive, when opening a file in another program
PROSE_SCALE = 1.2


@dataclass(frozen=True, slots=True)
class _OpenFile:
    """The displayed file or an archive that contains it. `export_name` names its saved copies."""

    name: str
    export_name: str | FileEntry
    data: bytes
    container: StoredFiles | ArchiveListing | None = None
    preview: bytes | None = None
    answer: str = ""  # the typed answer to which it is attached


class FileView(QWidget):
    """Shows one file with a suitable view and toolbar, and lets the user browse into ZIP archives.

    The photos of a submission scroll as one document. The current file is then the photo in view.

    Args:
        area: Prefix for the object names of child widgets.
        tasks: The screen's tasks. Loading a file uses the key "open".
        tools: Widgets to append to the toolbar for every file type.
        on_open_externally: Opens a file that cannot be previewed in another program.
    """

    file_changed = Signal()
    photo_added = Signal()
    photo_reached = Signal(object)  # the `Photo` that scrolling has made the current file

    def __init__(
        self,
        area: str,
        tasks: TaskScope,
        *,
        tools: Sequence[QWidget] = (),
        on_open_externally: Callable[[], Any] | None = None,
    ) -> None:
        super().__init__()
        self._area = area
        self.format_name: Callable[[str], str] = str
        """Turns a file name into the text that is displayed for it."""
        self.rename_photo: Callable[[FileEntry], FileEntry] = lambda file: file
        """Gives the `export_name` of a photo that is reached by scrolling."""
        self.media_tools_slot: QWidget | None = None
        """If set, the widget that holds the tools for video and audio, instead of a row above the player."""
        self.page_sizes: Sequence[tuple[float, float]] = ()
        """The (width, height) in points of each page of the last decoded file, before any rotation."""
        self._tasks = tasks
        self._open_files: list[_OpenFile] = []  # enclosing archives, then the displayed file
        self._document: PreviewDocument | None = None  # set only for unpaginated content
        self._prerender_task = LatestTask(self)
        self._preloaded: tuple[bytes, asyncio.Task[tuple[PreviewDocument, OpenResult]]] | None = None
        self._archive: ArchiveListing | None = None  # set while its listing is displayed
        self._zoom = FontZoom()
        self._has_overflow_menu = False
        self._shows_source = False  # of HTML and Markdown files; carries over to the next file
        self._tools = wrap_layout(hbox(*tools, gap=2))
        self._pdf_tools_slot = wrap_layout(hbox(self._tools))
        external_button = None
        if on_open_externally is not None:
            text = _("Open in another program")
            external_button = button(
                text, f"{area}.open_externally", icon_name="open", on_click=on_open_externally
            )
        self.reader = PdfViewer(area, tools=(self._pdf_tools_slot,), external_button=external_button)
        self.photos = PhotoPages(
            self.reader, tasks, self.photo_added.emit, lambda name: self.format_name(name)
        )
        self.reader.view.page_changed.connect(self._on_page_changed)
        self.view: QWidget = self.reader.view  # receives the keyboard focus
        self._back_button = button("", f"{area}.up", kind="link", icon_name="back", on_click=self.go_up)
        self._back_button.hide()
        shortcut(self, "Alt+Up", self.go_up)
        self._stack = QStackedWidget()
        self._stack.addWidget(self.reader)
        self._answer = AnswerStrip(area)
        self.setLayout(vbox(self._answer, hbox(self._back_button, None), self._stack, gap=4, stretch=2))

    @property
    def export_name(self) -> str | FileEntry:
        """The name for saved copies of the current file, or "" if no file is open."""
        return self._open_files[-1].export_name if self._open_files else ""

    @property
    def path(self) -> tuple[str, ...]:
        """The names of the enclosing archives and of the current file. Empty if no file is open."""
        return tuple(file.name for file in self._open_files)

    @property
    def stored_files(self) -> StoredFiles | None:
        """The set that the current file, or its outermost archive, belongs to."""
        container = self._open_files[0].container if self._open_files else None
        return container if isinstance(container, StoredFiles) else None

    def shows(self, path: tuple[str, ...]) -> bool:
        """Return whether `path` is the current file or one of the photos that scroll with it."""
        return path == self.path or path[0] in self.photos.shown

    def _on_page_changed(self, page: int) -> None:
        photo = self.photos.at_page(page)
        if photo is not None and self.path != (photo.file.name,):
            export_name = self.rename_photo(photo.file)
            self._open_files = [_OpenFile(photo.file.name, export_name, photo.data, self.stored_files)]
            self.photo_reached.emit(photo)

    def _set_open_files(self, files: list[_OpenFile]) -> None:
        self.photos.clear()
        self._open_files = files
        self._answer.set_text(files[0].answer if files else "")

    def add_tool(self, tool: QWidget) -> None:
        """Append a widget to the toolbar for every file type."""
        self._tools.layout().addWidget(tool)

    def add_overflow_menu(self, menu_button: QPushButton) -> None:
        """Append a button to the toolbar, and move all viewing tools except zoom into its menu."""
        self._has_overflow_menu = True
        self.add_tool(menu_button)
        self.reader.shorten_toolbar()
        list_overflow(menu_button.menu(), self)

    async def data(self) -> bytes:
        """Return the content of the current file. Raises `InvalidInputError` if no file is open."""
        if not self._open_files:
            raise InvalidInputError(_("No file is open."), hint=_("Select a file first."))
        return self._open_files[-1].data

    async def printable_data(self) -> bytes:
        """Like `data`, but return the file's stored preview if it has one."""
        data = await self.data()
        return self._open_files[-1].preview or data

    @property
    def has_file(self) -> bool:
        """Whether a file is open."""
        return bool(self._open_files)

    @property
    def shows_recording(self) -> bool:
        """Whether the open file is video or audio."""
        return self.has_file and file_type(self.path[-1]) is FileType.MEDIA

    async def show_file(
        self,
        name: str,
        data: bytes,
        export_name: str | FileEntry = "",
        *,
        container: StoredFiles | None = None,
        preview: bytes | None = None,
    ) -> None:
        """Decode and display a file.

        Args:
            name: The file name, whose extension helps to choose the decoder.
            data: The file's content.
            export_name: The name for saved copies. Defaults to `name`.
            container: The set of files that it belongs to, for `siblings`.
            preview: A stored PDF to display instead of converting the file.
        """
        answer = await read_answer_beside(container, name)
        await self._show([_OpenFile(name, export_name or name, data, container, preview, answer)])

    async def show_stored(self, stored: StoredFiles, file: FileEntry) -> None:
        """Read and display one file of a set, or scroll to it if it is among the displayed photos."""
        if stored is self.stored_files and await self.photos.scroll_to(file.name):
            return
        data = await stored.read(file)
        preview = await stored.read_preview(file)
        await self.show_file(file.name, data, file, container=stored, preview=preview)

    def siblings(self) -> Siblings | None:
        """Return the files of the folder or zip archive that the current file belongs to."""
        if (
            not self._open_files
            or (container := self._open_files[-1].container) is None
            or len(container.files) == 1
        ):
            return None
        names = [file.name for file in container.files]
        paths = portable_paths(names)
        current = paths[names.index(self._open_files[-1].name)]
        if isinstance(container, ArchiveListing):
            return Siblings(
                self._open_files[-2].data, current, _unpack_all(self._open_files[-2], container, paths)
            )
        source = b"".join(file.sha256 + file.name.encode() for file in container.files)
        return Siblings(source, current, _read_all(container, paths))

    def preload(self, name: str, data: bytes) -> None:
        """Start rendering a file, for a later `show_file` call with the same `data` object."""
        if file_type(name) is FileType.MEDIA:
            return
        if self._preloaded is None or self._preloaded[0] is not data:
            self._discard_preloaded()
            self._preloaded = data, asyncio.ensure_future(open_file(data, name))
            self._prerender_task.start(self._prerender(self._preloaded[1]))

    async def _prerender(self, opening: asyncio.Task[tuple[PreviewDocument, OpenResult]]) -> None:
        await self.reader.prerender(*await asyncio.shield(opening))

    def is_preloaded(self, data: bytes) -> bool:
        """Return whether `show_file` can display this `data` object without waiting."""
        return self._preloaded is not None and self._preloaded[0] is data and self._preloaded[1].done()

    def _discard_preloaded(self) -> None:
        if self._preloaded is not None:
            self._prerender_task.stop()
            task = self._preloaded[1]
            task.cancel()
            task.add_done_callback(lambda done: None if done.cancelled() else done.result()[0].close())
            self._preloaded = None

    async def _load(self, file: _OpenFile) -> tuple[PreviewDocument, OpenResult]:
        if self._preloaded is None or self._preloaded[0] is not file.data:
            return await open_file(file.preview or file.data, file.name)
        self._prerender_task.stop()
        task = self._preloaded[1]
        self._preloaded = None
        return await task

    def close_file(self, message: str = "", detail: str = "") -> None:
        """Unload the file, optionally showing a message and its explanation in its place."""
        self._set_open_files([])
        self.reader.close_document()
        if message:
            self.reader.show_placeholder(message, detail)
        else:
            self._discard_preloaded()
        self._switch_to(self.reader, self.reader.view, self._pdf_tools_slot)

    def focus(self) -> None:
        """Move the keyboard focus to the file's content."""
        self.view.setFocus()

    def go_up(self) -> None:
        """Return to the archive that contains the current file."""
        if len(self._open_files) > 1:
            self._tasks.start(self._show(self._open_files[:-1]), key="open")

    async def open_member(self, name: str) -> None:
        """Show a file from the displayed archive, if it has one with this name."""
        if self._document is not None and self._archive is not None:
            member = next((file for file in self._archive.files if file.name == name), None)
            if member is not None:
                await self._open_member(self._document, self._archive, member)

    async def show_source(self) -> None:
        """Show the current file's source instead of its rendering, if it has both."""
        self._shows_source = True
        await self._show(self._open_files)

    async def _open_member(
        self, document: PreviewDocument, archive: ArchiveListing, file: ArchiveMember
    ) -> None:
        """Extract and show a file from the current archive."""
        try:
            extracted = await asyncio.to_thread(document.request, ExtractRequest(file.number), ExtractResult)
        except ResourceLimitError:
            extracted = ExtractResult(problem="limits")
        if extracted.problem:
            raise InvalidInputError(_(PROBLEM_MESSAGES[extracted.problem]), location=file.name)
        export_name = FileEntry(
            self.format_name(file.name), len(extracted.data), hashlib.sha256(extracted.data).digest()
        )
        await self._show([*self._open_files, _OpenFile(file.name, export_name, extracted.data, archive)])

    async def _show(self, files: list[_OpenFile]) -> None:
        """Show the last file. The preceding ones are the archives that contain it."""
        if file_type(files[-1].name) is FileType.MEDIA:
            await self._show_media(files)
            return
        if needs_conversion(files[-1].name, files[-1].preview or files[-1].data):
            self.close_file(_("Preparing the preview ..."))
        document, result = await self._load(files[-1])
        self._set_open_files(files)
        self.page_sizes = () if result.problem else result.sizes
        if result.content is None:
            self.reader.show_document(document, result)
            self._switch_to(self.reader, self.reader.view, self._pdf_tools_slot)
            file = files[-1]
            if result.is_image and isinstance(file.container, DecryptedSubmission):
                self.photos.start(file.container, file.name, file.data)
            return
        source = result.content.source if isinstance(result.content, RichText) else None
        content = source if source and self._shows_source else result.content
        view = self._create_view(content, document)
        tools_slot = wrap_layout(hbox())
        tools = wrap_layout(hbox(gap=2))
        bars = [
            wrap_layout(
                FlowLayout(label(_summarize(content), "muted"), tools, tools_slot, first_at_left=True)
            )
        ]
        if source is not None:
            text = _("Show page") if self._shows_source else _("Show source")
            tools.layout().addWidget(button(text, f"{self._area}.source", on_click=self._toggle_source))
        if isinstance(view, TextView | ProseView | RichTextView):
            find = TextFindBar(self._area, view)
            bars.append(find)
            find_button = icon_button(
                "search", f"{self._area}.find", _("Find in this document (Ctrl+F)"), find.open_bar
            )
            tools.layout().addWidget(find_button)
            if self._has_overflow_menu:
                move_to_overflow(find_button)
        self.reader.close_document()
        self._switch_to(wrap_layout(vbox(*bars, view, gap=8, stretch=len(bars))), view, tools_slot)
        self._document = document
        self._archive = content if isinstance(content, ArchiveListing) else None
        if not isinstance(view, ArchiveView):
            self._add_zoom_controls(view, tools)  # only now has the view inherited its font

    async def _show_media(self, files: list[_OpenFile]) -> None:
        file = files[-1]
        subtitles = {}
        if isinstance(file.container, StoredFiles):
            subtitles = await read_subtitles(file.container, file.name)
        self._set_open_files(files)
        self.reader.close_document()
        names = map(self.format_name, name_subtitles(file.name, list(subtitles)))
        player = MediaView(self._area, file.data, dict(zip(names, subtitles.values(), strict=True)))
        if self.media_tools_slot is not None:
            self._switch_to(player, player.surface, self.media_tools_slot)
            return
        tools_slot = wrap_layout(hbox())
        self._switch_to(
            wrap_layout(vbox(hbox(None, tools_slot), player, stretch=1)), player.surface, tools_slot
        )

    def _create_view(self, content: PreviewContent, document: PreviewDocument) -> QWidget:
        match content:
            case PlainText(is_prose=True):
                return ProseView(self._area, content.text)
            case PlainText():
                return TextView(self._area, content)
            case CsvContent():
                return CsvView(self._area, content)
            case ArchiveListing():
                view = ArchiveView(self._area, content, self.format_name)
                view.chosen.connect(
                    lambda file: self._tasks.start(self._open_member(document, content, file), key="open")
                )
                return view
        file = self._open_files[-1]
        if isinstance(file.container, MarkdownPageFiles):
            content = render_content(file.container.text)
        rich_text = RichTextView(self._area, content)
        if isinstance(file.container, StoredFiles):
            rich_text.set_attachments(file.container, file.name)
        return rich_text

    def _toggle_source(self) -> None:
        self._shows_source = not self._shows_source
        self._tasks.start(self._show(self._open_files), key="open")

    def _add_zoom_controls(self, view: QWidget, tools: QWidget) -> None:
        """Add buttons and shortcuts for the font size, which carries over to the next file."""
        self._zoom.add_view(view, PROSE_SCALE if isinstance(view, ProseView) else 1)
        smaller, larger, usual = self._zoom.create_controls(self._area, view)
        for zoom_button in (smaller, larger, usual):
            tools.layout().addWidget(zoom_button)
        if self._has_overflow_menu:
            move_to_overflow(usual)

    def _switch_to(self, panel: QWidget, view: QWidget, tools_slot: QWidget) -> None:
        """Replace the current panel, moving the shared tools and the keyboard focus to the new one."""
        if self._document is not None:
            self._document.close()
            self._document = self._archive = None
        old = self._stack.currentWidget()
        focused = self.window().focusWidget()
        had_focus = focused is not None and self._stack.isAncestorOf(focused)
        tools_slot.layout().addWidget(self._tools)
        if old is not panel:
            self._stack.addWidget(panel)
            self._stack.setCurrentWidget(panel)
            if old is not self.reader:
                self._stack.removeWidget(old)
                old.deleteLater()
        self.view = view
        archive_name = self._open_files[-2].name if len(self._open_files) > 1 else ""
        relabel(self._back_button, _("Back to {name}").format(name=self.format_name(archive_name)))
        self._back_button.setVisible(bool(archive_name))
        if had_focus:
            view.setFocus()
        self.file_changed.emit()


async def _read_all(stored: StoredFiles, paths: Sequence[str]) -> AsyncIterator[tuple[str, bytes]]:
    for path, file in zip(paths, stored.files, strict=True):
        yield path, await stored.read(file)


async def _unpack_all(
    archive: _OpenFile, listing: ArchiveListing, paths: Sequence[str]
) -> AsyncIterator[tuple[str, bytes]]:
    """Yield the readable files of a zip archive, until they exceed the size limit of one file."""
    document, _result = await open_file(archive.data, archive.name)
    remaining = limits.MAX_UPLOAD_BYTES
    try:
        for path, file in list(zip(paths, listing.files, strict=True))[:MAX_EXTRACTED_FILES]:
            unpacked = await asyncio.to_thread(document.request, ExtractRequest(file.number), ExtractResult)
            remaining -= len(unpacked.data)
            if remaining < 0:
                return
            if not unpacked.problem:
                yield path, unpacked.data
    except ResourceLimitError:
        return
    finally:
        document.close()


def _summarize(content: PreviewContent) -> str:
    """Describe the content's length and whether it is truncated."""
    match content:
        case PlainText(is_prose=True):
            count = count_words(content.text)
            text = ngettext("{n} word", "{n} words", count).format(n=format_integer(count))
        case PlainText():
            count = content.text.count("\n") + 1
            text = ngettext("{n} line", "{n} lines", count).format(n=format_integer(count))
        case CsvContent():
            count = len(content.rows)
            text = ngettext("{n} line", "{n} lines", count).format(n=format_integer(count))
        case ArchiveListing():
            count = len(content.files)
            text = ngettext("{n} file", "{n} files", count).format(n=format_integer(count))
        case _:
            text = ""
    return "  ·  ".join(filter(None, (text, content.is_truncated and _("Only part of this file is shown."))))
