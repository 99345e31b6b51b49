"""The stored log in order: moved while the node runs, given to machines that lack it, healed where it is
damaged. Real hosts, links and disks, with segments of sixteen entries."""

import asyncio
import contextlib
import shutil
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.node.consensus.applying import Applied, Result
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.feed import upkeep
from lms_desktop.node.feed.fetch import SegmentServer
from lms_desktop.node.feed.upkeep import Upkeep
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.raft.types import Settings
from lms_desktop.node.storage.segment_files import FolderFiles
from lms_desktop.node.storage.segment_format import SegmentDamaged, Spine
from lms_desktop.node.storage.storage import FILE, Storage
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType, HardState, Server
from lms_desktop.protocol.peers import GetBodies
from lms_desktop.trust.envelope import entry_head, payload_hash
from tests.bench.opaque import Opaque
from tests.node.stations import Station, acquaint, stops, until

SIZE = 16
FREQUENT = Timeouts(maintenance_interval_s=0.01, scrub_interval_rounds=2)
SETTINGS = Settings(window_entries=24)


class Strict(Opaque):
    """Refuses an entry that breaks the head chain, as the ledger does."""

    head = ZERO_HEAD
    entry_head = staticmethod(entry_head)
    payload_hash = staticmethod(payload_hash)
    before: Callable[[Entry], None] = staticmethod(lambda entry: None)

    def apply(self, entries: Sequence[Entry]) -> Sequence[int]:
        for entry in entries:
            self.before(entry)
        for entry in entries:
            head = entry_head(self.head, entry.index, entry.term, entry.type, entry.stamp, entry.payload)
            if head != entry.head:
                self.halted = f"entry {entry.index} was altered"
                return [0] * (entry.index - entries[0].index)
            self.head = head
            super().apply([entry])
        return [0] * len(entries)


class Seat:
    """One host with its upkeep."""

    def __init__(self, folder: Path, station: Station, founders: list[Server]) -> None:
        self.folder = folder
        self.station = station
        self.founders = founders
        self.again = 0
        folder.mkdir()
        self.open()

    def open(self) -> None:
        self.storage = Storage.open(self.folder, SIZE)
        if self.storage.last_index == 0 and self.founders[0].machine == self.station.number:
            head = entry_head(ZERO_HEAD, 1, 1, EntryType.GENESIS, 0, b"")
            self.storage.write(
                HardState(term=1, commit=1), None, [Entry(1, 1, EntryType.GENESIS, 0, b"", head)]
            )
        self.storage.adopt(self.station.identity.incarnation)
        self.machine = Strict(self.storage.db, self.founders)
        if self.machine.applied:
            self.machine.head = self.storage.head_at(self.machine.applied)
        ledger: Any = self.machine
        server, links = Server(self.station.number, self.station.identity.incarnation), self.station.links
        self.host = Host(self.storage, ledger, server, links, self.station.clock, stops, SETTINGS)
        others = [each.machine for each in self.founders if each.machine != self.station.number]
        links.online = lambda: others  # type: ignore[method-assign]  # who votes only hears its leader
        self.upkeep = Upkeep(self.host, self.begin_again)
        self.host.start()
        self.upkeep.start()

    def begin_again(self) -> None:
        self.again += 1

    async def close(self) -> None:
        await self.upkeep.close()
        self.host.close()
        self.storage.close()

    def rows(self) -> list[bytes]:
        return [bytes(row[0]) for row in self.storage.db.execute("SELECT payload FROM opaque ORDER BY idx")]


@asynccontextmanager
async def school(folder: Path, count: int, timeouts: Timeouts = FREQUENT) -> AsyncIterator[list[Seat]]:
    """Seats that all vote; the genesis lies on the first's disk only."""
    stations = [Station(number, timeouts=timeouts) for number in range(1, count + 1)]
    founders = [Server(each.number, each.identity.incarnation) for each in stations]
    acquaint(stations)
    made = [Seat(folder / str(each.number), each, founders) for each in stations]
    try:
        yield made
    finally:
        for seat in made:
            await seat.close()
        for station in stations:
            await station.close()


def _answer(done: asyncio.Future[Result], result: Result) -> None:
    if not done.done():
        done.set_result(result)


def run(main: Callable[[], Coroutine[None, None, None]]) -> None:
    asyncio.run(main())


