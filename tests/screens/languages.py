"""Run the screen tour in another language, or in a long, right-to-left pseudo-language."""

import gettext
from dataclasses import replace

from PySide6.QtWidgets import QApplication

from lms_desktop import i18n
from lms_desktop.views.shell.language import apply_language

PSEUDO = "pseudo"
EXPANSION = 0.35
"""The share of characters that the pseudo-language adds to each string."""
FILLER = "نرد "


class PseudoCatalogue(gettext.NullTranslations):
    """Surrounds English with Arabic letters, so that it is longer, runs right to left and stays readable."""

    def gettext(self, message: str) -> str:
        if len(message) == 1:  # a shortcut key
            return message
        padding = (FILLER * len(message))[: round(len(message) * EXPANSION)]
        return f"ع {message} {padding[3:].strip()}".rstrip()

    def ngettext(self, msgid1: str, msgid2: str, n: int) -> str:
        return self.gettext(super().ngettext(msgid1, msgid2, n))

    def pgettext(self, context: str, message: str) -> str:
        return self.gettext(message)


def use_language(app: QApplication, language: str) -> None:
    """Activate a language by its tag, or `PSEUDO`, which has Arabic's direction and formats."""
    apply_language(app, "ar" if language == PSEUDO else language)
    if language == PSEUDO:
        i18n._active = replace(i18n._active, catalogue=PseudoCatalogue())
