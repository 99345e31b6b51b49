"""What voters can tell a machine of its own runs, and what they cannot talk it into."""

import asyncio
import math
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine import runs
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.machine.runs import RunBook
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.recovery.renewal import Renewal
from lms_desktop.protocol.peers import KnownRun
from lms_desktop.trust.primitives import CurveKeys, SigningKey
from tests.node.stations import WAIT_S, until

ME, BOOT = 1, 7
LATER = bytes([9]) * 16
MINE = Identity(SigningKey(bytes(32)), CurveKeys(bytes(32)), bytes(16), BOOT, bytes(16), ())


class Voters:
    """The links to voters that answer GetKnownRun so (voter -> boot counter, BOOT: that of this run; None: is
    off)."""

    def __init__(self, answers: dict[int, int | None]) -> None:
        self.answers = answers
        self.runs = RunBook()

    def serve(self, verb: int, handler: object) -> None:
        pass

    async def request(self, voter: int, *_rest: object) -> KnownRun:
        boot = self.answers[voter]
        if boot is None:
            raise PeerError("off", "It is off")
        return KnownRun(boot, MINE.nonce if boot == BOOT else LATER, (), None)


def asking(
    folder: Path,
    answers: dict[int, int | None],
    begin_again: Callable[[], None],
    timeouts: Timeouts = DEFAULT_TIMEOUTS,
) -> Renewal:
    host: Any = SimpleNamespace(machine=ME, voters=tuple(answers), votes=False, leader=2, alarms=Alarms())
    host.timeouts = timeouts
    host.ledger, host.links = SimpleNamespace(machines=list), Voters(answers)
    me: Any = SimpleNamespace(folder=folder, identity=MINE)
    forgotten: Any = SimpleNamespace(holder=None)
    return Renewal(me, host, forgotten, begin_again)


@pytest.mark.parametrize(
    ("answers", "known"),
    [
        ({2: 12, 3: 10, 4: 12}, 12),
        ({2: runs.MAX_BOOT, 3: 10, 4: 12}, 12),
        ({2: BOOT + runs.MAX_JUMP + 1, 3: 10, 4: 9}, 10),
        ({2: BOOT + runs.MAX_JUMP, 3: 10, 4: 9}, BOOT + runs.MAX_JUMP),
    ],
    ids=["all honest", "the highest number", "a jump too far", "the furthest jump"],
)
def test_no_voter_drives_a_machines_boot_counter_far(
    tmp_path: Path, answers: dict[int, int | None], known: int
) -> None:
    async def story() -> None:
        again = asyncio.Event()
        asks = asking(tmp_path, answers, again.set)
        asks.start()
        await until(again.is_set)
        await asks.close()
        assert identities.next_boot(tmp_path) == known + 1

    asyncio.run(story())


def test_a_lie_is_no_answer_of_the_majority_that_sends_a_machine_away(tmp_path: Path) -> None:
    async def story() -> None:
        again = asyncio.Event()
        asks = asking(tmp_path, {2: runs.MAX_BOOT, 3: 10, 4: None}, again.set)
        asks._counted_at = asyncio.get_running_loop().time()
        await asks._ask()
        assert not again.is_set()

    asyncio.run(story())


def test_a_voter_of_old_is_told_by_those_that_are_left_once_the_others_are_gone(tmp_path: Path) -> None:
    timeouts = Timeouts(renewal_retry_s=0.01, renewal_quorum_timeout_s=0.1)

    async def story() -> None:
        again = asyncio.Event()
        asks = asking(tmp_path, {ME: None, 2: 12, 3: 10, 4: None, 5: None}, again.set, timeouts=timeouts)
        asks.start()
        await until(again.is_set)
        await asks.close()
        assert identities.next_boot(tmp_path) == 12 + 1

    asyncio.run(story())