async def leading(made: Sequence[Seat]) -> Seat:
    await until(lambda: any(seat.host.is_leader for seat in made))
    return next(seat for seat in made if seat.host.is_leader)


async def fill(made: Sequence[Seat], count: int) -> None:
    """Have that many commands decided, a few at a time."""
    for start in range(0, count, 8):
        numbers = range(start, min(start + 8, count))
        await asyncio.gather(*(decide(made, b"command %d" % number) for number in numbers))


async def decide(made: Sequence[Seat], payload: bytes) -> None:
    """Have a command decided by whoever leads, and applied there."""
    result: Result | None = None
    while not isinstance(result, Applied):
        done: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        (await leading(made)).host.propose(payload, partial(_answer, done))
        result = await asyncio.wait_for(done, 90)


def test_the_log_moves_to_segments_while_commands_come(tmp_path: Path) -> None:
    async def main() -> None:
        async with school(tmp_path, 1) as (seat,):
            await fill([seat], 5 * SIZE)
            await until(lambda: seat.storage.base.index == 4 * SIZE)
            await until(lambda: not seat.storage.drop_moved(1))
            await until(lambda: seat.host.raft.log.base == seat.storage.base)
            assert all(seat.host.entry(index) is not None for index in range(1, 5 * SIZE))
            await seat.close()
            seat.open()
            await fill([seat], 2 * SIZE)
            await until(lambda: seat.storage.base.index == 6 * SIZE)

    run(main)


def test_a_machine_without_a_log_comes_up_by_segments(tmp_path: Path) -> None:
    async def main() -> None:
        async with school(tmp_path, 3) as made:
            leader = await leading(made)
            away = next(seat for seat in made if not seat.host.is_leader)
            await away.close()
            await fill([seat for seat in made if seat is not away], 6 * SIZE)
            await until(lambda: leader.storage.base.index >= 4 * SIZE)
            for file in sorted(away.folder.rglob("*"), reverse=True):
                file.unlink() if file.is_file() else file.rmdir()
            away.open()
            await until(lambda: away.rows() == leader.rows())
            assert away.storage.base.index >= 4 * SIZE
            assert away.storage.stored(away.host.configuration_of).history == (
                leader.storage.stored(leader.host.configuration_of).history
            )
            await until(lambda: not away.host.alarms)

    run(main)


async def forget(made: Sequence[Seat], folder: Path, count: int) -> None:
    """All but the first seat, which is left closed, forget so many commands and go on for some segments."""
    holder, *forgetful = made
    await fill(made, 2)
    await until(lambda: all(len(seat.rows()) == 2 for seat in made))
    for seat in forgetful:
        await seat.close()
        shutil.copytree(seat.folder, folder / f"image of {seat.folder.name}")
        seat.open()
    await asyncio.gather(*(decide(made, b"forgotten %d" % number) for number in range(count)))
    await until(lambda: len(holder.rows()) >= 2 + count)
    for seat in made:
        await seat.close()
    for seat in forgetful:
        shutil.rmtree(seat.folder)
        (folder / f"image of {seat.folder.name}").rename(seat.folder)
        seat.open()
    await fill(forgetful, 6 * SIZE)
    await until(lambda: all(seat.host.raft.log.base.index >= 4 * SIZE for seat in forgetful))


@pytest.mark.parametrize("where", ["in rows", "in a segment", "in rows that are about to move"])
def test_segments_of_a_school_that_forgot_do_not_replace_the_only_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    async def main() -> None:
        async with school(tmp_path, 3) as made:
            holder = made[0]
            await holder.upkeep.close()  # so that nothing moves before its time
            await forget(made, tmp_path, 1 if where == "in rows" else 2 * SIZE)
            holder.open()
            await holder.upkeep.close()
            kept = [holder.host.entry(index) for index in range(1, holder.host.applied + 1)]
            spine = holder.upkeep.fetcher._spine

            async def slowly(number: int, head: bytes) -> Spine:
                await holder.upkeep._tidy()
                return await spine(number, head)

            if where == "in a segment":
                await holder.upkeep._tidy()
            else:
                monkeypatch.setattr(holder.upkeep.fetcher, "_spine", slowly)
            await until(lambda: Alarm.DIVERGENCE in holder.host.alarms or holder.storage.base.index > SIZE)
            assert [holder.storage.entry(index) for index in range(1, len(kept) + 1)] == kept

    run(main)


