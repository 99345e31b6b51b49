"""Number and date fields take any script's digits in any interface language."""

import re
from collections.abc import Iterator
from datetime import date
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QLocale, Qt
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QApplication, QLineEdit, QWidget

from lms_desktop import views
from lms_desktop.views.widgets.due_date_edit import DayEdit, DueDateEdit
from lms_desktop.views.widgets.locale_field import suggest_locale
from lms_desktop.views.widgets.number_fields import DecimalSpinBox, IntegerValidator, SpinBox

pytestmark = pytest.mark.usefixtures("qapp")


def type_keys(field: QWidget, text: str) -> None:
    for char in text:
        QApplication.sendEvent(
            field, QKeyEvent(QEvent.Type.KeyPress, 0, Qt.KeyboardModifier.NoModifier, char)
        )


@pytest.fixture(params=["en_GB", "es_ES", "ar_AE", "ar_EG", "hi_IN"])
def interface(request: pytest.FixtureRequest) -> Iterator[None]:
    previous = QLocale()
    QLocale.setDefault(QLocale(request.param))
    yield
    QLocale.setDefault(previous)


@pytest.mark.parametrize("fifteen", ["15", "١٥", "१५", "۱۵"])
def test_fields_take_any_digits(interface: None, fifteen: str) -> None:
    whole = SpinBox()
    decimal = DecimalSpinBox()
    day = DayEdit("day", "Day", "UTC", date(2030, 1, 2))
    due = DueDateEdit("due", "Due", "UTC", 1_900_000_000_000)
    page = QLineEdit()
    page.setValidator(IntegerValidator(1, 20, page))
    whole.selectAll()
    day.cursorBackward(True, 4)
    due.cursorBackward(True, 2)
    for field in (whole, due, page):
        type_keys(field, fifteen)
    type_keys(day, f"20{fifteen}")
    assert [whole.value(), day.day().year - 2000, due.time().minute(), int(page.text())] == [15] * 4
    for separator in ".,٫":
        decimal.setValue(0)
        decimal.selectAll()
        type_keys(decimal, f"1{separator}{fifteen}")
        assert decimal.value() == 1.15


def test_no_view_creates_one_of_qts_own_number_fields() -> None:
    own = re.compile(r"\bQ(\w*SpinBox|(Date|Time)+Edit|(Int|Double)Validator)\(")
    sources = Path(views.__file__).parent.rglob("*.py")
    assert not [path.name for path in sources if own.search(path.read_text("utf-8"))]


def test_a_new_school_is_offered_the_region_of_its_time_zone() -> None:
    assert [suggest_locale(zone).tag for zone in ("Africa/Nairobi", "UTC")] == ["en_KE", "en_US"]
