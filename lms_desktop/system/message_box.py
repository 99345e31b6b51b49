"""Shows an error without Qt, for someone who started the app from a menu and sees no terminal."""

import contextlib
import ctypes
import os
import subprocess
import sys
import textwrap
from typing import Final

from lms_desktop.system.subprocesses import run_subprocess

TITLE: Final = "LMS Desktop"
MAX_DISPLAY_S: Final = 600.0
_MB_ICONERROR: Final = 0x10


def show_error(text: str) -> None:
    """Print `text` to stderr, show it with the desktop's own tools, and wait until it is dismissed."""
    if sys.stderr is not None:  # None in a windowed executable
        print(text, file=sys.stderr, flush=True)
    if sys.platform == "win32":
        ctypes.windll.user32.MessageBoxW(None, text, TITLE, _MB_ICONERROR)
    elif os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"):
        with contextlib.suppress(subprocess.TimeoutExpired):
            _run_first_installed_tool(text)


def _run_first_installed_tool(text: str) -> None:
    commands = (
        ("zenity", "--error", "--no-markup", "--width=480", f"--title={TITLE}", f"--text={text}"),
        ("kdialog", "--title", TITLE, "--error", text),
        ("notify-send", "--urgency=critical", TITLE, text),
        ("xmessage", "-center", "-title", TITLE, textwrap.fill(text)),
    )
    for command in commands:
        with contextlib.suppress(OSError):
            run_subprocess(command, timeout_s=MAX_DISPLAY_S, output=subprocess.DEVNULL)
            return
