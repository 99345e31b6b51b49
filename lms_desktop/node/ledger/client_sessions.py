"""Client sessions and recorded outcomes, which give commands exactly-once semantics.

A client session is a numbered sequence of one author's commands (Ongaro's dissertation, §6.3). A validly
signed command with the next sequence number consumes that number, whether it is accepted or rejected. A
duplicate gets the original outcome, a different command with a used number is rejected, and a command after a
gap consumes nothing.

A rejection consumes its number so that the commands queued behind it can proceed, and so that a retry cannot
succeed after its author was told that it failed. Unlike in the dissertation, sessions never expire: a command
can wait for weeks on a computer that is off, and must still be recognised as a duplicate.
"""

import sqlite3
from bisect import bisect_left
from collections import OrderedDict
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from msgspec import Struct

from lms_desktop.node.storage.database import insert_all
from lms_desktop.protocol.consensus import Entry
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.rules import ApplyResult, AuditEntry, ScopeIds
from lms_desktop.trust.envelope import AnyCommand, CommandId, Envelope

CommandKey = tuple[int, bytes, int]
"""(author, client session, sequence number). At most one command consumes each key."""

MAX_CACHED_SESSIONS: Final = 4096

SCHEMA: Final = (
    """CREATE TABLE ledger_outcomes (
        idx INTEGER PRIMARY KEY, timestamp INTEGER NOT NULL, code INTEGER NOT NULL, effects BLOB NOT NULL,
        digest BLOB NOT NULL, envelope BLOB NOT NULL, seq INTEGER, client_session INTEGER,
        head BLOB NOT NULL) STRICT""",
    "CREATE UNIQUE INDEX ledger_command_ids ON ledger_outcomes (seq, client_session)"
    " WHERE client_session IS NOT NULL",
    """CREATE TABLE ledger_client_sessions (
        number INTEGER PRIMARY KEY, author INTEGER NOT NULL, client_session BLOB NOT NULL,
        UNIQUE (author, client_session)) STRICT""",
    "CREATE TABLE ledger_duplicates (idx INTEGER PRIMARY KEY, first INTEGER NOT NULL) STRICT",
    "CREATE INDEX ledger_duplicates_first ON ledger_duplicates (first)",
)
"""`ledger_outcomes` has each entry's timestamp, head, outcome code, effects hash and state digest and, for a
command, its envelope hash and the ID that it consumed.

`ledger_command_ids` is ordered by `seq` first, so that concurrent sessions touch few pages.
`ledger_client_sessions` numbers sessions in order of first use. `ledger_duplicates` maps a duplicate entry to
the original.
"""

_MAX_SEQ: Final = 1 << 40  # Only the upper bound of a binary search. No session gets near it.


class EntryOutcome(Struct, frozen=True, gc=False):
    """The result of applying one entry.

    Attributes:
        author: 0 if the entry is not a well-formed command.
        final: False if no sequence number was consumed (a gap, a bad signature, too few attestations), so the
            command may be retried. A duplicate is final and has the original code.
    """

    index: int
    type: int
    author: int
    client_session: bytes
    seq: int
    kind: int
    code: int
    final: bool
    changes: Changes
    envelope_hash: bytes
    scope: ScopeIds


@dataclass(frozen=True, slots=True)
class RecordedOutcome:
    """The stored outcome of an entry. `effects` is the effects hash."""

    code: int
    effects: bytes
    envelope_hash: bytes


@dataclass(frozen=True, slots=True)
class FinalOutcome:
    """The outcome of the command that consumed a sequence number. `timestamp` is in UTC milliseconds."""

    index: int
    timestamp: int
    code: int
    envelope_hash: bytes


@dataclass(slots=True)
class _SessionState:
    """A cached client session. `number` is None until its first command is recorded."""

    number: int | None
    next_seq: int


def recorded_position(db: sqlite3.Connection, index: int) -> tuple[bytes, int] | None:
    """Return (head hash, timestamp) of an applied entry, even one from before a snapshot, or None."""
    row = db.execute("SELECT head, timestamp FROM ledger_outcomes WHERE idx = ?", (index,)).fetchone()
    return (row[0], row[1]) if row else None


def recorded_outcome(db: sqlite3.Connection, key: CommandKey) -> FinalOutcome | None:
    """Return the outcome of the command that consumed an ID, or None if the ID is unused."""
    row = db.execute(
        "SELECT idx, timestamp, code, envelope FROM ledger_client_sessions l"
        " JOIN ledger_outcomes v ON v.client_session = l.number"
        " WHERE l.author = ? AND l.client_session = ? AND v.seq = ?",
        key,
    ).fetchone()
    return FinalOutcome(*row) if row else None


