"""Can Qt open a window here? Asked before PySide6 is imported: where it cannot, Qt aborts the whole process.

`packaging/bootstrap.py` imports this module before any dependency is installed.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from types import FrameType

from lms_desktop.errors import PlainError
from lms_desktop.translation import _

# What PySide6's wheels expect of a Linux system, by Debian's and Ubuntu's package names. Read with ldd off
# PySide6 6.11: QtWidgets, QtPrintSupport, QtSvg, QtPdf and the xcb and offscreen platforms.
_DEBIAN_PACKAGES = {
    "libEGL.so.1": "libegl1",
    "libGL.so.1": "libgl1",
    "libX11-xcb.so.1": "libx11-xcb1",
    "libdbus-1.so.3": "libdbus-1-3",
    "libfontconfig.so.1": "libfontconfig1",
    "libglib-2.0.so.0": "libglib2.0-0",
    "libgssapi_krb5.so.2": "libgssapi-krb5-2",
    "libxcb-cursor.so.0": "libxcb-cursor0",
    "libxcb-icccm.so.4": "libxcb-icccm4",
    "libxcb-image.so.0": "libxcb-image0",
    "libxcb-keysyms.so.1": "libxcb-keysyms1",
    "libxcb-randr.so.0": "libxcb-randr0",
    "libxcb-render-util.so.0": "libxcb-render-util0",
    "libxcb-shape.so.0": "libxcb-shape0",
    "libxcb-xkb.so.1": "libxcb-xkb1",
    "libxkbcommon-x11.so.0": "libxkbcommon-x11-0",
    "libxkbcommon.so.0": "libxkbcommon0",
}
_TRIAL = "from PySide6.QtWidgets import QApplication; QApplication([])"
_TRIAL_SECONDS = 60
ENDING_SIGNALS = ("SIGINT", "SIGTERM", "SIGHUP")


def missing_packages() -> list[str]:
    """Return the Debian packages whose libraries Qt needs and this Linux lacks; empty on other systems."""
    if not sys.platform.startswith("linux"):
        return []
    return sorted(package for library, package in _DEBIAN_PACKAGES.items() if not _loads(library))


def find_problem(*, offscreen: bool = False) -> PlainError | None:
    """Return what keeps Qt from opening a window here, or None. With `offscreen`, no display is needed.

    Its `next_step` is the command that mends it, where one is known.
    """
    if packages := missing_packages():
        as_root = "" if os.geteuid() == 0 else "sudo "
        return PlainError(
            _("Libraries that Qt needs are missing from this computer."),
            next_step=f"{as_root}apt-get install -y --no-install-recommends {' '.join(packages)}",
        )
    on_x11_or_wayland = sys.platform.startswith("linux") and not offscreen
    platform = "offscreen" if offscreen else os.environ.get("QT_QPA_PLATFORM", "")
    if on_x11_or_wayland and not (platform or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")):
        return PlainError(_("There is no display here (DISPLAY and WAYLAND_DISPLAY are not set)."))
    if getattr(sys, "frozen", False):  # a bundle carries the Qt that it was tried with, and no interpreter
        return None
    return _try_qt(platform)


@contextlib.contextmanager
def signals_wait() -> Iterator[Sequence[int]]:
    """Signals that end the program are listed, and raised again at the end of this: an exception would abort
    the import of Qt with the whole process, and could be lost in a slot while the first window is made."""
    came: list[int] = []

    def note(number: int, _: FrameType | None) -> None:
        came.append(number)

    numbers = [getattr(signal, name) for name in ENDING_SIGNALS if hasattr(signal, name)]
    before = {number: signal.signal(number, note) for number in numbers}
    try:
        yield came
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
    for number in came:
        signal.raise_signal(number)


def _loads(library: str) -> bool:
    try:
        ctypes.CDLL(library)
    except OSError:
        return False
    return True


def _try_qt(platform: str) -> PlainError | None:
    environment = {**os.environ, **({"QT_QPA_PLATFORM": platform} if platform else {})}
    command = [sys.executable, "-c", _TRIAL]
    try:
        trial = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=_TRIAL_SECONDS
        )
    except subprocess.TimeoutExpired:
        return PlainError(
            _("Qt did not start within {TRIAL_SECONDS} seconds.").format(TRIAL_SECONDS=_TRIAL_SECONDS)
        )
    if trial.returncode == 0:
        return None
    said = [line for line in trial.stderr.splitlines() if line.strip()]
    what = said[0] if said else _("exit status {status}").format(status=trial.returncode)
    return PlainError(_("Qt does not start here: {what}").format(what=what))
