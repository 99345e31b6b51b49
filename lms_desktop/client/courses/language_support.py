"""Tells staff what the app cannot do in a course's language."""

from lms_desktop.i18n import _, find_language
from lms_desktop.locales import Locale


def describe_limits(locale: Locale) -> list[str]:
    """Return a localised sentence for each feature that does not support the language."""
    limits = []
    if find_language(locale.tag) is None:
        limits.append(_("Menus are not translated into this language."))
    return limits