def test_who_counts_for_some_alone_takes_a_new_incarnation_while_somebody_leads(tmp_path: Path) -> None:
    timeouts = Timeouts(renewal_retry_s=0.01, renewal_quorum_timeout_s=0.1)

    async def story() -> None:
        again = asyncio.Event()
        asks = asking(tmp_path, {ME: None, 2: 12, 3: BOOT}, again.set, timeouts=timeouts)
        asks.start()
        await until(again.is_set)
        await asks.close()
        after = identities.start(tmp_path, ())
        assert after.boot == 12 + 1
        assert after.incarnation != MINE.incarnation

    asyncio.run(story())


async def confirmed(
    folder: Path, again: asyncio.Event, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> tuple[Renewal, Any]:
    """One of three voters, whose run the leader, 2, knows, and 3 does not; and its host."""
    asks = asking(folder, {ME: None, 2: BOOT, 3: 12}, again.set, timeouts)
    asks._counted_at = math.inf
    await asyncio.wait_for(asks._ask(), WAIT_S)
    return asks, asks._host


@pytest.mark.parametrize("leader", [3, None, 2], ids=["it leads", "nobody leads", "the leader is silent"])
def test_a_confirmed_run_begins_again_for_the_one_voter_that_is_needed(
    tmp_path: Path, leader: int | None
) -> None:
    timeouts = Timeouts(renewal_quorum_timeout_s=0.1, renewal_learner_interval_s=0.01)

    async def story() -> None:
        again = asyncio.Event()
        asks, host = await confirmed(tmp_path, again, timeouts=timeouts)
        host.leader, host.links.answers[2] = leader, None
        asks.start()
        await until(again.is_set)
        await asks.close()
        after = identities.start(tmp_path, ())
        assert (after.boot, after.incarnation) == (BOOT + 1, MINE.incarnation)

    asyncio.run(story())


@pytest.mark.parametrize("leader", [2, ME])
def test_one_voter_makes_nobody_begin_again_while_another_leads(tmp_path: Path, leader: int) -> None:
    async def story() -> None:
        again = asyncio.Event()
        asks, host = await confirmed(tmp_path, again)
        host.leader = leader
        asks._counted_at = -math.inf
        await asyncio.wait_for(asks._ask(), WAIT_S)
        assert not again.is_set()

    asyncio.run(story())


def test_a_copy_that_one_voter_has_heard_since_is_not_driven_out(tmp_path: Path) -> None:
    async def story() -> None:
        again = asyncio.Event()
        asks, host = await confirmed(tmp_path, again)
        host.leader, host.links.answers = None, {2: 12, 3: None}
        asks._counted_at = -math.inf
        await asyncio.wait_for(asks._ask(), WAIT_S)
        assert not again.is_set()

    asyncio.run(story())


def test_who_was_driven_as_far_as_can_be_still_counts_at_every_voter(tmp_path: Path) -> None:
    before = identities.start(tmp_path, ())
    identities.renew_incarnation(tmp_path, before, above_boot=before.boot + runs.MAX_JUMP)
    after = identities.start(tmp_path, ())
    book = RunBook()
    for each in (before, after):
        run = runs.Run(each.incarnation, each.boot, each.nonce)
        assert book.judge(ME, run) is runs.RunVerdict.NEW


def test_a_full_disk_ends_neither_the_asking_nor_the_keeping(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(renewal_retry_s=0.01, run_save_interval_s=0.01)

    async def story() -> None:
        tries: list[int] = []
        kept: list[int] = []

        def full(folder: Path, identity: Identity, *, above_boot: int) -> None:
            tries.append(above_boot)
            if len(tries) < 3:
                raise OSError("no space left on device")

        def forgive() -> None:
            kept.append(1)
            raise OSError("no space left on device")

        monkeypatch.setattr(identities, "renew_incarnation", full)
        asks = asking(tmp_path, {2: 12, 3: 12}, lambda: None, timeouts=timeouts)
        monkeypatch.setattr(asks, "_forgive", forgive)
        asks.start()
        await until(lambda: len(tries) == 3 and len(kept) >= 3)
        await asks.close()

    asyncio.run(story())
