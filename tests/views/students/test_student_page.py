"""The page per student, in real windows."""

from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QTest

from lms_desktop.client.gradebook.explanation import format_percent
from tests.views.course_page import open_tab


def test_icon_of_a_name_opens_the_page_with_the_gradebooks_total(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    omar.window.shell.sidebar.activate_item(4)
    omar.settle()
    open_tab(omar, "gradebook")
    line = next(line for line in omar.page.table.rows.rows if line.percent is not None)
    open_tab(omar, "people")
    table = omar.page.table
    table.select(line.student)
    cell = table.visualRect(table.currentIndex().siblingAtColumn(0))
    QTest.mouseClick(
        table.viewport(), Qt.MouseButton.LeftButton, pos=QPoint(cell.left() + 18, cell.center().y())
    )
    omar.find("page.student_page")
    omar.wait_for_text(format_percent(line.percent))
