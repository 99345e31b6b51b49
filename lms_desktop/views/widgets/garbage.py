"""When the window's process looks for unreachable cycles of objects. The window stalls while it does."""

import gc

from PySide6.QtCore import QCoreApplication, QEvent, QTimer
from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.views.widgets.focus import forget_deleted_focus

THRESHOLDS = (25_000, 1, 50)
"""With Python's defaults, loading one large gradebook causes several collections of the whole heap.

The middle generation is kept small, so that collecting it takes no longer than a frame or two.
"""


def collect_less_often() -> None:
    """Raise the collector's thresholds. Call it once, at start-up."""
    gc.set_threshold(*THRESHOLDS)


def collect_soon(window: QWidget) -> None:
    """Free what closed pages have decrypted. They are cycles, which could otherwise stay for hours."""
    QTimer.singleShot(0, window, lambda: _collect(window))


def _collect(window: QWidget) -> None:
    QCoreApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)  # Qt keeps a page alive until then.
    if isValid(window):  # A window that signed out by closing has just been deleted too.
        forget_deleted_focus(window)
    gc.collect()
