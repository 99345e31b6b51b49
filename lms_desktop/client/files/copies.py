"""Copies of sealed files on a disk: each whole or not there at all, and nothing outside the chosen folder."""

import asyncio
import contextlib
import os
from pathlib import Path, PurePosixPath

from lms_desktop.client.errors import DocumentFailed
from lms_desktop.client.files.file_names import SAVED_PATH_BYTES, portable, portable_paths
from lms_desktop.client.files.files import Progress, StoredFiles, WorkFile
from lms_desktop.client.files.preflight import Preflight
from lms_desktop.files import remove, remove_folder, replace
from lms_desktop.translation import _
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES

_PART = ".lms.part"


async def save_all(sealed: StoredFiles, folder: Path) -> Path:
    """Write all files into a new folder, by their names; where there is one of its name, into another with a
    number behind it. Returns the folder. Raises CannotOpen, NodeRefused, DocumentFailed."""
    folder = await asyncio.to_thread(_new_folder, folder)
    try:
        for file, place in zip(sealed.files, await asyncio.to_thread(places, sealed.files), strict=True):
            await save_file(sealed, file, folder, place)
            if file.executable:
                await asyncio.to_thread(_make_executable, folder / place)
        for place in portable_paths(sealed.empty_folders):
            await asyncio.to_thread(_make_folders, folder, PurePosixPath(place))
    except BaseException:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)
        raise
    return folder


async def copy_for_upload(
    stored: StoredFiles, files: tuple[WorkFile, ...], folder: Path, on_progress: Progress | None = None
) -> list[Preflight]:
    """Copy stored files into an empty `folder` so that they can go into a new blob under the same names.

    Raises CannotOpen, NodeRefused, DocumentFailed.
    """
    copies = []
    done, total = 0, sum(file.size for file in files)
    for file, place in zip(files, await asyncio.to_thread(places, files), strict=True):
        await save_file(stored, file, folder, place)
        warning = _("The file is damaged. Save or copy it again.") if file.damaged else ""
        copies.append(Preflight(os.fsencode(folder / place), file, warning=warning, kept=True))
        done += file.size
        if on_progress is not None and (len(copies) % 50 == 0 or file.size > PLAIN_CHUNK_BYTES):
            on_progress(done, total)
    return copies


def places(files: tuple[WorkFile, ...]) -> list[str]:
    """Where files that somebody named lie in a folder of their own."""
    return portable_paths([file.name for file in files], SAVED_PATH_BYTES)


async def save_file(sealed: StoredFiles, file: WorkFile, folder: Path, place: str) -> None:
    """Write a file to its `place` below a folder, in place of what lies there: beside it first, until it is
    proved whole. Raises CannotOpen, NodeRefused, DocumentFailed."""
    if file.size <= PLAIN_CHUNK_BYTES:  # one trip to the worker thread: a project has thousands of these
        await asyncio.to_thread(_save_small, folder, place, await sealed.read(file))
        return
    sink = await asyncio.to_thread(_Sink, folder, place)
    try:
        async for piece in sealed.pieces(file):
            await asyncio.to_thread(sink.write, piece)
        await asyncio.to_thread(sink.finish)
    finally:
        await asyncio.to_thread(sink.close)


def _save_small(folder: Path, place: str, data: bytes) -> None:
    with contextlib.closing(_Sink(folder, place)) as sink:
        sink.write(data)
        sink.finish()


def _make_executable(path: Path) -> None:
    with contextlib.suppress(OSError):  # FAT and some network shares have no permission bits
        mode = path.stat().st_mode
        path.chmod(mode | (mode & 0o444) >> 2)


def _new_folder(folder: Path) -> Path:
    made, number = folder, 1
    while True:
        try:
            made.mkdir()
            return made
        except FileExistsError:
            number += 1
            made = folder.with_name(portable(folder.name, end=f" ({number})"))
        except OSError as error:
            raise cannot_write(folder, error) from error


def _make_folders(folder: Path, below: PurePosixPath) -> None:
    """Create `below` and its parents inside `folder`, without following links."""
    path = folder
    for part in below.parts:
        path /= part
        try:
            path.mkdir(exist_ok=True)
        except OSError as error:
            raise cannot_write(path, error) from error
        if path.is_symlink():
            raise DocumentFailed(
                _("It is a link to another place."), where=str(path), next_step=_("Choose another folder.")
            )


class _Sink:
    """A file that is being written. Every method blocks; those that write raise DocumentFailed."""

    def __init__(self, folder: Path, place: str) -> None:
        _make_folders(folder, PurePosixPath(place).parent)
        self._path = path = folder / place
        self._part = path.with_name(path.name + _PART)
        try:
            remove(self._part, missing_ok=True)
            # A new file: nothing that lies there is followed or written over.
            self._file = self._part.open("xb")
        except OSError as error:
            raise cannot_write(path, error) from error

    def write(self, piece: bytes) -> None:
        try:
            self._file.write(piece)
        except OSError as error:
            raise cannot_write(self._path, error) from error

    def finish(self) -> None:
        """Put the file in its place."""
        try:
            self._file.close()
            replace(self._part, self._path)
        except OSError as error:
            raise cannot_write(self._path, error) from error

    def close(self) -> None:
        """Leave nothing half behind."""
        with contextlib.suppress(OSError):
            self._file.close()
            remove(self._part, missing_ok=True)


def cannot_write(path: Path, error: OSError) -> DocumentFailed:
    """The error for a disk that does not take a file."""
    return DocumentFailed(
        _("The file could not be written: {reason}.").format(reason=error.strerror or error),
        where=str(path),
        next_step=_("Choose another folder, or make room on the disk, then download again: it goes on."),
    )
