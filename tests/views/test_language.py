"""The choice of a language: kept for this OS user, shown in the settings, spoken by Qt's own dialogs too."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import QCoreApplication, QLocale
from PySide6.QtWidgets import QApplication

from lms_desktop import translation
from lms_desktop.views.frame.language import speak
from lms_desktop.views.widgets.preferences import Preferences


def test_a_choice_is_kept_and_one_that_is_not_on_offer_is_the_computers(tmp_path: Path) -> None:
    assert Preferences(tmp_path).language == ""
    Preferences(tmp_path).language = "fr"
    assert Preferences(tmp_path).language == "fr"
    (tmp_path / "app.ini").write_text("[General]\nlanguage=tlh\n")
    assert Preferences(tmp_path).language == ""


def test_the_chosen_language_is_that_of_texts_numbers_dates_and_qts_own_buttons(
    dressed: QApplication,
) -> None:
    assert speak(dressed, "fr") == "fr"
    assert translation.current() == "fr"
    assert QLocale().language() == QLocale.Language.French
    assert QLocale().toString(1.5) == "1,5"
    assert QCoreApplication.translate("QPlatformTheme", "Cancel") == "Annuler"


def test_without_a_choice_it_is_the_computers_where_that_is_on_offer(dressed: QApplication) -> None:
    assert speak(dressed, "") == "en"
    assert translation.current() == "en"
