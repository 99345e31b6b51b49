"""A child process that looks at a file nobody should trust, with a limit of time and of memory."""

import subprocess
import threading
import time
import weakref
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import IO

import psutil

from lms_desktop.client.files.answering import LENGTH
from lms_desktop.processes import start_bounded

PATIENCE = 10
"""A child that gets little of a busy computer's processor, or waits for a slow disk, may take this many times
its seconds by the clock."""


@dataclass(frozen=True, slots=True)
class Bounds:
    """A subprocess's limits on CPU seconds and bytes of memory, checked every `poll_s` seconds."""

    seconds: float
    memory: int
    poll_s: float = 0.1


class OutOfBounds(Exception):
    """The child took too much time or memory and was ended, or a request ended it."""


class Stopped(Exception):
    """The child was ended because nobody waits for it any more."""


def run_child(verb: str, request: bytes, bounds: Bounds, stop: threading.Event | None = None) -> bytes:
    """Blocking: run one verb of `lms-desktop` on `request` (its stdin) and return what it prints.

    A child that died prints what it printed until then. Raises OutOfBounds, Stopped.
    """
    with start_bounded(bounds.memory, verb) as child:
        # A thread of its own: `communicate` writes no more of a long request once it has timed out.
        threading.Thread(target=_write, args=(child.stdin, request), name="request", daemon=True).start()
        child.stdin = None
        baseline_s = _worked(child.pid)  # Not zero under Wine, which reports the CPU time of the caller.
        deadline = time.monotonic() + PATIENCE * bounds.seconds
        while True:
            with suppress(subprocess.TimeoutExpired):
                return child.communicate(timeout=bounds.poll_s)[0]
            error: type[Exception] | None = None
            if stop is not None and stop.is_set():
                error = Stopped
            elif time.monotonic() > deadline or _exceeds(child.pid, bounds, baseline_s):
                error = OutOfBounds
            if error is not None:
                child.kill()
                child.communicate()
                raise error


def _write(pipe: IO[bytes], request: bytes) -> None:
    with suppress(OSError), pipe:  # the child may end before it has read all
        pipe.write(request)


class Child:
    """A child process that answers one request after the other, each within the bounds.

    `close` ends it at once, from any thread; so does letting go of it, or the end of this process.
    """

    def __init__(self, verb: str, bounds: Bounds, *arguments: str) -> None:
        """Run a verb of `lms-desktop` that calls `answer_requests`."""
        self._bounds = bounds
        self._answers: SimpleQueue[bytes] = SimpleQueue()
        self._process = start_bounded(bounds.memory, verb, *arguments)
        threading.Thread(target=_listen, args=(self._process, self._answers), name=verb, daemon=True).start()
        self.close = weakref.finalize(self, self._process.kill)

    @property
    def alive(self) -> bool:
        """Whether it can still answer."""
        return self._process.poll() is None

    def ask(self, request: bytes) -> bytes:
        """Blocking: the answer to one request; to be called by one thread at a time. Raises OutOfBounds."""
        worked = _worked(self._process.pid)
        deadline = time.monotonic() + PATIENCE * self._bounds.seconds
        try:
            self._process.stdin.write(len(request).to_bytes(LENGTH))  # type: ignore[union-attr]
            self._process.stdin.write(request)  # type: ignore[union-attr]
            self._process.stdin.flush()  # type: ignore[union-attr]
        except (OSError, ValueError) as error:  # it has ended
            raise OutOfBounds from error
        while True:
            with suppress(Empty):
                answer = self._answers.get(timeout=self._bounds.poll_s)
                if answer:
                    return answer
                raise OutOfBounds
            if time.monotonic() > deadline or _exceeds(self._process.pid, self._bounds, worked):
                self.close()
                raise OutOfBounds


def _listen(process: subprocess.Popen[bytes], answers: SimpleQueue[bytes]) -> None:
    """Pass on what a child answers, and nothing once it has ended."""
    with suppress(OSError), process:  # its input may hold what it never read
        while length := process.stdout.read(LENGTH):  # type: ignore[union-attr]
            answers.put(process.stdout.read(int.from_bytes(length)))  # type: ignore[union-attr]
    answers.put(b"")


def _exceeds(pid: int, bounds: Bounds, worked: float = 0.0) -> bool:
    """Whether a child holds too much, or has worked too long since it had worked for so many seconds."""
    try:
        return _worked(pid) - worked > bounds.seconds or psutil.Process(pid).memory_info().rss > bounds.memory
    except psutil.Error:
        return False


def _worked(pid: int) -> float:
    """How many seconds of a processor a child has had."""
    try:
        times = psutil.Process(pid).cpu_times()
    except psutil.Error:
        return 0.0
    return float(times.user + times.system)
