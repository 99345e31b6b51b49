"""The log and hard state in SQLite: together or not at all, found again, and never silently damaged."""

import sqlite3
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.errors import DiskFull, NewerDatabase, NodeError
from lms_desktop.node.ledger.audit import first_altered
from lms_desktop.node.storage import database
from lms_desktop.node.storage.compaction import compact, due
from lms_desktop.node.storage.storage import FILE, Storage
from lms_desktop.protocol.consensus import (
    Configuration,
    Entry,
    HardState,
    MatchIndex,
    VoterMatch,
    decode_configuration,
)
from lms_desktop.trust.envelope import entry_head
from tests.node.storage.kit import run

LIFE = b"i" * 16
MATCHES = (VoterMatch(2, MatchIndex(3, 2)), VoterMatch(5, MatchIndex(3, 1)))
STATE = HardState(term=3, vote=2, commit=1, match=MatchIndex(3, 2), matches=MATCHES)


@pytest.fixture(autouse=True)
def _close_databases(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Tests leave as a kill does, but Python 3.13 warns of databases that nobody closed."""
    opened: list[sqlite3.Connection] = []
    connect = sqlite3.connect

    def noted(*arguments: Any, **options: Any) -> sqlite3.Connection:
        opened.append(connect(*arguments, **options))
        return opened[-1]

    monkeypatch.setattr(sqlite3, "connect", noted)
    yield
    for db in opened:
        db.close()


def entry(index: int, term: int = 1, size: int = 10) -> Entry:
    return Entry(index, term, 1, 1000 + index, bytes([index % 256]) * size, index.to_bytes(32, "big"))


def reopened(storage: Storage) -> Storage:
    """As after a kill: without closing, so that only what was committed is there."""
    storage.db.close()
    return Storage.open(storage.path.parent)


def test_term_vote_and_log_are_found_again(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    assert storage.incarnation is None
    assert storage.hard_state() == HardState()
    storage.adopt(LIFE)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.commit()
    again = reopened(storage)
    assert again.incarnation == LIFE
    assert again.hard_state() == STATE
    assert again.last_index == 2
    assert again.entries(1, 3, 1 << 20) == [entry(1), entry(2)]
    assert again.head_at(2) == entry(2).head


def test_what_was_not_committed_is_gone_as_a_whole(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.commit()
    storage.write(HardState(term=9, vote=1, commit=1), None, [entry(2)])
    storage.db.execute("CREATE TABLE rows (n INTEGER)")
    again = reopened(storage)
    assert again.hard_state() == STATE
    assert again.last_index == 1
    with pytest.raises(sqlite3.OperationalError):
        again.db.execute("SELECT * FROM rows")


def test_a_conflicting_suffix_is_replaced(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(None, None, [entry(index) for index in range(1, 6)])
    storage.commit()
    storage.write(None, 3, [entry(3, term=2)])
    assert storage.last_index == 3
    assert storage.entries(1, 9, 1 << 20) == [entry(1), entry(2), entry(3, term=2)]
    storage.commit()
    assert reopened(storage).entries(1, 9, 1 << 20) == [entry(1), entry(2), entry(3, term=2)]


def test_entries_are_cut_by_size_but_never_to_nothing(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(None, None, [entry(index, size=100) for index in range(1, 11)])
    assert len(storage.entries(1, 11, 250)) == 3
    assert len(storage.entries(1, 11, 1)) == 1
    storage.commit()
    assert len(reopened(storage).entries(1, 11, 250)) == 3


def test_configurations_are_found_among_commands(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    genesis = replace(entry(1), type=3)
    change = replace(entry(5), type=2)
    storage.write(None, None, [genesis, entry(2), entry(3), entry(4), change, entry(6)])
    assert storage.of_types(2, 3) == [genesis, change]
    assert storage.entry(7) is None
    assert storage.entry(5) == change


def test_another_life_starts_without_votes_or_acknowledgements(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.adopt(LIFE)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.adopt(b"j" * 16)
    again = reopened(storage)
    assert again.incarnation == b"j" * 16
    assert again.hard_state() == HardState(term=3, commit=1)
    assert again.last_index == 2


def test_a_full_disk_takes_nothing_back_and_loses_nothing(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.commit()
    (pages,) = storage.db.execute("PRAGMA page_count").fetchone()
    storage.db.execute("COMMIT")
    storage.db.execute(f"PRAGMA max_page_count={pages + 2}")
    storage.db.execute("BEGIN IMMEDIATE")
    with pytest.raises(DiskFull) as failure:
        storage.write(None, None, [entry(index, size=3000) for index in range(2, 1000)])
    assert str(tmp_path) in str(failure.value)
    assert storage.last_index == 1
    storage.db.execute("COMMIT")
    storage.db.execute("PRAGMA max_page_count=1000000")
    storage.db.execute("BEGIN IMMEDIATE")
    storage.write(None, None, [entry(2)])
    storage.commit()
    assert reopened(storage).entries(1, 3, 1 << 20) == [entry(1), entry(2)]


@pytest.mark.parametrize("damage", ["header", "version", "page", "text"])
def test_a_damaged_database_is_set_aside_not_deleted(tmp_path: Path, damage: str) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [entry(index, size=500) for index in range(1, 100)])
    storage.commit()
    storage.close()
    path = tmp_path / FILE
    content = bytearray(path.read_bytes())
    if damage == "header":
        content[:16] = bytes(16)
    elif damage == "version":  # SQLite opens it for reading, and says so at the first write alone
        content[18] = 255
    elif damage == "page":
        content[4096 * 3 : 4096 * 3 + 2000] = b"\xff" * 2000
    else:
        content = bytearray(b"this is no database" * 500)
    path.write_bytes(content)
    again = Storage.open(tmp_path)
    assert again.set_aside is not None
    assert again.set_aside.read_bytes() == bytes(content)
    assert again.hard_state() == HardState()
    assert again.incarnation is None
    again.close()


def chained(count: int) -> list[Entry]:
    """Entries that a head chain runs through."""
    head, entries = bytes(32), []
    for index in range(1, count + 1):
        payload = bytes([index % 256]) * 60
        head = entry_head(head, index, 1 + index // 10, 1, 1000 + index, payload)
        entries.append(Entry(index, 1 + index // 10, 1, 1000 + index, payload, head))
    return entries


def test_whatever_byte_of_the_database_flips_nothing_false_is_believed(tmp_path: Path) -> None:
    """Set aside, refused in words, seen by the head chain, or harmless: never another vote or entry."""
    entries = chained(60)
    storage = Storage.open(tmp_path, 16)
    storage.adopt(LIFE)
    storage.write(STATE, None, entries)
    while due(storage, 60):
        run(compact(storage, lambda entry: Configuration((), ())))
    storage.close()
    path = tmp_path / FILE
    whole = path.read_bytes()
    used = [place for place in range(len(whole)) if whole[place]]
    found: Counter[str] = Counter()
    for place in [*range(100), *used[::37]]:
        content = bytearray(whole)
        content[place] ^= 0x04
        path.write_bytes(content)
        try:
            again = Storage.open(tmp_path, 16)
        except NewerDatabase:
            found["refused"] += 1
            continue
        if again.set_aside is not None:
            found["set aside"] += 1
            again.set_aside.unlink()
        elif again.incarnation != LIFE:
            found["another life"] += 1
        elif again.last_index != 60 or first_altered(again, 1, 60) is not None:
            found["seen by the chain"] += 1
        else:
            assert again.entries(1, 61, 1 << 20) == entries, place
            assert again.hard_state() == replace(STATE, commit=32), place
            assert again.base.head == entries[again.base.index - 1].head
            found["harmless"] += 1
        again.db.close()
        for part in tmp_path.glob(FILE + "*"):
            part.unlink()
    assert found["set aside"] > 10
    assert found["seen by the chain"] > 10


@pytest.mark.parametrize("where", ["head", "first frame", "middle", "truncated"])
def test_a_write_ahead_log_that_lost_durable_transactions_is_found(tmp_path: Path, where: str) -> None:
    """SQLite alone would go on from before the damage, as if later votes and entries had never been."""
    wal = _killed_with_wal(tmp_path)
    content = bytearray(wal.read_bytes())
    if where == "truncated":  # nothing remains to tell; the voters remember
        wal.write_bytes(content[: len(content) // 2])
        assert Storage.open(tmp_path).last_index < 40
        return
    place = {"head": 17, "first frame": 32 + 10, "middle": len(content) // 2}[where]
    content[place] ^= 1
    wal.write_bytes(content)
    again = Storage.open(tmp_path)
    assert again.set_aside is not None
    assert again.last_index == 0


def test_a_torn_last_transaction_is_no_damage(tmp_path: Path) -> None:
    """The power failed while it was written: nobody was promised anything of it."""
    wal = _killed_with_wal(tmp_path)
    content = wal.read_bytes()
    for torn in (content[:-100], content[:-4120], content[:-200] + bytes(200)):
        wal.write_bytes(torn)
        again = Storage.open(tmp_path)
        assert again.set_aside is None
        assert again.last_index == 39
        again.close()
        _killed_with_wal(tmp_path)


def _killed_with_wal(folder: Path) -> Path:
    """Forty transactions that lie in the write-ahead log alone; returns it."""
    for part in folder.glob(FILE + "*"):
        part.unlink()
    storage = Storage.open(folder)
    storage.adopt(LIFE)
    for index in range(1, 41):
        storage.write(HardState(term=index, vote=1), None, [entry(index)])
        storage.commit()
    wal = folder / (FILE + "-wal")
    kept = wal.read_bytes(), (folder / FILE).read_bytes()
    storage.db.close()
    wal.write_bytes(kept[0])
    (folder / FILE).write_bytes(kept[1])
    return wal


def test_an_altered_configuration_ends_this_start_and_is_set_aside_at_the_next(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [replace(entry(1), type=2, payload=b"no configuration")])
    storage.commit()
    with pytest.raises(NodeError, match="Entry 1"):
        storage.stored(lambda entry: decode_configuration(entry.payload)[0])
    assert reopened(storage).set_aside is not None


@pytest.mark.parametrize(
    ("old", "new"), [(b"raft_erasures", b"raf\xc9_erasures"), (b"raft_meta", b"raft_mets")]
)
def test_a_schema_that_is_no_text_any_more_is_damage(tmp_path: Path, old: bytes, new: bytes) -> None:
    Storage.open(tmp_path).close()
    path = tmp_path / FILE
    path.write_bytes(path.read_bytes().replace(old, new))
    assert Storage.open(tmp_path).set_aside is not None


def test_a_length_that_a_disk_altered_is_damage_too(tmp_path: Path) -> None:
    """SQLite does not call it corrupt, but too big; nothing that a node writes is."""
    storage = Storage.open(tmp_path)
    with pytest.raises(sqlite3.DataError) as raised:
        storage.db.execute("SELECT zeroblob(1 << 31)")
    assert database.is_damage(raised.value)
    storage.close()


def test_damage_that_was_found_while_it_was_open_sets_it_aside_at_the_next_start(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.close()
    database.distrust(tmp_path / FILE)
    again = Storage.open(tmp_path)
    assert again.set_aside is not None
    assert again.last_index == 0
    assert reopened(again).set_aside is None


def test_a_newer_database_is_refused_untouched(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.db.execute("UPDATE raft_meta SET format = 99")
    storage.close()
    before = (tmp_path / FILE).read_bytes()
    with pytest.raises(NewerDatabase, match="99"):
        Storage.open(tmp_path)
    assert (tmp_path / FILE).read_bytes() == before


def test_a_hard_state_that_is_only_news_travels_with_the_next_commit(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.commit()
    news = replace(STATE, commit=2)
    storage.note(news)
    assert storage.hard_state() == news
    storage = reopened(storage)
    assert storage.hard_state() == STATE
    storage.note(news)
    storage.commit()
    assert reopened(storage).hard_state() == news


def test_a_later_write_overtakes_a_noted_hard_state(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.note(STATE)
    later = replace(STATE, term=9)
    storage.write(later, None, ())
    storage.commit()
    assert reopened(storage).hard_state() == later


@pytest.mark.parametrize("count", [0, 1, 63, 64, 65, 255])
def test_any_number_of_rows_is_inserted_whole_and_in_order(count: int) -> None:
    db = sqlite3.connect(":memory:")
    db.execute("CREATE TABLE notes (number INTEGER, body BLOB)")
    rows = [(number, bytes([number]) if number % 2 else None) for number in range(count)]
    database.insert_all(db, "notes", rows)
    assert db.execute("SELECT * FROM notes ORDER BY rowid").fetchall() == rows
