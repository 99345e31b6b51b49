"""Translation with the gettext catalogues in `resources/translations`, and date and number formats.

`_` translates when it is called, so mark module-level constants with `N_` and pass them to `_` at the point
of use. A process uses English until it calls `set_language`. The node never does, so its logs are the same
everywhere. `override_language` selects another language for one task, such as making a printout.

Formats come from the Unicode CLDR through Babel, which is imported on first use to keep start-up fast.
"""

import gettext
import importlib
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from datetime import date
from functools import cache
from types import MappingProxyType

from lms_desktop.resources import resource

SOURCE_LANGUAGE = "en"
"""The language of the message IDs, which needs no catalogue."""
REVIEWED_LANGUAGES = frozenset({SOURCE_LANGUAGE})
"""The languages that a native speaker has reviewed. All others are labelled as not yet reviewed."""

_LANGUAGES = MappingProxyType(
    {
        "en": "English",
        "es": "Español",
        "fr": "Français",
        "pt_BR": "Português (Brasil)",
        "ar": "العربية",
        "hi": "हिन्दी",
    }
)


@dataclass(frozen=True, slots=True)
class _ActiveLanguage:
    tag: str
    catalogue: gettext.NullTranslations
    separators: tuple[str, str] | None = None  # decimal and thousands, if a region has been set
    school_region: str = ""


_active = _ActiveLanguage(SOURCE_LANGUAGE, gettext.NullTranslations())  # replaced atomically
_override: ContextVar[_ActiveLanguage | None] = ContextVar("language_override", default=None)


def _language() -> _ActiveLanguage:
    return _override.get() or _active


def _(message: str) -> str:
    """Translate a message into the active language, falling back to English."""
    return _language().catalogue.gettext(message) if message else message


def ngettext(singular: str, plural: str, n: int) -> str:
    """Translate a message with plural forms: `ngettext("{n} day", "{n} days", n).format(n=n)`."""
    return _language().catalogue.ngettext(singular, plural, n)


def pgettext(context: str, message: str) -> str:
    """Translate one sense of a message that has several: `pgettext("status", "Open")`."""
    return _language().catalogue.pgettext(context, message)


def N_(message: str) -> str:  # noqa: N802 - gettext convention
    """Mark a message for extraction without translating it. Call `_` on it when it is displayed."""
    return message


def available_languages() -> MappingProxyType[str, str]:
    """Return the native names of the supported languages, keyed by language tag."""
    return _LANGUAGES


def find_language(tag: str) -> str | None:
    """Return the supported language for a tag or locale name, such as "pt_BR" for "pt-AO", or None."""
    primary = re.split(r"[-_.@]", tag.strip(), maxsplit=1)[0].lower()
    return next((each for each in _LANGUAGES if each.partition("_")[0] == primary), None)


def current_language() -> str:
    """Return the tag of the active language, such as "fr"."""
    return _language().tag


def is_right_to_left(language: str = "") -> bool:
    """Return whether a supported language, by default the active one, is written from right to left."""
    return (language or _language().tag) == "ar"


@cache
def _load_babel() -> None:
    """Import Babel, which reads `TZ` on import and raises if it names a folder such as "Europe"."""
    try:
        importlib.import_module("babel.localtime")
    except OSError, ValueError:
        os.environ["TZ"] = "UTC"  # The C library treats an invalid value the same way.


def set_school_region(tag: str, decimal: str, group: str) -> None:
    """Follow a locale such as "es_MX". Spanish writes "7,5", but Mexico writes "7.5".

    If its language is not the active one, the active language's own separators apply.
    """
    global _active
    is_active = find_language(tag) == _active.tag
    _active = replace(_active, separators=(decimal, group) if is_active else None, school_region=tag)


def school_region() -> str:
    """Return the locale tag that the school has chosen, or "" if none is known."""
    return _active.school_region


def english_language_name(code: str) -> str:
    """Return the English name for an ISO 639 code, such as "Spanish" for "es", or else the code."""
    _load_babel()
    from babel import Locale

    return str(Locale("en").languages.get(code, code))


def decimal_separator() -> str:
    """Return the decimal separator of the active language."""
    if separators := _language().separators:
        return separators[0]
    _load_babel()
    from babel import numbers

    return numbers.get_decimal_symbol(_language().tag)


