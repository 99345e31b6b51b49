"""The sending end of a connection, against a plain ROUTER."""

import asyncio
import select
from typing import cast

import zmq

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.transport.clients import MessageClient
from lms_desktop.node.transport.parts import decode_part
from lms_desktop.protocol.peers import PROTOCOLS, ForwardedCommands, PartAck
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.wire import encode
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


@async_test
async def test_ack_that_arrives_just_before_a_message_is_queued_is_read() -> None:
    """Checking the socket consumes its edge, and with a full window no write follows to check it again."""
    header = bytes([PROTOCOLS[0]])
    message = ForwardedCommands((bytes(60_000),))
    server_keys = CurveKeys.generate()
    with zmq.Context() as context, context.socket(zmq.ROUTER) as router:
        router.setsockopt(zmq.LINGER, 0)
        router.setsockopt(zmq.CURVE_SERVER, 1)
        router.setsockopt(zmq.CURVE_SECRETKEY, server_keys.seed)
        address = f"tcp://127.0.0.1:{router.bind_to_random_port('tcp://127.0.0.1')}"
        acknowledged = asyncio.Event()
        timeouts = Timeouts(transfer_silence_s=2 * WAIT_S)
        keys = CurveKeys.generate()
        client = MessageClient(context, keys, server_keys.public, address, timeouts, acknowledged.set)
        try:
            await eventually(lambda: client.send(header, message, encode(message)))
            route, _probe = router.recv_multipart()
            _route, frame = router.recv_multipart()
            assert client.dealer.is_writable
            router.send_multipart([route, encode(PartAck(decode_part(frame).number, 0))])
            descriptor = cast(int, client.dealer.socket.getsockopt(zmq.FD))
            assert select.select([descriptor], [], [], WAIT_S)[0]
            assert client.send(header, message, encode(message))
            await eventually(acknowledged.is_set)
        finally:
            client.close()
