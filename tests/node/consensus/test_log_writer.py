"""The host while an fsync is in flight or has failed, and checkpoints of the write-ahead log."""

import asyncio
import contextlib
import errno
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import IO

import pytest

from lms_desktop.node.consensus.apply_queue import ProposalApplied
from lms_desktop.node.consensus.log_writer import LogWriter
from lms_desktop.node.errors import DiskFailedError
from lms_desktop.node.raft.types import Update
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.wal_syncer import CHECKPOINT_BYTES
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import payload_hash
from tests.node.maintained_cluster import SIZE, commit_many, maintained_cluster
from tests.node.raft_hosts import host_cluster, wait_for_leader
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


@contextlib.contextmanager
def stalled(*folders: Path) -> Iterator[None]:
    """Hold up the fsyncs of the logs in these folders."""
    resume = threading.Event()
    fsync_data = filesystem.fsync_data

    def wait_and_sync(file: IO[bytes]) -> None:
        if Path(file.name).parent in folders:
            assert resume.wait(WAIT_S), "the fsync blocked the event loop"
        fsync_data(file)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(filesystem, "fsync_data", wait_and_sync)
        try:
            yield
        finally:
            resume.set()


def replace_log(seq: int, payload: bytes) -> Update:
    entry = Entry(1, seq, EntryType.NOOP, 0, payload, ZERO_HEAD)
    return Update(seq=seq, truncate_from=1, entries=[entry], hard_state=HardState(term=seq))


@async_test
async def test_stalled_followers_answer_heartbeats_but_acknowledge_nothing(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"before")
        confirmed: list[int] = []
        leader.host.on_read_index(lambda context, _index: confirmed.append(context))
        index = leader.host.applied + 1
        with stalled(*(node.folder for node in nodes if node is not leader)):
            proposal = asyncio.create_task(leader.propose(b"during"))
            await eventually(lambda: all(node.host.entry(index) for node in nodes))
            await leader.host.flush()
            leader.host.read_index(1, lambda _result: None)
            await eventually(lambda: confirmed)
            for node in nodes:
                await node.host.commit_for_reader()
            assert leader.host.voters_with_entry(index) == (leader.host.machine,)
            assert not proposal.done()
        assert isinstance(await proposal, ProposalApplied)


@async_test
async def test_followers_commit_while_the_leaders_disk_stalls(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        follower = next(node for node in nodes if node is not leader)
        with stalled(leader.folder):
            first = asyncio.create_task(leader.propose(b"first"))
            await eventually(follower.rows)
            second = asyncio.create_task(leader.propose(b"second"))
            await eventually(lambda: follower.rows() == [b"first", b"second"])
            assert leader.host.machine not in leader.host.voters_with_entry(follower.host.applied)
        await asyncio.gather(first, second)
        assert leader.rows() == follower.rows()


@async_test
async def test_sync_does_not_cover_a_truncation_that_arrives_during_it(tmp_path: Path) -> None:
    synced = asyncio.Semaphore(0)
    wal = tmp_path / "ledger.db-wal"
    with contextlib.closing(LogStorage.open(tmp_path)) as storage:
        writer = LogWriter(storage, payload_hash, synced.release)
        replacement = replace_log(2, bytes(4 << 20))  # larger than SQLite's page cache
        with stalled(tmp_path):
            writer.add(replace_log(1, b"old"))
            writer.commit()
            syncing = wal.read_bytes()
            writer.add(replacement)
            writer.write()
            assert wal.read_bytes() == syncing, "a power cut now would look like corruption"
        await synced.acquire()
        assert writer.finish_sync() == 1
        storage.rollback()  # as a full disk would
        writer.on_rollback()
        writer.commit()
        await synced.acquire()
        assert writer.finish_sync() == 2
        assert storage.entry(1) == replacement.entries[0]
        assert storage.hard_state().term == 2


@async_test
async def test_failed_fsync_is_never_retried_or_reported_as_durable(tmp_path: Path) -> None:
    def fail(_file: IO[bytes]) -> None:
        raise OSError(errno.EIO, "Input/output error")

    synced = asyncio.Event()
    with contextlib.closing(LogStorage.open(tmp_path)) as storage:
        writer = LogWriter(storage, payload_hash, synced.set)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(filesystem, "fsync_data", fail)
            writer.add(replace_log(1, b"lost"))
            writer.commit()
            await synced.wait()
        for attempt in (writer.finish_sync, storage.commit):
            with pytest.raises(DiskFailedError, match="Input/output error"):
                attempt()


@async_test
async def test_write_ahead_log_stays_bounded_under_constant_load(tmp_path: Path) -> None:
    payload = bytes(60_000)
    count = CHECKPOINT_BYTES // len(payload)
    async with host_cluster(tmp_path, 1) as (node,):
        await wait_for_leader([node])

        async def write() -> None:
            for _ in range(count // 4):
                await node.propose(payload)
                assert (node.folder / "ledger.db-wal").stat().st_size < 1.25 * CHECKPOINT_BYTES

        await asyncio.gather(*(write() for _ in range(6)))
        assert len(node.rows()) == 6 * (count // 4)


@async_test
async def test_segments_that_arrive_during_a_sync_are_not_acknowledged_or_applied(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        await commit_many(nodes, 2)
        await eventually(lambda: all(len(node.rows()) >= 2 for node in nodes))
        lagging = next(node for node in nodes if not node.host.is_leader)
        others = [node for node in nodes if node is not lagging]
        await lagging.close()
        await commit_many(others, 6 * SIZE)
        await eventually(lambda: all(node.storage.base.index >= 4 * SIZE for node in others))
        lagging.open()
        with stalled(lagging.folder):
            lagging.host.commit_applied()
            await eventually(lambda: lagging.host.raft.log.base.index >= 4 * SIZE)
            await commit_many(others, 1)
            assert lagging.host.entry(SIZE) == others[0].host.entry(SIZE)
            assert lagging.host.applied < SIZE
            assert not any(lagging.host.machine in node.host.voters_with_entry(SIZE) for node in nodes)
        await eventually(lambda: lagging.rows() == others[0].rows())
