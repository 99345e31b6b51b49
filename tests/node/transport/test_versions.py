"""Protocol negotiation: peers use the highest common version, or report that there is none."""

import logging

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.peer_transport import (
    UNKNOWN_VERSION,
    Sender,
    VersionNegotiator,
    describe_version_mismatch,
)
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.rpc import Request
from tests.node.endpoints import Endpoint, connect_all
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


class Echo(Request[tuple[int, int]]):
    """Returns the protocol version and the same number."""

    number: int


class VersionedEndpoint(Endpoint):
    """An endpoint with a given version range. The fictional protocol 2 doubles each number."""

    def __init__(self, number: int, protocols: tuple[int, int]) -> None:
        super().__init__(number, protocols=protocols)
        self.received: list[tuple[int, int]] = []
        self.transport.on_message(TimeoutNow, self._on_message)
        self.transport.on_request(Echo, lambda sender, request: (sender.version, request.number))

    def _on_message(self, sender: Sender, message: TimeoutNow) -> None:
        self.received.append((sender.version, message.term))

    def send_number(self, machine: int, number: int) -> bool:
        version = self.transport.versions.version_for(machine)
        return self.transport.send(machine, TimeoutNow(number * (version or 0)))


async def close(*endpoints: Endpoint) -> None:
    for endpoint in endpoints:
        await endpoint.close()


@async_test
async def test_peers_use_highest_common_version() -> None:
    old, next_, other = (
        VersionedEndpoint(1, (1, 1)),
        VersionedEndpoint(2, (1, 2)),
        VersionedEndpoint(3, (1, 2)),
    )
    connect_all([old, next_, other])
    try:

        def send_all() -> None:
            old.send_number(2, 7)
            for machine in (1, 3):
                next_.send_number(machine, 8)
            other.send_number(2, 9)

        def has_negotiated() -> bool:
            send_all()
            return (2, 18) in next_.received and (2, 16) in other.received and bool(old.received)

        await eventually(has_negotiated)
        assert set(old.received) == {(1, 8)}
        assert (1, 7) in next_.received
        assert await next_.transport.request(1, Echo(5), WAIT_S) == (1, 5)
        assert await next_.transport.request(3, Echo(5), WAIT_S) == (2, 5)
        assert await old.transport.request(2, Echo(5), WAIT_S) == (1, 5)
        assert not any(endpoint.transport.versions.incompatible for endpoint in (old, next_, other))
    finally:
        await close(old, next_, other)


@async_test
async def test_version_mismatch_is_reported_on_both_sides(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.ERROR):
        old, newer = VersionedEndpoint(1, (1, 1)), VersionedEndpoint(2, (2, 3))
        connect_all([old, newer])
        try:

            def detects_mismatch(sender: VersionedEndpoint, other: VersionedEndpoint) -> bool:
                sender.send_number(other.number, 7)
                return bool(other.transport.versions.incompatible)

            await eventually(lambda: detects_mismatch(old, newer))
            await eventually(lambda: detects_mismatch(newer, old))  # this side already knows of the mismatch
            assert not old.received
            assert not newer.received
            assert old.transport.dropped[UNKNOWN_VERSION]
            assert old.transport.versions.incompatible == {2: (2, 3)}
            with pytest.raises(PeerError, match="Update LMS Desktop on this computer") as failure:
                await old.transport.request(2, Echo(5), WAIT_S)
            assert failure.value.code == "no_common_protocol"
            with pytest.raises(PeerError, match="Update LMS Desktop on computer 1"):
                await newer.transport.request(1, Echo(5), WAIT_S)
            assert not old.send_number(2, 7)
        finally:
            await close(old, newer)
    logged = [record.getMessage() for record in caplog.records]
    assert describe_version_mismatch(2, (2, 3), (1, 1)) in logged
    assert describe_version_mismatch(1, (1, 1), (2, 3)) in logged


def test_update_clears_version_mismatch() -> None:
    protocols = VersionNegotiator((1, 1))
    protocols.record_peer_range(4, (2, 3))
    assert protocols.version_for(4) is None
    protocols.record_peer_range(4, (1, 3))
    assert protocols.version_for(4) == 1
    assert not protocols.incompatible
