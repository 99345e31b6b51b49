"""Finds the buttons of the attendance grid, which are painted and so are not widgets."""

from PySide6.QtCore import QPoint

from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.views.attendance.grid import RollGrid, _button_rects


def button_centre(grid: RollGrid, position: int, mark: Mark) -> QPoint:
    """Return the viewport position of a button of the student at `position` in `grid.entries`."""
    cell = grid.visualRect(grid._model.index_at(position))
    return _button_rects(cell)[mark].center()
