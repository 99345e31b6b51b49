"""Erases purged commands from the log, and gives the rules read access to earlier entries.

A purged command is replaced by its erased form (`trust.envelope.ErasedPayload`). If it left rows in the
tables, as an accepted command or a recorded rejection, that includes a tombstone from which to replay it.
The entry cannot simply be deleted: every later head depends on its hash, and a node that replays the log must
reach the same tables and digest as one that saw the content.

Other local copies of the command differ between machines, so they are tracked outside the replicated tables
and deleted by `PurgeCleaner`:

    erasures    (idx, manifest): entries erased from the log whose copies may remain, each with the
                concatenated manifest hashes of its blobs.
                `manifest` is the command's blob; NULL if none, or if it arrived erased.
                A negative `idx` stands for no entry, and only lists blobs.

An erased entry has no signature. A node therefore applies it only once a later committed purge in its log
names the same command (`PurgeLookahead`). Until then it waits for either the purge or a peer's copy of the
full entry.
"""

import sqlite3
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol

from lms_desktop.node.ledger.client_sessions import ClientSessions, CommandKey, recorded_position
from lms_desktop.node.ledger.signatures import attested_arrival, attested_times
from lms_desktop.protocol.consensus import Entry, EntryType
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.audit.rejections import is_recorded_rejection
from lms_desktop.school.home_access.devices import DeviceGrant
from lms_desktop.school.machines.lifecycle import parse_recovery_entry
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import PileDelete
from lms_desktop.school.records import command_blobs
from lms_desktop.school.rules import COMMAND_SPECS, PrincipalKind, is_erasable
from lms_desktop.school.schema import Trait, without_content
from lms_desktop.trust.envelope import (
    Envelope,
    ErasedPayload,
    Tombstone,
    decode_payload,
    envelope_hash,
    erase_payload,
)
from lms_desktop.trust.hashes import hash_erased_payload
from lms_desktop.trust.item_encryption import encrypted_size
from lms_desktop.wire import InvalidDataError, WireError, decode, encode

MAX_SCAN_ENTRIES: Final = 4096
"""Limits one scan for purges to a few tens of milliseconds."""
_READ_BYTES: Final = 1 << 20


