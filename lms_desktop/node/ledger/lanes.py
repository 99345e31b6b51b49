"""What became of each command, and the rule of the lanes.

A lane is one author's numbered line of commands. A right signature with the lane's next `seq` takes its
place, whatever the outcome; the same envelope again gets the first outcome; another at a taken place is
refused; a gap takes nothing.
"""

import sqlite3
from bisect import bisect_left
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from msgspec import Struct

from lms_desktop.node.storage.database import insert_all
from lms_desktop.protocol.consensus import Entry
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.outcomes import Outcome as Code
from lms_desktop.school.rulebook import AuditEntry, Ruling
from lms_desktop.trust.envelope import AnyCommand, Envelope, Place

Key = tuple[int, bytes, int]
"""(author, lane, seq): the place of a command, taken once."""

MAX_CACHED: Final = 4096

SCHEMA: Final = (
    """CREATE TABLE ledger_verdicts (
        idx INTEGER PRIMARY KEY, stamp INTEGER NOT NULL, code INTEGER NOT NULL, effects BLOB NOT NULL,
        digest BLOB NOT NULL, envelope BLOB NOT NULL, seq INTEGER, lane INTEGER) STRICT""",
    "CREATE UNIQUE INDEX ledger_places ON ledger_verdicts (seq, lane) WHERE lane IS NOT NULL",
    """CREATE TABLE ledger_lanes (
        number INTEGER PRIMARY KEY, author INTEGER NOT NULL, lane BLOB NOT NULL,
        UNIQUE (author, lane)) STRICT""",
    "CREATE TABLE ledger_repeats (idx INTEGER PRIMARY KEY, first INTEGER NOT NULL) STRICT",
)
"""`ledger_verdicts`: of every entry its stamp, outcome code, effects hash, verdict digest and, for a command,
H(envelope) and the place that it took. `ledger_places` has these by `seq` first: what many lanes take at a
time lies on few pages. `ledger_lanes`: the lanes, numbered as they began. `ledger_repeats`: entries that hold
a command once more, and where it stood first."""

_MOST: Final = 1 << 40  # places in a lane


class EntryOutcome(Struct, frozen=True, gc=False):
    """What became of one entry. For entries that are not commands, and unreadable ones, `author` is 0.

    `final` is False when no place was taken (a gap, a bad signature, short tickets): the command may come
    again. A repeat is final and has the first outcome's code.
    """

    index: int
    type: int
    author: int
    lane: bytes
    seq: int
    kind: int
    code: int
    final: bool
    changes: Changes
    envelope_hash: bytes


@dataclass(frozen=True, slots=True)
class Recorded:
    """What is recorded of an entry: its outcome code, its effects hash, and its command's H(envelope)."""

    code: int
    effects: bytes
    envelope_hash: bytes


@dataclass(frozen=True, slots=True)
class Settled:
    """The first outcome of a command that took its place; `stamp` in ms UTC."""

    index: int
    stamp: int
    code: int
    envelope_hash: bytes


@dataclass(slots=True)
class _Lane:
    """A lane's number, none for a new one, and the place that it takes next."""

    number: int | None
    following: int


