"""Where segments lie: a folder of files that are replaced whole and durably, each by a draft that is written
piece by piece, so that few payloads lie in memory."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import accumulate, count
from pathlib import Path
from typing import Final, Protocol

from lms_desktop import files
from lms_desktop.node.machine.folder import dated, sync_folder
from lms_desktop.node.storage import segment_format as layout

FOLDER: Final = "segments"
_DAMAGED: Final = ".damaged"
_DRAFT: Final = ".draft-"


class Files(Protocol):
    """Files by name. Every method blocks on the disk, is safe from any thread, and raises OSError."""

    def read(self, name: str, start: int = 0, length: int = -1) -> bytes:
        """`length` bytes from `start` on (-1: all), fewer where the file ends before."""

    def draft(self, name: str) -> str:
        """Make an empty file that may take the place of `name`; returns its own name, which no other has."""

    def write(self, draft: str, start: int, data: bytes) -> None:
        """Write into a draft, from its byte `start` on."""

    def keep(self, draft: str, name: str) -> None:
        """Put a draft in the place of `name`: after any crash that holds the old or the new bytes; durable on
        return."""

    def remove(self, draft: str) -> None:
        """Delete a draft, unless it was kept."""

    def zero(self, name: str, ranges: Sequence[tuple[int, int]]) -> None:
        """Overwrite these (start, length) with zeros, durably."""

    def set_aside(self, name: str) -> str:
        """Keep a damaged file under another name; returns that."""

    def remove_aside(self, name: str) -> None:
        """Delete what was set aside of that file."""

    def remove_all(self) -> None:
        """Delete every file, those set aside excepted."""


class FolderFiles:
    """Files of a real folder, made when the first is written."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._numbers = count(1)

    def read(self, name: str, start: int = 0, length: int = -1) -> bytes:
        with files.patiently((self._folder / name).open, "rb") as file:
            file.seek(start)
            return file.read(length)

    def draft(self, name: str) -> str:
        if not self._folder.is_dir():
            self._folder.mkdir(mode=0o700)
            sync_folder(self._folder.parent)
        draft = f"{name}{_DRAFT}{next(self._numbers)}"
        (self._folder / draft).touch(0o600)
        return draft

    def write(self, draft: str, start: int, data: bytes) -> None:
        with files.patiently((self._folder / draft).open, "r+b") as file:
            file.seek(start)
            file.write(data)

    def keep(self, draft: str, name: str) -> None:
        path = self._folder / draft
        with files.patiently(path.open, "r+b") as file:
            os.fsync(file.fileno())
        path.chmod(0o600)  # the process's umask may have taken bits away
        files.replace(path, self._folder / name)
        sync_folder(self._folder)

    def remove(self, draft: str) -> None:
        files.remove(self._folder / draft, missing_ok=True)

    def remove_drafts(self) -> None:
        """Delete the drafts that an earlier process left. Raises OSError."""
        for path in self._folder.glob(f"*{_DRAFT}*"):
            files.remove(path)

    def kept_bytes(self) -> int:
        """The size of its files, without drafts and what was set aside: a running node renames and deletes
        those. Raises OSError."""
        kept = (path for path in self._folder.glob("*") if not path.suffix.startswith((_DRAFT, _DAMAGED)))
        return sum(path.stat().st_size for path in kept)

    def zero(self, name: str, ranges: Sequence[tuple[int, int]]) -> None:
        with files.patiently((self._folder / name).open, "r+b") as file:
            for start, length in ranges:
                file.seek(start)
                file.write(bytes(length))
            file.flush()
            os.fsync(file.fileno())

    def set_aside(self, name: str) -> str:
        aside = dated(self._folder / (name + _DAMAGED))
        files.replace(self._folder / name, aside)
        sync_folder(self._folder)
        return aside.name

    def remove_aside(self, name: str) -> None:
        for path in self._folder.glob(f"{name}{_DAMAGED}*"):
            files.remove(path)

    def remove_all(self) -> None:
        for path in self._folder.glob("*"):
            if _DAMAGED not in path.name:
                files.remove(path)


class SegmentDraft:
    """The bodies of a segment of `size` entries. `add` and `keep` work on files alone, in one thread at a
    time."""

    def __init__(self, files: Files, name: str, number: int, size: int) -> None:
        self._files = files
        self._name = name
        self._number = number
        self._size = size
        self._draft: str | None = None
        self._offsets = [0]

    def add(self, payloads: Sequence[bytes]) -> None:
        """Write the next payloads. Raises OSError."""
        if self._draft is None:
            self._draft = self._files.draft(self._name)
        place = layout.payloads_start(self._size) + self._offsets[-1]
        self._offsets += accumulate(map(len, payloads), initial=self._offsets.pop())
        self._files.write(self._draft, place, b"".join(payloads))

    def keep(self) -> None:
        """All payloads came: make the file durable. Raises OSError, SegmentDamaged where it is too large."""
        if self._draft is None:
            raise ValueError("a segment has entries")
        self._files.write(self._draft, 0, layout.bodies_start(self._number, self._size, self._offsets))
        self._files.keep(self._draft, self._name)

    def remove(self) -> None:
        """Leave nothing behind, where it was not kept. Raises OSError."""
        if self._draft is not None:
            self._files.remove(self._draft)


@contextmanager
def drafted(files: Files, name: str, number: int, size: int) -> Iterator[SegmentDraft]:
    """A draft that is gone at the end unless it was kept. Raises OSError."""
    draft = SegmentDraft(files, name, number, size)
    try:
        yield draft
    finally:
        draft.remove()