class ErasableLog(Protocol):
    """The part of `LogStorage` that the ledger needs to read and erase entries."""

    @property
    def commit_index(self) -> int:
        """The index of the last committed entry."""

    @property
    def last_index(self) -> int:
        """The last entry's index."""

    def entry(self, index: int) -> Entry | None:
        """Return the entry at `index`, or None if there is none."""

    def entries(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        """Return entries [lo, hi), limited to about `max_bytes` of payload but at least one if any exist."""

    def head_at(self, index: int) -> bytes:
        """Return the head of the entry at `index`, which must exist."""

    def erase(self, index: int, payload: bytes) -> None:
        """Replace an entry's payload with its erased form."""


class EntriesMissingError(Exception):
    """A purge names entries from before the snapshot. It is retried once they have been fetched."""


class OldEntries:
    """Entries from before a guest's snapshot, held in memory for the purge that names them.

    Attributes:
        missing: The indexes that the ledger is waiting for.
    """

    def __init__(self) -> None:
        self.missing: set[int] = set()
        self._entries: dict[int, Entry] = {}

    def supply(self, entry: Entry) -> None:
        """Add an entry that was verified against the hash chain."""
        self._entries[entry.index] = entry
        self.missing.discard(entry.index)

    def take(self, indexes: Collection[int]) -> dict[int, Entry]:
        """Return and forget these entries, or raise `EntriesMissingError` unless all have been supplied."""
        # All or nothing, so that the purge can be retried from the start.
        self.missing = set(indexes) - self._entries.keys()
        if self.missing:
            raise EntriesMissingError
        return {index: self._entries.pop(index) for index in indexes}


class LogHistory:
    """Implements `rules.LogView` for a ledger, and erases entries once a purge is accepted."""

    def __init__(
        self,
        db: sqlite3.Connection,
        log: ErasableLog,
        client_sessions: ClientSessions,
        cluster_id: bytes,
        voters_since: Callable[[int], Sequence[Collection[int]]],
        old_entries: OldEntries,
    ) -> None:
        self._old_entries = old_entries
        self._db = db
        self._log = log
        self._client_sessions = client_sessions
        self._cluster_id = cluster_id
        self.voters_since = voters_since
        self._erased_payloads: dict[int, bytes] = {}
        self._manifests: dict[int, bytes] = {}
        self._unerased: set[int] = set()

    def head_at(self, index: int) -> bytes | None:
        self._client_sessions.flush()
        position = recorded_position(self._db, index)
        return None if position is None else position[0]

    def erased_forms(self, entries: Collection[int]) -> Mapping[int, tuple[int, bytes]]:
        self._erased_payloads = {}
        self._manifests = {}
        self._unerased = set()
        digests: dict[int, tuple[int, bytes]] = {}
        stored = {index: self._log.entry(index) for index in self._client_sessions.with_duplicates(entries)}
        fetched = self._old_entries.take([index for index, entry in stored.items() if entry is None])
        for index, entry in stored.items():
            erased = self._erased_form(entry or fetched[index])
            if erased is not None:
                self._erased_payloads[index] = encode(erased)
                digests[index] = erased.kind, hash_erased_payload(self._erased_payloads[index])
        self._unerased |= fetched.keys()  # The write-ahead log may still have their rows.
        return digests

    def erase_entries(self, entries: Iterable[int]) -> None:
        """Erase entries from the log and queue their other local copies for deletion.

        The entries must be among those that the latest `erased_forms` call prepared.
        """
        for index in entries:
            if index in self._unerased:
                self._log.erase(index, self._erased_payloads[index])
            self._db.execute(
                "INSERT OR IGNORE INTO erasures VALUES (?, ?)", (index, self._manifests.get(index))
            )

    def _erased_form(self, entry: Entry) -> ErasedPayload | None:
        index = entry.index
        if entry.type != EntryType.COMMAND:
            return None
        erased = ErasedPayload.parse(entry.payload)
        if erased is not None:
            return erased
        try:
            raw, attestations = decode_payload(entry.payload)
            envelope = Envelope.parse(raw)
        except WireError:
            return None
        self._unerased.add(index)
        if manifests := referenced_blobs(envelope):
            self._manifests[index] = b"".join(manifests)
        # The outcome goes into the erased form, because it cannot be computed again without the content.
        recorded = self._client_sessions.outcome_at(index)
        tombstone = None
        # A duplicate has the original's code but wrote no rows, so it needs no tombstone.
        is_accepted = not recorded.code and self._client_sessions.is_original(envelope, index)
        if is_erasable(envelope.kind) and (is_accepted or is_recorded_rejection(self._db, index)):
            # Attestations are erased too, so the tombstone keeps what the rules learnt from them.
            times = attested_times(self._db, self._cluster_id, recorded.envelope_hash, attestations)
            body = without_content(decode(COMMAND_SPECS[envelope.kind].command, envelope.body)).body()
            arrival = attested_arrival(self._db, self._cluster_id, recorded.envelope_hash, attestations)
            tombstone = Tombstone(body, times, arrival)
        return erase_payload(entry.payload, recorded.code, recorded.effects, tombstone)


def erasure_flags(db: sqlite3.Connection, lo: int, hi: int) -> dict[int, bool]:
    """Map each applied index in [lo, hi) to whether it was erased. Empty if there is no ledger."""
    if not db.execute("SELECT 1 FROM sqlite_master WHERE name = 'ledger_state'").fetchone():
        return {}
    (applied,) = db.execute("SELECT applied FROM ledger_state").fetchone()
    rows = db.execute("SELECT position FROM school_erased WHERE position >= ? AND position < ?", (lo, hi))
    erased = {position for (position,) in rows}
    return {index: index in erased for index in range(lo, min(hi, applied + 1))}


def erased_command_ids(db: sqlite3.Connection, waiting: Iterable[Envelope]) -> set[CommandKey]:
    """Return (author, client session, sequence number) of every erased command that consumed its ID.

    A command that is signed with a replaced key consumes no ID, and could claim any ID. Such an erased
    command is included only if its hash matches one of the `waiting` envelopes.
    """
    rows = db.execute(
        "SELECT l.author, l.client_session, v.seq FROM ledger_outcomes v"
        " JOIN ledger_client_sessions l ON l.number = v.client_session"
        " WHERE v.idx IN (SELECT position FROM school_erased)"
    )
    keys = {(author, bytes(client_session), seq) for author, client_session, seq in rows}
    sql = (
        "SELECT envelope FROM ledger_outcomes WHERE code = ? AND idx IN (SELECT position FROM school_erased)"
    )
    hashes = {digest for (digest,) in db.execute(sql, (int(Outcome.BAD_SIGNATURE),))}
    copies = (envelope for envelope in waiting if hashes and envelope_hash(envelope.raw) in hashes)
    return keys | {(envelope.author, envelope.client_session, envelope.seq) for envelope in copies}


def attached_blob(envelope: Envelope) -> tuple[bytes, int] | None:
    """Return (manifest hash, maximum size in bytes) of a command's blob, or None if it has none."""
    try:
        command = decode(COMMAND_SPECS[envelope.kind].command, envelope.body)
    except KeyError, InvalidDataError:
        return None
    blob = command.attached_blob()
    if blob is None:
        return None
    return blob.manifest, blob.size if Trait.COURSE_FILES in command.TRAITS else encrypted_size(blob.size)


def referenced_blobs(envelope: Envelope) -> list[bytes]:
    """Return the `command_blobs` of a signed command, or none if it cannot be decoded."""
    try:
        command = decode(COMMAND_SPECS[envelope.kind].command, envelope.body)
    except KeyError, InvalidDataError:
        return []
    return command_blobs(command)


class PurgeLookahead:
    """Incrementally scans committed entries for the purge that justifies an erased entry.

    Authors are checked only by their `author_kind`. People may purge anything. Machines may purge grants,
    rejected commands, and commands that were followed by the erasure of a person or of drafts, a deletion of
    scans, or a recovery that repeats erasures.
    Permission and signature are verified when the purge itself is applied.
    `outcome_at` gives the envelope hashes of entries from before a snapshot.
    """

    def __init__(
        self,
        log: ErasableLog,
        author_kind: Callable[[int], PrincipalKind],
        outcome_at: Callable[[int], tuple[int, bytes] | None],
    ) -> None:
        self._outcome_at = outcome_at
        self._log = log
        self._author_kind = author_kind
        self._purge_indexes: dict[tuple[PrincipalKind, bytes], int] = {}
        self._scan_start = self._scan_end = 0
        self._last_erasure = 0

    @property
    def has_unscanned(self) -> bool:
        """Whether committed entries remain to be scanned, so that a retry may succeed."""
        return self._scan_end < self._log.commit_index

    def is_purged(self, index: int, erased: ErasedPayload) -> bool:
        """Return whether a committed purge after `index` names this command."""
        authors = [PrincipalKind.PERSON]
        if erased.kind == DeviceGrant.KIND or erased.code:
            authors.append(PrincipalKind.MACHINE)

        def is_named() -> bool:
            return any(self._purge_indexes.get((kind, erased.envelope_hash), 0) > index for kind in authors)

        # Consecutive erased entries share one scan, or a replay would read the log again for each of them.
        if not self._scan_start <= index <= self._scan_end:
            self._purge_indexes.clear()
            self._last_erasure = 0
            self._scan_start = self._scan_end = index
        if not is_named():
            self._scan()
        return is_named()

    def _scan(self) -> None:
        # An uncommitted purge may yet be truncated, so it justifies nothing.
        stop = min(self._log.commit_index, self._scan_end + MAX_SCAN_ENTRIES)
        while self._scan_end < stop:
            entries = self._log.entries(self._scan_end + 1, stop + 1, _READ_BYTES)
            if not entries:
                return
            for entry in entries:
                for key in self._purged_by(entry):
                    self._purge_indexes[key] = entry.index
            self._scan_end = entries[-1].index

    def _purged_by(self, entry: Entry) -> Sequence[tuple[PrincipalKind, bytes]]:
        """Return (kind of author, envelope hash) for all that the entry erases, if it is a purge."""
        if entry.type == EntryType.RESTART:
            with suppress(InvalidDataError):
                if parse_recovery_entry(entry.payload).erased_entries:
                    self._last_erasure = entry.index
        if entry.type != EntryType.COMMAND:
            return ()
        try:
            envelope = Envelope.parse(decode_payload(entry.payload)[0])
            if (
                envelope.kind == PileDelete.KIND
                and self._author_kind(envelope.author) is PrincipalKind.PERSON
            ):
                self._last_erasure = entry.index
            if envelope.kind != Purge.KIND:
                return ()
            purge = decode(Purge, envelope.body)
        except WireError:
            return ()
        author = self._author_kind(envelope.author)
        if author is PrincipalKind.PERSON and (purge.person is not None or purge.with_drafts):
            self._last_erasure = entry.index
        return [
            (PrincipalKind.PERSON if index < self._last_erasure else author, self._envelope_hash_at(index))
            for index in purge.entries
            if index < entry.index
        ]

    def _envelope_hash_at(self, index: int) -> bytes:
        entry = self._log.entry(index)
        if entry is None:
            outcome = self._outcome_at(index)
            return b"" if outcome is None else outcome[1]
        erased = ErasedPayload.parse(entry.payload)
        if erased is not None:
            return erased.envelope_hash
        try:
            return envelope_hash(decode_payload(entry.payload)[0])
        except WireError:
            return b""
