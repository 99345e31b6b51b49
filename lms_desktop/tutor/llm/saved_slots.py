"""The files in which llama.cpp has saved its state after reading a passage.

Reading the passage takes most of an answer's time on a CPU, and restoring a file takes almost none. A file
holds the instructions and one passage, and never a student's words. It does hold course text, so it is
deleted as soon as its page changes or is withdrawn.

A file is named COURSE.PAGE.PASSAGE.CHECKSUM, so the folder needs no index that could disagree with it.
llama.cpp has no checksum of its own, and would answer from a damaged file with nonsense.
"""

import hashlib
import os
import shutil
import threading
import time
import zlib
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from lms_desktop.system import filesystem
from lms_desktop.trust.tutor_messages import QuotedPassage

MAX_BYTES: Final = 8 << 30
MAX_SHARE_OF_FREE_SPACE: Final = 0.1
ASKED_FOR_S: Final = 30 * 86_400
"""For this long after a question, reading ahead does not replace the passage that it was about."""
_MODEL_FILE: Final = "model"
_BLOCK_BYTES: Final = 1 << 20

PageId = tuple[int, int, int]
"""A document's ID, the number of one of its files, and a page of that."""


class _File(NamedTuple):
    """A saved slot. Its modification time is `asked_at`, which is 0 if it was only read ahead."""

    name: str
    course: int
    page: str
    size: int
    asked_at: float


def digest(text: str) -> str:
    """Return a short hash for a file's name."""
    return hashlib.blake2b(text.encode(), digest_size=12).hexdigest()


class SavedSlots:
    """A folder of saved slots within a disk limit. Its methods are thread-safe, and block on the disk.

    The files are only a cache, so disk errors are ignored.

    Attributes:
        hits: How many times `find` has returned a file.
    """

    def __init__(self, folder: Path, max_bytes: int = MAX_BYTES) -> None:
        self.folder: Final = folder
        self.hits = 0
        self._max_bytes = max_bytes
        self._lock = threading.Lock()
        self._files: dict[str, _File] = {}  # by the digest of the passage
        self._pages: dict[int, Mapping[PageId, str]] = {}
        with suppress(OSError):
            for path in folder.iterdir():
                self._register(path)

    def _register(self, path: Path) -> None:
        match path.name.split("."):
            case [course, page, passage, _checksum] if course.isdecimal() and passage not in self._files:
                status = path.stat()
                self._files[passage] = _File(path.name, int(course), page, status.st_size, status.st_mtime)
            case _ if path.name != _MODEL_FILE:
                self._unlink(path.name)  # llama.cpp was still writing it

    def open(self, model: str) -> bool:
        """Prepare the folder for a model, deleting the files of any other. Return whether it is usable."""
        marker = self.folder / _MODEL_FILE
        with self._lock:
            try:
                self.folder.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
                if not marker.exists() or marker.read_bytes() != model.encode():
                    self._delete_where(lambda _file: True)
                    filesystem.write_atomically(marker, model.encode(), 0o600)
            except OSError:
                return False
        return True

    def set_pages(self, course: int, pages: Mapping[PageId, str]) -> None:
        """Record the digest of each page of a course that may be saved, and delete the files of others."""
        current = set(pages.values())
        with self._lock:
            self._pages[course] = pages
            self._delete_where(lambda file: file.course == course and file.page not in current)

    def keep_courses(self, courses: Collection[int]) -> None:
        """Delete the files of all other courses."""
        with self._lock:
            self._pages = {course: pages for course, pages in self._pages.items() if course in courses}
            self._delete_where(lambda file: file.course not in courses)

    def has(self, source: QuotedPassage) -> bool:
        """Return whether a passage is saved. This does not touch the disk."""
        return digest(source.quote) in self._files

    def find(self, source: QuotedPassage) -> str | None:
        """Return the name of a passage's file for a question, or None. A damaged file is deleted."""
        key = digest(source.quote)
        file = self._files.get(key)
        if file is None:
            return None
        with suppress(OSError):
            if file.name.endswith(f".{_checksum(self.folder / file.name)}"):
                os.utime(self.folder / file.name)
                with self._lock:
                    if key in self._files:
                        self._files[key] = file._replace(asked_at=time.time())
                    self.hits += 1
                return file.name
        self.discard(source)
        return None

    def discard(self, source: QuotedPassage) -> None:
        """Delete a passage's file, if it has one."""
        with self._lock:
            self._delete(digest(source.quote))

    def make_room(self, source: QuotedPassage, preferred: Collection[str] | None = None) -> bool:
        """Delete files until one more is likely to fit. Return whether `source` should be saved.

        Args:
            preferred: When reading ahead, the digests of the more useful passages, which are kept. So are
                those that were asked about. None for a question, which may replace any file.
        """
        with self._lock:
            if self._locate(source) is None:
                return False
            spare = [
                key
                for key, file in self._files.items()
                if preferred is None or (key not in preferred and time.time() - file.asked_at > ASKED_FOR_S)
            ]
            return self._shrink(spare, max((file.size for file in self._files.values()), default=1))

    def add(self, source: QuotedPassage, temporary: str, *, is_asked: bool) -> None:
        """Keep the file that llama.cpp has written, unless its page has gone or it does not fit."""
        key = digest(source.quote)
        with suppress(OSError):
            checksum = _checksum(self.folder / temporary)
            with self._lock:
                if (location := self._locate(source)) is not None:
                    course, page = location
                    path = self.folder / f"{course}.{page}.{key}.{checksum}"
                    self._delete(key)
                    if not is_asked:
                        os.utime(self.folder / temporary, (0, 0))
                    filesystem.replace(self.folder / temporary, path)
                    self._register(path)
                    self._shrink([key], 0)
        self._unlink(temporary)

    def abandon(self, temporary: str) -> None:
        """Delete what llama.cpp has written of a file that it could not finish."""
        self._unlink(temporary)

    def _locate(self, source: QuotedPassage) -> tuple[int, str] | None:
        """Return the course and the digest of a passage's page, or None if it may not be saved."""
        page_id = (source.document, source.file, source.page)
        found = ((course, pages[page_id]) for course, pages in self._pages.items() if page_id in pages)
        return next(found, None)

    def _shrink(self, spare: Collection[str], needed: int) -> bool:
        """Delete `spare` files, least recently asked about first. Return whether `needed` bytes then fit."""
        used = sum(file.size for file in self._files.values())
        try:
            free = shutil.disk_usage(self.folder).free
        except OSError:
            return False
        limit = min(self._max_bytes, MAX_SHARE_OF_FREE_SPACE * (free + used))
        for key in sorted(spare, key=lambda key: self._files[key].asked_at):
            if used + needed <= limit:
                break
            used -= self._files[key].size
            self._delete(key)
        return used + needed <= limit

    def _delete_where(self, is_unwanted: Callable[[_File], bool]) -> None:
        for key in [key for key, file in self._files.items() if is_unwanted(file)]:
            self._delete(key)

    def _delete(self, key: str) -> None:
        if (file := self._files.pop(key, None)) is not None:
            self._unlink(file.name)

    def _unlink(self, name: str) -> None:
        with suppress(OSError):  # the next worker finds it again
            filesystem.remove(self.folder / name, missing_ok=True)


def _checksum(path: Path) -> str:
    checksum = 0
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            checksum = zlib.crc32(block, checksum)
    return f"{checksum:08x}"
