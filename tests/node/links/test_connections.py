"""One peer is disconnected while the others keep their connections."""

import asyncio
import os
import socket
from unittest.mock import Mock

import pytest
import zmq

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.admission import AllowList
from lms_desktop.node.links.connections import IncomingConnections
from lms_desktop.protocol.consensus import TimeoutNow
from lms_desktop.protocol.peers import GetRoom
from tests.node.links.test_transport import Inbox, delivered
from tests.node.stations import stations, until


@pytest.mark.parametrize("how", ["removed", "banned", "unknown when it next speaks"])
def test_only_the_unwanted_peer_loses_its_connections(how: str) -> None:
    async def scenario() -> None:
        async with stations(1, 2, 3) as (server, bystander, unwanted):
            inbox, release = Inbox(server), asyncio.Event()
            serving: list[object] = []
            broken: list[int] = []

            async def answer_later(sender: object, _: GetRoom) -> int:
                serving.append(sender)
                await release.wait()
                return 7

            server.links.serve(GetRoom, answer_later)
            bystander.links.on_broken(lambda _: broken.append(2))
            unwanted.links.on_broken(lambda _: broken.append(3))
            for peer in (bystander, unwanted):
                peer.links.keep_dialled([1])
                await delivered(peer, server, inbox, peer.number)
            kept, cut = (
                asyncio.create_task(peer.links.request(1, GetRoom(), 90)) for peer in (bystander, unwanted)
            )
            await until(lambda: len(serving) == 2)
            broken.clear()

            key = unwanted.identity.curve.public
            if how == "banned":
                server.links.shut_out(key)
            else:
                server.admission.allow(AllowList({bystander.identity.curve.public: 2}))
                if how == "removed":
                    server.links.disconnect(key)
                else:
                    unwanted.links.send(1, TimeoutNow(9))
            with pytest.raises(PeerError, match="connection to the machine ended"):
                await cut
            await until(lambda: broken)
            release.set()
            if os.name == "nt":  # The port is rebound, so the bystander has to reconnect.
                await asyncio.gather(kept, return_exceptions=True)
                await delivered(bystander, server, inbox, 4)
            else:
                assert await kept == 7
                assert set(broken) == {3}

    asyncio.run(scenario())


def test_a_late_message_does_not_disconnect_the_next_user_of_its_descriptor() -> None:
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
