"""A button that chooses the interface language before anyone has signed in."""

from collections.abc import Callable
from functools import partial

from PySide6.QtWidgets import QPushButton

from lms_desktop.i18n import _, available_languages, current_language
from lms_desktop.views.widgets.common import attach_menu, button


def language_button(object_name: str, on_choice: Callable[[str], None]) -> QPushButton:
    """Return a button with a menu of the languages, each in its own name. `on_choice` receives the tag."""
    languages = available_languages()
    chooser = button(languages[current_language()], object_name, kind="link", icon_name="globe")
    chooser.setAccessibleDescription(_("Language"))
    entries = [
        (tag, "check" if tag == current_language() else "globe", name, partial(on_choice, tag))
        for tag, name in languages.items()
    ]
    return attach_menu(chooser, object_name, entries)
