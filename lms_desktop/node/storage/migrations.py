"""Schema versions and migrations for the databases that cannot be derived from the log.

A store's schema is a sequence of SQL scripts, of which the first creates it. `PRAGMA user_version` counts the
scripts that have run. The table `written_by` names a release that can open the file, for the error messages
of those that cannot. Every release must keep both.
"""

import sqlite3
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from lms_desktop import __version__
from lms_desktop.errors import Text, translatable
from lms_desktop.node.errors import DataVersionError, corruption_error
from lms_desktop.system import filesystem


def migrate(db: sqlite3.Connection, path: Path, migrations: Sequence[str]) -> None:
    """Run any scripts that `db` lacks, in one new transaction that the caller must commit.

    Raises:
        DataVersionError: This release cannot open the database, or a script failed. Close `db` to undo it.
        sqlite3.Error: The database is corrupt, or the disk is full.
    """
    version = check_version(db, path, migrations)
    if version == len(migrations):
        return
    scripts = list(migrations[version:])
    if not version:
        scripts.append("CREATE TABLE written_by (program TEXT) STRICT; INSERT INTO written_by VALUES (NULL)")
    try:
        db.executescript("\n;".join(("BEGIN IMMEDIATE", *scripts, f"PRAGMA user_version={len(migrations)}")))
    except sqlite3.DatabaseError as error:
        if not version or error.sqlite_errorcode & 0xFF not in (
            sqlite3.SQLITE_ERROR,
            sqlite3.SQLITE_CONSTRAINT,
        ):
            raise
        raise update_failed_error(db, path, str(error)) from error
    record_program(db)


def check_version(db: sqlite3.Connection, path: Path, migrations: Sequence[str]) -> int:
    """Return the schema version, which is 0 for an empty database. Writes nothing.

    Raises:
        DataVersionError: A newer release wrote the database, or a build from before the first release.
    """
    version: int = db.execute("PRAGMA user_version").fetchone()[0]
    if version > len(migrations):
        raise too_new_error(db, path)
    if version <= 0:
        names = {name for (name,) in db.execute("SELECT name FROM sqlite_master")}
        if "written_by" in names:
            raise corruption_error("the schema version is corrupt")
        if names:
            raise DataVersionError(
                translatable(
                    "This data is from a test version before LMS Desktop 0.1.0 and cannot be updated"
                ),
                location=str(path),
                hint=translatable(
                    "Nothing was changed. Open it with that test version, or move the data folder elsewhere "
                    "to set up this computer again."
                ),
            )
    return max(version, 0)


def read_program(db: sqlite3.Connection) -> str:
    """Return the release that `record_program` last recorded, such as "0.1.0"."""
    return str(db.execute("SELECT max(program) FROM written_by").fetchone()[0])


def record_program(db: sqlite3.Connection) -> None:
    """Record in the open transaction that this release can open the database."""
    db.execute("UPDATE written_by SET program = ?", (__version__,))


def too_new_error(db: sqlite3.Connection, path: Path) -> DataVersionError:
    """Build the error for a downgrade."""
    return DataVersionError(
        translatable("This data needs a newer version of LMS Desktop"),
        location=str(path),
        hint=translatable(
            "Nothing was changed. Install version {version} or later. On a frozen computer, thaw it first.",
            version=read_program(db),
        ),
    )


def update_failed_error(db: sqlite3.Connection, path: Path, reason: Text) -> DataVersionError:
    """Roll back a failed migration or replay, and build its error."""
    db.rollback()
    return DataVersionError(
        translatable(
            "Version {version} cannot update this data: {reason}", version=__version__, reason=reason
        ),
        location=str(path),
        hint=translatable(
            "Nothing was changed. Install version {version} again, then run “lms-desktop doctor”.",
            version=read_program(db),
        ),
    )


def connect_read_only(path: Path) -> closing[sqlite3.Connection]:
    """Open a stopped node's database without creating WAL files that the service account could not write.

    Raises:
        OSError: The file is missing, or this account cannot read it.
    """
    has_wal = path.with_name(path.name + "-wal").exists()
    filesystem.retry_if_locked(path.open, "r+b" if has_wal else "rb").close()  # clearer error than SQLite's
    mode = "mode=ro" if has_wal else "immutable=1"
    return closing(sqlite3.connect(f"{path.resolve().as_uri()}?{mode}", uri=True, timeout=1.0))
