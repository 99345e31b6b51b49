"""A fork server that speeds up `lms-desktop` subprocesses in tests on Linux.

The suite starts over 500 subprocesses, which spend most of their time on imports. A server for the subcommand
preloads them and forks on request. The result is reparented to the test process and behaves like any other
subprocess, except that siblings share a hash seed and keep their priority, so that other test workers cannot
starve them. `tests/conftest.py` selects the tests that use it.
"""

import atexit
import ctypes
import gc
import importlib
import json
import os
import runpy
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from lms_desktop.system import limited_process
from lms_desktop.system.subprocesses import subprocess_environment

_PREVIEW_MODULES = ("server", "decoders", "image_render", "annotation_painter")
PRELOADED_MODULES = {
    "node": ("lms_desktop.cli.node", "tests.node.slow_follower"),
    "gateway": ("lms_desktop.cli.gateway",),
    "pdfcheck": ("lms_desktop.documents.pdf_check", "pypdf"),
    "readcourse": ("lms_desktop.import_export.courses.reader",),
    "readquestions": ("lms_desktop.import_export.questions.server",),
    "convert": ("lms_desktop.documents.office.converter", "pypdfium2"),
    "makepdf": ("lms_desktop.documents.pdf_converter", "pypdfium2"),
    "openfile": (*(f"lms_desktop.documents.preview.{name}" for name in _PREVIEW_MODULES), "pypdf"),
    "readscan": ("lms_desktop.documents.paper.scan_server", "lms_desktop.documents.paper.page_reader"),
    "printpaper": ("lms_desktop.documents.paper.typesetting.server",),
    "tutor extract": ("lms_desktop.documents.text_extractor", "pypdfium2", "pypdf"),
}
"""Modules that each subcommand's server imports in advance."""
_NODE_SERVERS = 3
_MAX_MESSAGE_BYTES = 1 << 18
_SET_CHILD_SUBREAPER = 36  # prctl(2)
_lock = threading.Lock()


class ForkedPopen(subprocess.Popen[bytes]):
    """A `Popen` that uses the fork server for the subcommands in `PRELOADED_MODULES`."""

    def _execute_child(self, command: Sequence[str], *options: Any) -> None:
        subcommand = _subcommand_of(command)
        if subcommand not in PRELOADED_MODULES:
            super()._execute_child(command, *options)  # type: ignore[misc]
            return
        environment, pipe_fds = options[5], options[9:15]
        stdin, _, _, stdout, _, stderr = pipe_fds
        request = json.dumps([command[2:], environment, str(Path.cwd())]).encode()
        with _lock, _as_subreaper():
            server = _server(subcommand, _server_number(command))
            try:
                socket.send_fds(server, [request], (stdin, stdout, stderr))
                self.pid = int(server.recv(_MAX_MESSAGE_BYTES))
            except BaseException:  # a late reply must not be read as the next request's
                _server.cache_clear()
                raise
        self._child_created = True
        self._close_pipe_fds(*pipe_fds)  # type: ignore[attr-defined]


def _subcommand_of(command: Sequence[str]) -> str:
    """Return the `lms-desktop` subcommand that a command line runs, or "" if it runs another program."""
    match command:
        case [sys.executable, "-m", "tests.node.launcher", *_]:
            return "node"
        case [sys.executable, "-m", "lms_desktop", "tutor", action, *_]:
            return f"tutor {action}"
        case [sys.executable, "-m", "lms_desktop", subcommand, *_]:
            return subcommand
    return ""


def _server_number(command: Sequence[str]) -> int:
    """Give the nodes A, B and C different servers, so that they diverge if a rule depends on hash order."""
    if "--name" not in command:
        return 0
    name = command[command.index("--name") + 1]
    return sum(name.encode()) % _NODE_SERVERS


@contextmanager
def _as_subreaper() -> Iterator[None]:
    """Temporarily adopt orphaned descendants."""
    prctl = ctypes.CDLL(None).prctl
    prctl(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    try:
        yield
    finally:
        prctl(_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


@cache
def _server(subcommand: str, _number: int) -> socket.socket:
    """Return a socket to one of the subcommand's fork servers, which exits with this process."""
    client_end, server_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with server_end:
        command = [sys.executable, "-m", __name__, subcommand]
        server = subprocess.Popen(command, stdin=server_end.fileno(), env=subprocess_environment())
    atexit.register(server.wait)
    atexit.register(client_end.close)
    return client_end


def _serve(subcommand: str) -> list[str]:
    """Fork once per request. Returns only in the forked process, with its module and arguments."""
    for name in ("lms_desktop.cli.main", *PRELOADED_MODULES[subcommand]):
        importlib.import_module(name)
    if subcommand == "node":
        importlib.import_module("lms_desktop.node.ledger.tables").current_schema()  # fills its cache
    vars(limited_process)["BACKGROUND_NICENESS"] = os.getpriority(os.PRIO_PROCESS, 0)
    gc.freeze()
    connection = socket.socket(fileno=os.dup(0))
    while True:
        request, streams, _, _ = socket.recv_fds(connection, _MAX_MESSAGE_BYTES, 3)
        if not request:
            os._exit(0)
        pid_reader, pid_writer = os.pipe()
        if not (intermediate := os.fork()):
            if child := os.fork():
                os.write(pid_writer, str(child).encode())
                os._exit(0)
            for fd in (connection.detach(), pid_reader, pid_writer):
                os.close(fd)
            return _set_up_child(request, streams)
        os.waitpid(intermediate, 0)  # the grandchild is now reparented to the test process
        connection.send(os.read(pid_reader, _MAX_MESSAGE_BYTES))
        for fd in (pid_reader, pid_writer, *streams):
            os.close(fd)


def _set_up_child(request: bytes, streams: list[int]) -> list[str]:
    """Apply the requested streams, environment and working directory, and return the arguments."""
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    sys.stdin, sys.stdout, sys.stderr = (os.fdopen(fd, mode, closefd=False) for fd, mode in enumerate("rww"))
    arguments, environment, folder = json.loads(request)
    os.environ.clear()
    os.environ.update(environment)
    time.tzset()
    os.chdir(folder)
    return list(arguments)


if __name__ == "__main__":
    sys.argv = _serve(sys.argv[1])
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
