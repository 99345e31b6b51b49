"""What opens over a window shows whole entries: drop-downs, suggestions, calendars, menus."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtCore import QLocale, QPoint, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QCalendarWidget, QLineEdit, QListView, QMenu, QTableView, QWidget

import lms_desktop.views
from lms_desktop.views.widgets.due_edit import DueEdit
from lms_desktop.views.widgets.fields import DropDown, suggestions, zone_box
from lms_desktop.views.widgets.widgets import menu_button

VIEWS = Path(lms_desktop.views.__file__).parent
LONG = "Introduction to Algorithms and Data Structures, the second half of the year"


@pytest.fixture
def window(dressed: QApplication, qtbot) -> Iterator[QWidget]:
    """As large as the screen, so that a pop-up may be near any of its edges."""
    window = QWidget()
    qtbot.addWidget(window)
    window.setGeometry(window.screen().availableGeometry())
    with qtbot.waitActive(window):
        window.show()
        window.activateWindow()
    return window


def placed(window: QWidget, widget: QWidget, top: float) -> None:
    """Lay it into the window, so far down of its height."""
    widget.setParent(window)
    widget.move(0, round((window.height() - widget.sizeHint().height()) * top))
    widget.show()


def cut(view: QListView) -> list[str]:
    """The entries of an open list that are seen in part."""
    room, found = view.viewport().rect(), []
    model = view.model()
    for number in range(model.rowCount()):
        index = model.index(number, 0)
        place = view.visualRect(index)
        if place.intersects(room) and (place.top() < 0 or place.bottom() > room.bottom()):
            found.append(f"{index.data()}: {place} in {room}")
    if view.sizeHintForColumn(0) > room.width():
        found.append(f"{view.sizeHintForColumn(0)} in the width of {room.width()}")
    return found


@pytest.mark.parametrize("top", [0.0, 0.5, 1.0])
@pytest.mark.parametrize("entries", [("One", "Two", "Three"), ("One", LONG), tuple(map(str, range(24)))])
def test_a_drop_down_shows_whole_entries(window: QWidget, entries: tuple[str, ...], top: float) -> None:
    for chosen in range(min(len(entries), 3)):
        box = DropDown("a.box", "Box")
        box.addItems(entries)
        box.setCurrentIndex(chosen)
        box.setFixedWidth(120)
        placed(window, box, top)
        box.showPopup()
        QApplication.processEvents()
        assert cut(box.view()) == []
        assert window.screen().geometry().contains(box.view().window().geometry())
        box.hidePopup()


def test_suggestions_show_whole_entries(window: QWidget) -> None:
    field = QLineEdit()
    field.setCompleter(suggestions(["Mia Larsen", "Mia Berg", "Mia Holm", f"Mia {LONG}", "Ada"], field))
    zones = zone_box("a.zone", "Zone")
    for edit, typed in ((field, "mia"), (zones.lineEdit(), "oslo")):
        placed(window, edit if edit is field else zones, 0.0)
        edit.setFocus()
        edit.selectAll()
        QTest.keyClicks(edit, typed)
        QApplication.processEvents()
        popup = edit.completer().popup()
        assert popup.isVisible()
        assert cut(popup) == []
        popup.hide()


def test_the_list_of_zones_opens_at_the_chosen_one(window: QWidget) -> None:
    zones = zone_box("a.zone", "Zone", "Europe/Oslo")
    placed(window, zones, 0.0)
    zones.showPopup()
    QApplication.processEvents()
    chosen = zones.view().currentIndex()
    assert chosen.data() == "Europe/Oslo"
    assert zones.view().viewport().rect().contains(zones.view().visualRect(chosen))
    zones.hidePopup()


def opened_calendar(due: DueEdit) -> QCalendarWidget:
    """What a press of the arrow opens."""
    QTest.mouseClick(due, Qt.MouseButton.LeftButton, pos=QPoint(due.width() - 10, due.height() // 2))
    QApplication.processEvents()
    calendar = due.calendarWidget()
    assert calendar.isVisible()
    return calendar


@pytest.mark.parametrize("language", ["en", "fr", "de"])
def test_the_calendar_shows_its_days_and_weeks_whole(window: QWidget, language: str) -> None:
    QLocale.setDefault(QLocale(language))
    due = DueEdit("a.due", "Due", "Europe/Oslo")
    placed(window, due, 0.0)
    view = opened_calendar(due).findChild(QTableView)
    model, room = view.model(), view.viewport().rect()
    last = view.visualRect(model.index(model.rowCount() - 1, model.columnCount() - 1))
    assert room.contains(last)
    for column in range(model.columnCount()):
        index = model.index(0, column)
        if not view.isColumnHidden(column):
            assert view.fontMetrics().horizontalAdvance(str(index.data())) + 4 <= view.columnWidth(column)
    due.calendarWidget().window().close()


@pytest.mark.parametrize(
    ("zone", "day"),
    [("Europe/Oslo", Qt.DayOfWeek.Monday), ("America/New_York", Qt.DayOfWeek.Sunday)],
)
def test_a_week_begins_as_where_the_school_is(dressed: QApplication, zone: str, day: Qt.DayOfWeek) -> None:
    for language in ("en_US", "nb_NO"):
        QLocale.setDefault(QLocale(language))
        assert DueEdit("a.due", "Due", zone).calendarWidget().firstDayOfWeek() == day


def test_a_menu_shows_whole_entries(window: QWidget) -> None:
    opener = menu_button("a.more", "More", [(str(n), "file", LONG, lambda: None) for n in range(8)])
    placed(window, opener, 1.0)
    menu: QMenu = opener.menu()
    menu.popup(opener.mapToGlobal(QPoint(0, 0)))
    QApplication.processEvents()
    assert window.screen().geometry().contains(menu.geometry())
    for action in menu.actions():
        place = menu.actionGeometry(action)
        assert menu.rect().contains(place)
        assert place.width() > menu.fontMetrics().horizontalAdvance(LONG) + menu.fontMetrics().height()
    menu.close()


def test_every_choice_is_such_a_drop_down() -> None:
    plain = [path.name for path in VIEWS.rglob("*.py") if "QComboBox()" in path.read_text("utf-8")]
    assert plain == []
