"""Invitation code and passphrase fields flag words that are not in the word list."""

import pytest
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QLineEdit

from lms_desktop.trust.wordlist import random_words
from lms_desktop.views.signin.signin import secret_field
from lms_desktop.views.widgets.fields import passphrase_typo_label


@pytest.fixture
def edit(themed_app: QApplication, qtbot) -> QLineEdit:
    widget = QLineEdit()
    qtbot.addWidget(widget)
    return widget


def test_word_is_flagged_once_no_listed_word_has_its_prefix(edit: QLineEdit) -> None:
    note = passphrase_typo_label(edit)
    first, second = random_words(2).split()
    for letter in f"{first.upper()}-{second}":
        QTest.keyClicks(edit, letter)
        assert note.isHidden(), edit.text()
    QTest.keyClicks(edit, " qx")
    assert not note.isHidden()
    assert edit.property("invalid") is True
    assert note.text().startswith("Word 3 (“qx”) is not recognised.")
    edit.setText(f"{first} {second}")
    assert note.isHidden()
    assert edit.property("invalid") is False


def test_hint_does_not_reveal_masked_word(themed_app: QApplication, qtbot) -> None:
    edit = secret_field("test.passphrase", "Passphrase")
    qtbot.addWidget(edit)
    note = passphrase_typo_label(edit)
    edit.setText(f"{random_words(1)} qxqx")
    assert note.text() == "Word 2 is not recognised."
