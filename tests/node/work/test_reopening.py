"""A machine follows its school into a later epoch: what of its outbox goes in again, and what may not."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from lms_desktop import files
from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.recovery import aside
from lms_desktop.node.recovery.restarting import ORDER, carry_out_order
from lms_desktop.node.storage.storage import Storage
from lms_desktop.node.work import reopening
from lms_desktop.node.work.holding import FOLDER as HELD
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.node.work.outbox_file import Item
from lms_desktop.protocol.consensus import HardState
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.grades import GradeSeen
from lms_desktop.school.ledger import Purge
from lms_desktop.school.materials import MaterialRead
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people import PersonSetActive, PersonSetRole, Role
from lms_desktop.school.schema import Command
from lms_desktop.school.school import Void
from lms_desktop.trust.primitives import CurveKeys
from tests.node.ledger_kit import Author, Replica, School
from tests.node.recovery.test_restart import LIFE, MACHINE, restart

OPEN, SAFE, REFUSED = (ItemState.SAVED, None), (ItemState.SAFE, 0), (ItemState.REFUSED, 7)
ENDED = (ItemState.REFUSED, Outcome.BEFORE_RESTART)
Was = tuple[ItemState, int | None]


def nothing(_key: Key) -> bool:
    """What a ledger that is yet to be fetched has."""
    return False


async def fill(folder: Path, school: School, written: Sequence[tuple[Author, int, Command, Was]]) -> None:
    box = Outbox.open(folder)
    for author, seq, command, (state, code) in written:
        envelope = school.sign(author, command, seq=seq)
        item = Item(envelope, None, "it", 5, state=state, code=code)
        if code is not None:
            item.index = item.stamp = item.ended_ms = 9
        await box.save(item, lambda: True)
        await box.keep_receipt(item.key, b"of before", safe=True)
    await box.close()


async def look(folder: Path) -> dict[tuple[bytes, int], Was]:
    box = Outbox.open(folder)
    found = {(item.envelope.lane, item.envelope.seq): (item.state, item.code) for item in box.items.values()}
    await box.close()
    return found


def test_a_lost_hand_in_goes_in_again_and_what_names_a_counted_number_does_not(tmp_path: Path) -> None:
    """Whoever has the number of a lost person now would be made administrator, and what now stands at a lost
    entry's index be erased. What was refused stays refused."""
    school = School()
    alice = school.add_person("alice", Role.STUDENT, 3)
    course, key = school.create_course(school.admin, [alice])
    assignment = school.publish_assignment(school.admin, course)
    work = school.submission(alice, course, assignment, key, b"details", 2)
    lanes = [school.author(each.number, each.key) for each in (alice, *[school.admin] * 4, alice)]
    written: list[tuple[Author, int, Command, Was]] = [
        (lanes[0], 0, work, SAFE),
        (lanes[1], 0, PersonSetRole(4, Role.ADMINISTRATOR), SAFE),
        (lanes[2], 0, PersonSetRole(4, Role.ADMINISTRATOR), OPEN),
        (lanes[3], 0, Purge((9,), "by mistake"), (ItemState.SENDING, None)),
        (lanes[4], 0, PersonSetActive(4, True), REFUSED),
        (lanes[5], 0, MaterialRead(7, 7), OPEN),
    ]
    (tmp_path / "aside").mkdir()
    asyncio.run(fill(tmp_path, school, written))
    before = asyncio.run(look(tmp_path))
    for _ in range(2):  # after a crash it is done once more
        reopening.reopen(tmp_path, tmp_path / "aside", nothing)
    places = [(lane.lane, 0) for lane in lanes]
    assert asyncio.run(look(tmp_path)) == {
        places[0]: OPEN,
        places[2]: ENDED,
        places[3]: ENDED,
        places[4]: REFUSED,
        places[5]: OPEN,
    }
    assert "do it again if it is still right" in Outcome.BEFORE_RESTART.sentence
    assert asyncio.run(look(tmp_path / "aside")) == before


def test_nothing_waits_in_a_lane_for_what_no_longer_goes_in(tmp_path: Path) -> None:
    school = School()
    whole, broken, cut = (school.author(1, school.admin.key) for _ in range(3))
    reads, drops = MaterialRead(7, 7), PersonSetActive(4, True)
    written: list[tuple[Author, int, Command, Was]] = [
        (whole, 0, reads, OPEN),
        (whole, 1, GradeSeen(8), OPEN),
        (broken, 0, reads, OPEN),
        (broken, 1, drops, OPEN),
        (broken, 2, reads, OPEN),
        (cut, 3, reads, OPEN),  # those before it were accepted, and may be lost
    ]
    (tmp_path / "aside").mkdir()
    asyncio.run(fill(tmp_path, school, written))
    reopening.reopen(tmp_path, tmp_path / "aside", nothing)
    assert asyncio.run(look(tmp_path)) == {
        (whole.lane, 0): OPEN,
        (whole.lane, 1): OPEN,
        (broken.lane, 0): OPEN,
        (broken.lane, 1): ENDED,
        (broken.lane, 2): ENDED,
        (cut.lane, 3): ENDED,
    }


def test_whoever_got_the_number_of_a_lost_person_did_not_write_what_that_one_signed() -> None:
    school = School()
    kept, seq = len(school.entries), school.admin.seq
    lost = school.add_person("alice", Role.STUDENT, 3)
    del school.entries[kept:]
    school.admin.seq = seq
    other = school.add_person("bo", Role.STUDENT, 3)
    school.commit(school.sign(lost, Void()))
    school.commit(school.sign(other, Void()))
    outcomes = Replica().apply(school.entries)[-2:]
    assert [each.code for each in outcomes] == [Outcome.BAD_SIGNATURE, Outcome.ACCEPTED]


