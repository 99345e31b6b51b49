"""Shows a new passphrase, to be written down."""

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QLabel

from lms_desktop.client.keys.key_unlock import format_as_digits
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import label, named


def passphrase_labels(passphrase: str, object_name: str) -> list[QLabel]:
    """Return the words, which screen readers spell out, and the digits that can be typed instead."""
    spelling = ". ".join(f"{word}: {', '.join(word.upper())}" for word in passphrase.split())
    words = named(label(passphrase, "secret", wrap=True), object_name, spelling)
    digits = label(format_as_digits(passphrase), "secret", wrap=True)
    for secret in (words, digits):
        secret.setAlignment(Qt.AlignmentFlag.AlignCenter)
        secret.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
    return [words, label(_("Or type these digits instead, from left to right:"), "muted", wrap=True), digits]
