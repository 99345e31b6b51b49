"""The list of files that are in year archives, and that computers therefore need not store (ADR 0080).

An administrator's app names each file that it has read back from two drives. A file that arrived later, or
could not be copied, is never on the list. The rules do not check what a file is used for, because manifest
hashes are erasable and a rule must not depend on them. Each node checks that itself before it deletes a file.
"""

from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, length_range
from lms_desktop.school.years import is_year_finished

FINGERPRINT_BYTES: Final = 12
"""Among ten million files, the probability that any two share a fingerprint is below 1e-15."""
MAX_FILES_PER_COMMAND: Final = 4_000

Fingerprints = Annotated[
    tuple[Annotated[bytes, length_range(FINGERPRINT_BYTES)], ...], length_range(1, MAX_FILES_PER_COMMAND)
]


class YearFilesFree(Command):
    """Declare that two copies of a finished year's archive contain these files (administrators)."""

    year: Number
    files: Fingerprints


class YearFilesAttach(Command):
    """Require storage nodes to store these files of a year archive again (administrators)."""

    year: Number
    files: Fingerprints


register_tables("""
CREATE TABLE IF NOT EXISTS school_freed_files (
    fingerprint BLOB PRIMARY KEY,
    year INTEGER NOT NULL
) WITHOUT ROWID;
""")


def file_fingerprint(manifest: bytes) -> bytes:
    """Shorten a manifest hash, because every computer keeps the list of freed files for ever."""
    return manifest[:FINGERPRINT_BYTES]


def archive_year_sql(manifest: str) -> str:
    """Return an SQL expression: the year whose archive has a freed file, or NULL if the file is not freed.

    `manifest` is a parameter or a column.
    """
    fingerprint = f"substr({manifest}, 1, {FINGERPRINT_BYTES})"
    return f"(SELECT year FROM school_freed_files WHERE fingerprint = {fingerprint})"


def archive_year_name(db: Database, manifest: bytes) -> str | None:
    """Return the name of the year whose archive has a freed file, or None if the file is not freed."""
    sql = f"SELECT name FROM school_years WHERE id = {archive_year_sql('?')}"
    row = db.execute(sql, (manifest,)).fetchone()
    return None if row is None else row[0]


class ArchiveYearRow(Row):
    """The name of a year that has an archive."""

    name: str


@query
def get_archive_year(db: Database, manifest: bytes) -> list[ArchiveYearRow]:
    """Return the year whose archive has a freed file, or no rows if the file is not freed."""
    name = archive_year_name(db, manifest)
    return [] if name is None else [ArchiveYearRow(name)]


def is_freed(db: Database, manifest: bytes) -> bool:
    """Return whether computers may delete the file with this manifest hash, because it is in an archive."""
    return archive_year_name(db, manifest) is not None


def has_freed_files(db: Database) -> bool:
    """Return whether any file is freed."""
    return db.execute("SELECT 1 FROM school_freed_files LIMIT 1").fetchone() is not None


def _require_year_name(db: Database, year_id: int) -> str:
    (name,) = require_row(db, Outcome.UNKNOWN_YEAR, "SELECT name FROM school_years WHERE id = ?", (year_id,))
    return str(name)


@rule(
    YearFilesFree,
    820,
    N_("{who} tried to move files to a year archive."),
    N_("{who} moved files to the year archive {subject}."),
)
def _apply_year_files_free(db: Database, command: YearFilesFree, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    name = _require_year_name(db, command.year)
    require(is_year_finished(db, command.year), Outcome.YEAR_NOT_FINISHED)
    rows = [(fingerprint, command.year) for fingerprint in command.files]
    db.executemany("INSERT OR IGNORE INTO school_freed_files VALUES (?, ?)", rows)
    return RuleResult((command.year, len(rows)), Changes.SCHOOL, subject=name)


@rule(
    YearFilesAttach,
    821,
    N_("{who} tried to attach a year archive."),
    N_("{who} attached files from the year archive {subject}."),
)
def _apply_year_files_attach(db: Database, command: YearFilesAttach, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    name = _require_year_name(db, command.year)
    rows = [(fingerprint, command.year) for fingerprint in command.files]
    db.executemany("DELETE FROM school_freed_files WHERE fingerprint = ? AND year = ?", rows)
    return RuleResult((command.year, len(rows)), Changes.SCHOOL, subject=name)
