"""A child process that writes, checks or lists backups, so that a slow disk or a share that hangs never holds
the node up.

    lms-desktop admin VERB FOLDER ... --lines        one JSON object a line on its standard output:
      {"done": bytes, "total": bytes}                now and then
      {"result": ...} or {"error": [code, words]}    at the end

It runs at low priority and ends with this node: when its standard input ends.
"""

import asyncio
import contextlib
import json
import subprocess
import threading
import time
from collections.abc import Sequence
from typing import Any

from lms_desktop.node.errors import NodeError
from lms_desktop.processes import NO_WINDOW, child_command, child_environment

STALL_S = 120.0
"""A child that has said nothing for so long waits for a disk or share that does not answer."""
POLL_S = 0.1


class JobFailed(NodeError):
    """The child said why, or did not come to say anything."""

    def __init__(self, code: str, what: str, *, next_step: str = "") -> None:
        super().__init__(what, next_step=next_step)
        self.code = code


class Job:
    """Started when made. `done` and `total` are bytes; `run` gives what the child found out."""

    def __init__(self, verb: str, arguments: Sequence[str]) -> None:
        self.verb = verb
        self.done = self.total = 0
        self._heard = time.monotonic()
        self._result: Any = None
        self._error: tuple[str, str] | None = None
        self._cancelled = False
        self._process = subprocess.Popen(
            child_command("admin", verb, *arguments, "--lines"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env=child_environment(),
            creationflags=NO_WINDOW,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    async def run(self, stall_timeout_s: float = STALL_S) -> Any:
        """The child's result. Raises JobFailed: with the child's own words, `backup_stalled`, or
        `backup_cancelled`."""
        try:
            while self._reader.is_alive():
                if self._cancelled:
                    raise JobFailed("backup_cancelled", "It was stopped")
                if time.monotonic() - self._heard > stall_timeout_s:
                    raise JobFailed(
                        "backup_stalled",
                        f"The backup folder has not answered for {stall_timeout_s:.0f} seconds",
                        next_step="Check the disk or share; the next backup goes on where this one stopped.",
                    )
                await asyncio.sleep(POLL_S)
        finally:
            self._end()
        if self._error is not None:
            raise JobFailed(*self._error)
        if self._result is None:
            raise JobFailed("backup_failed", "The backup ended without a result", next_step="Try again.")
        return self._result

    def cancel(self) -> None:
        """Stop it soon; what it wrote is used by the next one."""
        self._cancelled = True

    def _end(self) -> None:
        """The child is gone or killed: not waited for, because one that waits for a share may never end."""
        if self._process.poll() is None and self._reader.is_alive():
            self._process.kill()
        with contextlib.suppress(OSError):
            assert self._process.stdin is not None
            self._process.stdin.close()

    def _read(self) -> None:
        stream = self._process.stdout
        assert stream is not None
        with stream:
            for line in stream:
                self._heard = time.monotonic()
                with contextlib.suppress(ValueError, KeyError, TypeError):
                    self._take(json.loads(line))
        self._process.wait()

    def _take(self, message: dict[str, Any]) -> None:
        if "result" in message:
            self._result = message["result"]
        elif "error" in message:
            code, words = message["error"]
            self._error = str(code), str(words)
        else:
            self.done, self.total = int(message["done"]), int(message["total"])
