"""Run subprocesses that parse untrusted files under CPU time and memory limits."""

import subprocess
import threading
import time
import weakref
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import IO

import psutil

from lms_desktop.system.pipe_server import LENGTH_PREFIX_BYTES
from lms_desktop.system.subprocesses import start_limited_subprocess

WALL_CLOCK_FACTOR = 10
"""The wall-clock limit as a multiple of the CPU limit. Allows for a busy computer or a slow disk."""


@dataclass(frozen=True, slots=True)
class ResourceLimits:
    """A subprocess's limits on CPU seconds and bytes of memory, checked every `poll_s` seconds."""

    seconds: float
    memory: int
    poll_s: float = 0.1


class ResourceLimitError(Exception):
    """The subprocess exceeded its time or memory limit, or crashed while handling a request."""


class ProcessCancelledError(Exception):
    """The subprocess was killed because the caller cancelled."""


def run_limited(
    subcommand: str, request: bytes, limits: ResourceLimits, stop: threading.Event | None = None
) -> bytes:
    """Run an `lms-desktop` subcommand with `request` as stdin, blocking until it exits.

    The limits and cancellation also apply to each process that it starts.

    Returns:
        Its stdout, which is incomplete if it crashed.

    Raises:
        ResourceLimitError: It exceeded `limits`.
        ProcessCancelledError: `stop` was set.
    """
    with start_limited_subprocess(limits.memory, subcommand) as process:
        # Write from a thread, because `communicate` does not resume writing its input after a timeout.
        threading.Thread(target=_write, args=(process.stdin, request), name="request", daemon=True).start()
        process.stdin = None
        cpu_start = _cpu_seconds(process.pid)  # Not zero under Wine, which reports the caller's CPU time.
        deadline = time.monotonic() + WALL_CLOCK_FACTOR * limits.seconds
        while True:
            with suppress(subprocess.TimeoutExpired):
                return process.communicate(timeout=limits.poll_s)[0]
            error: type[Exception] | None = None
            is_cancelled = stop is not None and stop.is_set()
            descendants = _descendants(process.pid)
            if is_cancelled:
                error = ProcessCancelledError
            elif time.monotonic() > deadline or any(
                _exceeds_limits(pid, limits, cpu_start)
                for pid in (process.pid, *(child.pid for child in descendants))
            ):
                error = ResourceLimitError
            if error is not None:
                process.kill()
                for child in descendants:
                    with suppress(psutil.Error):
                        child.kill()
                process.communicate()
                raise error


def _descendants(pid: int) -> list[psutil.Process]:
    try:
        return psutil.Process(pid).children(recursive=True)
    except psutil.Error:
        return []


def _write(pipe: IO[bytes], request: bytes) -> None:
    with suppress(OSError), pipe:  # the subprocess may exit without reading everything
        pipe.write(request)


class LimitedProcess:
    """A long-lived subprocess that handles requests sequentially, with resource limits per request.

    It is killed by `close` (thread-safe), on garbage collection, or when this process exits.
    """

    def __init__(self, subcommand: str, limits: ResourceLimits, *arguments: str) -> None:
        """Start an `lms-desktop` subcommand that calls `serve_requests`."""
        self._limits = limits
        self._responses: SimpleQueue[bytes] = SimpleQueue()
        self._process = start_limited_subprocess(limits.memory, subcommand, *arguments)
        threading.Thread(
            target=_read_responses, args=(self._process, self._responses), name=subcommand, daemon=True
        ).start()
        self.close = weakref.finalize(self, self._process.kill)

    @property
    def is_alive(self) -> bool:
        return self._process.poll() is None

    @property
    def pid(self) -> int:
        return self._process.pid

    def wait(self) -> None:
        """Block until the subprocess has exited."""
        self._process.wait()

    def call(self, request: bytes) -> bytes:
        """Send a request and block until the response arrives. Not thread-safe.

        Raises:
            ResourceLimitError: The subprocess exceeded its limits or exited.
        """
        cpu_start = _cpu_seconds(self._process.pid)
        deadline = time.monotonic() + WALL_CLOCK_FACTOR * self._limits.seconds
        try:
            self._process.stdin.write(len(request).to_bytes(LENGTH_PREFIX_BYTES))  # type: ignore[union-attr]
            self._process.stdin.write(request)  # type: ignore[union-attr]
            self._process.stdin.flush()  # type: ignore[union-attr]
        except (OSError, ValueError) as error:  # already exited
            raise ResourceLimitError from error
        while True:
            with suppress(Empty):
                response = self._responses.get(timeout=self._limits.poll_s)
                if response:
                    return response
                raise ResourceLimitError
            if time.monotonic() > deadline or _exceeds_limits(self._process.pid, self._limits, cpu_start):
                self.close()
                raise ResourceLimitError


def _read_responses(process: subprocess.Popen[bytes], responses: SimpleQueue[bytes]) -> None:
    """Queue each response, then empty bytes once the subprocess exits."""
    with suppress(OSError), process:  # closing stdin fails if it has unflushed data
        while length := process.stdout.read(LENGTH_PREFIX_BYTES):  # type: ignore[union-attr]
            responses.put(process.stdout.read(int.from_bytes(length)))  # type: ignore[union-attr]
    responses.put(b"")


def _exceeds_limits(pid: int, limits: ResourceLimits, cpu_start: float = 0.0) -> bool:
    """Check resident memory, and CPU time used since `cpu_start`."""
    try:
        return (
            _cpu_seconds(pid) - cpu_start > limits.seconds
            or psutil.Process(pid).memory_info().rss > limits.memory
        )
    except psutil.Error:
        return False


def _cpu_seconds(pid: int) -> float:
    try:
        times = psutil.Process(pid).cpu_times()
    except psutil.Error:
        return 0.0
    return float(times.user + times.system)
