"""Opens the gradebook of the demo's first course, and edits the row of the student Mia."""

import pytest

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.gradebook.book import GradebookLine
from lms_desktop.views.gradebook.grid import FIRST_ITEM_COLUMN, GradeGrid
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


@pytest.fixture
def omar(open_app) -> Actor:
    """The instructor's window on the gradebook."""
    actor = open_app("A").sign_in("omar")
    courses = actor.run(list_courses(actor.window.session))
    course = next(row.course for row in courses if row.content.code.endswith("-1"))
    actor.window.shell.navigate(Route("gradebook", course))
    actor.settle()
    return actor


def mia(actor: Actor) -> GradebookLine:
    """Return Mia's line of the open gradebook."""
    return next(line for line in actor.page.table.rows.rows if line.username == "mia")


def select(actor: Actor, title: str) -> int:
    """Select Mia's cell in a column, and return the column's number."""
    table = actor.page.table
    number = [item.title for item in table.rows.book.columns].index(title)
    if not table.is_item_shown(table.rows.book.columns[number]):
        actor.page._period.setCurrentIndex(0)
        actor.page._extras.setChecked(True)
    table.setFocus()
    table.setCurrentIndex(table.rows.index(table.rows.rows.index(mia(actor)), number + FIRST_ITEM_COLUMN))
    return number


def enter(actor: Actor, text: str) -> None:
    """Type into the selected cell and confirm."""
    actor.press_keys("F2")
    actor.type("gradebook.cell", text)
    actor.press_keys("Return")


def count_visible_cells(table: GradeGrid) -> tuple[int, int]:
    """Return how many students and grade columns are completely in view. Totals do not count."""
    view = table.viewport().visibleRegion().boundingRect()
    first = table.rows.first_item_column
    cells = [
        (row, column)
        for row in range(table.rows.rowCount())
        for column in range(first, first + len(table.rows.book.items))
        if not table.isColumnHidden(column) and view.contains(table.visualRect(table.rows.index(row, column)))
    ]
    return len({row for row, _column in cells}), len({column for _row, column in cells})
