"""Disk use and startup cost of a school year's ledger of 1,000,000 signed commands.

Metrics:
    ledger_db_mb, segments_mb: Size on disk.
    start_s, start_rss_mb: Opening, checking and loading the node's state in a new process.
    whole_check_s: The full database integrity check that runs as background maintenance.
    entry_ms: Reading one random entry from a segment.
    scrub_segment_s: Verifying one segment.
    rebuild_per_s: Replaying the first 50,000 entries from segments into empty tables.
    lived_per_s: Signing, writing, verifying, applying and compacting entries.
"""

import multiprocessing
import tempfile
import threading
import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from random import Random

import psutil

from lms_desktop.node.consensus.apply_queue import ApplyQueue
from lms_desktop.node.ledger.integrity import verify_log_tail
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.replication.maintenance import find_database_corruption
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.segment_files import SEGMENTS_DIR
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, decode_configuration
from tests.bench.ledgers import create_school, read_commands, total_bytes, write_ledger

REBUILD_ENTRIES = 50_000
SAMPLES = 200


def measure(quick: bool) -> Mapping[str, float]:
    """Return all metrics. `quick` uses 40,000 commands."""
    count = 40_000 if quick else 1_000_000
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        school = create_school()
        started_at = time.perf_counter()
        write_ledger(folder, bytes(16), school, read_commands(school), count)
        metrics: dict[str, float] = {
            "entries": count,
            "lived_per_s": count / (time.perf_counter() - started_at),
        }
        metrics["ledger_db_mb"] = total_bytes(folder, LEDGER_FILE + "*") / 1e6
        metrics["segments_mb"] = total_bytes(folder / SEGMENTS_DIR, "*") / 1e6
        with ProcessPoolExecutor(1, mp_context=multiprocessing.get_context("spawn")) as executor:
            metrics.update(executor.submit(_measure_startup, folder).result())
        metrics.update(_measure_rebuild(folder, min(count, REBUILD_ENTRIES)))
        return metrics


def _measure_startup(folder: Path) -> Mapping[str, float]:
    process = psutil.Process()
    started_at = time.perf_counter()
    storage = LogStorage.open(folder)
    ledger = Ledger(storage.db, storage)
    storage.load_raft_state(lambda entry: _configuration_of(ledger, entry))
    if verify_log_tail(storage, ledger, storage.last_index) is not None:
        raise RuntimeError("the tail is damaged")
    metrics = {"start_s": time.perf_counter() - started_at, "start_rss_mb": process.memory_info().rss / 1e6}
    started_at = time.perf_counter()
    if find_database_corruption(storage.path, threading.Event()) is not None:
        raise RuntimeError("the database is damaged")
    metrics["whole_check_s"] = time.perf_counter() - started_at
    random = Random(1)
    started_at = time.perf_counter()
    for _ in range(SAMPLES):
        storage.entry(random.randint(1, storage.base.index))
    metrics["entry_ms"] = (time.perf_counter() - started_at) / SAMPLES * 1000
    started_at = time.perf_counter()
    storage.segments.verify(0, storage.segments.checkpoints(0)[-32:], {})
    metrics["scrub_segment_s"] = time.perf_counter() - started_at
    ledger.close()
    storage.close()
    return metrics


def _measure_rebuild(folder: Path, count: int) -> Mapping[str, float]:
    """Replay the first `count` entries, as after a schema upgrade."""
    storage = LogStorage.open(folder)
    ledger = Ledger(storage.db, storage)
    started_at = time.perf_counter()
    ledger.rebuild()
    emptied = time.perf_counter() - started_at
    read_ahead = ApplyQueue(storage.entries, ledger.prepare)
    started_at = time.perf_counter()
    while ledger.applied < count:
        ledger.apply(read_ahead.next_batch(ledger.applied, count))
        storage.commit()
    rate = count / (time.perf_counter() - started_at)
    ledger.close()
    storage.close()
    return {"emptied_s": emptied, "rebuild_per_s": rate}


def _configuration_of(ledger: Ledger, entry: Entry) -> Configuration:
    if entry.type == EntryType.CONFIG:
        return decode_configuration(entry.payload)[0]
    return ledger.configuration_of(entry)
