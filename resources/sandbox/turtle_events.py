"""Reads Tk's event sequences, such as "<KeyPress-Up>", and says which of them an event matches."""

import re
from typing import Any

CHARACTER_NAMES = (
    "space exclam quotedbl numbersign dollar percent ampersand apostrophe parenleft parenright asterisk plus "
    "comma minus period slash colon semicolon less equal greater question at bracketleft backslash "
    "bracketright asciicircum underscore grave braceleft bar braceright asciitilde"
)
CHARACTERS = dict(zip(CHARACTER_NAMES.split(), " !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~", strict=True))
NAMED_KEYS = (
    "Up Down Left Right Return Escape BackSpace Delete Insert Home End Prior Next Shift_L Control_L Alt_L "
    "F1 F2 F3 F4 F5 F6 F7 F8 F9 F10 F11 F12"
)
"""The keys without a character that the app passes on. Tab is left for moving the focus."""
COMMON_MISTAKES = ("enter", "esc", "spacebar", "shift", "ctrl", "control", "alt", "tab")
BUTTON_SEQUENCES = {
    "press": r"<(?:Button-|ButtonPress-)?([1-3])>",
    "release": r"<ButtonRelease-([1-3])>|<B(?:utton)?([1-3])-ButtonRelease>",
    "move": r"<B(?:utton)?([1-3])-Motion>",
}
GENERAL_SEQUENCES = {
    "<Key>": "key_press",
    "<KeyPress>": "key_press",
    "<KeyRelease>": "key_release",
    "<Button>": "press",
    "<ButtonPress>": "press",
    "<ButtonRelease>": "release",
    "<Motion>": "move",
}

type Pattern = tuple[str, str]
"""A kind of `WindowEvent` (`sandbox/messages.py`), and its key or button. "" matches any."""


def parse_sequence(sequence: str) -> Pattern | None:
    """Return None for a sequence that never happens here.

    Raises:
        ValueError: A key's name is misspelt.
    """
    if sequence in GENERAL_SEQUENCES:
        return GENERAL_SEQUENCES[sequence], ""
    for kind, expression in BUTTON_SEQUENCES.items():
        if button := re.fullmatch(expression, sequence):
            return kind, button[button.lastindex]
    parts = re.fullmatch(r"<(Key-|KeyPress-|KeyRelease-)?(.*)>|(.)", sequence)
    if parts is None:
        return None
    prefix, name, character = parts.groups()
    kind = "key_release" if prefix == "KeyRelease-" else "key_press"
    key = CHARACTERS.get(name) or (character or name).strip()
    if len(key) <= 1 or key in NAMED_KEYS.split():
        return kind, key
    known = (*CHARACTERS, *NAMED_KEYS.lower().split(), *COMMON_MISTAKES)
    if prefix and key != "Tab" and key.lower() in known:
        raise ValueError(f'bad event type or keysym "{key}"')
    return None


def find_patterns(event: dict[str, Any]) -> tuple[Pattern, Pattern]:
    """Return what an event matches, most specific first."""
    return (event["kind"], event["key"] or str(event["button"])), (event["kind"], "")


def to_keysym(key: str) -> str:
    return next((name for name, character in CHARACTERS.items() if character == key), key)
