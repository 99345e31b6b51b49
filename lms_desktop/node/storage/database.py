"""Opening `ledger.db`, finding damage in it, and the one row that consensus rests on.

SQLite sees damage to the form of its pages; a bit that flips within a value it hands out as if nothing were.
So what a promise rests on (term, vote, own pair) carries a hash, and the log its head chain.
"""

import os
import sqlite3
import struct
import time
from collections.abc import Sequence
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Final

from lms_desktop import files
from lms_desktop.node.errors import NewerDatabase
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.node.storage.segments import SCHEMA as SEGMENTS_SCHEMA
from lms_desktop.protocol.consensus import HardState
from lms_desktop.translation import N_
from lms_desktop.trust.primitives import hash_, tag
from lms_desktop.trust.wire import decode, encode

FILE = "ledger.db"
FORMAT = 1
CHECKPOINT_PAGES = 4000
CHECK_S: Final = 1.0
ROWS_AT_ONCE: Final = 64
_WAL_START: Final = struct.Struct(">8sI4x8s8s")  # mark and version, page size, salts, checksum
_WAL_BIG_ENDIAN: Final = 0x377F0683
_FRAME: Final = struct.Struct(">II8s8s")  # page, pages after a commit (else 0), salts, checksum
_PAGE_BYTES: Final = 4096
_DAMAGED: Final = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_TOOBIG)  # a length altered
_DISTRUSTED: Final = "-distrusted"
_SCHEMA = """
CREATE TABLE raft_meta (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    format INTEGER NOT NULL,
    incarnation BLOB
) STRICT;
CREATE TABLE raft_state (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    state BLOB NOT NULL,
    hash BLOB NOT NULL
) STRICT;
CREATE TABLE raft_log (
    idx INTEGER PRIMARY KEY,
    term INTEGER NOT NULL,
    type INTEGER NOT NULL,
    stamp INTEGER NOT NULL,
    payload BLOB NOT NULL,
    head BLOB NOT NULL,
    hash BLOB NOT NULL
) STRICT;
"""
"""`raft_state` holds a HardState and its hash: a vote that a disk altered must not be believed. The `hash` of
an entry is H(payload), for the spine of its segment."""
_COLUMNS: Final = (
    "idx, term, type, stamp, payload, head, hash FROM raft_log",
    "number, term, stamp, heads, hash FROM raft_segments",
    "idx, configuration FROM raft_history",
    "idx, payload FROM raft_erasures",
    "incarnation FROM raft_meta",
)
_STATE_TAG: Final = tag("raft-state")


def connect(path: Path) -> sqlite3.Connection:
    """Open or make the database, check it, and begin its transaction. Raises NewerDatabase, and DatabaseError
    with SQLite's code for damage where it is damaged."""
    durable = _durable_frames(path.with_name(path.name + "-wal"))
    # Python's module looks in vain for a way to adapt each bytes and None, as long as it takes to write them.
    sqlite3.register_adapter(bytes, bytes.__bytes__)
    sqlite3.register_adapter(type(None), dict[None, None]().get)
    db = sqlite3.connect(path, isolation_level=None, cached_statements=256)
    try:
        db.execute("PRAGMA journal_mode=WAL")
        _, read, _ = db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
        if durable > max(read, 0):
            raise damage(f"transactions after frame {read} of the write-ahead log are lost")
        truncate_wal(db)
        begin(path, db)
    except BaseException:
        db.close()
        raise
    return db


def _durable_frames(wal: Path) -> int:
    """Where in a write-ahead log its last transaction ends that was surely durable: SQLite syncs each before
    it writes the next. It reads only up to the first broken frame, and takes what comes after for what never
    was; so the heads of all frames are looked at here (https://www.sqlite.org/fileformat2.html#walformat).
    """
    if not wal.exists():
        return 0
    commits: list[int] = []
    last = number = 0
    with files.patiently(wal.open, "rb") as file:
        start = file.read(_WAL_START.size)
        if len(start) < _WAL_START.size:
            return 0
        page, run = _PAGE_BYTES, b""  # one run of the log is told from another by its salts
        if _is_whole(start):
            _, page, run, _ = _WAL_START.unpack(start)
        while len(frame := file.read(_FRAME.size)) == _FRAME.size:
            _, pages, salts, _ = _FRAME.unpack(frame)
            number += 1
            run = run or salts
            if salts == run and any(salts):
                last = number
                if pages:
                    commits.append(number)
            file.seek(page, os.SEEK_CUR)
    if commits and commits[-1] == last:
        commits.pop()  # the power may have failed while this one was written
    return commits[-1] if commits else 0


def _is_whole(start: bytes) -> bool:
    """Whether a write-ahead log's first 32 bytes have their checksum."""
    magic = int.from_bytes(start[:4], "big")
    one = two = 0
    for pair in struct.iter_unpack(">2I" if magic == _WAL_BIG_ENDIAN else "<2I", start[:24]):
        one = (one + pair[0] + two) & 0xFFFFFFFF
        two = (two + pair[1] + one) & 0xFFFFFFFF
    return (one, two) == struct.unpack(">2I", start[24:])


def begin(path: Path, db: sqlite3.Connection) -> None:
    """`connect`, for a connection that is open. What is deleted is overwritten, or a purge would leave it in
    free pages."""
    try:
        _begin(path, db)
    except (ValueError, TypeError) as error:  # a name or value that is none any more
        raise damage(f"it cannot be read: {error}") from error
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode == sqlite3.SQLITE_READONLY and not _is_protected(path):
            raise damage("its head says that this program is too old to write it") from error
        if error.sqlite_errorcode != sqlite3.SQLITE_ERROR:
            raise
        raise damage(f"its tables are not as they were made: {error}") from error


