"""A machine is not rebuilt while the cluster needs its vote. Uses real hosts and connections."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import RequestRejectedError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.recovery import rebuild
from lms_desktop.node.recovery.rebuild import RebuildCoordinator
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.peers import StaysVoter
from tests.node.raft_hosts import HostNode, host_cluster, wait_for_leader
from tests.node.replication.fake_gossip import FakeLedgerState, make_gossipers
from tests.support.async_tests import async_test
from tests.support.polling import eventually

LONG_TIMEOUTS = Timeouts(rebuild_request_timeout_s=60.0)  # slow responses never time out


class Cluster:
    """Gossiping nodes. `restarted` lists the machines that started a rebuild."""

    def __init__(self, nodes: list[HostNode]) -> None:
        self.nodes = nodes
        self.gossips, self.digests = make_gossipers(nodes)
        self.restarted: list[int] = []
        self._coordinators = [self._make_coordinator(position) for position in range(len(nodes))]

    def _make_coordinator(self, position: int) -> RebuildCoordinator:
        node = self.nodes[position]
        me: Any = SimpleNamespace(folder=node.folder, cluster=None)
        names: Any = [SimpleNamespace(number=peer.endpoint.number, name="pc") for peer in self.nodes]
        node.state_machine.machines = lambda: names  # type: ignore[method-assign]
        return RebuildCoordinator(me, node.host, self.gossips[position])

    async def gossip_forever(self) -> None:
        while True:
            for gossip in self.gossips:
                gossip.tick()
            await asyncio.sleep(0.01)

    async def rebuild(self, machine: int) -> None:
        await self._coordinators[machine - 1].schedule_rebuild()
        self.restarted.append(machine)


@asynccontextmanager
async def running_cluster(
    folder: Path, count: int, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Cluster]:
    monkeypatch.setattr(rebuild, "schedule_resync", lambda folder, school: None)
    async with host_cluster(folder, count, timeouts=LONG_TIMEOUTS) as nodes:
        cluster = Cluster(nodes)
        await (await wait_for_leader(nodes)).propose(b"x")
        await eventually(lambda: len({node.state_machine.applied for node in nodes}) == 1)
        gossip_task = asyncio.create_task(cluster.gossip_forever())
        try:
            await eventually(lambda: all(len(gossip.reports) == count - 1 for gossip in cluster.gossips))
            yield cluster
        finally:
            gossip_task.cancel()
            await asyncio.gather(gossip_task, return_exceptions=True)


@pytest.mark.parametrize("first", [1, 3])
@async_test
async def test_only_one_of_two_concurrent_rebuilds_proceeds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, first: int
) -> None:
    """Otherwise three voters would lose their quorum."""

    async with running_cluster(tmp_path, 3, monkeypatch) as cluster:
        pair = (first, first % 3 + 1)
        results = await asyncio.gather(*map(cluster.rebuild, pair), return_exceptions=True)
        (error,) = [result for result in results if result is not None]
        assert isinstance(error, RequestRejectedError)
        assert error.code == "no_quorum"
        assert "is still rebuilding" in str(error)
        assert cluster.restarted == [min(pair)]


@async_test
async def test_five_voters_allow_two_rebuilds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_cluster(tmp_path, 5, monkeypatch) as cluster:
        await asyncio.gather(cluster.rebuild(5), cluster.rebuild(2))
        assert sorted(cluster.restarted) == [2, 5]
        with pytest.raises(RequestRejectedError, match="still rebuilding"):
            await cluster.rebuild(3)


@async_test
async def test_peer_in_a_new_incarnation_does_not_count(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_cluster(tmp_path, 3, monkeypatch) as cluster:
        raft = cluster.nodes[0].host.raft
        known, raft.server = raft.server, Server(1, b"a new life of it")
        with pytest.raises(RequestRejectedError, match=r"still rebuilding.*\(pc\)"):
            await cluster.rebuild(3)
        assert not cluster.restarted
        raft.server = known
        await cluster.rebuild(3)
        assert cluster.restarted == [3]


@async_test
async def test_unresponsive_peer_does_not_count(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def silent(*_: object) -> bool:
        await asyncio.Event().wait()
        return True

    async with running_cluster(tmp_path, 3, monkeypatch) as cluster:
        cluster.nodes[0].endpoint.transport.on_request(StaysVoter, silent)
        cluster.nodes[2].host.timeouts = Timeouts(rebuild_request_timeout_s=0.2, rebuild_quorum_timeout_s=0.2)
        with pytest.raises(RequestRejectedError, match="Not enough storage computers"):
            await cluster.rebuild(3)


@async_test
async def test_diverged_peer_counts_only_if_this_node_is_the_outlier(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_cluster(tmp_path, 3, monkeypatch) as cluster:
        wrong: FakeLedgerState = cluster.digests[0]
        wrong.is_divergent = True
        await eventually(lambda: 1 in cluster.gossips[-1].divergent)
        cluster.nodes[2].host.timeouts = replace(LONG_TIMEOUTS, rebuild_quorum_timeout_s=0.0)
        with pytest.raises(RequestRejectedError, match="Not enough storage computers"):
            await cluster.rebuild(3)
        wrong.is_divergent, cluster.digests[-1].is_divergent = False, True
        await eventually(lambda: Alarm.STATE_DIVERGED in cluster.nodes[-1].host.alarms)
        await cluster.rebuild(3)
        assert cluster.restarted == [3]
