"""Background download, repair and garbage collection of blobs."""

import logging
import random
import time
from pathlib import Path

import pytest

from lms_desktop.node.blobs.reconciler import Allowance, BlobReconciler, RequiredBlobs
from lms_desktop.node.blobs.store import GC_GRACE_PERIOD_S
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.machine.timeouts import Timeouts
from tests.node.blob_peers import connected_blob_peers
from tests.node.blobs.files import LARGE, manifest_of, overwrite_object, store_blob
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(120)


@async_test
async def test_required_blobs_are_downloaded_and_repaired(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, BlobReconciler.__module__)
    async with connected_blob_peers(tmp_path, 2) as machines:
        swarms = [Swarm(machine.store, machine.transport) for machine in machines]
        source, store = machines[0].store, machines[1].store
        material, _ = store_blob(source, random.Random(1).randbytes(9_000), 1_000)
        submission, sent = store_blob(source, random.Random(2).randbytes(9 * LARGE), LARGE)
        unavailable = bytes(32)
        referenced: list[tuple[bytes, int]] = []
        reconciler = BlobReconciler(
            store,
            swarms[1],
            lambda after: RequiredBlobs([material], [blob for blob in referenced if blob[1] > after]),
            lambda: {material, submission, unavailable},
            lambda: [1],
        )
        assert reconciler.complete_index(40) == 40
        reconciler.start()
        await eventually(lambda: material in reconciler._complete)
        referenced += [(unavailable, 7), (submission, 9)]
        assert reconciler.complete_index(41) == 6
        reconciler.wake()
        await eventually(lambda: submission in reconciler._complete)
        assert reconciler.complete_index(41) == 6, "an earlier submission is still missing"
        assert "Turn on" in caplog.text
        late, _ = store_blob(source, b"late", 1_000)
        referenced.append((late, 12))
        reconciler.wake()
        await eventually(lambda: late in reconciler._complete)

        (tmp_path / "2/blobs/chunks").rename(tmp_path / "lost")  # the disk lost all chunks
        (tmp_path / "2/blobs/chunks").mkdir()
        path = tmp_path / "lost" / (digits := sent.hashes[0].hex())[:2] / digits
        damaged = tmp_path / "2/blobs/chunks" / digits[:2]
        damaged.mkdir(parents=True)
        original = path.read_bytes()
        (damaged / digits).write_bytes(original[:-1] + bytes([original[-1] ^ 1]))
        assert store.chunk(sent.hashes[0]) is None, "reading detects the corruption"
        reconciler.wake()
        await eventually(lambda: store.missing_chunks(sent) == [])
        assert store.damaged_chunks(sent) == []
        await reconciler.close()
        for swarm in swarms:
            await swarm.close()


