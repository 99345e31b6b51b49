"""Each chunk crosses a slow link once, because machines that want the same one get it from each other."""

import asyncio
import math
import random
from collections import Counter
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from lms_desktop.node.blobs import chunk_exchange
from lms_desktop.node.blobs.swarm import BlobUnavailableError, Swarm
from lms_desktop.node.blobs.upload_scheduler import UploadScheduler
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.peers import ChunkPending, GetChunkBitmap, GetManifest, ProbeSpeed, RequestChunk
from lms_desktop.protocol.rpc import Request
from lms_desktop.trust.manifest import Manifest
from tests.node.blob_peers import BlobPeer, ChunkCopy, before_requests, connected_blob_peers, record_copies
from tests.node.blobs.files import store_blob
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(120)

STORAGE = (1, 2, 3)
CHUNK = 100_000
DATA = random.Random(5).randbytes(4 * CHUNK)
PATIENT = Timeouts(
    blob_nearby_s=1_000.0,
    blob_stall_timeout_s=60.0,
    transfer_request_timeout_s=60.0,
    transfer_slow_after_s=60.0,
)
"""A busy test machine must not make a peer look distant or slow."""


@dataclass
class SwarmNetwork:
    peers: dict[int, BlobPeer]
    swarms: dict[int, Swarm]
    copies: list[ChunkCopy]

    def store(self, machines: Collection[int], data: bytes = DATA) -> tuple[bytes, Manifest]:
        stored = [store_blob(self.peers[machine].store, data, CHUNK) for machine in machines]
        return stored[0]

    async def read(self, machine: int, manifest: Manifest) -> bytes:
        """Read a file as an app does."""
        swarm = self.swarms[machine]
        return b"".join([await swarm.fetch_chunk(chunk, lambda: STORAGE) for chunk in manifest.hashes])

    async def prefetch(self, machine: int, name: bytes) -> None:
        await self.swarms[machine].start(name, lambda: STORAGE, is_prefetch=True).task

    def crossings(self, room: Collection[int]) -> Counter[bytes]:
        """Count how often each chunk entered or left a room."""
        return Counter(copy.digest for copy in self.copies if (copy.source in room) != (copy.target in room))


@asynccontextmanager
async def swarm_network(
    folder: Path, others: int, timeouts: Timeouts = PATIENT
) -> AsyncIterator[SwarmNetwork]:
    """Yield three storage nodes, and `others` machines numbered from 4."""
    async with connected_blob_peers(folder, len(STORAGE) + others, timeouts) as peers:
        swarms = {peer.number: Swarm(peer.store, peer.transport, lambda: STORAGE) for peer in peers}
        for peer in peers:  # This stands for the gossip by which a node knows that it can be reached.
            peer.transport._reached_at += 1_000
        copies = record_copies(*(peer.transport for peer in peers))
        try:
            yield SwarmNetwork({peer.number: peer for peer in peers}, swarms, copies)
        finally:
            for swarm in swarms.values():
                await swarm.close()


@async_test
async def test_six_students_who_open_a_file_at_once_fetch_one_copy(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 6) as network:
        _name, manifest = network.store(STORAGE)
        room = range(4, 10)
        assert await asyncio.gather(*(network.read(student, manifest) for student in room)) == [DATA] * 6
        assert network.crossings(room) == Counter(manifest.hashes)


@async_test
async def test_a_student_waits_for_a_classmates_slow_download_and_sees_its_progress(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 2) as network:
        chunk = network.store(STORAGE)[1].hashes[0]
        arrived = asyncio.Event()
        transport = network.peers[4].transport
        request = transport.request

        async def slow_request(machine: int, rpc: Request[Any], timeout_s: float, report: Any) -> Any:
            response = await request(machine, rpc, timeout_s)
            report(12_345)
            await arrived.wait()
            return response

        transport.request = slow_request  # type: ignore[method-assign, assignment]
        reads = []
        for student in (4, 5):
            swarm = network.swarms[student]
            reads.append(asyncio.create_task(swarm.fetch_chunk(chunk, lambda: STORAGE)))
            await eventually(lambda chunks=swarm.chunks: chunks.progress(chunk) == 12_345)  # type: ignore[misc]
        arrived.set()
        assert await asyncio.gather(*reads) == [DATA[:CHUNK]] * 2
        assert network.copies[1:] == [ChunkCopy(4, 5, chunk)]


