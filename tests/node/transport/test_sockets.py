"""Socket options that override unsafe libzmq defaults for CURVE and ZAP."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import MappingProxyType

import pytest
import zmq
from zmq.utils.monitor import parse_monitor_message

from lms_desktop.node.transport.authenticator import LOCAL_DOMAIN, PEER_DOMAIN, AllowList, Authenticator
from lms_desktop.node.transport.sockets import (
    NOBLOCK,
    ConnectionLimits,
    Context,
    bind_router,
    connect_dealer,
    try_send,
)
from lms_desktop.system.zmq_loop import SocketReader, socket_events
from lms_desktop.trust.primitives import CurveKeys
from tests.node.endpoints import LOOPBACK_ANY_PORT, now_ms
from tests.support.async_tests import async_test
from tests.support.polling import eventually

HIGH_WATER = 10
SERVER, CLIENT = CurveKeys.generate(), CurveKeys.generate()


@asynccontextmanager
async def authenticated_context() -> AsyncIterator[Context]:
    """Yield a context whose ZAP handler admits the client, and close its sockets afterwards."""
    context: Context = zmq.Context()
    authenticator = Authenticator(context, asyncio.get_running_loop(), now_ms)
    authenticator.set_allow_list(AllowList(MappingProxyType({CLIENT.public: 2})))
    try:
        yield context
    finally:
        authenticator.close()
        context.destroy(linger=0)


def endpoint(server: zmq.Socket[bytes]) -> str:
    address = server.getsockopt(zmq.LAST_ENDPOINT)
    assert isinstance(address, bytes)
    return address.rstrip(b"\0").decode()


@pytest.mark.parametrize(("domain", "admitted"), [(PEER_DOMAIN, True), (LOCAL_DOMAIN, True), (b"lms", False)])
@async_test
async def test_unknown_zap_domain_is_rejected_for_allowed_key(domain: bytes, admitted: bool) -> None:
    """ZAP domains are matched exactly, so both ends must share the constant."""
    async with authenticated_context() as context:
        server = bind_router(
            context, SERVER, domain, LOOPBACK_ANY_PORT, limits=ConnectionLimits(HIGH_WATER, HIGH_WATER)
        )
        client = connect_dealer(
            context,
            CLIENT,
            SERVER.public,
            endpoint(server),
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        monitor = client.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_HANDSHAKE_FAILED_AUTH)
        await eventually(lambda: monitor.poll(0))
        outcome = parse_monitor_message(monitor.recv_multipart())["event"]
        assert (outcome == zmq.EVENT_HANDSHAKE_SUCCEEDED) is admitted


@async_test
async def test_router_reports_undeliverable_messages() -> None:
    """Without ROUTER_MANDATORY, messages beyond the high-water mark are dropped silently."""
    async with authenticated_context() as context:
        server = bind_router(
            context,
            SERVER,
            PEER_DOMAIN,
            LOOPBACK_ANY_PORT,
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        client = connect_dealer(
            context,
            CLIENT,
            SERVER.public,
            endpoint(server),
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        await eventually(lambda: try_send(client, [b"here I am"]))
        await eventually(lambda: server.poll(0))
        route = server.recv_multipart()[0]
        big = bytes(1 << 20)  # larger than the kernel's buffers
        queued = 0
        while try_send(server, [route, big]):
            queued += 1
            assert queued < 5_000, "send never failed"
        received = 0
        while received < queued:
            await eventually(lambda: client.poll(0))
            client.recv()
            received += 1
        assert not try_send(server, [b"\0nobody", b"hello"])


@async_test
async def test_handler_error_does_not_strand_queued_messages() -> None:
    """The descriptor is edge-triggered, so it signals once for many messages."""
    async with authenticated_context() as context:
        writer, socket = context.socket(zmq.PAIR), context.socket(zmq.PAIR)
        writer.bind("inproc://here")
        socket.connect("inproc://here")
        for number in range(5):
            writer.send(b"%d" % number)
        read: list[int] = []

        def receive() -> None:
            read.append(int(socket.recv(NOBLOCK)))
            if read[-1] % 2 == 0:
                raise ValueError("not today")

        reader = SocketReader(asyncio.get_running_loop(), socket, receive)
        await eventually(lambda: len(read) == 5)
        reader.close()


@async_test
async def test_nothing_is_queued_for_offline_peer() -> None:
    """Without IMMEDIATE, a DEALER queues messages for a dead peer and delivers them much later."""
    async with authenticated_context() as context:
        with socket.create_server(("127.0.0.1", 0)) as placeholder:
            address = f"tcp://127.0.0.1:{placeholder.getsockname()[1]}"
        client = connect_dealer(
            context, CLIENT, SERVER.public, address, limits=ConnectionLimits(HIGH_WATER, HIGH_WATER)
        )
        assert not any(try_send(client, [b"stale"]) for _ in range(HIGH_WATER))
        server = bind_router(
            context, SERVER, PEER_DOMAIN, address, limits=ConnectionLimits(HIGH_WATER, HIGH_WATER)
        )
        await eventually(lambda: socket_events(client) & zmq.POLLOUT)
        assert try_send(client, [b"fresh"])
        await eventually(lambda: server.poll(0))
        assert server.recv_multipart()[1:] == [b"fresh"]
        assert not server.poll(0)


@async_test
async def test_wrong_server_key_causes_no_reconnect_storm() -> None:
    """Each failed handshake is followed by a delay, which the monitor reports in ms."""
    async with authenticated_context() as context:
        server = bind_router(
            context,
            SERVER,
            PEER_DOMAIN,
            LOOPBACK_ANY_PORT,
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        wrong = CurveKeys.generate().public
        client = connect_dealer(
            context, CLIENT, wrong, endpoint(server), limits=ConnectionLimits(HIGH_WATER, HIGH_WATER)
        )
        monitor = client.get_monitor_socket(zmq.EVENT_CONNECT_RETRIED)
        pauses: list[int] = []
        while len(pauses) < 3:
            await eventually(lambda: monitor.poll(0))
            pauses.append(parse_monitor_message(monitor.recv_multipart())["value"])
        assert min(pauses) >= 200, pauses
        assert not server.poll(0)


@async_test
async def test_only_tcp_keepalive_detects_dead_peers() -> None:
    async with authenticated_context() as context:
        server = bind_router(
            context,
            SERVER,
            PEER_DOMAIN,
            LOOPBACK_ANY_PORT,
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        client = connect_dealer(
            context,
            CLIENT,
            SERVER.public,
            endpoint(server),
            limits=ConnectionLimits(HIGH_WATER, HIGH_WATER),
        )
        for peer in (server, client):
            assert peer.getsockopt(zmq.HEARTBEAT_IVL) == 0
            assert peer.getsockopt(zmq.TCP_KEEPALIVE) == 1
