"""The outbox's file, `outbox.db`: its items, its tables, and what can be asked of it while no node runs."""

import contextlib
import sqlite3
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.storage.database import damage, is_damage
from lms_desktop.protocol.local import ItemState, KeeperProgress, OutboxItem
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.wire import decode, encode

Row = tuple[object, ...]

COLUMNS = """
    author INTEGER NOT NULL, lane BLOB NOT NULL, seq INTEGER NOT NULL,
    envelope BLOB NOT NULL, manifest BLOB, label TEXT NOT NULL, queued_ms INTEGER NOT NULL,
    tickets BLOB NOT NULL, state TEXT NOT NULL,
    code INTEGER, position INTEGER, stamp INTEGER, ended_ms INTEGER
"""
"""The columns of `Item.row`."""

LOAD = (
    "SELECT envelope, manifest, label, queued_ms, tickets, state, code, position, stamp, ended_ms "
    "FROM outbox_items ORDER BY queued_ms, author, lane, seq"
)
"""What `Item.read` reads."""

NAME = "outbox.db"
_SCHEMA = f"""
CREATE TABLE IF NOT EXISTS outbox_items ({COLUMNS}, PRIMARY KEY (author, lane, seq)) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS outbox_receipts (
    author INTEGER NOT NULL, lane BLOB NOT NULL, seq INTEGER NOT NULL,
    receipt BLOB NOT NULL, safe INTEGER NOT NULL,
    PRIMARY KEY (author, lane, seq)
) STRICT, WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS outbox_earlier_receipts (
    author INTEGER NOT NULL, lane BLOB NOT NULL, seq INTEGER NOT NULL,
    receipt BLOB NOT NULL, safe INTEGER NOT NULL,
    PRIMARY KEY (author, lane, seq)
) STRICT, WITHOUT ROWID;
"""


@dataclass(slots=True, eq=False)
class Item:
    """One command of a person. `tickets` and `progress` by keeper; `copies` are the machines that hold it
    sealed until the class can write, and `recalled` those that hold what it takes back; `code`,
    `index` and `stamp` are the ledger's once there is an outcome. Times in ms UTC.
    """

    envelope: Envelope
    manifest: bytes | None
    label: str
    queued_ms: int
    tickets: dict[int, bytes] = field(default_factory=dict)
    state: ItemState = ItemState.SAVED
    code: int | None = None
    index: int | None = None
    stamp: int | None = None
    ended_ms: int | None = None
    progress: dict[int, KeeperProgress] = field(default_factory=dict)
    copies: set[int] = field(default_factory=set)
    recalled: frozenset[int] = frozenset()

    @property
    def key(self) -> Key:
        """(author, lane, seq)."""
        return self.envelope.author, self.envelope.lane, self.envelope.seq

    @property
    def open(self) -> bool:
        """Whether the ledger's outcome is still awaited."""
        return self.code is None

    def as_record(self) -> OutboxItem:
        """The item as apps are told of it."""
        return OutboxItem(
            *self.key,
            self.envelope.kind,
            self.label,
            self.state,
            self.queued_ms,
            self.code,
            self.index,
            self.stamp,
            tuple(progress for _keeper, progress in sorted(self.progress.items())),
            holders=tuple(sorted(self.tickets)),
            manifest=self.manifest,
            copies=tuple(sorted(self.copies)),
            finished=self.ended_ms is not None,
        )

    def row(self) -> Row:
        """The item as `outbox_items` stores it."""
        return (
            *self.key,
            self.envelope.raw,
            self.manifest,
            self.label,
            self.queued_ms,
            encode(sorted(self.tickets.items())),
            str(self.state),
            self.code,
            self.index,
            self.stamp,
            self.ended_ms,
        )

    @classmethod
    def read(cls, row: tuple[Any, ...]) -> "Item":
        """The item of a row of `LOAD`."""
        envelope, manifest, label, queued_ms, tickets, state, code, index, stamp, ended_ms = row
        return cls(
            Envelope.parse(envelope),
            manifest,
            label,
            queued_ms,
            dict(decode(tuple[tuple[int, bytes], ...], tickets)),
            ItemState(state),
            code,
            index,
            stamp,
            ended_ms,
        )


def connect(path: Path) -> sqlite3.Connection:
    """Open or make the database. Raises sqlite3.DatabaseError for a damaged one."""
    db = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    try:
        db.execute("PRAGMA journal_mode=WAL")
        db.execute("PRAGMA synchronous=FULL")
        db.execute("PRAGMA secure_delete=ON")
        if db.execute("PRAGMA quick_check(1)").fetchone() != ("ok",):
            raise damage("quick_check found damage")
        db.executescript(_SCHEMA)
    except BaseException:
        db.close()
        raise
    return db


def waiting(folder: Path) -> int:
    """How many items of a closed outbox are unfinished or have no other copy; 0 for a damaged one. Raises
    sqlite3.Error."""
    if not (folder / NAME).exists():
        return 0
    try:
        with contextlib.closing(connect(folder / NAME)) as db:
            (count,) = db.execute(
                "SELECT count(*) FROM outbox_items WHERE ended_ms IS NULL OR (state = ? AND tickets = ?)",
                (str(ItemState.ACCEPTED), encode([])),
            ).fetchone()
    except sqlite3.DatabaseError as error:
        if not is_damage(error):
            raise
        return 0
    return int(count)
