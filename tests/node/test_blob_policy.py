"""What a running node concludes about its blobs."""

import time
from pathlib import Path

import pytest

from lms_desktop.node.blob_policy import BlobPolicy
from lms_desktop.node.blobs.recently_used import RecentlyUsed
from lms_desktop.node.blobs.store import GC_GRACE_PERIOD_S
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.outbox.orphan_reader import ArchivedSubmission
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import AbandonedSubmission
from tests.node.blobs.files import store_blob
from tests.node.endpoints import now_ms
from tests.node.in_process import in_process_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@async_test
async def test_eviction_waits_for_a_leader_and_for_the_end_of_a_recovery(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, 2) as nodes:
        host = nodes.running[2].host
        policy = BlobPolicy(host, RecentlyUsed(tmp_path / "used-courses.json", now_ms), set, set)
        await eventually(lambda: host.ledger.applied == len(nodes.school.entries))
        assert not policy.is_settled()
        nodes.start(4)
        await eventually(policy.is_settled)
        for alarm in (Alarm.MAJORITY_ROLLBACK, Alarm.NEWER_RECORDS, Alarm.LOG_DIVERGED):
            host.alarms.set(alarm)
            assert not policy.is_settled()
            host.alarms.clear(alarm)


@async_test
async def test_garbage_is_collected_only_once_the_ledger_is_known_to_be_current(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a rebuild, the entries that refer to a blob may be on computers that are off."""

    async with in_process_cluster(tmp_path, 2, timeouts=Timeouts(blob_gc_interval_s=0.02)) as nodes:
        node, passes = nodes.running[2], []
        blob, manifest = store_blob(node.store, b"last term's essay", 1_000)
        await eventually(lambda: node.work._policy.referenced() is not None)
        monkeypatch.setattr(node.store, "_now", lambda: time.time() + 2 * GC_GRACE_PERIOD_S)
        referenced = node.work.reconciler._referenced

        def record_pass() -> object:
            passes.append(referenced())
            return passes[-1]

        monkeypatch.setattr(node.work.reconciler, "_referenced", record_pass)
        await eventually(lambda: len(passes) > 1)
        assert node.store.manifest(blob) == manifest
        nodes.start(4)
        await eventually(node.work._policy.is_settled)
        assert node.work._policy.gc_roots() is None, "the clock has not run for the grace period"
        node.host.retention._jumped_ms -= GC_GRACE_PERIOD_S * 1000
        await eventually(lambda: node.store.manifest(blob) is None)


@async_test
async def test_garbage_collection_waits_for_a_grace_period_after_a_repair(tmp_path: Path) -> None:
    """The files of the history that was set aside are unreferenced, and may be old."""
    async with in_process_cluster(tmp_path, 2) as nodes:
        node = nodes.running[2]
        policy = node.work._policy
        nodes.start(4)
        node.host.retention._jumped_ms -= GC_GRACE_PERIOD_S * 1000
        await eventually(lambda: policy.gc_roots() is not None)
        db = node.host.ledger.db
        db.execute("INSERT INTO school_epochs VALUES (2, 1, ?, 1, 2, 1)", (now_ms(),))
        assert policy.gc_roots() is None
        db.execute("UPDATE school_epochs SET timestamp = timestamp - ?", (GC_GRACE_PERIOD_S * 1000,))
        assert policy.gc_roots() is not None


@async_test
async def test_files_of_an_abandoned_submission_are_neither_garbage_nor_evicted(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path, 2) as nodes:
        node = nodes.running[2]
        policy = node.work._policy
        blob, _manifest = store_blob(node.store, b"an essay that the backup lacks", 1_000)
        await eventually(lambda: policy.referenced() is not None)
        details = AbandonedSubmission(b"", 1, "Essay", ())
        node.work._orphans._abandoned.add(ArchivedSubmission((9, bytes(16), 0), 9, 1, blob, details))
        assert blob in (policy.referenced() or ())
        assert blob in (policy.pinned() or ())
