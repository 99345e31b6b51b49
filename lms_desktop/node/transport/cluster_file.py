"""The `school.json` file: this machine's cluster, its machine ID and its peers' addresses.

The ledger is authoritative. This file lets a node reach its peers while its ledger is empty, either just
after joining or after a corrupt ledger was quarantined. It contains no secrets. A copy is kept in case the
file itself is corrupted.
"""

import json
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.errors import translatable
from lms_desktop.node.errors import ClusterFileError
from lms_desktop.node.machine.data_dir import quarantine_file
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.protocol.peers import GENESIS_EPOCH_ID, Header, Peer
from lms_desktop.system import filesystem

CLUSTER_FILE = "school.json"
CLUSTER_FILE_COPY = "school.json.copy"
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ClusterInfo:
    """The contents of `school.json`.

    Attributes:
        machine: This machine's ID.
        peers: The other machines, by ID.
        epoch_id: Distinguishes epochs with the same number. It is sent in every `Header`.
        discovery: Whether mDNS discovery is enabled.
    """

    cluster_id: bytes
    epoch: int
    machine: int
    peers: Mapping[int, Peer]
    epoch_id: bytes = GENESIS_EPOCH_ID
    discovery: bool = True


@dataclass(frozen=True, slots=True)
class LocalMachine:
    """This machine's data directory, identity and cluster information, as of boot."""

    folder: Path
    identity: MachineIdentity
    cluster: ClusterInfo

    @property
    def header(self) -> Header:
        """The header that identifies this machine in messages to peers."""
        cluster = self.cluster
        identity = self.identity
        boot_fields = identity.incarnation, identity.boot, identity.nonce, identity.confirmed_boot
        return Header(cluster.cluster_id, cluster.epoch, cluster.machine, *boot_fields, cluster.epoch_id)


def load_cluster_info(folder: Path) -> ClusterInfo | None:
    """Read `school.json` from a data directory, restoring it from its copy if it is corrupt.

    Returns:
        None if this machine has not joined a cluster.

    Raises:
        ClusterFileError: Neither the file nor its copy can be read.
        OSError: The restored file cannot be written.
    """
    path = folder / CLUSTER_FILE
    if not filesystem.exists(path):
        return None
    try:
        return _read(path)
    except ClusterFileError as error:
        try:
            cluster = _read(folder / CLUSTER_FILE_COPY)
        except ClusterFileError:
            raise error from None
        if isinstance(error.__cause__, OSError):  # The file may be intact, so leave it in place.
            return cluster
        _log.error(
            "%s: moved it to %s and restored it from its copy", error.message, quarantine_file(path).name
        )
        save_cluster_info(folder, cluster)
        return cluster


def _read(path: Path) -> ClusterInfo:
    try:
        document = json.loads(filesystem.read(path))
        if document["version"] != 1:
            raise ValueError(f"version {document['version']}")
        return ClusterInfo(
            bytes.fromhex(document["cluster_id"]),
            int(document["epoch"]),
            int(document["machine"]),
            {
                int(peer["machine"]): Peer(
                    bytes.fromhex(peer["curve_public"]),
                    str(peer["host"]),
                    int(peer["port"]),
                    int(peer["files_port"]),
                )
                for peer in document["peers"]
            },
            bytes.fromhex(document["epoch_id"]),
            bool(document["discovery"]),
        )
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ClusterFileError(
            f"Cannot read this computer's school connection file ({error})",
            location=str(path),
            hint=translatable(
                "Restore the file. If the database is intact, you can move the file elsewhere instead."
            ),
        ) from error


def save_cluster_info(folder: Path, cluster: ClusterInfo) -> None:
    """Durably write `school.json`. The copy is written first, so that it is never the older one."""
    document = {
        "version": 1,
        "cluster_id": cluster.cluster_id.hex(),
        "epoch": cluster.epoch,
        "machine": cluster.machine,
        "epoch_id": cluster.epoch_id.hex(),
        "discovery": cluster.discovery,
        "peers": [
            {
                "machine": machine,
                "curve_public": peer.curve_public.hex(),
                "host": peer.host,
                "port": peer.port,
                "files_port": peer.files_port,
            }
            for machine, peer in sorted(cluster.peers.items())
        ],
    }
    for name in (CLUSTER_FILE_COPY, CLUSTER_FILE):
        filesystem.write_atomically(folder / name, json.dumps(document, indent=1).encode("ascii"), 0o600)
