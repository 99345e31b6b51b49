"""The subprocess side of `LimitedProcess`. Keep imports minimal: one process is started per file."""

import os
import sys
import threading
from collections.abc import Callable
from io import BufferedReader
from queue import SimpleQueue

LENGTH_PREFIX_BYTES = 8


def serve_requests(handler: Callable[[bytes], bytes]) -> None:
    """Read length-prefixed requests from stdin and write the handler's responses to stdout.

    The process exits as soon as stdin closes, even in the middle of a request. Responses must not be empty.
    """
    requests: SimpleQueue[bytes] = SimpleQueue()
    pipe = _detach_stdin()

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


def _detach_stdin() -> BufferedReader:
    """Move the parent's pipe to a private descriptor, and leave the null device as stdin.

    On Windows, importing numpy hangs while another thread waits for input on stdin.
    """
    pipe = os.fdopen(os.dup(0), "rb")
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, 0)
    os.close(null)
    return pipe
