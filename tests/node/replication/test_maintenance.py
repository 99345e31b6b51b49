"""Background compaction, segment downloads and repair, using real hosts and 16-entry segments."""

import asyncio
import contextlib
import shutil
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from lms_desktop.node.replication.damage_search import find_database_corruption
from lms_desktop.node.replication.segment_download import SegmentServer
from lms_desktop.node.storage import database
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.storage.segment_files import SegmentDirectory
from lms_desktop.node.storage.segment_format import SegmentCorruptError, SegmentIndex
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.peers import GetSegmentPayloads
from tests.node.maintained_cluster import (
    FREQUENT,
    SIZE,
    MaintainedNode,
    commit_command,
    commit_many,
    maintained_cluster,
    wait_for_leader,
)
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.recovery.backups import lose_sector


@async_test
async def test_log_is_compacted_while_commands_arrive(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 1) as (node,):
        await commit_many([node], 5 * SIZE)
        await eventually(lambda: node.storage.base.index == 4 * SIZE)
        await eventually(lambda: not node.storage.delete_compacted(1))
        await eventually(lambda: node.host.raft.log.base == node.storage.base)
        assert all(node.host.entry(index) is not None for index in range(1, 5 * SIZE))
        await node.close()
        node.open()
        await commit_many([node], 2 * SIZE)
        await eventually(lambda: node.storage.base.index == 6 * SIZE)


