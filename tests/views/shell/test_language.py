"""The language preference is stored per OS user and also applies to Qt's own dialogs."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import QCoreApplication, QLocale
from PySide6.QtWidgets import QApplication

from lms_desktop import i18n
from lms_desktop.views.shell.language import apply_language
from lms_desktop.views.widgets.preferences import Preferences


def test_language_persists_and_unknown_value_falls_back_to_system(tmp_path: Path) -> None:
    assert Preferences(tmp_path).language == ""
    Preferences(tmp_path).language = "fr"
    assert Preferences(tmp_path).language == "fr"
    (tmp_path / "app.ini").write_text("[General]\nlanguage=tlh\n")
    assert Preferences(tmp_path).language == ""


def test_language_applies_to_translations_locale_and_qt_buttons(
    themed_app: QApplication,
) -> None:
    assert apply_language(themed_app, "fr") == "fr"
    assert i18n.current_language() == "fr"
    assert QLocale().language() == QLocale.Language.French
    assert QLocale().toString(1.5) == "1,5"
    assert QCoreApplication.translate("QPlatformTheme", "Cancel") == "Annuler"


def test_default_language_is_system_language(themed_app: QApplication) -> None:
    assert apply_language(themed_app, "") == "en"
    assert i18n.current_language() == "en"
