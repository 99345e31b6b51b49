"""The files of a workspace that are open in the app's code editor.

Buffers belong to the workspace and not to a page, and every sync writes them first. So whatever saves a
workspace (a lock, signing out, the end of a lesson, submitting) includes the last keystroke.
"""

import asyncio
import hashlib
import stat
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.client.errors import FileWriteError, InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.formatting import format_size
from lms_desktop.client.workspaces.folder import WorkspaceFolder
from lms_desktop.client.workspaces.source_text import SourceText, declare_utf8, read_source
from lms_desktop.client.workspaces.state import conflict_name
from lms_desktop.i18n import _
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES, FileEntry
from lms_desktop.wire import Hash, Record

MAX_EDITABLE_BYTES: Final = 200_000
"""Counted in UTF-8 with LF, so that whatever the editor has accepted opens again in any encoding."""
_MAX_STORED_BYTES: Final = 4 * MAX_EDITABLE_BYTES + 2  # CRLF in UTF-16, after a byte order mark
WRITE_DELAY_S: Final = 0.5
"""A power cut loses at most this much typing. Later keystrokes do not postpone the write."""


@dataclass(slots=True)
class EditBuffer:
    """One open file.

    Attributes:
        text: What the editor shows.
        saved: What was last read or written.
        sha256: The hash of `saved`, or None for a new file. A file with another hash is never overwritten.
        error: Why the last write failed.
        lost_encoding: The encoding that the file had until it needed UTF-8, or "".
        is_missing: The file was on disk, but had gone when it was last loaded.
    """

    text: str = ""
    saved: SourceText = field(default_factory=SourceText)
    sha256: bytes | None = None
    error: FileWriteError | None = None
    lost_encoding: str = ""
    is_missing: bool = False

    @property
    def is_dirty(self) -> bool:
        return self.text != self.saved.text


class UnwrittenFile(Record):
    """The text of a dirty buffer, and the `EditBuffer.sha256` of the file that it was to replace."""

    name: str
    text: str
    replaces: Hash | None


class UnwrittenCode(Record):
    """The local autosave of the buffers that could not be written before the student left."""

    SINCE = 3

    files: Annotated[tuple[UnwrittenFile, ...], Meta(max_length=MAX_SUBMISSION_FILES)]


def check_file_name(name: str) -> None:
    """Raise `InvalidInputError` unless a new file can have this name on every computer."""
    if not name or portable_paths([name]) != [name]:
        raise InvalidInputError(
            _("“{name}” is not a valid file name.").format(name=name),
            hint=_("Enter a name such as shapes.py."),
        )


def is_editable_size(text: str) -> bool:
    """Return whether the editor can hold a text."""
    return len(text.encode(errors="replace")) <= MAX_EDITABLE_BYTES


def describe_size_limit() -> str:
    """Return a sentence that states the limit of `is_editable_size`."""
    return _("This editor opens files of up to {size}.").format(size=format_size(MAX_EDITABLE_BYTES))


def read_editable(name: str, data: bytes, advice: str = "") -> SourceText:
    """Return a file's text. Raises `InvalidInputError`, with `advice`, if the editor cannot show it."""
    if len(data) > _MAX_STORED_BYTES:
        raise InvalidInputError(describe_size_limit(), hint=advice)
    source = None if name.lower().endswith(".ipynb") else read_source(data)
    if source is None:
        raise InvalidInputError(_("This file is not plain text."), hint=advice)
    if not is_editable_size(source.text):
        raise InvalidInputError(describe_size_limit(), hint=advice)
    return source


