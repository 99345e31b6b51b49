"""Zooms text views by changing the size of their font."""

from collections.abc import Sequence
from functools import partial

from PySide6.QtWidgets import QPushButton, QWidget
from shiboken6 import isValid

from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import icon_button, shortcut

MIN_FONT_PT = 5.0
MAX_FONT_PT = 72.0


class FontZoom:
    """One zoom level for any number of views. It carries over to those that are added later."""

    def __init__(self) -> None:
        self._scale = 1.0
        self._offset_pt = 0
        self._usual_pt: dict[QWidget, float] = {}

    def add_view(self, view: QWidget, scale: float = 1) -> None:
        """Zoom a view that has inherited its font. Its usual size is `scale` times that font's."""
        self._usual_pt = {other: size for other, size in self._usual_pt.items() if isValid(other)}
        self._usual_pt[view] = view.font().pointSizeF() * scale
        self._resize(view)

    def set_scale(self, scale: float) -> None:
        """Enlarge all views, as for a projector, whatever the user's own zoom level."""
        self._scale = scale
        for view in filter(isValid, self._usual_pt):
            self._resize(view)

    def create_controls(self, area: str, owner: QWidget) -> Sequence[QPushButton]:
        """Bind the shortcuts while `owner` is shown, and return the buttons: smaller, larger and reset."""
        buttons = []
        for name, symbol, text, keys, step in (
            ("smaller", "minus", _("Zoom out (Ctrl+-)"), ("Ctrl+-",), -1),
            ("larger", "plus", _("Zoom in (Ctrl++)"), ("Ctrl++", "Ctrl+="), 1),
            ("usual", "fit-width", _("Reset zoom (Ctrl+0)"), ("Ctrl+0",), 0),
        ):
            callback = partial(self._zoom, step)
            buttons.append(icon_button(symbol, f"{area}.{name}", text, callback))
            for key in keys:
                shortcut(owner, key, callback)
        return buttons

    def _zoom(self, step: int) -> None:
        views = [view for view in self._usual_pt if isValid(view)]
        if step == 0:
            self._offset_pt = 0
        elif any(
            MIN_FONT_PT <= self._usual_pt[view] + self._offset_pt + step <= MAX_FONT_PT for view in views
        ):
            self._offset_pt += step
        for view in views:
            self._resize(view)

    def _resize(self, view: QWidget) -> None:
        font = view.font()
        font.setPointSizeF(self._scale * max(self._usual_pt[view] + self._offset_pt, MIN_FONT_PT))
        view.setFont(font)