@pytest.mark.parametrize(("epoch", "expected"), [(1, SAFE), (2, OPEN)])
def test_a_machine_that_fetches_the_ledger_of_its_own_epoch_anew_keeps_its_outbox_as_it_is(
    tmp_path: Path, epoch: int, expected: Was
) -> None:
    school, machine = School(), SchoolFile(bytes(32), 1, 2, {})
    author = school.author(1, school.admin.key)
    asyncio.run(fill(tmp_path, school, [(author, 0, Void(), SAFE)]))
    school_file.save(tmp_path, machine)
    aside.ask_to_follow(tmp_path, replace(machine, epoch=epoch))
    aside.set_aside_if_asked(tmp_path)
    assert asyncio.run(look(tmp_path)) == {(author.lane, 0): expected}


@pytest.mark.parametrize("where", ["before a move", "after the school's file went"])
def test_an_outbox_is_reopened_wherever_following_crashes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    school, machine = School(), SchoolFile(bytes(32), 1, 2, {})
    author = school.author(1, school.admin.key)
    asyncio.run(fill(tmp_path, school, [(author, 0, Void(), SAFE)]))
    school_file.save(tmp_path, machine)
    aside.ask_to_follow(tmp_path, replace(machine, epoch=2))

    def crash(*_given: object) -> None:
        raise KeyboardInterrupt

    place: tuple[Any, str] = (files, "replace") if where == "before a move" else (school_file, "save")
    with monkeypatch.context() as patched:
        patched.setattr(*place, crash)
        with pytest.raises(KeyboardInterrupt):
            aside.set_aside_if_asked(tmp_path)
    aside.set_aside_if_asked(tmp_path)
    assert asyncio.run(look(tmp_path)) == {(author.lane, 0): OPEN}


def test_a_receipt_of_the_epoch_before_is_kept_beside_as_the_proof_of_what_was_lost(tmp_path: Path) -> None:
    """It is not the receipt of the same work once the class has that again, and goes with an erasure."""
    school = School()
    author = school.author(1, school.admin.key)
    key = (1, author.lane, 0)
    asyncio.run(fill(tmp_path, school, [(author, 0, Void(), SAFE)]))
    (tmp_path / "aside").mkdir()
    for _ in range(2):
        reopening.reopen(tmp_path, tmp_path / "aside", nothing)

    async def story() -> None:
        box = Outbox.open(tmp_path)
        assert await box.receipt(key) is None
        assert await box.earlier_receipts(1, 0) == [b"of before"]
        assert await box.earlier_receipts(1, 1) == await box.earlier_receipts(3, 0) == []
        await box.erase({key})
        assert await box.earlier_receipts(1, 0) == []
        await box.close()

    asyncio.run(story())


def test_what_is_held_for_others_is_reopened_as_well(tmp_path: Path) -> None:
    school, machine = School(), SchoolFile(bytes(32), 1, 2, {})
    authors = [school.author(1, school.admin.key) for _ in range(2)]
    (tmp_path / HELD).mkdir()
    written = [(authors[0], 0, Void(), OPEN), (authors[1], 0, PersonSetRole(4, Role.ADMINISTRATOR), OPEN)]
    asyncio.run(fill(tmp_path / HELD, school, written))
    school_file.save(tmp_path, machine)
    aside.ask_to_follow(tmp_path, replace(machine, epoch=2))
    aside.set_aside_if_asked(tmp_path)
    expected = {(authors[0].lane, 0): OPEN, (authors[1].lane, 0): ENDED}
    assert asyncio.run(look(tmp_path / HELD)) == expected


def test_the_machine_that_the_school_goes_on_from_sorts_its_outbox_as_well(tmp_path: Path) -> None:
    """By its own ledger: what that has, decided by the restart or before, keeps its outcome."""
    school = School()
    lost, waits, known, after, held = (school.author(1, school.admin.key) for _ in range(5))
    drops = PersonSetActive(1, True)
    written: list[tuple[Author, int, Command, Was]] = [
        (lost, 0, Void(), SAFE),
        (waits, 0, drops, OPEN),
        (known, 0, drops, OPEN),
        (after, 1, Void(), OPEN),
    ]
    asyncio.run(fill(tmp_path, school, written))
    (tmp_path / HELD).mkdir()
    asyncio.run(fill(tmp_path / HELD, school, [(held, 0, drops, OPEN)]))
    school.commit(school.sign(known, drops))
    school.commit(school.sign(after, Void()))
    storage = Storage.open(tmp_path)
    storage.write(HardState(term=1, commit=1), None, school.entries)
    storage.commit()
    ledger = Ledger(storage.db, storage, pinned=school.cluster_id)
    (tmp_path / ORDER).write_bytes(school.sign(school.admin, restart(school)).raw)
    mine = Identity(MACHINE, CurveKeys(bytes([4]) * 32), LIFE, 1, bytes(16), ())
    there = carry_out_order(tmp_path, storage, ledger, mine, 0)
    ledger.close()
    storage.close()
    assert there is not None
    assert there.epoch == 2
    assert asyncio.run(look(tmp_path)) == {
        (lost.lane, 0): OPEN,
        (waits.lane, 0): ENDED,
        (known.lane, 0): OPEN,
        (after.lane, 1): OPEN,
    }
    assert asyncio.run(look(tmp_path / HELD)) == {(held.lane, 0): ENDED}
    (kept,) = tmp_path.glob("before-*")
    assert asyncio.run(look(kept))[lost.lane, 0] == SAFE
