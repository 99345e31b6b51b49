"""The subprocess side of `LimitedProcess`. Keep imports minimal: one process is started per file."""

import os
import sys
import threading
from collections.abc import Callable
from queue import SimpleQueue

from lms_desktop.system.parent_pipe import take_stdin

LENGTH_PREFIX_BYTES = 8


def serve_requests(handler: Callable[[bytes], bytes]) -> None:
    """Read length-prefixed requests from stdin and write the handler's responses to stdout.

    The process exits as soon as stdin closes, even in the middle of a request. Responses must not be empty.
    """
    requests: SimpleQueue[bytes] = SimpleQueue()
    pipe = os.fdopen(take_stdin(), "rb")

    def receive() -> None:
        while length := pipe.read(LENGTH_PREFIX_BYTES):
            requests.put(pipe.read(int.from_bytes(length)))
        os._exit(0)

    threading.Thread(target=receive, name="requests", daemon=True).start()
    while True:
        response = handler(requests.get())
        sys.stdout.buffer.write(len(response).to_bytes(LENGTH_PREFIX_BYTES))
        sys.stdout.buffer.write(response)
        sys.stdout.buffer.flush()
