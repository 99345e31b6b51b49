"""Save stored files to disk. Each is written atomically, and never outside the chosen folder."""

import contextlib
import os
from pathlib import Path, PurePosixPath
from typing import BinaryIO

from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.blobs import FileEntry, Progress, StoredFiles
from lms_desktop.client.files.file_names import MAX_SAVED_PATH_BYTES, portable_name, portable_paths
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.i18n import _
from lms_desktop.system.filesystem import remove, remove_folder, replace
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES

_PARTIAL_SUFFIX = ".lms.part"


async def save_all(stored: StoredFiles, folder: Path) -> Path:
    """Save all files into a new folder, which is removed again on failure.

    Returns:
        The folder created. A number is appended to its name if `folder` exists.

    Raises the same errors as `save_file`.
    """
    created: list[Path] = []  # filled by the thread, whose result a cancellation would discard
    try:
        await finish_in_thread(lambda: created.append(create_unique_folder(folder)))
        folder = created[0]
        for file, relative_path in zip(
            stored.files, await finish_in_thread(safe_relative_paths, stored.files), strict=True
        ):
            await save_file(stored, file, folder, relative_path)
            if file.executable:
                await finish_in_thread(_make_executable, folder / relative_path)
        for relative_path in portable_paths(stored.empty_folders):
            await finish_in_thread(_make_folders, folder, PurePosixPath(relative_path))
    except BaseException:
        if created:
            await finish_in_thread(remove_folder, created[0], ignore_errors=True)
        raise
    return folder


async def copy_for_upload(
    stored: StoredFiles, files: tuple[FileEntry, ...], folder: Path, on_progress: Progress | None = None
) -> list[CheckedFile]:
    """Copy stored files into an empty `folder` so that they can go into a new blob under the same names.

    Raises the same errors as `save_file`.
    """
    copies = []
    done = 0
    total = sum(file.size for file in files)
    for file, relative_path in zip(files, await finish_in_thread(safe_relative_paths, files), strict=True):
        await save_file(stored, file, folder, relative_path)
        warning = _("The file is damaged. Save or copy it again.") if file.damaged else ""
        copies.append(
            CheckedFile(os.fsencode(folder / relative_path), file, warning=warning, is_carried_over=True)
        )
        done += file.size
        if on_progress is not None and (len(copies) % 50 == 0 or file.size > PLAIN_CHUNK_BYTES):
            on_progress(done, total)
    return copies


def safe_relative_paths(files: tuple[FileEntry, ...]) -> list[str]:
    """Map untrusted file names to distinct relative paths that are valid on any file system."""
    return portable_paths([file.name for file in files], MAX_SAVED_PATH_BYTES)


async def save_file(stored: StoredFiles, file: FileEntry, folder: Path, relative_path: str) -> None:
    """Download a file to `folder / relative_path`, replacing any existing file once it is verified.

    Raises:
        CannotDecryptError: Decryption or hash verification failed.
        NodeRequestError: The blob is unavailable.
        FileWriteError: The file cannot be written.
    """
    if file.size <= PLAIN_CHUNK_BYTES:  # one thread hop, since a project can have thousands of these
        await finish_in_thread(save_bytes, folder, relative_path, await stored.read(file))
        return
    writer = _AtomicWriter(folder, relative_path)
    try:
        await finish_in_thread(writer.open)
        async for chunk in stored.stream(file):
            await finish_in_thread(writer.write, chunk)
        await finish_in_thread(writer.finish)
    finally:
        await finish_in_thread(writer.close)


def save_bytes(folder: Path, relative_path: str, data: bytes) -> None:
    """Write a file atomically, without following links. It blocks, and raises `FileWriteError`."""
    with contextlib.closing(_AtomicWriter(folder, relative_path)) as writer:
        writer.open()
        writer.write(data)
        writer.finish()


def _make_executable(path: Path) -> None:
    with contextlib.suppress(OSError):  # FAT and some network shares have no permission bits
        mode = path.stat().st_mode
        path.chmod(mode | (mode & 0o444) >> 2)


def create_unique_folder(folder: Path) -> Path:
    """Create a folder, adding a number to its name if it exists. Raises FileWriteError."""
    candidate = folder
    number = 1
    while True:
        try:
            candidate.mkdir()
            return candidate
        except FileExistsError:
            number += 1
            candidate = folder.with_name(portable_name(folder.name, suffix=f" ({number})"))
        except OSError as error:
            raise file_write_error(folder, error) from error


def _make_folders(folder: Path, relative_path: PurePosixPath) -> None:
    """Create `relative_path` and its parents inside `folder`, without following links."""
    path = folder
    for part in relative_path.parts:
        path /= part
        try:
            path.mkdir(exist_ok=True)
        except OSError as error:
            raise file_write_error(path, error) from error
        if path.is_symlink():
            raise FileWriteError(
                _("Links and shortcuts are not supported."),
                location=str(path),
                hint=_("Choose another folder."),
            )


class _AtomicWriter:
    """Writes to a temporary file and renames it on `finish`. All methods block."""

    def __init__(self, folder: Path, relative_path: str) -> None:
        self._folder = folder
        self._subfolder = PurePosixPath(relative_path).parent
        self._path = folder / relative_path
        self._part = self._path.with_name(self._path.name + _PARTIAL_SUFFIX)
        self._file: BinaryIO | None = None

    def open(self) -> None:
        _make_folders(self._folder, self._subfolder)
        try:
            remove(self._part, missing_ok=True)
            # Exclusive creation does not follow links or overwrite.
            self._file = self._part.open("xb")
        except OSError as error:
            raise file_write_error(self._path, error) from error

    def write(self, chunk: bytes) -> None:
        assert self._file is not None
        try:
            self._file.write(chunk)
        except OSError as error:
            raise file_write_error(self._path, error) from error

    def finish(self) -> None:
        assert self._file is not None
        try:
            self._file.close()
            replace(self._part, self._path)
        except OSError as error:
            raise file_write_error(self._path, error) from error

    def close(self) -> None:
        """Remove the temporary file if it still exists."""
        if self._file is None:
            return
        with contextlib.suppress(OSError):
            self._file.close()
        with contextlib.suppress(OSError):
            remove(self._part, missing_ok=True)


def file_write_error(path: Path, error: OSError) -> FileWriteError:
    """Convert an OSError from saving `path` into a user-facing error."""
    return FileWriteError(
        _("The file could not be saved: {reason}.").format(reason=error.strerror or error),
        location=str(path),
        hint=_("Choose another folder or free up disk space, then download again."),
    )
