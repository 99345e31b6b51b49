"""The Raft log and hard state in SQLite: atomicity, durability and corruption detection."""

import sqlite3
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.errors import DataVersionError, DiskFullError, NodeError
from lms_desktop.node.ledger.integrity import first_corrupt_index
from lms_desktop.node.storage import database
from lms_desktop.node.storage.compaction import compact, is_compaction_due
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.protocol.consensus import (
    Configuration,
    Entry,
    HardState,
    MatchIndex,
    VoterMatch,
    decode_configuration,
)
from lms_desktop.trust.envelope import entry_head
from tests.node.storage.helpers import run_steps

INCARNATION = b"i" * 16
MATCHES = (VoterMatch(2, MatchIndex(3, 2)), VoterMatch(5, MatchIndex(3, 1)))
STATE = HardState(term=3, vote=2, commit=1, match=MatchIndex(3, 2), matches=MATCHES)


@pytest.fixture(autouse=True)
def _close_databases(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Close connections that simulated crashes leave open, because Python 3.13 warns about them."""
    opened: list[sqlite3.Connection] = []
    connect = sqlite3.connect

    def tracking_connect(*arguments: Any, **options: Any) -> sqlite3.Connection:
        opened.append(connect(*arguments, **options))
        return opened[-1]

    monkeypatch.setattr(sqlite3, "connect", tracking_connect)
    yield
    for db in opened:
        db.close()


def entry(index: int, term: int = 1, size: int = 10) -> Entry:
    return Entry(index, term, 1, 1000 + index, bytes([index % 256]) * size, index.to_bytes(32, "big"))


def crash_and_reopen(storage: LogStorage) -> LogStorage:
    """Reopen without a clean shutdown, so that only committed data survives."""
    storage.db.close()
    return LogStorage.open(storage.path.parent)


def test_hard_state_and_log_survive_crash(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    assert storage.incarnation is None
    assert storage.hard_state() == HardState()
    storage.set_incarnation(INCARNATION)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.commit()
    recovered = crash_and_reopen(storage)
    assert recovered.incarnation == INCARNATION
    assert recovered.hard_state() == STATE
    assert recovered.last_index == 2
    assert recovered.entries(1, 3, 1 << 20) == [entry(1), entry(2)]
    assert recovered.head_at(2) == entry(2).head


def test_uncommitted_transaction_is_rolled_back(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.commit()
    storage.write(HardState(term=9, vote=1, commit=1), None, [entry(2)])
    storage.db.execute("CREATE TABLE rows (n INTEGER)")
    recovered = crash_and_reopen(storage)
    assert recovered.hard_state() == STATE
    assert recovered.last_index == 1
    with pytest.raises(sqlite3.OperationalError):
        recovered.db.execute("SELECT * FROM rows")


def test_conflicting_suffix_is_replaced(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(None, None, [entry(index) for index in range(1, 6)])
    storage.commit()
    storage.write(None, 3, [entry(3, term=2)])
    assert storage.last_index == 3
    assert storage.entries(1, 9, 1 << 20) == [entry(1), entry(2), entry(3, term=2)]
    storage.commit()
    assert crash_and_reopen(storage).entries(1, 9, 1 << 20) == [entry(1), entry(2), entry(3, term=2)]


def test_size_limited_read_returns_at_least_one_entry(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(None, None, [entry(index, size=100) for index in range(1, 11)])
    assert len(storage.entries(1, 11, 250)) == 3
    assert len(storage.entries(1, 11, 1)) == 1
    storage.commit()
    assert len(crash_and_reopen(storage).entries(1, 11, 250)) == 3


def test_entries_can_be_selected_by_type(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    genesis = replace(entry(1), type=3)
    change = replace(entry(5), type=2)
    storage.write(None, None, [genesis, entry(2), entry(3), entry(4), change, entry(6)])
    assert storage.entries_of_types(2, 3) == [genesis, change]
    assert storage.entry(7) is None
    assert storage.entry(5) == change


def test_new_incarnation_clears_vote_and_match_indexes(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.set_incarnation(INCARNATION)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.set_incarnation(b"j" * 16)
    recovered = crash_and_reopen(storage)
    assert recovered.incarnation == b"j" * 16
    assert recovered.hard_state() == HardState(term=3, commit=1)
    assert recovered.last_index == 2


def test_full_disk_preserves_committed_entries(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.commit()
    (pages,) = storage.db.execute("PRAGMA page_count").fetchone()
    storage.db.execute("COMMIT")
    storage.db.execute(f"PRAGMA max_page_count={pages + 2}")
    storage.db.execute("BEGIN IMMEDIATE")
    with pytest.raises(DiskFullError) as failure:
        storage.write(None, None, [entry(index, size=3000) for index in range(2, 1000)])
    assert str(tmp_path) in str(failure.value)
    assert storage.last_index == 1
    storage.db.execute("COMMIT")
    storage.db.execute("PRAGMA max_page_count=1000000")
    storage.db.execute("BEGIN IMMEDIATE")
    storage.write(None, None, [entry(2)])
    storage.commit()
    assert crash_and_reopen(storage).entries(1, 3, 1 << 20) == [entry(1), entry(2)]


@pytest.mark.parametrize("damage", ["header", "version", "page", "text"])
def test_corrupt_database_is_quarantined(tmp_path: Path, damage: str) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [entry(index, size=500) for index in range(1, 100)])
    storage.commit()
    storage.close()
    path = tmp_path / LEDGER_FILE
    content = bytearray(path.read_bytes())
    if damage == "header":
        content[:16] = bytes(16)
    elif damage == "version":  # SQLite opens it read-only and fails only on the first write
        content[18] = 255
    elif damage == "page":
        content[4096 * 3 : 4096 * 3 + 2000] = b"\xff" * 2000
    else:
        content = bytearray(b"this is no database" * 500)
    path.write_bytes(content)
    recovered = LogStorage.open(tmp_path)
    assert recovered.quarantined_path is not None
    assert recovered.quarantined_path.read_bytes() == bytes(content)
    assert recovered.hard_state() == HardState()
    assert recovered.incarnation is None
    recovered.close()


def chained_entries(count: int) -> list[Entry]:
    """Return entries with a valid hash chain."""
    head, entries = bytes(32), []
    for index in range(1, count + 1):
        payload = bytes([index % 256]) * 60
        head = entry_head(head, index, 1 + index // 10, 1, 1000 + index, payload)
        entries.append(Entry(index, 1 + index // 10, 1, 1000 + index, payload, head))
    return entries


def test_bit_flips_are_detected_or_harmless(tmp_path: Path) -> None:
    """No flipped bit may silently change a vote or an entry."""
    entries = chained_entries(60)
    storage = LogStorage.open(tmp_path, 16)
    storage.set_incarnation(INCARNATION)
    storage.write(STATE, None, entries)
    while is_compaction_due(storage, 60):
        run_steps(compact(storage, lambda entry: Configuration((), ())))
    storage.close()
    path = tmp_path / LEDGER_FILE
    original = path.read_bytes()
    used = [offset for offset in range(len(original)) if original[offset]]
    outcomes: Counter[str] = Counter()
    for offset in [*range(100), *used[::37]]:
        content = bytearray(original)
        content[offset] ^= 0x04
        path.write_bytes(content)
        try:
            recovered = LogStorage.open(tmp_path, 16)
        except DataVersionError:
            outcomes["rejected"] += 1
            continue
        if recovered.quarantined_path is not None:
            outcomes["quarantined"] += 1
            recovered.quarantined_path.unlink()
        elif recovered.incarnation != INCARNATION:
            outcomes["new incarnation"] += 1
        elif recovered.last_index != 60 or first_corrupt_index(recovered, 1, 60) is not None:
            outcomes["chain mismatch"] += 1
        else:
            assert recovered.entries(1, 61, 1 << 20) == entries, offset
            assert recovered.hard_state() == replace(STATE, commit=32), offset
            assert recovered.base.head == entries[recovered.base.index - 1].head
            outcomes["harmless"] += 1
        recovered.db.close()
        for part in tmp_path.glob(LEDGER_FILE + "*"):
            part.unlink()
    assert outcomes["quarantined"] > 10
    assert outcomes["chain mismatch"] > 10


@pytest.mark.parametrize("where", ["head", "first frame", "middle", "truncated"])
def test_wal_corruption_that_loses_commits_is_detected(tmp_path: Path, where: str) -> None:
    """SQLite alone would silently drop every vote and entry after the damage."""
    wal = _killed_with_wal(tmp_path)
    content = bytearray(wal.read_bytes())
    if where == "truncated":  # undetectable locally; the other voters catch it
        wal.write_bytes(content[: len(content) // 2])
        assert LogStorage.open(tmp_path).last_index < 40
        return
    offset = {"head": 17, "first frame": 32 + 10, "middle": len(content) // 2}[where]
    content[offset] ^= 1
    wal.write_bytes(content)
    recovered = LogStorage.open(tmp_path)
    assert recovered.quarantined_path is not None
    assert recovered.last_index == 0


def test_torn_last_transaction_is_not_corruption(tmp_path: Path) -> None:
    """A write interrupted by power loss was never acknowledged."""
    wal = _killed_with_wal(tmp_path)
    content = wal.read_bytes()
    for torn in (content[:-100], content[:-4120], content[:-200] + bytes(200)):
        wal.write_bytes(torn)
        recovered = LogStorage.open(tmp_path)
        assert recovered.quarantined_path is None
        assert recovered.last_index == 39
        recovered.close()
        _killed_with_wal(tmp_path)


def _killed_with_wal(folder: Path) -> Path:
    """Leave 40 transactions that exist only in the WAL, and return its path."""
    for part in folder.glob(LEDGER_FILE + "*"):
        part.unlink()
    storage = LogStorage.open(folder)
    storage.set_incarnation(INCARNATION)
    for index in range(1, 41):
        storage.write(HardState(term=index, vote=1), None, [entry(index)])
        storage.commit()
    wal = folder / (LEDGER_FILE + "-wal")
    snapshot = wal.read_bytes(), (folder / LEDGER_FILE).read_bytes()
    storage.db.close()
    wal.write_bytes(snapshot[0])
    (folder / LEDGER_FILE).write_bytes(snapshot[1])
    return wal


def test_corrupt_configuration_fails_boot_and_is_then_quarantined(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [replace(entry(1), type=2, payload=b"no configuration")])
    storage.commit()
    with pytest.raises(NodeError, match="Log entry 1"):
        storage.load_raft_state(lambda entry: decode_configuration(entry.payload)[0])
    assert crash_and_reopen(storage).quarantined_path is not None


@pytest.mark.parametrize(
    ("old", "new"), [(b"raft_erasures", b"raf\xc9_erasures"), (b"raft_meta", b"raft_mets")]
)
def test_corrupt_schema_is_quarantined(tmp_path: Path, old: bytes, new: bytes) -> None:
    LogStorage.open(tmp_path).close()
    path = tmp_path / LEDGER_FILE
    path.write_bytes(path.read_bytes().replace(old, new))
    assert LogStorage.open(tmp_path).quarantined_path is not None


def test_oversized_value_error_counts_as_corruption(tmp_path: Path) -> None:
    """SQLite reports a corrupt length as "too big", which no legitimate write is."""
    storage = LogStorage.open(tmp_path)
    with pytest.raises(sqlite3.DataError) as raised:
        storage.db.execute("SELECT zeroblob(1 << 31)")
    assert database.is_corruption(raised.value)
    storage.close()


def test_corruption_found_at_runtime_is_quarantined_on_next_boot(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [entry(1)])
    storage.close()
    database.mark_corrupt(tmp_path / LEDGER_FILE)
    recovered = LogStorage.open(tmp_path)
    assert recovered.quarantined_path is not None
    assert recovered.last_index == 0
    assert crash_and_reopen(recovered).quarantined_path is None


def test_newer_database_is_rejected_and_unchanged(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.db.execute("PRAGMA user_version = 999")
    storage.close()
    before = (tmp_path / LEDGER_FILE).read_bytes()
    with pytest.raises(DataVersionError, match="newer version"):
        LogStorage.open(tmp_path)
    assert (tmp_path / LEDGER_FILE).read_bytes() == before


def test_deferred_hard_state_is_saved_with_next_commit(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.write(STATE, None, [entry(1), entry(2)])
    storage.commit()
    deferred = replace(STATE, commit=2)
    storage.defer_hard_state(deferred)
    assert storage.hard_state() == deferred
    storage = crash_and_reopen(storage)
    assert storage.hard_state() == STATE
    storage.defer_hard_state(deferred)
    storage.commit()
    assert crash_and_reopen(storage).hard_state() == deferred


def test_write_supersedes_deferred_hard_state(tmp_path: Path) -> None:
    storage = LogStorage.open(tmp_path)
    storage.defer_hard_state(STATE)
    later = replace(STATE, term=9)
    storage.write(later, None, ())
    storage.commit()
    assert crash_and_reopen(storage).hard_state() == later


@pytest.mark.parametrize("count", [0, 1, 63, 64, 65, 255])
def test_batch_insert_preserves_all_rows_in_order(count: int) -> None:
    db = sqlite3.connect(":memory:")
    db.execute("CREATE TABLE notes (number INTEGER, body BLOB)")
    rows = [(number, bytes([number]) if number % 2 else None) for number in range(count)]
    database.insert_all(db, "notes", rows)
    assert db.execute("SELECT * FROM notes ORDER BY rowid").fetchall() == rows
