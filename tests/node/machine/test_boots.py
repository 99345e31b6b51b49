"""Boot counters only increase, so any other value reveals a rolled-back or cloned disk."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from lms_desktop.node.machine import boots
from lms_desktop.node.machine.boots import REPEATED_ROLLBACK_THRESHOLD, BootRecord, BootRegistry, BootStatus
from lms_desktop.node.storage.database import MIGRATIONS
from lms_desktop.node.storage.migrations import DerivedScript

INCARNATION, OTHER_INCARNATION = bytes(16), bytes([1]) * 16


def boot_record(boot: int, nonce: int = 0, incarnation: bytes = INCARNATION) -> BootRecord:
    return BootRecord(incarnation, boot, bytes([nonce or boot]) * 16)


def test_boot_counter_increases_across_incarnations() -> None:
    registry = BootRegistry()
    assert [registry.observe(2, boot_record(boot)) for boot in (1, 2, 2, 5)] == [
        BootStatus.NEW,
        BootStatus.NEW,
        BootStatus.CURRENT,
        BootStatus.NEW,
    ]
    assert registry.observe(2, boot_record(6, incarnation=OTHER_INCARNATION)) is BootStatus.NEW
    assert registry.observe(2, boot_record(5)) is BootStatus.SUPERSEDED
    assert registry.get(2) == boot_record(6, incarnation=OTHER_INCARNATION)
    assert registry.observe(3, boot_record(1)) is BootStatus.NEW, "counters are per machine"


def test_same_counter_with_another_nonce_is_superseded() -> None:
    registry = BootRegistry()
    registry.observe(2, boot_record(4))
    assert registry.observe(2, boot_record(4, nonce=9)) is BootStatus.SUPERSEDED
    assert registry.observe(2, boot_record(4)) is BootStatus.CURRENT


def test_rolled_back_disk_cannot_overtake_with_unconfirmed_boots() -> None:
    registry = BootRegistry()
    registry.observe(2, boot_record(4))
    registry.confirm(2)
    assert registry.observe(2, boot_record(5, nonce=1)) is BootStatus.SUPERSEDED, (
        "it has forgotten that boot 4 was confirmed"
    )
    assert registry.observe(2, replace(boot_record(6), confirmed_boot=4)) is BootStatus.NEW


def test_new_incarnation_within_a_boot_is_still_current() -> None:
    registry = BootRegistry()
    registry.observe(2, boot_record(4))
    assert registry.observe(2, boot_record(4, incarnation=OTHER_INCARNATION)) is BootStatus.CURRENT
    assert registry.get(2) == boot_record(4, incarnation=OTHER_INCARNATION)


def test_oversized_counter_does_not_lock_a_machine_out() -> None:
    registry = BootRegistry()
    assert registry.observe(2, boot_record(boots.MAX_BOOT + 1, nonce=1)) is BootStatus.SUPERSEDED
    assert registry.observe(2, boot_record(1)) is BootStatus.NEW


def test_registry_round_trips_and_resets_if_unreadable(tmp_path: Path) -> None:
    registry = BootRegistry()
    registry.observe(2, boot_record(7))
    registry.record_rollback(2, bytes(16))
    boots.save_boot_registry(tmp_path, registry.encode())
    loaded = BootRegistry.load(tmp_path)
    assert loaded.get(2) == boot_record(7)
    assert loaded.encode() == registry.encode()
    (tmp_path / boots.BOOTS_FILE).write_bytes(b'[["x"]]')
    assert BootRegistry.load(tmp_path).get(2) is None
    assert BootRegistry.load(tmp_path / "none").get(2) is None


def test_repeated_rollbacks_are_reported_until_a_normal_boot() -> None:
    registry = BootRegistry()
    registry.observe(2, boot_record(10))
    boot = 10
    for attempt in range(REPEATED_ROLLBACK_THRESHOLD):
        assert not registry.repeated_rollbacks()
        assert registry.observe(2, boot_record(3, nonce=100 + attempt)) is BootStatus.SUPERSEDED
        for _ in range(3):  # it asks more than once
            registry.record_rollback(2, bytes([100 + attempt]) * 16)
        boot += 2
        assert registry.observe(2, boot_record(boot, incarnation=bytes([attempt]) * 16)) is BootStatus.NEW
    assert registry.repeated_rollbacks() == {2: REPEATED_ROLLBACK_THRESHOLD}
    registry.observe(2, boot_record(boot + 1))
    assert not registry.repeated_rollbacks()


def test_ledger_rollback_without_the_key_file_is_detected() -> None:
    with closing(sqlite3.connect(":memory:")) as db, closing(sqlite3.connect(":memory:")) as copy:
        db.executescript("".join(script for script in MIGRATIONS if not isinstance(script, DerivedScript)))
        assert not boots.detect_ledger_rollback(db, 0, 1)
        db.commit()
        db.backup(copy)
        assert not boots.detect_ledger_rollback(db, 1, 2)
        assert not boots.detect_ledger_rollback(db, 2, 6), "skipping ahead is not a ledger rollback"
        assert boots.detect_ledger_rollback(copy, 6, 7)
        assert not boots.detect_ledger_rollback(copy, 7, 8)
