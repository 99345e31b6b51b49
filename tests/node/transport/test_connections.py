"""One peer is disconnected while the others keep their connections."""

import asyncio
import os
import socket
from unittest.mock import Mock

import pytest
import zmq

from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.authenticator import AllowList
from lms_desktop.node.transport.connections import IncomingConnections
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import GetFreeSpace
from tests.node.endpoints import connected_endpoints
from tests.node.transport.inbox import Inbox, send_until_delivered
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@pytest.mark.parametrize("how", ["removed", "banned", "unknown on next message"])
@async_test
async def test_only_unwanted_peer_is_disconnected(how: str) -> None:
    async with connected_endpoints(1, 2, 3) as (server, bystander, unwanted):
        inbox, release = Inbox(server), asyncio.Event()
        serving: list[object] = []
        broken: list[int] = []

        async def respond_later(sender: object, _: GetFreeSpace) -> int:
            serving.append(sender)
            await release.wait()
            return 7

        server.transport.on_request(GetFreeSpace, respond_later)
        bystander.transport.on_disconnect(lambda _: broken.append(2))
        unwanted.transport.on_disconnect(lambda _: broken.append(3))
        for peer in (bystander, unwanted):
            peer.transport.keep_connected([1])
            await send_until_delivered(peer, server, inbox, peer.number)
        surviving, aborted = (
            asyncio.create_task(peer.transport.request(1, GetFreeSpace(), 90))
            for peer in (bystander, unwanted)
        )
        await eventually(lambda: len(serving) == 2)
        broken.clear()

        key = unwanted.identity.curve.public
        if how == "banned":
            server.transport.ban(key)
        else:
            server.authenticator.set_allow_list(AllowList({bystander.identity.curve.public: 2}))
            if how == "removed":
                server.transport.disconnect(key)
            else:
                unwanted.transport.send(1, TimeoutNow(9))
        with pytest.raises(PeerError, match="connection to the other computer was lost"):
            await aborted
        await eventually(lambda: broken)
        release.set()
        if os.name == "nt":  # The port is rebound, so the bystander has to reconnect.
            await asyncio.gather(surviving, return_exceptions=True)
            await send_until_delivered(bystander, server, inbox, 4)
        else:
            assert await surviving == 7
            assert set(broken) == {3}


def test_late_message_does_not_close_reused_descriptor() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as bystander,
        server.accept()[0] as accepted,
    ):
        connections = IncomingConnections(server.getsockname()[1])
        properties = {zmq.SRCFD: accepted.fileno(), "Peer-Address": "127.0.0.2"}
        connections.record(b"banned", [Mock(bytes=b"route", get=properties.get)])
        connections.close(b"banned")
        accepted.sendall(b"x")
        assert bystander.recv(1) == b"x"
