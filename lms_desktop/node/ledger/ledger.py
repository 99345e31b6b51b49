"""The replicated state machine, which the consensus host drives with committed entries.

Each entry's hash chain is verified first. A command is then parsed and its author, signature, sequence number
and attestations are checked before the school's rules apply it. The outcome, state digest and applied index
are written in the host's transaction, which this module never begins or commits. The result depends only on
the entries, so all replicas have identical tables.

Every node repeats these checks, because Raft only agrees on the order of entries: a leader can append
anything, but it cannot sign for a teacher.

An invalid command is recorded as a no-op and never stops a node. A committed entry cannot be removed, so one
that raised an error would stop every node, again at each restart. The ledger halts only on a broken hash
chain, another school's genesis, a disaster recovery that no administrator signed, or rules newer than this
program. To carry on in those cases would give this node different tables from its peers'.
"""

import contextlib
import logging
import sqlite3
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.errors import as_text, translatable
from lms_desktop.node.ledger import clock_correction, tables
from lms_desktop.node.ledger.client_sessions import EntryOutcome as EntryOutcome
from lms_desktop.node.ledger.client_sessions import FinalOutcome
from lms_desktop.node.ledger.erasure import (
    EntriesMissingError,
    ErasableLog,
    LogHistory,
    OldEntries,
    PurgeLookahead,
)
from lms_desktop.node.ledger.signatures import NO_COMMAND_ID, ParsedCommand, attested_arrival, attested_times
from lms_desktop.node.ledger.view import FIRST_EPOCH, LedgerView
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server, decode_configuration
from lms_desktop.protocol.peers import GENESIS_EPOCH_ID
from lms_desktop.school import rules
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.audit.rejections import record_rejection
from lms_desktop.school.machines import lifecycle
from lms_desktop.school.machines.lifecycle import parse_recovery_entry, starts_epoch
from lms_desktop.school.outcomes import SEQ_NOT_CONSUMED, Changes, Outcome
from lms_desktop.school.rules import ApplyResult, PrincipalKind, is_erasable
from lms_desktop.school.schema import CommandError
from lms_desktop.trust.envelope import (
    COMMAND_ENTRY_TYPE,
    ZERO_HASH,
    Envelope,
    ErasedPayload,
    effects_hash,
    entry_head,
    next_digest,
    payload_hash,
)
from lms_desktop.trust.genesis import FIRST_MACHINE, Genesis, GenesisError
from lms_desktop.wire import WireError

_PROGRAMMING_ERRORS: Final = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
    sqlite3.IntegrityError,
    sqlite3.InterfaceError,
)
"""Errors that depend only on the command and the tables, so that every node records the same no-op.

An error of one computer, such as a full disk, must never become an outcome. It is left to the host.
"""
_NO_EFFECTS: Final = effects_hash(())
_RESTART: Final = int(EntryType.RESTART)  # plain ints: enum lookups and flag operations are slow
_SIGNED_TYPES: Final = frozenset((COMMAND_ENTRY_TYPE, _RESTART))
_MACHINE_CHANGES: Final = int(Changes.MACHINES)
_PRINCIPAL_CHANGES: Final = _MACHINE_CHANGES | int(Changes.PEOPLE)
_log = logging.getLogger(__name__)


class _RuleCrashError(Exception):
    """A bug made a rule raise an exception. The batch is rolled back."""


