"""Runs backup operations in a subprocess, so that a slow disk or hung share cannot block the node.

`lms-desktop admin SUBCOMMAND FOLDER ... --lines` prints one JSON object per line:

    {"done": bytes, "total": bytes}                  periodically
    {"result": ...} or {"error": [code, Text]}       at the end

The subprocess runs at low priority and exits when its stdin closes, so it never outlives the node.
"""

import asyncio
import contextlib
import json
import subprocess
import threading
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from lms_desktop.errors import Text, translatable
from lms_desktop.node.errors import NodeError
from lms_desktop.system.process_timer import ProcessTimer, process_cpu_seconds
from lms_desktop.system.subprocesses import (
    start_subprocess,
    subprocess_command,
)

STALL_TIMEOUT_S = 120.0
"""A subprocess that is silent and idle for this long is assumed to be stuck on the disk or share."""
MIN_BUSY_CPU_S = 0.1
"""The CPU time that counts as a sign of life. Listing years of files takes minutes, without any output."""
POLL_INTERVAL_S = 0.1


class BackupJobError(NodeError):
    """The backup subprocess reported an error, stalled, crashed or was cancelled."""

    def __init__(self, code: str, message: Text, *, hint: Text = "") -> None:
        super().__init__(message, hint=hint)
        self.code = code


class BackupJob:
    """A backup subprocess, started on construction. `done` and `total` are its progress in bytes."""

    def __init__(
        self, subcommand: str, arguments: Sequence[str], variables: Mapping[str, str] | None = None
    ) -> None:
        self.subcommand = subcommand
        self.done = self.total = 0
        self._cpu_s = 0.0
        self._result: Any = None
        self._error: tuple[str, Text] | None = None
        self._cancelled = False
        command = subprocess_command("admin", subcommand, *arguments, "--lines")
        self._process = start_subprocess(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, variables=variables
        )
        self._silence = ProcessTimer(self._process.pid)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    async def run(self, stall_timeout_s: float = STALL_TIMEOUT_S) -> Any:
        """Wait for the subprocess and return its decoded JSON result.

        Raises:
            BackupJobError: With the subprocess's own code, `backup_stalled` or `backup_cancelled`.
        """
        try:
            while self._reader.is_alive():
                if self._cancelled:
                    raise BackupJobError("backup_cancelled", translatable("The operation was cancelled"))
                self._note_cpu_use()
                if self._silence.has_reached(stall_timeout_s):
                    raise BackupJobError(
                        "backup_stalled",
                        translatable(
                            "The backup folder has not responded for {seconds} seconds",
                            seconds=round(stall_timeout_s),
                        ),
                        hint=(
                            translatable(
                                "Check the drive or network share. The next backup will resume where "
                                "this one stopped."
                            )
                        ),
                    )
                await asyncio.sleep(POLL_INTERVAL_S)
        finally:
            self._kill()
        if self._error is not None:
            raise BackupJobError(*self._error)
        if self._result is None:
            raise BackupJobError(
                "backup_failed",
                translatable("The backup stopped unexpectedly"),
                hint=translatable("Try again."),
            )
        return self._result

    def cancel(self) -> None:
        """Request cancellation. The next backup reuses the parts already written."""
        self._cancelled = True

    def _note_cpu_use(self) -> None:
        cpu_s = process_cpu_seconds(self._process.pid)
        if cpu_s >= self._cpu_s + MIN_BUSY_CPU_S:
            self._cpu_s = cpu_s
            self._silence.restart()

    def _kill(self) -> None:
        """Kill the subprocess without waiting, since one blocked on a share may never exit."""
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
                self._silence.restart()
                with contextlib.suppress(ValueError, KeyError, TypeError):
                    self._handle_message(json.loads(line))
        self._process.wait()

    def _handle_message(self, message: dict[str, Any]) -> None:
        if "result" in message:
            self._result = message["result"]
        elif "error" in message:
            self._error = msgspec.convert(message["error"], tuple[str, Text])
        else:
            self.done, self.total = int(message["done"]), int(message["total"])
