"""A cluster of real Raft hosts that compact, download and repair their logs in the background."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

from lms_desktop.node.consensus.apply_queue import ProposalApplied, ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.raft.types import RaftSettings
from lms_desktop.node.replication.maintenance import LogMaintenance
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState, Server
from lms_desktop.trust.envelope import entry_head, payload_hash
from tests.bench.cluster.opaque import OpaqueStateMachine
from tests.node.endpoints import Endpoint, connect_all, raise_failure
from tests.support.polling import eventually

SIZE = 16
FREQUENT = Timeouts(maintenance_interval_s=0.01, scrub_interval_rounds=2)
SETTINGS = RaftSettings(window_entries=24)


class ChainCheckingMachine(OpaqueStateMachine):
    """A state machine that, like the ledger, halts at an entry that breaks the hash chain."""

    head = ZERO_HEAD
    entry_head = staticmethod(entry_head)
    payload_hash = staticmethod(payload_hash)
    before_apply: Callable[[Entry], None] = staticmethod(lambda entry: None)

    def apply(self, entries: Sequence[Entry]) -> Sequence[int]:
        for entry in entries:
            self.before_apply(entry)
        for entry in entries:
            head = entry_head(self.head, entry.index, entry.term, entry.type, entry.timestamp, entry.payload)
            if head != entry.head:
                self.halt_reason = f"entry {entry.index} is corrupt"
                return [0] * (entry.index - entries[0].index)
            self.head = head
            super().apply([entry])
        return [0] * len(entries)


class MaintainedNode:
    """A Raft host with log maintenance."""

    def __init__(self, folder: Path, endpoint: Endpoint, initial_voters: list[Server]) -> None:
        self.folder = folder
        self.endpoint = endpoint
        self.initial_voters = initial_voters
        self.restart_count = 0
        folder.mkdir()
        self.open()

    def open(self) -> None:
        self.storage = LogStorage.open(self.folder, SIZE)
        if self.storage.last_index == 0 and self.initial_voters[0].machine == self.endpoint.number:
            head = entry_head(ZERO_HEAD, 1, 1, EntryType.GENESIS, 0, b"")
            self.storage.write(
                HardState(term=1, commit=1), None, [Entry(1, 1, EntryType.GENESIS, 0, b"", head)]
            )
        self.storage.set_incarnation(self.endpoint.identity.incarnation)
        self.state_machine = ChainCheckingMachine(self.storage.db, self.initial_voters)
        if self.state_machine.applied:
            self.state_machine.head = self.storage.head_at(self.state_machine.applied)
        ledger: Any = self.state_machine
        server, transport = (
            Server(self.endpoint.number, self.endpoint.identity.incarnation),
            self.endpoint.transport,
        )
        self.host = RaftHost(
            self.storage, ledger, server, transport, self.endpoint.clock, raise_failure, SETTINGS
        )
        others = [peer.machine for peer in self.initial_voters if peer.machine != self.endpoint.number]
        transport.online_peers = lambda: others  # type: ignore[method-assign]  # There is no gossip here.
        self.maintenance = LogMaintenance(self.host, self.request_restart)
        self.host.start()
        self.maintenance.start()

    def request_restart(self) -> None:
        self.restart_count += 1

    async def close(self) -> None:
        await self.maintenance.close()
        self.host.close()
        self.storage.close()

    def rows(self) -> list[bytes]:
        return [bytes(row[0]) for row in self.storage.db.execute("SELECT payload FROM opaque ORDER BY idx")]


@asynccontextmanager
async def maintained_cluster(
    folder: Path, count: int, timeouts: Timeouts = FREQUENT
) -> AsyncIterator[list[MaintainedNode]]:
    """Run `count` voters. Only the first starts with the genesis entry."""
    endpoints = [Endpoint(number, timeouts=timeouts) for number in range(1, count + 1)]
    initial_voters = [Server(peer.number, peer.identity.incarnation) for peer in endpoints]
    connect_all(endpoints)
    nodes = [MaintainedNode(folder / str(peer.number), peer, initial_voters) for peer in endpoints]
    try:
        yield nodes
    finally:
        for node in nodes:
            await node.close()
        for endpoint in endpoints:
            await endpoint.close()


def _resolve(done: asyncio.Future[ProposalResult], result: ProposalResult) -> None:
    if not done.done():
        done.set_result(result)


async def wait_for_leader(nodes: Sequence[MaintainedNode]) -> MaintainedNode:
    await eventually(lambda: any(node.host.is_leader for node in nodes))
    return next(node for node in nodes if node.host.is_leader)


async def commit_many(nodes: Sequence[MaintainedNode], count: int) -> None:
    """Commit `count` commands in small batches."""
    for start in range(0, count, 8):
        numbers = range(start, min(start + 8, count))
        await asyncio.gather(*(commit_command(nodes, b"command %d" % number) for number in numbers))


async def commit_command(nodes: Sequence[MaintainedNode], payload: bytes) -> None:
    """Propose a command to the current leader until it is applied there."""
    result: ProposalResult | None = None
    while not isinstance(result, ProposalApplied):
        done: asyncio.Future[ProposalResult] = asyncio.get_running_loop().create_future()
        (await wait_for_leader(nodes)).host.propose(payload, partial(_resolve, done))
        result = await asyncio.wait_for(done, 90)
