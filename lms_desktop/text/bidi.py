"""Paragraph directions and isolates for the Unicode Bidirectional Algorithm (UAX #9).

Unaided, the algorithm shows "0 / 5" as "5 / 0" beside Arabic, and pulls a number into the name before it.
Isolates prevent that. They are added only as text is displayed, so stored and exported text never has them.
"""

import re
import unicodedata
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

LRI: Final = "\N{LEFT-TO-RIGHT ISOLATE}"
RLI: Final = "\N{RIGHT-TO-LEFT ISOLATE}"
PDI: Final = "\N{POP DIRECTIONAL ISOLATE}"
ISOLATES: Final = LRI + RLI + PDI

Mark = tuple[int, str]
"""An offset in code points, and the character to insert there."""

# The patterns match a string with one class per character: L and R for letters, N for digits, B for what ends
# a left-to-right run, the keys of this table, and "." for the rest.
_CLASSES: Final = {
    "(": "([{",
    ")": ")]}",
    "-": "-−+±√|&$#",  # can touch either end of an operand
    "=": "*/^",  # and every mathematical symbol
    "%": "%°′",
    ",": ",",
    " ": " \xa0\u202f",
    "B": "،؛؟\n\u2028",
}
_OPERAND: Final = r"(?:L(?:[^RB]*L)?|N)"
_JOINT: Final = r"""(?:
    [^ RBLN]{0,8}                              # 17:00
    | [-)%]{0,8} [ ]? [-=]{1,3} [ ]? [-(]{0,8} # 3 - 5
    | (?<=L)[ ] | [ ]%?(?=L)                   # Unit 3, 5 kg
    | ,[ ]-? (?=[-LN., ]{1,80}\))              # (3, -2)
)"""
_LEFT_TO_RIGHT_RUN: Final = re.compile(
    rf"(?:(?<!R)[-(]{{1,8}})? {_OPERAND} (?:{_JOINT}{_OPERAND})* (?:\(\)|\)|%|(?<=[-L])-)*", re.VERBOSE
)
# It takes in the numbers of a title or a date, as in "Class 5" and "4 May 2027".
_RIGHT_TO_LEFT_RUN: Final = re.compile(r"\(?(?:(?<![^ (])NN? (?=R+ N))?R(?:[^L]*R)?(?: N+(?![^ ]?N))?[)B]*")
_LINE: Final = re.compile(r"\S(?:[^\n\u2028]*\S)?")
_PHRASE: Final = re.compile(r"[^\s·](?:[^·\t]*[^\s·])?")


@lru_cache(4096)
def _class_of(char: str) -> str:
    for name, members in _CLASSES.items():
        if char in members:
            return name
    if unicodedata.category(char) == "Sm":
        return "="
    names = {"L": "L", "R": "R", "AL": "R", "EN": "N", "AN": "B", "NSM": "M"}
    return names.get(unicodedata.bidirectional(char), ".")


def _classify(text: str) -> str:
    classes = "".join(map(_class_of, text))
    return re.sub("(.)M+", lambda cluster: cluster[1] * len(cluster[0]), classes)  # accents and vowel marks


def has_right_to_left(text: str) -> bool:
    """Return whether a text has a letter of a right-to-left script."""
    return not text.isascii() and "R" in map(_class_of, set(text))


def is_paragraph_rtl(text: str, *, in_rtl: bool) -> bool:
    """Return whether a paragraph of course content runs from right to left.

    In right-to-left surroundings (`in_rtl`) it does, unless it has letters and all of them are left-to-right:
    an Arabic sentence may be mostly formulas or code. In left-to-right surroundings, at least half of its
    words must be right-to-left.
    """
    if not has_right_to_left(text):
        return in_rtl and "L" not in _classify(text)
    classes = _classify(text)
    return in_rtl or len(re.findall("R+", classes)) >= len(re.findall("LL+", classes))


def is_phrase_rtl(text: str, *, in_rtl: bool) -> bool:
    """Return whether interface text runs from right to left.

    It may hold a name in another script, so it follows the interface unless both its first word and most of
    its words run the other way.
    """
    words: list[bool] = [word[0] == "R" for word in re.findall("L+|R+", _classify(text))]
    if words and words.count(words[0]) > len(words) / 2:
        return words[0]
    return in_rtl


def _opposite_runs(text: str, in_rtl: bool) -> Iterator[tuple[int, int]]:
    """Yield the (start, end) of each run against the text's direction, never splitting a bracket pair."""
    pattern = _LEFT_TO_RIGHT_RUN if in_rtl else _RIGHT_TO_LEFT_RUN
    for match in pattern.finditer(_classify(text)):
        run = match[0]
        unclosed = run.count("(") - run.count(")")
        if unclosed >= 0 and run.startswith("(" * unclosed):
            yield match.start() + unclosed, match.end()
        elif unclosed < 0 and run.endswith(")" * -unclosed):
            yield match.start(), match.end() + unclosed


def _marks(text: str, offset: int, is_rtl: bool, in_rtl: bool) -> Iterator[Mark]:
    if is_rtl != in_rtl:
        yield offset, RLI if is_rtl else LRI
    for start, end in _opposite_runs(text, is_rtl):
        yield from _marks(text[start:end], offset + start, not is_rtl, is_rtl)
    if is_rtl != in_rtl:
        yield offset + len(text), PDI


def paragraph_marks(text: str, *, in_rtl: bool) -> Iterator[Mark]:
    """Yield the (offset, bidi isolate) pairs to insert into a paragraph of course content, in order.

    `in_rtl` is whether the paragraph is laid out from right to left.
    """
    for line in _LINE.finditer(text):
        is_rtl = has_right_to_left(line[0]) and is_paragraph_rtl(line[0], in_rtl=in_rtl)
        yield from _marks(line[0], line.start(), is_rtl, in_rtl)


def isolate(text: str, *, in_rtl: bool) -> str:
    """Insert Unicode bidi isolates into interface text, so that mixed directions display correctly.

    Use the result only for display. Each line, and each phrase between "·" separators, gets its own
    direction.

    Left-to-right text in a left-to-right interface is returned unchanged.
    """
    if not in_rtl and not has_right_to_left(text):
        return text

    def isolate_phrase(match: re.Match[str]) -> str:
        phrase = match[0]
        is_rtl = has_right_to_left(phrase) and is_phrase_rtl(phrase, in_rtl=in_rtl)
        characters = [*phrase, ""]
        for offset, mark in reversed(list(_marks(phrase, 0, is_rtl, in_rtl))):
            characters[offset] = mark + characters[offset]
        return "".join(characters)

    return _LINE.sub(lambda line: _PHRASE.sub(isolate_phrase, line[0]), text)


def strip_isolates(text: str) -> str:
    """Remove the isolates from text that is copied from the screen."""
    return re.sub(f"[{ISOLATES}]", "", text)
