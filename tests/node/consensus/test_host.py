"""The host over real links, real SQLite and the real core: proposals, refusals, full disks, crashes."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node.consensus.applying import Applied, NotAccepted, Result
from lms_desktop.node.consensus.judge import AHEAD_MS, SETTLED_MS
from lms_desktop.node.ledger.clock import SetBack
from lms_desktop.node.links.transport import NO_TERM, Sender
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    Server,
    VoteReply,
)
from lms_desktop.trust.wire import decode
from tests.bench.opaque import chain
from tests.node.seats import Seat, leading, run, seats
from tests.node.stations import LoopTime, Station, until


def limit_pages(seat: Seat, more: int | None) -> None:
    """Let the database grow by so many pages only; None: freely."""
    db = seat.storage.db
    (pages,) = db.execute("PRAGMA page_count").fetchone()
    db.execute(f"PRAGMA max_page_count={pages + more if more is not None else 1 << 30}")


def test_proposals_are_answered_once_in_order_and_applied_everywhere(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            results = await asyncio.gather(*(leader.propose(b"%d" % n) for n in range(200)))
            applied = [result for result in results if isinstance(result, Applied)]
            assert len(applied) == 200
            assert [each.index for each in applied] == sorted({each.index for each in applied})
            assert [each.stamp for each in applied] == sorted(each.stamp for each in applied)
            expected = [b"%d" % n for n in range(200)]
            await until(lambda: all(seat.rows() == expected for seat in made))
            index = applied[-1].index
            await until(lambda: all(len(seat.host.holders(index)) == 3 for seat in made))
            assert all(seat.host.entry(index) == leader.host.entry(index) for seat in made)

    run(main)


def test_a_follower_names_the_leader_instead(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            follower = next(seat for seat in made if seat is not leader)
            await until(lambda: follower.host.leader is not None)
            result = await follower.propose(b"x")
            assert result == NotAccepted("not the leader", leader.station.number)

    run(main)


def test_a_term_far_ahead_is_entered_and_one_that_would_be_the_last_is_not(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            liar = next(seat for seat in made if seat is not leader)
            me, links = leader.station.number, leader.station.links
            last, far = (1 << 63) - 1, 1 << 40
            await until(lambda: liar.station.links.send(me, VoteReply(last, False, False, NO_MATCH)))
            await until(lambda: links.dropped.senders[NO_TERM] == {liar.station.number})
            assert leader.host.raft.term < far
            assert liar.station.links.send(me, VoteReply(far, False, False, NO_MATCH))
            await until(lambda: all(seat.host.raft.term > far for seat in made))
            result = await (await leading(made)).propose(b"x")
            assert isinstance(result, Applied)

    run(main)


def test_a_machine_does_not_vote_in_the_place_of_its_earlier_life(tmp_path: Path) -> None:
    async def main() -> None:
        station = Station(1)
        earlier = Server(1, bytes(16))
        seat = Seat(tmp_path, station, [earlier, Server(2, bytes(16))])
        assert seat.host.voters == (1, 2)
        assert not seat.host.votes
        seat.close()
        await station.close()

    run(main)


def test_a_lone_leader_accepts_nothing_and_forgets_nothing(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            others = [seat for seat in made if seat is not leader]
            for seat in others:
                await seat.station.links.close()
            done: list[Result] = []
            leader.host.propose(b"alone", done.append)
            await until(lambda: not leader.host.is_leader)
            assert not leader.rows()
            assert not [result for result in done if isinstance(result, Applied)]

    run(main)


def test_applied_rows_that_were_not_fsynced_are_applied_again(tmp_path: Path) -> None:
    timeouts = Timeouts(flush_delay_s=600.0)  # the log is durable, the last rows are not

    async def main() -> None:
        async with seats(tmp_path, 1, timeouts=timeouts) as (seat,):
            await leading([seat])
            await asyncio.gather(*(seat.propose(b"%d" % n) for n in range(10)))
            rows = seat.rows()
            seat.stop_now()
            seat.open()
            assert seat.machine.applied < 12
            await until(lambda: seat.rows() == rows)

    run(main)


def test_applied_rows_become_durable_where_nothing_follows(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 1) as (seat,):
            await leading([seat])
            for number in range(10):
                await seat.propose(b"%d" % number)
            with closing(sqlite3.connect(seat.storage.path)) as beside:
                await until(lambda: beside.execute("SELECT count(*) FROM opaque").fetchone() == (10,))

    run(main)


def test_a_full_disk_is_shown_loses_nothing_and_heals(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 1) as (seat,):
            await leading([seat])
            await seat.propose(b"before")
            limit_pages(seat, 4)
            results = [await seat.propose(bytes(4000))]
            done: list[Result] = []
            while not seat.host.full:
                seat.host.propose(bytes(4000), done.append)
                await asyncio.sleep(0)
            assert "disk is full" in seat.host.alarms[Alarm.DISK].words
            assert "goes on by itself" in seat.host.alarms[Alarm.DISK].remedy
            refused = await seat.propose(b"meanwhile")
            assert isinstance(refused, NotAccepted)
            assert "disk is full" in refused.reason
            limit_pages(seat, None)
            await until(lambda: not seat.host.full)
            await until(lambda: seat.host.is_leader)
            results.append(await seat.propose(b"after"))
            assert Alarm.DISK not in seat.host.alarms
            rows = seat.rows()
            assert (rows[0], rows[-1]) == (b"before", b"after")
            assert b"meanwhile" not in rows
            accepted = [each.index for each in results + done if isinstance(each, Applied)]
            assert len(rows) >= len(accepted) + 1
            assert len(set(accepted)) == len(accepted)

    run(main)


def test_a_follower_with_a_full_disk_catches_up(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            await leader.propose(b"before")
            follower = next(seat for seat in made if seat is not leader)
            await until(lambda: follower.rows() == [b"before"])
            limit_pages(follower, 2)
            for _ in range(20):
                assert isinstance(await leader.propose(bytes(4000)), Applied)
            await until(lambda: follower.host.full)
            limit_pages(follower, None)
            await until(lambda: follower.rows() == leader.rows())

    run(main)


def test_leadership_is_handed_over_when_the_leader_closes(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            others = [seat for seat in made if seat is not leader]
            await until(lambda: all(seat.host.leader is not None for seat in others))
            await leader.host.hand_over(within_s=60.0)
            assert not leader.host.is_leader
            await until(lambda: any(seat.host.is_leader for seat in others))

    run(main)


def test_a_leader_whose_ledger_stopped_hands_over(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            await leader.propose(b"x")
            leader.machine.halted = "an entry needs a newer version"
            leader.host.fitness.halted()
            others = [seat for seat in made if seat is not leader]
            following = await leading(others)
            assert isinstance(await following.propose(b"y"), Applied)
            assert not leader.host.is_leader

    run(main)


def test_a_voter_that_is_no_keeper_gets_no_vote(tmp_path: Path) -> None:
    """The followers refuse the leader's entry, tell IT, and follow it no more in that term."""

    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            await leader.propose(b"x")
            others = [seat for seat in made if seat is not leader]
            await until(lambda: all(seat.machine.applied == leader.machine.applied for seat in made))
            for seat in others:
                seat.machine.electable = {1, 2, 3}
            stranger = Server(9, bytes(16))
            current = leader.host.raft.configuration
            leader.host.propose_configuration(
                Configuration.of([*current.voters, stranger], current.learners), lambda result: None
            )
            await until(
                lambda: any(
                    "machine 9 to vote" in raised.words for seat in others for raised in seat.host.alarms
                )
            )
            await until(lambda: any(seat.host.is_leader for seat in others))
            assert all(9 not in seat.host.voters for seat in others)

    run(main)


