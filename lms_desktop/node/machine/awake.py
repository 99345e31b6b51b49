"""Keeps this computer from sleeping while it holds work that is not safe anywhere else.

Linux: a child `systemd-inhibit ... cat`, which lives as long as its standard input is open, so that the lock
goes with this process however that ends. macOS: `caffeinate`, which watches our process. Windows: the power
state of the calling thread. Where the means is missing or refused the computer may sleep: that is logged
once, and no error.
"""

import contextlib
import logging
import os
import subprocess
import sys
from pathlib import Path

from lms_desktop.processes import NO_WINDOW

WHY = "Work is being handed in"
END_S = 1.0
SEATS = Path("/run/systemd/seats")
"""There while the login manager runs, which keeps the locks (systemd: `logind_running`)."""
_ES_CONTINUOUS = 0x80000000
_ES_SYSTEM_REQUIRED = 0x00000001
_log = logging.getLogger(__name__)


class Awake:
    """`hold(True)` inhibits sleep until `hold(False)`; both may be called again and again, on one thread."""

    def __init__(self) -> None:
        self._held = False
        self._logged = False
        self._child: subprocess.Popen[bytes] | None = None

    @property
    def held(self) -> bool:
        """Whether sleep is inhibited, or was asked to be where that cannot be had."""
        return self._held

    def hold(self, wanted: bool) -> None:
        """Inhibit sleep, or let the computer sleep again."""
        if wanted == self._held:
            return
        self._held = wanted
        if sys.platform == "win32":
            self._tell_windows(wanted)
        elif wanted:
            self._start()
        else:
            self._end()

    def close(self) -> None:
        """Let the computer sleep."""
        self.hold(False)

    def _start(self) -> None:
        if sys.platform != "darwin" and not SEATS.is_dir():
            self._cannot("there is no login manager")
            return
        try:
            self._child = subprocess.Popen(
                _command(),
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                creationflags=NO_WINDOW,
            )
        except OSError as error:
            self._cannot(str(error.strerror))

    def _end(self) -> None:
        child, self._child = self._child, None
        if child is None:
            return
        if child.poll():
            self._cannot(f"it was refused with status {child.returncode}")
        if child.stdin is not None:
            with contextlib.suppress(OSError):
                child.stdin.close()
        child.terminate()
        try:
            child.wait(END_S)
        except subprocess.TimeoutExpired:
            child.kill()
            child.wait()

    def _tell_windows(self, wanted: bool) -> None:
        import ctypes

        state = _ES_CONTINUOUS | (_ES_SYSTEM_REQUIRED if wanted else 0)
        kernel = getattr(ctypes, "windll").kernel32  # noqa: B009 - only Windows has it
        if not kernel.SetThreadExecutionState(state):
            self._cannot("Windows did not take the request")

    def _cannot(self, why: str) -> None:
        """Log why, once: it is so at each hand-in."""
        if not self._logged:
            self._logged = True
            _log.info("sleep cannot be inhibited here: %s", why)


def _command() -> list[str]:
    if sys.platform == "darwin":
        return ["caffeinate", "-i", "-w", str(os.getpid())]
    what = ["--what=sleep:idle", "--mode=block", "--who=LMS Desktop", f"--why={WHY}"]
    return ["systemd-inhibit", *what, "cat"]
