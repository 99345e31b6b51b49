"""Committed entries are prefetched and returned once, in order, in adaptively sized batches."""

from collections.abc import Sequence

from lms_desktop.node.consensus.apply_queue import (
    CHUNK_BYTES,
    CHUNK_ENTRIES,
    MAX_BATCH_SIZE,
    MIN_BATCH_SIZE,
    READ_AHEAD_BYTES,
    READ_AHEAD_ENTRIES,
    TARGET_BATCH_S,
    ApplyQueue,
)
from lms_desktop.protocol.consensus import Entry


class FakeLog:
    """Generates entries on demand and records which were prepared."""

    def __init__(self) -> None:
        self.prepared: list[int] = []

    def read(self, lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        return [Entry(index, 1, 1, 0, b"", b"") for index in range(lo, hi)]

    def prepare(self, entries: Sequence[Entry]) -> None:
        self.prepared += [entry.index for entry in entries]


def test_entries_are_read_once_in_order_and_prepared_ahead() -> None:
    log = FakeLog()
    queue = ApplyQueue(log.read, log.prepare)
    applied = 0
    while applied < 10_000:
        batch = queue.next_batch(applied, 10_000)
        assert [entry.index for entry in batch] == list(range(applied + 1, applied + 1 + len(batch)))
        applied += len(batch)
        assert len(log.prepared) >= min(10_000, applied + CHUNK_ENTRIES)
        assert len(log.prepared) <= applied + READ_AHEAD_ENTRIES + CHUNK_ENTRIES
    assert applied == 10_000
    assert log.prepared == list(range(1, 10_001))


def test_recently_appended_entries_are_not_prepared_twice() -> None:
    log = FakeLog()
    assert len(ApplyQueue(log.read, log.prepare).next_batch(7, 20)) == 13
    assert log.prepared == []


def test_entries_far_ahead_are_not_prepared_on_append() -> None:
    log = FakeLog()
    queue = ApplyQueue(log.read, log.prepare)
    queue.on_appended(log.read(5, 9, 1), 3)
    queue.on_appended(log.read(4 * READ_AHEAD_ENTRIES, 4 * READ_AHEAD_ENTRIES + 9, 1), 3)
    assert log.prepared == [5, 6, 7, 8]


def test_read_ahead_is_bounded_in_bytes() -> None:
    log = FakeLog()
    bytes_read = 0

    def read(lo: int, hi: int, max_bytes: int) -> Sequence[Entry]:
        nonlocal bytes_read
        count = min(hi - lo, max_bytes >> 16)
        bytes_read += count << 16
        return [Entry(index, 1, 1, 0, bytes(1 << 16), b"") for index in range(lo, lo + count)]

    queue = ApplyQueue(read, log.prepare)
    applied = 0
    while applied < 1000:
        applied = queue.next_batch(applied, 10_000)[-1].index
        assert bytes_read - (applied << 16) <= READ_AHEAD_BYTES + CHUNK_BYTES


def test_entries_are_reread_after_rollback() -> None:
    log = FakeLog()
    queue = ApplyQueue(log.read, log.prepare)
    first = queue.next_batch(0, 10_000)
    assert queue.next_batch(len(first), 10_000)[0].index == len(first) + 1
    assert queue.next_batch(0, 10_000)[0].index == 1


def test_batch_size_adapts_to_apply_rate() -> None:
    log = FakeLog()
    queue = ApplyQueue(log.read, log.prepare)
    applied = 0
    for seconds_per_entry, low, high in (
        (TARGET_BATCH_S / 50, 25, 100),
        (1.0, MIN_BATCH_SIZE, MIN_BATCH_SIZE),
        (1e-7, MAX_BATCH_SIZE, MAX_BATCH_SIZE),
    ):
        for _ in range(40):
            batch = queue.next_batch(applied, 1 << 40)
            applied += len(batch)
            queue.record_batch_time(len(batch), len(batch) * seconds_per_entry)
        assert low <= queue._batch_size <= high
    queue.record_batch_time(MAX_BATCH_SIZE, 1.0)
    assert queue._batch_size == MIN_BATCH_SIZE