def content(file: Path) -> bytes:
    """A file's bytes; none while another takes its place."""
    with contextlib.suppress(FileNotFoundError):
        return file.read_bytes()
    return b""


def test_a_segment_that_rots_is_kept_aside_until_it_is_healed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No longer: it may hold what is erased later."""
    kept, remove = list[bytes](), FolderFiles.remove_aside

    def noted(files: FolderFiles, name: str) -> None:
        kept.extend(path.read_bytes() for path in files._folder.glob(f"{name}.damaged-*") if "bodies" in name)
        remove(files, name)

    monkeypatch.setattr(FolderFiles, "remove_aside", noted)

    async def main() -> None:
        async with school(tmp_path, 3) as made:
            await fill(made, 4 * SIZE)
            await until(lambda: all(seat.storage.base.index >= 2 * SIZE for seat in made))
            folder = made[0].folder / "segments"
            file = folder / "000001.bodies"
            whole = file.read_bytes()
            rotten = whole[:-5] + bytes([whole[-5] ^ 1]) + whole[-4:]
            file.write_bytes(rotten)
            await until(lambda: content(file) == whole)
            await until(lambda: Alarm.SEGMENT not in made[0].host.alarms)
            await until(lambda: kept == [rotten])
            await until(lambda: not list(folder.glob("*.damaged-*")))

    run(main)


def test_a_segment_is_healed_by_a_machine_that_has_not_made_it_yet(tmp_path: Path) -> None:
    """That one was off since, and tries on and on to catch up by the segments of the others."""
    timeouts = replace(FREQUENT, maintenance_interval_s=0.5, segment_stall_timeout_s=1.0)

    async def main() -> None:
        async with school(tmp_path, 3, timeouts=timeouts) as made:
            await leading(made)
            lagging = next(seat for seat in made if not seat.host.is_leader)
            others = [seat for seat in made if seat is not lagging]
            await fill(made, SIZE + 2)
            await until(lambda: len(lagging.rows()) >= SIZE + 2)
            await lagging.close()
            await fill(others, 4 * SIZE)
            await until(lambda: all(seat.storage.base.index >= 3 * SIZE for seat in others))
            for seat in others:
                await seat.close()
                (seat.folder / "segments" / "000000.bodies").write_bytes(b"")
            for seat in made:
                seat.open()
            assert lagging.storage.base.index == 0
            await until(lambda: lagging.rows() == others[0].rows())
            await until(lambda: not any(seat.host.alarms for seat in made))
            assert len({content(seat.folder / "segments" / "000000.bodies") for seat in made}) == 1

    run(main)


def test_a_segment_that_nobody_can_heal_yet_is_set_aside_once(tmp_path: Path) -> None:
    timeouts = replace(FREQUENT, segment_stall_timeout_s=0.0)

    async def main() -> None:
        async with school(tmp_path, 3, timeouts=timeouts) as (seat, *others):
            await fill([seat, *others], 2 * SIZE)
            await until(lambda: all(each.storage.base.index >= SIZE for each in (seat, *others)))
            asked = list[GetBodies]()
            for other in others:
                other.station.links.serve(GetBodies, lambda _, question: asked.append(question))
            file = seat.folder / "segments" / "000000.bodies"
            whole = file.read_bytes()
            file.write_bytes(b"")
            await until(lambda: len(asked) >= 8)
            assert len(list(file.parent.glob("*.damaged-*"))) == 2
            SegmentServer(others[0].storage, others[0].station.links)
            await until(lambda: content(file) == whole)
            await until(lambda: not list(file.parent.glob("*.damaged-*")))

    run(main)


def test_a_segment_that_could_not_be_read_for_a_moment_stops_no_machine_that_is_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As where a virus scanner holds the file: no other machine has a copy to heal it with."""
    timeouts = replace(FREQUENT, scrub_interval_rounds=1 << 30)
    read, refused = FolderFiles.read, list[str]()

    def held(files: FolderFiles, name: str, start: int = 0, length: int = -1) -> bytes:
        if len(refused) < 3:
            refused.append(name)
            raise PermissionError(13, "Permission denied", name)
        return read(files, name, start, length)

    async def main() -> None:
        async with school(tmp_path, 1, timeouts=timeouts) as (seat,):
            await fill([seat], 4 * SIZE)
            await until(lambda: seat.storage.base.index >= 2 * SIZE)

            def read_earlier(entry: Entry) -> None:
                if entry.payload == b"reads":
                    seat.storage.entry(SIZE + 3)

            seat.machine.before = read_earlier
            monkeypatch.setattr(FolderFiles, "read", held)
            await decide([seat], b"reads")
            await until(lambda: not seat.host.alarms)
            assert len(refused) == 3

    run(main)


