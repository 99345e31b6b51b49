"""Children of the program, forked where the product starts a new Python for each.

The tests start over five hundred, and most of a child's life is its imports. So on Linux a fork server has
imported what a verb needs, and forks. What comes of it is a child of the test's process as any other, with
its own pipes, memory and end. The children of one server hash strings alike: `tests/conftest.py` says where
they are started anew, as the nodes of `tests/node/processes.py` always are.
"""

import atexit
import ctypes
import gc
import importlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from lms_desktop import cli
from lms_desktop.processes import child_command, child_environment

_READING = "lms_desktop.views.reading"
IMPORTS = {
    "node": ("lms_desktop.node.service",),
    "pdfcheck": ("lms_desktop.client.files.pdfcheck", "pypdf"),
    "makepdf": (f"{_READING}.makepdf", "pypdfium2"),
    "openfile": (*(f"{_READING}.{name}" for name in ("openfile", "decoding", "pictures", "looks")), "pypdf"),
    "tutor": ("lms_desktop.tutor.pdftext", "pypdfium2", "pypdf"),
}
"""What each verb's server imports ahead."""
_PROGRAM = child_command("")[:-1]
_MESSAGE = 1 << 18
_SET_CHILD_SUBREAPER = 36  # prctl(2)
_one_at_a_time = threading.Lock()


class Forked(subprocess.Popen[bytes]):
    """`Popen` of `processes` and of the seats. What is no verb of `IMPORTS` is started as ever."""

    def _execute_child(self, command: Sequence[str], *options: Any) -> None:
        words = command[len(_PROGRAM) :]
        if list(command[: len(_PROGRAM)]) != _PROGRAM or words[0] not in IMPORTS:
            super()._execute_child(command, *options)  # type: ignore[misc]
            return
        environment, ends = options[5], options[9:15]
        stdin, _, _, stdout, _, stderr = ends
        request = json.dumps([words, environment, str(Path.cwd())]).encode()
        with _one_at_a_time, _adopting():
            server = _server(words[0])
            try:
                socket.send_fds(server, [request], (stdin, stdout, stderr))
                self.pid = int(server.recv(_MESSAGE))
            except BaseException:  # its answer must not be taken for the next child's
                _server.cache_clear()
                raise
        self._child_created = True
        self._close_pipe_fds(*ends)  # type: ignore[attr-defined]


@contextmanager
def _adopting() -> Iterator[None]:
    """Meanwhile this process becomes the parent of its descendants that lose theirs."""
    prctl = ctypes.CDLL(None).prctl
    prctl(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    try:
        yield
    finally:
        prctl(_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


@cache
def _server(verb: str) -> socket.socket:
    """The link to a verb's fork server, which ends with this process."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        command = [sys.executable, "-m", __name__, verb]
        server = subprocess.Popen(command, stdin=theirs.fileno(), env=child_environment())
    atexit.register(server.wait)
    atexit.register(ours.close)
    return ours


def _serve(verb: str) -> list[str]:
    """Fork a child for each request that comes in; returns in that child alone, with its words."""
    for name in IMPORTS[verb]:
        importlib.import_module(name)
    gc.freeze()
    link = socket.socket(fileno=os.dup(0))
    while True:
        request, streams, _, _ = socket.recv_fds(link, _MESSAGE, 3)
        if not request:
            os._exit(0)
        told, tell = os.pipe()
        if not (between := os.fork()):
            if child := os.fork():
                os.write(tell, str(child).encode())
                os._exit(0)
            for end in (link.detach(), told, tell):
                os.close(end)
            return _become(request, streams)
        os.waitpid(between, 0)  # now the child is an orphan, and adopted
        link.send(os.read(told, _MESSAGE))
        for end in (told, tell, *streams):
            os.close(end)


def _become(request: bytes, streams: list[int]) -> list[str]:
    """Take on the streams, environment and folder that a child was asked for with; returns its words."""
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    sys.stdin, sys.stdout, sys.stderr = (os.fdopen(at, mode, closefd=False) for at, mode in enumerate("rww"))
    words, environment, folder = json.loads(request)
    os.environ.clear()
    os.environ.update(environment)
    os.chdir(folder)
    return list(words)


if __name__ == "__main__":
    sys.exit(cli.main(_serve(sys.argv[1])))