@async_test
async def test_a_peer_behind_a_slow_link_is_not_used(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 2, replace(PATIENT, blob_nearby_s=2.0)) as network:
        _name, manifest = network.store(STORAGE)

        async def slow_link(machine: int, rpc: Request[Any]) -> None:
            if machine == 4 and isinstance(rpc, ProbeSpeed):
                await asyncio.sleep(rpc.size / 250_000)

        before_requests(network.peers[5].transport, slow_link)
        await network.read(4, manifest)
        assert await network.read(5, manifest) == DATA
        assert network.crossings([4]) == Counter(manifest.hashes)


@async_test
async def test_a_teachers_file_leaves_the_room_once_and_does_not_come_back(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 3) as network:
        name, manifest = network.store([4])
        everyone = (*STORAGE, 4)
        await asyncio.gather(*(network.swarms[node].fetch(name, lambda: everyone) for node in STORAGE))
        assert network.crossings([4]) == Counter(manifest.hashes)
        await asyncio.gather(network.prefetch(5, name), network.read(6, manifest))
        assert network.crossings([4, 5, 6]) == Counter(manifest.hashes)


@pytest.mark.parametrize("fault", ["trickles", "lies", "has nothing", "is gone"])
@async_test
async def test_a_faulty_classmate_does_not_keep_a_file_from_opening(tmp_path: Path, fault: str) -> None:
    timeouts = replace(PATIENT, blob_stall_timeout_s=0.2, transfer_request_timeout_s=3.0)
    async with swarm_network(tmp_path, 2, timeouts) as network:
        _name, manifest = network.store(STORAGE)
        await network.read(4, manifest)
        sizes = count(1)

        def answer(*_: object) -> ChunkPending | bytes | None:
            if fault == "trickles":
                return ChunkPending(next(sizes))
            return bytes(CHUNK) if fault == "lies" else None

        network.peers[4].transport.on_request(RequestChunk, answer)
        if fault == "is gone":
            await network.peers[4].transport.close()
        assert await network.read(5, manifest) == DATA


@async_test
async def test_a_storage_node_that_trickles_is_abandoned_for_another(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 1, replace(PATIENT, blob_stall_timeout_s=0.2)) as network:
        _name, manifest = network.store(STORAGE)
        trickler = network.swarms[4].chunks.rank(manifest.hashes[0], STORAGE)[0]
        sizes = count(1)
        network.peers[trickler].transport.on_request(RequestChunk, lambda *_: ChunkPending(next(sizes)))
        assert await network.read(4, manifest) == DATA
        assert next(sizes) > 1


@async_test
async def test_prefetching_pauses_while_the_user_waits_for_a_file(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 1) as network:
        background, _manifest = network.store(STORAGE, DATA[::-1])
        _name, opened = network.store(STORAGE)
        swarm = network.swarms[4]
        is_reading = asyncio.Event()
        may_arrive = asyncio.Event()

        async def hold_opened(_machine: int, rpc: Request[Any]) -> None:
            if isinstance(rpc, RequestChunk) and rpc.digest in opened.hashes:
                is_reading.set()
                await may_arrive.wait()

        before_requests(network.peers[4].transport, hold_opened)
        reading = asyncio.create_task(swarm.fetch_chunk(opened.hashes[0], lambda: STORAGE))
        await is_reading.wait()
        prefetching = asyncio.create_task(network.prefetch(4, background))
        await eventually(swarm._prefetching.locked)
        await asyncio.wait([prefetching], timeout=0.5)
        assert not network.copies
        may_arrive.set()
        await asyncio.gather(reading, prefetching)
        assert len(network.copies) == 5


@async_test
async def test_a_silent_author_does_not_hold_up_the_next(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 2) as network:
        asked = asyncio.Event()

        async def stay_silent(*_: object) -> None:
            asked.set()
            await asyncio.Event().wait()

        network.peers[4].transport.on_request(RequestChunk, stay_silent)
        silent = network.swarms[1].start(network.store([4], DATA[::-1])[0], tuple)
        silent.offer(4)
        await asked.wait()
        waiting = network.swarms[1].start(network.store([5])[0], tuple)
        waiting.offer(5)
        await waiting.task
        assert not silent.task.done()


@async_test
async def test_a_classmate_cannot_hold_each_chunk_for_just_under_the_stall_timeout(tmp_path: Path) -> None:
    timeouts = replace(PATIENT, blob_stall_timeout_s=1_000.0, transfer_slow_after_s=0.1)
    async with swarm_network(tmp_path, 2, timeouts) as network:
        _name, manifest = network.store(STORAGE)
        await network.read(4, manifest)
        sizes = count(1)
        network.peers[4].transport.on_request(RequestChunk, lambda *_: ChunkPending(next(sizes)))
        assert await network.read(5, manifest) == DATA


