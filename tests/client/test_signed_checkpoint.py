"""What a member of staff saw, signed into a real node's ledger; sessions that saw another school."""

import asyncio
import time
from collections.abc import Awaitable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

import pytest

from lms_desktop.client.checkpoint import LedgerState
from lms_desktop.client.errors import NodeRefused
from lms_desktop.client.link import Link
from lms_desktop.client.session import Person, School, Session
from lms_desktop.client.timeouts import UNATTENDED
from lms_desktop.doctor.command import examine
from lms_desktop.school.ledger import CheckpointRow
from lms_desktop.school.people import Role
from lms_desktop.school.school import SchoolEdit
from tests.node.processes import Lab, lab, until

T = TypeVar("T")
RENAME = SchoolEdit("Lake College", "Europe/Oslo")


@pytest.fixture
def one(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with lab(tmp_path_factory.mktemp("lab"), "A") as opened:
        yield opened


@pytest.fixture
def session(one: Lab, tmp_path: Path) -> Iterator[Session]:
    """The administrator's, with a user folder of its own."""
    link = Link(one.machines[0].data, UNATTENDED)
    link.start()
    person = Person(1, "ada", "Ada Admin", Role.ADMINISTRATOR, 1)
    made = Session(link, School(one.cluster_id, "Hill School", "Europe/Oslo"), person, one.keys, tmp_path)
    yield made
    link.close()


def run(work: Awaitable[T]) -> T:
    async def main() -> T:
        return await work

    return asyncio.run(main())


def signed(session: Session) -> list[CheckpointRow]:
    return run(session.query(CheckpointRow, "checkpoint"))


def test_staff_sign_what_they_saw_once_a_day(session: Session) -> None:
    run(session.checkpoints.look())
    run(session.sign_checkpoint())
    until(lambda: signed(session))
    (row,) = signed(session)
    seen = session.checkpoints.seen
    assert seen is not None
    assert (row.epoch, row.index, row.head, row.author) == (seen.epoch, seen.index, seen.head, 1)
    run(session.sign_checkpoint())
    assert session.checkpoints.standing is LedgerState.WHOLE
    assert run(session.checkpoints.due(int(time.time() * 1000))) is None


def test_a_session_that_saw_another_school_hands_nothing_over(session: Session) -> None:
    run(session.checkpoints.look())
    seen = session.checkpoints.seen
    assert seen is not None
    session.checkpoints._seen = replace(seen, head=bytes(32))
    assert run(session.checkpoints.look()) is LedgerState.DIFFERENT
    with pytest.raises(NodeRefused, match="records differ"):
        run(session.send(RENAME, label="Name"))
    assert not run(session.outbox()), "nothing was kept for later either"


def test_a_checkpoint_that_the_class_refuses_stops_the_session_and_alarms_the_machine(
    one: Lab, session: Session
) -> None:
    (machine,) = one.machines
    run(session.checkpoints.look())
    seen = session.checkpoints.seen
    assert seen is not None
    session.checkpoints._seen = replace(seen, head=bytes(32))  # as the machine that was used before showed it

    def told() -> bool:
        run(session.sign_checkpoint())
        return bool(session.checkpoints.words())

    until(told)
    assert "The school's computers have other records" in session.checkpoints.words()
    assert run(session.checkpoints.look()) is LedgerState.DIFFERENT, "whatever this machine says now"
    with pytest.raises(NodeRefused, match="The school's computers have other records"):
        run(session.send(RENAME, label="Name"))
    assert "was shown other records of this school" in until(lambda: machine.alarm)
    (finding,) = (each for each in examine(machine.data) if each.area == "fork")
    assert "doctor" in finding.fix
