"""A process with the node's own end of the local link, for tests of the app's end.

`python -m tests.client.link_server FOLDER` answers until it is killed: `Echo` at once, `Wait` once the folder
holds a file `answer`, `Refuse` with an error; `Tell` publishes an event; `Leave` ends it.
"""

import asyncio
import os
import sys
import time
from pathlib import Path

import zmq

from lms_desktop.loop import DRAIN_LIMIT
from lms_desktop.node.errors import RequestRefused
from lms_desktop.node.links.admission import Admission
from lms_desktop.node.links.local import LocalServer
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.local import Changed, Hello, NodeInfo
from lms_desktop.trust.primitives import CurveKeys


class Echo(Request[bytes]):
    """Answered by what it says."""

    data: bytes = b""


class Zeros(Request[bytes]):
    """Answered by so many bytes."""

    size: int


class Wait(Request[str]):
    """Answered once the file is there, and never by who was asked before."""


class Refuse(Request[None]):
    """Refused."""


class Tell(Request[None]):
    """Answered after an event."""


class Leave(Request[str]):
    """Answered after more frames than an app reads in a turn; then the process ends."""


async def serve(folder: Path) -> None:
    """Serve until asked to leave."""
    left = asyncio.Event()
    loop = asyncio.get_running_loop()
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    admission = Admission(context, loop, lambda: int(time.time() * 1000))
    server = LocalServer(context, loop, CurveKeys.generate(), folder)

    def hello(_: Hello) -> NodeInfo:
        return NodeInfo(1, "9.9", None, None, f"pid {os.getpid()}", None, None, 1, bytes(16))

    async def wait(_: Wait) -> str:
        (folder / "waiting").touch()
        if not (folder / "answer").exists():
            await asyncio.Event().wait()
        return "answered"

    def refuse(_: Refuse) -> None:
        raise RequestRefused("no_room", "There is no room")

    async def leave(_: Leave) -> str:
        for _turn in range(3 * DRAIN_LIMIT):
            server.publish(Changed(4, 17))
            await asyncio.sleep(0)
        loop.call_soon(left.set)
        return "gone"

    server.on(Hello, hello)
    server.on(Leave, leave)
    server.on(Echo, lambda asked: asked.data)
    server.on(Zeros, lambda asked: bytes(asked.size))
    server.on(Wait, wait)
    server.on(Refuse, refuse)
    server.on(Tell, lambda _: server.publish(Changed(4, 17)))
    server.announce()
    try:
        await left.wait()
        await asyncio.sleep(0)  # the turn in which the answer is sent
        context.destroy(linger=60_000)  # what was sent leaves first
        os._exit(0)
    finally:
        await server.close()
        admission.close()


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:  # as a node has it
        runner.run(serve(Path(sys.argv[1])))
