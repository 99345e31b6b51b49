"""The table model and view: Qt's model contract, sorting, selection and column widths."""

from dataclasses import dataclass

import pytest
from PySide6.QtCore import QEvent, Qt
from PySide6.QtGui import QHelpEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QToolTip, QWidget

from lms_desktop.views.widgets.common import vbox
from lms_desktop.views.widgets.tables import MEASURED_ROWS, PADDING, TONE_ROLE, Column, RowsModel, Table


@dataclass(frozen=True)
class Student:
    number: int
    name: str
    points: int | None


STUDENTS = [Student(1, "Chiara", 850), Student(2, "ana", None), Student(3, "Ben", 700)]
COLUMNS = [
    Column("Name", lambda student: student.name, strong=True),
    Column(
        "Points",
        lambda student: str(student.points or ""),
        80,
        right=True,
        key=lambda student: student.points or -1,
    ),
    Column("", lambda student: "Graded" if student.points else "", 90, tone=lambda student: "success"),
]


@pytest.fixture
def table(themed_app, qtbot) -> Table[Student]:
    table: Table[Student] = Table(
        "test.students", "Students", COLUMNS, identity=lambda student: student.number
    )
    qtbot.addWidget(table)
    table.resize(500, 300)
    table.set_rows(STUDENTS)
    table.show()
    return table


def names(table: Table[Student]) -> list[str]:
    return [student.name for student in table.rows.rows]


def test_model_passes_qt_model_tester(themed_app, qtmodeltester) -> None:
    model: RowsModel[Student] = RowsModel(COLUMNS, identity=lambda student: student.number)
    qtmodeltester.check(model)
    model.set_rows(STUDENTS)
    qtmodeltester.check(model)
    model.sort(0)
    model.set_rows(STUDENTS[:1])
    qtmodeltester.check(model)


def test_rows_keep_source_order_until_sorted(table: Table[Student]) -> None:
    assert names(table) == ["Chiara", "ana", "Ben"]
    table.sortByColumn(0, Qt.SortOrder.AscendingOrder)
    assert names(table) == ["ana", "Ben", "Chiara"]
    table.sortByColumn(1, Qt.SortOrder.DescendingOrder)
    assert names(table) == ["Chiara", "Ben", "ana"]
    table.sortByColumn(-1, Qt.SortOrder.AscendingOrder)
    assert names(table) == ["Chiara", "ana", "Ben"]


def test_selection_survives_sort_and_refresh(table: Table[Student]) -> None:
    table.select(3)
    table.sortByColumn(0, Qt.SortOrder.AscendingOrder)
    assert table.selected_row() == STUDENTS[2]
    newer = Student(3, "Ben", 900)
    table.set_rows([newer, STUDENTS[1]])
    assert table.selected_row() == newer


def test_removing_selected_row_emits_none(table: Table[Student], qtbot) -> None:
    table.select(3)
    with qtbot.waitSignal(table.row_selected, check_params_cb=lambda row: row is None):
        table.set_rows(STUDENTS[:1])
    assert table.selected_row() is None


def test_enter_and_double_click_activate_row(table: Table[Student], qtbot) -> None:
    table.select(2)
    with qtbot.waitSignal(table.row_activated, check_params_cb=lambda row: row == STUDENTS[1]):
        QTest.keyClick(table, Qt.Key.Key_Return)
    position = table.visualRect(table.rows.index(0, 0)).center()
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=position)
    with qtbot.waitSignal(table.row_activated, check_params_cb=lambda row: row == STUDENTS[0]):
        QTest.mouseDClick(table.viewport(), Qt.MouseButton.LeftButton, pos=position)


def test_tab_leaves_the_table(table: Table[Student]) -> None:
    assert not table.tabKeyNavigation()


def test_status_badge_has_accessible_text(table: Table[Student]) -> None:
    index = table.rows.index(0, 2)
    assert index.data(Qt.ItemDataRole.AccessibleTextRole) == "Graded"
    assert index.data(TONE_ROLE) == "success"
    assert not table.grab().isNull()


def show_table(qtbot, columns: list[Column[Student]], width: int) -> Table[Student]:
    table: Table[Student] = Table("test.widths", "Widths", columns, identity=lambda student: student.number)
    qtbot.addWidget(table)
    table.resize(width, 200)
    table.set_rows(STUDENTS)
    table.show()
    return table


def fits(table: Table[Student], column: int) -> bool:
    text = table.rows.index(0, column).data()
    return table.columnWidth(column) >= table.fontMetrics().horizontalAdvance(text) + 2 * PADDING


@pytest.mark.parametrize(("width", "has_room"), [(700, True), (300, False)])
def test_column_widens_to_fit_text_when_space_allows(qtbot, width: int, has_room: bool) -> None:
    name = Column("Name", lambda student: student.name)
    when = Column("Date", lambda student: "yesterday, 23:57", 100)
    long = Column("Activity", lambda student: "a text without an end " * 20, 100)
    table = show_table(qtbot, [name, when, long], width)
    assert fits(table, 0)
    assert fits(table, 1) == has_room
    assert table.horizontalHeader().length() == table.viewport().width()
    table.setColumnWidth(1, 60)
    table.set_rows(STUDENTS[:2])
    assert table.columnWidth(1) == 60


