"""Applies a user's theme and display size to the running app."""

import ctypes
import os

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QWidget

from lms_desktop.i18n import _
from lms_desktop.school.people.appearance import AppearanceRow
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.theme import theme

# Qt reads QT_SCALE_FACTOR once, and has only a private function for changing the factor afterwards.
_LIBRARY, _SET_GLOBAL_FACTOR = (
    ("Qt6Gui.dll", "?setGlobalFactor@QHighDpiScaling@@SAXN@Z")
    if os.name == "nt"
    else ("libQt6Gui.so.6", "_ZN15QHighDpiScaling15setGlobalFactorEd")
)


def apply_appearance(window: QWidget, context: PageContext, appearance: AppearanceRow) -> None:
    """Apply a user's colour scheme and display size, where they differ from the current ones.

    They are saved as local preferences, so the sign-in page keeps them until someone else signs in.
    """
    preferences = context.preferences
    if appearance.scheme != preferences.scheme:
        preferences.scheme = appearance.scheme
        theme.apply(appearance.scheme)
    if appearance.scale_percent != preferences.scale_percent:
        preferences.scale_percent = appearance.scale_percent
        if not rescale(window, appearance.scale_percent):
            context.messages.info(_("Restart LMS Desktop to use your display size."))


def rescale(window: QWidget, percent: int) -> bool:
    """Scale the whole app, keeping the window's size on the screen. Return False if this Qt cannot."""
    try:
        set_factor = ctypes.PyDLL(_LIBRARY)[_SET_GLOBAL_FACTOR]
    except OSError, AttributeError:
        return False
    geometry = window.normalGeometry()
    before = window.screen().devicePixelRatio()
    origin = window.screen().geometry().topLeft()
    focused = window.focusWidget()
    state = window.windowState()
    was_visible = window.isVisible()
    window.hide()
    window.destroy()  # only the native window, which caches its scale
    window.setWindowState(Qt.WindowState.WindowNoState)
    set_factor(ctypes.c_double(float(os.environ.get("QT_SCALE_FACTOR") or 1) * percent / 100))
    ratio = before / window.screen().devicePixelRatio()
    geometry.moveTopLeft(origin + (geometry.topLeft() - origin) * ratio)
    geometry.setSize(geometry.size() * ratio)
    window.setGeometry(geometry)
    window.create()
    window.setWindowState(state)
    window.setVisible(was_visible)
    window.activateWindow()
    if focused is not None:
        focused.setFocus()
    return True
