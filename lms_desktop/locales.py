"""The language and region of a school or a course, which are independent of the interface language.

The data is from the Unicode CLDR. `packaging/locales.py` extracts it from Babel.
"""

from contextlib import AbstractContextManager
from functools import cache
from types import MappingProxyType
from typing import Annotated, Final, NamedTuple

from msgspec import Meta

from lms_desktop.i18n import find_language, override_language
from lms_desktop.resources import resource

LocaleTag = Annotated[str, Meta(max_length=16, pattern=r"\A([a-z]{2,3}(_[A-Za-z0-9]{2,4}){1,2})?\Z")]
"""A CLDR identifier with a region, such as "es_MX" or "sr_Latn_RS", or "" if none has been chosen."""
_BUNDLED_SCRIPTS: Final = ("Arab", "Cyrl", "Deva", "Grek", "Latn")


class Locale(NamedTuple):
    """A language as it is written in one region.

    Attributes:
        name: In the language itself, such as "español (México)".
        script: An ISO 15924 code, such as "Latn", "Arab" or "Deva".
        direction: "ltr" or "rtl".
        decimal: The decimal separator that goes with the digits 0 to 9: a point or a comma.
        group: The thousands separator that goes with them.
        currency: The sign of the region's currency, such as "R$".
    """

    tag: str = ""
    name: str = ""
    english_name: str = ""
    script: str = ""
    direction: str = "ltr"
    decimal: str = "."
    group: str = ","
    currency: str = ""

    @property
    def language(self) -> str:
        """The ISO 639 code, such as "es"."""
        return self.tag.partition("_")[0]

    @property
    def title(self) -> str:
        """The locale's English name, followed by its native name if the bundled fonts can display that."""
        if self.script not in _BUNDLED_SCRIPTS or self.language == "en":
            return self.english_name
        return f"{self.english_name} – {self.name}"

    @property
    def is_right_to_left(self) -> bool:
        return self.direction == "rtl"


NO_LOCALE: Final = Locale()
"""The locale used if neither the course nor the school has one. Its tag, language and script are empty."""
DECIMAL_COMMA: Final = Locale(decimal=",", group=" ")
"""A locale without a language that uses a decimal comma, so both "1,500" and "1.500" are read as 1.5."""


@cache
def all_locales() -> MappingProxyType[str, Locale]:
    """Return every locale by tag. Each language's main region precedes its others."""
    lines = resource("locales.tsv").read_text("utf-8").splitlines()
    locales = (Locale(*line.split("\t")) for line in lines)
    return MappingProxyType({locale.tag: locale for locale in locales})


def get_locale(tag: str) -> Locale:
    """Return the locale with this tag, or else its language's main region, or else `NO_LOCALE`."""
    if not tag:
        return NO_LOCALE
    if tag in all_locales():
        return all_locales()[tag]
    language = tag.partition("_")[0]
    return next((locale for locale in all_locales().values() if locale.language == language), NO_LOCALE)


def printout_language(*locales: Locale) -> AbstractContextManager[None]:
    """Return a context in which text, dates, numbers and page direction suit the readers of a printout.

    Load and check the data first, because an error that is raised inside is translated for the readers too.

    Args:
        locales: The course's locale, if the printout belongs to a course, and then the school's. The first
            one into whose language the app is translated applies. If there is none, the interface language
            does, because that is the only way for such a school to choose.
    """
    for locale in locales:
        if language := find_language(locale.tag):
            return override_language(language, (locale.decimal, locale.group))
    return override_language(None)
