"""Disaster recovery in place: starts a new epoch from this machine after a permanent quorum loss.

An administrator reviews the consequences (`GetRecoveryPreview`) and signs the new epoch (`RecoverSchool`).
The node saves that command and restarts. Before it contacts any peer, it applies its whole log, appends the
command as a RESTART entry and migrates its outbox. After a crash the next boot resumes from the saved
command. Other machines find out through `notices`.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Final

from lms_desktop.errors import join_texts, translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.recovery.archive import create_archive_folder, migrate_outboxes
from lms_desktop.node.recovery.majority_rollback import MajorityRollbackDetector
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.alarms import Capability
from lms_desktop.protocol.consensus import Entry, EntryType, HardState
from lms_desktop.protocol.local import GetRecoveryPreview, MachineProgress, RecoverSchool, RecoveryPreview
from lms_desktop.protocol.peers import CommittedHead, GetHead
from lms_desktop.school import rules
from lms_desktop.school.machines.lifecycle import parse_recovery_entry
from lms_desktop.school.outcomes import outcome_text
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope, encode_payload, entry_head
from lms_desktop.trust.statements import (
    recovery_statement,
)

PENDING_RECOVERY_FILE: Final = "pending-recovery"
APPLY_BATCH_SIZE: Final = 256
READ_BYTES: Final = 1 << 20
REQUEST_TIMEOUT_S: Final = 2.0
_log = logging.getLogger(__name__)


class RecoveryRejectedError(NodeError):
    """A disaster recovery request is invalid or unnecessary."""

    code = "recovery_rejected"


def sign_recovery_proof(ledger: Ledger, identity: MachineIdentity, author: int) -> bytes:
    """Sign this machine's consent to start the next epoch, for the `SchoolRecovery` by `author`."""
    assert ledger.cluster_id is not None
    info = identity.describe()
    return recovery_statement(ledger.cluster_id, author, ledger.epoch + 1, info).sign(identity.signing)


def build_recovery_entry(
    storage: LogStorage, ledger: Ledger, identity: MachineIdentity, envelope: Envelope, now_ms: int
) -> Entry:
    """Validate a signed `SchoolRecovery` and build the log entry that starts the new epoch.

    Raises:
        RecoveryRejectedError: The signature is invalid, it names another machine, or the rules reject it.
    """
    last = storage.entry(storage.last_index)
    payload = encode_payload(envelope.raw, [])
    command = parse_recovery_entry(payload)
    if last is None or ledger.cluster_id is None or not ledger.is_signed(envelope):
        raise RecoveryRejectedError(
            translatable("The recovery request is not signed by a member of the school")
        )
    info = command.info
    if (info.signing_public, info.curve_public, info.incarnation) != (
        identity.signing.public,
        identity.curve.public,
        identity.incarnation,
    ):
        raise RecoveryRejectedError(translatable("The recovery request is for a different computer"))
    index = last.index + 1
    timestamp = max(last.timestamp, now_ms)
    context = rules.CommandContext(
        index, timestamp, envelope.author, envelope.client_session, envelope.seq, ledger.cluster_id
    )
    code = rules.dry_run(storage.db, envelope.kind, envelope.body, context)
    if code:
        raise RecoveryRejectedError(outcome_text(code))
    term = last.term + 1
    head = entry_head(last.head, index, term, EntryType.RESTART, timestamp, payload)
    return Entry(index, term, EntryType.RESTART, timestamp, payload, head)


