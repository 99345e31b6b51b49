"""Who may apply and lead: states in doubt, programs too old, and what is kept and told of it."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.node.consensus.fitness import FORK_TOLD_MS, Fitness
from lms_desktop.node.consensus.judge import OwnClock
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.raft.types import Divergence
from lms_desktop.node.recovery.rebuilding import KEPT, REPORT, keep
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school import rulebook
from lms_desktop.school.ledger import Checkpoint
from lms_desktop.school.outcomes import Outcome as Code
from lms_desktop.school.school import RulesRaise
from tests.node.feed.gossips import gossips
from tests.node.ledger_kit import Replica, School
from tests.node.seats import Seat, leading, seats
from tests.node.stations import until

DAY_MS = 24 * 3_600_000


def fitness_of(ledger: Ledger) -> tuple[Fitness, Alarms]:
    told = Alarms()
    return Fitness(OwnClock(SYSTEM, 1), ledger, told), told


def kinds(told: Alarms) -> list[Alarm]:
    return [raised.alarm for raised in told]


# --- programs that are too old -----------------------------------------------------------------------------


def test_a_program_put_back_whose_tables_did_not_change_says_so_at_its_start(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    school, replica = School(), Replica()
    school.do(school.admin, RulesRaise(rulebook.newest_rules() + 1))
    with monkeypatch.context() as newer:
        newer.setattr(rulebook, "newest_rules", lambda: 99)
        assert replica.apply(school.entries)[-1].code == 0
    put_back = Ledger(replica.db, replica)
    fitness, told = fitness_of(put_back)
    assert kinds(told) == [Alarm.OUTDATED]
    assert "Update this machine" in told[Alarm.OUTDATED].remedy
    fitness.mended()
    assert not fitness.applies, "no disk that is mended makes up for rules that are missing"
    assert not Alarm.OUTDATED.unsound, "nothing is broken, so there is nothing to keep"
    put_back.close()


def test_an_altered_ledger_is_another_alarm() -> None:
    school, replica = School(), Replica()
    replica.apply(school.entries)
    replica.ledger.halt_altered(1)
    _, told = fitness_of(replica.ledger)
    assert kinds(told) == [Alarm.HALTED]


def test_what_is_mended_lifts_only_the_halt_that_it_caused() -> None:
    school = School()
    found_at_start, met = Replica(), Replica()
    for replica in (found_at_start, met):
        replica.apply(school.entries[:1])
    found_at_start.ledger.halt_altered(2)
    fitness, told = fitness_of(found_at_start.ledger)
    fitness.mended()
    assert not fitness.applies, "no segment that is healed makes up for an altered tail"
    assert kinds(told) == [Alarm.HALTED]

    fitness, told = fitness_of(met.ledger)
    met.ledger.halt_altered(2)
    fitness.halted()
    fitness.mended()
    assert fitness.applies
    assert not told


# --- states that differ ------------------------------------------------------------------------------------


@pytest.mark.parametrize(("count", "wrong"), [(2, 1), (4, 2)])
def test_where_half_of_the_voters_differ_writes_stop_until_they_do_not(
    tmp_path: Path, count: int, wrong: int
) -> None:
    async def main() -> None:
        async with seats(tmp_path, count) as made:
            all_, verdicts = gossips(made)
            leader = await leading(made)
            await leader.propose(b"before")
            await until(lambda: len({seat.machine.applied for seat in made}) == 1)
            for verdict in verdicts[:wrong]:
                verdict.wrong = True

            def told(kind: Alarm) -> list[Seat]:
                for gossip in all_:
                    gossip.tick()
                return [seat for seat in made if kind in seat.host.alarms]

            await until(lambda: len(told(Alarm.SPLIT)) == count)
            await until(lambda: not any(seat.host.is_leader for seat in made))
            assert not any(seat.host.fitness.applies for seat in made)
            for verdict in verdicts[:wrong]:
                verdict.wrong = False
            await until(lambda: not told(Alarm.SPLIT))
            assert not told(Alarm.DIFFERS)
            await (await leading(made)).propose(b"after")

    asyncio.run(main())


def test_what_a_machine_claimed_before_it_began_again_is_void(tmp_path: Path) -> None:
    """A machine that stopped never reaches that claim, and would hold the other for wrong for ever."""

    async def main() -> None:
        async with seats(tmp_path, 2) as made:
            (right, wrong), verdicts = gossips(made)
            leader = await leading(made)
            await leader.propose(b"x")
            await until(lambda: len({seat.machine.applied for seat in made}) == 1)
            verdicts[1].wrong = True

            def split(applied: int) -> bool:
                verdicts[1].pretended = applied
                for gossip in (right, wrong):
                    gossip.tick()
                return Alarm.SPLIT in made[0].host.alarms

            await until(lambda: split(2))
            await until(lambda: split(99) and right.news[2].status.applied == 99)
            await until(lambda: not split(0))

    asyncio.run(main())


def test_one_voter_of_four_that_differs_stops_alone(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 4) as made:
            all_, verdicts = gossips(made)
            leader = await leading(made)
            await leader.propose(b"x")
            verdicts[0].wrong = True

            def judged() -> bool:
                for gossip in all_:
                    gossip.tick()
                return not made[0].host.fitness.applies and all(1 in each.differing for each in all_[1:])

            await until(judged)
            assert all(seat.host.fitness.applies for seat in made[1:])

    asyncio.run(main())


def test_what_one_leader_says_stops_nobody_and_a_majority_clears_it(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            all_, verdicts = gossips(made)
            leader = await leading(made)
            await leader.propose(b"x")
            await until(lambda: len({seat.machine.applied for seat in made}) == 1)
            index = leader.machine.applied
            for seat in made:
                seat.host.fitness.diverged(Divergence(1, 1, index, bytes(32), bytes(32)))
            assert all(seat.host.fitness.applies for seat in made)
            verdicts[0].wrong = True

            def cleared() -> bool:
                for gossip in all_:
                    gossip.tick()
                return not any(Alarm.DIVERGENCE in seat.host.alarms for seat in made[1:])

            await until(cleared)
            assert Alarm.DIVERGENCE in made[0].host.alarms, "the majority does not have what this machine has"

    asyncio.run(main())


# --- evidence ----------------------------------------------------------------------------------------------


def evidence(folder: Path) -> list[int]:
    return [json.loads((each / REPORT).read_bytes())["applied"] for each in sorted(folder.glob("evidence-*"))]


def facts(applied: int, life: str) -> dict[str, Any]:
    return {"alarms": {"differs": "words"}, "incarnation": life, "applied": applied, "head": "", "digest": ""}


def test_evidence_is_bounded_and_the_first_of_a_life_stays(tmp_path: Path) -> None:
    times_ms = iter(range(0, DAY_MS, 1000))
    clock = Clock(SYSTEM.monotonic_ms, lambda: next(times_ms))
    for applied in range(3):
        keep(tmp_path, facts(applied, "before a rebuild"), clock)
    for applied in range(100, 100 + 2 * KEPT):
        keep(tmp_path, facts(applied, "now"), clock)
        keep(tmp_path, facts(applied, "now"), clock)  # as after the next start
    kept = evidence(tmp_path)
    assert len(kept) == KEPT
    assert kept == [100, *range(100 + KEPT + 1, 100 + 2 * KEPT)]


def test_evidence_that_cannot_be_read_is_no_reason_to_keep_none(tmp_path: Path) -> None:
    (tmp_path / "evidence-20200101-000000").mkdir()
    keep(tmp_path, facts(5, "now"))
    assert len(list(tmp_path.glob("evidence-*"))) == 2


# --- what staff saw elsewhere ------------------------------------------------------------------------------


def alarms_at(replica: Replica, now_ms: int) -> Alarms:
    """What a node that starts then has to tell of it."""
    fitness, alarms = fitness_of(replica.ledger)
    fitness.look_for_fork(now_ms)
    return alarms


def test_a_checkpoint_of_another_ledger_is_an_alarm_on_every_machine_and_after_its_restart() -> None:
    school, replica = School(), Replica()
    replica.apply(school.entries)
    fitness, alarms = fitness_of(replica.ledger)
    now_ms = replica.ledger.stamp
    fitness.look_for_fork(now_ms)
    assert not alarms
    school.do(school.admin, Checkpoint(1, 1, bytes(32)))
    assert replica.apply(school.entries)[-1].code == Code.OTHER_HEAD
    fitness.look_for_fork(now_ms)
    assert f"(entry {len(school.entries)})" in alarms[Alarm.FORK].words
    assert kinds(alarms_at(replica, now_ms)) == [Alarm.FORK], "the node's restart does not end it"
    fitness.look_for_fork(now_ms + FORK_TOLD_MS + DAY_MS)
    assert not alarms, "it ends by itself"


def test_an_old_entry_that_is_applied_again_raises_no_alarm() -> None:
    school, replica = School(), Replica()
    school.do(school.admin, Checkpoint(1, 1, bytes(32)))
    replica.apply(school.entries)
    assert not alarms_at(replica, school.entries[-1].stamp + FORK_TOLD_MS + DAY_MS)


def test_a_restart_of_the_school_settles_which_records_count() -> None:
    school, replica = School(), Replica()
    school.do(school.admin, Checkpoint(1, 1, bytes(32)))
    replica.apply(school.entries)
    assert alarms_at(replica, replica.ledger.stamp)
    replica.db.execute("INSERT INTO school_epochs VALUES (2, ?, 0, 1, 1)", (len(school.entries) + 1,))
    assert not alarms_at(replica, replica.ledger.stamp)
