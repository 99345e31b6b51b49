"""When a voter whose disk was set back keeps its vote: only where most voters were set back with it."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.runs import Run, RunBook
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.recovery import rollback_check
from lms_desktop.node.recovery.rollback_check import RollbackCheck
from lms_desktop.protocol.peers import GetRemembered, Remembered
from tests.node.recovery.test_renewal import BOOT, LATER, ME, MINE
from tests.node.stations import until

SECOND, THIRD, PUPILS = 2, 3, 4
UNAWARE = Remembered(BOOT, MINE.nonce, None, most_forgot=False)
ALONE = Remembered(BOOT + 5, LATER, b"entry 20", most_forgot=False)
WITH_MOST = Remembered(BOOT + 5, LATER, b"entry 20", most_forgot=True)


class Machine:
    """One of three voters, with ten entries, as host and links. Others give these answers, or are off."""

    machine, voters, votes = ME, (ME, SECOND, THIRD), True

    def __init__(
        self, folder: Path, answers: dict[int, Remembered], timeouts: Timeouts = DEFAULT_TIMEOUTS
    ) -> None:
        self.timeouts = timeouts
        self._answers = answers
        self.leader: int | None = None
        self.links, self.runs = self, RunBook()
        self.fitness = SimpleNamespace(clock=SimpleNamespace(compared=True))
        self.raft = SimpleNamespace(log=SimpleNamespace(last=SimpleNamespace(index=10)))
        self.ledger = SimpleNamespace(
            machines=lambda: [SimpleNamespace(number=PUPILS, active=True)],
            announced=lambda raw: raw and SimpleNamespace(term=3, index=20),
        )
        self.step = lambda event: None
        self.began_again = asyncio.Event()
        parts: Any = SimpleNamespace(folder=folder, identity=MINE), self, SimpleNamespace(latest=None)
        self.rollback_check = RollbackCheck(parts[0], parts[1], parts[2], self.began_again.set)

    def serve(self, _: object, answer: Callable[[int, GetRemembered], Remembered]) -> None:
        self._answer = answer

    def on_role_change(self, listener: Callable[[], None]) -> None:
        self._role_changed = listener

    def latest_run(self, sender: int) -> Run | None:
        self.runs.was_set_back(sender, b"an earlier disk's")
        return self.runs.of(sender)

    async def request(self, machine: int, *_: object) -> Remembered:
        if machine not in self._answers:
            raise PeerError("off", "It is off")
        return self._answers[machine]

    def tells_most_forgot(self, voter: int) -> bool:
        """That voter asks from an earlier disk, and then comes back above its last start."""
        self.runs.judge(voter, Run(bytes(16), BOOT, LATER))
        answer = self._answer(voter, GetRemembered())
        self.runs.judge(voter, Run(bytes(16), BOOT + 1, LATER))
        return answer.most_forgot

    def is_led_by(self, leader: int | None) -> None:
        self.leader = leader
        self._role_changed()


def test_two_voters_that_ask_in_turn_are_most(tmp_path: Path) -> None:
    peer = Machine(tmp_path, {})
    assert not peer.tells_most_forgot(SECOND)
    assert peer.tells_most_forgot(THIRD)


def test_one_that_was_set_back_on_another_day_does_not_count(tmp_path: Path) -> None:
    peer = Machine(tmp_path, {})
    peer.tells_most_forgot(SECOND)
    peer.is_led_by(SECOND)
    peer.is_led_by(None)
    assert not peer.tells_most_forgot(THIRD)


@pytest.mark.parametrize(
    ("answers", "catches_up"),
    [
        ({THIRD: WITH_MOST}, True),
        ({SECOND: UNAWARE, PUPILS: WITH_MOST}, True),
        ({SECOND: UNAWARE, THIRD: ALONE}, False),
        ({PUPILS: WITH_MOST}, False),
    ],
    ids=["a voter's word", "a pupil's, and a voter has forgotten too", "set back alone", "a pupil's alone"],
)
def test_whose_word_lets_a_voter_keep_its_vote(
    tmp_path: Path, answers: dict[int, Remembered], catches_up: bool
) -> None:
    timeouts = Timeouts(rollback_leader_wait_s=0, rollback_check_timeout_s=rollback_check.AGAIN_S)

    async def story() -> bool:
        machine = Machine(tmp_path, answers, timeouts=timeouts)
        machine.rollback_check.start()
        await until(lambda: machine.began_again.is_set() or not machine.fitness.asks)
        await machine.rollback_check.close()
        return machine.began_again.is_set()

    assert asyncio.run(story()) is catches_up
    assert identities.next_boot(tmp_path) == (WITH_MOST.boot + 1 if catches_up else 1)
