"""Machines without a vote: fed by anyone, in a tree that nobody plans, whoever dies, lies or falls silent."""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.node.errors import PeerError
from lms_desktop.node.feed import feed
from lms_desktop.node.links.transport import FALSE_FEED
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.raft.types import SetClock
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server, encode_configuration
from lms_desktop.protocol.peers import FedElsewhere, FedEntries, FedSegments, Feed
from lms_desktop.school.machines import MachineSet
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.trust.envelope import make_payload
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.signed import HeadAnnouncement
from tests.node.classroom import VOTERS
from tests.node.feeding import Feeding, Place, feeding
from tests.node.ledger_kit import Author
from tests.node.stations import WAIT_S, now_ms, until


def run(main: Callable[[], Coroutine[None, None, None]]) -> None:
    asyncio.run(main())


def test_a_tree_grows_by_itself_and_the_leader_feeds_nobody(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(feed, "MAX_CLIENTS", 2)
    timeouts = Timeouts(feed_leader_fallback_s=600.0)  # then the leader would feed them

    async def main() -> None:
        async with feeding(tmp_path, 7, timeouts=timeouts) as lab:
            await lab.reached(await lab.write(3))
            fed = [lab.places[number] for number in lab.fed]

            def grown() -> bool:
                """On a busy computer another voter may come to lead, and sends away whom it fed."""
                leader = next((place for place in lab.places.values() if place.host.is_leader), None)
                return (
                    leader is not None
                    and not leader.server.fed
                    and any(place.server.fed for place in fed)  # four places at voters, seven fed
                    and all(place.client.upstream and place.host.leader == leader.number for place in fed)
                    and all(len(place.host.holders(place.host.applied)) >= 2 for place in fed)
                )

            await until(grown)
            assert all(len(place.server.fed) <= 2 for place in lab.places.values())
            assert not any(place.host.votes for place in fed)
            assert not any(place.host.raft.configuration.learners for place in lab.places.values())

    run(main)


def test_in_a_quiet_school_all_machines_hear_on_that_it_is_led(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(feed, "MAX_CLIENTS", 1)
    timeouts = Timeouts(feed_leader_fallback_s=600.0)

    async def main() -> None:
        async with feeding(tmp_path, 3, timeouts=timeouts) as lab:
            await lab.reached(await lab.write())
            quiet, fed = now_ms(), [lab.places[number] for number in lab.fed]

            def heard() -> list[int]:
                return [place.server.latest.stamp if place.server.latest else 0 for place in fed]

            await until(lambda: min(heard()) > quiet + 1000)
            assert any(place.server.fed for place in fed), "two places at voters, three fed"

    run(main)


def test_who_is_fed_takes_the_time_that_was_set_right(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 1) as lab:
            leader = await lab.leader()
            leader.host.clock = Clock(leader.host.clock.monotonic_ms, lambda: now_ms() + 100_000)
            await lab.reached(await lab.write())
            leader.host.clock = SYSTEM
            leader.host.step(SetClock(now_ms(), b""))
            await lab.reached(await lab.write())
            assert all(place.ledger.stamp < now_ms() + 50_000 for place in lab.places.values())

    run(main)


def test_whoever_is_fed_by_a_machine_that_goes_is_fed_by_another(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 1) as lab:
            (number,) = lab.fed
            await lab.reached(await lab.write())
            fed = lab.places[number].client
            await until(lambda: fed.upstream)
            upstream = fed.upstream
            assert upstream in VOTERS
            await lab.stop(upstream)
            await lab.reached(await lab.write())
            await until(lambda: fed.upstream not in (None, upstream))

    run(main)


def test_a_machine_that_knows_only_the_leader_is_fed_by_it(tmp_path: Path) -> None:
    timeouts = Timeouts(feed_leader_fallback_s=0.5)

    async def main() -> None:
        async with feeding(tmp_path, 1, timeouts=timeouts) as lab:
            place, leader = lab.places[lab.fed[0]], await lab.leader()
            place.station.links.set_peers({leader.number: leader.station.peer()})
            await lab.reached(await lab.write())

    run(main)


def test_machines_that_pass_nothing_on_starve_nobody(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feed, "MAX_CLIENTS", 2)
    timeouts = Timeouts(
        feed_leader_fallback_s=0.5,
        feed_poll_ms=200,
        feed_request_timeout_s=0.8,
        feed_busy_backoff_s=0.1,
        feed_unreachable_backoff_s=0.1,
    )

    async def main() -> None:
        async with feeding(tmp_path, 5, timeouts=timeouts) as lab:
            leader = await lab.leader()
            *silent, late = lab.fed
            await lab.stop(late)
            for number in silent:
                lab.places[number].station.links.serve(Feed, lambda *_: asyncio.sleep(60, FedElsewhere(())))
            voters = [lab.places[number] for number in VOTERS if number != leader.number]
            await until(lambda: all(len(place.server.fed) == 2 for place in voters))
            lab.start(late)
            await lab.reached(await lab.write())

    run(main)


def test_a_machine_far_behind_comes_up_by_other_fed_machines_and_voters(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 2) as lab:
            late, other = lab.fed
            await lab.stop(late)
            index = 0
            for _ in range(5):
                index = await lab.write(300)
            await lab.reached(index)
            place = lab.start(late)
            place.client._tips = [other]
            await lab.reached(index)

    run(main)


def test_who_has_other_records_is_told_so_also_of_what_lies_in_segments(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Storage, "open", partial(Storage.open, size=8))

    async def main() -> None:
        async with feeding(tmp_path, 1) as lab:
            await lab.reached(await lab.write(16))
            leader, links = await lab.leader(), lab.places[lab.fed[0]].station.links
            voter = next(lab.places[number] for number in VOTERS if number != leader.number)
            await voter.upkeep._tidy()
            await until(lambda: voter.host.raft.log.base.index >= 8)
            ours = voter.storage.head_at(5)
            answer = await links.request(voter.number, Feed(5, ours, 0, False), WAIT_S)
            assert isinstance(answer, FedSegments)
            answer = await links.request(voter.number, Feed(5, bytes(32), 0, False), WAIT_S)
            assert isinstance(answer, FedEntries)
            said = HeadAnnouncement.parse(answer.announcement or b"")
            assert (said.index, said.head) == (5, ours)

    run(main)


Answer = Callable[[Feeding, Place, Place, int], FedEntries | FedSegments]


def _real(speaker: Place, at: int, key: SigningKey | None = None, **changed: object) -> HeadAnnouncement:
    """A voter's announcement of that entry, changed in places and signed with its key or another."""
    entry = speaker.host.entry(at)
    assert entry is not None
    said: dict[str, object] = {
        "voter": speaker.number,
        "epoch": 1,
        "term": speaker.host.raft.term,
        "leader": speaker.host.leader or 0,
        "index": at,
        "head": entry.head,
        "stamp": now_ms(),
        "holders": speaker.host.held(),
    } | changed
    signing = key or speaker.station.identity.signing
    return HeadAnnouncement(**said).sign(speaker.school.cluster_id, signing)  # type: ignore[arg-type]


def _entries(voter: Place, after: int, index: int) -> tuple[Entry, ...]:
    return tuple(voter.storage.entries(after + 1, index + 1, 1 << 20))


def _altered(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    entries = [replace(each, stamp=each.stamp + 1) for each in _entries(voter, after, voter.host.applied)]
    return FedEntries(tuple(entries), _real(voter, voter.host.applied).raw)


def _omitted(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    entries = _entries(voter, after, voter.host.applied)
    return FedEntries(entries[1:], _real(voter, voter.host.applied).raw)


def _cut(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    entries = _entries(voter, after, voter.host.applied - 1)
    return FedEntries(entries, _real(voter, voter.host.applied).raw)


def _beyond(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    return FedEntries(_entries(voter, after, voter.host.applied), _real(voter, after).raw)


def _forged(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    said = _real(voter, voter.host.applied, SigningKey.generate())
    return FedEntries(_entries(voter, after, voter.host.applied), said.raw)


def _of_no_keeper(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    said = _real(voter, voter.host.applied, liar.station.identity.signing, voter=liar.number)
    return FedEntries(_entries(voter, after, voter.host.applied), said.raw)


def _of_another_epoch(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    said = _real(voter, voter.host.applied, epoch=2)
    return FedEntries(_entries(voter, after, voter.host.applied), said.raw)


def _malformed(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    return FedEntries(("x",), _real(voter, voter.host.applied).raw)  # type: ignore[arg-type]


def _bad_payload(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    (entry,) = _entries(voter, after, after + 1)
    return FedEntries((replace(entry, payload=b"\xc1"),), _real(voter, after + 1).raw)


def _forged_word(lab: Feeding, voter: Place, liar: Place, after: int) -> FedEntries:
    said = _real(voter, after, SigningKey.generate(), leader=liar.number, stamp=1 << 61)
    return FedEntries((), said.raw)


def _no_segment(lab: Feeding, voter: Place, liar: Place, after: int) -> FedSegments:
    return FedSegments(_real(voter, voter.host.applied).raw, voter.host.raft.term, now_ms())


LIES: tuple[Answer, ...] = (
    _altered,
    _omitted,
    _cut,
    _beyond,
    _forged,
    _of_no_keeper,
    _of_another_epoch,
    _malformed,
    _bad_payload,
    _forged_word,
    _no_segment,
)


def test_a_lying_source_is_found_avoided_counted_and_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lms_desktop.node.feed.feed.DOUBTS", 1)

    async def main() -> None:
        async with feeding(tmp_path, 2) as lab:
            liar, victim = (lab.places[number] for number in lab.fed)
            voter = lab.places[VOTERS[0]]
            await lab.reached(await lab.write(2))
            lie = LIES[0]

            liar.station.links.serve(Feed, lambda _, asked: lie(lab, voter, liar, asked.after))
            for lie in LIES:
                index = await lab.leave_behind(victim.number, 3)
                victim = lab.start(victim.number)
                leaders: set[int | None] = set()
                victim.host.on_role_change(lambda: leaders.add(victim.host.leader))  # noqa: B023
                victim.client._tips = [liar.number]
                await until(lambda: victim.client.lies[liar.number] == 1)  # noqa: B023  # awaited at once
                assert victim.station.links.dropped[FALSE_FEED] == 1, lie
                assert f"Machine {liar.number}" in victim.host.alarms[Alarm.FEED].words, lie
                await lab.reached(index)
                assert victim.client.lies == {liar.number: 1}, lie
                assert victim.client.upstream != liar.number, lie
                assert victim.host.raft.log.last.head == voter.host.raft.log.last.head, lie
                assert liar.number not in leaders, lie

    run(main)


def test_an_announcement_of_a_machine_that_became_a_keeper_later_is_no_lie(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 2) as lab:
            honest, victim = (lab.places[number] for number in lab.fed)
            voter = lab.places[VOTERS[0]]
            await lab.reached(await lab.write())
            index = await lab.leave_behind(victim.number)
            asked = asyncio.Event()

            def answer(_: object, question: Feed) -> FedEntries:
                asked.set()
                return _of_no_keeper(lab, voter, honest, question.after)

            honest.station.links.serve(Feed, answer)
            victim = lab.start(victim.number)
            victim.client._tips = [honest.number]
            await asked.wait()
            await lab.reached(index)
            assert not victim.client.lies
            assert Alarm.FEED not in victim.host.alarms

    run(main)


def test_a_source_that_repeats_what_was_true_is_left(tmp_path: Path) -> None:
    timeouts = Timeouts(feed_stale_after_s=0.3)

    async def main() -> None:
        async with feeding(tmp_path, 2, timeouts=timeouts) as lab:
            stale, victim = (lab.places[number] for number in lab.fed)
            await lab.reached(await lab.write())
            await lab.stop(victim.number)
            old = _real(lab.places[VOTERS[0]], lab.places[VOTERS[0]].host.applied).raw
            asked = asyncio.Event()

            async def answer(*_: object) -> FedEntries:
                asked.set()
                await asyncio.sleep(0.05)
                return FedEntries((), old)

            stale.station.links.serve(Feed, answer)
            victim = lab.start(victim.number)
            victim.client._tips = [stale.number]
            index = await lab.write()
            await asked.wait()
            await lab.reached(index)
            assert victim.client.upstream != stale.number
            assert not victim.client.lies, "old news may be an honest machine's that is cut off"

    run(main)


def test_who_leads_is_not_believed_of_a_machine_that_is_no_keeper(tmp_path: Path) -> None:
    timeouts = Timeouts(feed_stale_after_s=0.5)

    async def main() -> None:
        async with feeding(tmp_path, 2, timeouts=timeouts) as lab:
            stranger, victim = (lab.places[number] for number in lab.fed)
            await lab.reached(await lab.write())
            await lab.stop(victim.number)
            asked: list[int] = []

            def answer(_: object, question: Feed) -> FedEntries:
                asked.append(question.after)
                key, number = stranger.station.identity.signing, stranger.number
                words: dict[str, object] = {"voter": number, "leader": number, "holders": ((number, 1),)}
                return FedEntries((), _real(stranger, question.after, key, **words).raw)

            stranger.station.links.serve(Feed, answer)
            victim = lab.start(victim.number)
            leaders: set[int | None] = set()
            victim.host.on_role_change(lambda: leaders.add(victim.host.leader))
            victim.client._tips = [stranger.number]
            await until(lambda: len(asked) > 2)
            await lab.reached(await lab.write())
            await until(lambda: victim.host.leader is not None)
            assert stranger.number not in leaders

    run(main)


def test_a_source_that_offers_segments_which_never_come_is_left(tmp_path: Path) -> None:
    timeouts = Timeouts(feed_segment_timeout_s=1.0)

    async def main() -> None:
        async with feeding(tmp_path, 2, timeouts=timeouts) as lab:
            source, victim = (lab.places[number] for number in lab.fed)
            voter = lab.places[VOTERS[0]]
            await lab.reached(await lab.write())
            index = await lab.leave_behind(victim.number)
            asked = asyncio.Event()

            def answer(*_: object) -> FedSegments:
                asked.set()
                return FedSegments(_real(voter, index).raw, voter.host.raft.term, now_ms())

            source.station.links.serve(Feed, answer)
            victim = lab.start(victim.number)
            victim.client._fetch = lambda position: True  # as if a segment ended there
            victim.client._tips = [source.number]
            await asked.wait()
            await lab.reached(index)
            assert not victim.client.lies

    run(main)


@pytest.mark.parametrize("votes", [True, False])
def test_a_machine_that_hears_no_keeper_believes_no_stranger(tmp_path: Path, votes: bool) -> None:
    timeouts = Timeouts(feed_isolation_timeout_s=0.5, voter_leader_timeout_ms=300, feed_stale_backoff_s=0.2)

    async def main() -> None:
        async with feeding(tmp_path, 2, timeouts=timeouts) as lab:
            index = await lab.write()
            await lab.reached(index)
            leader = await lab.leader()
            last = next(lab.places[number] for number in VOTERS if number != leader.number)
            stranger, fed = (lab.places[number] for number in lab.fed)
            victim = last if votes else fed
            author = Author(lab.school.admin.number, lab.school.admin.key, random_bytes(16))
            person = PersonAdd("forged", "forged", Role.STUDENT, SigningKey.generate().public)
            payload = make_payload(lab.school.sign(author, person).raw, [])

            def answer(_: object, question: Feed) -> FedEntries:
                before = stranger.host.entry(question.after)
                assert before is not None
                place = before.index + 1, before.term, 1, now_ms(), payload
                entry = Entry(*place, victim.ledger.entry_head(before.head, *place))
                junk: dict[str, object] = {"voter": 999, "index": entry.index, "head": entry.head}
                return FedEntries((entry,), _real(stranger, before.index, None, **junk).raw)

            stranger.station.links.serve(Feed, answer)
            for number in {*VOTERS, fed.number} - {victim.number}:
                await lab.stop(number)
            head = victim.host.raft.log.last.head
            await until(lambda: Alarm.STRANDED in victim.host.alarms)
            assert "is: 999." in victim.host.alarms[Alarm.STRANDED].words
            assert (victim.host.raft.commit, victim.host.raft.log.last.head) == (index, head)

    run(main)


def test_a_machine_with_an_empty_ledger_is_fed_from_the_genesis_on(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 1) as lab:
            (number,) = lab.fed
            await lab.reached(await lab.write(5))
            await lab.stop(number)
            entries, lab.school.entries = lab.school.entries, []
            for part in (tmp_path / str(number)).glob("ledger.db*"):
                part.unlink()
            place = lab.start(number)
            lab.school.entries = entries
            assert place.host.applied == 0
            index = await lab.write()
            await lab.reached(index)
            assert place.ledger.is_enrolled(number)
            assert not place.client.lies

    run(main)


def test_a_founder_whose_ledger_was_lost_is_fed_by_keepers_that_all_came_after_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It comes to its own joining with the first entry, long before the ledger names those who feed it."""
    monkeypatch.setattr(feed, "MAX_FED", 4)

    async def main() -> None:
        lab = Feeding(tmp_path, 3)
        school, founder = lab.school, VOTERS[0]
        for number in lab.fed:
            school.do(school.admin, MachineSet(number, None, True, None, False))
        for number in VOTERS[1:]:
            school.do(school.admin, MachineSet(number, None, None, None, True))
        voters = [Server(number, school.identities[number].incarnation) for number in lab.fed]
        school.append(EntryType.CONFIG, encode_configuration(Configuration.of(voters), len(school.entries)))
        try:
            for number in lab.fed:
                lab.start(number)
            await lab.leader()
            entries, school.entries = school.entries, []
            lost = lab.start(founder)
            school.entries = entries
            assert lost.host.applied == 0
            await lab.reached(await lab.write())
            assert not lost.client.lies
        finally:
            for number in list(lab.places):
                await lab.places.pop(number).stop()

    run(main)


def test_malformed_questions_are_refused(tmp_path: Path) -> None:
    async def main() -> None:
        async with feeding(tmp_path, 1) as lab:
            await lab.leader()
            links = lab.places[lab.fed[0]].station.links
            for question in (
                Feed(1, b"short", 0, False),
                Feed(-1, bytes(32), 0, False),
                Feed(1, bytes(32), 1 << 40, False),
                Feed(1, bytes(32), 0, 0),  # type: ignore[arg-type]
            ):
                with pytest.raises(PeerError) as refusal:
                    await links.request(VOTERS[0], question, WAIT_S)
                assert refusal.value.code == "malformed"

    run(main)
