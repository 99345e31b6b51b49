"""Detects controls that move on the screen."""

from PySide6.QtCore import QPoint, QRect
from PySide6.QtWidgets import QWidget

from tests.views.accessibility import find_interactive_widgets
from tests.views.barrier import wait_for_layout
from tests.views.runner import Runner


def screen_rect(widget: QWidget) -> QRect:
    return QRect(widget.mapToGlobal(QPoint(0, 0)), widget.size())


class Controls:
    """Remembers where the controls under `root` are, apart from those named in `ignore`."""

    def __init__(self, root: QWidget, run: Runner, ignore: str = "") -> None:
        self._run = run
        run(wait_for_layout())
        controls = [widget for widget in find_interactive_widgets(root) if widget.objectName() != ignore]
        self.rects = {widget: screen_rect(widget) for widget in controls}

    def moved(self) -> list[str]:
        self._run(wait_for_layout())
        return [widget.objectName() for widget, rect in self.rects.items() if screen_rect(widget) != rect]

    def under(self, message: QWidget) -> list[str]:
        area = screen_rect(message)
        return [widget.objectName() for widget, rect in self.rects.items() if rect.intersects(area)]