class DisasterRecovery:
    """Handles apps' disaster recovery requests.

    Args:
        count_unsynced: Returns the number of unsynced outbox items.
        restart_node: Ends this boot and reopens the data folder.
    """

    def __init__(
        self,
        me: LocalMachine,
        host: RaftHost,
        gossip: Gossip,
        rollback_detector: MajorityRollbackDetector,
        server: LocalServer,
        count_unsynced: Callable[[], int],
        restart_node: Callable[[], None],
    ) -> None:
        self._me = me
        self._host = host
        self._storage = host.storage
        self._ledger = host.ledger
        self._gossip = gossip
        self._rollback_detector = rollback_detector
        self._count_unsynced = count_unsynced
        self._restart_node = restart_node
        server.register(GetRecoveryPreview, self._handle_preview)
        server.register(RecoverSchool, self._handle_recover)
        host.transport.on_request(
            GetHead, lambda _, request: CommittedHead(host.applied, self._head(request.index))
        )

    def _head(self, index: int) -> bytes | None:
        position = self._ledger.position_at(index)
        return None if position is None else position[0]

    def _handle_preview(self, request: GetRecoveryPreview) -> Awaitable[RecoveryPreview]:
        self._check_allowed()
        return self._build_preview(request)

    async def _build_preview(self, request: GetRecoveryPreview) -> RecoveryPreview:
        local_index = self._storage.last_index
        ahead = sorted(
            (
                (index, machine)
                for machine, index in self._gossip.verified_indexes().items()
                if not self._ledger.is_guest(machine)
            ),
            reverse=True,
        )
        return RecoveryPreview(
            self._ledger.epoch,
            local_index,
            tuple(MachineProgress(machine, index) for index, machine in ahead if index > local_index),
            self._count_unsynced(),
            sign_recovery_proof(self._ledger, self._me.identity, request.author),
            *(await self._measure_fork() if self._rollback_detector.is_survivor else (0, 0)),
        )

    async def _measure_fork(self) -> tuple[int, int]:
        """Return the (local, remote) entry counts after the fork point, or zeros if no voter responds.

        Uses the voter that has gone furthest without the local entries, since others may have them too.
        """
        others = set(self._host.voters) - {self._host.machine}
        forks = await asyncio.gather(*map(self._measure_fork_with, others))
        return max(forks, key=lambda counts: (counts[0] > 0, counts[1], counts[0]), default=(0, 0))

    async def _measure_fork_with(self, voter: int) -> tuple[int, int]:
        local_index = self._host.applied
        with contextlib.suppress(PeerError):
            common, end, remote = 0, local_index + 1, await self._request_head(voter, 0)
            while end - common > 1:
                middle = (common + end) // 2
                remote = await self._request_head(voter, middle)
                common, end = (middle, end) if remote.head == self._head(middle) else (common, middle)
            return local_index - common, max(0, remote.last - common)
        return 0, 0

    async def _request_head(self, voter: int, index: int) -> CommittedHead:
        return await self._host.transport.request(voter, GetHead(index), REQUEST_TIMEOUT_S)

    def _handle_recover(self, request: RecoverSchool) -> None:
        """Validate and save the command, then restart the node to carry it out."""
        envelope = Envelope.parse(request.envelope)
        self._check_allowed()
        build_recovery_entry(
            self._storage, self._ledger, self._me.identity, envelope, self._host.clock.utc_ms()
        )
        filesystem.write_atomically(self._me.folder / PENDING_RECOVERY_FILE, request.envelope, 0o600)
        self._restart_node()

    def _check_allowed(self) -> None:
        if self._storage.snapshot_index or self._ledger.is_guest(self._host.machine):
            raise RecoveryRejectedError(
                translatable("The school cannot be recovered from a guest computer"),
                hint=translatable("Use a computer that keeps its data when it restarts."),
            )
        for active in self._host.alarms:
            if Capability.START_EPOCH in active.alarm.disables:
                raise RecoveryRejectedError(
                    translatable("The school cannot be recovered from this computer"),
                    hint=join_texts(active.text, translatable(active.alarm.remedy)),
                )
        if self._host.leader is not None and not self._rollback_detector.is_survivor:
            raise RecoveryRejectedError(
                translatable("The school network is working, so no recovery is needed"),
                hint=translatable("You can remove permanently lost computers on the Computers page."),
            )


def run_pending_recovery(
    folder: Path, storage: LogStorage, ledger: Ledger, identity: MachineIdentity, now_ms: int
) -> ClusterInfo | None:
    """Carry out a saved disaster recovery command at start-up.

    Returns:
        The cluster settings for the new epoch, or None if no recovery is pending.

    Raises:
        NodeError: The command was rejected and has been discarded.
        OSError, sqlite3.Error: The disk cannot be written. The command stays pending.
    """
    path = folder / PENDING_RECOVERY_FILE
    if not path.exists():
        return None
    envelope = Envelope.parse(filesystem.read(path))
    outcome = ledger.outcome(envelope.author, envelope.client_session, envelope.seq)
    if outcome is None:
        try:
            _apply_all(storage, ledger)
            entry = build_recovery_entry(storage, ledger, identity, envelope, now_ms)
            storage.write(HardState(term=entry.term, commit=entry.index), None, [entry])
            _apply(storage, ledger, [entry])
        except NodeError:
            filesystem.remove(path)  # otherwise every boot would fail the same way
            raise
        storage.commit()
    migrate_outboxes(folder, create_archive_folder(folder), lambda key: ledger.outcome(*key) is not None)
    command = parse_recovery_entry(encode_payload(envelope.raw, []))
    assert ledger.cluster_id is not None
    previous = cluster_file.load_cluster_info(folder)
    peers = previous.peers if previous is not None else {}
    cluster = ClusterInfo(ledger.cluster_id, command.epoch, command.machine, peers, ledger.epoch_id)
    cluster_file.save_cluster_info(folder, cluster)
    filesystem.remove(path)
    _log.warning("recovered the school from this machine: epoch %d", command.epoch)
    return cluster


def _apply_all(storage: LogStorage, ledger: Ledger) -> None:
    """Commit and apply the entire local log, so that none of it is lost."""
    last = storage.entry(storage.last_index)
    assert last is not None
    storage.write(HardState(term=last.term, commit=last.index), None, ())
    while ledger.applied < last.index:
        first = ledger.applied + 1
        _apply(
            storage, ledger, storage.entries(first, min(last.index, first + APPLY_BATCH_SIZE) + 1, READ_BYTES)
        )


def _apply(storage: LogStorage, ledger: Ledger, entries: Sequence[Entry]) -> None:
    ledger.prepare(entries)
    if len(ledger.apply(entries)) < len(entries) and not (
        ledger.blocked_index and ledger.is_scanning_for_purge
    ):
        storage.rollback()
        raise RecoveryRejectedError(ledger.halt_reason or translatable("The school could not be recovered"))
