"""The list of files that are in year archives, and that computers therefore need not store.

An administrator's app names each file that it has read back from two drives. A file that arrived later, or
could not be copied, is never on the list. The rules do not check what a file is used for, because manifest
hashes are erasable and a rule must not depend on them. Each node checks that itself before it deletes a file.

A *listing* is one `YearFilesFree`. It has no effect until its waiting period has ended. It then
counts only for earlier uses of its files, in the courses that had ended with its year when the wait started.

See docs/design/files.md#year-archives.
"""

from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import Role, require_administrator, require_established, role_of
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    active_rules_version,
    insert,
    register_tables,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import Command, Database, Number, length_range
from lms_desktop.school.waits import (
    WaitKind,
    WaitRow,
    WaitState,
    ended_waits,
    register_wait_kind,
    running_wait,
    start_wait,
)
from lms_desktop.school.years import is_year_finished, last_year_sql

FINGERPRINT_BYTES: Final = 12
"""Among ten million files, the probability that any two share a fingerprint is below 1e-15."""
MAX_FILES_PER_COMMAND: Final = 4_000
VERIFY_INTERVAL_MS: Final = 365 * DAY

Fingerprints = Annotated[
    tuple[Annotated[bytes, length_range(FINGERPRINT_BYTES)], ...], length_range(1, MAX_FILES_PER_COMMAND)
]


class YearFilesFree(Command):
    """Declare that two copies of a finished year's archive contain these files (administrators).

    It starts the year's waiting period again, so that no file can be added on the last day.
    """

    year: Number
    files: Fingerprints


class YearFilesAttach(Command):
    """Require storage nodes to store these files of a year archive again (administrators)."""

    year: Number
    files: Fingerprints


