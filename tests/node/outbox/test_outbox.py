"""Outbox durability, group commit and limits."""

import asyncio
import os
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.node.errors import DiskFullError
from lms_desktop.node.outbox import outbox as outbox_module
from lms_desktop.node.outbox.outbox import Outbox, OutboxError
from lms_desktop.protocol.local import ItemState
from tests.node.outbox.items import always_valid, item
from tests.support.async_tests import async_test

pytestmark = pytest.mark.timeout(120)


@async_test
async def test_items_and_their_state_survive_reopening(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    items = [item(seq) for seq in range(5)]
    await asyncio.gather(*(outbox.save(entry, always_valid) for entry in items))
    items[0].attestations[3] = b"attestation"
    items[0].state, items[0].code, items[0].index, items[0].timestamp = ItemState.ACCEPTED, 0, 9, 77
    outbox.update(items[0])
    outbox.remove(items[1])
    await outbox.close()
    reopened = Outbox.open(tmp_path)
    assert [entry.envelope.seq for entry in reopened.items.values()] == [0, 2, 3, 4]
    assert [entry.to_row() for entry in reopened.items.values()] == [items[n].to_row() for n in (0, 2, 3, 4)]
    await reopened.close()


@async_test
async def test_acknowledged_saves_survive_a_kill(tmp_path: Path) -> None:
    script = (
        "import asyncio, os, sys, pathlib\n"
        "from lms_desktop.node.outbox.outbox import Outbox\n"
        "from tests.node.outbox.items import item, always_valid\n"
        "async def main():\n"
        "    outbox = Outbox.open(pathlib.Path(sys.argv[1]))\n"
        "    for seq in range(3):\n"
        "        await outbox.save(item(seq), always_valid)\n"
        "        print(seq, flush=True)\n"
        "    here = sys.argv[2]\n"
        "    outbox.trace = lambda point: os.kill(os.getpid(), 9) if point == here else None\n"
        "    await outbox.save(item(3), always_valid)\n"
        "    print('never', flush=True)\n"
        "asyncio.run(main())\n"
    )
    for point, expected_count in (("outbox-before-fsync", 3), ("outbox-after-fsync", 4)):
        folder = tmp_path / point
        folder.mkdir()
        command = [sys.executable, "-c", script, str(folder), point]
        process = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
        assert abs(process.returncode) == 9, process.stderr
        assert process.stdout.split() == ["0", "1", "2"]
        outbox = Outbox.open(folder)
        assert [entry.envelope.seq for entry in outbox.items.values()] == list(range(expected_count))
        await outbox.close()


@async_test
async def test_listing_waits_for_saves_in_progress(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    release = threading.Event()
    saving = outbox.save(item(0), release.wait)
    listed = asyncio.create_task(outbox.list_items(item(0).envelope.author))
    assert await outbox.list_items(6) == [], "other authors do not wait"
    assert not listed.done()
    release.set()
    assert await listed == [await saving]
    await outbox.close()


@async_test
async def test_many_saves_share_a_few_fsyncs(tmp_path: Path) -> None:
    commits: list[str] = []
    outbox = Outbox.open(tmp_path, trace=commits.append)
    await asyncio.gather(*(outbox.save(item(seq), always_valid) for seq in range(500)))
    await outbox.close()
    assert commits.count("outbox-after-fsync") <= 3


@async_test
async def test_updates_do_not_trigger_trace_points(tmp_path: Path) -> None:
    points: list[str] = []
    outbox = Outbox.open(tmp_path, trace=points.append)
    saved = await outbox.save(item(0), always_valid)
    assert points == ["outbox-before-fsync", "outbox-after-fsync"]
    await outbox.sync(saved)
    await outbox.close()
    assert len(points) == 2


@async_test
async def test_forged_item_is_rejected_without_failing_its_batch(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    results = await asyncio.gather(
        outbox.save(item(0), always_valid),
        outbox.save(item(1), lambda: False),
        outbox.save(item(2), always_valid),
        return_exceptions=True,
    )
    assert isinstance(results[1], OutboxError)
    assert results[1].code == "bad_signature"
    assert list(outbox.items.values()) == [results[0], results[2]]
    assert len(outbox.items) == 2
    await outbox.close()


@async_test
async def test_rejected_void_leaves_the_original_item(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    first = item(0)
    await outbox.save(first, always_valid)
    with pytest.raises(OutboxError):
        await outbox.save(item(0, kind=160), lambda: False, first)
    assert outbox.items[first.key] is first
    with pytest.raises(OutboxError):
        outbox.save(item(0, kind=160), always_valid)
    void = item(0, kind=160)
    await outbox.save(void, always_valid, first)
    assert outbox.items[first.key] is void
    await outbox.close()


@async_test
async def test_item_and_byte_limits_are_enforced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outbox_module, "MAX_ITEMS", 3)
    monkeypatch.setattr(outbox_module, "MAX_BYTES", 5_000)
    outbox = Outbox.open(tmp_path)
    await outbox.save(item(0, author=1), always_valid)
    with pytest.raises(OutboxError, match="waiting to sync"):
        outbox.save(item(0, author=2, size=5_000), always_valid)
    await outbox.save(item(0, author=2), always_valid)
    await outbox.save(item(0, author=3), always_valid)
    with pytest.raises(OutboxError) as raised:
        outbox.save(item(0, author=4), always_valid)
    assert raised.value.code == "outbox_full"
    outbox.remove(next(iter(outbox.items.values())))
    await outbox.save(item(0, author=4), always_valid)
    await outbox.close()


@pytest.mark.parametrize(("limit", "value"), [("MAX_ITEMS", 9), ("MAX_BYTES", 1_100)])
@async_test
async def test_author_quota_spares_other_authors_and_voids(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str, value: int
) -> None:
    monkeypatch.setattr(outbox_module, limit, value)
    outbox = Outbox.open(tmp_path)
    saved = [outbox.save(item(seq), always_valid) for seq in range(3)]
    with pytest.raises(OutboxError) as raised:
        outbox.save(item(3), always_valid)
    assert raised.value.code == "outbox_full"
    await outbox.save(item(0, author=6), always_valid)
    await outbox.save(item(0, kind=160), always_valid, await saved[0])
    await outbox.close()


@async_test
async def test_finished_items_are_retained_for_a_week(tmp_path: Path) -> None:
    now = [1_000_000_000_000]
    outbox = Outbox.open(tmp_path, now_ms=lambda: now[0])
    old, new = item(0), item(1)
    for entry in (old, new):
        await outbox.save(entry, always_valid)
    outbox.finish(old)
    assert old.key in outbox.items
    now[0] += outbox_module.FINISHED_RETENTION_MS + 1
    outbox.finish(new)
    assert list(outbox.items) == [new.key]
    await outbox.close()


@pytest.mark.parametrize("is_steady", [True, False])
@async_test
async def test_time_removes_no_rejected_file_and_nothing_after_a_jump(
    tmp_path: Path, is_steady: bool
) -> None:
    now = [1_000_000_000_000]
    outbox = Outbox.open(tmp_path, now_ms=lambda: now[0], is_steady_for=lambda _period_ms: is_steady)
    rejected, accepted, new = item(0), item(1), item(2)
    rejected.manifest = bytes(32)
    for entry in (rejected, accepted, new):
        await outbox.save(entry, always_valid)
    rejected.state = ItemState.REJECTED
    outbox.finish(rejected)
    outbox.finish(accepted)
    now[0] += 13 * outbox_module.FINISHED_RETENTION_MS
    outbox.finish(new)
    assert (rejected.key in outbox.items, accepted.key in outbox.items) == (True, not is_steady)
    await outbox.close()


@pytest.mark.parametrize(("limit", "value"), [("MAX_FINISHED_ITEMS", 4), ("MAX_FINISHED_BYTES", 4_000)])
@async_test
async def test_a_flood_of_finished_items_evicts_only_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str, value: int
) -> None:
    monkeypatch.setattr(outbox_module, limit, value)
    outbox = Outbox.open(tmp_path)
    work, flood = item(0, author=6), [item(seq, size=1_000) for seq in range(8)]
    for entry in (work, *flood):
        await outbox.save(entry, always_valid)
        outbox.finish(entry)
    await outbox.close()
    assert list(outbox.items.values()) == [work, *flood[-3:]]


@async_test
async def test_receipts_survive_reopening(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    key = item(0).key
    assert await outbox.receipt(key) is None
    await outbox.save_receipt(key, b"accepted", durable=False)
    await outbox.save_receipt(key, b"durable", durable=True)
    await outbox.close()
    reopened = Outbox.open(tmp_path)
    assert await reopened.receipt(key) == (b"durable", True)
    await reopened.close()


@async_test
async def test_corrupt_database_is_quarantined(tmp_path: Path) -> None:
    (tmp_path / "outbox.db").write_bytes(b"this is no database" * 300)
    outbox = Outbox.open(tmp_path)
    assert outbox.quarantined is not None
    assert outbox.quarantined.read_bytes().startswith(b"this is no database")
    await outbox.save(item(0), always_valid)
    await outbox.close()


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A real 512 KiB filesystem. Skips the test unless it can be mounted."""
    folder = tmp_path / "disk"
    folder.mkdir()
    command = ["mount", "-t", "tmpfs", "-o", "size=512k", "tmpfs", str(folder)]
    if sys.platform != "linux" or os.geteuid() != 0 or subprocess.run(command, check=False).returncode != 0:
        pytest.skip("needs root on Linux to mount a small disk")
    yield folder
    subprocess.run(["umount", str(folder)], check=True)


@async_test
async def test_full_disk_raises_and_keeps_saved_items(small_disk: Path) -> None:
    outbox = Outbox.open(small_disk)
    saved = 0
    with pytest.raises(DiskFullError):  # noqa: PT012
        for seq in range(100):
            await outbox.save(item(seq, size=30_000), always_valid)
            saved += 1
    assert saved
    assert len(outbox.items) == saved
    await outbox.close()
    with sqlite3.connect(small_disk / "outbox.db") as db:
        assert db.execute("SELECT count(*) FROM outbox_items").fetchone() == (saved,)
    db.close()


@async_test
async def test_erase_leaves_no_trace_of_items_or_receipts(tmp_path: Path) -> None:
    outbox = Outbox.open(tmp_path)
    items = [item(seq, size=500) for seq in range(40)]
    await asyncio.gather(*(outbox.save(entry, always_valid) for entry in items))
    for entry in items:
        await outbox.save_receipt(entry.key, b"receipt of " + entry.envelope.signature, durable=True)
    erased = {entry.key for entry in items[::2]}
    await outbox.erase(erased)
    raw = await asyncio.to_thread(_all_bytes, tmp_path)
    for entry in items:
        assert (entry.envelope.signature in raw) == (entry.key not in erased)
        assert (await outbox.receipt(entry.key) is None) == (entry.key in erased)
    assert outbox.items.keys() == {entry.key for entry in items} - erased
    await outbox.close()


def _all_bytes(folder: Path) -> bytes:
    return b"".join(path.read_bytes() for path in folder.iterdir())