def format_decimal(number: float, digits: int = 1) -> str:
    """Format a number with `digits` decimal places: "1.2" in English, "1,2" in French."""
    _load_babel()
    from babel import numbers

    text = numbers.format_decimal(number, "0." + "0" * digits, _language().tag)
    return text.replace(numbers.get_decimal_symbol(_language().tag), decimal_separator())


def format_integer(number: int) -> str:
    """Format an integer with the thousands separator of the active language, as in "2,000"."""
    _load_babel()
    from babel import numbers

    text = numbers.format_decimal(number, locale=_language().tag)
    if separators := _language().separators:
        return text.replace(numbers.get_group_symbol(_language().tag), separators[1])
    return text


def format_short_date(day: date, *, year: bool = True) -> str:
    """Format a date such as "Fri 3 Oct 2025" or "Fri 3 Oct" in the active language."""
    # Translators: CLDR date patterns, see https://babel.pocoo.org/en/latest/dates.html#pattern-syntax
    return _format_date(day, _("EEE d MMM y") if year else _("EEE d MMM"))


def format_long_date(day: date, *, year: bool = True) -> str:
    """Format a date such as "Friday, 3 October 2025" or "Friday 3 October" in the active language."""
    # Translators: CLDR date patterns, see https://babel.pocoo.org/en/latest/dates.html#pattern-syntax
    return _format_date(day, _("EEEE, d MMMM y") if year else _("EEEE d MMMM"))


def format_formal_date(day: date) -> str:
    """Format a date for a document, such as "3 October 2025", in the active language."""
    # Translators: CLDR date patterns, see https://babel.pocoo.org/en/latest/dates.html#pattern-syntax
    return _format_date(day, _("d MMMM y"))


def format_day_and_month(day: date) -> str:
    """Format a date for a chart's axis, such as "3 Oct". Every supported language puts the day first."""
    return _format_date(day, "d MMM")


def _format_date(day: date, pattern: str) -> str:
    _load_babel()
    from babel import dates

    if day.day == 1:  # CLDR patterns cannot express the French "1er"
        # Translators: the first day of a month in a date; some languages write it as "1st".
        first = _("1")
        pattern = re.sub(r"\bd\b", f"'{first}'", pattern)
    return dates.format_date(day, pattern, _language().tag)


def set_language(tag: str) -> str:
    """Set the language of this process.

    Args:
        tag: A language tag or locale name, such as "fr", "fr-CA" or "fr_FR.UTF-8".

    Returns:
        The tag now active, which is "en" if the language is not supported.

    Raises:
        FileNotFoundError: The catalogue is missing from the installation.
    """
    global _active
    chosen = find_language(tag) or SOURCE_LANGUAGE
    _active = _ActiveLanguage(chosen, _load_catalogue(chosen))
    return chosen


@contextmanager
def override_language(language: str | None, separators: tuple[str, str] | None = None) -> Iterator[None]:
    """Translate and format in another language within a block, like Django's `translation.override`.

    The override applies to the current task, and to the tasks and `asyncio.to_thread` calls that it starts.
    The rest of the app keeps its language, even while the block awaits.

    Args:
        language: A key of `available_languages`, or None to return to the language of the process.
        separators: The decimal and thousands separators, if they are not the language's own.
    """
    override = _ActiveLanguage(language, _load_catalogue(language), separators) if language else None
    token = _override.set(override)
    try:
        yield
    finally:
        _override.reset(token)


@cache
def _load_catalogue(language: str) -> gettext.NullTranslations:
    if language == SOURCE_LANGUAGE:
        return gettext.NullTranslations()
    with resource("translations", language, "LC_MESSAGES", "messages.mo").open("rb") as file:
        return gettext.GNUTranslations(file)


def set_language_from_environment() -> str:
    """Set the language from the locale variables or the Windows UI language, and return its tag."""
    for variable in ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG"):
        if value := os.environ.get(variable):
            return set_language(value.split(":", maxsplit=1)[0])
    if os.name == "nt":
        return set_language(_windows_ui_language())
    return set_language(SOURCE_LANGUAGE)


def _windows_ui_language() -> str:
    """Return a locale name such as "fr_FR", or "" if the language is unknown to Python."""
    import ctypes
    from locale import windows_locale

    kernel = getattr(ctypes, "windll").kernel32  # noqa: B009 - Windows only
    return windows_locale.get(kernel.GetUserDefaultUILanguage(), "")
