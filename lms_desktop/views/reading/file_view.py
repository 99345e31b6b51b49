"""Shows a file of any kind: the app's one way to do so, for whoever looks at it."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from PySide6.QtWidgets import QStackedWidget, QWidget

from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.bounded import OutOfBounds
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.school import limits
from lms_desktop.translation import _, ngettext, whole
from lms_desktop.views.reading.cells_view import CellsView
from lms_desktop.views.reading.decoded import Cells, Content, Packed, PackedFile, PlainText
from lms_desktop.views.reading.document import PdfDocument, open_file
from lms_desktop.views.reading.file_actions import Siblings
from lms_desktop.views.reading.find_bar import FindWords
from lms_desktop.views.reading.packed_view import PackedView
from lms_desktop.views.reading.pdf_reader import PROBLEMS, PdfReader
from lms_desktop.views.reading.protocol import Opened, Unpack, Unpacked
from lms_desktop.views.reading.rich_view import RichView
from lms_desktop.views.reading.text_view import TextView
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import (
    boxed,
    button,
    column,
    icon_button,
    label,
    relabel,
    row,
    shortcut,
)

MAX_UNPACKED = 2_000  # files of a zip archive that another program gets
SMALLEST = 5.0  # letters, in points


@dataclass(frozen=True, slots=True)
class _Open:
    """A file that is shown, or a zip around it. `copy` is what its copies are called after."""

    name: str
    copy: str | WorkFile
    data: bytes
    among: StoredFiles | Packed | None = None


class FileView(QWidget):
    """One file with the tools for it; what a zip holds is shown in its place.

    `tools` stand at the end of the bar, whatever is shown; `outside` opens it in another program. `tasks` are
    those of the screen: what is opened here has the key "open" among them.
    """

    def __init__(
        self,
        area: str,
        tasks: Tasks,
        *,
        tools: Sequence[QWidget] = (),
        outside: Callable[[], Any] | None = None,
    ) -> None:
        super().__init__()
        self._area = area
        self._tasks = tasks
        self._open: list[_Open] = []  # the last one is shown; before it the zips that it lies in
        self._document: PdfDocument | None = None  # what is shown and has no pages
        self._next: tuple[bytes, asyncio.Task[tuple[PdfDocument, Opened]]] | None = None
        self._larger = 0  # points that letters are larger than usual
        self._tools = boxed(row(*tools, gap=2))
        self._pages_place = boxed(row(self._tools))
        elsewhere = None
        if outside is not None:
            text = _("Open in another program")
            elsewhere = button(text, f"{area}.elsewhere", symbol="open", on_click=outside)
        self.reader = PdfReader(area, tools=(self._pages_place,), outside=elsewhere)
        self.view: QWidget = self.reader.view  # what the keyboard moves
        self._up = button("", f"{area}.up", kind="link", symbol="back", on_click=self.go_up)
        self._up.hide()
        shortcut(self, "Alt+Up", self.go_up)
        self._stack = QStackedWidget()
        self._stack.addWidget(self.reader)
        self.setLayout(column(row(self._up, None), self._stack, gap=4, stretch=1))

    @property
    def copy(self) -> str | WorkFile:
        """What a copy of the file that is shown is called after; empty for none."""
        return self._open[-1].copy if self._open else ""

    async def data(self) -> bytes:
        """The bytes of the file that is shown. Raises BadInput for none."""
        if not self._open:
            raise BadInput(_("No file is open."), next_step=_("Choose one first."))
        return self._open[-1].data

    @property
    def has_file(self) -> bool:
        """Whether a file is open."""
        return bool(self._open)

    async def show_file(
        self, name: str, data: bytes, copy: str | WorkFile = "", *, among: StoredFiles | None = None
    ) -> None:
        """Show a file, by its name and bytes; `among` is the set of files that it belongs to."""
        await self._show([_Open(name, copy or name, data, among)])

    def siblings(self) -> Siblings | None:
        """Return the files of the folder or zip archive that the current file belongs to."""
        if not self._open or (among := self._open[-1].among) is None or len(among.files) == 1:
            return None
        names = [file.name for file in among.files]
        paths = portable_paths(names)
        current = paths[names.index(self._open[-1].name)]
        if isinstance(among, Packed):
            return Siblings(self._open[-2].data, current, _unpack_all(self._open[-2], among, paths))
        source = b"".join(file.sha256 + file.name.encode() for file in among.files)
        return Siblings(source, current, _read_all(among, paths))

    def expect(self, name: str, data: bytes) -> None:
        """Open the file that will be asked for next, so that it is there at once."""
        if self._next is None or self._next[0] is not data:
            self._forget_next()
            self._next = data, asyncio.ensure_future(open_file(data, name))

    def _forget_next(self) -> None:
        if self._next is not None:
            task = self._next[1]
            task.cancel()
            task.add_done_callback(lambda done: None if done.cancelled() else done.result()[0].close())
            self._next = None

    async def _opened(self, file: _Open) -> tuple[PdfDocument, Opened]:
        if self._next is None or self._next[0] is not file.data:
            return await open_file(file.data, file.name)
        task, self._next = self._next[1], None
        return await task

    def close_file(self, why: str = "") -> None:
        """Forget the file and its bytes, and say why none is shown."""
        self._open = []
        self.reader.close_document()
        if why:
            self.reader.say(why)
        else:
            self._forget_next()
        self._put(self.reader, self.reader.view, self._pages_place)

    def focus(self) -> None:
        """Give the keyboard to what is shown."""
        self.view.setFocus()

    def go_up(self) -> None:
        """Back to the zip that this file lies in."""
        if len(self._open) > 1:
            self._tasks.start(self._show(self._open[:-1]), key="open")

    async def _enter(self, document: PdfDocument, archive: Packed, file: PackedFile) -> None:
        """Show a file of the zip that is shown."""
        try:
            found = await asyncio.to_thread(document.ask, Unpack(file.number), Unpacked)
        except OutOfBounds:
            found = Unpacked(problem="bounds")
        if found.problem:
            raise BadInput(_(PROBLEMS[found.problem]), where=file.name)
        copy = WorkFile(file.name, len(found.data), hashlib.sha256(found.data).digest())
        await self._show([*self._open, _Open(file.name, copy, found.data, archive)])

    async def _show(self, files: list[_Open]) -> None:
        """Show the last of these; the others are the zips around it."""
        document, shown = await self._opened(files[-1])
        self._open = files
        if shown.content is None:
            self.reader.show_document(document, shown)
            self._put(self.reader, self.reader.view, self._pages_place)
            return
        view = self._view_of(shown.content, document)
        place = boxed(row())
        tools = boxed(row(gap=2))
        bars = [boxed(Flow(label(_about(shown.content), "muted"), tools, place, apart=True))]
        if isinstance(view, TextView | RichView):
            find = FindWords(self._area, view)
            bars.append(find)
            tools.layout().addWidget(
                icon_button(
                    "search", f"{self._area}.find", _("Find in this document (Ctrl+F)"), find.open_bar
                )
            )
        self.reader.close_document()
        self._put(boxed(column(*bars, view, gap=8, stretch=len(bars))), view, place)
        self._document = document
        if not isinstance(view, PackedView):
            self._add_sizes(view, tools)  # once it has its place, which gives it a font

    def _view_of(self, shown: Content, document: PdfDocument) -> QWidget:
        match shown:
            case PlainText():
                return TextView(self._area, shown)
            case Cells():
                return CellsView(self._area, shown)
            case Packed():
                view = PackedView(self._area, shown)
                view.chosen.connect(
                    lambda file: self._tasks.start(self._enter(document, shown, file), key="open")
                )
                return view
        return RichView(self._area, shown)

    def _add_sizes(self, view: QWidget, tools: QWidget) -> None:
        """Buttons and keys for larger and smaller letters; they stay as large for the next file."""
        font = view.font()
        usual = font.pointSizeF()

        def zoom(step: int) -> None:
            self._larger = step and self._larger + step
            resize()

        def resize() -> None:
            font.setPointSizeF(max(usual + self._larger, SMALLEST))
            view.setFont(font)

        resize()
        for name, symbol, text, keys, step in (
            ("smaller", "minus", _("Smaller (Ctrl+-)"), ("Ctrl+-",), -1),
            ("larger", "plus", _("Larger (Ctrl++)"), ("Ctrl++", "Ctrl+="), 1),
            ("usual", "fit-width", _("Usual size (Ctrl+0)"), ("Ctrl+0",), 0),
        ):
            act = partial(zoom, step)
            tools.layout().addWidget(icon_button(symbol, f"{self._area}.{name}", text, act))
            for key in keys:
                shortcut(view, key, act)

    def _put(self, shown: QWidget, view: QWidget, place: QWidget) -> None:
        """Show this instead; the tools go to their place in its bar, and the keyboard to its view."""
        if self._document is not None:
            self._document.close()
            self._document = None
        old = self._stack.currentWidget()
        here = self.window().focusWidget()
        had_focus = here is not None and self._stack.isAncestorOf(here)
        place.layout().addWidget(self._tools)
        if old is not shown:
            self._stack.addWidget(shown)
            self._stack.setCurrentWidget(shown)
            if old is not self.reader:
                self._stack.removeWidget(old)
                old.deleteLater()
        self.view = view
        above = self._open[-2].name if len(self._open) > 1 else ""
        relabel(self._up, _("Back to {name}").format(name=above))
        self._up.setVisible(bool(above))
        if had_focus:
            view.setFocus()


async def _read_all(stored: StoredFiles, paths: Sequence[str]) -> AsyncIterator[tuple[str, bytes]]:
    for path, file in zip(paths, stored.files, strict=True):
        yield path, await stored.read(file)


async def _unpack_all(
    archive: _Open, listing: Packed, paths: Sequence[str]
) -> AsyncIterator[tuple[str, bytes]]:
    """Yield the readable files of a zip archive, until they exceed the size limit of one file."""
    document, _shown = await open_file(archive.data, archive.name)
    remaining = limits.FILE_BYTES
    try:
        for path, file in list(zip(paths, listing.files, strict=True))[:MAX_UNPACKED]:
            unpacked = await asyncio.to_thread(document.ask, Unpack(file.number), Unpacked)
            remaining -= len(unpacked.data)
            if remaining < 0:
                return
            if not unpacked.problem:
                yield path, unpacked.data
    except OutOfBounds:
        return
    finally:
        document.close()


def _about(shown: Content) -> str:
    """How long it is, and whether that is all."""
    match shown:
        case PlainText():
            count = shown.text.count("\n") + 1
            text = ngettext("{n} line", "{n} lines", count).format(n=whole(count))
        case Cells():
            count = len(shown.rows)
            text = ngettext("{n} line", "{n} lines", count).format(n=whole(count))
        case Packed():
            count = len(shown.files)
            text = ngettext("{n} file", "{n} files", count).format(n=whole(count))
        case _:
            text = ""
    return "  ·  ".join(filter(None, (text, shown.cut and _("More follows that is not shown here."))))
