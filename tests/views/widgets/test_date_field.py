"""Dates can be typed, and a mistyped date is reported instead of being replaced with another."""

from datetime import UTC, date, datetime

import pytest
from PySide6.QtCore import QDate, QDateTime, QLocale, Qt, QTime
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QCalendarWidget, QTableView, QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import set_school_region
from lms_desktop.views.widgets.date_field import parse_date_time
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.due_date_edit import DayEdit, DueDateEdit
from lms_desktop.views.widgets.notifications import Notifier
from tests.support.polling import eventually

pytestmark = pytest.mark.usefixtures("qapp")


def retype(field: DayEdit | DueDateEdit, text: str) -> None:
    field.selectAll()
    QTest.keyClicks(field, text)


def parse(text: str, locale: str) -> str | None:
    value = parse_date_time(text, QLocale(locale), QTime(17, 0))
    return None if value is None else value.toString("yyyy-MM-dd HH:mm")


def test_a_typed_date_replaces_the_selected_one() -> None:
    due = DueDateEdit("due", "Due", "UTC")
    retype(due, "1 Jan 2027, 18:31")
    assert due.timestamp() == datetime(2027, 1, 1, 18, 31, tzinfo=UTC).timestamp() * 1000


@pytest.mark.parametrize(
    ("text", "locale", "expected"),
    [
        ("2027-03-04 8:05", "en_US", "2027-03-04 08:05"),
        ("March 4, 2027 6:30 PM", "en_US", "2027-03-04 18:30"),
        ("Mon 4 Mar 2027", "en_GB", "2027-03-04 17:00"),
        ("4/3/2027", "en_GB", "2027-03-04 17:00"),
        ("4/3/2027", "en_US", None),
        ("3/14/2027", "en_US", "2027-03-14 17:00"),
        ("4 de marzo de 2027", "es_ES", "2027-03-04 17:00"),
        ("4 fevrier 2027 18h30", "fr_FR", "2027-02-04 18:30"),
        ("", "en_GB", None),
    ],
)
def test_common_ways_to_write_a_date(text: str, locale: str, expected: str | None) -> None:
    assert parse(text, locale) == expected


@pytest.mark.parametrize("locale", ["en_GB", "es_ES", "fr_FR", "pt_BR", "ar_AE", "ar_EG", "hi_IN"])
def test_every_displayed_date_can_be_read_back(locale: str) -> None:
    for month in range(1, 13):
        text = QLocale(locale).toString(QDateTime(2027, month, 2, 9, 5, 0), "ddd d MMM yyyy, HH:mm")
        assert parse(text, locale) == f"2027-{month:02}-02 09:05"


@pytest.mark.parametrize(
    "text",
    [
        "31 Feb 2027",
        "1 Jnu 2027",
        "1 Jan 27",
        "1 Jan 1831",
        "1 Jan 2027, 25:00",
        "1 Jan 2027 18",
        "1 1 Jan 2027",
    ],
)
def test_a_mistyped_date_is_kept_and_reported(text: str) -> None:
    due = DueDateEdit("due", "Due", "UTC", 1_900_000_000_000)
    retype(due, text)
    with pytest.raises(InvalidInputError, match="is not a valid date"):
        due.timestamp()
    assert due.text() == text


@pytest.mark.parametrize(("text", "message"), [("30 Feb 2026", "Type it like"), ("3 Jan 2027", "later than")])
def test_a_dialog_does_not_save_a_mistyped_date(run, qtbot, text: str, message: str) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    dialog = Dialog(window, "lesson", "Lesson", "Save", Notifier())
    field = DayEdit("day", "Day", "UTC", date(2027, 1, 2))
    field.setMaximumDate(field.date())
    dialog.add(field)
    saved = []

    async def save() -> None:
        saved.append(field.day())

    async def submit() -> None:
        dialog.submit()
        await eventually(lambda: saved or dialog.error_banner.text())

    dialog.on_submit = save
    dialog.open()
    retype(field, text)
    run(submit())
    assert not saved
    assert message in dialog.error_banner.text()


def test_the_keyboard_steps_the_day_and_chooses_one_in_the_calendar(qtbot) -> None:
    field = DayEdit("day", "Day", "UTC", date(2027, 1, 31))
    qtbot.addWidget(field)
    QTest.keyClick(field, Qt.Key.Key_Up)
    QTest.keyClick(field, Qt.Key.Key_F4)
    calendar = field.findChild(QCalendarWidget)
    for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
        QTest.keyClick(calendar.findChild(QTableView), key)
    assert field.date() == QDate(2027, 2, 8)
    assert not calendar.isVisible()


@pytest.mark.usefixtures("themed_app")  # resets the region
@pytest.mark.parametrize(
    ("region", "zone", "month"),
    [
        ("en_KE", "Africa/Nairobi", 1),
        ("es_MX", "UTC", 1),
        ("en_US", "America/Chicago", 9),
        ("en_US", "UTC", 9),
        ("en_US", "Europe/Oslo", None),
        ("ja_JP", "Asia/Tokyo", None),
        ("", "UTC", None),
    ],
)
def test_the_schools_region_decides_which_number_is_the_month(
    region: str, zone: str, month: int | None
) -> None:
    set_school_region(region, ".", ",")
    due = DueDateEdit("due", "Due", zone)
    due.setLocale(QLocale("en_US"))
    retype(due, "9/1/2026")
    if month is None:
        with pytest.raises(InvalidInputError):
            due.check()
    else:
        assert (due.date().year(), due.date().month()) == (2026, month)