class YearArchiveVerify(Command):
    """Declare that both copies of a year's archive have just been read back in full (administrators)."""

    year: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_freed_files (
    fingerprint BLOB NOT NULL,
    listing INTEGER NOT NULL,
    PRIMARY KEY (fingerprint, listing)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_file_listings (
    listing INTEGER PRIMARY KEY,
    year INTEGER NOT NULL,
    wait INTEGER NOT NULL,
    has_lapsed INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE IF NOT EXISTS school_listed_courses (
    wait INTEGER NOT NULL,
    course INTEGER NOT NULL,
    PRIMARY KEY (wait, course)
) WITHOUT ROWID;
""")


def file_fingerprint(manifest: bytes) -> bytes:
    """Shorten a manifest hash, because every computer keeps the list of freed files for ever."""
    return manifest[:FINGERPRINT_BYTES]


def _ended_listings_sql(manifest: str) -> str:
    return f"""school_freed_files ff CROSS JOIN school_file_listings fl ON fl.listing = ff.listing
        CROSS JOIN school_waits fw ON fw.wait = fl.wait AND fw.state = {WaitState.ENDED:d}
        WHERE ff.fingerprint = substr({manifest}, 1, {FINGERPRINT_BYTES})"""


def archive_year_sql(manifest: str, course: str, position: str, *, with_lapsed: bool = True) -> str:
    """Return an SQL expression: the year whose archive has a file, or NULL if this use of it is not freed.

    The arguments are named parameters or qualified columns. `position` is the log index of the use.
    Without `with_lapsed`, only the listings that still allow deletion count. See `lapse_listings`.
    """
    return f"""(SELECT fl.year FROM {_ended_listings_sql(manifest)} AND fl.listing > {position}
        AND ({with_lapsed:d} OR NOT fl.has_lapsed) AND EXISTS (
            SELECT 1 FROM school_listed_courses fc WHERE fc.wait = fl.wait AND fc.course = {course}))"""


def archive_year_name(db: Database, manifest: bytes) -> str | None:
    """Return the name of the year that last listed a file, or None unless it `is_freed`."""
    sql = f"""SELECT name FROM school_years
        WHERE id = (SELECT fl.year FROM {_ended_listings_sql("?")} ORDER BY ff.listing DESC)"""
    row = db.execute(sql, (manifest,)).fetchone()
    return None if row is None else row[0]


class ArchiveYearRow(Row):
    """The name of a year that has an archive."""

    name: str


@query
def get_archive_year(db: Database, item: int) -> list[ArchiveYearRow]:
    """Return the year whose archive has the file of an item, or no rows if the file is not freed."""
    sql = f"""SELECT y.name FROM school_items i CROSS JOIN school_years y
        WHERE i.item = ? AND y.id = {archive_year_sql("i.manifest", "i.course", "i.position")}"""
    return fetch_rows(ArchiveYearRow, db.execute(sql, (item,)))


def is_freed(db: Database, manifest: bytes) -> bool:
    """Return whether a listing whose wait has ended names this manifest hash.

    The listing may not count for every use. Check `iter_needed_files` before deleting or omitting the file.
    """
    return archive_year_name(db, manifest) is not None


def has_freed_files(db: Database) -> bool:
    """Return whether files have ever been freed."""
    return bool(ended_waits(db, WaitKind.FREE))


def has_listed_files(db: Database, year_id: int) -> bool:
    """Return whether any of a year's files are freed, or are waiting to be."""
    sql = "SELECT 1 FROM school_file_listings CROSS JOIN school_freed_files USING (listing) WHERE year = ?"
    return db.execute(sql, (year_id,)).fetchone() is not None


def lapse_listings(db: Database, year_id: int) -> None:
    """Stop the listings of a reopened year from deleting files, even after the year is finished again.

    They are kept, because they say which archive has the files that have already been deleted.
    """
    db.execute("UPDATE school_file_listings SET has_lapsed = 1 WHERE year = ?", (year_id,))


def _require_year_name(db: Database, year_id: int) -> str:
    (name,) = require_row(db, Outcome.UNKNOWN_YEAR, "SELECT name FROM school_years WHERE id = ?", (year_id,))
    return str(name)


@rule(
    YearFilesFree,
    820,
    N_("{who} tried to move files to a year archive."),
    N_("{who} started the waiting period for freeing files of {subject}."),
)
def _apply_year_files_free(db: Database, command: YearFilesFree, ctx: CommandContext) -> RuleResult:
    require_established(db, ctx)
    name = _require_year_name(db, command.year)
    require(is_year_finished(db, command.year), Outcome.YEAR_NOT_FINISHED)
    if earlier := running_wait(db, WaitKind.FREE, command.year):
        db.execute("UPDATE school_file_listings SET wait = ? WHERE wait = ?", (ctx.index, earlier.wait))
    wait_id = start_wait(db, WaitKind.FREE, command.year, ctx)
    insert(db, "school_file_listings", listing=ctx.index, year=command.year, wait=wait_id)
    sql = f"""INSERT INTO school_listed_courses SELECT ?, c.course FROM school_courses c
        WHERE c.archived AND {last_year_sql("c.course")} = ?"""
    db.execute(sql, (wait_id, command.year))
    rows = [(fingerprint, ctx.index) for fingerprint in command.files]
    db.executemany("INSERT OR IGNORE INTO school_freed_files VALUES (?, ?)", rows)
    return RuleResult((command.year, len(rows)), Changes.SCHOOL, subject=name)


def _delete_listings(db: Database, wait: WaitRow) -> None:
    db.execute("DELETE FROM school_listed_courses WHERE wait = ?", (wait.wait,))
    sql = "DELETE FROM school_file_listings WHERE wait = ? RETURNING listing"
    listings = [listing for (listing,) in db.execute(sql, (wait.wait,))]
    if listings:
        db.execute(f"DELETE FROM school_freed_files WHERE listing IN {id_list_sql(listings)}")


def _may_cancel(db: Database, wait: WaitRow, person: int) -> bool:
    return role_of(db, person) is Role.ADMINISTRATOR


register_wait_kind(WaitKind.FREE, on_cancel=_delete_listings, may_cancel=_may_cancel)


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
    sql = """DELETE FROM school_freed_files AS f WHERE fingerprint = ?
        AND (SELECT year FROM school_file_listings l WHERE l.listing = f.listing) = ?"""
    db.executemany(sql, rows)
    return RuleResult((command.year, len(rows)), Changes.SCHOOL, subject=name)


@rule(
    YearArchiveVerify,
    822,
    N_("{who} tried to verify a year archive."),
    N_("{who} verified both copies of the year archive {subject}."),
    since=3,
)
def _apply_year_archive_verify(db: Database, command: YearArchiveVerify, ctx: CommandContext) -> RuleResult:
    """The audit entry is the only record. It points at the year's first listing, by which it is found."""
    require_administrator(db, ctx)
    name = _require_year_name(db, command.year)
    sql = "SELECT min(listing) FROM school_file_listings WHERE year = ?"
    (listing,) = db.execute(sql, (command.year,)).fetchone()
    return RuleResult((command.year,), Changes.SCHOOL, subject=name, subject_index=listing)


class YearArchiveRow(Row):
    """A year that has files only in its archive, and when that was written or last verified (Unix ms)."""

    year: int
    name: str
    verified_at: int


@query
def list_year_archives(db: Database) -> list[YearArchiveRow]:
    """Return the years that have freed files, oldest first.

    A later listing is no verification, because its drives may lack the files of the earlier ones.
    """
    sql = f"""
        WITH ended AS (
            SELECT l.listing, l.year FROM school_file_listings l
            CROSS JOIN school_waits w ON w.wait = l.wait AND w.state = {WaitState.ENDED:d})
        SELECT y.id AS year, y.name, max(
            (SELECT min(u.timestamp) FROM ended e CROSS JOIN school_audit u ON u.position = e.listing
                WHERE e.year = y.id),
            (SELECT coalesce(max(u.timestamp), 0) FROM ended e
                CROSS JOIN school_audit u ON u.subject_index = e.listing
                WHERE e.year = y.id AND u.kind = {YearArchiveVerify.KIND:d})) AS verified_at
        FROM school_years y
        WHERE EXISTS (SELECT 1 FROM ended WHERE year = y.id) AND EXISTS (
            SELECT 1 FROM school_freed_files WHERE listing IN (SELECT listing FROM ended WHERE year = y.id))
        ORDER BY y.first"""
    return fetch_rows(YearArchiveRow, db.execute(sql))


@query
def list_unverified_archives(db: Database, now: int) -> list[YearArchiveRow]:
    """Return the archives that have not been verified for a year, once the school can record that."""
    if active_rules_version(db) < YearArchiveVerify.SINCE:
        return []
    return [row for row in list_year_archives(db) if now - row.verified_at > VERIFY_INTERVAL_MS]
