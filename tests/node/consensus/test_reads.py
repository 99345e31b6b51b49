"""What was accepted is answered by a majority or not at all: real hosts and links."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.node.consensus.reads import LinearizableReads
from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.local import LocalServer
from lms_desktop.protocol.local import CatchUp
from lms_desktop.trust.primitives import CurveKeys
from tests.node.feed.test_upkeep import Seat, fill, leading, school
from tests.node.links.test_local import App
from tests.node.stations import WAIT_S, until


def confirming(seat: Seat, folder: Path) -> tuple[LinearizableReads, LocalServer]:
    folder.mkdir()
    loop = asyncio.get_running_loop()
    server = LocalServer(seat.station.context, loop, CurveKeys.generate(), folder)
    return LinearizableReads(seat.host, server), server


def test_every_machine_confirms_what_was_accepted_and_nobody_without_a_majority(
    tmp_path: Path,
) -> None:
    async def main() -> None:
        async with school(tmp_path, 3) as made:
            asked = [confirming(seat, tmp_path / f"app {seat.station.number}") for seat in made]
            leader = await leading(made)
            for number in range(3):
                await fill(made, 1)
                accepted = leader.host.applied
                for seat, (each, _) in zip(made, asked, strict=True):
                    assert await each.confirm(WAIT_S) >= accepted, number
                    assert seat.host.applied >= accepted
                    assert seat.rows() == leader.rows()
            server = asked[made.index(leader)][1]
            server.announce()
            app = App(tmp_path / f"app {leader.station.number}")
            assert await app.ask(CatchUp()) == leader.host.applied
            app.close()
            others = [seat for seat in made if seat is not leader]
            waiting = asyncio.gather(
                *(each.confirm(1.5) for seat, (each, _) in zip(made, asked, strict=True) if seat is leader),
                return_exceptions=True,
            )
            for seat in others:
                seat.host.close()
            first = await waiting
            assert all(isinstance(each, int | PeerError) for each in first)
            await until(lambda: not leader.host.is_leader)
            with pytest.raises(PeerError) as error:
                await asked[made.index(leader)][0].confirm(0.3)
            assert error.value.code == "timeout"
            for _, server in asked:
                await server.close()

    asyncio.run(main())
