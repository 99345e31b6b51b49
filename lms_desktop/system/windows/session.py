"""Desktop session integration: taskbar identity, automatic restart, focus and idle time.

See https://learn.microsoft.com/windows/win32/shell/appids and
https://learn.microsoft.com/windows/win32/recovery/registering-for-application-restart.
"""

import ctypes
import os
import subprocess
import sys
from typing import Any

APP_ID = "LMS.Desktop"
"""AppUserModelID. Must match the Start menu shortcut, which gives notifications their name and icon."""
ANY_PROCESS = -1  # ASFW_ANY
_FIRST_SHUTDOWN_LEVEL = 0x3FF  # The highest that is not reserved for the system.

_dll: Any = ctypes.windll  # type: ignore[attr-defined]


def set_app_id() -> None:
    """Set the AppUserModelID, by which the taskbar groups windows. Call before creating a window."""
    _dll.shell32.SetCurrentProcessExplicitAppUserModelID(ctypes.c_wchar_p(APP_ID))


def register_restart() -> None:
    """Ask Windows to relaunch the app with the same arguments after an upgrade or reboot."""
    _dll.kernel32.RegisterApplicationRestart(
        ctypes.c_wchar_p(subprocess.list2cmdline(sys.orig_argv[1:])), ctypes.c_ulong(0)
    )


def close_before_subprocesses() -> None:
    """Have Windows end this process first at log-off, so that its node is still there to save the last edit.

    Processes end in the order of their shutdown levels, highest first, and all start with 0x280.
    """
    _dll.kernel32.SetProcessShutdownParameters(ctypes.c_ulong(_FIRST_SHUTDOWN_LEVEL), ctypes.c_ulong(0))


def allow_foreground_change() -> None:
    """Allow another process to raise its window. Only the foreground process can grant this."""
    _dll.user32.AllowSetForegroundWindow(ctypes.c_ulong(ANY_PROCESS))


def session_id() -> int:
    """Return the ID of the logon session that this process runs in."""
    result = ctypes.c_ulong()
    _dll.kernel32.ProcessIdToSessionId(os.getpid(), ctypes.byref(result))
    return result.value


def idle_seconds() -> float | None:
    """Return the time since the last input in any program of this session, or None if it is unknown."""
    info = (ctypes.c_uint32 * 2)(8, 0)  # LASTINPUTINFO: cbSize, dwTime
    if not _dll.user32.GetLastInputInfo(info):
        return None
    elapsed_ms = ctypes.c_int32(_dll.kernel32.GetTickCount() - info[1]).value  # the tick count wraps around
    return max(elapsed_ms, 0) / 1000


def lock_workstation() -> None:
    """Start locking the desktop, unless a policy forbids it."""
    _dll.user32.LockWorkStation()