@async_test
async def test_wiped_node_catches_up_from_segments(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        offline = next(node for node in nodes if not node.host.is_leader)
        await offline.close()
        await commit_many([node for node in nodes if node is not offline], 6 * SIZE)
        await eventually(lambda: leader.storage.base.index >= 4 * SIZE)
        for file in sorted(offline.folder.rglob("*"), reverse=True):
            file.unlink() if file.is_file() else file.rmdir()
        offline.open()
        await eventually(lambda: offline.rows() == leader.rows())
        assert offline.storage.base.index >= 4 * SIZE
        assert offline.storage.load_raft_state(offline.host.configuration_of).history == (
            leader.storage.load_raft_state(leader.host.configuration_of).history
        )
        await eventually(lambda: not offline.host.alarms)


async def roll_back_majority(nodes: Sequence[MaintainedNode], folder: Path, count: int) -> None:
    """Make all but the first node lose `count` commands and write new segments. The first stays closed."""
    survivor, *rolled_back = nodes
    await commit_many(nodes, 2)
    await eventually(lambda: all(len(node.rows()) == 2 for node in nodes))
    for node in rolled_back:
        await node.close()
        shutil.copytree(node.folder, folder / f"image of {node.folder.name}")
        node.open()
    await asyncio.gather(*(commit_command(nodes, b"forgotten %d" % number) for number in range(count)))
    await eventually(lambda: len(survivor.rows()) >= 2 + count)
    for node in nodes:
        await node.close()
    for node in rolled_back:
        shutil.rmtree(node.folder)
        (folder / f"image of {node.folder.name}").rename(node.folder)
        node.open()
    await commit_many(rolled_back, 6 * SIZE)
    await eventually(lambda: all(node.host.raft.log.base.index >= 4 * SIZE for node in rolled_back))


@pytest.mark.parametrize("where", ["in rows", "in a segment", "in rows that are about to move"])
@async_test
async def test_rolled_back_majority_does_not_overwrite_only_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        survivor = nodes[0]
        await survivor.maintenance.close()  # Prevent background compaction.
        await roll_back_majority(nodes, tmp_path, 1 if where == "in rows" else 2 * SIZE)
        survivor.open()
        await survivor.maintenance.close()
        saved = [survivor.host.entry(index) for index in range(1, survivor.host.applied + 1)]
        ensure_index = survivor.maintenance.fetcher._ensure_index

        async def slowly(number: int, head: bytes) -> SegmentIndex:
            await survivor.maintenance._compact_and_purge()
            return await ensure_index(number, head)

        if where == "in a segment":
            await survivor.maintenance._compact_and_purge()
        else:
            monkeypatch.setattr(survivor.maintenance.fetcher, "_ensure_index", slowly)
        await eventually(
            lambda: Alarm.LOG_DIVERGED in survivor.host.alarms or survivor.storage.base.index > SIZE
        )
        assert [survivor.storage.entry(index) for index in range(1, len(saved) + 1)] == saved


def content(file: Path) -> bytes:
    """Return a file's contents, or empty bytes while it is being replaced."""
    with contextlib.suppress(FileNotFoundError):
        return file.read_bytes()
    return b""


@async_test
async def test_corrupt_segment_is_quarantined_until_repaired(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The quarantined copy is then deleted, because it may contain data that is purged later."""
    saved, remove = list[bytes](), SegmentDirectory.remove_quarantined

    def record_and_remove(files: SegmentDirectory, name: str) -> None:
        saved.extend(
            path.read_bytes() for path in files._folder.glob(f"{name}.damaged-*") if name.endswith(".data")
        )
        remove(files, name)

    monkeypatch.setattr(SegmentDirectory, "remove_quarantined", record_and_remove)
    async with maintained_cluster(tmp_path, 3) as nodes:
        await commit_many(nodes, 4 * SIZE)
        await eventually(lambda: all(node.storage.base.index >= 2 * SIZE for node in nodes))
        folder = nodes[0].folder / "segments"
        file = folder / "000001.data"
        original = file.read_bytes()
        corrupt = original[:-5] + bytes([original[-5] ^ 1]) + original[-4:]
        file.write_bytes(corrupt)
        await eventually(lambda: content(file) == original)
        await eventually(lambda: Alarm.SEGMENT_CORRUPT not in nodes[0].host.alarms)
        await eventually(lambda: saved == [corrupt])
        await eventually(lambda: not list(folder.glob("*.damaged-*")))


@async_test
async def test_segment_is_repaired_by_peer_that_has_not_compacted_it(tmp_path: Path) -> None:
    """That peer was offline, and is itself trying to catch up from the others' segments."""
    timeouts = replace(FREQUENT, maintenance_interval_s=0.5, segment_stall_timeout_s=1.0)
    async with maintained_cluster(tmp_path, 3, timeouts=timeouts) as nodes:
        await wait_for_leader(nodes)
        lagging = next(node for node in nodes if not node.host.is_leader)
        others = [node for node in nodes if node is not lagging]
        await commit_many(nodes, SIZE + 2)
        await eventually(lambda: len(lagging.rows()) >= SIZE + 2)
        await lagging.close()
        await commit_many(others, 4 * SIZE)
        await eventually(lambda: all(node.storage.base.index >= 3 * SIZE for node in others))
        for node in others:
            await node.close()
            (node.folder / "segments" / "000000.data").write_bytes(b"")
        for node in nodes:
            node.open()
        assert lagging.storage.base.index == 0
        await eventually(lambda: lagging.rows() == others[0].rows())
        await eventually(lambda: not any(node.host.alarms for node in nodes))
        assert len({content(node.folder / "segments" / "000000.data") for node in nodes}) == 1


@async_test
async def test_unrepairable_segment_is_quarantined_only_once(tmp_path: Path) -> None:
    timeouts = replace(FREQUENT, segment_stall_timeout_s=0.0)
    async with maintained_cluster(tmp_path, 3, timeouts=timeouts) as (node, *others):
        await commit_many([node, *others], 2 * SIZE)
        await eventually(lambda: all(peer.storage.base.index >= SIZE for peer in (node, *others)))
        requests = list[GetSegmentPayloads]()
        for other in others:
            other.endpoint.transport.on_request(
                GetSegmentPayloads, lambda _, request: requests.append(request)
            )
        file = node.folder / "segments" / "000000.data"
        original = file.read_bytes()
        file.write_bytes(b"")
        await eventually(lambda: len(requests) >= 8)
        assert len(list(file.parent.glob("*.damaged-*"))) == 2
        SegmentServer(others[0].storage, others[0].endpoint.transport)
        await eventually(lambda: content(file) == original)
        await eventually(lambda: not list(file.parent.glob("*.damaged-*")))


@async_test
async def test_single_node_survives_transient_segment_read_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A virus scanner can lock the file, and there is no peer to repair it from."""
    timeouts = replace(FREQUENT, scrub_interval_rounds=1 << 30)
    read, denied = SegmentDirectory.read, list[str]()

    def locked_read(files: SegmentDirectory, name: str, start: int = 0, length: int = -1) -> bytes:
        if len(denied) < 3:
            denied.append(name)
            raise PermissionError(13, "Permission denied", name)
        return read(files, name, start, length)

    async with maintained_cluster(tmp_path, 1, timeouts=timeouts) as (node,):
        await commit_many([node], 4 * SIZE)
        await eventually(lambda: node.storage.base.index >= 2 * SIZE)

        def read_earlier(entry: Entry) -> None:
            if entry.payload == b"reads":
                node.storage.entry(SIZE + 3)

        node.state_machine.before_apply = read_earlier
        monkeypatch.setattr(SegmentDirectory, "read", locked_read)
        await commit_command([node], b"reads")
        await eventually(lambda: not node.host.alarms)
        assert len(denied) == 3


@async_test
async def test_corrupt_segment_is_repaired_before_replay(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        node = next(node for node in nodes if not node.host.is_leader)
        await commit_many(nodes, 4 * SIZE)
        await eventually(lambda: node.storage.base.index >= 2 * SIZE)
        expected = leader.rows()
        await eventually(lambda: node.rows() == expected)
        await node.maintenance.close()
        node.host.close()
        node.storage.db.execute("DELETE FROM opaque")
        node.storage.db.execute("UPDATE opaque_applied SET idx = 0")
        node.storage.close()
        file = node.folder / "segments" / "000000.data"
        file.write_bytes(file.read_bytes().replace(b"command 9", b"command 0"))
        node.open()
        await eventually(lambda: node.rows() == expected)
        assert Alarm.HALTED not in node.host.alarms


@async_test
async def test_corruption_detected_while_applying_is_repaired(tmp_path: Path) -> None:
    """Like a purge, the entry reads an earlier one, whose segment is corrupt."""
    timeouts = replace(FREQUENT, scrub_interval_rounds=1 << 30)  # Disable scrubbing.
    async with maintained_cluster(tmp_path, 3, timeouts=timeouts) as nodes:
        await commit_many(nodes, 4 * SIZE)
        await eventually(lambda: all(node.storage.base.index >= 2 * SIZE for node in nodes))
        node, errors = nodes[0], list[SegmentCorruptError]()

        def read_earlier(entry: Entry) -> None:
            try:
                if entry.payload == b"reads":
                    node.storage.entry(SIZE + 3)
            except SegmentCorruptError as error:
                errors.append(error)
                raise

        node.state_machine.before_apply = read_earlier
        file = node.folder / "segments" / "000001.data"
        original = file.read_bytes()
        file.write_bytes(original[: len(original) // 8])
        await commit_command(nodes, b"reads")
        await eventually(lambda: node.rows()[-1] == b"reads")
        assert [error.number for error in errors] == [1]
        assert file.read_bytes() == original
        assert node.host.health.corruption is None
        await eventually(lambda: all(other.rows() == node.rows() for other in nodes))
        await eventually(lambda: not node.host.alarms)


@async_test
async def test_corrupt_row_restarts_node_with_empty_log(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 3) as nodes:
        await commit_many(nodes, SIZE)
        node = next(node for node in nodes if not node.host.is_leader)
        await eventually(lambda: node.state_machine.applied > SIZE)
        node.storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 7")
        await eventually(lambda: node.restart_count)
        await node.close()
        node.open()
        assert node.storage.quarantined_path is not None
        assert node.storage.quarantined_path.exists()
        assert node.storage.last_index == 0


@async_test
async def test_background_integrity_check_detects_corruption(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.db.execute("CREATE TABLE many (n INTEGER PRIMARY KEY, text)")
    storage.db.executemany("INSERT INTO many VALUES (?, ?)", [(n, "x" * 500) for n in range(2000)])
    storage.close()
    path = tmp_path / LEDGER_FILE
    assert await find_database_corruption(path) is None
    content = bytearray(path.read_bytes())
    content[-4096 * 20 : -4096 * 20 + 8] = b"\xff" * 8
    path.write_bytes(content)
    assert await find_database_corruption(path) is not None


@async_test
async def test_sole_voter_keeps_running_despite_corrupt_row(tmp_path: Path) -> None:
    async with maintained_cluster(tmp_path, 1) as (node,):
        await commit_many([node], 4)
        node.storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 3")
        await eventually(lambda: Alarm.SOLE_LEDGER_CORRUPT in node.host.alarms)
        assert not node.restart_count


@async_test
async def test_sole_voter_restarts_when_it_finds_a_damaged_table_while_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database, "STARTUP_CHECK_BYTES", 0)  # as in a large database
    async with maintained_cluster(tmp_path, 1) as (node,):
        node.storage.db.execute("CREATE TABLE derived (n)")
        await commit_many([node], 4)
        await node.close()
        lose_sector(node.folder, "derived")
        node.open()
        assert node.storage.quarantined_path is None
        await eventually(lambda: node.restart_count)
        assert database.consume_corrupt_marker(node.storage.path)
