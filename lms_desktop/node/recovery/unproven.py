"""Finds work and erasures in the log entries that a repair does not continue.

These come after a gap, or belong to another history. No seal vouches for them in the chosen history, but each
still has its author's signature. Work is therefore offered to its author, and never applied.

A signature does not show that a purge was accepted, and a tombstone has no signature. An erasure is repeated
only if there are both: an administrator's purge, and the tombstone of the very entry that it names.
"""

import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from lms_desktop.backup.format import BackedUpChange, BackedUpChanges
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType
from lms_desktop.protocol.repair import LostErasures, batches
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.home_access.devices import DeviceGrant
from lms_desktop.school.machines.lifecycle import MAX_REPEATED_ENTRIES, MAX_REPEATED_PEOPLE
from lms_desktop.school.people.people import PersonAdd, active_signing_key, is_established
from lms_desktop.school.people.recovery_kit import AdministratorAppoint
from lms_desktop.school.records import RECORD_TYPES, OwnRecordSave
from lms_desktop.school.rules import has_trait, is_erasable, select_int
from lms_desktop.school.schema import Trait
from lms_desktop.trust.envelope import Envelope, ErasedPayload, decode_payload, entry_head, envelope_hash
from lms_desktop.wire import InvalidDataError, decode, encode

_SCHEMA: Final = """
DROP TABLE IF EXISTS unproven; DROP TABLE IF EXISTS tombstones;
CREATE TABLE unproven (hash BLOB PRIMARY KEY, fork INTEGER, timestamp INTEGER, envelope BLOB);
CREATE TABLE tombstones (hash BLOB PRIMARY KEY) WITHOUT ROWID;
"""


class UnprovenEntries:
    """Compares logs with `ledger`, the chosen history, using scratch tables in `db`. Every method blocks."""

    def __init__(self, db: sqlite3.Connection, ledger: Ledger) -> None:
        self._db = db
        self._ledger = ledger
        self._purges: set[Purge] = set()
        self._erased: set[int] = set()  # Entries that the ledger has in full, and a source as a tombstone.
        db.executescript(_SCHEMA)

    def add(self, entries: Sequence[Entry], fork: int, keeps_work: bool = True) -> int:
        """Read the next entries of one log, ignoring their heads. Return the new `fork`.

        Args:
            fork: The last index at which this log has matched the ledger so far, or 0.
            keeps_work: False for a machine's log, whose work that machine lists from its own archive.
        """
        for entry in entries:
            is_shared = self._is_shared(entry)
            if is_shared:
                fork = entry.index
            if erased := ErasedPayload.parse(entry.payload):
                self._db.execute("INSERT OR IGNORE INTO tombstones VALUES (?)", (erased.envelope_hash,))
                if is_shared and has_content(self._ledger, entry.index, erased.kind):
                    self._erased.add(entry.index)
            elif not is_shared and (envelope := parse_command(entry)):
                with suppress(InvalidDataError):
                    if envelope.kind == Purge.KIND and self._is_from_administrator(envelope):
                        self._purges.add(decode(Purge, envelope.body))
                    if keeps_work and fork and self._is_work(envelope):
                        row = envelope_hash(envelope.raw), fork, entry.timestamp, envelope.raw
                        self._db.execute("INSERT OR IGNORE INTO unproven VALUES (?, ?, ?, ?)", row)
        return fork

    def _head_at(self, index: int) -> bytes:
        head, _timestamp = self._ledger.position_at(index) or (ZERO_HEAD, 0)
        return head

    def _is_shared(self, entry: Entry) -> bool:
        fields = entry.index, entry.term, entry.type, entry.timestamp, entry.payload
        return entry_head(self._head_at(entry.index - 1), *fields) == self._head_at(entry.index)

    def _is_from_administrator(self, envelope: Envelope) -> bool:
        db = self._ledger.db
        is_active = active_signing_key(db, envelope.author) is not None
        return is_active and is_established(db, envelope.author) and self._ledger.is_signed(envelope)

    def _is_work(self, envelope: Envelope) -> bool:
        if envelope.kind == OwnRecordSave.KIND:
            record = RECORD_TYPES.get(decode(OwnRecordSave, envelope.body).type)
            return record is not None and record.STUDENT_RESTORABLE
        is_from_machine = self._ledger.machine(envelope.author) is not None
        return not (is_from_machine or has_trait(envelope.kind, Trait.BOOKKEEPING))

    def is_erased(self, envelope: bytes) -> bool:
        """Return whether any of the logs has the tombstone of this command."""
        sql = "SELECT count(*) FROM tombstones WHERE hash = ?"
        return bool(select_int(self._db, sql, (envelope_hash(envelope),)))

    def work(self) -> Iterator[bytes]:
        """Yield the commands that the ledger's log lacks, in batches, each an encoded `BackedUpChanges`."""
        for (fork,) in self._db.execute("SELECT DISTINCT fork FROM unproven").fetchall():
            first_new_person = 1 + select_int(
                self._ledger.db,
                "SELECT coalesce(max(person), 1) FROM school_audit"
                " WHERE position <= ? AND kind IN (?, ?) AND code = 0",
                (fork, PersonAdd.KIND, AdministratorAppoint.KIND),
            )
            rows = self._db.execute("SELECT envelope, timestamp FROM unproven WHERE fork = ?", (fork,))
            changes = (BackedUpChange(raw, timestamp, first_new_person) for raw, timestamp in rows)
            for batch in batches(changes, lambda change: len(change.envelope)):
                yield encode(BackedUpChanges(fork, self._head_at(fork), batch))

    def erasures(self) -> LostErasures:
        """Return what the logs have erased and the ledger has not."""
        purges = [purge for purge in self._purges if self._erased.intersection(purge.entries)]
        named = {index for purge in purges for index in purge.entries}
        entries = sorted(named & self._erased)[:MAX_REPEATED_ENTRIES]
        people = sorted({purge.person for purge in purges if purge.person})[:MAX_REPEATED_PEOPLE]
        return LostErasures(tuple(entries), tuple(people), len(self._erased) - len(entries))


def has_content(ledger: Ledger, index: int, kind: int) -> bool:
    """Return whether a command of this kind, which another log has erased, would return with `ledger`.

    Device grants are left out, because the school erases them by itself when they end.
    """
    is_purged = select_int(ledger.db, "SELECT count(*) FROM school_erased WHERE position = ?", (index,))
    return is_erasable(kind) and kind != DeviceGrant.KIND and not is_purged


def parse_command(entry: Entry) -> Envelope | None:
    """Return an entry's unverified command, or None if it has none that can be read."""
    with suppress(InvalidDataError):
        if entry.type == EntryType.COMMAND:
            return Envelope.parse(decode_payload(entry.payload)[0])
    return None
