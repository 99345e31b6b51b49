"""Open and cross-check a node's persistent state, and write the first entries of a new cluster."""

import logging
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.config import Provisioning
from lms_desktop.errors import translatable
from lms_desktop.node.errors import ClusterMismatchError, GenesisCorruptError, NodeError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.boots import detect_ledger_rollback
from lms_desktop.node.machine.identity import (
    MachineIdentity,
    archived_identities,
    read_last_boot,
    read_next_boot,
    renew_incarnation,
    start_boot,
)
from lms_desktop.node.snapshots.installer import discard_snapshot
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState
from lms_desktop.school import outcomes
from lms_desktop.trust.envelope import entry_head
from lms_desktop.trust.genesis import Genesis
from lms_desktop.wire import InvalidDataError

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class NodeState:
    """The opened contents of a data directory.

    Attributes:
        cluster: None if this machine has not joined a cluster.
        cloned_identity: The identity of the machine this disk was cloned from, while this machine's own new
            key is not enrolled yet.
    """

    identity: MachineIdentity
    storage: LogStorage
    ledger: Ledger
    cluster: ClusterInfo | None
    cloned_identity: MachineIdentity | None


def open_node_state(
    storage: LogStorage, provisioning: Provisioning | None, stack: AsyncExitStack
) -> NodeState:
    """Open the ledger and record this boot.

    Args:
        storage: The log of a locked data directory.
        provisioning: The provisioning file, if there is one.
        stack: Closes the storage and ledger on exit.

    Raises:
        NodeError: The files are unreadable or belong to different clusters.
        OSError: The directory cannot be read or written.
    """
    folder = storage.path.parent
    stack.callback(storage.close)
    if storage.quarantined_path is not None:
        _log.error("the ledger database was corrupt and has been quarantined as %s", storage.quarantined_path)
    identity = _boot_identity(folder, storage)
    cluster = cluster_file.load_cluster_info(folder)
    configured = cluster or provisioning
    expected_id = configured.cluster_id if configured is not None else None
    stored_id = _stored_cluster_id(storage)
    if stored_id is not None and expected_id is not None and stored_id != expected_id:
        raise ClusterMismatchError(
            translatable("The database in this folder belongs to a different school"),
            location=str(storage.path),
            hint=translatable(
                "Choose a different data folder (--data DIR), or restore the correct database."
            ),
        )
    ledger = Ledger(storage.db, storage, pinned=expected_id)
    stack.callback(ledger.close)
    if ledger.applied < storage.snapshot_index or provisioning is None or not provisioning.guest:
        discard_snapshot(storage, ledger)  # An update has recreated the tables, or it is no longer a guest.
    cluster, cloned_identity = _resolve_membership(folder, identity, ledger, cluster)
    if cloned_identity is None and storage.incarnation != identity.incarnation:
        identity = _renew(folder, storage, identity)
    return NodeState(identity, storage, ledger, cluster, cloned_identity)


def _boot_identity(folder: Path, storage: LogStorage) -> MachineIdentity:
    """Start a new boot, in a new incarnation if the log was rolled back but the key file was not."""
    is_rolled_back = False
    if not _is_cloned_log(folder, storage):
        is_rolled_back = detect_ledger_rollback(storage.db, read_last_boot(folder), read_next_boot(folder))
        storage.commit()  # Commit first, so that a power cut here does not look like a rollback.
    identity = start_boot(folder)
    return _renew(folder, storage, identity) if is_rolled_back else identity


def _renew(folder: Path, storage: LogStorage, identity: MachineIdentity) -> MachineIdentity:
    """Give this machine a new identity in Raft (incarnation), and return its updated identity.

    This is needed when the stored log lacks the votes and acknowledgements of the current incarnation.
    """
    identity = renew_incarnation(folder, identity)
    storage.set_incarnation(identity.incarnation)
    return identity


def _is_cloned_log(folder: Path, storage: LogStorage) -> bool:
    """Return whether the log belongs to the machine that this disk was cloned or moved from."""
    return any(key.incarnation == storage.incarnation for _, key in archived_identities(folder))


def _stored_cluster_id(storage: LogStorage) -> bytes | None:
    """Return the cluster ID in the genesis entry, or None if the log is empty."""
    first = storage.entry(1)
    if first is None:
        return None
    try:
        return Genesis.parse(first.payload).cluster_id
    except InvalidDataError as error:
        raise GenesisCorruptError(
            f"The first log entry on this computer is corrupt: {error}",
            location=str(storage.path),
            hint=translatable(
                "Move the file elsewhere. This computer will then download a new copy from the school "
                "network."
            ),
        ) from error


def _resolve_membership(
    folder: Path, identity: MachineIdentity, ledger: Ledger, cluster: ClusterInfo | None
) -> tuple[ClusterInfo | None, MachineIdentity | None]:
    """Work out which cluster this machine belongs to, and whose disk it was cloned from, if anyone's.

    The result is the `cluster` and `cloned_identity` fields of `NodeState`.

    If `school.json` is missing or came from a cloned disk, the machine ID is looked up in the ledger by key.
    """
    record = ledger.machine(cluster.machine) if cluster is not None else None
    if cluster is not None and (record is None or record.signing_public == identity.signing.public):
        return cluster, None
    for machine in ledger.machines():
        if (
            machine.signing_public == identity.signing.public
            and machine.active
            and ledger.cluster_id is not None
        ):
            peers = cluster.peers if cluster is not None else {}
            return ClusterInfo(ledger.cluster_id, ledger.epoch, machine.number, peers, ledger.epoch_id), None
    keys = (key for _, key in archived_identities(folder))
    return cluster, next(
        (key for key in keys if record and key.signing.public == record.signing_public), None
    )


def bootstrap_cluster(
    storage: LogStorage, ledger: Ledger, genesis: Genesis, commands: Sequence[bytes], now_ms: int
) -> None:
    """Atomically write and apply a new cluster's genesis and initial commands.

    `commands` are log payloads. They share the transaction because no administrator can sign in without them.

    Raises:
        NodeError: A command was rejected. Nothing is written.
    """
    payloads = [(EntryType.GENESIS, genesis.raw), *((EntryType.COMMAND, command) for command in commands)]
    head = ZERO_HEAD
    entries = []
    for index, (entry_type, payload) in enumerate(payloads, 1):
        head = entry_head(head, index, 1, entry_type, now_ms, payload)
        entries.append(Entry(index, 1, entry_type, now_ms, payload, head))
    storage.write(HardState(term=1, commit=len(entries)), None, entries)
    errors = [outcomes.outcome_text(outcome.code) for outcome in ledger.apply(entries) if outcome.code]
    if errors or ledger.halt_reason:
        message = ledger.halt_reason or errors[0]
        storage.rollback()
        ledger.rebuild()
        raise NodeError(message)
    storage.commit()
