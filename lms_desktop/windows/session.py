"""The app among the others of a person's Windows session: its name, its window's turn, its return.

See https://learn.microsoft.com/windows/win32/shell/appids and
https://learn.microsoft.com/windows/win32/recovery/registering-for-application-restart.
"""

import ctypes
import os
import subprocess
import sys
from typing import Any

APP_ID = "LMS.Desktop"
"""The AppUserModelID. The shortcut in the Start menu must have it too: the task bar groups by it, and
notifications take their name and picture from that shortcut."""
ANY_PROCESS = -1  # ASFW_ANY

_dll: Any = ctypes.windll  # type: ignore[attr-defined]


def take_name() -> None:
    """Let Windows know this process as the app, whatever program runs it. Call before the first window."""
    _dll.shell32.SetCurrentProcessExplicitAppUserModelID(ctypes.c_wchar_p(APP_ID))


def come_back() -> None:
    """Let Windows start the app again, as it was started, after an upgrade or a restart that closed it."""
    _dll.kernel32.RegisterApplicationRestart(
        ctypes.c_wchar_p(subprocess.list2cmdline(sys.orig_argv[1:])), ctypes.c_ulong(0)
    )


def give_way() -> None:
    """Let a window of another process come to the front, which only the process in front may allow."""
    _dll.user32.AllowSetForegroundWindow(ctypes.c_ulong(ANY_PROCESS))


def number() -> int:
    """The number of this process's session: one person at one screen, of whom several may be signed in."""
    found = ctypes.c_ulong()
    _dll.kernel32.ProcessIdToSessionId(os.getpid(), ctypes.byref(found))
    return found.value


def idle_seconds() -> float | None:
    """Return the time since the last input in any program of this session, or None if it is unknown."""
    info = (ctypes.c_uint32 * 2)(8, 0)  # LASTINPUTINFO: cbSize, dwTime
    if not _dll.user32.GetLastInputInfo(info):
        return None
    elapsed_ms = ctypes.c_int32(_dll.kernel32.GetTickCount() - info[1]).value  # the tick count wraps around
    return max(elapsed_ms, 0) / 1000