def test_wide_table_scrolls_instead_of_squeezing_its_columns(qtbot) -> None:
    columns = [
        Column("Name", lambda student: f"{student.name} Andersen"),
        Column("Course", lambda student: "Marine Biology", 170, muted=True),
        Column("Time since last contact", lambda student: "0 s", 60),
        Column("Points", lambda student: "1,018.5 / 2,000", 60, right=True),
        Column("Status", lambda student: "Returned for resubmission", 90, tone=lambda student: "warning"),
    ]
    table = show_table(qtbot, columns, 380)
    qtbot.waitUntil(table.horizontalScrollBar().isVisible)
    for number in range(len(columns)):
        assert fits(table, number)
        assert table.columnWidth(number) >= table.title_width(number)


def test_hidden_column_gives_up_its_width(qtbot) -> None:
    table = show_table(qtbot, COLUMNS, 500)
    table.setColumnHidden(1, True)
    assert table.horizontalHeader().length() == table.viewport().width()
    table.setColumnHidden(1, False)
    assert table.columnWidth(1) == 80
    assert table.horizontalHeader().length() == table.viewport().width()


def test_elided_cell_shows_its_text_as_a_tooltip(qtbot) -> None:
    text = "a text without an end " * 20
    table = show_table(qtbot, [Column("Activity", lambda student: text)], 300)
    point = table.visualRect(table.rows.index(0, 0)).center()
    QApplication.sendEvent(table.viewport(), QHelpEvent(QEvent.Type.ToolTip, point, table.mapToGlobal(point)))
    assert QToolTip.text() == text
    QToolTip.hideText()


def test_wide_table_limits_model_data_calls(themed_app, qtbot, monkeypatch) -> None:
    columns = [Column(f"Essay {number}", lambda student: student.name, 150) for number in range(30)]
    table: Table[Student] = Table("test.wide", "Grades", columns, identity=lambda student: student.number)
    qtbot.addWidget(table)
    table.resize(300, 200)
    table.show()
    requested_roles: list[int] = []
    data = RowsModel.data

    def counted(model: RowsModel[Student], index, role=Qt.ItemDataRole.DisplayRole):
        requested_roles.append(role)
        return data(model, index, role)

    monkeypatch.setattr(RowsModel, "data", counted)
    table.set_rows([Student(number, f"Pupil {number}", None) for number in range(400)])
    table.resize(320, 200)
    table.grab()
    assert 0 < len(requested_roles) < MEASURED_ROWS * len(columns)


def test_table_fitted_before_parenting_shows_all_rows(themed_app, qtbot) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    table: Table[Student] = Table(
        "test.students", "Students", COLUMNS[1:], identity=lambda student: student.number
    )
    table.set_rows(STUDENTS)
    table.fit_to_rows()
    window.setLayout(vbox(table, None))
    window.resize(700, 500)
    with qtbot.waitExposed(window):
        window.show()
    assert table.viewport().rect().contains(table.visualRect(table.rows.index(len(STUDENTS) - 1, 0)))


def test_reload_signals_only_the_changed_rows(table: Table[Student], qtbot) -> None:
    changed: list[int] = []
    table.rows.dataChanged.connect(lambda first, *_: changed.append(first.row()))
    with qtbot.assertNotEmitted(table.rows.modelReset):
        table.set_rows([STUDENTS[0], Student(2, "ana", 900), STUDENTS[2]])
    assert changed == [1]


def test_changed_row_keeps_its_place_until_the_next_sort(table: Table[Student]) -> None:
    table.sortByColumn(1, Qt.SortOrder.AscendingOrder)
    table.select(2)
    table.update_rows([Student(2, "ana", 900)])
    assert names(table) == ["ana", "Ben", "Chiara"]
    table.set_rows([STUDENTS[0], Student(2, "ana", 900), STUDENTS[2], Student(4, "Dev", 1)])
    assert names(table) == ["ana", "Dev", "Ben", "Chiara"]
    table.set_rows([STUDENTS[0], Student(2, "ana", 900), STUDENTS[2]])
    table.rows.sort(1, Qt.SortOrder.AscendingOrder)
    assert names(table) == ["Ben", "Chiara", "ana"]
    assert table.selected_row() == Student(2, "ana", 900)


def test_multiple_selection_survives_the_removal_of_a_row(table: Table[Student]) -> None:
    table.setSelectionMode(table.SelectionMode.ExtendedSelection)
    table.selectAll()
    table.set_rows(STUDENTS[1:])
    assert table.selected_rows() == STUDENTS[1:]


def test_minor_columns_give_way_before_the_table_scrolls(qtbot) -> None:
    columns = [Column(title, str, 150, minor=title in "BC") for title in "ABCD"]
    table = Table("table", "Table", columns, identity=str)
    qtbot.addWidget(table)
    table.set_rows(["long text " * 10])
    table.show()
    for width, expected in ((520, "ABD"), (370, "AD"), (700, "ABCD")):
        table.resize(width, 200)
        shown = [column.title for number, column in enumerate(columns) if not table.isColumnHidden(number)]
        assert "".join(shown) == expected
        assert table.horizontalHeader().length() <= table.viewport().width()
