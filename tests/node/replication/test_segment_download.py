"""Segment downloads are verified, tolerate bad peers and resume after an interruption."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.replication import segment_download
from lms_desktop.node.replication.segment_download import SegmentServer
from lms_desktop.node.storage.compaction import compact
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import peer_selector
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.consensus import Entry, Position
from lms_desktop.protocol.peers import GetSegmentIndex, GetSegmentPayloads
from lms_desktop.protocol.rpc import Request
from lms_desktop.school.people.people import WrappedKeysSet
from lms_desktop.trust.envelope import erase_payload
from lms_desktop.wire import encode
from tests.node.endpoints import Endpoint, connected_endpoints
from tests.node.log_builder import LogBuilder
from tests.node.segment_downloader import ENTRIES, TARGET, Downloader
from tests.node.storage.helpers import (
    SIZE,
    configuration,
    configuration_of,
    crash_and_reopen,
    make_entries,
    open_storage,
    read_log,
    run_steps,
    storage_with,
)
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@asynccontextmanager
async def segment_peers(
    folder: Path, count: int, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[tuple[list[Endpoint], list[LogStorage]]]:
    """Yield peers of which the first has an empty log and the others have three segments."""
    async with connected_endpoints(*range(1, count + 1), timeouts=timeouts) as endpoints:
        storages = []
        for endpoint in endpoints:
            path = folder / str(endpoint.number)
            path.mkdir(parents=True)
            if endpoint.number == 1:
                storages.append(open_storage(path))
                continue
            storages.append(storage_with(path, ENTRIES))
            for _ in range(3):
                run_steps(compact(storages[-1], configuration_of))
            SegmentServer(storages[-1], endpoint.transport)
        yield endpoints, storages
        for storage in storages:
            storage.close()


@async_test
async def test_empty_node_downloads_identical_segments_in_order(tmp_path: Path) -> None:
    async with segment_peers(tmp_path, 3) as (endpoints, storages):
        downloader = Downloader(endpoints[0], storages[0], [2, 3])
        await downloader.download_all()
        assert [position.index for position in downloader.installed] == [SIZE, 2 * SIZE, 3 * SIZE]
        assert read_log(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        assert storages[0].segments.history() == storages[1].segments.history()
        for file in (tmp_path / "1" / "segments").iterdir():
            assert file.read_bytes() == (tmp_path / "2" / "segments" / file.name).read_bytes()
        await downloader.fetcher.close()


@pytest.mark.parametrize("kind", [GetSegmentIndex, GetSegmentPayloads])
@async_test
async def test_peer_sending_invalid_data_is_avoided(tmp_path: Path, kind: type[Request[Any]]) -> None:
    async with segment_peers(tmp_path, 3) as (endpoints, storages):
        requests = []

        def forge(_: object, request: GetSegmentIndex | GetSegmentPayloads) -> bytes | tuple[bytes]:
            requests.append(request)
            if isinstance(request, GetSegmentPayloads):
                return (b"no such payload",)
            index_data = bytearray(storages[1].segments.read_index(request.segment))
            index_data[-1] ^= 1
            return bytes(index_data)

        endpoints[1].transport.on_request(kind, forge)
        downloader = Downloader(endpoints[0], storages[0], [2, 3])
        await downloader.download_all()
        assert len(requests) <= segment_download.DOWNLOAD_CONCURRENCY
        assert read_log(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        await downloader.fetcher.close()


@pytest.mark.parametrize("kind", [GetSegmentIndex, GetSegmentPayloads])
@async_test
async def test_peer_that_holds_a_request_is_overtaken(tmp_path: Path, kind: type[Request[Any]]) -> None:
    timeouts = Timeouts(transfer_request_timeout_s=1_000.0, transfer_rival_after_s=0.1)
    async with segment_peers(tmp_path, 3, timeouts) as (endpoints, storages):
        sources = [2]

        async def hold(*_: object) -> None:
            sources[:] = [2, 3]
            await asyncio.Event().wait()

        endpoints[1].transport.on_request(kind, hold)
        downloader = Downloader(endpoints[0], storages[0], sources)
        await downloader.download_all()
        assert read_log(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        await downloader.fetcher.close()


@async_test
async def test_target_inside_segment_is_rejected_without_penalty(
    tmp_path: Path,
) -> None:
    async with segment_peers(tmp_path, 2) as (endpoints, storages):
        downloader = Downloader(endpoints[0], storages[0], [2])
        entry = ENTRIES[2 * SIZE + 1]
        assert not downloader.fetcher.fetch_to(Position(entry.index, entry.term, entry.head, entry.timestamp))
        await downloader.download_all()
        assert not downloader.failures
        await downloader.fetcher.close()


@async_test
async def test_unverified_target_causes_only_short_backoff(tmp_path: Path) -> None:
    timeouts = Timeouts(segment_peer_backoff_s=0.1)
    async with segment_peers(tmp_path, 2, timeouts=timeouts) as (endpoints, storages):
        downloader = Downloader(endpoints[0], storages[0], [2])
        downloader.fetcher.timeouts = Timeouts(segment_stall_timeout_s=0.3)
        assert downloader.fetcher.fetch_to(replace(TARGET, head=bytes(32)), is_verified=False)
        await eventually(lambda: downloader.failures)
        downloader.fetcher.timeouts = timeouts
        downloader.failures.clear()
        await downloader.download_all()
        assert not downloader.failures
        await downloader.fetcher.close()


@async_test
async def test_unresponsive_peer_is_skipped(tmp_path: Path) -> None:
    timeouts = Timeouts(transfer_request_timeout_s=2.0)
    async with segment_peers(tmp_path, 3, timeouts=timeouts) as (endpoints, storages):
        requests = []

        async def never_respond(_: object, request: object) -> None:
            requests.append(request)
            await asyncio.sleep(60)

        endpoints[1].transport.on_request(GetSegmentIndex, never_respond)
        endpoints[1].transport.on_request(GetSegmentPayloads, never_respond)
        downloader = Downloader(endpoints[0], storages[0], [2, 3])
        await downloader.download_all()
        assert len(requests) <= segment_download.DOWNLOAD_CONCURRENCY
        assert storages[0].base == TARGET
        await downloader.fetcher.close()


@async_test
async def test_download_resumes_after_crash(tmp_path: Path) -> None:
    async with segment_peers(tmp_path, 2) as (endpoints, storages):
        server = SegmentServer(storages[1], endpoints[1].transport)
        stopped = asyncio.Event()
        requests = set()

        async def serve_only_first_segment(sender: Sender, request: GetSegmentPayloads) -> Any:
            if stopped.is_set():
                requests.add(request.segment)
            elif request.segment != 0:
                await stopped.wait()
            return await server._serve_payloads(sender, request)

        endpoints[1].transport.on_request(GetSegmentPayloads, serve_only_first_segment)
        downloader = Downloader(endpoints[0], storages[0], [2])
        downloader.fetcher.fetch_to(TARGET)
        await eventually(lambda: downloader.installed)
        await downloader.fetcher.close()
        storages[0] = crash_and_reopen(storages[0])
        assert storages[0].base.index == SIZE
        stopped.set()
        resumed = Downloader(endpoints[0], storages[0], [2])
        await resumed.download_all()
        assert not resumed.failures
        assert requests == {1, 2}
        assert read_log(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        await resumed.fetcher.close()


@async_test
async def test_divergent_history_is_not_installed(tmp_path: Path) -> None:
    async with segment_peers(tmp_path, 2) as (endpoints, storages):
        other: list[Entry] = make_entries(2 * SIZE, prefix=b"other")
        storages[0].close()
        storages[0] = storage_with(tmp_path / "1", other)
        run_steps(compact(storages[0], configuration_of))
        downloader = Downloader(endpoints[0], storages[0], [2])
        await downloader.download_all()
        assert isinstance(downloader.failures[0], segment_download.DivergentHistoryError)
        assert read_log(storages[0], 2 * SIZE) == other
        await downloader.fetcher.close()


@async_test
async def test_download_fails_without_peers(tmp_path: Path) -> None:
    timeouts = Timeouts(segment_stall_timeout_s=0.3)
    async with segment_peers(tmp_path, 1, timeouts=timeouts) as (endpoints, storages):
        downloader = Downloader(endpoints[0], storages[0], [])
        await downloader.download_all()
        assert isinstance(downloader.failures[0], segment_download.SegmentUnavailableError)


@pytest.mark.parametrize("part", ["index", "data"])
@async_test
async def test_truncated_segment_is_repaired(tmp_path: Path, part: str) -> None:
    async with segment_peers(tmp_path, 3) as (endpoints, storages):
        downloader = Downloader(endpoints[0], storages[1], [3])
        downloader.fetcher.selector = peer_selector.PeerSelector(
            endpoints[1].transport, DEFAULT_TIMEOUTS.segment_peer_backoff_s
        )
        original = (tmp_path / "2" / "segments" / f"000001.{part}").read_bytes()
        (tmp_path / "2" / "segments" / f"000001.{part}").write_bytes(original[:30])
        await downloader.fetcher.repair(1)
        assert read_log(storages[1], 4 * SIZE) == ENTRIES
        assert storages[1].base == TARGET


@async_test
async def test_repair_preserves_local_erasures(tmp_path: Path) -> None:
    """A peer that would restore purged content is skipped, as is one that omits unpurged content."""
    school = LogBuilder()
    while len(school.entries) < SIZE + 2:
        school.execute(school.admin, WrappedKeysSet(b"wrapped"))
    original = {entry.index: entry.payload for entry in school.entries}
    tombstones = {index: encode(erase_payload(original[index], 0, bytes(32), None)) for index in (5, 7)}
    async with connected_endpoints(1, 2, 3, 4) as endpoints:
        storages = {}
        for endpoint, erased in zip(endpoints, ((5,), (), (5, 7), (5,)), strict=True):
            path = tmp_path / str(endpoint.number)
            path.mkdir()
            storage = storages[endpoint.number] = storage_with(path, school.entries)
            run_steps(compact(storage, lambda entry: configuration(1)))
            for index in erased:
                storage.erase(index, tombstones[index])
            SegmentServer(storage, endpoint.transport)
        local = storages[1]
        local.db.execute("CREATE TABLE ledger_state (applied INTEGER)")
        local.db.execute("INSERT INTO ledger_state VALUES (?)", (SIZE,))
        local.db.execute("CREATE TABLE school_erased (position INTEGER PRIMARY KEY)")
        local.db.execute("INSERT INTO school_erased VALUES (5)")
        local.db.execute("DELETE FROM raft_erasures")
        downloader = Downloader(endpoints[0], local, [2, 3])
        downloader.fetcher._configuration_of = lambda entry: configuration(1)
        (tmp_path / "1" / "segments" / "000000.data").unlink()
        downloader.fetcher.timeouts = Timeouts(segment_stall_timeout_s=0.3)
        with pytest.raises(segment_download.SegmentUnavailableError):
            await downloader.fetcher.repair(0)
        honest = Downloader(endpoints[0], local, [2, 3, 4])
        honest.fetcher._configuration_of = lambda entry: configuration(1)
        await honest.fetcher.repair(0)
        for index in range(1, SIZE + 1):
            entry = local.entry(index)
            assert entry is not None
            assert entry.payload == (tombstones[5] if index == 5 else original[index])
        for storage in storages.values():
            storage.close()


@pytest.mark.parametrize("while_fetching", [False, True])
@async_test
async def test_node_that_missed_purge_keeps_its_applied_state(tmp_path: Path, while_fetching: bool) -> None:
    """The peer has erased entry 5 through a later purge. This node has erased entry 7."""
    school = LogBuilder()
    while len(school.entries) < SIZE + 2:
        school.execute(school.admin, WrappedKeysSet(b"wrapped"))
    original = {entry.index: entry.payload for entry in school.entries}
    tombstones = {index: encode(erase_payload(original[index], 0, bytes(32), None)) for index in (5, 7)}
    async with connected_endpoints(1, 2) as endpoints:
        for name in ("mine", "theirs"):
            (tmp_path / name).mkdir()
        local, remote = (
            storage_with(tmp_path / "mine", school.entries[:9]),
            storage_with(tmp_path / "theirs", school.entries),
        )
        run_steps(compact(remote, lambda entry: configuration(1)))
        remote.erase(5, tombstones[5])
        server = SegmentServer(remote, endpoints[1].transport)
        local.db.execute("CREATE TABLE ledger_state AS SELECT 9 AS applied")
        local.db.execute("CREATE TABLE school_erased (position INTEGER PRIMARY KEY)")

        def purge() -> None:
            local.db.execute("INSERT OR IGNORE INTO school_erased VALUES (7)")
            local.erase(7, tombstones[7])

        async def serve(sender: Sender, request: GetSegmentPayloads) -> tuple[bytes, ...] | None:
            purge()
            return await server._serve_payloads(sender, request)

        if while_fetching:
            endpoints[1].transport.on_request(GetSegmentPayloads, serve)
        else:
            purge()
        downloader = Downloader(endpoints[0], local, [2])
        downloader.fetcher._configuration_of = lambda entry: configuration(1)
        downloader.fetcher.fetch_to(remote.base)
        await eventually(lambda: downloader.failures or downloader.installed)
        assert downloader.installed == [remote.base]
        assert {entry.index: entry.payload for entry in read_log(local, SIZE)} == {
            index: tombstones[7] if index == 7 else original[index] for index in range(1, SIZE + 1)
        }
        for storage in (local, remote):
            storage.close()


@async_test
async def test_download_waits_for_a_source_that_was_cut_off(tmp_path: Path) -> None:
    timeouts = Timeouts(segment_stall_timeout_s=0.0, segment_peer_backoff_s=0.1)
    async with segment_peers(tmp_path, 2, timeouts=timeouts) as (endpoints, storages):
        server = SegmentServer(storages[1], endpoints[1].transport)
        failures = iter(range(3))

        async def fail_at_first(sender: Sender, request: GetSegmentPayloads) -> Any:
            if next(failures, None) is not None:
                raise PeerError("unreachable", "The link is down")
            return await server._serve_payloads(sender, request)

        endpoints[1].transport.on_request(GetSegmentPayloads, fail_at_first)
        downloader = Downloader(endpoints[0], storages[0], [2])
        await downloader.download_all()
        assert not downloader.failures
        await downloader.fetcher.close()
