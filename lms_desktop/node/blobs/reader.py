"""Read-only access to a blob store from another process, whether or not its node is running."""

import sqlite3
from pathlib import Path

from lms_desktop.node.blobs.chunk_files import chunk_path
from lms_desktop.node.blobs.small_objects import DATABASE_FILE, read_object
from lms_desktop.node.storage.database import connect_reader
from lms_desktop.system import filesystem


class BlobReader:
    """Reads the store at `folder`. Call `close` when done.

    Reads return None for what is not stored, and raise `OSError` for what is unreadable. The caller verifies
    the hashes.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._db: sqlite3.Connection | None = None

    def close(self) -> None:
        if self._db is not None:
            self._db.close()

    def raw_manifest(self, digest: bytes) -> bytes | None:
        """Return a serialised manifest."""
        return self._read_small(digest)

    def chunk(self, digest: bytes) -> bytes | None:
        """Return a chunk of any size."""
        try:
            return self._read_small(digest) or filesystem.read(chunk_path(self.folder, digest))
        except FileNotFoundError:
            return None

    def _read_small(self, digest: bytes) -> bytes | None:
        try:
            if self._db is None:
                path = self.folder / DATABASE_FILE
                if not filesystem.exists(path):
                    return None
                self._db = connect_reader(path)
            is_created = self._db.execute("SELECT 1 FROM sqlite_master LIMIT 1").fetchall()
            return read_object(self._db, digest) if is_created else None
        except sqlite3.Error as error:
            raise OSError(f"{DATABASE_FILE}: {error}") from error