class Lanes:
    """These tables, and the school's audit. Rows are written by the batch: `write` before its end, `forget`
    after a rollback."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._kept: dict[tuple[int, bytes], _Lane] = {}
        self._verdicts: list[tuple[int, int, int, bytes, bytes, bytes, int | None, int | None]] = []
        self._audit: list[AuditEntry] = []

    def forget(self) -> None:
        """Drop the cache and what is not written: the tables are not what they were."""
        self._kept.clear()
        self._verdicts.clear()
        self._audit.clear()

    def write(self) -> None:
        """Write what was recorded since the last time: before a purge changes it, or anybody reads it."""
        for table, rows in (("ledger_verdicts", self._verdicts), ("school_audit", self._audit)):
            insert_all(self._db, table, rows)
            rows.clear()

    def record(
        self,
        entry: Entry,
        ruling: Ruling,
        effects: bytes,
        digest: bytes,
        hash_of_envelope: bytes,
        taken: Place | None,
    ) -> None:
        """Note the verdict on an entry, and the place, the next of its lane, that its command takes."""
        seq = number = None
        if taken is not None:
            author, name, seq, _ = taken
            lane = self._find(author, name)
            number = lane.number = lane.number or self._begin(author, name)
            lane.following = seq + 1
        code = int(ruling.code)  # a plain number: SQLite asks any other how to write it
        self._verdicts.append(
            (entry.index, entry.stamp, code, effects, digest, hash_of_envelope, seq, number)
        )
        if ruling.audit is not None:
            self._audit.append(ruling.audit)

    def next_seq(self, author: int, lane: bytes) -> int:
        """Return the place that the author's lane takes next, 0 for a new lane."""
        return self._find(author, lane).following

    def outcome(self, author: int, lane: bytes, seq: int) -> Settled | None:
        """Return what became of the command that took this place, None while none has."""
        self.write()
        row = self._db.execute(
            "SELECT idx, stamp, code, envelope FROM ledger_lanes l"
            " JOIN ledger_verdicts v ON v.seq = ? AND v.lane = l.number WHERE l.author = ? AND l.lane = ?",
            (seq, author, lane),
        ).fetchone()
        return Settled(*row) if row else None

    def judge(self, envelope: AnyCommand, hash_of_envelope: bytes) -> Settled | Code | None:
        """Return a repeat's first outcome, the refusal of a gap or a taken place, None for the next place."""
        expected = self._find(envelope.author, envelope.lane).following
        if envelope.seq == expected:
            return None
        if envelope.seq > expected:
            return Code.SEQ_GAP
        settled = self.outcome(envelope.author, envelope.lane, envelope.seq)
        if settled is not None and settled.envelope_hash == hash_of_envelope:
            return settled
        return Code.SEQ_USED

    def repeat(self, index: int, first: int) -> None:
        """Note that the entry at `index` holds the command of the entry `first` once more."""
        self._db.execute("INSERT INTO ledger_repeats VALUES (?, ?)", (index, first))

    def with_repeats(self, entries: Collection[int]) -> list[int]:
        """These entries, and all that hold the same commands."""
        self.write()
        found = set(entries)
        for index in entries:
            found |= {
                each
                for row in self._db.execute(
                    "SELECT idx, first FROM ledger_repeats WHERE first = :index OR first = "
                    "(SELECT first FROM ledger_repeats WHERE idx = :index)",
                    {"index": index},
                )
                for each in row
            }
        return sorted(found)

    def recorded(self, index: int) -> Recorded:
        """Return what is recorded of the entry at `index`, which was applied."""
        self.write()
        row = self._db.execute(
            "SELECT code, effects, envelope FROM ledger_verdicts WHERE idx = ?", (index,)
        ).fetchone()
        return Recorded(*row)

    def is_first(self, envelope: Envelope, index: int) -> bool:
        """Tell whether the entry at `index` took its command's place."""
        settled = self.outcome(envelope.author, envelope.lane, envelope.seq)
        return settled is not None and settled.index == index

    def _find(self, author: int, name: bytes) -> _Lane:
        known = self._kept.get((author, name))
        if known is None:
            if len(self._kept) >= MAX_CACHED:
                del self._kept[next(iter(self._kept))]
            known = self._kept[author, name] = self._read(author, name)
        return known

    def _read(self, author: int, name: bytes) -> _Lane:
        self.write()
        row = self._db.execute(
            "SELECT number FROM ledger_lanes WHERE author = ? AND lane = ?", (author, name)
        ).fetchone()
        if row is None:
            return _Lane(None, 0)
        (number,) = row
        free = bisect_left(range(_MOST), True, key=lambda seq: not self._is_taken(number, seq))
        return _Lane(number, free)

    def _begin(self, author: int, name: bytes) -> int:
        """Count a new lane in; returns its number."""
        number = self._db.execute(
            "INSERT INTO ledger_lanes (author, lane) VALUES (?, ?)", (author, name)
        ).lastrowid
        assert number is not None
        return number

    def _is_taken(self, number: int, seq: int) -> bool:
        place = "SELECT 1 FROM ledger_verdicts WHERE seq = ? AND lane = ?"
        return self._db.execute(place, (seq, number)).fetchone() is not None
