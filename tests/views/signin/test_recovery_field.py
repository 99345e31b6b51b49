"""The recovery key field normalises case and separators to the printed format."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.views.widgets.fields import RecoveryKeyEdit, format_recovery_key

KEY = RecoveryKey(bytes(range(16))).text


@pytest.mark.parametrize(
    "typed", [KEY, KEY.lower(), KEY.replace("-", ""), KEY.replace("-", " \n"), f" {KEY}x9"]
)
def test_input_is_normalised_to_printed_format(typed: str) -> None:
    assert format_recovery_key(typed) == KEY
    assert format_recovery_key(format_recovery_key(typed)) == KEY


def test_hyphens_are_inserted_without_moving_cursor(themed_app: QApplication, qtbot) -> None:
    edit = RecoveryKeyEdit("key")
    qtbot.addWidget(edit)
    edit.show()
    QTest.keyClicks(edit, KEY.replace("-", "").lower())
    assert edit.text() == KEY
    edit.setCursorPosition(8)  # in the second group
    QTest.keyClick(edit, Qt.Key.Key_Backspace)
    QTest.keyClicks(edit, KEY[7])
    assert edit.text() == KEY
    assert edit.cursorPosition() == 8
