"""Requests and Raft over a slow link: progress is never a timeout, and silence and trickling are."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from lms_desktop.node.consensus.apply_queue import ProposalApplied
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.transport.peer_selector import PeerSelector
from lms_desktop.protocol.latest_values import ReplicateValues
from lms_desktop.protocol.peers import ForwardedCommands, GetFreeSpace, RequestChunk, StoreBlob
from lms_desktop.protocol.rpc import Request
from tests.node.endpoints import Endpoint, connect_all, connected_endpoints
from tests.node.raft_hosts import host_cluster, wait_for_leader
from tests.node.slow_link import SlowLink, behind_slow_link
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

RATE = 100_000
TIMEOUT_S = 1.5
CHUNK = os.urandom(1 << 20)
GET_CHUNK = RequestChunk(bytes(32), is_direct=True, is_reachable=True)


class GetUndeclared(Request[bytes]):
    """Its response is not declared to be long."""


@asynccontextmanager
async def slow_pair(
    chunk: bytes, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[tuple[Endpoint, SlowLink]]:
    """Yield machine 1 and its link to machine 2, which serves `chunk` and returns what is pushed to it."""
    client = Endpoint(1, timeouts=timeouts)
    server = Endpoint(2, timeouts=timeouts)
    server.transport.on_request(RequestChunk, lambda *_: chunk)
    server.transport.on_request(GetUndeclared, lambda *_: chunk)
    server.transport.on_request(StoreBlob, lambda _, request: request.chunk[1][-100:])
    server.transport.on_request(ReplicateValues, lambda *_: ())
    server.transport.on_request(GetFreeSpace, lambda *_: 7)
    connect_all([client, server])
    try:
        async with behind_slow_link(client, [server], RATE) as link:
            await client.transport.request(2, GetFreeSpace(), WAIT_S)  # Connects.
            yield client, link
    finally:
        await client.close()
        await server.close()


async def start_download(client: Endpoint, timeout_s: float = WAIT_S) -> asyncio.Task[object]:
    """Return a request for the chunk, once some of it has arrived."""
    progress: list[int] = []
    download = asyncio.create_task(client.transport.request(2, GET_CHUNK, timeout_s, progress.append))
    await eventually(lambda: progress)
    return download


@async_test
async def test_queued_responses_outlast_the_timeout_and_cross_once() -> None:
    chunk = CHUNK[:100_000]
    async with slow_pair(chunk) as (client, link):
        progress: list[int] = []
        chunks = await asyncio.gather(
            *(client.transport.request(2, GET_CHUNK, TIMEOUT_S) for _ in range(2)),
            client.transport.request(2, GET_CHUNK, TIMEOUT_S, progress.append),
        )
        assert chunks == [chunk] * 3
        assert len(progress) > 5
        assert progress == sorted(progress)
        assert progress[-1] == pytest.approx(len(chunk), abs=10)
        assert link.carried_bytes < 1.3 * 3 * len(chunk)


@async_test
async def test_pushed_chunk_outlasts_the_timeout() -> None:
    async with slow_pair(b"") as (client, _):
        chunk = CHUNK[:250_000]
        push = StoreBlob(b"", b"", chunk=(0, chunk))
        assert await client.transport.request(2, push, TIMEOUT_S) == chunk[-100:]


@async_test
async def test_transfer_survives_a_link_that_slows_down() -> None:
    chunk = CHUNK[:150_000]
    async with slow_pair(chunk) as (client, link):
        link.bytes_per_s = 10_000_000
        await client.transport.request(2, GET_CHUNK, WAIT_S)  # Opens the window.
        link.bytes_per_s = 64_000
        assert await client.transport.request(2, GET_CHUNK, TIMEOUT_S) == chunk


@async_test
async def test_silence_within_a_response_is_a_timeout() -> None:
    async with slow_pair(CHUNK, Timeouts(transfer_silence_s=1.0)) as (client, link):
        download = await start_download(client, TIMEOUT_S)
        link.freeze_last_active()
        with pytest.raises(PeerError) as failure:
            await download
        assert failure.value.code == "timeout"


@async_test
async def test_trickled_response_is_a_timeout() -> None:
    timeouts = Timeouts(transfer_silence_s=1.0, transfer_min_bytes_per_s=10 * RATE)
    async with slow_pair(CHUNK, timeouts) as (client, _):
        with pytest.raises(PeerError) as failure:
            await (await start_download(client, TIMEOUT_S))
        assert failure.value.code == "timeout"


@async_test
async def test_peer_cannot_prolong_a_short_request_with_a_long_response() -> None:
    async with slow_pair(CHUNK, Timeouts(transfer_silence_s=1.0)) as (client, _):
        with pytest.raises(PeerError) as failure:
            await client.transport.request(2, GetUndeclared(), TIMEOUT_S)
        assert failure.value.code == "timeout"


@async_test
async def test_abandoned_response_is_not_sent_to_its_end() -> None:
    async with slow_pair(CHUNK) as (client, link):
        await cancel_and_wait(await start_download(client))
        second = await start_download(client)  # It would be queued behind the first.
        assert link.carried_bytes < len(CHUNK) / 4
        await cancel_and_wait(second)


@async_test
async def test_autosave_does_not_wait_behind_a_chunk() -> None:
    async with slow_pair(CHUNK) as (client, link):
        download = await start_download(client)
        link.freeze_last_active()
        autosave = ReplicateValues(((bytes(20_000), 0),))
        assert await client.transport.request(2, autosave, WAIT_S) == ()
        assert not download.done()
        await cancel_and_wait(download)


@async_test
async def test_request_succeeds_after_the_connection_drops_within_a_response() -> None:
    async with slow_pair(CHUNK) as (client, link):
        download = await start_download(client)
        await link.disconnect()
        with pytest.raises(PeerError) as failure:
            await download
        assert failure.value.code == "unreachable"
        link.bytes_per_s = 100_000_000
        assert await client.transport.request(2, GET_CHUNK, WAIT_S) == CHUNK


@async_test
async def test_retry_is_not_written_to_the_connection_that_just_dropped(monkeypatch) -> None:
    async with slow_pair(b"") as (client, link):
        [rpc_client] = client.transport._rpc_clients[2].values()
        rpc_client.is_tcp_connected = True  # The first connection can precede the monitor.
        write = rpc_client.dealer.write
        # libzmq reports the disconnection first, and accepts and discards messages for a moment afterwards.
        monkeypatch.setattr(
            rpc_client.dealer, "write", lambda frames: not rpc_client.is_tcp_connected or write(frames)
        )
        link.freeze_last_active()
        first = asyncio.create_task(client.transport.request(2, GetFreeSpace(), WAIT_S))
        await eventually(lambda: rpc_client._pending)
        await link.disconnect()
        with pytest.raises(PeerError):
            await first
        assert await client.transport.request(2, GetFreeSpace(), WAIT_S) == 7


@async_test
async def test_slow_source_becomes_the_last_choice() -> None:
    timeouts = Timeouts(transfer_request_timeout_s=WAIT_S, transfer_slow_after_s=0.5)
    async with connected_endpoints(1, 2, 3, timeouts=timeouts) as (client, slow, fast):
        slow.transport.on_request(RequestChunk, lambda *_: CHUNK[:5_000])
        fast.transport.on_request(RequestChunk, lambda *_: CHUNK)
        selector = PeerSelector(client.transport, backoff_s=0)
        async with behind_slow_link(client, [slow], 5_000):
            for machine in (3, 2):
                await selector.request(machine, GET_CHUNK)
        assert {tuple(selector.available(lambda: (2, 3))) for _ in range(50)} == {(3, 2)}


@async_test
async def test_leader_keeps_its_term_while_entries_cross_a_slow_link(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        first, *others = (node.endpoint for node in nodes)
        async with behind_slow_link(first, others, RATE) as link:

            async def lead() -> None:
                while (leader := await wait_for_leader(nodes)) is not nodes[0]:
                    leader.host.transfer_leadership(1)
                    await asyncio.sleep(0.2)

            await asyncio.wait_for(lead(), WAIT_S)
            await nodes[0].propose(b"short")
            term = nodes[0].host.raft.term
            carried = link.carried_bytes
            payloads = [os.urandom(60_000) for _ in range(2)]
            results = await asyncio.gather(*map(nodes[0].propose, payloads))
            await eventually(lambda: all(node.rows()[-2:] == payloads for node in nodes))
            assert all(isinstance(result, ProposalApplied) for result in results)
            assert {node.host.raft.term for node in nodes} == {term}
            assert link.carried_bytes - carried < 1.5 * 2 * 120_000


@async_test
async def test_former_leader_stops_sending_long_messages(tmp_path: Path) -> None:
    """Their parts would count as contact with a leader, and hold off an election."""
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        distant, successor = (node.endpoint for node in nodes if node is not leader)
        transport = leader.endpoint.transport
        await leader.propose(b"short")
        async with behind_slow_link(leader.endpoint, [distant], RATE / 10):
            message = ForwardedCommands((bytes(60_000),) * 16)
            await eventually(lambda: transport.send(distant.number, message))
            assert transport.is_sending(distant.number)

            def has_stepped_down() -> bool:
                leader.host.transfer_leadership(successor.number)
                return not leader.host.is_leader

            await eventually(has_stepped_down)
            assert not transport.is_sending(distant.number)
