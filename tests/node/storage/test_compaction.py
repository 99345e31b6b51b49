"""Rows and segments read as one log, through compaction, purges and crashes at any step."""

import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.storage import compaction, segment_format
from lms_desktop.node.storage.compaction import compact, delete_compacted_rows, is_compaction_due, purge
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.protocol.consensus import LOG_START, Entry, HardState, Position
from lms_desktop.trust.envelope import entry_head
from tests.node.storage.helpers import (
    SIZE,
    configuration_of,
    crash_and_reopen,
    make_entries,
    read_log,
    run_steps,
    storage_with,
)


@pytest.fixture(autouse=True)
def _close_databases(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Close the connections that tests abandon, which Python 3.13 would warn about."""
    connections: list[sqlite3.Connection] = []
    connect = sqlite3.connect

    def tracking_connect(*arguments: Any, **options: Any) -> sqlite3.Connection:
        connections.append(connect(*arguments, **options))
        return connections[-1]

    monkeypatch.setattr(sqlite3, "connect", tracking_connect)
    yield
    for db in connections:
        db.close()


@pytest.fixture(autouse=True)
def _small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make each segment span several batches."""
    monkeypatch.setattr(compaction, "READ_BATCH_ROWS", 5)
    monkeypatch.setattr(segment_format, "BATCH_ENTRIES", 7)


def position(entry: Entry) -> Position:
    return Position(entry.index, entry.term, entry.head, entry.timestamp)


def rows(storage: LogStorage) -> list[int]:
    return [index for (index,) in storage.db.execute("SELECT idx FROM raft_log ORDER BY idx")]


@pytest.mark.parametrize("size", [16, 64, 150])
def test_both_tiers_read_as_one_log(tmp_path: Path, size: int) -> None:
    entries = make_entries(3 * size + 5)
    storage = storage_with(tmp_path, entries, size)
    history = storage.load_raft_state(configuration_of).history
    while is_compaction_due(storage, len(entries)):
        run_steps(compact(storage, configuration_of))
        storage.commit()
    assert storage.base == position(entries[2 * size - 1])
    assert rows(storage) == list(range(2 * size + 1, 3 * size + 6))
    for reopen in (False, True):
        storage = crash_and_reopen(storage, size) if reopen else storage
        assert read_log(storage, len(entries)) == entries
        for entry in entries:
            assert storage.entry(entry.index) == entry
            assert storage.head_at(entry.index) == entry.head
        assert storage.entry(0) is None
        assert storage.entry(len(entries) + 1) is None
        assert storage.entries(size - 2, size + 4, 1 << 20) == entries[size - 3 : size + 3]
        stored = storage.load_raft_state(configuration_of)
        assert (stored.base, stored.last) == (storage.base, position(entries[-1]))
        assert stored.history == history


def test_full_segment_of_applied_entries_stays_in_rows(tmp_path: Path) -> None:
    storage = storage_with(tmp_path, make_entries(3 * SIZE))
    assert not is_compaction_due(storage, 2 * SIZE - 1)
    assert is_compaction_due(storage, 2 * SIZE)


def test_compaction_resumes_after_crash_at_any_step(tmp_path: Path) -> None:
    entries = make_entries(2 * SIZE + 3)
    (tmp_path / "whole").mkdir()
    steps = run_steps(compact(storage_with(tmp_path / "whole", entries), configuration_of))
    assert steps == 8
    for committed in (False, True):
        for crash_at in range(steps + 1):
            folder = tmp_path / f"{committed}{crash_at}"
            folder.mkdir()
            storage = storage_with(folder, entries)
            generator = compact(storage, configuration_of)
            for _ in range(crash_at):
                job = next(generator)
                if job is not None:
                    job()
                if committed:
                    storage.commit()
            generator.close()
            storage = crash_and_reopen(storage)
            assert read_log(storage, len(entries)) == entries
            assert storage.load_raft_state(configuration_of).last == position(entries[-1])
            if is_compaction_due(storage, len(entries)):
                run_steps(compact(storage, configuration_of))
            run_steps(delete_compacted_rows(storage))
            storage.commit()
            storage = crash_and_reopen(storage)
            assert storage.base.index == SIZE
            assert rows(storage)[0] == SIZE + 1
            assert read_log(storage, len(entries)) == entries
            storage.close()


def test_compaction_fails_on_broken_hash_chain(tmp_path: Path) -> None:
    storage = storage_with(tmp_path, make_entries(2 * SIZE))
    storage.db.execute("UPDATE raft_log SET timestamp = timestamp + 1 WHERE idx = 7")
    with pytest.raises(SegmentCorruptError, match="entry 7"):
        run_steps(compact(storage, configuration_of))
    assert storage.base == LOG_START


def test_compaction_fails_on_corrupt_configuration(tmp_path: Path) -> None:
    entries = make_entries(2 * SIZE)
    storage = storage_with(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET payload = ? WHERE idx = 11", (entries[0].payload,))
    with pytest.raises(SegmentCorruptError, match="entry 11"):
        run_steps(compact(storage, configuration_of))


def test_corrupt_cached_hash_is_recomputed(tmp_path: Path) -> None:
    entries = make_entries(2 * SIZE)
    storage = storage_with(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET hash = x'00' WHERE idx IN (7, 11)")
    run_steps(compact(storage, configuration_of))
    storage.segments.verify(0, entries[SIZE - 1].head, {})


def test_corrupt_command_is_detected_in_segment(tmp_path: Path) -> None:
    entries = make_entries(2 * SIZE)
    storage = storage_with(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 7")
    run_steps(compact(storage, configuration_of))
    with pytest.raises(SegmentCorruptError, match="entry 7"):
        storage.segments.verify(0, entries[SIZE - 1].head, {})


def test_segments_cannot_be_truncated(tmp_path: Path) -> None:
    storage = storage_with(tmp_path, make_entries(2 * SIZE))
    run_steps(compact(storage, configuration_of))
    with pytest.raises(ValueError, match="segment"):
        storage.write(None, SIZE, ())


def test_rollback_restores_base_and_rows(tmp_path: Path) -> None:
    entries = make_entries(2 * SIZE)
    storage = storage_with(tmp_path, entries)
    run_steps(compact(storage, configuration_of))
    storage.rollback()
    assert storage.base == LOG_START
    assert read_log(storage, len(entries)) == entries


@pytest.mark.parametrize("part", ["index", "data"])
def test_corruption_of_any_segment_byte_is_detected(tmp_path: Path, part: str) -> None:
    entries = make_entries(2 * SIZE)
    storage = storage_with(tmp_path, entries)
    run_steps(compact(storage, configuration_of))
    head = entries[SIZE - 1].head
    storage.segments.verify(0, head, {})
    file = tmp_path / "segments" / f"000000.{part}"
    original = file.read_bytes()
    for offset in range(len(original)):
        file.write_bytes(original[:offset] + bytes([original[offset] ^ 0x10]) + original[offset + 1 :])
        with pytest.raises(SegmentCorruptError):
            storage.segments.verify(0, head, {})
    for length in (0, 5, len(original) // 2, len(original) - 1):
        file.write_bytes(original[:length])
        with pytest.raises(SegmentCorruptError):
            storage.segments.verify(0, head, {})
    file.unlink()
    with pytest.raises(SegmentCorruptError, match="is missing"):
        storage.entry(3)


def test_corrupt_index_is_detected_on_read(tmp_path: Path) -> None:
    entries = make_entries(2 * 150)
    storage = storage_with(tmp_path, entries, 150)
    run_steps(compact(storage, configuration_of))
    file = tmp_path / "segments" / "000000.index"
    content = bytearray(file.read_bytes())
    content[49 + 49 * 70] ^= 1
    file.write_bytes(content)
    assert storage.entry(64) == entries[63]
    with pytest.raises(SegmentCorruptError):
        storage.entries(65, 130, 1 << 20)
    with pytest.raises(SegmentCorruptError):
        storage.head_at(75)


class TestErasing:
    """Payloads are opaque in these tests, which check only which bytes remain."""

    def test_erasure_is_visible_immediately_and_later_removed_from_file(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE + 4, prefix=b"secret")
        storage = storage_with(tmp_path, entries)
        run_steps(compact(storage, configuration_of))
        for index in (3, 5, SIZE + 2):
            storage.erase(index, b"erased %d" % index)
        storage.commit()
        for reopen in (False, True):
            storage = crash_and_reopen(storage) if reopen else storage
            for index in (3, 5, SIZE + 2):
                entry = storage.entry(index)
                assert entry == replace(entries[index - 1], payload=b"erased %d" % index)
        run_steps(purge(storage))
        storage.commit()
        assert storage.segments.next_to_rewrite() is None
        payloads = (tmp_path / "segments" / "000000.data").read_bytes()
        assert b"secret 3" not in payloads
        assert b"secret 4" in payloads
        assert crash_and_reopen(storage).entry(3) == replace(entries[2], payload=b"erased 3")

    def test_purge_completes_after_crash_at_any_step(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE, prefix=b"secret")

        class SimulatedCrashError(Exception):
            pass

        def inject_crash(files: Any, after: int) -> None:
            for name in ("zero", "commit"):
                original = getattr(files, name)

                def step(*arguments: Any, original: Any = original) -> None:
                    nonlocal after
                    if after == 0:
                        raise SimulatedCrashError
                    after -= 1
                    original(*arguments)

                setattr(files, name, step)

        for crash_at in range(3):
            folder = tmp_path / str(crash_at)
            folder.mkdir()
            storage = storage_with(folder, entries)
            run_steps(compact(storage, configuration_of))
            storage.erase(4, b"erased")
            storage.commit()
            inject_crash(storage.segments._files, crash_at)
            try:
                run_steps(purge(storage))
            except SimulatedCrashError:
                assert crash_at < 2
            storage = crash_and_reopen(storage)
            assert storage.entry(4) == replace(entries[3], payload=b"erased")
            run_steps(purge(storage))
            storage.commit()
            storage = crash_and_reopen(storage)
            assert storage.segments.next_to_rewrite() is None
            assert read_log(storage, 2 * SIZE)[4:] == entries[4:]
            assert b"secret 4" not in (folder / "segments" / "000000.data").read_bytes()

    def test_erasure_during_compaction_is_preserved(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE)
        (tmp_path / "whole").mkdir()
        steps = run_steps(compact(storage_with(tmp_path / "whole", entries), configuration_of))
        for at in range(steps):
            folder = tmp_path / str(at)
            folder.mkdir()
            storage = storage_with(folder, entries)
            for number, job in enumerate(compact(storage, configuration_of)):
                if number == at:
                    storage.erase(4, b"erased")
                if job is not None:
                    job()
            run_steps(purge(storage))
            storage.commit()
            assert crash_and_reopen(storage).entry(4) == replace(entries[3], payload=b"erased")

    def test_erased_data_leaves_database_and_wal(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE, prefix=b"secret")
        storage = storage_with(tmp_path, entries)
        run_steps(compact(storage, configuration_of))
        for index in range(1, 2 * SIZE + 1):
            storage.erase(index, b"")
        assert storage.purge_wal()
        run_steps(purge(storage))
        assert storage.purge_wal()
        for path in tmp_path.rglob("*"):
            assert not path.is_file() or b"secret" not in path.read_bytes(), path


class TestInstalling:
    def test_installed_segments_replace_conflicting_rows(self, tmp_path: Path) -> None:
        remote = make_entries(3 * SIZE)
        local = [*remote[: SIZE + 4], *make_entries(2 * SIZE, remote[SIZE + 3].head, SIZE + 5, b"other")]
        donor, storage = (
            storage_with(_make_dir(tmp_path / "a"), remote),
            storage_with(_make_dir(tmp_path / "b"), local),
        )
        for number in range(2):
            run_steps(compact(donor, configuration_of))
            segment = donor.segments.verify(number, remote[(number + 1) * SIZE - 1].head, {})
            storage.segments.write_index(segment)
            with storage.segments.payload_writer(number) as writer:
                writer.add(donor.segments.payloads(number, 0, SIZE, 1 << 20, {}))
                writer.commit()
            part = remote[number * SIZE : (number + 1) * SIZE]
            storage.stage_segment(segment, [(e.index, configuration_of(e)) for e in part if e.type == 2])
            storage.install(segment.last)
        storage.rollback()  # as a full disk would, after which the host repeats the installation
        at = position(remote[2 * SIZE - 1])
        assert storage.staged_history(at) == donor.load_raft_state(configuration_of).history[:4]
        storage.install(at)
        storage.commit()
        assert (storage.base, storage.last_index) == (at, at.index)
        storage = crash_and_reopen(storage)
        run_steps(delete_compacted_rows(storage))
        assert rows(storage) == []
        assert storage.hard_state().commit >= at.index
        assert read_log(storage, at.index) == remote[: at.index]
        assert storage.load_raft_state(configuration_of).last == at

    def test_compaction_yields_to_concurrently_installed_segment(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE)
        storage = storage_with(tmp_path, entries)
        for crash_at in range(1, 8):
            generator = compact(storage, configuration_of)
            for _ in range(crash_at):
                job = next(generator)
                if job is not None:
                    job()
            if storage.base.index == 0:
                run_steps(compact(storage, configuration_of))
            run_steps(generator)
            assert storage.base.index == SIZE
            storage.rollback()
            assert read_log(storage, 2 * SIZE) == entries

    def test_matching_suffix_is_kept(self, tmp_path: Path) -> None:
        entries = make_entries(2 * SIZE)
        storage = storage_with(tmp_path, entries)
        storage.write(HardState(term=9, commit=1), None, ())
        run_steps(compact(storage, configuration_of))
        assert storage.last_index == 2 * SIZE
        assert storage.hard_state().commit == SIZE
        assert storage.load_raft_state(configuration_of).last == position(entries[-1])


def test_clear_deletes_segments(tmp_path: Path) -> None:
    storage = storage_with(tmp_path, make_entries(2 * SIZE))
    run_steps(compact(storage, configuration_of))
    storage.clear()
    storage = crash_and_reopen(storage)
    assert (storage.base, storage.last_index) == (LOG_START, 0)
    assert list((tmp_path / "segments").iterdir()) == []


def _make_dir(folder: Path) -> Path:
    folder.mkdir()
    return folder


def test_make_entries_builds_valid_hash_chain() -> None:
    entries = make_entries(3)
    last = entries[2]
    assert last.head == entry_head(entries[1].head, 3, last.term, last.type, last.timestamp, last.payload)
