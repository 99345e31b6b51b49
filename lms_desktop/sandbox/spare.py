"""Keeps one sandbox subprocess started while an editor is open. Starting takes longer than most programs."""

import threading
from contextlib import suppress
from pathlib import Path

from lms_desktop.sandbox.image import image_path
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimits

_PROCESS_LIMITS = ResourceLimits(seconds=20, memory=1 << 30, poll_s=0.04)
_lock = threading.Lock()
_spares: list[LimitedProcess] = []
"""At most one, which has never run a program."""


def start_spare() -> None:
    """Start the subprocess for the next run, unless the image has yet to be built. Blocks briefly."""
    image = image_path()
    with _lock, suppress(OSError):  # The run tries again, and reports the error.
        if not _spares and image.exists():
            _spares.append(LimitedProcess("sandbox", _PROCESS_LIMITS, str(image)))


def discard_spare() -> None:
    with _lock:
        while _spares:
            _spares.pop().close()


def take_process(image: Path) -> LimitedProcess:
    """Return the spare subprocess, or else a new one. Raises `OSError` if that cannot start."""
    with _lock:
        if _spares and (spare := _spares.pop()).is_alive:
            return spare
    return LimitedProcess("sandbox", _PROCESS_LIMITS, str(image))
