"""Lists: the model obeys Qt's contract, sorts in place, and the selection stays on the person."""

from dataclasses import dataclass

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget

from lms_desktop.views.widgets.tables import MEASURED_ROWS, TONE, Column, RowsModel, Table
from lms_desktop.views.widgets.widgets import column


@dataclass(frozen=True)
class Pupil:
    number: int
    name: str
    points: int | None


PUPILS = [Pupil(1, "Chiara", 850), Pupil(2, "ana", None), Pupil(3, "Ben", 700)]
COLUMNS = [
    Column("Name", lambda pupil: pupil.name, strong=True),
    Column(
        "Points", lambda pupil: str(pupil.points or ""), 80, right=True, key=lambda pupil: pupil.points or -1
    ),
    Column("", lambda pupil: "Graded" if pupil.points else "", 90, tone=lambda pupil: "success"),
]


@pytest.fixture
def table(dressed, qtbot) -> Table[Pupil]:
    table: Table[Pupil] = Table("test.pupils", "Pupils", COLUMNS, identity=lambda pupil: pupil.number)
    qtbot.addWidget(table)
    table.resize(500, 300)
    table.show_rows(PUPILS)
    table.show()
    return table


def names(table: Table[Pupil]) -> list[str]:
    return [pupil.name for pupil in table.rows.rows]


def test_the_model_keeps_qts_contract(dressed, qtmodeltester) -> None:
    model: RowsModel[Pupil] = RowsModel(COLUMNS)
    qtmodeltester.check(model)
    model.set_rows(PUPILS)
    qtmodeltester.check(model)
    model.sort(0)
    model.set_rows(PUPILS[:1])
    qtmodeltester.check(model)


def test_rows_stand_as_given_until_a_header_is_pressed(table: Table[Pupil]) -> None:
    assert names(table) == ["Chiara", "ana", "Ben"]
    table.sortByColumn(0, Qt.SortOrder.AscendingOrder)
    assert names(table) == ["ana", "Ben", "Chiara"]
    table.sortByColumn(1, Qt.SortOrder.DescendingOrder)
    assert names(table) == ["Chiara", "Ben", "ana"]
    table.sortByColumn(-1, Qt.SortOrder.AscendingOrder)
    assert names(table) == ["Chiara", "ana", "Ben"]


def test_the_selection_stays_on_the_person_through_sorting_and_refreshing(table: Table[Pupil]) -> None:
    table.select(3)
    table.sortByColumn(0, Qt.SortOrder.AscendingOrder)
    assert table.current() == PUPILS[2]
    newer = Pupil(3, "Ben", 900)
    table.show_rows([newer, PUPILS[1]])
    assert table.current() == newer


def test_losing_the_selected_row_is_told(table: Table[Pupil], qtbot) -> None:
    table.select(3)
    with qtbot.waitSignal(table.picked, check_params_cb=lambda row: row is None):
        table.show_rows(PUPILS[:1])
    assert table.current() is None


def test_enter_and_a_double_click_choose_the_row(table: Table[Pupil], qtbot) -> None:
    table.select(2)
    with qtbot.waitSignal(table.chosen, check_params_cb=lambda row: row == PUPILS[1]):
        QTest.keyClick(table, Qt.Key.Key_Return)
    where = table.visualRect(table.rows.index(0, 0)).center()
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=where)
    with qtbot.waitSignal(table.chosen, check_params_cb=lambda row: row == PUPILS[0]):
        QTest.mouseDClick(table.viewport(), Qt.MouseButton.LeftButton, pos=where)


def test_tab_leaves_the_table(table: Table[Pupil]) -> None:
    assert not table.tabKeyNavigation()


def test_a_state_is_spoken_as_text_and_painted_as_a_pill(table: Table[Pupil]) -> None:
    index = table.rows.index(0, 2)
    assert index.data(Qt.ItemDataRole.AccessibleTextRole) == "Graded"
    assert index.data(TONE) == "success"
    assert not table.grab().isNull()


@pytest.mark.parametrize(("room", "whole"), [(700, True), (300, False)])
def test_a_column_widens_for_its_text_where_there_is_room(dressed, qtbot, room: int, whole: bool) -> None:
    name = Column("Name", lambda pupil: pupil.name)
    when = Column("When", lambda pupil: "yesterday, 23:57", 100)
    long = Column("What", lambda pupil: "a text without an end " * 20, 100)
    columns = [name, when, long]
    table: Table[Pupil] = Table("test.when", "Times", columns, identity=lambda pupil: pupil.number)
    qtbot.addWidget(table)
    table.resize(room, 200)
    table.show_rows(PUPILS)
    table.show()
    needed = table.fontMetrics().horizontalAdvance("yesterday, 23:57") + 2 * 8
    assert (table.columnWidth(1) >= needed) == whole
    assert table.columnWidth(2) == (150 if whole else 100)
    table.setColumnWidth(1, 60)
    table.show_rows(PUPILS[:2])
    assert table.columnWidth(1) == 60


def test_in_a_narrow_table_what_is_muted_gives_way_to_the_title(dressed, qtbot) -> None:
    title = Column("Name", lambda pupil: f"{pupil.name}, of the second class")
    course = Column("Course", lambda pupil: "Introduction to Algorithms", 170, muted=True)
    points = Column("Points", lambda pupil: "18 / 20", 110)
    table: Table[Pupil] = Table(
        "test.narrow", "Grades", [title, course, points], identity=lambda one: one.number
    )
    qtbot.addWidget(table)
    table.resize(380, 200)
    table.show_rows(PUPILS)
    table.show()
    assert table.columnWidth(0) > table.columnWidth(1)
    assert table.columnWidth(2) == 110


def test_a_wide_table_asks_its_cells_for_what_is_seen_of_them(dressed, qtbot, monkeypatch) -> None:
    columns = [Column(f"Essay {number}", lambda pupil: pupil.name, 150) for number in range(30)]
    table: Table[Pupil] = Table("test.wide", "Grades", columns, identity=lambda pupil: pupil.number)
    qtbot.addWidget(table)
    table.resize(300, 200)
    table.show()
    asked: list[int] = []
    data = RowsModel.data

    def counted(model: RowsModel[Pupil], index, role=Qt.ItemDataRole.DisplayRole):
        asked.append(role)
        return data(model, index, role)

    monkeypatch.setattr(RowsModel, "data", counted)
    table.show_rows([Pupil(number, f"Pupil {number}", None) for number in range(400)])
    table.resize(320, 200)
    table.grab()
    assert 0 < len(asked) < MEASURED_ROWS * len(columns)


def test_a_table_that_was_fitted_before_it_had_a_window_shows_its_rows_whole(dressed, qtbot) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    table: Table[Pupil] = Table("test.pupils", "Pupils", COLUMNS[1:], identity=lambda pupil: pupil.number)
    table.show_rows(PUPILS)
    table.fit()
    window.setLayout(column(table, None))
    window.resize(700, 500)
    with qtbot.waitExposed(window):
        window.show()
    assert table.viewport().rect().contains(table.visualRect(table.rows.index(len(PUPILS) - 1, 0)))
