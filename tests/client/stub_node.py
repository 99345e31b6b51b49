"""A process that runs only the node's local RPC server, for testing the client.

Run it as `python -m tests.client.stub_node FOLDER`. It serves the requests below until it is killed.
"""

import asyncio
import os
import sys
import time
from pathlib import Path

import zmq

from lms_desktop import __version__
from lms_desktop.node.errors import RequestRejectedError
from lms_desktop.node.transport.authenticator import Authenticator
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.local import Changed, Hello, NodeInfo
from lms_desktop.protocol.rpc import Request
from lms_desktop.system.zmq_loop import DRAIN_LIMIT
from lms_desktop.trust.primitives import CurveKeys


class Echo(Request[bytes]):
    """Returns its payload."""

    data: bytes = b""


class Zeros(Request[bytes]):
    """Returns `size` zero bytes."""

    size: int


class Wait(Request[str]):
    """Blocks forever unless the file `answer` exists when the request arrives."""


class Reject(Request[None]):
    """Always fails."""


class Publish(Request[None]):
    """Publishes an event, then returns."""


class Exit(Request[str]):
    """Sends more frames than a client reads per loop iteration, then returns and exits the process."""


async def serve(folder: Path) -> None:
    """Serve until an `Exit` request arrives."""
    exiting = asyncio.Event()
    loop = asyncio.get_running_loop()
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    admission = Authenticator(context, loop, lambda: int(time.time() * 1000))
    server = LocalServer(context, loop, CurveKeys.generate(), folder)

    def hello(_: Hello) -> NodeInfo:
        return NodeInfo(1, __version__, None, None, f"pid {os.getpid()}", None, None, 1, bytes(16))

    async def wait(_: Wait) -> str:
        (folder / "waiting").touch()
        if not (folder / "answer").exists():
            await asyncio.Event().wait()
        return "answered"

    def reject(_: Reject) -> None:
        raise RequestRejectedError("no_space", "There is no space")

    async def on_exit(_request: Exit) -> str:
        for _ in range(3 * DRAIN_LIMIT):
            server.publish(Changed(4, 17))
            await asyncio.sleep(0)
        loop.call_soon(exiting.set)
        return "gone"

    server.register(Hello, hello)
    server.register(Exit, on_exit)
    server.register(Echo, lambda request: request.data)
    server.register(Zeros, lambda request: bytes(request.size))
    server.register(Wait, wait)
    server.register(Reject, reject)
    server.register(Publish, lambda _: server.publish(Changed(4, 17)))
    server.write_link_file()
    try:
        await exiting.wait()
        await asyncio.sleep(0)  # let the response be sent
        context.destroy(linger=60_000)  # flush outgoing messages
        os._exit(0)
    finally:
        await server.close()
        admission.close()


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:  # the same loop as the node's
        runner.run(serve(Path(sys.argv[1])))