class Ledger(LedgerView):
    """Applies committed entries to the school's tables, inside the host's transactions.

    Tables with another version's schema are recreated on construction. `applied` is then 0, and the log must
    be replayed (`node.upgrade`).

    Args:
        log: The stored log. Purges erase its entries in the same transaction.
        pinned: The ID of the cluster that this machine has joined, or None if it may still create one.

    Attributes:
        head: The hash chain over all applied entries.
        digest: The state digest, a hash chain over their outcomes.
        voters: The voters as of the last applied entry.
        blocked_index: An erased entry that cannot be applied until its purge or its full payload arrives,
            or a purge that is waiting for `old_entries`.
        ends_batch: Says whether `apply` must return after an entry, so that a snapshot can be taken there.
        epoch_id: Identifies the disaster recovery that started the current epoch.
    """

    def __init__(self, db: sqlite3.Connection, log: ErasableLog, *, pinned: bytes | None = None) -> None:
        super().__init__(db, pinned)
        self._log = log
        self._pinned = pinned
        self.head = self.digest = ZERO_HASH
        self.voters: tuple[int, ...] = ()
        self.genesis: Genesis | None = None
        self._history: LogHistory | None = None
        self.blocked_index: int | None = None
        self._lookahead = PurgeLookahead(log, self._author_kind, self.outcome_at)
        self.old_entries = OldEntries()
        self.ends_batch: Callable[[EntryOutcome], bool] = lambda _: False
        self.epoch_id = GENESIS_EPOCH_ID
        if tables.are_current(db):
            self.reload()
        else:
            self.rebuild()

    def close(self) -> None:
        """Stop the signature verification thread."""
        self._signatures.close()

    # --- Host interface ---

    def entry_head(
        self, head: bytes, index: int, term: int, entry_type: int, timestamp: int, payload: bytes
    ) -> bytes:
        """Compute an entry's head, caching the parsed payload for `prepare` and `apply`."""
        if entry_type != COMMAND_ENTRY_TYPE:
            return entry_head(head, index, term, entry_type, timestamp, payload)
        return self._signatures.parse(payload).head_after(head, index, term, timestamp)

    def payload_hash(self, entry_type: int, payload: bytes) -> bytes:
        """Hash a payload, caching its parsed form."""
        if entry_type != COMMAND_ENTRY_TYPE:
            return payload_hash(entry_type, payload)
        return self._signatures.parse(payload).payload_hash

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Start verifying signatures in the background while these entries are fsynced."""
        if self.cluster_id is not None:
            commands = (entry.payload for entry in entries if entry.type == COMMAND_ENTRY_TYPE)
            self._signatures.prepare(self.cluster_id, commands)

    def apply(self, entries: Sequence[Entry]) -> Sequence[EntryOutcome]:
        """Apply committed entries in order, in the open transaction, skipping those already applied.

        Returns:
            One outcome per newly applied entry. It stops early at `ends_batch`, or if it sets `halt_reason`
            or `blocked_index`.

        Raises:
            sqlite3.OperationalError: The disk is full, for example. The whole call is rolled back.
        """
        self.blocked_index = None
        if self.halt_reason is not None or not entries:
            return ()
        if self._stored_applied() != self.applied:
            self.reload()  # the host rolled its transaction back
        try:
            results = self._apply_all(entries, guarded=False)
        except _RuleCrashError:  # rare, so only the retry pays for per-command savepoints
            results = self._apply_all(entries, guarded=True)
        return results

    def apply_tentatively(self, index: int, envelope: Envelope, now: int) -> ApplyResult:
        """Run the rule of a verified command that has not committed. The caller must roll the tables back.

        Args:
            now: Cluster time in Unix ms.
        """
        context = rules.CommandContext(
            index,
            max(now, self.timestamp),
            envelope.author,
            envelope.client_session,
            envelope.seq,
            self._require_cluster_id(),
        )
        if self._is_repeat(context):
            return ApplyResult(Outcome.SEQ_USED)
        try:
            return rules.apply_command(self._db, envelope.kind, envelope.body, context)
        except _PROGRAMMING_ERRORS:
            _log.exception("rule crashed on a tentative command of kind %d", envelope.kind)
            return ApplyResult(Outcome.INVALID)

    def reload(self) -> None:
        """Reload the in-memory state from the tables, for example after a rollback."""
        self._client_sessions.invalidate()
        self._authors.invalidate()
        self.machines_version += 1
        row = self._db.execute(
            "SELECT applied, head, digest, timestamp, genesis FROM ledger_state"
        ).fetchone()
        self.applied, self.head, self.digest, self.timestamp, genesis = row
        self._set_genesis(None if genesis is None else Genesis.parse(genesis))
        self.voters = self.voters_at(self.applied)
        last = self._db.execute(
            "SELECT epoch, position FROM school_epochs ORDER BY epoch DESC LIMIT 1"
        ).fetchone()
        self.epoch, position = last or (FIRST_EPOCH, 1)
        self.epoch_id = GENESIS_EPOCH_ID
        if self.epoch > FIRST_EPOCH:
            self.epoch_id = self._client_sessions.outcome_at(position).envelope_hash[: len(GENESIS_EPOCH_ID)]
        if lifecycle.is_rules_version_unsupported(self._db):  # as in a newer school's snapshot
            self._halt_outdated(self.applied + 1)

    def pin(self, cluster_id: bytes) -> None:
        """Bind the ledger to a cluster, so that it rejects any other cluster's genesis."""
        self._pinned = cluster_id
        self.reload()

    def rebuild(self) -> None:
        """Recreate all derived tables empty. The host then replays the log from the start."""
        tables.drop(self._db)
        tables.create(self._db)
        self.halt_reason = None
        self.outdated = False
        self.reload()

    def halt_on_corruption(self, index: int) -> str:
        """Halt because stored entry `index` is corrupt, and return the message for the administrator."""
        return self._halt(
            index,
            translatable(
                "Log entry {index} was altered on this computer's disk. This computer has stopped"
                " syncing. Check its disk.",
                index=index,
            ),
        )

    def configuration_of(self, entry: Entry) -> Configuration:
        """Return the single-voter configuration that a genesis or recovery entry establishes.

        Raises:
            GenesisError: The genesis is invalid or belongs to another school.
            RecoveryEntryError: The recovery entry is malformed.
        """
        if entry.type == EntryType.RESTART:
            command = parse_recovery_entry(entry.payload)
            return Configuration.of([Server(command.machine, command.info.incarnation)])
        genesis = self._read_genesis(entry)
        return Configuration.of([Server(FIRST_MACHINE, genesis.machine.incarnation)])

    # --- Applying entries ---

    def _apply_all(self, entries: Sequence[Entry], *, guarded: bool) -> list[EntryOutcome]:
        """Apply a batch atomically. Raises `_RuleCrashError` unless `guarded`."""
        before = self.applied
        results: list[EntryOutcome] = []
        self._db.execute("SAVEPOINT ledger_batch")
        try:
            for entry in entries:
                if entry.index <= self.applied:
                    continue
                result = self._apply_entry(entry, guarded)
                if result is None:
                    break
                results.append(result)
                changes = int(result.changes)
                # At once, because the very next entry may be signed with a key that this one revoked.
                if changes & _PRINCIPAL_CHANGES:
                    self._authors.invalidate()
                if changes & _MACHINE_CHANGES:
                    self.machines_version += 1
                if self.ends_batch(result):
                    break
            self._client_sessions.flush()
            if self.applied != before:
                self._db.execute(
                    "UPDATE ledger_state SET applied = ?, head = ?, digest = ?, timestamp = ?",
                    (self.applied, self.head, self.digest, self.timestamp),
                )
            self._db.execute("RELEASE ledger_batch")
        except _RuleCrashError:
            self._db.execute("ROLLBACK TO ledger_batch")
            self._db.execute("RELEASE ledger_batch")
            self.reload()
            raise
        except BaseException:
            with contextlib.suppress(sqlite3.OperationalError):  # a full disk may have rolled back already
                self._db.execute("ROLLBACK TO ledger_batch")
                self._db.execute("RELEASE ledger_batch")
            self._client_sessions.invalidate()
            self._authors.invalidate()
            self.applied = -1  # forces a reload on the next call
            raise
        return results

    def _apply_entry(self, entry: Entry, guarded: bool) -> EntryOutcome | None:
        """Apply one entry. Return None if the ledger halts or blocks instead."""
        if entry.index != self.applied + 1:
            raise ValueError(f"entry {entry.index} does not follow {self.applied}")
        parsed: ParsedCommand | None = None
        if entry.type in _SIGNED_TYPES and self.cluster_id is not None:
            parsed = self._signatures.pop(entry.payload)
        if parsed is not None and entry.type == COMMAND_ENTRY_TYPE:
            head = parsed.head_after(self.head, entry.index, entry.term, entry.timestamp)
        else:
            head = entry_head(self.head, entry.index, entry.term, entry.type, entry.timestamp, entry.payload)
        # Raft checked the chain on arrival, but the entry may have been read back from the disk since.
        if head != entry.head:
            self.halt_on_corruption(entry.index)
            return None
        # The rules' only clock is the log's, so that a replay judges every deadline the same way. Only
        # `clock_correction` may set it back.
        if entry.timestamp > self.timestamp:
            self.timestamp = entry.timestamp
        if entry.index == 1:
            result = self._apply_genesis(entry)
        elif parsed is not None:
            result = self._apply_command(entry, parsed, guarded)
        else:
            result = self._apply_control_entry(entry)
        if entry.type == _RESTART and result is not None:
            result = self._start_epoch(entry, result)
        if result is None:
            return None
        self.applied = entry.index
        self.head = head
        return result

    def _apply_genesis(self, entry: Entry) -> EntryOutcome | None:
        try:
            genesis = self._read_genesis(entry)
            if genesis.rules_version > rules.supported_rules_version():
                self._halt_outdated(entry.index)
                return None
            lifecycle.apply_genesis(self._db, genesis, entry.timestamp)
        except (GenesisError, CommandError) as error:
            self._halt(entry.index, as_text(error))
            return None
        self._db.execute("UPDATE ledger_state SET genesis = ?", (genesis.raw,))
        self._set_genesis(genesis)
        self._set_voters(1, (FIRST_MACHINE,))
        return self._record(entry, ApplyResult(Outcome.ACCEPTED, changes=Changes.PEOPLE | Changes.MACHINES))

    def _read_genesis(self, entry: Entry) -> Genesis:
        if entry.type != EntryType.GENESIS or entry.index != 1:
            raise GenesisError(translatable("The log does not start with a genesis entry."))
        genesis = Genesis.parse(entry.payload)
        if self.cluster_id not in (None, genesis.cluster_id):
            raise GenesisError(translatable("The log belongs to a different school."))
        return genesis

    def _start_epoch(self, entry: Entry, result: EntryOutcome) -> EntryOutcome | None:
        """Make the recovering machine the only voter.

        A rejected recovery halts the ledger, because Raft has already adopted its configuration.
        """
        if not starts_epoch(result.kind) or result.code:
            reason = translatable(
                "The school was recovered without an administrator's signature. Keep this data "
                "folder as evidence."
            )
            self._halt(entry.index, reason)
            return None
        command = parse_recovery_entry(entry.payload)
        self.epoch, self.epoch_id = command.epoch, result.envelope_hash[: len(GENESIS_EPOCH_ID)]
        self._set_voters(entry.index, (command.machine,))
        return result

    def _apply_control_entry(self, entry: Entry) -> EntryOutcome:
        """Apply a no-op, clock correction or configuration change."""
        if entry.type == EntryType.NOOP:
            return self._record(entry, ApplyResult(Outcome.ACCEPTED))
        if entry.type == EntryType.CLOCK:
            self._client_sessions.flush()
            self.timestamp = clock_correction.apply_correction(self._db, entry, self.timestamp)
            return self._record(entry, ApplyResult(Outcome.ACCEPTED, changes=~Changes.NOTHING))
        if entry.type != EntryType.CONFIG:
            return self._record(entry, ApplyResult(Outcome.MALFORMED))
        try:
            configuration, _ = decode_configuration(entry.payload)
        except WireError:
            return self._record(entry, ApplyResult(Outcome.MALFORMED))
        self._set_voters(entry.index, tuple(server.machine for server in configuration.voters))
        return self._record(entry, ApplyResult(Outcome.ACCEPTED, changes=Changes.MACHINES))

    def _apply_command(self, entry: Entry, parsed: ParsedCommand, guarded: bool) -> EntryOutcome | None:
        envelope = parsed.envelope
        if envelope is None:
            if parsed.erased is not None:
                # An erased command has no signature. Without its purge, a peer could pass off anything as
                # one.
                if not self._is_purged(entry, parsed.erased):
                    self.blocked_index = entry.index
                    return None
                return self._apply_erased(entry, parsed, parsed.erased)
            return self._reject(entry, parsed, Outcome.MALFORMED)
        author = self._authors.find(envelope.author)
        if author is None or author.public is None:
            if self.is_signed_by_any_key(envelope):  # A reset has revoked the author's key.
                return self._reject_signature(entry, parsed, envelope)
            return self._reject(entry, parsed, Outcome.UNKNOWN_AUTHOR)
        if not self._signatures.is_signed(self._require_cluster_id(), parsed, author.public):
            return self._reject_signature(entry, parsed, envelope)
        # After the signature, so that nobody else can use up an author's sequence numbers.
        sequence_check = self._client_sessions.check_sequence(envelope, parsed.envelope_hash)
        if isinstance(sequence_check, FinalOutcome):
            self._client_sessions.record_duplicate(entry.index, sequence_check.index)
            return self._record(entry, ApplyResult(sequence_check.code), parsed)
        if sequence_check is not None:
            return self._reject(entry, parsed, sequence_check)
        context = self._context(entry, parsed, envelope, author)
        if not guarded:
            return self._apply_rules(entry, parsed, envelope, context)
        return self._apply_guarded(entry, parsed, envelope, context)

    def _context(
        self, entry: Entry, parsed: ParsedCommand, envelope: Envelope, author: rules.Principal | None = None
    ) -> rules.CommandContext:
        cluster_id = self._require_cluster_id()
        return rules.CommandContext(
            entry.index,
            self.timestamp,
            envelope.author,
            envelope.client_session,
            envelope.seq,
            cluster_id,
            attested_times(self._db, cluster_id, parsed.envelope_hash, parsed.attestations)
            if parsed.attestations
            else (),
            len(self.voters),
            author,
            self._history,
            arrival=attested_arrival(self._db, cluster_id, parsed.envelope_hash, parsed.attestations),
        )

    def _reject_signature(self, entry: Entry, parsed: ParsedCommand, envelope: Envelope) -> EntryOutcome:
        """Reject a command that its author's current key did not sign. Record it if a former key did.

        Such a command may be real work that waited on a computer while its author's keys were reset, or a
        forgery with a stolen key. Only a person can tell, so it is kept but does not take effect.
        """
        if not self.is_signed_by_any_key(envelope):
            return self._reject(entry, parsed, Outcome.BAD_SIGNATURE)
        context = self._context(entry, parsed, envelope)
        result = rules.rejection_result(context, envelope.kind, Outcome.BAD_SIGNATURE)
        return self._record(
            entry, self._try_record_rejection(envelope.kind, envelope.body, context, result), parsed
        )

    def _try_record_rejection(
        self, kind: int, body: bytes, context: rules.CommandContext, result: ApplyResult
    ) -> ApplyResult:
        """Record a rejected command with `record_rejection`, leaving the tables unchanged if that crashes.

        Such a crash is deterministic, so every node reaches the same state.
        """
        is_repeat = self._is_repeat(context)
        self._db.execute("SAVEPOINT ledger_rejection")
        try:
            return record_rejection(self._db, kind, body, context, result, is_repeat=is_repeat)
        except _PROGRAMMING_ERRORS:
            _log.exception("could not record the rejection of entry %d, command kind %d", context.index, kind)
            self._db.execute("ROLLBACK TO ledger_rejection")
            return result
        finally:
            self._db.execute("RELEASE ledger_rejection")

    def _apply_rules(
        self, entry: Entry, parsed: ParsedCommand, envelope: Envelope, context: rules.CommandContext
    ) -> EntryOutcome | None:
        """Apply a command with a valid signature and sequence number. Raises `_RuleCrashError`."""
        try:
            # Raft changes its voters at a RESTART entry and the tables change epoch at a recovery command.
            # Accepting either without the other would make them disagree.
            if self._is_recovery(envelope.kind) != (entry.type == _RESTART):
                result = rules.rejection_result(context, envelope.kind, Outcome.INVALID)
                return self._finish_command(entry, parsed, envelope, result)
            if lifecycle.is_unsupported_upgrade(self._db, envelope.kind, envelope.body, context):
                self._halt_outdated(entry.index)
                return None
            result = rules.apply_command(self._db, envelope.kind, envelope.body, context)
            if result.code:
                result = self._try_record_rejection(envelope.kind, envelope.body, context, result)
        except EntriesMissingError:  # The rule has written nothing yet.
            self.blocked_index = entry.index
            return None
        except _PROGRAMMING_ERRORS as error:
            raise _RuleCrashError from error
        return self._finish_command(entry, parsed, envelope, result)

    def _is_recovery(self, kind: int) -> bool:
        """Return whether a kind starts an epoch under the active rules, to which newer kinds are unknown."""
        return (
            starts_epoch(kind)
            and rules.active_rules_version(self._db) >= rules.COMMAND_SPECS[kind].command.SINCE
        )

    def _apply_guarded(
        self, entry: Entry, parsed: ParsedCommand, envelope: Envelope, context: rules.CommandContext
    ) -> EntryOutcome | None:
        """Apply a command like `_apply_rules`, but record it as a no-op if its rule crashes.

        Such a crash is deterministic, so every node reaches the same state.
        """
        self._db.execute("SAVEPOINT ledger_command")
        try:
            return self._apply_rules(entry, parsed, envelope, context)
        except _RuleCrashError as fault:
            _log.error(
                "rule crashed at entry %d, command kind %d", entry.index, envelope.kind, exc_info=fault
            )
            self._db.execute("ROLLBACK TO ledger_command")
            result = rules.rejection_result(context, envelope.kind, Outcome.INVALID)
            return self._finish_command(entry, parsed, envelope, result)
        finally:
            self._db.execute("RELEASE ledger_command")

    def _finish_command(
        self, entry: Entry, parsed: ParsedCommand, envelope: Envelope, result: ApplyResult
    ) -> EntryOutcome:
        """Record the result, consume the sequence number and, for a purge, erase its entries."""
        effects = effects_hash(result.effects, envelope.signature)
        if envelope.kind == Purge.KIND and not result.code:
            self._erase(entry.index)
        return self._record(entry, result, parsed, effects, consumes_seq=True)

    def _erase(self, purge_index: int) -> None:
        """Erase from the log what this purge erased from the tables."""
        rows = self._db.execute(
            "SELECT position FROM school_erased WHERE purge = ?", (purge_index,)
        ).fetchall()
        if self._history is not None:
            self._history.erase_entries(position for (position,) in rows)
        self._db.executemany("DELETE FROM ledger_unverified_erasures WHERE idx = ?", rows)

    @property
    def is_scanning_for_purge(self) -> bool:
        """Whether later entries have yet to be searched for the purge that `blocked_index` is waiting for.

        If so, the caller should retry `apply` immediately.
        """
        return self._lookahead.has_unscanned and not self.old_entries.missing

    def _is_purged(self, entry: Entry, erased: ErasedPayload) -> bool:
        """Return whether the command's kind is erasable and a committed purge names it."""
        return is_erasable(erased.kind) and self._lookahead.is_purged(entry.index, erased)

    def _author_kind(self, number: int) -> PrincipalKind:
        """Return the kind of principal that signed a purge which has not been applied yet.

        An unknown author counts as a person, because their account may be created before that purge is
        applied.
        """
        author = self._authors.find(number)
        return PrincipalKind.PERSON if author is None else author.kind

    def _apply_erased(
        self, entry: Entry, parsed: ParsedCommand, erased: ErasedPayload
    ) -> EntryOutcome | None:
        """Replay an erased command. Halt and return None if its recorded outcome does not reproduce."""
        self._db.execute("SAVEPOINT ledger_command")
        try:
            self._db.execute("INSERT INTO ledger_unverified_erasures VALUES (?)", (entry.index,))
            sequence_check = (
                None
                if erased.code in SEQ_NOT_CONSUMED
                else self._client_sessions.check_sequence(erased, erased.envelope_hash)
            )
            if isinstance(sequence_check, FinalOutcome):
                self._client_sessions.record_duplicate(entry.index, sequence_check.index)
                result = ApplyResult(sequence_check.code)
            elif sequence_check is not None:
                result = ApplyResult(sequence_check)
            else:
                result = self._replay_tombstone(entry, erased)
            if result.code != erased.code:
                self._db.execute("ROLLBACK TO ledger_command")
                self.halt_on_corruption(entry.index)
                return None
        finally:
            self._db.execute("RELEASE ledger_command")
        return self._record(entry, result, parsed, erased.effects, consumes_seq=sequence_check is None)

    def _replay_tombstone(self, entry: Entry, erased: ErasedPayload) -> ApplyResult:
        """Run the rules on an erased command. The result's `effects` are not meaningful."""
        kind = erased.kind
        body, times = (
            (erased.tombstone.body, erased.tombstone.attestations) if erased.tombstone else (b"", ())
        )
        context = rules.CommandContext(
            entry.index,
            self.timestamp,
            erased.author,
            erased.client_session,
            erased.seq,
            self._require_cluster_id(),
            times,
            len(self.voters),
            log=self._history,
            erased=True,
            arrival=erased.tombstone.arrival if erased.tombstone else None,
        )
        if erased.code == Outcome.SEQ_GAP:
            return ApplyResult(erased.code)
        if erased.code != Outcome.ACCEPTED:
            result = rules.rejection_result(context, kind, erased.code)
            return self._try_record_rejection(kind, body, context, result) if erased.tombstone else result
        try:
            return rules.apply_command(self._db, kind, body, context)
        except _PROGRAMMING_ERRORS:
            _log.exception("rule crashed on the tombstone of entry %d, command kind %d", entry.index, kind)
            return ApplyResult(Outcome.INVALID)

    def _reject(self, entry: Entry, parsed: ParsedCommand, code: Outcome) -> EntryOutcome:
        """Record a no-op that consumes no sequence number. Gaps are retried, so they are not audited."""
        result = ApplyResult(code)
        if code is not Outcome.SEQ_GAP:
            author, client_session, seq, kind = parsed.command_id
            context = rules.CommandContext(
                entry.index, self.timestamp, author, client_session, seq, self._require_cluster_id()
            )
            result = rules.rejection_result(context, kind, code)
        return self._record(entry, result, parsed)

    def _record(
        self,
        entry: Entry,
        result: ApplyResult,
        parsed: ParsedCommand | None = None,
        hash_of_effects: bytes = _NO_EFFECTS,
        *,
        consumes_seq: bool = False,
    ) -> EntryOutcome:
        """Store the outcome and extend the state digest. Only a final outcome consumes a sequence number."""
        code = result.code
        # Equal heads show that two nodes have the same log. Equal digests show that their rules also reached
        # the same outcomes.
        self.digest = next_digest(self.digest, entry.index, code, hash_of_effects)
        command_id = NO_COMMAND_ID
        hash_of_envelope = b""
        if parsed is not None:
            command_id = parsed.command_id
            hash_of_envelope = parsed.envelope_hash
        final = code not in SEQ_NOT_CONSUMED
        consumed = command_id if consumes_seq and final else None
        self._client_sessions.record(entry, result, hash_of_effects, self.digest, hash_of_envelope, consumed)
        return EntryOutcome(
            entry.index, entry.type, *command_id, code, final, result.changes, hash_of_envelope, result.scope
        )

    def _set_genesis(self, genesis: Genesis | None) -> None:
        self.genesis = genesis
        self.cluster_id = self._pinned if genesis is None else genesis.cluster_id
        self._history = None
        if self.cluster_id is not None:
            self._history = LogHistory(
                self._db,
                self._log,
                self._client_sessions,
                self.cluster_id,
                self.voters_since,
                self.old_entries,
            )
