"""Selecting people by search, in bulk, or from a pasted list of usernames or names."""

import pytest
from PySide6.QtCore import QPoint, Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from lms_desktop.views.widgets.people_picker import PeoplePicker, PersonChoice

CHOICES = (
    PersonChoice(1, "Mia Larsen", "mia"),
    PersonChoice(2, "محمد بن عبد الله", "mohamed"),
    PersonChoice(3, "Kim", "kim1"),
    PersonChoice(4, "Kim", "kim2"),
    PersonChoice(5, "O'Neil, Ann", "ann"),
    PersonChoice(6, "<b>Zoë</b> & Co", "zoe", "has not signed in yet", enabled=False),
)


@pytest.fixture
def people(themed_app: QApplication, qtbot) -> PeoplePicker:
    widget = PeoplePicker("people", "People", "Nobody")
    qtbot.addWidget(widget)
    widget.set_choices(CHOICES)
    widget.show()
    return widget


def test_select_all_skips_filtered_and_disabled_items(people: PeoplePicker) -> None:
    people.search.setText("kim")
    people.select_all.click()
    assert people.selected_people() == (3, 4)
    people.search.clear()
    people.select_all.click()
    assert people.selected_people() == (1, 2, 3, 4, 5)


@pytest.mark.parametrize("x", [20, 100], ids=["checkbox", "name"])
def test_a_click_anywhere_on_an_enabled_row_toggles_it(people: PeoplePicker, x: int) -> None:
    people.resize(400, 500)
    for row, expected in ((0, (1,)), (2, (1, 3)), (0, (3,)), (5, (3,))):
        y = people.list.visualItemRect(people.list.item(row)).center().y()
        QTest.mouseClick(people.list.viewport(), Qt.MouseButton.LeftButton, pos=QPoint(x, y))
        assert people.selected_people() == expected


def test_space_checks_current_item(people: PeoplePicker) -> None:
    people.list.setFocus()
    QTest.keyClick(people.list, Qt.Key.Key_Down)
    QTest.keyClick(people.list, Qt.Key.Key_Space)
    assert people.selected_people() == (2,)


def test_paste_checks_matches_and_reports_unknown_names(people: PeoplePicker) -> None:
    QGuiApplication.clipboard().setText("mia\nAnn O'Neil\nzoe\n" + "\n".join(f"<i>{n}</i>" for n in range(9)))
    people.paste.click()
    assert people.selected_people() == (1, 5)
    text = people._status.text()
    assert text.startswith("2 found. 1 cannot be selected. Not found:")
    assert "<i>4</i> …" in text
    assert people._status.textFormat() == Qt.TextFormat.PlainText
    assert people.candidates.isHidden()


def test_list_pasted_into_search_field_checks_matches(people: PeoplePicker) -> None:
    QGuiApplication.clipboard().setText("mia\nAnn O'Neil\n" + "zoe\n" * 20_000)
    people.search.setFocus()
    people.search.paste()
    assert people.selected_people() == (1, 5)
    assert people.search.text() == ""
    assert not people.list.item(0).isHidden()


def test_name_with_many_matches_is_summarised(people: PeoplePicker) -> None:
    people.set_choices([PersonChoice(number, f"Mia Berg{number}", f"m{number}") for number in range(50)])
    QGuiApplication.clipboard().setText("Mia\n" * 150)
    people.paste.click()
    assert people.selected_people() == ()
    lines = [people.candidates.item(number).text() for number in range(people.candidates.count())]
    assert lines == [*["Mia: 50 matches"] * 100, "50 more not shown. Paste them separately."]


def test_ambiguous_name_lists_candidates_without_checking_them(people: PeoplePicker) -> None:
    QGuiApplication.clipboard().setText("Berg, Mia\nKim\n")
    people.paste.click()
    assert people.selected_people() == ()
    assert people.candidates.isVisible()
    lines = [people.candidates.item(number).text() for number in range(people.candidates.count())]
    assert lines == ["Berg, Mia", "Mia Larsen  (mia)", "Kim", "Kim  (kim1)", "Kim  (kim2)"]
    people.candidates.item(4).setCheckState(Qt.CheckState.Checked)
    assert people.selected_people() == (4,)
    people.list.item(3).setCheckState(Qt.CheckState.Unchecked)
    assert people.candidates.item(4).checkState() == Qt.CheckState.Unchecked


def test_a_long_list_of_people_opens_at_the_one_who_is_selected(qtbot) -> None:
    picker = PeoplePicker("picker", "Students", "")
    qtbot.addWidget(picker)
    picker.show()
    picker.set_choices([PersonChoice(n, f"Student {n}", f"s{n}", checked=n == 30) for n in range(40)])
    assert picker.list.viewport().rect().intersects(picker.list.visualItemRect(picker.list.item(30)))
