"""Read-only access to the ledger for the rest of the node."""

import logging
import sqlite3
from collections.abc import Sequence
from typing import Final

from lms_desktop.errors import Text, translatable
from lms_desktop.node.ledger import members
from lms_desktop.node.ledger.client_sessions import ClientSessions, FinalOutcome, recorded_position
from lms_desktop.node.ledger.members import MachineRecord
from lms_desktop.node.ledger.signatures import AuthorCache, SignatureVerifier, attested_arrival
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school import rules
from lms_desktop.school.audit.rejections import is_kept_submission, record_rejection
from lms_desktop.school.machines import lifecycle
from lms_desktop.school.machines.machines import storage_node_ids
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import list_signing_keys
from lms_desktop.school.submissions.receipt_verification import parse_submission
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import InvalidDataError, decode, encode

FIRST_EPOCH: Final = 1
_DRY_RUN_INDEX: Final = 1 << 62
_log = logging.getLogger(__name__)


class LedgerView:
    """Queries on the ledger's state as of the last applied entry.

    Attributes:
        applied: That entry's index.
        timestamp: Cluster time in UTC milliseconds.
        cluster_id: From the genesis; until that is applied, the pinned ID or None.
        halt_reason: Why no more entries are applied, or None while the ledger is running.
        outdated: The ledger halted because the program needs updating.
        machines_version: Increases whenever `machines` or `token_curve_keys` may have changed.
    """

    def __init__(self, db: sqlite3.Connection, cluster_id: bytes | None) -> None:
        self._db = db
        self._client_sessions = ClientSessions(db)
        self._signatures = SignatureVerifier()
        self._authors = AuthorCache(db, self._signatures)
        self.cluster_id = cluster_id
        self.epoch = FIRST_EPOCH
        self.halt_reason: Text | None = None
        self.outdated = False
        self.applied = 0
        self.timestamp = 0
        self.machines_version = 0
        self._machines: tuple[int, tuple[MachineRecord, ...]] = (-1, ())

    @property
    def db(self) -> sqlite3.Connection:
        """The database connection, for read-only queries."""
        return self._db

    def outcome(self, author: int, client_session: bytes, seq: int) -> FinalOutcome | None:
        """Return the outcome of the command with this ID, or None if the ID is unused."""
        return self._client_sessions.outcome(author, client_session, seq)

    def next_seq(self, author: int, client_session: bytes) -> int:
        """Return the client session's next sequence number."""
        return self._client_sessions.next_seq(author, client_session)

    def digest_at(self, index: int) -> bytes | None:
        """Return the state digest after entry `index`, or None if it is not applied."""
        row = self._db.execute("SELECT digest FROM ledger_outcomes WHERE idx = ?", (index,)).fetchone()
        return bytes(row[0]) if row else None

    def position_at(self, index: int) -> tuple[bytes, int] | None:
        """Return (head hash, timestamp) of entry `index`, or None if it is not applied."""
        return recorded_position(self._db, index)

    def first_unverified_erasure(self) -> int | None:
        """Return the first entry applied in erased form that no applied purge accounts for, if any.

        This proves tampering once everything that was committed when it arrived has been applied.
        """
        row = self._db.execute("SELECT min(idx) FROM ledger_unverified_erasures").fetchone()
        return None if row[0] is None else int(row[0])

    def voters_at(self, index: int) -> tuple[int, ...]:
        """Return the voters as of entry `index`. Empty before the genesis."""
        row = self._db.execute(
            "SELECT voters FROM ledger_voters WHERE idx <= ? ORDER BY idx DESC LIMIT 1", (index,)
        ).fetchone()
        return decode(tuple[int, ...], row[0]) if row else ()

    def voters_since(self, index: int) -> tuple[tuple[int, ...], ...]:
        """Return the voters as of entry `index`, followed by those of each later configuration."""
        rows = self._db.execute(
            "SELECT idx FROM ledger_voters WHERE idx > ? AND idx <= ? ORDER BY idx", (index, self.applied)
        )
        return tuple(self.voters_at(config_index) for config_index in (index, *(row[0] for row in rows)))

    def voter_changes(self, after: int) -> list[tuple[int, tuple[int, ...]]]:
        """Return (index, voters) for each of this epoch's configurations after entry `after`."""
        rows = self._db.execute(
            "SELECT idx, voters FROM ledger_voters"
            " WHERE idx > ? AND idx >= (SELECT max(position) FROM school_epochs) ORDER BY idx",
            (after,),
        )
        return [(index, decode(tuple[int, ...], voters)) for index, voters in rows]

    def outcome_at(self, index: int) -> tuple[int, bytes] | None:
        """Return (outcome code, envelope hash) of entry `index`, or None if it is not applied.

        The hash is empty if the entry is not a command.
        """
        row = self._db.execute(
            "SELECT code, envelope FROM ledger_outcomes WHERE idx = ?", (index,)
        ).fetchone()
        return (int(row[0]), bytes(row[1] or b"")) if row else None

    def machines(self) -> tuple[MachineRecord, ...]:
        """Return all machines except former guests. Cached until `machines_version` changes."""
        version, records = self._machines
        if version != self.machines_version:
            version, records = self._machines = self.machines_version, members.list_machines(self._db)
        return records

    def machine(self, number: int) -> MachineRecord | None:
        """Return the machine with this number, even if it was removed, or None."""
        return members.get_machine(self._db, number)

    def storage_node(self, number: int) -> MachineRecord | None:
        """Return the active storage node with this number, or None."""
        return members.get_storage_node(self._db, number)

    def storage_nodes(self) -> Sequence[int]:
        """Return the machine numbers of the storage nodes."""
        return storage_node_ids(self._db)

    def next_rules_version(self) -> int | None:
        """Return a newer rules version that every machine supports, or None if there is none."""
        return lifecycle.next_rules_version(self._db, self.timestamp)

    def max_principal_number(self) -> int:
        """Return the highest principal number assigned so far, or 0 before the genesis."""
        (last,) = self._db.execute("SELECT max(number) FROM school_principals").fetchone()
        return last or 0

    def is_enrolled(self, machine: int) -> bool:
        """Return whether the machine is an active cluster member."""
        record = self.machine(machine)
        return record is not None and record.active

    def is_guest(self, machine: int) -> bool:
        """Return whether the machine's disk is reset at boot. A guest is never a source for recovery."""
        record = self.machine(machine)
        return record is not None and record.guest_token is not None

    def is_storage_node(self, machine: int) -> bool:
        """Return whether the machine is an active storage node."""
        return self.storage_node(machine) is not None

    def token_curve_keys(self) -> tuple[tuple[int, bytes], ...]:
        """Return (principal, raw 32-byte CURVE key) of each join token that is still valid."""
        return members.token_curve_keys(self._db, self.timestamp)

    def dry_run(
        self,
        envelope: Envelope,
        arrival: bytes | None,
        now: int,
        after: Sequence[tuple[Envelope, bytes | None]] = (),
    ) -> int:
        """Return the outcome code that a verified command would get, ignoring storage attestations.

        Args:
            arrival: Its arrival proof, if it has one.
            now: Cluster time in Unix ms. The ledger's own stands still while nothing commits.
            after: The commands, each with its arrival proof, that would be applied first.
        """
        with rules.rolled_back(self._db):
            for index, (command, proof) in enumerate([*after, (envelope, arrival)], start=_DRY_RUN_INDEX):
                context = self._dry_run_context(index, command, proof, now)
                result = rules.apply_command(self._db, command.kind, command.body, context)
        return int(result.code)

    def keeps_rejected(self, envelope: Envelope, now: int) -> bool:
        """Return whether the ledger keeps a rejected submission for staff to review, or would at `now`.

        Storage nodes must then store its blob. It may be signed with a former key.
        """
        submission = parse_submission(envelope.raw)
        if submission is None or not self.is_signed_by_any_key(envelope):
            return False
        context = self._dry_run_context(_DRY_RUN_INDEX, envelope, None, now)
        result = rules.rejection_result(context, envelope.kind, Outcome.BAD_SIGNATURE)
        is_repeat = self._is_repeat(context)
        with rules.rolled_back(self._db):
            record_rejection(self._db, envelope.kind, envelope.body, context, result, is_repeat=is_repeat)
            return is_kept_submission(self._db, context.record_id, submission.manifest)

    def _dry_run_context(
        self, index: int, envelope: Envelope, arrival: bytes | None, now: int
    ) -> rules.CommandContext:
        cluster_id = self._require_cluster_id()
        proofs = [arrival] if arrival else []
        return rules.CommandContext(
            index,
            now,
            envelope.author,
            envelope.client_session,
            envelope.seq,
            cluster_id,
            arrival=attested_arrival(self._db, cluster_id, envelope_hash(envelope.raw), proofs),
        )

    def _is_repeat(self, context: rules.CommandContext) -> bool:
        return context.seq < self.next_seq(context.author, context.client_session)

    def is_signed_by_any_key(self, envelope: Envelope) -> bool:
        """Return whether the author's current key, or one that was replaced, signed the envelope."""
        cluster_id = self._require_cluster_id()
        keys = list_signing_keys(self._db, envelope.author)
        return any(envelope.verify(cluster_id, key.public) for key in keys)

    def is_signed(self, envelope: Envelope) -> bool:
        """Return whether the author's current key signed the envelope for this cluster."""
        return self._authors.is_signed(self._require_cluster_id(), envelope)

    def is_signed_command(self, payload: bytes) -> bool:
        """Return whether a log payload is a command signed with its author's current key."""
        return self._authors.is_signed_command(self._require_cluster_id(), payload)

    def verify_announcement(self, raw: bytes | None) -> CommitAnnouncement | None:
        """Parse a commit announcement. Return None unless a storage node signed it in this epoch."""
        try:
            announcement = CommitAnnouncement.parse(raw or b"")
        except InvalidDataError:
            return None
        storage_node = self.storage_node(announcement.voter)
        if storage_node is None or announcement.epoch != self.epoch:
            return None
        return (
            announcement
            if announcement.verify(self._require_cluster_id(), storage_node.signing_public)
            else None
        )

    def _require_cluster_id(self) -> bytes:
        assert self.cluster_id is not None
        return self.cluster_id

    def _set_voters(self, index: int, voters: tuple[int, ...]) -> None:
        self.voters = tuple(sorted(voters))
        self._db.execute("INSERT INTO ledger_voters VALUES (?, ?)", (index, encode(self.voters)))

    def _stored_applied(self) -> int:
        (applied,) = self._db.execute("SELECT applied FROM ledger_state").fetchone()
        return int(applied)

    def _halt(self, index: int, reason: Text) -> str:
        self.halt_reason = reason
        _log.error("ledger halted before entry %d: %s", index, reason)
        return str(reason)

    def _halt_outdated(self, index: int) -> None:
        self.outdated = True
        self._halt(index, translatable(Alarm.OUTDATED.message))