class ClientSessions:
    """Reads and writes the outcome and session tables, and appends to the audit log.

    Rows are buffered: call `flush` before the transaction commits and `invalidate` after a rollback.
    """

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._cache: OrderedDict[tuple[int, bytes], _SessionState] = OrderedDict()
        self._pending_outcomes: list[
            tuple[int, int, int, bytes, bytes, bytes, int | None, int | None, bytes]
        ] = []
        self._pending_audit: list[AuditEntry] = []

    def invalidate(self) -> None:
        """Discard the cache and all buffered rows."""
        self._cache.clear()
        self._pending_outcomes.clear()
        self._pending_audit.clear()

    def flush(self) -> None:
        """Write the buffered rows. Must precede any read or purge of the tables."""
        for table, rows in (
            ("ledger_outcomes", self._pending_outcomes),
            ("school_audit", self._pending_audit),
        ):
            insert_all(self._db, table, rows)
            rows.clear()

    def record(
        self,
        entry: Entry,
        result: ApplyResult,
        effects: bytes,
        digest: bytes,
        hash_of_envelope: bytes,
        consumed: CommandId | None,
    ) -> None:
        """Buffer an entry's outcome. If its command `consumed` an ID, advance that session."""
        seq = number = None
        if consumed is not None:
            author, session_id, seq, _ = consumed
            session = self._get(author, session_id)
            number = session.number = session.number or self._insert(author, session_id)
            session.next_seq = seq + 1
        code = int(result.code)  # avoids SQLite's adapter lookup
        self._pending_outcomes.append(
            (entry.index, entry.timestamp, code, effects, digest, hash_of_envelope, seq, number, entry.head)
        )
        if result.audit is not None:
            self._pending_audit.append(result.audit)

    def next_seq(self, author: int, client_session: bytes) -> int:
        """Return the session's next sequence number, which is 0 for a new session."""
        return self._get(author, client_session).next_seq

    def outcome(self, author: int, client_session: bytes, seq: int) -> FinalOutcome | None:
        """Return the outcome of the command with this ID, or None if the ID is unused."""
        self.flush()
        return recorded_outcome(self._db, (author, client_session, seq))

    def check_sequence(self, envelope: AnyCommand, hash_of_envelope: bytes) -> FinalOutcome | Outcome | None:
        """Check a command's sequence number.

        Returns:
            None if it is the next one, the original outcome for a duplicate, or else `SEQ_GAP` or `SEQ_USED`.
        """
        expected = self._get(envelope.author, envelope.client_session).next_seq
        if envelope.seq == expected:
            return None
        if envelope.seq > expected:
            return Outcome.SEQ_GAP
        original = self.outcome(envelope.author, envelope.client_session, envelope.seq)
        # The ID alone is not enough, or a different command would be told that it had succeeded.
        if original is not None and original.envelope_hash == hash_of_envelope:
            return original
        return Outcome.SEQ_USED

    def record_duplicate(self, index: int, first: int) -> None:
        """Record that entry `index` repeats the command of entry `first`."""
        self._db.execute("INSERT INTO ledger_duplicates VALUES (?, ?)", (index, first))

    def with_duplicates(self, entries: Collection[int]) -> list[int]:
        """Return these log indexes plus those of all other copies of the same commands, sorted.

        A retried command is in the log more than once, and an erasure must remove every copy.
        """
        self.flush()
        indexes = set(entries)
        for index in entries:
            indexes |= {
                duplicate
                for row in self._db.execute(
                    "SELECT idx, first FROM ledger_duplicates WHERE first = :index OR first = "
                    "(SELECT first FROM ledger_duplicates WHERE idx = :index)",
                    {"index": index},
                )
                for duplicate in row
            }
        return sorted(indexes)

    def outcome_at(self, index: int) -> RecordedOutcome:
        """Return the stored outcome of entry `index`, which must have been applied."""
        self.flush()
        row = self._db.execute(
            "SELECT code, effects, envelope FROM ledger_outcomes WHERE idx = ?", (index,)
        ).fetchone()
        return RecordedOutcome(*row)

    def is_original(self, envelope: Envelope, index: int) -> bool:
        """Return whether entry `index` is the one that consumed the command's ID."""
        original = self.outcome(envelope.author, envelope.client_session, envelope.seq)
        return original is not None and original.index == index

    def _get(self, author: int, session_id: bytes) -> _SessionState:
        session = self._cache.get((author, session_id))
        if session is None:
            if len(self._cache) >= MAX_CACHED_SESSIONS:
                self._cache.popitem(last=False)
            session = self._cache[author, session_id] = self._load(author, session_id)
        return session

    def _load(self, author: int, session_id: bytes) -> _SessionState:
        row = self._db.execute(
            "SELECT number FROM ledger_client_sessions WHERE author = ? AND client_session = ?",
            (author, session_id),
        ).fetchone()
        if row is None:
            # No row yet: a session is stored only once it consumes a number, which takes a valid signature.
            return _SessionState(None, 0)
        (number,) = row
        self.flush()
        # The index starts with `seq`, so it cannot give one session's maximum. Consumed numbers have no gaps,
        # so a binary search over single lookups finds it.
        next_seq = bisect_left(range(_MAX_SEQ), True, key=lambda seq: not self._is_consumed(number, seq))
        return _SessionState(number, next_seq)

    def _insert(self, author: int, session_id: bytes) -> int:
        """Insert a new session and return its number."""
        number = self._db.execute(
            "INSERT INTO ledger_client_sessions (author, client_session) VALUES (?, ?)", (author, session_id)
        ).lastrowid
        assert number is not None
        return number

    def _is_consumed(self, number: int, seq: int) -> bool:
        query = "SELECT 1 FROM ledger_outcomes WHERE seq = ? AND client_session = ?"
        return self._db.execute(query, (seq, number)).fetchone() is not None
