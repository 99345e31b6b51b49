"""Corrects a `SheetView` with the mouse."""

from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QTest

from tests.views.actor import Actor

ROW_BOX = 0
HEADING_BOX = 1


def click_box(actor: Actor, prefix: str, row: int, box: int) -> None:
    table = actor.find(f"{prefix}.cells")
    index = table.rows.index(row, box)
    table.scrollTo(index)
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=table.visualRect(index).center())
    actor.settle()


def choose_role(actor: Actor, prefix: str, column: int, role: str) -> None:
    """Click the title of one of the sheet's columns, and then an entry of its menu."""
    table = actor.find(f"{prefix}.cells")
    section = table.rows.columnCount() - len(actor.find(f"{prefix}.source").sheet.headings) + column
    table.scrollTo(table.rows.index(0, section))
    header = table.horizontalHeader()
    centre = QPoint(header.sectionViewportPosition(section) + header.sectionSize(section) // 2, 10)
    QTest.mouseClick(header.viewport(), Qt.MouseButton.LeftButton, pos=centre)
    menu = actor.find(f"{prefix}.column_menu")
    (action,) = (action for action in menu.actions() if action.text() == role)
    QTest.mouseClick(menu, Qt.MouseButton.LeftButton, pos=menu.actionGeometry(action).center())
    actor.settle()