def _is_protected(path: Path) -> bool:
    """Whether the file is there and this account, the disk or another program lets nobody write it."""
    try:
        path.open("r+b").close()
    except FileNotFoundError:
        return False
    except OSError:
        return True
    return False


def _begin(path: Path, db: sqlite3.Connection) -> None:
    db.execute("PRAGMA synchronous=FULL")
    db.execute(f"PRAGMA wal_autocheckpoint={CHECKPOINT_PAGES}")
    db.execute("PRAGMA secure_delete=ON")
    _make_tables(path, db)
    _check_form(db)
    read_state(db)
    for columns in _COLUMNS:
        db.execute(f"SELECT {columns} LIMIT 0")
    db.execute("BEGIN IMMEDIATE")
    db.execute("UPDATE raft_meta SET format = format")  # SQLite begins even where it will refuse to write


def _check_form(db: sqlite3.Connection) -> None:
    """Check the tables that consensus rests on, then the others for as long as a start may take: a year's
    database takes many seconds, and the upkeep checks it while the node runs."""
    for table in ("raft_meta", "raft_state", "raft_log", "raft_segments", "raft_history", "raft_erasures"):
        _quick_check(db, f"'{table}'")
    give_up = time.monotonic() + CHECK_S
    db.set_progress_handler(lambda: time.monotonic() > give_up, 10_000)
    try:
        _quick_check(db, "1")
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode != sqlite3.SQLITE_INTERRUPT:
            raise
    finally:
        db.set_progress_handler(None, 0)


def _quick_check(db: sqlite3.Connection, what: str) -> None:
    (found,) = db.execute(f"PRAGMA quick_check({what})").fetchone()
    if found != "ok":
        raise damage(str(found))


def _make_tables(path: Path, db: sqlite3.Connection) -> None:
    """Make what a new database, or one of an earlier format, lacks. Raises NewerDatabase."""
    if not db.execute("SELECT 1 FROM sqlite_master WHERE name = 'raft_meta'").fetchone():
        db.executescript(f"BEGIN IMMEDIATE; {_SCHEMA} {SEGMENTS_SCHEMA}")
        db.execute("INSERT INTO raft_meta VALUES (1, ?, NULL)", (FORMAT,))
        db.execute("INSERT INTO raft_state VALUES (1, x'', x'')")
        write_state(db, HardState())
        db.execute("COMMIT")
    row = db.execute("SELECT format FROM raft_meta").fetchone()
    if row is None:
        raise damage("it does not say its format")
    (version,) = row
    if version > FORMAT:
        raise NewerDatabase(
            f"This ledger was written by a newer version (format {version})",
            where=str(path),
            next_step=N_("Update LMS Desktop on this machine."),
        )


def insert_all(db: sqlite3.Connection, table: str, rows: Sequence[Sequence[object]]) -> None:
    """Add whole rows, many with each statement: `executemany` lets go of the interpreter's lock for each
    row, and the thread that checks signatures takes it. Where one fails, those before it stay."""
    start = 0
    while left := len(rows) - start:
        count = min(ROWS_AT_ONCE, 1 << left.bit_length() - 1)  # few lengths: each is compiled and kept
        values = tuple(chain.from_iterable(rows[start : start + count]))
        db.execute(_insertion(table, len(rows[0]), count), values)
        start += count


@cache
def _insertion(table: str, columns: int, rows: int) -> str:
    row = f"({', '.join('?' * columns)})"
    return f"INSERT OR FAIL INTO {table} VALUES {', '.join([row] * rows)}"


def write_state(db: sqlite3.Connection, state: HardState) -> None:
    """Replace the hard state, in the open transaction."""
    encoded = encode(state)
    db.execute("UPDATE raft_state SET state = ?, hash = ?", (encoded, hash_(_STATE_TAG, encoded)))


def read_state(db: sqlite3.Connection) -> HardState:
    """The hard state. Raises DatabaseError where it was altered on the disk."""
    row = db.execute("SELECT state, hash FROM raft_state").fetchone()
    if row is None or hash_(_STATE_TAG, row[0]) != row[1]:
        raise damage("the hard state was altered")
    return decode(HardState, row[0])


def damage(what: str) -> sqlite3.DatabaseError:
    """The error for a database whose content was altered, as SQLite's own for one whose form was."""
    error = sqlite3.DatabaseError(what)
    error.sqlite_errorcode = sqlite3.SQLITE_CORRUPT
    return error


def is_damage(error: sqlite3.DatabaseError) -> bool:
    """Whether SQLite says so, or `damage`; not that a disk was full or a file locked."""
    return error.sqlite_errorcode & 0xFF in _DAMAGED


def distrust(path: Path) -> None:
    """Have the database set aside at the next start: damage was found in it while it was open."""
    replace_file(path.with_name(path.name + _DISTRUSTED), b"", 0o600)


def is_distrusted(path: Path) -> bool:
    """Whether that was asked for; asked for once."""
    mark = path.with_name(path.name + _DISTRUSTED)
    if not mark.exists():
        return False
    files.remove(mark)
    return path.exists()


def truncate_wal(db: sqlite3.Connection) -> bool:
    """Fold SQLite's write-ahead log back and empty its file, without waiting for readers; whether it is
    empty."""
    (waits,) = db.execute("PRAGMA busy_timeout").fetchone()
    db.execute("PRAGMA busy_timeout=0")
    try:
        busy, _, _ = db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
    finally:
        db.execute(f"PRAGMA busy_timeout={waits}")
    return not busy