class EditBuffers:
    """Reads and writes the open files of one folder. If another program changes one too, both are kept.

    Args:
        writing: Is entered in a thread around each write of an edit.

    Attributes:
        write_count: How often a file has been written.
    """

    def __init__(
        self,
        folder: WorkspaceFolder,
        on_written: Callable[[], None],
        writing: Callable[[], AbstractContextManager[None]],
    ) -> None:
        self._writing = writing
        self._on_written = on_written
        self.by_name: dict[str, EditBuffer] = {}
        self.write_count = 0
        self._folder = folder
        self._lock = asyncio.Lock()
        self._timer: asyncio.Task[None] | None = None

    @property
    def is_dirty(self) -> bool:
        """Whether something that was typed is not on disk yet."""
        return any(buffer.is_dirty for buffer in self.by_name.values())

    @property
    def errors(self) -> dict[str, FileWriteError]:
        """The reason by name for each file that could not be written."""
        return {name: each.error for name, each in self.by_name.items() if each.error and each.is_dirty}

    @property
    def unwritten(self) -> tuple[UnwrittenFile, ...]:
        """The dirty buffers, for `restore`."""
        dirty = ((name, each) for name, each in self.by_name.items() if each.is_dirty)
        return tuple(
            UnwrittenFile(name, each.text.encode(errors="replace").decode(), each.sha256)
            for name, each in dirty
        )

    async def restore(self, files: Iterable[UnwrittenFile]) -> None:
        """Bring back an earlier session's typing. It goes beside a file that has changed in the meantime."""
        for file in files:
            name = conflict_name(file.name, hashlib.sha256(file.text.encode()).digest())
            with suppress(InvalidInputError, InvalidFileError):
                buffer = await self.load(file.name)
                if buffer.sha256 in (None, file.replaces) or buffer.text == file.text:
                    name = file.name
            self.edit(name, file.text)

    async def load(self, name: str) -> EditBuffer:
        """Return a file's buffer, which is read again unless it is dirty. A new file is written once edited.

        Raises:
            InvalidInputError: The file is too large or is not plain text.
            InvalidFileError: It cannot be read.
        """
        async with self._lock:
            try:
                found = await asyncio.to_thread(self._read, name)
            except InvalidInputError:
                if name not in self.by_name or not self.by_name[name].is_dirty:
                    raise
                found = None
            buffer = self.by_name.setdefault(name, EditBuffer())
            buffer.is_missing = found is None and buffer.sha256 is not None
            if found is not None and not buffer.is_dirty:
                buffer.saved, buffer.sha256 = found
                buffer.text = buffer.saved.text
            return buffer

    def edit(self, name: str, text: str) -> None:
        """Change a loaded file, and write it soon."""
        self.by_name.setdefault(name, EditBuffer()).text = text
        if self._timer is None:
            self._timer = asyncio.get_event_loop().create_task(self._write_soon())

    async def flush(self) -> None:
        """Write the dirty buffers. One that fails stays dirty, and is listed in `errors`."""
        if self.is_dirty:
            # If it were cancelled, the editor would later take its own write for another program's.
            await asyncio.shield(self._write_all())

    async def save(self) -> None:
        """Like `flush`, but raises the first `FileWriteError`."""
        await self.flush()
        for error in self.errors.values():
            raise error

    async def create(self, name: str) -> None:
        """Add an empty file. Raises InvalidInputError if the name is invalid or taken, or FileWriteError."""
        check_file_name(name)
        async with self._lock:
            await asyncio.to_thread(self._create, name)
            self.by_name.pop(name, None)

    async def forget(self, name: str) -> None:
        """Write a file's buffer and close it. Raises FileWriteError."""
        await self.save()
        self.by_name.pop(name, None)

    def _create(self, name: str) -> None:
        path = self._folder.path / name
        siblings = path.parent.iterdir() if path.parent.is_dir() else ()
        if any(fold_name(other.name) == fold_name(path.name) for other in siblings):
            raise InvalidInputError(_("There is already a file named {name}.").format(name=name))
        self._folder.write(FileEntry(name, 0, hashlib.sha256().digest()), b"", None)

    async def _write_soon(self) -> None:
        try:
            await asyncio.sleep(WRITE_DELAY_S)
        finally:
            self._timer = None
        await self.flush()

    async def _write_all(self) -> None:
        async with self._lock:
            for name, buffer in list(self.by_name.items()):
                if not buffer.is_dirty:
                    continue
                edited = await asyncio.to_thread(buffer.saved.with_text, buffer.text)
                try:
                    digest = await asyncio.to_thread(self._write, name, edited.encode(), buffer.sha256)
                except FileWriteError as error:
                    buffer.error = error
                    continue
                if edited.lost_encoding:
                    buffer.lost_encoding = edited.lost_encoding
                    buffer.text = declare_utf8(buffer.text)
                buffer.sha256 = digest
                buffer.saved = edited
                buffer.error = None
                buffer.is_missing = False
                self.write_count += 1
                self._on_written()

    def _read(self, name: str) -> tuple[SourceText, bytes] | None:
        """Return a file's text and hash. None if it is missing, as it is while some editors save it."""
        try:
            with (self._folder.path / name).open("rb") as file:
                data = file.read(_MAX_STORED_BYTES + 1)
        except FileNotFoundError:
            return None
        except OSError as error:
            raise file_read_error(name, error) from error
        advice = _("Open the folder to edit it in another program.")
        return read_editable(name, data, advice), hashlib.sha256(data).digest()

    def _write(self, name: str, data: bytes, replaces: bytes | None) -> bytes:
        """Write a file, which stays executable if it was, and return its new hash."""
        is_executable = False
        with suppress(OSError):
            is_executable = bool((self._folder.path / name).stat().st_mode & stat.S_IXUSR)
        entry = FileEntry(name, len(data), hashlib.sha256(data).digest(), executable=is_executable)
        with self._writing():
            self._folder.write(entry, data, replaces)
        return entry.sha256
