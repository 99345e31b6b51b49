"""The log in two tiers reads as one, whatever was moved, and wherever the machine died."""

import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.storage import compaction
from lms_desktop.node.storage import segment_format as layout
from lms_desktop.node.storage.compaction import compact, drop, due, purge
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import START, Entry, HardState, Position
from lms_desktop.trust.envelope import entry_head
from tests.node.storage.kit import SIZE, configuration_of, filled, killed, log, read, run


@pytest.fixture(autouse=True)
def _close_databases(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Tests leave as a kill does, but Python 3.13 warns of databases that nobody closed."""
    made: list[sqlite3.Connection] = []
    connect = sqlite3.connect

    def noted(*arguments: Any, **options: Any) -> sqlite3.Connection:
        made.append(connect(*arguments, **options))
        return made[-1]

    monkeypatch.setattr(sqlite3, "connect", noted)
    yield
    for db in made:
        db.close()


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    """Several to each segment."""
    monkeypatch.setattr(compaction, "READ_ROWS", 5)
    monkeypatch.setattr(layout, "PIECE_ENTRIES", 7)


def position(entry: Entry) -> Position:
    return Position(entry.index, entry.term, entry.head, entry.stamp)


def rows(storage: Storage) -> list[int]:
    return [index for (index,) in storage.db.execute("SELECT idx FROM raft_log ORDER BY idx")]


@pytest.mark.parametrize("size", [16, 64, 150])
def test_both_tiers_read_as_one_log(tmp_path: Path, size: int) -> None:
    entries = log(3 * size + 5)
    storage = filled(tmp_path, entries, size)
    history = storage.stored(configuration_of).history
    while due(storage, len(entries)):
        run(compact(storage, configuration_of))
        storage.commit()
    assert storage.base == position(entries[2 * size - 1])
    assert rows(storage) == list(range(2 * size + 1, 3 * size + 6))
    for again in (False, True):
        storage = killed(storage, size) if again else storage
        assert read(storage, len(entries)) == entries
        for entry in entries:
            assert storage.entry(entry.index) == entry
            assert storage.head_at(entry.index) == entry.head
        assert storage.entry(0) is None
        assert storage.entry(len(entries) + 1) is None
        assert storage.entries(size - 2, size + 4, 1 << 20) == entries[size - 3 : size + 3]
        stored = storage.stored(configuration_of)
        assert (stored.base, stored.last) == (storage.base, position(entries[-1]))
        assert stored.history == history


def test_a_whole_segment_of_applied_entries_stays_in_rows(tmp_path: Path) -> None:
    storage = filled(tmp_path, log(3 * SIZE))
    assert not due(storage, 2 * SIZE - 1)
    assert due(storage, 2 * SIZE)


def test_a_crash_after_any_step_leaves_everything_readable_and_is_gone_on_from(tmp_path: Path) -> None:
    entries = log(2 * SIZE + 3)
    (tmp_path / "whole").mkdir()
    steps = run(compact(filled(tmp_path / "whole", entries), configuration_of))
    assert steps == 8
    for committed in (False, True):
        for died in range(steps + 1):
            folder = tmp_path / f"{committed}{died}"
            folder.mkdir()
            storage = filled(folder, entries)
            making = compact(storage, configuration_of)
            for _ in range(died):
                job = next(making)
                if job is not None:
                    job()
                if committed:
                    storage.commit()
            making.close()
            storage = killed(storage)
            assert read(storage, len(entries)) == entries
            assert storage.stored(configuration_of).last == position(entries[-1])
            if due(storage, len(entries)):
                run(compact(storage, configuration_of))
            run(drop(storage))
            storage.commit()
            storage = killed(storage)
            assert storage.base.index == SIZE
            assert rows(storage)[0] == SIZE + 1
            assert read(storage, len(entries)) == entries
            storage.close()


def test_rows_that_break_the_chain_make_no_segment(tmp_path: Path) -> None:
    storage = filled(tmp_path, log(2 * SIZE))
    storage.db.execute("UPDATE raft_log SET stamp = stamp + 1 WHERE idx = 7")
    with pytest.raises(SegmentDamaged, match="entry 7"):
        run(compact(storage, configuration_of))
    assert storage.base == START


def test_a_configuration_that_rotted_in_its_row_makes_no_segment(tmp_path: Path) -> None:
    entries = log(2 * SIZE)
    storage = filled(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET payload = ? WHERE idx = 11", (entries[0].payload,))
    with pytest.raises(SegmentDamaged, match="entry 11"):
        run(compact(storage, configuration_of))


def test_a_hash_that_rotted_in_its_row_harms_nothing(tmp_path: Path) -> None:
    entries = log(2 * SIZE)
    storage = filled(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET hash = x'00' WHERE idx IN (7, 11)")
    run(compact(storage, configuration_of))
    storage.segments.check(0, entries[SIZE - 1].head, {})


def test_a_command_that_rotted_in_its_row_is_found_in_the_segment(tmp_path: Path) -> None:
    entries = log(2 * SIZE)
    storage = filled(tmp_path, entries)
    storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 7")
    run(compact(storage, configuration_of))
    with pytest.raises(SegmentDamaged, match="entry 7"):
        storage.segments.check(0, entries[SIZE - 1].head, {})


def test_segments_are_never_cut_back(tmp_path: Path) -> None:
    storage = filled(tmp_path, log(2 * SIZE))
    run(compact(storage, configuration_of))
    with pytest.raises(ValueError, match="segment"):
        storage.write(None, SIZE, ())


def test_a_full_disk_takes_the_base_back_with_the_rows(tmp_path: Path) -> None:
    entries = log(2 * SIZE)
    storage = filled(tmp_path, entries)
    run(compact(storage, configuration_of))
    storage.rollback()
    assert storage.base == START
    assert read(storage, len(entries)) == entries


@pytest.mark.parametrize("part", ["spine", "bodies"])
def test_every_damaged_byte_of_a_segment_is_found(tmp_path: Path, part: str) -> None:
    entries = log(2 * SIZE)
    storage = filled(tmp_path, entries)
    run(compact(storage, configuration_of))
    head = entries[SIZE - 1].head
    storage.segments.check(0, head, {})
    file = tmp_path / "segments" / f"000000.{part}"
    whole = file.read_bytes()
    for place in range(len(whole)):
        file.write_bytes(whole[:place] + bytes([whole[place] ^ 0x10]) + whole[place + 1 :])
        with pytest.raises(SegmentDamaged):
            storage.segments.check(0, head, {})
    for length in (0, 5, len(whole) // 2, len(whole) - 1):
        file.write_bytes(whole[:length])
        with pytest.raises(SegmentDamaged):
            storage.segments.check(0, head, {})
    file.unlink()
    with pytest.raises(SegmentDamaged, match="is lost"):
        storage.entry(3)


def test_a_false_spine_is_found_when_it_is_read(tmp_path: Path) -> None:
    entries = log(2 * 150)
    storage = filled(tmp_path, entries, 150)
    run(compact(storage, configuration_of))
    file = tmp_path / "segments" / "000000.spine"
    content = bytearray(file.read_bytes())
    content[49 + 49 * 70] ^= 1
    file.write_bytes(content)
    assert storage.entry(64) == entries[63]
    with pytest.raises(SegmentDamaged):
        storage.entries(65, 130, 1 << 20)
    with pytest.raises(SegmentDamaged):
        storage.head_at(75)


class TestErasing:
    """Erased payloads, here, are those of opaque entries: what counts is which bytes are left."""

    def test_what_is_erased_reads_so_at_once_and_is_gone_from_the_file_afterwards(
        self, tmp_path: Path
    ) -> None:
        entries = log(2 * SIZE + 4, mark=b"secret")
        storage = filled(tmp_path, entries)
        run(compact(storage, configuration_of))
        for index in (3, 5, SIZE + 2):
            storage.erase(index, b"erased %d" % index)
        storage.commit()
        for again in (False, True):
            storage = killed(storage) if again else storage
            for index in (3, 5, SIZE + 2):
                found = storage.entry(index)
                assert found == replace(entries[index - 1], payload=b"erased %d" % index)
        run(purge(storage))
        storage.commit()
        assert storage.segments.to_rewrite() is None
        bodies = (tmp_path / "segments" / "000000.bodies").read_bytes()
        assert b"secret 3" not in bodies
        assert b"secret 4" in bodies
        assert killed(storage).entry(3) == replace(entries[2], payload=b"erased 3")

    def test_an_erasure_reaches_its_end_after_a_crash_at_any_step(self, tmp_path: Path) -> None:
        entries = log(2 * SIZE, mark=b"secret")

        class Dies(Exception):
            pass

        def dying(files: Any, after: int) -> None:
            for name in ("zero", "keep"):
                whole = getattr(files, name)

                def step(*arguments: Any, whole: Any = whole) -> None:
                    nonlocal after
                    if after == 0:
                        raise Dies
                    after -= 1
                    whole(*arguments)

                setattr(files, name, step)

        for died in range(3):
            folder = tmp_path / str(died)
            folder.mkdir()
            storage = filled(folder, entries)
            run(compact(storage, configuration_of))
            storage.erase(4, b"erased")
            storage.commit()
            dying(storage.segments._files, died)
            try:
                run(purge(storage))
            except Dies:
                assert died < 2
            storage = killed(storage)
            assert storage.entry(4) == replace(entries[3], payload=b"erased")
            run(purge(storage))
            storage.commit()
            storage = killed(storage)
            assert storage.segments.to_rewrite() is None
            assert read(storage, 2 * SIZE)[4:] == entries[4:]
            assert b"secret 4" not in (folder / "segments" / "000000.bodies").read_bytes()

    def test_what_is_erased_while_its_segment_is_made_stays_erased(self, tmp_path: Path) -> None:
        entries = log(2 * SIZE)
        (tmp_path / "whole").mkdir()
        steps = run(compact(filled(tmp_path / "whole", entries), configuration_of))
        for at in range(steps):
            folder = tmp_path / str(at)
            folder.mkdir()
            storage = filled(folder, entries)
            for number, job in enumerate(compact(storage, configuration_of)):
                if number == at:
                    storage.erase(4, b"erased")
                if job is not None:
                    job()
            run(purge(storage))
            storage.commit()
            assert killed(storage).entry(4) == replace(entries[3], payload=b"erased")

    def test_nothing_of_it_is_left_in_the_database_or_its_write_ahead_log(self, tmp_path: Path) -> None:
        entries = log(2 * SIZE, mark=b"secret")
        storage = filled(tmp_path, entries)
        run(compact(storage, configuration_of))
        for index in range(1, 2 * SIZE + 1):
            storage.erase(index, b"")
        assert storage.forget_erased()
        run(purge(storage))
        assert storage.forget_erased()
        for path in tmp_path.rglob("*"):
            assert not path.is_file() or b"secret" not in path.read_bytes(), path


class TestInstalling:
    def test_fetched_segments_take_the_place_of_what_contradicts_them(self, tmp_path: Path) -> None:
        theirs = log(3 * SIZE)
        ours = [*theirs[: SIZE + 4], *log(2 * SIZE, theirs[SIZE + 3].head, SIZE + 5, b"other")]
        donor, storage = filled(_made(tmp_path / "a"), theirs), filled(_made(tmp_path / "b"), ours)
        for number in range(2):
            run(compact(donor, configuration_of))
            sealed = donor.segments.check(number, theirs[(number + 1) * SIZE - 1].head, {})
            storage.segments.write_spine(sealed)
            with storage.segments.drafted(number) as draft:
                draft.add(donor.segments.payloads(number, 0, SIZE, 1 << 20, {}))
                draft.keep()
            part = theirs[number * SIZE : (number + 1) * SIZE]
            storage.stage(sealed, [(e.index, configuration_of(e)) for e in part if e.type == 2])
        at = position(theirs[2 * SIZE - 1])
        assert storage.staged_history(at) == donor.stored(configuration_of).history[:4]
        storage.install(at)
        storage.commit()
        assert (storage.base, storage.last_index) == (at, at.index)
        storage = killed(storage)
        run(drop(storage))
        assert rows(storage) == []
        assert storage.hard_state().commit >= at.index
        assert read(storage, at.index) == theirs[: at.index]
        assert storage.stored(configuration_of).last == at

    def test_a_segment_under_way_gives_way_to_fetched_ones(self, tmp_path: Path) -> None:
        entries = log(2 * SIZE)
        storage = filled(tmp_path, entries)
        for died in range(1, 8):
            making = compact(storage, configuration_of)
            for _ in range(died):
                job = next(making)
                if job is not None:
                    job()
            if storage.base.index == 0:
                run(compact(storage, configuration_of))
            run(making)
            assert storage.base.index == SIZE
            storage.rollback()
            assert read(storage, 2 * SIZE) == entries

    def test_an_agreeing_suffix_stays(self, tmp_path: Path) -> None:
        entries = log(2 * SIZE)
        storage = filled(tmp_path, entries)
        storage.write(HardState(term=9, commit=1), None, ())
        run(compact(storage, configuration_of))
        assert storage.last_index == 2 * SIZE
        assert storage.hard_state().commit == SIZE
        assert storage.stored(configuration_of).last == position(entries[-1])


def test_a_log_that_was_emptied_has_no_segments(tmp_path: Path) -> None:
    storage = filled(tmp_path, log(2 * SIZE))
    run(compact(storage, configuration_of))
    storage.empty()
    storage = killed(storage)
    assert (storage.base, storage.last_index) == (START, 0)
    assert list((tmp_path / "segments").iterdir()) == []


def _made(folder: Path) -> Path:
    folder.mkdir()
    return folder


def test_the_kit_makes_a_chain() -> None:
    entries = log(3)
    last = entries[2]
    assert last.head == entry_head(entries[1].head, 3, last.term, last.type, last.stamp, last.payload)
