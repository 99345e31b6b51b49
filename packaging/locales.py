"""Write `resources/locales.tsv`, the part of Babel's Unicode CLDR data that courses need.

Babel's data for all locales would add 9 MB to the installers and to the web page. The table is committed, so
that an update of Babel cannot change how an answer is read.
"""

import re
from pathlib import Path

from babel import Locale, localedata, numbers
from babel.core import get_global, parse_locale

TABLE = Path(__file__).parents[1] / "resources" / "locales.tsv"


def likely_script(locale: Locale) -> str:
    likely = get_global("likely_subtags")
    full = likely.get(f"{locale.language}_{locale.territory}") or likely[locale.language]
    return locale.script or parse_locale(full)[2] or ""


def is_main_region(locale: Locale) -> bool:
    _language, region, script, *_rest = parse_locale(get_global("likely_subtags")[locale.language])
    return locale.territory == region and likely_script(locale) == script


def number_conventions(locale: Locale) -> Locale:
    """Return the locale whose separators to use: `locale` itself, unless CLDR has no number data for it.

    CLDR then falls back to English separators, although schools write numbers as in their region's official
    language. Babel does not say which values are fallbacks, so look for a locale that names no currency.
    """
    separators = (numbers.get_decimal_symbol(locale), numbers.get_group_symbol(locale))
    if locale.territory is None or locale.currencies or separators != (".", ","):
        return locale
    languages = get_global("territory_languages").get(locale.territory, {})
    for language in sorted(languages, key=lambda name: -languages[name]["population_percent"]):
        tag = f"{language}_{locale.territory}"
        is_official = languages[language]["official_status"] in ("official", "de_facto_official")
        if is_official and localedata.exists(tag) and Locale.parse(tag).currencies:
            return Locale.parse(tag)
    return locale


def describe(locale: Locale) -> list[str]:
    """Return the fields of `lms_desktop.locales.Locale`."""
    currencies = numbers.get_territory_currencies(locale.territory or "")
    conventions = number_conventions(locale)
    return [
        str(locale),
        locale.display_name or locale.english_name or str(locale),
        locale.english_name or str(locale),
        likely_script(locale),
        locale.text_direction,
        numbers.get_decimal_symbol(conventions).replace("\N{ARABIC DECIMAL SEPARATOR}", "."),
        re.sub("[\N{ARABIC COMMA}\N{REVERSED COMMA}]", ",", numbers.get_group_symbol(conventions)),
        numbers.get_currency_symbol(currencies[0], locale) if currencies else "",
    ]


def build_table() -> str:
    """Return one line for each language and region. A language's main region comes first."""
    locales = [Locale.parse(name) for name in localedata.locale_identifiers()]
    regional = [locale for locale in locales if locale.territory and not locale.variant]
    regional.sort(key=lambda locale: (locale.language, not is_main_region(locale), str(locale)))
    return "".join("\t".join(describe(locale)) + "\n" for locale in regional)


if __name__ == "__main__":
    TABLE.write_text(build_table(), "utf-8", newline="\n")
