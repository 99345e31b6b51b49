"""Background download, repair and garbage collection of blobs."""

import logging
import random
import time
from pathlib import Path

import pytest

from lms_desktop.node.blobs import reconciler
from lms_desktop.node.blobs.reconciler import BlobReconciler, RequiredBlobs
from lms_desktop.node.blobs.store import GC_GRACE_PERIOD_S
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.machine.timeouts import Timeouts
from tests.node.blob_peers import connected_blob_peers
from tests.node.blobs.files import LARGE, overwrite_object, store_blob
from tests.node.blobs.test_swarm import run
from tests.support.polling import eventually


def test_required_blobs_are_downloaded_and_repaired(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, reconciler.__name__)

    async def scenario() -> None:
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
            await eventually(lambda: reconciler.has_blob(material))
            referenced += [(unavailable, 7), (submission, 9)]
            assert reconciler.complete_index(41) == 6
            reconciler.wake()
            await eventually(lambda: reconciler.has_blob(submission))
            assert reconciler.complete_index(41) == 6, "an earlier submission is still missing"
            assert "Turn on" in caplog.text
            late, _ = store_blob(source, b"late", 1_000)
            referenced.append((late, 12))
            reconciler.wake()
            await eventually(lambda: reconciler.has_blob(late))

            (tmp_path / "2/blobs/chunks").rename(tmp_path / "lost")  # the disk lost all chunks
            (tmp_path / "2/blobs/chunks").mkdir()
            path = tmp_path / "lost" / (digits := sent.hashes[0].hex())[:2] / digits[2:4] / digits
            damaged = tmp_path / "2/blobs/chunks" / digits[:2] / digits[2:4]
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

    run(scenario())


def test_unreferenced_blob_is_no_longer_missing(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    """Otherwise a new storage node would wait forever for deleted drafts and never become a voter."""
    caplog.set_level(logging.INFO, reconciler.__name__)
    timeouts = Timeouts(blob_retry_interval_s=0.05)

    async def scenario() -> None:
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

    run(scenario())


def test_corrupt_manifest_does_not_block_garbage_collection_forever(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The blob is not required on this machine, so nothing else would repair its manifest."""
    timeouts = Timeouts(blob_gc_interval_s=0.05)

    async def scenario() -> None:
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

    run(scenario())


def test_restart_does_not_query_the_ledger_for_each_stored_blob(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with connected_blob_peers(tmp_path, 2) as (source, machine):
            digests = [store_blob(machine.store, bytes([number]), 1_000)[0] for number in range(30)]
            digests.append(store_blob(source.store, b"submitted meanwhile", 1_000)[0])
            swarms, scans = [Swarm(peer.store, peer.transport) for peer in (source, machine)], []

            def required(after: int) -> RequiredBlobs:
                scans.append(after)
                return RequiredBlobs(digests, [])

            reconciler = BlobReconciler(machine.store, swarms[1], required, lambda: digests, lambda: [1])
            reconciler.start()
            await eventually(lambda: all(map(reconciler.has_blob, digests)))
            assert machine.store.complete_blobs(digests) == set(digests)
            assert len(scans) < 5
            await reconciler.close()
            for swarm in swarms:
                await swarm.close()

    run(scenario())
