"""Prevent system sleep while this machine has the only copy of someone's work.

On Linux, a `systemd-inhibit ... cat` subprocess runs until its stdin closes, so the lock is released however
this process exits. On macOS, `caffeinate` watches this process. On Windows, the calling thread's execution
state is set. Failure is not an error and is logged only once.
"""

import contextlib
import logging
import os
import subprocess
import sys
from pathlib import Path

from lms_desktop.system.subprocesses import start_subprocess

INHIBIT_REASON = "Submitting work"
TERMINATE_TIMEOUT_S = 1.0
LOGIND_SEATS_DIR = Path("/run/systemd/seats")
"""Exists while logind, which manages inhibitor locks, is running (see systemd's `logind_running`)."""
_ES_CONTINUOUS = 0x80000000
_ES_SYSTEM_REQUIRED = 0x00000001
_log = logging.getLogger(__name__)


class SleepInhibitor:
    """Holds the operating system's sleep inhibitor lock. Use it from a single thread."""

    def __init__(self) -> None:
        self._is_inhibited = False
        self._has_logged = False
        self._process: subprocess.Popen[bytes] | None = None

    def set_inhibited(self, inhibit: bool) -> None:
        """Prevent or allow system sleep. Idempotent."""
        if inhibit == self._is_inhibited:
            return
        self._is_inhibited = inhibit
        if sys.platform == "win32":
            self._set_execution_state(inhibit)
        elif inhibit:
            self._start()
        else:
            self._stop()

    def close(self) -> None:
        """Release the lock."""
        self.set_inhibited(False)

    def _start(self) -> None:
        if sys.platform != "darwin" and not LOGIND_SEATS_DIR.is_dir():
            self._log_failure_once("logind is not running")
            return
        try:
            self._process = start_subprocess(_inhibitor_command(), stdin=subprocess.PIPE)
        except OSError as error:
            self._log_failure_once(str(error.strerror))

    def _stop(self) -> None:
        process = self._process
        self._process = None
        if process is None:
            return
        if process.poll():
            self._log_failure_once(f"the inhibitor exited with status {process.returncode}")
        if process.stdin is not None:
            with contextlib.suppress(OSError):
                process.stdin.close()
        process.terminate()
        try:
            process.wait(TERMINATE_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    def _set_execution_state(self, inhibit: bool) -> None:
        import ctypes

        state = _ES_CONTINUOUS | (_ES_SYSTEM_REQUIRED if inhibit else 0)
        kernel = getattr(ctypes, "windll").kernel32  # noqa: B009 - Windows only
        if not kernel.SetThreadExecutionState(state):
            self._log_failure_once("SetThreadExecutionState failed")

    def _log_failure_once(self, reason: str) -> None:
        if not self._has_logged:
            self._has_logged = True
            _log.info("cannot inhibit sleep: %s", reason)


def _inhibitor_command() -> list[str]:
    if sys.platform == "darwin":
        return ["caffeinate", "-i", "-w", str(os.getpid())]
    # One command runs the other, because for a combined "sleep:idle" lock logind 252 asks polkit for the
    # permission to handle the lid switch, which the service does not have.
    options = ["--mode=block", "--who=LMS Desktop", f"--why={INHIBIT_REASON}"]
    return ["systemd-inhibit", "--what=sleep", *options, "systemd-inhibit", "--what=idle", *options, "cat"]