@pytest.mark.parametrize("ahead_s", [60, 7200])
def test_stamps_of_a_leader_that_is_ahead(tmp_path: Path, ahead_s: int) -> None:
    """A minute is taken; with two hours, the others elect somebody else and nothing of it is kept."""

    async def main() -> None:
        offset = [0]
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            await leader.propose(b"x")
            leader.host.clock = Clock(leader.host.clock.monotonic_ms, lambda: SYSTEM.utc_ms() + offset[0])
            offset[0] = ahead_s * 1000
            done: list[Result] = []
            leader.host.propose(b"ahead", done.append)
            if ahead_s == 60:
                await until(lambda: done and isinstance(done[0], Applied))
                return
            others = [seat for seat in made if seat is not leader]
            term = leader.host.raft.term

            def another_leads() -> bool:
                if leader.host.is_leader and leader.host.raft.term > term and len(leader.host._pending) == 0:
                    leader.host.propose(
                        b"ahead", done.append
                    )  # it came back: for as long as it writes nothing
                return any(seat.host.is_leader for seat in others)

            await until(another_leads)
            following = next(seat for seat in others if seat.host.is_leader)
            result = await following.propose(b"right")
            assert isinstance(result, Applied)
            assert abs(result.stamp - SYSTEM.utc_ms()) < 60_000
            await until(lambda: all(seat.rows() == [b"x", b"right"] for seat in made))

    run(main)


