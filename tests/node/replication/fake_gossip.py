"""Gossip between test hosts whose reported state the test controls."""

from collections.abc import Sequence
from typing import Any, cast

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.replication.gossip import Gossip, LocalStatus
from tests.bench.cluster.opaque import OpaqueStateMachine
from tests.node.raft_hosts import HostNode


class FakeLedgerState:
    """Reports the same digests as every other node unless `is_divergent` is set."""

    def __init__(self, node: HostNode) -> None:
        self._machine: OpaqueStateMachine = node.state_machine
        self._node = node
        self.is_divergent = False
        self.claimed_index: int | None = None

    @property
    def applied(self) -> int:
        return self._machine.applied if self.claimed_index is None else self.claimed_index

    @property
    def head(self) -> bytes:
        entry = self._node.host.entry(self.applied)
        return entry.head if entry is not None else bytes(32)

    @property
    def digest(self) -> bytes:
        return self._digest(self.applied)

    def storage_nodes(self) -> Sequence[int]:
        return ()

    def digest_at(self, index: int) -> bytes | None:
        return self._digest(index)

    def _digest(self, index: int) -> bytes:
        return index.to_bytes(32, "big") if not self.is_divergent else bytes(32)


class _HostProxy:
    """A host with its ledger replaced by a fake."""

    def __init__(self, host: RaftHost, ledger: FakeLedgerState) -> None:
        self._host = host
        self.ledger = ledger

    def __getattr__(self, name: str) -> Any:
        return getattr(self._host, name)


def make_gossipers(nodes: Sequence[HostNode]) -> tuple[list[Gossip], list[FakeLedgerState]]:
    ledgers = [FakeLedgerState(node) for node in nodes]
    proxies = [_HostProxy(node.host, ledger) for node, ledger in zip(nodes, ledgers, strict=True)]
    return [Gossip(cast(RaftHost, host), lambda: LocalStatus("voter", 0, 0)) for host in proxies], ledgers
