"""The selector event loop and `SocketReader`."""

import asyncio
import contextlib
import socket

import pytest
import zmq

from lms_desktop.system.zmq_loop import DRAIN_BUDGET_S, SocketReader, new_selector_loop

SOCKET_COUNT = 600
"""Exceeds the limit of Python's `select` on Windows."""


def test_loop_handles_more_than_512_sockets() -> None:
    readable: list[int] = []
    with contextlib.ExitStack() as stack:
        loop = stack.enter_context(contextlib.closing(new_selector_loop()))

        def on_readable(number: int) -> None:
            readable.append(number)
            loop.stop()

        sockets = [
            stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) for _ in range(SOCKET_COUNT)
        ]
        for number, receiver in enumerate(sockets):
            receiver.bind(("127.0.0.1", 0))
            loop.add_reader(receiver.fileno(), on_readable, number)
        loop.call_soon(sockets[0].sendto, b"news", sockets[-1].getsockname())
        loop.call_later(60, loop.stop)
        loop.run_forever()
    assert readable == [SOCKET_COUNT - 1]


def test_loop_reports_a_refused_connection() -> None:
    with (
        contextlib.closing(new_selector_loop()) as loop,
        socket.socket() as closed_port,
        socket.socket() as caller,
    ):
        closed_port.bind(("127.0.0.1", 0))  # bound but not listening
        caller.setblocking(False)
        with pytest.raises(ConnectionRefusedError):
            loop.run_until_complete(loop.sock_connect(caller, closed_port.getsockname()))


def test_a_busy_socket_gets_one_time_slice_per_iteration() -> None:
    async def scenario() -> None:
        with zmq.Context() as context, context.socket(zmq.PAIR) as sender:
            receiver = context.socket(zmq.PAIR)
            receiver.bind("inproc://busy")
            sender.connect("inproc://busy")
            for _ in range(20):
                sender.send(b"costs most of a slice")
            received: list[bytes] = []
            reader = SocketReader(
                asyncio.get_running_loop(),
                receiver,
                lambda: received.append(receiver.recv(zmq.NOBLOCK)),
                now=lambda: len(received) * 0.6 * DRAIN_BUDGET_S,
            )
            counts = []
            for _ in range(10):
                await asyncio.sleep(0)
                counts.append(len(received))
            reader.close()
            assert counts == list(range(2, 22, 2))

    with asyncio.Runner(loop_factory=new_selector_loop) as runner:
        runner.run(scenario())
