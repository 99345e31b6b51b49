"""Linearizable reads with real hosts and transports."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.node.consensus.reads import LinearizableReads
from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.local import CatchUp
from lms_desktop.trust.primitives import CurveKeys
from tests.node.local_rpc import RawClient
from tests.node.maintained_cluster import MaintainedNode, commit_many, maintained_cluster, wait_for_leader
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


def make_reader(node: MaintainedNode, folder: Path) -> tuple[LinearizableReads, LocalServer]:
    folder.mkdir()
    loop = asyncio.get_running_loop()
    server = LocalServer(node.endpoint.context, loop, CurveKeys.generate(), folder)
    return LinearizableReads(node.host, server), server


@async_test
async def test_read_barrier_works_on_every_node_and_requires_quorum(
    tmp_path: Path,
) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        readers = [make_reader(node, tmp_path / f"app {node.endpoint.number}") for node in nodes]
        leader = await wait_for_leader(nodes)
        for number in range(3):
            await commit_many(nodes, 1)
            committed = leader.host.applied
            for node, (item, _) in zip(nodes, readers, strict=True):
                assert await item.read_barrier(WAIT_S) >= committed, number
                assert node.host.applied >= committed
                assert node.rows() == leader.rows()
        server = readers[nodes.index(leader)][1]
        server.write_link_file()
        app = RawClient(tmp_path / f"app {leader.endpoint.number}")
        assert await app.request(CatchUp()) == leader.host.applied
        app.close()
        others = [node for node in nodes if node is not leader]
        waiting = asyncio.gather(
            *(
                item.read_barrier(1.5)
                for node, (item, _) in zip(nodes, readers, strict=True)
                if node is leader
            ),
            return_exceptions=True,
        )
        for node in others:
            node.host.close()
        first = await waiting
        assert all(isinstance(item, int | PeerError) for item in first)
        await eventually(lambda: not leader.host.is_leader)
        with pytest.raises(PeerError) as error:
            await readers[nodes.index(leader)][0].read_barrier(0.3)
        assert error.value.code == "timeout"
        for _, server in readers:
            await server.close()
