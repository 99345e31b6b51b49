"""Raft hosts with real storage and transport on one event loop, and a trivial state machine."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from lms_desktop.node.consensus.apply_queue import ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState, Server
from tests.bench.cluster.opaque import OpaqueStateMachine, chain_hash
from tests.node.endpoints import Endpoint, connect_all, raise_failure
from tests.support.polling import eventually


class HostNode:
    """A Raft host with its own transport endpoint and data directory."""

    def __init__(
        self, folder: Path, endpoint: Endpoint, initial_voters: list[Server], clock: Clock | None = None
    ) -> None:
        self.folder = folder
        self.endpoint = endpoint
        self.initial_voters = initial_voters
        self.clock = clock or endpoint.clock
        folder.mkdir(parents=True, exist_ok=True)
        self.open()

    def open(self) -> None:
        self.storage = LogStorage.open(self.folder)
        if self.storage.last_index == 0:
            self.storage.set_incarnation(self.endpoint.identity.incarnation)
            head = chain_hash(ZERO_HEAD, 1, 1, EntryType.GENESIS, 0, b"")
            entry = Entry(1, 1, EntryType.GENESIS, 0, b"", head)
            self.storage.write(HardState(term=1, commit=1), None, [entry])
            self.storage.commit()
        self.state_machine = OpaqueStateMachine(self.storage.db, self.initial_voters)
        ledger: Any = self.state_machine
        server = Server(self.endpoint.number, self.endpoint.identity.incarnation)
        self.host = RaftHost(self.storage, ledger, server, self.endpoint.transport, self.clock, raise_failure)
        self.host.start()

    async def propose(self, payload: bytes) -> ProposalResult:
        done: asyncio.Future[ProposalResult] = asyncio.get_running_loop().create_future()
        self.host.propose(payload, done.set_result)
        return await asyncio.wait_for(done, 90)

    def rows(self) -> list[bytes]:
        return [bytes(row[0]) for row in self.storage.db.execute("SELECT payload FROM opaque ORDER BY idx")]

    def crash(self) -> None:
        """Stop abruptly, losing the open transaction."""
        self.host._closed = True
        self.storage.rollback()
        self.storage.close()

    def close(self) -> None:
        self.host.close()
        self.storage.close()


@asynccontextmanager
async def host_cluster(
    folder: Path, count: int, clock: Clock | None = None, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[list[HostNode]]:
    endpoints = [Endpoint(number, timeouts=timeouts) for number in range(1, count + 1)]
    initial_voters = [Server(endpoint.number, endpoint.identity.incarnation) for endpoint in endpoints]
    connect_all(endpoints)
    nodes = [
        HostNode(folder / str(endpoint.number), endpoint, initial_voters, clock) for endpoint in endpoints
    ]
    try:
        yield nodes
    finally:
        for node in nodes:
            node.close()
        for endpoint in endpoints:
            await endpoint.close()


async def wait_for_leader(nodes: list[HostNode]) -> HostNode:
    """Return the leader once all nodes follow it, so that none is about to start an election."""

    def is_followed(leader: HostNode) -> bool:
        return all(node.host.leader == leader.endpoint.number for node in nodes)

    await eventually(lambda: any(map(is_followed, nodes)))
    return next(node for node in nodes if node.host.is_leader)
