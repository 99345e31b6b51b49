"""Segment operations use bounded memory, measured on segments of 100 commands of 64 KiB."""

import asyncio
import tracemalloc
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.replication import segment_download
from lms_desktop.node.replication.segment_download import SegmentServer
from lms_desktop.node.storage import segment_format
from lms_desktop.node.storage.compaction import compact, purge
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.consensus import Entry, EntryType, Position
from lms_desktop.protocol.peers import GetSegmentPayloads
from lms_desktop.trust.envelope import ZERO_HASH, entry_head
from tests.node.endpoints import connected_endpoints
from tests.node.segment_downloader import Downloader
from tests.node.storage.helpers import configuration_of, open_storage, run_steps, storage_with
from tests.support.async_tests import async_test

SEGMENT_ENTRIES = 100
PAYLOAD_BYTES = 64 * 1024
BATCH_BYTES = 4 * PAYLOAD_BYTES
SEGMENT_BYTES = SEGMENT_ENTRIES * PAYLOAD_BYTES


@pytest.fixture(autouse=True)
def _small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(segment_format, "BATCH_BYTES", BATCH_BYTES)
    monkeypatch.setattr(segment_download, "MAX_RESPONSE_BYTES", PAYLOAD_BYTES)
    monkeypatch.setattr(segment_download, "MAX_BUFFERED_BYTES", BATCH_BYTES)


@pytest.fixture(scope="module")
def entries() -> Sequence[Entry]:
    log, head, random = list[Entry](), ZERO_HASH, Random(1)
    for index in range(1, 2 * SEGMENT_ENTRIES + 1):
        payload = random.randbytes(PAYLOAD_BYTES)
        head = entry_head(head, index, 1, EntryType.COMMAND, index, payload)
        log.append(Entry(index, 1, EntryType.COMMAND, index, payload, head))
    return log


@contextmanager
def assert_peak_memory_below(limit: int) -> Iterator[None]:
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < limit
    finally:
        tracemalloc.stop()


def test_compaction_verification_and_purge_use_bounded_memory(
    tmp_path: Path, entries: Sequence[Entry]
) -> None:
    storage = storage_with(tmp_path, list(entries), SEGMENT_ENTRIES)
    with assert_peak_memory_below(4 * BATCH_BYTES):
        run_steps(compact(storage, configuration_of))
    with assert_peak_memory_below(4 * BATCH_BYTES):
        storage.segments.verify(0, entries[SEGMENT_ENTRIES - 1].head, {})
    storage.erase(7, b"erased")
    with assert_peak_memory_below(4 * BATCH_BYTES):
        run_steps(purge(storage))
    stored = [storage.entry(index) for index in (1, 7, 8, SEGMENT_ENTRIES)]
    assert stored == [
        entries[0],
        replace(entries[6], payload=b"erased"),
        entries[7],
        entries[SEGMENT_ENTRIES - 1],
    ]
    storage.close()


def test_corrupt_offset_table_does_not_cause_full_read(tmp_path: Path, entries: Sequence[Entry]) -> None:
    storage = storage_with(tmp_path, list(entries), SEGMENT_ENTRIES)
    run_steps(compact(storage, configuration_of))
    with (tmp_path / "segments" / "000000.data").open("r+b") as file:
        file.seek(segment_format.offset_table_range(SEGMENT_ENTRIES, 1, 1)[0])
        file.write(SEGMENT_BYTES.to_bytes(4, "big"))
    with assert_peak_memory_below(4 * BATCH_BYTES), pytest.raises(SegmentCorruptError):
        storage.segments.payloads(0, 0, 1, BATCH_BYTES, {})
    storage.close()


@async_test
async def test_fetch_uses_bounded_memory_when_first_batch_stalls(
    tmp_path: Path, entries: Sequence[Entry], monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(transfer_request_timeout_s=0.5, segment_peer_backoff_s=0.0)
    monkeypatch.setattr(segment_download, "MAX_SEGMENT_PAYLOADS", 4)
    for number in (1, 2):
        (tmp_path / str(number)).mkdir()
    async with connected_endpoints(1, 2, timeouts=timeouts) as peers:
        storage, peer_storage = (
            open_storage(tmp_path / "1", SEGMENT_ENTRIES),
            storage_with(tmp_path / "2", list(entries), SEGMENT_ENTRIES),
        )
        run_steps(compact(peer_storage, configuration_of))
        server = SegmentServer(peer_storage, peers[1].transport)
        attempts, sent_bytes, buffered_bytes = 0, 0, 0

        async def stall_first_request(sender: Sender, request: GetSegmentPayloads) -> Any:
            nonlocal attempts, sent_bytes, buffered_bytes
            if request.start == 0:
                attempts += 1
                if attempts == 1:
                    await asyncio.sleep(60)
                buffered_bytes = max(buffered_bytes, sent_bytes)
            response = await server._serve_payloads(sender, request)
            sent_bytes += sum(map(len, response or ()))
            return response

        peers[1].transport.on_request(GetSegmentPayloads, stall_first_request)
        lagging = Downloader(peers[0], storage, [2])
        last = entries[SEGMENT_ENTRIES - 1]
        with assert_peak_memory_below(SEGMENT_BYTES // 2):
            assert lagging.fetcher.fetch_to(Position(SEGMENT_ENTRIES, last.term, last.head, last.timestamp))
            await lagging.fetcher._task  # type: ignore[misc]
        assert not lagging.failures
        assert (
            PAYLOAD_BYTES
            <= buffered_bytes
            <= BATCH_BYTES + 2 * segment_download.DOWNLOAD_CONCURRENCY * PAYLOAD_BYTES
        )
        assert [storage.entry(index) for index in (1, SEGMENT_ENTRIES)] == [entries[0], last]
        await lagging.fetcher.close()
        storage.close()
        peer_storage.close()