@async_test
async def test_unreferenced_blob_is_no_longer_missing(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """Otherwise a new storage node would wait forever for deleted drafts and never become a voter."""
    caplog.set_level(logging.INFO, BlobReconciler.__module__)
    timeouts = Timeouts(blob_retry_interval_s=0.05)
    async with connected_blob_peers(tmp_path, 2, timeouts=timeouts) as machines:
        swarm, gone = Swarm(machines[1].store, machines[1].transport), bytes(32)
        referenced = {gone: 7}
        reconciler = BlobReconciler(
            machines[1].store,
            swarm,
            lambda after: RequiredBlobs([], [blob for blob in referenced.items() if blob[1] > after]),
            lambda: set(referenced),
            lambda: [1],
        )
        reconciler.start()
        await eventually(lambda: "could not download blob" in caplog.text)
        assert reconciler.complete_index(40) == 6
        referenced.clear()
        await eventually(lambda: reconciler.complete_index(41) == 41)
        await reconciler.close()
        await swarm.close()


@async_test
async def test_corrupt_manifest_does_not_block_garbage_collection_forever(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The blob is not required on this machine, so nothing else would repair its manifest."""
    timeouts = Timeouts(blob_gc_interval_s=0.05)
    async with connected_blob_peers(tmp_path, 2, timeouts=timeouts) as machines:
        swarms = [Swarm(machine.store, machine.transport) for machine in machines]
        store = machines[1].store
        referenced, manifest = store_blob(machines[0].store, b"named", 1_000)
        store_blob(store, b"named", 1_000)
        store_blob(store, b"nothing names this", 1_000)
        overwrite_object(tmp_path / "2/blobs", referenced, bytes(len(manifest.encode())))
        now = time.time() + GC_GRACE_PERIOD_S + 3600
        monkeypatch.setattr(store, "_now", lambda: now)
        reconciler = BlobReconciler(
            store, swarms[1], lambda after: RequiredBlobs([], []), lambda: {referenced}, lambda: [1]
        )
        reconciler.start()
        await eventually(lambda: store.used_bytes == len(b"named") + len(manifest.encode()))
        assert store.manifest(referenced) == manifest
        await reconciler.close()
        for swarm in swarms:
            await swarm.close()


@async_test
async def test_restart_does_not_query_the_ledger_for_each_stored_blob(tmp_path: Path) -> None:
    async with connected_blob_peers(tmp_path, 2) as (source, machine):
        digests = [store_blob(machine.store, bytes([number]), 1_000)[0] for number in range(30)]
        digests.append(store_blob(source.store, b"submitted meanwhile", 1_000)[0])
        swarms, scans = [Swarm(peer.store, peer.transport) for peer in (source, machine)], []

        def required(after: int) -> RequiredBlobs:
            scans.append(after)
            return RequiredBlobs(digests, [])

        reconciler = BlobReconciler(machine.store, swarms[1], required, lambda: digests, lambda: [1])
        reconciler.start()
        await eventually(lambda: machine.store.complete_blobs(digests) == set(digests))
        assert len(scans) < 5
        await reconciler.close()
        for swarm in swarms:
            await swarm.close()


@pytest.mark.parametrize("kind", ["materials", "submissions"])
@async_test
async def test_undeliverable_blobs_are_counted_and_do_not_starve_a_submission(
    tmp_path: Path, kind: str
) -> None:
    timeouts = Timeouts(blob_retry_interval_s=0.01, blob_stall_timeout_s=3_600)
    async with connected_blob_peers(tmp_path, 2, timeouts=timeouts) as (source, machine):
        _, swarm = (Swarm(peer.store, peer.transport) for peer in (source, machine))
        lost = [source.store.put_manifest(manifest_of(bytes([n]), 1).encode()) for n in range(10)]
        essay, _manifest = store_blob(source.store, b"essay", 1_000)
        materials, submissions = (lost, [essay]) if kind == "materials" else ([], [*lost, essay])
        reconciler = BlobReconciler(
            machine.store,
            swarm,
            lambda after: RequiredBlobs(materials, [] if after else [(blob, 1) for blob in submissions]),
            lambda: [*lost, essay],
            lambda: [1],
        )
        reconciler.start()
        await eventually(lambda: essay in reconciler._complete and len(reconciler.overdue) == 10)
        store_blob(source.store, bytes(range(10)), 1)
        await eventually(lambda: len(reconciler.overdue) == 0)
        await reconciler.close()


@async_test
async def test_blobs_beyond_their_declared_size_are_not_downloaded(tmp_path: Path) -> None:
    async with connected_blob_peers(tmp_path, 2, Timeouts(blob_retry_interval_s=0.01)) as (
        source,
        machine,
    ):
        _, swarm = (Swarm(peer.store, peer.transport) for peer in (source, machine))
        blobs = [store_blob(source.store, bytes([number]) * 100, 100)[0] for number in range(4)]
        understated, honest, stored, linked = blobs
        store_blob(machine.store, bytes([2]) * 100, 100)
        allowances = [
            Allowance([understated], 1, 99),
            Allowance([honest], 2, 0),  # someone else's claim must not block it
            Allowance([honest], 3, 100),
            Allowance([stored, linked], 4, 199),
        ]
        required = RequiredBlobs([], [(understated, 1), (honest, 3)], allowances)
        reconciler = BlobReconciler(
            machine.store,
            swarm,
            lambda after: RequiredBlobs([], []) if after else required,
            lambda: blobs,
            lambda: [1],
        )
        reconciler.start()
        await eventually(lambda: honest in reconciler._complete and len(reconciler.overdue) == 2)
        assert machine.store.complete_blobs(blobs) == {honest, stored}
        assert reconciler.complete_index(4) == 4
        await reconciler.close()


@async_test
async def test_node_is_incomplete_until_a_checkpoints_files_are_copied_or_reported(tmp_path: Path) -> None:
    async with connected_blob_peers(tmp_path, 2, Timeouts(blob_retry_interval_s=0.01)) as peers:
        _, swarm = (Swarm(peer.store, peer.transport) for peer in peers)
        blobs = [store_blob(peers[0].store, b"main.py", 100)[0], bytes(32)]
        reconciler = BlobReconciler(
            peers[1].store,
            swarm,
            lambda after: RequiredBlobs([], [], [] if after else [Allowance(blobs, 3, 100)]),
            lambda: blobs,
            lambda: [1],
        )
        assert reconciler.complete_index(40) == 39
        reconciler.start()
        await eventually(lambda: reconciler.complete_index(40) == 40)
        assert peers[1].store.complete_blobs(blobs) == {blobs[0]}
        assert len(reconciler.overdue) == 1
        await reconciler.close()
