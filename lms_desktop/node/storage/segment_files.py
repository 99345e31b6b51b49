"""File operations for segments.

Files are written incrementally under a temporary name, which bounds memory use, and are then renamed
atomically and durably.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import accumulate, count
from pathlib import Path
from typing import Final, Protocol

from lms_desktop.node.machine.data_dir import unique_timestamped_path
from lms_desktop.node.storage import segment_format
from lms_desktop.system import filesystem

SEGMENTS_DIR: Final = "segments"
_QUARANTINE_SUFFIX: Final = ".damaged"
_TEMP_SUFFIX: Final = ".tmp-"


class SegmentFileSystem(Protocol):
    """A flat directory of files. All methods block, are thread-safe and may raise `OSError`."""

    def read(self, name: str, start: int = 0, length: int = -1) -> bytes:
        """Read up to `length` bytes from offset `start`, or to the end if `length` is -1."""

    def create_temp(self, name: str) -> str:
        """Create an empty temporary file that can later replace `name`. Return its unique name."""

    def write(self, temp_name: str, start: int, data: bytes) -> None:
        """Write to a temporary file at offset `start`."""

    def commit(self, temp_name: str, name: str) -> None:
        """Atomically and durably replace `name` with a temporary file."""

    def discard(self, temp_name: str) -> None:
        """Delete a temporary file, unless it has been committed."""

    def zero(self, name: str, ranges: Sequence[tuple[int, int]]) -> None:
        """Durably overwrite the (offset, length) ranges with zeros."""

    def quarantine(self, name: str) -> str:
        """Rename a corrupt file and return its new name."""

    def remove_quarantined(self, name: str) -> None:
        """Delete the quarantined copies of a file."""

    def remove_all(self) -> None:
        """Delete all files except quarantined ones."""


class SegmentDirectory:
    """A `SegmentFileSystem` on disk. The directory is created on the first write."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._temp_ids = count(1)

    def read(self, name: str, start: int = 0, length: int = -1) -> bytes:
        with filesystem.retry_if_locked((self._folder / name).open, "rb") as file:
            file.seek(start)
            return file.read(length)

    def create_temp(self, name: str) -> str:
        if not filesystem.is_dir(self._folder):
            self._folder.mkdir(mode=filesystem.SERVICE_FOLDER_MODE)
            filesystem.fsync_directory(self._folder.parent)
        temp_name = f"{name}{_TEMP_SUFFIX}{next(self._temp_ids)}"
        (self._folder / temp_name).touch(0o600)
        return temp_name

    def write(self, temp_name: str, start: int, data: bytes) -> None:
        with filesystem.retry_if_locked((self._folder / temp_name).open, "r+b") as file:
            file.seek(start)
            file.write(data)

    def commit(self, temp_name: str, name: str) -> None:
        path = self._folder / temp_name
        with filesystem.retry_if_locked(path.open, "r+b") as file:
            filesystem.fsync(file)
        path.chmod(0o600)  # The umask may have cleared some of the bits.
        filesystem.replace(path, self._folder / name)
        filesystem.fsync_directory(self._folder)

    def discard(self, temp_name: str) -> None:
        filesystem.remove(self._folder / temp_name, missing_ok=True)

    def remove_temp_files(self) -> None:
        """Delete temporary files left by an earlier process."""
        for path in self._folder.glob(f"*{_TEMP_SUFFIX}*"):
            filesystem.remove(path)

    def size_bytes(self) -> int:
        """Return the total size, excluding temporary and quarantined files, which may vanish at any time."""
        paths = (
            path
            for path in self._folder.glob("*")
            if not path.suffix.startswith((_TEMP_SUFFIX, _QUARANTINE_SUFFIX))
        )
        return sum(path.stat().st_size for path in paths)

    def zero(self, name: str, ranges: Sequence[tuple[int, int]]) -> None:
        with filesystem.retry_if_locked((self._folder / name).open, "r+b") as file:
            for start, length in ranges:
                file.seek(start)
                file.write(bytes(length))
            filesystem.fsync(file)

    def quarantine(self, name: str) -> str:
        target = unique_timestamped_path(self._folder / (name + _QUARANTINE_SUFFIX))
        filesystem.replace(self._folder / name, target)
        filesystem.fsync_directory(self._folder)
        return target.name

    def remove_quarantined(self, name: str) -> None:
        for path in self._folder.glob(f"{name}{_QUARANTINE_SUFFIX}*"):
            filesystem.remove(path)

    def remove_all(self) -> None:
        for path in self._folder.glob("*"):
            if _QUARANTINE_SUFFIX not in path.name:
                filesystem.remove(path)


class PayloadWriter:
    """Streams the payload file of a segment with `size` entries.

    It does not use the database and may be called from any thread, one at a time.
    """

    def __init__(self, files: SegmentFileSystem, name: str, number: int, size: int) -> None:
        self._files = files
        self._name = name
        self._number = number
        self._size = size
        self._temp_name: str | None = None
        self._offsets = [0]

    def add(self, payloads: Sequence[bytes]) -> None:
        """Append payloads to the temporary file."""
        if self._temp_name is None:
            self._temp_name = self._files.create_temp(self._name)
        offset = segment_format.payloads_start(self._size) + self._offsets[-1]
        self._offsets += accumulate(map(len, payloads), initial=self._offsets.pop())
        self._files.write(self._temp_name, offset, b"".join(payloads))

    def commit(self) -> None:
        """Write the offset table and durably move the file into place.

        Raises:
            SegmentCorruptError: The payloads exceed 4 GiB.
            OSError: The file cannot be written.
        """
        if self._temp_name is None:
            raise ValueError("cannot commit an empty segment")
        self._files.write(
            self._temp_name, 0, segment_format.encode_payloads_header(self._number, self._size, self._offsets)
        )
        self._files.commit(self._temp_name, self._name)

    def discard(self) -> None:
        """Delete the temporary file, unless it has been committed."""
        if self._temp_name is not None:
            self._files.discard(self._temp_name)


@contextmanager
def open_payload_writer(
    files: SegmentFileSystem, name: str, number: int, size: int
) -> Iterator[PayloadWriter]:
    """Yield a `PayloadWriter` whose output is discarded on exit unless it was committed."""
    writer = PayloadWriter(files, name, number, size)
    try:
        yield writer
    finally:
        writer.discard()