def test_what_rots_before_it_is_applied_again_is_healed_first(tmp_path: Path) -> None:
    async def main() -> None:
        async with school(tmp_path, 3) as made:
            leader = await leading(made)
            seat = next(seat for seat in made if not seat.host.is_leader)
            await fill(made, 4 * SIZE)
            await until(lambda: seat.storage.base.index >= 2 * SIZE)
            expected = leader.rows()
            await until(lambda: seat.rows() == expected)
            await seat.upkeep.close()
            seat.host.close()
            seat.storage.db.execute("DELETE FROM opaque")
            seat.storage.db.execute("UPDATE opaque_applied SET idx = 0")
            seat.storage.close()
            file = seat.folder / "segments" / "000000.bodies"
            file.write_bytes(file.read_bytes().replace(b"command 9", b"command 0"))
            seat.open()
            await until(lambda: seat.rows() == expected)
            assert Alarm.HALTED not in seat.host.alarms

    run(main)


def test_damage_met_while_applying_is_healed_and_the_machine_goes_on(tmp_path: Path) -> None:
    """An entry has to read an earlier one, as a purge does; its segment is damaged."""
    timeouts = replace(FREQUENT, scrub_interval_rounds=1 << 30)  # nothing else finds it

    async def main() -> None:
        async with school(tmp_path, 3, timeouts=timeouts) as made:
            await fill(made, 4 * SIZE)
            await until(lambda: all(seat.storage.base.index >= 2 * SIZE for seat in made))
            seat, met = made[0], list[SegmentDamaged]()

            def read_earlier(entry: Entry) -> None:
                try:
                    if entry.payload == b"reads":
                        seat.storage.entry(SIZE + 3)
                except SegmentDamaged as error:
                    met.append(error)
                    raise

            seat.machine.before = read_earlier
            file = seat.folder / "segments" / "000001.bodies"
            whole = file.read_bytes()
            file.write_bytes(whole[: len(whole) // 8])
            await decide(made, b"reads")
            await until(lambda: seat.rows()[-1] == b"reads")
            assert [error.number for error in met] == [1]
            assert file.read_bytes() == whole
            assert seat.host.fitness.damage is None
            await until(lambda: all(other.rows() == seat.rows() for other in made))
            await until(lambda: not seat.host.alarms)

    run(main)


def test_a_row_that_rots_ends_this_life_of_the_machine(tmp_path: Path) -> None:
    async def main() -> None:
        async with school(tmp_path, 3) as made:
            await fill(made, SIZE)
            seat = next(seat for seat in made if not seat.host.is_leader)
            await until(lambda: seat.machine.applied > SIZE)
            seat.storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 7")
            await until(lambda: seat.again)
            await seat.close()
            seat.open()
            assert seat.storage.set_aside is not None
            assert seat.storage.set_aside.exists()
            assert seat.storage.last_index == 0

    run(main)


def test_the_whole_database_is_checked_beside_the_running_node(tmp_path: Path) -> None:
    storage = Storage.open(tmp_path)
    storage.db.execute("CREATE TABLE many (n INTEGER PRIMARY KEY, text)")
    storage.db.executemany("INSERT INTO many VALUES (?, ?)", [(n, "x" * 500) for n in range(2000)])
    storage.close()
    path = tmp_path / FILE
    assert upkeep.damaged(path, threading.Event()) is None
    content = bytearray(path.read_bytes())
    content[-4096 * 20 : -4096 * 20 + 8] = b"\xff" * 8
    path.write_bytes(content)
    assert upkeep.damaged(path, threading.Event()) is not None


def test_the_only_voter_goes_on_with_what_can_be_read(tmp_path: Path) -> None:
    async def main() -> None:
        async with school(tmp_path, 1) as (seat,):
            await fill([seat], 4)
            seat.storage.db.execute("UPDATE raft_log SET payload = x'00' WHERE idx = 3")
            await until(lambda: Alarm.ALTERED in seat.host.alarms)
            assert not seat.again

    run(main)
