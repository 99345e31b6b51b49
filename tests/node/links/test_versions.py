"""Two versions of the program in one lab: they speak the highest protocol that both know, or say why not."""

import asyncio
import logging

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.transport import UNKNOWN_VERSION, Protocols, Sender, sentence
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.consensus import TimeoutNow
from tests.node.stations import WAIT_S, Station, acquaint, until


class Echo(Request[tuple[int, int]]):
    """Answered by the version of the protocol and the same number."""

    number: int


class Version(Station):
    """A station of some version. Protocol 2, which the tests make up, sends each number doubled."""

    def __init__(self, number: int, protocols: tuple[int, int]) -> None:
        super().__init__(number, protocols=protocols)
        self.heard: list[tuple[int, int]] = []
        self.links.on(TimeoutNow, self._hear)
        self.links.serve(Echo, lambda sender, asked: (sender.version, asked.number))

    def _hear(self, sender: Sender, message: TimeoutNow) -> None:
        self.heard.append((sender.version, message.term))

    def tell(self, machine: int, number: int) -> bool:
        version = self.links.protocols.spoken_with(machine)
        return self.links.send(machine, TimeoutNow(number * (version or 0)))


async def close(*stations: Station) -> None:
    for station in stations:
        await station.close()


def test_the_next_version_speaks_the_old_protocol_with_the_old_and_the_new_with_its_like() -> None:
    async def main() -> None:
        old, next_, other = Version(1, (1, 1)), Version(2, (1, 2)), Version(3, (1, 2))
        acquaint([old, next_, other])
        try:

            def talk() -> None:
                old.tell(2, 7)
                for machine in (1, 3):
                    next_.tell(machine, 8)
                other.tell(2, 9)

            def settled() -> bool:
                talk()
                return (2, 18) in next_.heard and (2, 16) in other.heard and bool(old.heard)

            await until(settled)
            assert set(old.heard) == {(1, 8)}
            assert (1, 7) in next_.heard
            assert await next_.links.request(1, Echo(5), WAIT_S) == (1, 5)
            assert await next_.links.request(3, Echo(5), WAIT_S) == (2, 5)
            assert await old.links.request(2, Echo(5), WAIT_S) == (1, 5)
            assert not any(station.links.protocols.apart for station in (old, next_, other))
        finally:
            await close(old, next_, other)

    asyncio.run(main())


def test_machines_without_a_common_protocol_say_so_on_both_sides(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        old, far = Version(1, (1, 1)), Version(2, (2, 3))
        acquaint([old, far])
        try:

            def tell(sender: Version, other: Version) -> bool:
                sender.tell(other.number, 7)
                return bool(other.links.protocols.apart)

            await until(lambda: tell(old, far))
            await until(lambda: tell(far, old))  # which knows by now that it is of no use
            assert not old.heard
            assert not far.heard
            assert old.links.dropped[UNKNOWN_VERSION]
            assert old.links.protocols.apart == {2: (2, 3)}
            with pytest.raises(PeerError, match="Update LMS Desktop on this machine") as refused:
                await old.links.request(2, Echo(5), WAIT_S)
            assert refused.value.code == "no_common_protocol"
            with pytest.raises(PeerError, match="Update LMS Desktop on machine 1"):
                await far.links.request(1, Echo(5), WAIT_S)
            assert not old.tell(2, 7)
        finally:
            await close(old, far)

    with caplog.at_level(logging.ERROR):
        asyncio.run(main())
    told = [record.getMessage() for record in caplog.records]
    assert sentence(2, (2, 3), (1, 1)) in told
    assert sentence(1, (1, 1), (2, 3)) in told


def test_an_update_brings_them_together_again() -> None:
    protocols = Protocols((1, 1))
    protocols.heard(4, (2, 3))
    assert protocols.spoken_with(4) is None
    protocols.heard(4, (1, 3))
    assert protocols.spoken_with(4) == 1
    assert not protocols.apart
