"""A node that is far behind applies entries in long, bounded transactions."""

import contextlib
import shutil
import sqlite3
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from lms_desktop.node.consensus.apply_queue import MAX_BATCH_SIZE
from lms_desktop.node.consensus.host import MAX_UNFLUSHED_BYTES, MAX_UNFLUSHED_ENTRIES
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.protocol.consensus import Entry, EntryType, HardState
from tests.bench.cluster.opaque import chain_hash
from tests.node.raft_hosts import HostNode, host_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually

NO_TIME_LIMIT = Timeouts(catch_up_flush_delay_s=3600)
NO_FLUSH_TIMER = Timeouts(catch_up_flush_delay_s=3600, flush_delay_s=3600)


@contextlib.asynccontextmanager
async def far_behind(folder: Path, count: int, size: int, timeouts: Timeouts) -> AsyncIterator[HostNode]:
    """Start a node with committed entries to apply. Its peer is off, so nothing else causes a commit."""
    async with host_cluster(folder, 2, timeouts=timeouts) as (node, peer):
        peer.host.close()
        node.close()
        with contextlib.closing(LogStorage.open(node.folder)) as storage:
            head = storage.head_at(1)
            entries = []
            for index in range(2, count + 1):
                head = chain_hash(head, index, 1, EntryType.COMMAND, 0, bytes(size))
                entries.append(Entry(index, 1, EntryType.COMMAND, 0, bytes(size), head))
            storage.write(HardState(term=1, commit=count), None, entries, lambda _type, _payload: b"")
        node.open()
        yield node


def committed_index(folder: Path) -> int:
    with contextlib.closing(sqlite3.connect(folder / LEDGER_FILE)) as db:
        return int(db.execute("SELECT idx FROM opaque_applied").fetchone()[0])


@pytest.mark.parametrize(
    ("size", "limit"),
    [(1, MAX_UNFLUSHED_ENTRIES), (16_384, MAX_UNFLUSHED_BYTES // 16_384)],
    ids=["entries", "bytes"],
)
@async_test
async def test_transactions_are_long_but_bounded_and_the_last_is_prompt(
    tmp_path: Path, size: int, limit: int
) -> None:
    count = limit + 4 * MAX_BATCH_SIZE
    async with far_behind(tmp_path, count, size, NO_TIME_LIMIT) as node:
        commits: set[int] = set()
        node.host.on_applied(lambda _entries, _outcomes: commits.add(committed_index(node.folder)))
        await eventually(lambda: committed_index(node.folder) == count)
    first_commit = min(commits - {0})
    assert limit <= first_commit <= limit + 2 * MAX_BATCH_SIZE


@async_test
async def test_power_cut_during_a_long_commit_loses_only_the_progress(tmp_path: Path) -> None:
    count = 5_000
    async with far_behind(tmp_path / "running", count, 100, NO_FLUSH_TIMER) as node:
        # A timer could split the entries into two commits, and only the last commit can be torn.
        await eventually(lambda: node.state_machine.applied == count)
        await node.host.flush()
        assert committed_index(node.folder) == count
        rows = node.rows()
        disk = shutil.copytree(node.folder, tmp_path / "disk", ignore=shutil.ignore_patterns("*-shm"))
        wal = disk / f"{LEDGER_FILE}-wal"
        with wal.open("r+b") as file:  # The disk wrote the commit record, but not a page before it.
            file.seek(wal.stat().st_size // 2)
            file.write(bytes(4096))
        node.close()
        node.folder = disk
        node.open()
        assert node.storage.quarantined_path is None
        assert node.state_machine.applied < count
        await eventually(lambda: node.rows() == rows)
