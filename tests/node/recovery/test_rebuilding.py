"""No machine is rebuilt while the class needs its vote. Real hosts and links."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import RequestRefused
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.recovery import rebuilding
from lms_desktop.node.recovery.rebuilding import Rebuilding
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.local import Rebuild
from lms_desktop.protocol.peers import StaysVoter
from tests.node.feed.gossips import Verdicts, gossips
from tests.node.seats import Seat, leading, seats
from tests.node.stations import until

PATIENT = Timeouts(rebuild_request_timeout_s=60.0)  # a node that answers at all does so in time


class Class:
    """Seats that tell each other of themselves; `begun` are the machines that began again."""

    def __init__(self, made: list[Seat]) -> None:
        self.made = made
        self.gossips, self.verdicts = gossips(made)
        self.begun: list[int] = []
        self._parts = [self._part(place) for place in range(len(made))]

    def _part(self, place: int) -> Rebuilding:
        seat = self.made[place]
        number = seat.station.number
        me: Any = SimpleNamespace(folder=seat.folder, school=None)
        names: Any = [SimpleNamespace(number=each.station.number, name="pc") for each in self.made]
        seat.machine.machines = lambda: names  # type: ignore[method-assign]
        server: Any = SimpleNamespace(on=lambda verb, handler: None)
        return Rebuilding(me, seat.host, self.gossips[place], server, lambda: self.begun.append(number))

    async def tell(self) -> None:
        while True:
            for gossip in self.gossips:
                gossip.tick()
            await asyncio.sleep(0.01)

    async def rebuild(self, machine: int) -> None:
        await self._parts[machine - 1]._rebuild(Rebuild())


@asynccontextmanager
async def class_of(folder: Path, count: int, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Class]:
    monkeypatch.setattr(rebuilding, "ask_to_follow", lambda folder, school: None)
    async with seats(folder, count, timeouts=PATIENT) as made:
        class_ = Class(made)
        await (await leading(made)).propose(b"x")
        await until(lambda: len({seat.machine.applied for seat in made}) == 1)
        telling = asyncio.create_task(class_.tell())
        try:
            await until(lambda: all(len(gossip.news) == count - 1 for gossip in class_.gossips))
            yield class_
        finally:
            telling.cancel()
            await asyncio.gather(telling, return_exceptions=True)


@pytest.mark.parametrize("first", [1, 3])
def test_of_two_that_are_ordered_at_once_one_begins_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, first: int
) -> None:
    """Else no quorum would be left of three."""

    async def main() -> None:
        async with class_of(tmp_path, 3, monkeypatch) as class_:
            pair = (first, first % 3 + 1)
            results = await asyncio.gather(*map(class_.rebuild, pair), return_exceptions=True)
            (refused,) = [each for each in results if each is not None]
            assert isinstance(refused, RequestRefused)
            assert refused.code == "no_quorum"
            assert "still fetches its records anew" in str(refused)
            assert class_.begun == [min(pair)]

    asyncio.run(main())


def test_as_many_begin_again_as_the_class_can_spare(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        async with class_of(tmp_path, 5, monkeypatch) as class_:
            await asyncio.gather(class_.rebuild(5), class_.rebuild(2))
            assert sorted(class_.begun) == [2, 5]
            with pytest.raises(RequestRefused, match="still fetches"):
                await class_.rebuild(3)

    asyncio.run(main())


def test_a_machine_without_a_vote_in_its_new_life_does_not_count(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        async with class_of(tmp_path, 3, monkeypatch) as class_:
            raft = class_.made[0].host.raft
            known, raft.server = raft.server, Server(1, b"a new life of it")
            with pytest.raises(RequestRefused, match=r"still fetches its records anew.*\(pc\)"):
                await class_.rebuild(3)
            assert not class_.begun
            raft.server = known
            await class_.rebuild(3)
            assert class_.begun == [3]

    asyncio.run(main())


def test_a_machine_that_does_not_answer_does_not_count(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def silent(*_: object) -> bool:
        await asyncio.Event().wait()
        return True

    async def main() -> None:
        async with class_of(tmp_path, 3, monkeypatch) as class_:
            class_.made[0].station.links.serve(StaysVoter, silent)
            class_.made[2].host.timeouts = Timeouts(
                rebuild_request_timeout_s=0.2, rebuild_quorum_timeout_s=0.2
            )
            with pytest.raises(RequestRefused, match="Too few other keepers"):
                await class_.rebuild(3)

    asyncio.run(main())


def test_a_machine_that_differs_counts_only_where_it_is_this_one_that_is_wrong(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        async with class_of(tmp_path, 3, monkeypatch) as class_:
            wrong: Verdicts = class_.verdicts[0]
            wrong.wrong = True
            await until(lambda: 1 in class_.gossips[-1].differing)
            class_.made[2].host.timeouts = replace(PATIENT, rebuild_quorum_timeout_s=0.0)
            with pytest.raises(RequestRefused, match="Too few other keepers"):
                await class_.rebuild(3)
            wrong.wrong, class_.verdicts[-1].wrong = False, True
            await until(lambda: Alarm.DIFFERS in class_.made[-1].host.alarms)
            await class_.rebuild(3)
            assert class_.begun == [3]

    asyncio.run(main())