def test_an_append_is_judged_though_the_one_before_it_came_in_the_same_moment(tmp_path: Path) -> None:
    async def main() -> None:
        async with seats(tmp_path, 3) as made:
            leader = await leading(made)
            follower = next(seat for seat in made if seat is not leader)
            await leader.propose(b"x")
            await until(lambda: follower.rows() == [b"x"])
            came: list[tuple[Sender, AppendEntries]] = []
            follower.station.links.on(AppendEntries, lambda sender, append: came.append((sender, append)))
            await until(lambda: came)
            sender, heartbeat = came[-1]
            term, last = heartbeat.term, follower.host.raft.log.last
            for stamp in (SYSTEM.utc_ms(), SYSTEM.utc_ms() + 2 * AHEAD_MS):
                head = chain(last.head, last.index + 1, term, EntryType.COMMAND, stamp, b"y")
                entry = Entry(last.index + 1, term, EntryType.COMMAND, stamp, b"y", head)
                append = AppendEntries(term, heartbeat.round, last.index, term, last.head, 0, (), (entry,))
                follower.host._receive(sender, append)
                last = entry.position
            await until(lambda: follower.host.raft.log.last.index >= last.index - 1)
            assert follower.host.raft.log.last.index == last.index - 1
            assert any("s ahead" in raised.words for raised in follower.host.alarms)

    run(main)


@pytest.mark.parametrize("machines", [1, 3])
def test_the_classes_time_goes_back_once_its_clocks_are_right_again(tmp_path: Path, machines: int) -> None:
    """All were two hours ahead when something was written; of three, a majority must have the same time. The
    third was off then, and takes what was decided by clocks other than its own."""

    async def main() -> None:
        ahead = [2 * 3_600_000]
        uptime = LoopTime()
        clock = Clock(lambda: uptime.now_ms() + SETTLED_MS, lambda: SYSTEM.utc_ms() + ahead[0])
        async with seats(tmp_path, machines, clock) as made:
            leader = await leading(made)
            await leader.propose(b"all are on")
            away = next((seat for seat in made if seat is not leader), None)
            if away is not None:
                away.close()
            await leader.propose(b"ahead")
            ahead[0] = 0
            if machines > 1:
                early = await leader.propose(b"nobody else was heard yet")
                assert isinstance(early, Applied)
                assert early.stamp > SYSTEM.utc_ms() + AHEAD_MS
                leader.host.fitness.clock_heard(leader.station.number % 3 + 1, clock.utc_ms(), (1, 2, 3))
                assert away is not None
                away.open()
            await leader.propose(b"now it is known")
            result = await leader.propose(b"right")
            assert isinstance(result, Applied)
            assert abs(result.stamp - SYSTEM.utc_ms()) < AHEAD_MS
            await until(lambda: all(seat.rows() == leader.rows() for seat in made))
            last = made[-1].host
            log = [last.entry(index) for index in range(1, last.raft.log.last.index + 1)]
            (told,) = [each.payload for each in log if each is not None and each.type == EntryType.CLOCK]
            assert abs(decode(SetBack, told).by - 2 * 3_600_000) < AHEAD_MS

    run(main)
