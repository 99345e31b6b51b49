"""An in-process cluster with learners, gossip and learner replication."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.replication.gossip import Gossip, LocalStatus
from lms_desktop.node.replication.learner import ReplicationClient, ReplicationServer
from lms_desktop.node.replication.maintenance import LogMaintenance
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from tests.node.endpoints import connect_all, now_ms
from tests.node.in_process import VOTERS, InProcessNode, SeededSchool, _make_identity
from tests.node.log_builder import Author
from tests.support.polling import eventually

TICK_S = 0.2


@dataclass
class ReplicatingNode(InProcessNode):
    """An in-process node that also runs gossip and both sides of learner replication."""

    def start(self, connect_peers: Callable[[InProcessNode], None]) -> None:
        super().start(connect_peers)
        self.gossip = Gossip(self.host, self._local_status)
        self.server = ReplicationServer(self.local_machine, self.host)
        self.maintenance = LogMaintenance(self.host, lambda: None)  # Not started: used only for downloads.
        self.client = ReplicationClient(
            self.local_machine, self.host, self.gossip, self.server, self.maintenance.fetch_segments
        )
        self.client.start()
        self._tick_task = asyncio.get_running_loop().create_task(self._tick())

    def _local_status(self) -> LocalStatus:
        latest = self.server.latest
        role = "leader" if self.host.is_leader else ""
        return LocalStatus(role, 0, 0, latest.raw if latest is not None else None)

    async def _tick(self) -> None:
        while True:
            self.gossip.tick()
            self.server.tick()
            await asyncio.sleep(TICK_S)

    async def stop(self) -> None:
        self._tick_task.cancel()
        await asyncio.gather(self._tick_task, return_exceptions=True)
        await self.client.close()
        await self.server.close()
        await super().stop()


class LearnerCluster:
    """Three voters, plus learners with the machine IDs 14, 16 and so on."""

    def __init__(self, folder: Path, learner_count: int, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> None:
        self.timeouts = timeouts
        self.folder = folder
        self.school = SeededSchool(timestamp=now_ms() - 120_000)
        self.learners = tuple(range(14, 14 + 2 * learner_count, 2))
        for number in self.learners:
            author = self.school.add_machine(f"M{number}", number)
            self.school.identities[number] = _make_identity(author.key)
        self.nodes: dict[int, ReplicatingNode] = {}

    def start(self, number: int) -> ReplicatingNode:
        node = ReplicatingNode(self.folder / str(number), self.school, number, timeouts=self.timeouts)
        self.nodes[number] = node
        node.start(lambda _: self._connect_all())
        return node

    async def stop(self, number: int) -> None:
        await self.nodes.pop(number).stop()
        self._connect_all()

    def _connect_all(self) -> None:
        connect_all([node.endpoint for node in self.nodes.values()])

    async def leader(self) -> ReplicatingNode:
        """Wait until all nodes agree on a leader, and return it."""

        def agreed() -> bool:
            leaders = {node.host.leader for node in self.nodes.values()}
            return len(leaders) == 1 and leaders <= self.nodes.keys()

        await eventually(agreed)
        return self.nodes[next(iter(self.nodes.values())).host.leader or 0]

    async def write(self, count: int = 1) -> int:
        """Commit `count` commands, retrying across leader changes, and return the last log index."""
        admin = Author(self.school.admin.number, self.school.admin.key, random_bytes(16))
        signed = []
        for _ in range(count):
            username = random_bytes(6).hex()
            person = PersonAdd(username, username, Role.STUDENT, SigningKey.generate().public)
            signed.append(self.school.sign(admin, person))
            await asyncio.sleep(0)  # Yield, or the leader misses heartbeats and steps down.
        while True:
            leader = await self.leader()
            outcomes = [
                leader.ledger.outcome(envelope.author, envelope.client_session, envelope.seq)
                for envelope in signed
            ]
            if None not in outcomes:
                return max(outcome.index for outcome in outcomes if outcome is not None)
            for envelope, outcome in zip(signed, outcomes, strict=True):
                if outcome is None:
                    leader.host.propose(encode_payload(envelope.raw, []), lambda result: None)
            await _wait_for_outcome(leader, signed[-1])

    async def wait_for_applied(self, index: int, numbers: Sequence[int] | None = None) -> None:
        """Wait until the given nodes (default: all) have applied `index`, and check that they agree."""
        nodes = [self.nodes[number] for number in numbers or self.nodes]
        await eventually(lambda: all(node.host.applied >= index for node in nodes))
        assert len({node.ledger.digest_at(index) for node in nodes}) == 1

    async def leave_behind(self, number: int, count: int = 1) -> int:
        """Stop a node and commit `count` commands on the others. Return the last log index."""
        await self.stop(number)
        index = await self.write(count)
        await self.wait_for_applied(index)
        return index


async def _wait_for_outcome(leader: ReplicatingNode, command: Envelope) -> None:
    """Wait until the leader has applied the command or its term has ended."""
    key, term = (command.author, command.client_session, command.seq), leader.host.raft.term
    await eventually(lambda: leader.ledger.outcome(*key) is not None or leader.host.raft.term != term)


@asynccontextmanager
async def learner_cluster(
    folder: Path, learner_count: int, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[LearnerCluster]:
    """Run three voters and `learner_count` learners."""
    cluster = LearnerCluster(folder, learner_count, timeouts)
    for number in (*VOTERS, *cluster.learners):
        cluster.start(number)
    try:
        yield cluster
    finally:
        for number in list(cluster.nodes):
            await cluster.nodes.pop(number).stop()
