"""Tells staff which languages the tutor and its safety check cover."""

from typing import Final

from lms_desktop.documents.text.scripts import is_model_installed, is_supported
from lms_desktop.i18n import _, find_language
from lms_desktop.locales import Locale

_SEARCH_LANGUAGES: Final = ("ar", "de", "en", "es", "fr", "hi", "pl", "pt", "tr", "uk")  # see the benchmarks
_SAFETY_LANGUAGES: Final = (*_SEARCH_LANGUAGES, "sw")  # those of `safety_phrases.txt`


def describe_safety_languages() -> str:
    """Return a translated notice for administrators that lists the languages of the safety check."""
    return _(
        "The safety check covers Arabic, English, French, German, Hindi (also in Latin letters), Polish, "
        "Portuguese, Spanish, Swahili, Turkish and Ukrainian. No native speaker has reviewed it."
    )


def language_warning(locale: Locale) -> str:
    """Return a translated warning for the staff of a course in this locale, or "" if none applies."""
    if not locale.language or locale.language in _SEARCH_LANGUAGES:
        return ""
    warning = _(
        "The tutor has not been tested in {language}, and may refuse good questions or quote the wrong "
        "passage. Try it before your students do."
    ).format(language=locale.title)
    if locale.language in _SAFETY_LANGUAGES:
        return warning
    unsafe = _("The safety check does not cover this language, so it will miss calls for help.")
    return f"{warning} {unsafe}"


def describe_limits(locale: Locale) -> str:
    """Return what the interface, OCR, the tutor and the safety check cannot do in a locale, or ""."""
    limits = []
    if find_language(locale.tag) is None:
        limits.append(_("Menus are not translated into this language."))
    if not is_supported(locale.script):
        limits.append(_("Text in scans and photos cannot be read in this language."))
    elif not is_model_installed(locale.script):
        limits.append(_("The file for reading scans in this language is missing. Reinstall the app."))
    return " ".join((*limits, language_warning(locale))).strip()
