"""What every file in the app offers, wherever it is shown or listed: save a copy, open outside, print."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from PySide6.QtCore import QUrl
from PySide6.QtGui import QDesktopServices
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.client.errors import DocumentFailed, unreadable
from lms_desktop.client.files.copies import save_all
from lms_desktop.client.files.documents import write_file
from lms_desktop.client.files.file_names import portable, portable_paths
from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.client.files.making import make_pdf
from lms_desktop.client.work import working_copies
from lms_desktop.client.work.private import copy_out
from lms_desktop.translation import _
from lms_desktop.views.reading.printing import print_pdf
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import YesOrNo, confirm, open_folder, save_as
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import MenuEntry, icon_button, with_entries

Fetch = Callable[[], Awaitable[bytes]]
Name = str | WorkFile | Callable[[], str | WorkFile]
"""The title of a PDF, or a file of any kind; a function where one button serves what is shown at the time."""
# fmt: off
HARMLESS = frozenset((
    "pdf", "png", "jpg", "jpeg", "gif", "bmp", "webp", "tif", "tiff", "heic", "svg", "txt", "md", "csv",
    "tsv", "json", "xml", "html", "htm", "css", "ipynb", "rtf", "odt", "ods", "odp", "docx", "xlsx", "pptx",
    "sb3", "sb2", "mp3", "ogg", "wav", "flac", "mp4", "webm", "mov", "zip", "db", "sqlite",
))
"""Endings of files that the program for them shows, and does not run."""
MACROS = frozenset((
    "doc", "dot", "docm", "dotm", "xls", "xlt", "xlsm", "xltm", "xlsb", "xlam", "ppt", "pot", "pps", "pptm",
    "potm", "ppsm", "ppam", "mdb", "accdb",
))
# fmt: on
MACROS_INSIDE = (b"vbaProject.bin", b"Basic/script-lc.xml")
"""Files in the zip that a document is, which have names in the clear."""


class Siblings(NamedTuple):
    """Files that another program needs together, such as a web page and its style sheet.

    Attributes:
        source: Identifies the set, so that opening it again finds the same working copy.
        current: The portable relative path of the file to open.
        contents: The portable relative path and content of every file.
    """

    source: bytes
    current: str
    contents: AsyncIterator[tuple[str, bytes]]


class FileActions:
    """The three things to do with a file; `tasks` are those of `owner`, a screen or a dialog."""

    def __init__(
        self,
        owner: QWidget,
        context: Context,
        tasks: Tasks,
        siblings: Callable[[], Siblings | None] = lambda: None,
    ) -> None:
        self._siblings = siblings
        self._owner = owner
        self._context = context
        self._tasks = tasks

    def save(self, name: Name, fetch: Fetch) -> None:
        """Ask where, then write a copy."""
        suggestion = file_name(_now(name))
        save_as(
            self._owner,
            _("Save a copy"),
            suggestion,
            lambda path: self._tasks.start(self._save(fetch, path)),
        )

    async def _save(self, fetch: Fetch, path: Path) -> None:
        written = await asyncio.to_thread(write_file, path, await fetch())
        self._context.messages.success(
            _("Saved a copy: {name}").format(name=written.name), hint=str(written.parent)
        )

    def save_files(self, title: str, fetch: Callable[[], Awaitable[StoredFiles]]) -> None:
        """Ask where, then write copies of files that belong together, several into a folder of that title."""
        self._tasks.start(self._ask_where(title, fetch))

    async def _ask_where(self, title: str, fetch: Callable[[], Awaitable[StoredFiles]]) -> None:
        sealed = await fetch()
        if len(sealed.files) == 1 and not sealed.empty_folders:
            self.save(sealed.files[0], partial(sealed.read, sealed.files[0]))
            return
        open_folder(
            self._owner,
            _("A place for the folder with the copies"),
            lambda path: self._tasks.start(self._save_files(sealed, path / portable(title))),
        )

    async def _save_files(self, sealed: StoredFiles, folder: Path) -> None:
        written = await save_all(sealed, folder)
        self._context.messages.success(
            _("Saved a copy: {name}").format(name=written.name), hint=str(written.parent)
        )

    def open(self, name: Name, fetch: Fetch) -> None:
        """Show a copy in the program that this computer has for such files."""
        self._tasks.start(self._open(_now(name), fetch))

    async def _open(self, name: str | WorkFile, fetch: Fetch) -> None:
        called, data = file_name(name), await fetch()
        await self._confirm(called, data, partial(self._check_out, called, data, self._siblings()))

    async def working_copy(self, file: WorkFile, data: bytes) -> Path:
        """Return where `open` puts the current file, whether or not it has been opened."""
        source, name = _source_and_path(file_name(file), data, self._siblings())
        return await asyncio.to_thread(working_copies.locate, self._context.session, source) / name

    def reopen(self, path: Path) -> None:
        """Open an existing working copy in another program."""
        self._tasks.start(self._reopen(path))

    async def _reopen(self, path: Path) -> None:
        try:
            data = await asyncio.to_thread(path.read_bytes)
        except OSError as error:
            raise unreadable(path.name, error) from error
        await self._confirm(path.name, data, partial(self._launch, path, edited=True))

    async def _confirm(self, name: str, data: bytes, work: Callable[[], Awaitable[None]]) -> None:
        if warning := _warning(name, data):
            confirm(self._owner, "open_outside", warning, self._context.messages, work)
        else:
            await work()

    async def _check_out(self, name: str, data: bytes, siblings: Siblings | None) -> None:
        source, name = _source_and_path(name, data, siblings)
        folder = await asyncio.to_thread(working_copies.create, self._context.session, source)
        edited = await asyncio.to_thread(working_copies.add, folder, name, data)
        if siblings is not None:
            self._context.messages.info(_("Opening {name} ...").format(name=name))
            async for path, content in siblings.contents:
                await asyncio.to_thread(working_copies.add, folder, path, content)
        await self._launch(folder / name, edited=edited)

    async def _launch(self, path: Path, *, edited: bool) -> None:
        if not QDesktopServices.openUrl(QUrl.fromLocalFile(str(path))):
            raise DocumentFailed(
                _("This computer has no program that opens such a file."),
                where=path.name,
                next_step=_("Read it here, or save a copy."),
            )
        text = (
            _("{name} opens with the changes that you saved earlier.")
            if edited
            else _("{name} opens in another program. Changes that you save are kept on this computer.")
        )
        self._context.messages.info(text.format(name=path.name))

    def print(self, name: Name, fetch: Fetch) -> None:
        """Ask for the printer, then print."""
        self._tasks.start(self._print(_now(name), fetch))

    async def _print(self, name: str | WorkFile, fetch: Fetch) -> None:
        title = name if isinstance(name, str) else name.name
        called, data = file_name(name), await fetch()
        if not (called.lower().endswith(".pdf") or data.startswith(b"%PDF-")):
            path = await copy_out(self._context.session, data, called)
            made = await make_pdf([path], name=called, folder=path.parent)
            data = await asyncio.to_thread(made.path.read_bytes)
        await print_pdf(self._owner, data, title, tasks=self._tasks, messages=self._context.messages)

    def buttons(self, area: str, name: Name, fetch: Fetch) -> tuple[QPushButton, ...]:
        """Return the three as buttons with pictures: `AREA.save`, `AREA.outside`, `AREA.print`."""
        return tuple(
            icon_button(symbol, f"{area}.{what}", text, act)
            for what, symbol, text, act in self._offered(name, fetch)
        )

    def menu(self, area: str, name: Name, fetch: Fetch, spoken: str = "") -> QPushButton:
        """Return the three behind one button, for the rows of lists; `spoken` says of which file."""
        opener = icon_button(
            "more", f"{area}.more", spoken or _("More with {name}").format(name=file_name(_now(name)))
        )
        return with_entries(opener, area, self._offered(name, fetch))

    def _offered(self, name: Name, fetch: Fetch) -> tuple[MenuEntry, ...]:
        return (
            ("save", "download", _("Save a copy"), lambda: self.save(name, fetch)),
            ("outside", "open", _("Open in another program"), lambda: self.open(name, fetch)),
            ("print", "print", _("Print"), lambda: self.print(name, fetch)),
        )


async def show_folder(folder: Path) -> None:
    """Open a folder in the file manager; where one file alone lies in it, that file in the program for it,
    unless that would run it."""
    inside = await asyncio.to_thread(lambda: list(folder.iterdir()))
    alone = len(inside) == 1 and inside[0].suffix[1:].lower() in HARMLESS
    if not (alone and QDesktopServices.openUrl(QUrl.fromLocalFile(str(inside[0])))):
        QDesktopServices.openUrl(QUrl.fromLocalFile(str(folder)))


def _source_and_path(name: str, data: bytes, siblings: Siblings | None) -> tuple[bytes, str]:
    if siblings is None:
        return data, name
    path = PurePosixPath(siblings.current).with_name(name)  # a grader's copy names the student
    return siblings.source, str(path)


def _warning(called: str, data: bytes) -> YesOrNo | None:
    """What a person is asked before a program, or a document with programs inside, is opened."""
    kind = PurePosixPath(called).suffix[1:].lower()
    if kind in MACROS or any(name in data for name in MACROS_INSIDE):
        return YesOrNo(
            _("Open a document with macros?"),
            _(
                "{name} can have macros: programs that can do whatever you can. If you are asked to allow "
                "them, say no."
            ).format(name=called),
            _("&Open it"),
            danger=True,
        )
    if kind in HARMLESS:
        return None
    return YesOrNo(
        _("Open what can be a program?"),
        _(
            "{name} can be a program. Once open, it can read, change and delete whatever you can. Open it "
            "only if you know what it does."
        ).format(name=called),
        _("&Open it"),
        danger=True,
    )


def _now(name: Name) -> str | WorkFile:
    return name() if callable(name) else name


def file_name(name: str | WorkFile) -> str:
    """What a copy is called, on any system: a file as it was, a PDF by its title."""
    if isinstance(name, WorkFile):
        return portable_paths([PurePosixPath(name.name).name])[0]
    stem = name[:-4] if name.lower().endswith(".pdf") else name
    return portable(stem, end=".pdf", fallback="document")
