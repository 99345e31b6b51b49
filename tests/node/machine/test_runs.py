"""The book of runs: an honest machine's only rise; whatever does not is of a disk that was set back or
copied."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from lms_desktop.node.machine import runs
from lms_desktop.node.machine.runs import FORGETS, Run, RunBook, RunVerdict

LIFE, OTHER = bytes(16), bytes([1]) * 16


def run(boot: int, nonce: int = 0, life: bytes = LIFE) -> Run:
    return Run(life, boot, bytes([nonce or boot]) * 16)


def test_runs_of_an_honest_machine_rise_over_all_its_lives() -> None:
    book = RunBook()
    assert [book.judge(2, run(boot)) for boot in (1, 2, 2, 5)] == [
        RunVerdict.NEW,
        RunVerdict.NEW,
        RunVerdict.CURRENT,
        RunVerdict.NEW,
    ]
    assert book.judge(2, run(6, life=OTHER)) is RunVerdict.NEW
    assert book.judge(2, run(5)) is RunVerdict.SUPERSEDED
    assert book.of(2) == run(6, life=OTHER)
    assert book.judge(3, run(1)) is RunVerdict.NEW, "each machine counts for itself"


def test_an_equal_counter_with_another_nonce_is_a_copy_or_a_disk_set_back() -> None:
    book = RunBook()
    book.judge(2, run(4))
    assert book.judge(2, run(4, nonce=9)) is RunVerdict.SUPERSEDED
    assert book.judge(2, run(4)) is RunVerdict.CURRENT


def test_a_disk_that_was_set_back_does_not_overtake_by_starts_that_nobody_answered() -> None:
    book = RunBook()
    book.judge(2, run(4))
    book.confirm(2)
    assert book.judge(2, run(5, nonce=1)) is RunVerdict.SUPERSEDED, (
        "it has forgotten that run 4 was confirmed"
    )
    assert book.judge(2, replace(run(6), confirmed=4)) is RunVerdict.NEW


def test_a_life_that_was_renewed_before_it_spoke_is_the_same_run() -> None:
    book = RunBook()
    book.judge(2, run(4))
    assert book.judge(2, run(4, life=OTHER)) is RunVerdict.CURRENT
    assert book.of(2) == run(4, life=OTHER)


def test_a_counter_beyond_reason_does_not_lock_a_machine_out() -> None:
    book = RunBook()
    assert book.judge(2, run(runs.MAX_BOOT + 1, nonce=1)) is RunVerdict.SUPERSEDED
    assert book.judge(2, run(1)) is RunVerdict.NEW


def test_the_book_is_the_same_after_a_restart_and_begins_anew_where_it_cannot_be_read(tmp_path: Path) -> None:
    book = RunBook()
    book.judge(2, run(7))
    book.was_set_back(2, bytes(16))
    runs.save(tmp_path, book.encode())
    again = RunBook.load(tmp_path)
    assert again.of(2) == run(7)
    assert again.encode() == book.encode()
    (tmp_path / runs.FILE).write_bytes(b'[["x"]]')
    assert RunBook.load(tmp_path).of(2) is None
    assert RunBook.load(tmp_path / "none").of(2) is None


def test_a_machine_that_is_set_back_at_each_boot_is_named_until_it_starts_from_where_it_was() -> None:
    book = RunBook()
    book.judge(2, run(10))
    boot = 10
    for time in range(FORGETS):
        assert not book.forgetful()
        assert book.judge(2, run(3, nonce=100 + time)) is RunVerdict.SUPERSEDED
        for _ in range(3):  # it asks more than once
            book.was_set_back(2, bytes([100 + time]) * 16)
        boot += 2
        assert book.judge(2, run(boot, life=bytes([time]) * 16)) is RunVerdict.NEW
    assert book.forgetful() == {2: FORGETS}
    book.judge(2, run(boot + 1))
    assert not book.forgetful()


def test_a_ledger_that_was_put_back_without_the_key_is_noticed() -> None:
    with closing(sqlite3.connect(":memory:")) as db, closing(sqlite3.connect(":memory:")) as copy:
        assert not runs.ledger_set_back(db, 0, 1)
        db.commit()
        db.backup(copy)
        assert not runs.ledger_set_back(db, 1, 2)
        assert not runs.ledger_set_back(db, 2, 6), "the starts between were forgotten with the key"
        assert runs.ledger_set_back(copy, 6, 7)
        assert not runs.ledger_set_back(copy, 7, 8)