@pytest.mark.parametrize("is_switched_off", [True, False])
@async_test
async def test_a_classmate_who_wastes_time_is_not_asked_for_every_chunk(
    tmp_path: Path, is_switched_off: bool
) -> None:
    async with swarm_network(tmp_path, 2, replace(PATIENT, blob_peer_backoff_s=0.0)) as network:
        _name, manifest = network.store(STORAGE)
        await network.read(4, manifest)
        asked = count()

        async def fail_slowly(*_: object) -> None:
            next(asked)
            await asyncio.sleep(0.6)
            if is_switched_off:
                raise PeerError("timeout", "No response")

        network.peers[4].transport.on_request(RequestChunk, fail_slowly)
        assert await network.read(5, manifest) == DATA
        assert next(asked) == 1


@async_test
async def test_a_distant_storage_node_is_not_abandoned_for_a_classmate_without_the_file(
    tmp_path: Path,
) -> None:
    async with swarm_network(tmp_path, 2, replace(PATIENT, blob_stall_timeout_s=0.1)) as network:
        chunk = network.store([1])[1].hashes[0]
        asked: list[int] = []

        async def slow_link(machine: int, rpc: Request[Any]) -> None:
            asked.append(machine)
            if machine == 1:
                await asyncio.sleep(1.5)

        before_requests(network.peers[4].transport, slow_link)
        assert await network.swarms[4].fetch_chunk(chunk, lambda: (1, 5)) == DATA[:CHUNK]
        assert asked == [1]


@async_test
async def test_students_who_all_lack_a_file_do_not_wait_for_each_other(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 3, replace(PATIENT, blob_stall_timeout_s=0.1)) as network:
        asks = {4: 5, 5: 6, 6: 4}
        reads = (
            network.swarms[student].fetch_chunk(bytes(32), partial(list, [other]))
            for student, other in asks.items()
        )
        with patch.object(chunk_exchange, "MAX_PENDING_S", math.inf):
            errors = await asyncio.gather(*reads, return_exceptions=True)
        assert all(isinstance(error, BlobUnavailableError) for error in errors)


@async_test
async def test_a_peer_that_withholds_a_manifest_is_overtaken(tmp_path: Path) -> None:
    timeouts = replace(PATIENT, transfer_request_timeout_s=1_000.0, transfer_rival_after_s=0.1)
    async with swarm_network(tmp_path, 2, timeouts) as network:
        name, manifest = network.store([1])
        sources = [4]

        async def withhold(*_: object) -> None:
            sources.extend((2, 1))
            await asyncio.Event().wait()

        network.peers[4].transport.on_request(GetManifest, withhold)
        assert await network.swarms[5].fetch_manifest(name, lambda: sources) == manifest.encode()
        assert network.swarms[5].selector.available(lambda: sources)[-1] == 4


@async_test
async def test_another_machines_offer_does_not_displace_the_author(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 2) as network:
        name, manifest = network.store([4])
        network.peers[1].store.put_manifest(manifest.encode())
        transfer = network.swarms[1].start(name, tuple)
        transfer.offer(4)
        transfer.offer(5)
        assert await transfer.task == manifest


@async_test
async def test_a_transfer_fails_if_its_earlier_chunks_were_deleted_meanwhile(tmp_path: Path) -> None:
    """Garbage collection does that to an uncommitted blob when the clock is corrected by years."""
    async with swarm_network(tmp_path, 1) as network:
        name, manifest = network.store([4])
        store = network.peers[1].store
        store.put_chunk(manifest.hashes[0], DATA[:CHUNK])

        async def delete_first(_machine: int, rpc: Request[Any]) -> None:
            if isinstance(rpc, GetChunkBitmap):
                store.delete_objects(manifest.hashes[:1])

        before_requests(network.peers[1].transport, delete_first)
        with pytest.raises(BlobUnavailableError):
            await network.swarms[1].fetch(name, lambda: [4])


@async_test
async def test_only_a_small_upload_bypasses_the_queue(tmp_path: Path) -> None:
    async with swarm_network(tmp_path, 1) as network:
        large = network.swarms[1].start(network.store([4])[0], tuple)
        with patch.object(UploadScheduler, "admits", return_value=False) as admits:
            large.offer(4)
            await eventually(lambda: admits.called)
            small = network.swarms[1].start(network.store([4], b"short essay")[0], tuple)
            small.offer(4)
            await small.task
            assert len(network.copies) == 1
        large.offer(4)
        await large.task
