"""Time since the last keyboard or pointer input in any program on the desktop."""

import ctypes
import os
from collections.abc import Callable
from functools import cache

from PySide6.QtGui import QGuiApplication


class _ScreenSaverInfo(ctypes.Structure):
    """XScreenSaverInfo; see Xss(3)."""

    _fields_ = (
        ("window", ctypes.c_ulong),
        ("state", ctypes.c_int),
        ("kind", ctypes.c_int),
        ("til_or_since", ctypes.c_ulong),
        ("idle", ctypes.c_ulong),
        ("event_mask", ctypes.c_ulong),
    )


def idle_seconds() -> float | None:
    """Return the desktop's idle time on Windows and X11, or None where it is unknown."""
    platform = QGuiApplication.platformName()
    if platform == "windows":
        from lms_desktop.system.windows import session

        return session.idle_seconds()
    if platform == "xcb" and not os.environ.get("WAYLAND_DISPLAY"):  # XWayland sees only X clients' input
        return _connect_x11()()
    return None


@cache
def _connect_x11() -> Callable[[], float | None]:
    try:
        x11, xss = ctypes.CDLL("libX11.so.6"), ctypes.CDLL("libXss.so.1")
    except OSError:
        return lambda: None
    x11.XOpenDisplay.restype = ctypes.c_void_p
    x11.XDefaultRootWindow.restype = ctypes.c_ulong
    display = ctypes.c_void_p(x11.XOpenDisplay(None))
    if not display:
        return lambda: None
    root = ctypes.c_ulong(x11.XDefaultRootWindow(display))
    info = _ScreenSaverInfo()
    return lambda: info.idle / 1000 if xss.XScreenSaverQueryInfo(display, root, ctypes.byref(info)) else None
