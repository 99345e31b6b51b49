"""Replaces a corrupt database of one table with a copy of its readable rows."""

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from lms_desktop.node.machine.data_dir import quarantine_file
from lms_desktop.system import filesystem

_MAX_SALVAGE_GAP: Final = 100_000


def salvage(
    path: Path,
    table: str,
    prepare: Callable[[sqlite3.Connection, Path], object],
    is_valid: Callable[[Sequence[object]], bool] = bool,
) -> Path:
    """Copy a closed database's valid rows, then quarantine it and return its new path.

    Args:
        prepare: Creates the schema.

    Raises:
        sqlite3.Error, OSError: The copy cannot be written. The database stays in place.
    """
    replacement = _replacement_path(path)
    filesystem.remove(replacement, missing_ok=True)
    replacement.touch(0o600)
    try:
        with closing(sqlite3.connect(replacement)) as db:
            prepare(db, replacement)
            db.execute("PRAGMA journal_mode=DELETE")  # so that the commit leaves a single file
            with db:
                columns = [name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))]
                for row in filter(is_valid, readable_rows(path, table)):
                    names = ",".join(columns[: len(row)])  # Corruption may have prevented a migration.
                    with suppress(sqlite3.IntegrityError):
                        db.execute(
                            f"INSERT OR REPLACE INTO {table} ({names}) VALUES ({','.join('?' * len(row))})",
                            row,
                        )
    except sqlite3.Error:
        filesystem.remove(replacement, missing_ok=True)
        raise
    return quarantine_file(path)


def finish_salvage(path: Path) -> None:
    """Move the copy that `salvage` made, if any, into place. Call this before opening the database."""
    if filesystem.exists(_replacement_path(path)) and not filesystem.exists(path):
        filesystem.replace(_replacement_path(path), path)
        filesystem.fsync_directory(path.parent)


def _replacement_path(path: Path) -> Path:
    return path.with_name(f"{path.name}.new")


def readable_rows(path: Path, table: str, first: int = 1) -> Iterator[Sequence[object]]:
    """Yield the rows of a corrupt database from row ID `first`, seeking past those that cannot be read."""
    with closing(sqlite3.connect(f"{filesystem.sqlite_uri(path)}?mode=ro", uri=True)) as db:
        db.execute("PRAGMA writable_schema=ON")  # also makes SQLite read a truncated file
        try:
            db.execute(f"SELECT * FROM {table} LIMIT 0")
        except sqlite3.DatabaseError, UnicodeError:
            return
        rowid = last_read = first - 1
        while rowid - last_read < _MAX_SALVAGE_GAP:
            rowid += 1
            with suppress(sqlite3.DatabaseError, UnicodeError):
                row = db.execute(
                    f"SELECT rowid, * FROM {table} WHERE rowid >= ? LIMIT 1", (rowid,)
                ).fetchone()
                if row is None:
                    return
                rowid = last_read = max(rowid, row[0])
                yield row[1:]
