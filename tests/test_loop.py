"""The loop of whoever has ZeroMQ sockets."""

import asyncio
import contextlib
import socket

import pytest
import zmq

from lms_desktop.loop import DRAIN_S, SocketReader, selector_loop

MANY = 600
"""More than Python's own `select` takes on Windows."""


def test_a_loop_waits_for_hundreds_of_sockets_and_tells_whose_turn_it_is() -> None:
    heard: list[int] = []
    with contextlib.ExitStack() as stack:
        loop = stack.enter_context(contextlib.closing(selector_loop()))

        def hear(number: int) -> None:
            heard.append(number)
            loop.stop()

        boxes = [stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) for _ in range(MANY)]
        for number, box in enumerate(boxes):
            box.bind(("127.0.0.1", 0))
            loop.add_reader(box.fileno(), hear, number)
        loop.call_soon(boxes[0].sendto, b"news", boxes[-1].getsockname())
        loop.call_later(60, loop.stop)
        loop.run_forever()
    assert heard == [MANY - 1]


def test_a_loop_tells_of_a_connection_that_cannot_be_made() -> None:
    with (
        contextlib.closing(selector_loop()) as loop,
        socket.socket() as nobody,
        socket.socket() as caller,
    ):
        nobody.bind(("127.0.0.1", 0))  # and does not listen
        caller.setblocking(False)
        with pytest.raises(ConnectionRefusedError):
            loop.run_until_complete(loop.sock_connect(caller, nobody.getsockname()))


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
                now=lambda: len(received) * 0.6 * DRAIN_S,
            )
            counts = []
            for _ in range(10):
                await asyncio.sleep(0)
                counts.append(len(received))
            reader.close()
            assert counts == list(range(2, 22, 2))

    with asyncio.Runner(loop_factory=selector_loop) as runner:
        runner.run(scenario())
