"""A submission leaves its author's machine once, however many storage nodes need it."""

import asyncio
import random
from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.outbox import blob_replicator
from lms_desktop.node.outbox.first_copy import FirstCopy
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.local import ItemState
from lms_desktop.protocol.peers import FetchProgress, GetChunkBitmap, RequestChunk, StoreBlob
from lms_desktop.protocol.rpc import Request
from tests.node.blob_peers import ChunkCopy, before_requests, record_copies
from tests.node.blobs.files import manifest_of
from tests.node.endpoints import connected_endpoints
from tests.node.in_process import InProcessCluster, InProcessNode, in_process_cluster
from tests.node.outbox.helpers import make_submission
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

pytestmark = pytest.mark.timeout(300)

DATA = random.Random(1).randbytes(4_500_000)
CHUNKS = manifest_of(DATA, 1 << 20).hashes
PATIENT = Timeouts(first_copy_silence_s=60.0, blob_stall_timeout_s=60.0, transfer_request_timeout_s=60.0)


def sent_by(author: InProcessNode, copies: list[ChunkCopy]) -> Counter[bytes]:
    return Counter(copy.digest for copy in copies if copy.source == author.number)


def set_view(nodes: InProcessCluster, storage_nodes: Collection[int]) -> None:
    """Make the transfers of all nodes see this cluster."""
    for node in nodes.running.values():
        node.work._swarm.chunks.storage_nodes = lambda: storage_nodes


@pytest.mark.parametrize("is_storage_node", [False, True])
@async_test
async def test_each_chunk_leaves_the_author_once(tmp_path: Path, is_storage_node: bool) -> None:
    async def slow_link(_machine: int, rpc: Request[Any]) -> None:
        if isinstance(rpc, RequestChunk) and rpc.digest == CHUNKS[-1]:
            await asyncio.sleep(2.0)  # The author hears of progress before the first copy is complete.

    async with in_process_cluster(tmp_path, timeouts=PATIENT) as nodes:
        author = await nodes.leader()
        others = nodes.running.keys() - {author.number}
        set_view(nodes, set(nodes.running) if is_storage_node else others)
        for number in others:
            before_requests(nodes.running[number].endpoint.transport, slow_link)
        copies = record_copies(*(node.endpoint.transport for node in nodes.running.values()))
        envelope, name = make_submission(nodes.school, author, nodes.school.alice, DATA)
        item = await author.work._dispatcher.submit(envelope.raw, name, "film")
        await eventually(lambda: item.state is ItemState.DURABLE)
        assert sent_by(author, copies) == Counter(CHUNKS)


@async_test
async def test_a_machine_that_accepts_no_connections_pushes_each_chunk_once(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, timeouts=PATIENT) as nodes:
        author = await nodes.leader()
        author.endpoint.transport.on_request(GetChunkBitmap, lambda *_: None)
        copies = record_copies(*(node.endpoint.transport for node in nodes.running.values()))
        envelope, name = make_submission(nodes.school, author, nodes.school.alice, DATA)
        with patch.object(PeerTransport, "is_reachable", False):
            item = await author.work._dispatcher.submit(envelope.raw, name, "film")
            await eventually(lambda: item.state is ItemState.DURABLE)
        assert sent_by(author, copies) == Counter(CHUNKS)


@async_test
async def test_another_storage_node_takes_over_and_fetches_only_what_it_lacks(tmp_path: Path) -> None:
    timeouts = replace(PATIENT, extra_attestation_wait_s=0.0)
    async with in_process_cluster(tmp_path, timeouts=timeouts) as nodes:
        author = await nodes.leader()
        first, second = (node for node in nodes.running.values() if node is not author)
        set_view(nodes, (first.number, second.number))
        copies = record_copies(*(node.endpoint.transport for node in nodes.running.values()))

        async def hold_the_rest(_machine: int, rpc: Request[Any]) -> None:
            if isinstance(rpc, RequestChunk) and rpc.digest in CHUNKS[2:]:
                await has_died.wait()

        has_died = asyncio.Event()
        for node in (first, second):
            before_requests(node.endpoint.transport, hold_the_rest)
        envelope, name = make_submission(nodes.school, author, nodes.school.alice, DATA)
        item = await author.work._dispatcher.submit(envelope.raw, name, "film")
        await eventually(lambda: all(second.store.chunk(chunk) for chunk in CHUNKS[:2]))
        await nodes.stop(first.number)
        has_died.set()
        await eventually(lambda: item.state is ItemState.ACCEPTED)
        assert list(item.attestations) == [second.number]
        assert sent_by(author, copies) == Counter(CHUNKS)


@async_test
async def test_a_pushed_chunk_reports_progress_while_it_is_sent() -> None:
    async with connected_endpoints(1, 2) as (laptop, storage):
        storage.transport.on_request(StoreBlob, lambda *_: b"")
        await laptop.transport.request(2, StoreBlob(b"", b""), WAIT_S)  # agrees on a protocol version
        sent: list[int] = []
        push = StoreBlob(b"", b"", chunk=(0, DATA[: 1 << 20]))
        await laptop.transport.request(2, push, WAIT_S, on_sent=sent.append)
        assert sent == sorted(sent)
        assert len(set(sent)) > 3


@async_test
async def test_one_machine_cannot_keep_ever_more_uploads_running(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, timeouts=PATIENT) as nodes:
        author = await nodes.leader()
        storage, other = (node for node in nodes.running.values() if node is not author)
        author.endpoint.transport.on_request(GetChunkBitmap, lambda *_: None)

        async def offer(sender: InProcessNode, data: bytes) -> object:
            envelope, name = make_submission(nodes.school, author, nodes.school.alice, data)
            request = StoreBlob(envelope.raw, author.store.raw_manifest(name) or b"")
            return await sender.endpoint.transport.request(storage.number, request, WAIT_S)

        await eventually(lambda: storage.ledger.applied == author.ledger.applied)
        with patch.object(blob_replicator, "MAX_CONCURRENT_UPLOADS", 2):
            for data in (b"first", b"second", b"first"):
                assert isinstance(await offer(author, data), FetchProgress)
            with pytest.raises(PeerError, match="Too many uploads"):
                await offer(author, b"third")
            assert isinstance(await offer(other, b"third"), FetchProgress)


@pytest.mark.parametrize("fault", ["fails", "is silent"])
@async_test
async def test_the_others_start_if_the_chosen_storage_node_never_does(fault: str) -> None:
    silence_s = 1_000.0 if fault == "fails" else 0.05
    first_copy = FirstCopy(1, Timeouts(first_copy_silence_s=silence_s), is_pipelined=True)
    assert not first_copy.claim_push(2)
    if fault == "fails":
        first_copy.on_failure(1)
        assert [first_copy.claim_push(node) for node in (2, 3)] == [True, False]
    await asyncio.wait_for(first_copy.wait(2), WAIT_S)
