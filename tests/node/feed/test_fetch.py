"""Segments from other machines: proven before they count, whoever gives them; gone on with after a halt."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from functools import wraps
from pathlib import Path
from random import Random
from typing import Any, ParamSpec

import pytest
from msgspec.structs import replace

from lms_desktop.node.feed import fetch
from lms_desktop.node.feed.fetch import Fetcher, SegmentServer
from lms_desktop.node.links import sources
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.storage.compaction import compact
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.consensus import Entry, Position
from lms_desktop.protocol.peers import GetBodies, GetSpine
from lms_desktop.school.people import WrappedKeysSet
from lms_desktop.trust.envelope import erase
from lms_desktop.trust.wire import encode
from tests.node.ledger_kit import School
from tests.node.stations import Station, stations, until
from tests.node.storage.kit import (
    SIZE,
    configuration,
    configuration_of,
    filled,
    killed,
    log,
    opened,
    read,
    run,
)

P = ParamSpec("P")


def on_a_loop(test: Callable[P, Coroutine[None, None, None]]) -> Callable[P, None]:
    """The test, run on a loop of its own."""

    @wraps(test)
    def run_it(*arguments: P.args, **named: P.kwargs) -> None:
        asyncio.run(test(*arguments, **named))

    return run_it


ENTRIES = log(4 * SIZE)
TARGET = Position(
    3 * SIZE, ENTRIES[3 * SIZE - 1].term, ENTRIES[3 * SIZE - 1].head, ENTRIES[3 * SIZE - 1].stamp
)


class Away:
    """Fetches onto station 1 into a storage of its own; `reached` are the positions that it was told."""

    def __init__(self, station: Station, storage: Storage, sources: Sequence[int]) -> None:
        self.storage = storage
        self.reached: list[Position] = []
        self.failures: list[Exception] = []
        self.fetcher = Fetcher(
            storage,
            station.links,
            lambda: sources,
            configuration_of,
            self.install,
            self.failures.append,
            Random(1),
        )

    def install(self, position: Position) -> None:
        self.storage.install(position)
        self.storage.commit()
        self.reached.append(position)

    async def whole(self) -> None:
        self.fetcher.want(TARGET)
        await until(lambda: self.failures or (self.reached and self.reached[-1] == TARGET))


@asynccontextmanager
async def room(
    folder: Path, count: int, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> AsyncIterator[tuple[list[Station], list[Storage]]]:
    """Station 1 has nothing; the others hold the log, three segments of it moved."""
    async with stations(*range(1, count + 1), timeouts=timeouts) as made:
        storages = []
        for station in made:
            path = folder / str(station.number)
            path.mkdir(parents=True)
            if station.number == 1:
                storages.append(opened(path))
                continue
            storages.append(filled(path, ENTRIES))
            for _ in range(3):
                run(compact(storages[-1], configuration_of))
            SegmentServer(storages[-1], station.links)
        yield made, storages
        for storage in storages:
            storage.close()


@on_a_loop
async def test_a_machine_without_a_log_gets_the_same_bytes_segment_by_segment(tmp_path: Path) -> None:
    async with room(tmp_path, 3) as (made, storages):
        away = Away(made[0], storages[0], [2, 3])
        await away.whole()
        assert [position.index for position in away.reached] == [SIZE, 2 * SIZE, 3 * SIZE]
        assert read(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        assert storages[0].segments.history() == storages[1].segments.history()
        for file in (tmp_path / "1" / "segments").iterdir():
            assert file.read_bytes() == (tmp_path / "2" / "segments" / file.name).read_bytes()
        await away.fetcher.close()


@pytest.mark.parametrize("kind", [GetSpine, GetBodies])
@on_a_loop
async def test_a_liar_is_avoided_and_nothing_of_it_is_kept(tmp_path: Path, kind: type[Request[Any]]) -> None:
    async with room(tmp_path, 3) as (made, storages):
        asked = []

        def lie(_: object, question: GetSpine | GetBodies) -> bytes | tuple[bytes]:
            asked.append(question)
            if isinstance(question, GetBodies):
                return (b"no such payload",)
            spine = bytearray(storages[1].segments.spine(question.segment))
            spine[-1] ^= 1
            return bytes(spine)

        made[1].links.serve(kind, lie)
        away = Away(made[0], storages[0], [2, 3])
        await away.whole()
        assert len(asked) <= fetch.AT_ONCE
        assert read(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        await away.fetcher.close()


@on_a_loop
async def test_a_position_within_a_segment_is_refused_and_no_donor_blamed(
    tmp_path: Path,
) -> None:
    async with room(tmp_path, 2) as (made, storages):
        away = Away(made[0], storages[0], [2])
        entry = ENTRIES[2 * SIZE + 1]
        assert not away.fetcher.want(Position(entry.index, entry.term, entry.head, entry.stamp))
        await away.whole()
        assert not away.failures
        await away.fetcher.close()


@on_a_loop
async def test_donors_do_not_rest_for_long_over_a_position_that_nobody_proved(tmp_path: Path) -> None:
    timeouts = Timeouts(segment_peer_backoff_s=0.1)
    async with room(tmp_path, 2, timeouts=timeouts) as (made, storages):
        away = Away(made[0], storages[0], [2])
        away.fetcher.timeouts = Timeouts(segment_stall_timeout_s=0.3)
        assert away.fetcher.want(replace(TARGET, head=bytes(32)), proven=False)
        await until(lambda: away.failures)
        away.fetcher.timeouts = timeouts
        away.failures.clear()
        await away.whole()
        assert not away.failures
        await away.fetcher.close()


@on_a_loop
async def test_a_silent_machine_is_dropped(tmp_path: Path) -> None:
    timeouts = Timeouts(transfer_request_timeout_s=2.0)
    async with room(tmp_path, 3, timeouts=timeouts) as (made, storages):
        asked = []

        async def keep_silent(_: object, question: object) -> None:
            asked.append(question)
            await asyncio.sleep(60)

        made[1].links.serve(GetSpine, keep_silent)
        made[1].links.serve(GetBodies, keep_silent)
        away = Away(made[0], storages[0], [2, 3])
        await away.whole()
        assert len(asked) <= fetch.AT_ONCE
        assert storages[0].base == TARGET
        await away.fetcher.close()


@on_a_loop
async def test_a_fetch_goes_on_where_it_was_stopped(tmp_path: Path) -> None:
    async with room(tmp_path, 2) as (made, storages):
        server = SegmentServer(storages[1], made[1].links)
        stopped = asyncio.Event()
        asked = set()

        async def give_the_first_until_stopped(sender: Sender, question: GetBodies) -> Any:
            if stopped.is_set():
                asked.add(question.segment)
            elif question.segment != 0:
                await stopped.wait()
            return await server._give_bodies(sender, question)

        made[1].links.serve(GetBodies, give_the_first_until_stopped)
        away = Away(made[0], storages[0], [2])
        away.fetcher.want(TARGET)
        await until(lambda: away.reached)
        await away.fetcher.close()
        storages[0] = killed(storages[0])
        assert storages[0].base.index == SIZE
        stopped.set()
        again = Away(made[0], storages[0], [2])
        await again.whole()
        assert not again.failures
        assert asked == {1, 2}
        assert read(storages[0], 3 * SIZE) == ENTRIES[: 3 * SIZE]
        await again.fetcher.close()


@on_a_loop
async def test_a_log_that_begins_otherwise_is_not_joined_to(tmp_path: Path) -> None:
    async with room(tmp_path, 2) as (made, storages):
        other: list[Entry] = log(2 * SIZE, mark=b"other")
        storages[0].close()
        storages[0] = filled(tmp_path / "1", other)
        run(compact(storages[0], configuration_of))
        away = Away(made[0], storages[0], [2])
        await away.whole()
        assert isinstance(away.failures[0], fetch.OtherHistory)
        assert read(storages[0], 2 * SIZE) == other
        await away.fetcher.close()


@on_a_loop
async def test_without_anybody_it_says_so(tmp_path: Path) -> None:
    timeouts = Timeouts(segment_stall_timeout_s=0.3)
    async with room(tmp_path, 1, timeouts=timeouts) as (made, storages):
        away = Away(made[0], storages[0], [])
        await away.whole()
        assert isinstance(away.failures[0], fetch.SegmentUnavailable)


@pytest.mark.parametrize("part", ["spine", "bodies"])
@on_a_loop
async def test_a_segment_that_was_lost_is_healed(tmp_path: Path, part: str) -> None:
    async with room(tmp_path, 3) as (made, storages):
        away = Away(made[0], storages[1], [3])
        away.fetcher.choice = sources.SourceChoice(made[1].links, DEFAULT_TIMEOUTS.segment_peer_backoff_s)
        whole = (tmp_path / "2" / "segments" / f"000001.{part}").read_bytes()
        (tmp_path / "2" / "segments" / f"000001.{part}").write_bytes(whole[:30])
        await away.fetcher.heal(1)
        assert read(storages[1], 4 * SIZE) == ENTRIES
        assert storages[1].base == TARGET


@on_a_loop
async def test_healing_keeps_to_what_was_erased_here(tmp_path: Path) -> None:
    """A machine that has not applied the purge yet would bring the content back; a false one leaves out what
    nobody erased. Both are passed over."""
    school = School()
    while len(school.entries) < SIZE + 2:
        school.do(school.admin, WrappedKeysSet(b"wrapped"))
    whole = {entry.index: entry.payload for entry in school.entries}
    left = {index: encode(erase(whole[index], 0, bytes(32), None)) for index in (5, 7)}
    async with stations(1, 2, 3, 4) as made:
        storages = {}
        for station, gone in zip(made, ((5,), (), (5, 7), (5,)), strict=True):
            path = tmp_path / str(station.number)
            path.mkdir()
            storage = storages[station.number] = filled(path, school.entries)
            run(compact(storage, lambda entry: configuration(1)))
            for index in gone:
                storage.erase(index, left[index])
            SegmentServer(storage, station.links)
        mine = storages[1]
        mine.db.execute("CREATE TABLE ledger_state (applied INTEGER)")
        mine.db.execute("INSERT INTO ledger_state VALUES (?)", (SIZE,))
        mine.db.execute("CREATE TABLE school_erased (position INTEGER PRIMARY KEY)")
        mine.db.execute("INSERT INTO school_erased VALUES (5)")
        mine.db.execute("DELETE FROM raft_erasures")
        away = Away(made[0], mine, [2, 3])
        away.fetcher._configuration_of = lambda entry: configuration(1)
        (tmp_path / "1" / "segments" / "000000.bodies").unlink()
        away.fetcher.timeouts = Timeouts(segment_stall_timeout_s=0.3)
        with pytest.raises(fetch.SegmentUnavailable):
            await away.fetcher.heal(0)
        honest = Away(made[0], mine, [2, 3, 4])
        honest.fetcher._configuration_of = lambda entry: configuration(1)
        await honest.fetcher.heal(0)
        for index in range(1, SIZE + 1):
            entry = mine.entry(index)
            assert entry is not None
            assert entry.payload == (left[5] if index == 5 else whole[index])
        for storage in storages.values():
            storage.close()


@pytest.mark.parametrize("while_fetching", [False, True])
@on_a_loop
async def test_a_machine_that_missed_a_purge_catches_up_and_keeps_to_what_it_applied(
    tmp_path: Path, while_fetching: bool
) -> None:
    """The other has erased entry 5, which this one is to learn of by a later entry; this one has erased 7."""
    school = School()
    while len(school.entries) < SIZE + 2:
        school.do(school.admin, WrappedKeysSet(b"wrapped"))
    whole = {entry.index: entry.payload for entry in school.entries}
    left = {index: encode(erase(whole[index], 0, bytes(32), None)) for index in (5, 7)}
    async with stations(1, 2) as made:
        for name in ("mine", "theirs"):
            (tmp_path / name).mkdir()
        mine, theirs = (
            filled(tmp_path / "mine", school.entries[:9]),
            filled(tmp_path / "theirs", school.entries),
        )
        run(compact(theirs, lambda entry: configuration(1)))
        theirs.erase(5, left[5])
        server = SegmentServer(theirs, made[1].links)
        mine.db.execute("CREATE TABLE ledger_state AS SELECT 9 AS applied")
        mine.db.execute("CREATE TABLE school_erased (position INTEGER PRIMARY KEY)")

        def purge() -> None:
            mine.db.execute("INSERT OR IGNORE INTO school_erased VALUES (7)")
            mine.erase(7, left[7])

        async def give(sender: Sender, asked: GetBodies) -> tuple[bytes, ...] | None:
            purge()
            return await server._give_bodies(sender, asked)

        if while_fetching:
            made[1].links.serve(GetBodies, give)
        else:
            purge()
        away = Away(made[0], mine, [2])
        away.fetcher._configuration_of = lambda entry: configuration(1)
        away.fetcher.want(theirs.base)
        await until(lambda: away.failures or away.reached)
        assert away.reached == [theirs.base]
        assert {entry.index: entry.payload for entry in read(mine, SIZE)} == {
            index: left[7] if index == 7 else whole[index] for index in range(1, SIZE + 1)
        }
        for storage in (mine, theirs):
            storage.close()
