"""Large chunks, stored as one file each, and the index that saves listing them at start-up.

File names are hex digits of hashes, so no name from a user or peer ever becomes a path. Writes are atomic
(temporary file, fsync, rename, directory fsync). The 256 folders are created together, so that a chunk costs
only those two fsyncs.

The index is used only to account for space, never to decide that a chunk is present. It is therefore not
fsynced, and losing it or failing to write it costs only a scan of the folders.
"""

import logging
import os
import re
import secrets
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from lms_desktop.node.blobs.small_objects import StoredObject
from lms_desktop.system import filesystem
from lms_desktop.trust.manifest import chunk_hash

INDEX_FILE: Final = "index.db"
_QUARANTINE_SUFFIX: Final = ".damaged"
_FILE_NAME: Final = re.compile(r"([0-9a-f]{64})(\.damaged)?")
_SCHEMA: Final = "CREATE TABLE chunks (digest BLOB PRIMARY KEY, size INTEGER NOT NULL) STRICT, WITHOUT ROWID"
_log = logging.getLogger(__name__)


def chunk_path(folder: Path, digest: bytes) -> Path:
    """Return the path that a large chunk has, or would get, in the store at `folder`."""
    digits = digest.hex()
    return folder.joinpath("chunks", digits[:2], digits)


