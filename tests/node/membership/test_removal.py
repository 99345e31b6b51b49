"""What a removed machine believes of those that tell it, and what becomes of the work that waits on it."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from lms_desktop.config import PROVISIONING_FILE, Provisioning, Seed
from lms_desktop.node import service
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.machine import runs
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.lifecycle import Lifecycle, State
from lms_desktop.node.machine.runs import Run, RunBook, RunVerdict
from lms_desktop.node.membership.removal import Removal
from lms_desktop.node.options import parse_options
from lms_desktop.node.recovery import aside, forgotten
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import FOUNDED, TellRemoved
from lms_desktop.school.machines import MachineSet
from lms_desktop.school.people import PersonSetActive, Role
from lms_desktop.trust.envelope import Envelope
from tests.node.ledger_kit import Replica, School
from tests.node.work.test_reopening import OPEN, fill


@pytest.fixture
def replica() -> Replica:
    return Replica()


def listening(
    school: School, replica: Replica, lifecycle: Lifecycle, folder: Path = Path()
) -> tuple[Removal, Alarms]:
    """The ear of machine 2, and its alarms."""
    alarms = Alarms()
    links = SimpleNamespace(serve=lambda verb, hear: None, admission=SimpleNamespace(attempts=()))
    host: Any = SimpleNamespace(ledger=replica.ledger, alarms=alarms, links=links)
    me: Any = SimpleNamespace(folder=folder, school=SchoolFile(school.cluster_id, 1, 2, {}))
    notices: Any = None
    return Removal(me, host, notices, lifecycle), alarms


def tell(ear: Removal, order: Envelope, epoch: int = 1) -> None:
    sender = SimpleNamespace(header=SimpleNamespace(epoch=epoch, began=FOUNDED))
    ear._hear(cast(Any, sender), TellRemoved(order.raw))


def removing(machine: int, *, retire: bool = True) -> MachineSet:
    return MachineSet(machine, None, None, None, retire)


def test_only_the_administrators_order_that_took_it_out_raises_the_alarm(replica: Replica) -> None:
    school = School()
    alice = school.add_person("alice", Role.STUDENT, 3)
    refused = school.sign(school.admin, removing(2))
    school.commit(refused)  # without effect: the last keeper stays
    replica.apply(school.entries)
    life = Lifecycle(State.MEMBER)
    ear, alarms = listening(school, replica, life)
    for order, epoch in (
        (refused, 1),
        (school.sign(school.admin, removing(4)), 1),
        (school.sign(school.admin, removing(2, retire=False)), 1),
        (school.sign(school.admin, removing(2)), 2),  # of another epoch: it is told of the restart
    ):
        with pytest.raises(PeerError):
            tell(ear, order, epoch)
    assert life.state is State.MEMBER
    tell(ear, school.sign(alice, removing(2)))
    assert (life.state, len(alarms)) == (State.LEFT_BEHIND, 0), (
        "it may join again; nobody is alarmed by what proves nothing"
    )
    tell(ear, school.sign(school.admin, removing(2)))
    assert "took this machine out of the school" in alarms[Alarm.REMOVED].words
    assert (life.state, len(alarms)) == (State.REMOVED, 1)


def test_one_that_was_left_behind_joins_by_a_provisioning_file_too(tmp_path: Path, replica: Replica) -> None:
    school = School()
    replica.apply(school.entries)

    async def run() -> None:
        life = Lifecycle(State.LEFT_BEHIND)
        ear, alarms = listening(school, replica, life, tmp_path)
        ear._join_by_file()
        assert not (tmp_path / aside.MARK).exists(), "nobody let it in yet"
        seeds = (Seed("10.0.0.2", 1, 2, bytes(32)),)
        (tmp_path / PROVISIONING_FILE).write_bytes(
            Provisioning(school.cluster_id, seeds, bytes(32)).to_json()
        )
        ear.start()
        async with asyncio.timeout(60):
            await life.over()
        assert (tmp_path / aside.MARK).exists()
        await ear.close()
        assert not alarms

    asyncio.run(run())


@pytest.mark.parametrize("epoch", [1, 2], ids=["the same epoch", "a later one"])
def test_waiting_work_comes_along_into_the_same_epoch_alone(tmp_path: Path, epoch: int) -> None:
    school = School()
    asyncio.run(fill(tmp_path, school, [(school.admin, 0, PersonSetActive(1, True), OPEN)]))
    school_file.save(tmp_path, SchoolFile(school.cluster_id, 1, 2, {}))
    aside.ask_to_set_aside(tmp_path)
    aside.set_aside_if_asked(tmp_path)
    assert not (tmp_path / "outbox.db").exists()
    assert aside.waiting_work(tmp_path) == 1, "until it has joined, that is still to go in"
    (kept,) = tmp_path.glob("before-*")
    (kept / "held").mkdir(exist_ok=True)
    (kept / "held").rename(tmp_path / "held")  # a crash came before the rest had moved
    joined = SchoolFile(school.cluster_id, epoch, 5, {})
    aside.take_up_work(tmp_path, joined)
    school_file.save(tmp_path, joined)
    assert aside.waiting_work(tmp_path) == (epoch == 1)


def test_what_is_known_of_one_schools_machines_is_not_held_against_anothers(tmp_path: Path) -> None:
    """Machine 2 of the next school has started less often than the one of this school."""
    book = RunBook()
    book.judge(2, Run(bytes(16), 40, bytes(16)))
    runs.save(tmp_path, book.encode())
    (tmp_path / forgotten.FILE).write_text('[1, 19, 2, "00"]')
    aside.ask_to_set_aside(tmp_path)
    aside.set_aside_if_asked(tmp_path)
    assert RunBook.load(tmp_path).judge(2, Run(bytes([1] * 16), 3, bytes([1] * 16))) is RunVerdict.NEW
    assert not (tmp_path / forgotten.FILE).exists()


def test_a_reset_deletes_waiting_work_only_when_told_to(tmp_path: Path) -> None:
    school = School()
    asyncio.run(fill(tmp_path, school, [(school.admin, 0, PersonSetActive(1, True), OPEN)]))
    words = ["--data", str(tmp_path), "--reset-identity"]
    with pytest.raises(NodeError, match="would be deleted: 1"):
        service._reset(parse_options(words))
    assert (tmp_path / "outbox.db").exists()
    service._reset(parse_options([*words, "--discard-work"]))
    assert list(tmp_path.iterdir()) == []
