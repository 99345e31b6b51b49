"""Check that Qt can open a window before importing PySide6, which aborts the process if it cannot."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from types import FrameType

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.system.qt_libraries import missing_packages
from lms_desktop.system.subprocesses import (
    run_subprocess,
)

_PROBE_SCRIPT = "from PySide6.QtWidgets import QApplication; QApplication([])"
_PROBE_TIMEOUT_S = 60
TERMINATION_SIGNALS = ("SIGINT", "SIGTERM", "SIGHUP")


def find_problem(*, offscreen: bool = False) -> UserFacingError | None:
    """Return an error that explains why Qt cannot open a window, or None if it can.

    The error's `hint` is a shell command that fixes the problem, if one is known. With `offscreen`, no
    display is required.
    """
    if packages := missing_packages():
        as_root = "" if os.geteuid() == 0 else "sudo "
        return UserFacingError(
            _("Libraries that Qt needs are missing from this computer."),
            hint=f"{as_root}apt-get install -y --no-install-recommends {' '.join(packages)}",
        )
    on_x11_or_wayland = sys.platform.startswith("linux") and not offscreen
    platform = "offscreen" if offscreen else os.environ.get("QT_QPA_PLATFORM", "")
    if on_x11_or_wayland and not (platform or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")):
        return UserFacingError(_("No display found (DISPLAY and WAYLAND_DISPLAY are not set)."))
    if getattr(sys, "frozen", False):  # a frozen build ships a tested Qt and cannot run the probe
        return None
    return _probe_qt(platform)


@contextlib.contextmanager
def defer_signals() -> Iterator[Sequence[int]]:
    """Collect termination signals in the yielded list and re-raise them on exit.

    This guards against a crash in PySide6. A slot could also swallow a signal handler's exception while the
    first window is built.
    """
    received: list[int] = []

    def record(number: int, _: FrameType | None) -> None:
        received.append(number)

    numbers = [getattr(signal, name) for name in TERMINATION_SIGNALS if hasattr(signal, name)]
    old_handlers = {number: signal.signal(number, record) for number in numbers}
    try:
        yield received
    finally:
        for number, handler in old_handlers.items():
            signal.signal(number, handler)
    for number in received:
        signal.raise_signal(number)


def _probe_qt(platform: str) -> UserFacingError | None:
    variables = {"QT_QPA_PLATFORM": platform} if platform else {}
    command = [sys.executable, "-c", _PROBE_SCRIPT]
    try:
        probe = run_subprocess(command, timeout_s=_PROBE_TIMEOUT_S, variables=variables)
    except subprocess.TimeoutExpired:
        return UserFacingError(
            _("Qt did not start within {seconds} seconds.").format(seconds=_PROBE_TIMEOUT_S)
        )
    if probe.returncode == 0:
        return None
    lines = [line for line in probe.stderr.decode(errors="replace").splitlines() if line.strip()]
    reason = lines[0] if lines else _("exit status {status}").format(status=probe.returncode)
    return UserFacingError(_("Qt failed to start: {reason}").format(reason=reason))