class ChunkFiles:
    """The chunk files in `folder`. Opening it never fails. Methods are thread-safe, and raise `OSError`.

    Attributes:
        used_bytes: The total size of the files, including quarantined ones.
        unreadable_folders: Those that the latest scan had to skip.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._temp_folder = folder / "tmp"
        self._lock = threading.Lock()
        """Guards the index, and is held while a file is moved into or out of its final path."""
        self._folders_lock = threading.Lock()
        self._has_folders = False
        self.used_bytes = 0
        self.unreadable_folders: list[str] = []
        filesystem.remove_folder(self._temp_folder, ignore_errors=True)
        with suppress(OSError):  # each write tries again, and reports the error
            self._temp_folder.mkdir(parents=True, exist_ok=True)
            _create_folder(folder / "chunks")
        self._index = sqlite3.connect(":memory:", check_same_thread=False)
        try:
            self._connect(folder / INDEX_FILE)
            self.used_bytes = int(self._index.execute("SELECT total(size) FROM chunks").fetchone()[0])
        except sqlite3.Error, UnicodeError:
            self._rebuild_index()

    def close(self) -> None:
        with self._lock:
            self._index.close()

    def size(self, digest: bytes) -> int | None:
        """Return the size of a chunk's file, or None if there is none."""
        return _file_size(chunk_path(self._folder, digest))

    def read(self, digest: bytes) -> bytes | None:
        """Return a chunk's unverified data, or None if it has no file."""
        try:
            return filesystem.read(chunk_path(self._folder, digest))
        except FileNotFoundError:
            return None

    def touch(self, digest: bytes, data: bytes, now: int) -> bool:
        """Renew a chunk's storage time. Return False if it is not stored intact."""
        with suppress(OSError):
            if self.read(digest) == data:
                os.utime(chunk_path(self._folder, digest), (now, now))
                return True
        return False

    def write(self, digest: bytes, data: bytes, now: int) -> None:
        """Store a chunk durably, replacing any corrupt copy."""
        path = chunk_path(self._folder, digest)
        temporary = self._temp_folder / secrets.token_hex(8)
        _create_folder(self._temp_folder)
        try:
            with temporary.open("xb") as file:
                file.write(data)
                filesystem.fsync(file)
            self._create_chunk_folders()
            _create_folder(path.parent)
            with self._lock:
                is_new = not filesystem.exists(path)
                filesystem.replace(temporary, path)
                self._record(digest, len(data))
        except OSError:
            filesystem.remove(temporary, missing_ok=True)
            raise
        try:
            filesystem.fsync_directory(path.parent)
        except OSError:
            if is_new:  # A retry would otherwise find the file, and report it as durable.
                with self._lock:
                    filesystem.remove(path)
                    self._record(digest, 0)
            raise
        with suppress(OSError):
            os.utime(path, (now, now))
            filesystem.remove(path.with_suffix(_QUARANTINE_SUFFIX), missing_ok=True)

    def _create_chunk_folders(self) -> None:
        with self._folders_lock:
            if not self._has_folders:
                parent = self._folder / "chunks"
                _create_folder(parent)
                for number in range(256):
                    with suppress(OSError):  # One bad folder must not stop writes to the others.
                        (parent / f"{number:02x}").mkdir()
                filesystem.fsync_directory(parent)
                self._has_folders = True

    def quarantine(self, digest: bytes) -> None:
        """Set a corrupt chunk file aside. Do nothing if a good copy has replaced it in the meantime."""
        path = chunk_path(self._folder, digest)
        with self._lock:
            if (data := self.read(digest)) is not None and chunk_hash(data) != digest:
                filesystem.replace(path, path.with_suffix(_QUARANTINE_SUFFIX))

    def delete(self, digest: bytes) -> int:
        """Delete a chunk and any quarantined copy. Return the bytes freed."""
        freed = 0
        with self._lock:
            for path in self._copies(digest):
                if (size := _file_size(path)) is not None:
                    filesystem.remove(path)
                    freed += size
            self._record(digest, 0)
        return freed

    def scan(self) -> list[StoredObject]:
        """List the readable chunk files, and correct the index, which may be outdated after a power cut."""
        files = list(self._walk())
        indexed = set()
        with self._lock:
            try:
                indexed = set(self._index.execute("SELECT digest, size FROM chunks"))
            except sqlite3.Error as error:
                self._on_index_error(error)
        for digest, _size in indexed ^ {(file.digest, file.size) for file in files}:
            with self._lock, suppress(OSError):
                self._record(digest, sum(_file_size(path) or 0 for path in self._copies(digest)))
        return files

    def _copies(self, digest: bytes) -> list[Path]:
        path = chunk_path(self._folder, digest)
        return [path, path.with_suffix(_QUARANTINE_SUFFIX)]

    def _walk(self) -> Iterator[StoredObject]:
        errors: list[OSError] = []
        for folder, _folders, names in os.walk(self._folder / "chunks", onerror=errors.append):
            for match in filter(None, map(_FILE_NAME.fullmatch, names)):
                with suppress(OSError):
                    stat = Path(folder, match[0]).stat()
                    yield StoredObject(bytes.fromhex(match[1]), stat.st_size, int(stat.st_mtime))
        self.unreadable_folders = [
            str(error.filename) for error in errors if not isinstance(error, FileNotFoundError)
        ]

    def _record(self, digest: bytes, size: int) -> None:
        """Update the index after a chunk's files have changed. A size of 0 removes it."""
        try:
            with self._index as index:
                old = index.execute(
                    "DELETE FROM chunks WHERE digest = ? RETURNING size", (digest,)
                ).fetchall()
                if size:
                    index.execute("INSERT INTO chunks VALUES (?, ?)", (digest, size))
            self.used_bytes += size - (old[0][0] if old else 0)
        except sqlite3.Error as error:
            self._on_index_error(error)

    def _on_index_error(self, error: sqlite3.Error) -> None:
        if not isinstance(error, sqlite3.ProgrammingError):  # raised if a write outlives `close`
            _log.warning("rebuilding the index of chunk files: %s", error)
            self._rebuild_index()

    def _connect(self, path: Path | str) -> None:
        self._index.close()
        self._index = sqlite3.connect(path, check_same_thread=False)
        self._index.executescript(
            "PRAGMA synchronous=OFF; PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=100"
        )

    def _rebuild_index(self) -> None:
        """Replace the index. If the disk cannot take it, keep it in memory until the next start."""
        sizes = {file.digest: file.size for file in self._walk()}
        self.used_bytes = sum(sizes.values())
        self._index.close()
        try:
            for suffix in ("", "-wal", "-shm"):
                filesystem.remove(self._folder / (INDEX_FILE + suffix), missing_ok=True)
            self._create_index(self._folder / INDEX_FILE, sizes)
        except (OSError, sqlite3.Error) as error:
            _log.warning("cannot write the index of chunk files: %s", error)
            self._create_index(":memory:", sizes)

    def _create_index(self, path: Path | str, sizes: dict[bytes, int]) -> None:
        self._connect(path)
        with self._index as index:
            index.execute("BEGIN")
            index.execute(_SCHEMA)
            index.executemany("INSERT INTO chunks VALUES (?, ?)", sizes.items())


def _file_size(path: Path) -> int | None:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return None


def _create_folder(folder: Path) -> None:
    """Durably create a folder and its parents."""
    if not filesystem.is_dir(folder):
        _create_folder(folder.parent)
        folder.mkdir(exist_ok=True)
        filesystem.fsync_directory(folder.parent)
