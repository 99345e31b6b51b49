"""The short-answer question type, in which the student types a word or phrase.

The response earns the credit of the first accepted answer that matches it.
"""

import re
import unicodedata
from collections.abc import Callable
from fractions import Fraction
from itertools import pairwise
from typing import Annotated, Final

from lms_desktop.assessment.keyboard import (
    keyboard_spelling,
    lookalike_spelling,
    loose_spelling,
    ungrouped_spelling,
    variant_spelling,
    without_spacing,
)
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.assessment.prompts import (
    MAX_ANSWER_LENGTH,
    PARTS,
    Response,
)
from lms_desktop.assessment.types.base import (
    Evaluation,
    InvalidItemError,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
    describe_answers,
    needs_review,
    require_correct_answer,
)
from lms_desktop.i18n import N_, _
from lms_desktop.locales import DECIMAL_COMMA, NO_LOCALE, Locale
from lms_desktop.text.folding import fold_accents

_TYPOGRAPHY: Final = str.maketrans("‘’“”−–\N{ARABIC QUESTION MARK}\N{ARABIC SEMICOLON}", "''\"\"--?;")
_SEATED_HAMZA: Final = re.compile("[\u0624\u0626]|\u064a\u0652?\u0621")
"""A hamza on waw or yeh, or after yeh. Countries differ in which of them a word takes."""
_OPERATOR: Final = r"[-+*/^=<>±×÷·%&|:;()\[\]{}←-⋿]|!="  # The range has Unicode's arrows and operators.
_OPERATOR_SPACE: Final = re.compile(rf" ?({_OPERATOR}) ?")
_FULL_STOPS: Final = (
    ".\N{DEVANAGARI DANDA}\N{ARABIC FULL STOP}\N{IDEOGRAPHIC FULL STOP}\N{ETHIOPIC FULL STOP}"
    "\N{DEVANAGARI DOUBLE DANDA}\N{FULLWIDTH FULL STOP}\N{HALFWIDTH IDEOGRAPHIC FULL STOP}"
    "\N{ARMENIAN FULL STOP}\N{MYANMAR SIGN SECTION}\N{KHMER SIGN KHAN}\N{TIBETAN MARK SHAD}"
)
_ABBREVIATION_MARKS: Final = _FULL_STOPS + "\N{DEVANAGARI ABBREVIATION SIGN}\N{HEBREW PUNCTUATION GERSHAYIM}"

_Spelling = Callable[[str], str]


class ShortAnswer(ItemBody, tag="short_answer"):
    r"""Answers are plain text. With `wildcards`, `*` matches anything and `\*` a star, as in Moodle.

    Tatweel, joiners, direction marks and the script of digits never matter. With `ignore_accents`, neither
    does what `fold_accents` removes.
    """

    LABEL = N_("Short answer")

    answers: Annotated[tuple[WeightedAnswer, ...], PARTS] = ()
    case_sensitive: bool = False
    wildcards: bool = False
    ignore_accents: bool = False

    def validate(self, text: str) -> None:
        require_correct_answer(answer.credit for answer in self.answers)
        if not all(
            _tidy(answer.text) and len(answer.text.strip()) <= MAX_ANSWER_LENGTH for answer in self.answers
        ):
            raise InvalidItemError(
                _("An accepted answer is empty or too long"),
                hint=_("Use 1 to {limit} characters.").format(limit=MAX_ANSWER_LENGTH),
            )

    def evaluate(self, response: Response) -> Evaluation:
        typed = response.value()
        if not typed.strip():
            return Evaluation(Fraction(0))
        answer = self._first_match(typed, str)
        # An exact match wins, because an author may give H2O and H₂O different credit.
        if answer is None or len(self.literals(answer.text)) > 1:
            answer = self._first_match(typed, *self._spellings(keyboard_spelling))
            for spell in (loose_spelling, ungrouped_spelling, lookalike_spelling):
                similar = self._first_match(typed, *self._spellings(spell))
                if similar is not None and similar.credit > (answer.credit if answer else 0):
                    reason = _("It differs from “{answer}” only in how its symbols are written.")
                    return needs_review(reason.format(answer=similar.text))
            for key in self.answers:
                if key is answer:
                    break  # A later answer would lose to this one even if it were typed exactly.
                if key.credit > (answer.credit if answer else 0) and self._is_near_miss(typed, key.text):
                    reason = _(
                        "It differs from “{answer}” only in spacing, a final stop or a spelling variant."
                    )
                    return needs_review(reason.format(answer=key.text))
        if answer is None:
            return Evaluation(Fraction(0))
        return Evaluation(credit_fraction(answer.credit), (answer.feedback,))

    def accepted_answers(self) -> tuple[str, ...]:
        return (describe_answers((answer.text, answer.credit) for answer in self.answers),)

    def solution(self) -> tuple[str, ...]:
        return ("*".join(self.literals(max(self.answers, key=lambda answer: answer.credit).text)),)

    def _spellings(self, spell: _Spelling) -> tuple[_Spelling, ...]:
        if not self.ignore_accents:
            return (spell,)
        return (
            lambda text: fold_accents(spell(text)),
            lambda text: fold_accents(_SEATED_HAMZA.sub("\N{ARABIC LETTER HAMZA}", spell(text))),
        )

    def _first_match(self, typed: str, *spellings: _Spelling) -> WeightedAnswer | None:
        """Return the first accepted answer that matches `typed`, or None.

        The two texts are compared directly, and then after each function in `spellings` has normalised both.
        """
        for answer in self.answers:
            is_point_or_comma = "\N{ARABIC DECIMAL SEPARATOR}" in typed + answer.text
            for locale in (NO_LOCALE, DECIMAL_COMMA) if is_point_or_comma else (NO_LOCALE,):
                text = _tidy(typed, locale)
                literals = self.literals(_tidy(answer.text, locale))
                if self._accepts(literals, text):
                    return answer
                if text.isascii() and answer.text.isascii():  # In code, `a_1` is not `a1`.
                    continue
                if any(self._accepts(list(map(spell, literals)), spell(text)) for spell in spellings):
                    return answer
        return None

    def _is_near_miss(self, typed: str, key: str) -> bool:
        """Return whether two texts match apart from spacing, full stops and equivalent spellings."""
        typed = _tidy(typed).rstrip(_FULL_STOPS).strip()
        literals = self.literals(_tidy(key).rstrip(_FULL_STOPS).strip())
        if not any(literals):  # The stop is all that the key asks for.
            return False
        spellings: list[_Spelling] = [str]
        if not (typed.isascii() and key.isascii()):
            for variant in (variant_spelling, ungrouped_spelling, lookalike_spelling):
                spellings += self._spellings(variant)
        for spell in spellings:
            parts = list(map(spell, literals))
            if self._accepts(parts, spell(typed)):
                return True
            if self._accepts(list(map(without_spacing, parts)), without_spacing(spell(typed))):
                return True
            # Beside a wildcard, a stop may be what the key asks for, as in `index.*`.
            if len(parts) == 1 and self._accepts([_without_stops(parts[0])], _without_stops(spell(typed))):
                return True
        return False

    def _accepts(self, literals: list[str], typed: str) -> bool:
        if not self.case_sensitive:
            literals = [literal.lower() for literal in literals]
            typed = typed.lower()
        if _tighten("*".join(literals)) == _tighten(typed):  # An imported `2 * x` has a wildcard.
            return True
        return len(literals) > 1 and (
            _matches(literals, typed) or _matches(list(map(_tighten, literals)), _tighten(typed))
        )

    def literals(self, pattern: str) -> list[str]:
        """Split an accepted answer at its wildcards."""
        if not self.wildcards:
            return [pattern]
        return [part.replace(r"\*", "*") for part in re.split(r"(?<!\\)\*", pattern)]


def _tidy(text: str, locale: Locale = NO_LOCALE) -> str:
    text = plain_digits(text, locale).replace("\N{ARABIC TATWEEL}", "")
    return " ".join(unicodedata.normalize("NFC", text).translate(_TYPOGRAPHY).split())


def _without_stops(text: str) -> str:
    """Remove spacing, and the stops that abbreviate a word in any script. Decimal points stay."""
    kept = (
        character
        for previous, character in pairwise(f" {text}")
        if not (character in _ABBREVIATION_MARKS and unicodedata.category(previous)[0] in "LM")
    )
    return without_spacing("".join(kept))


def _tighten(text: str) -> str:
    if re.search(r"[(\[{]", text):  # Without brackets, "1,2" may be a decimal and "1, 2" a list.
        text = re.sub(" ?, ?", ",", text)
    return "".join(_OPERATOR_SPACE.split(text))


def _matches(literals: list[str], typed: str) -> bool:
    """Match literals separated by wildcards, without a regular expression's backtracking."""
    first, *middle, last = literals
    position = len(first)
    for literal in middle:
        if (start := typed.find(literal, position)) < 0:
            return False
        position = start + len(literal)
    return typed.startswith(first) and typed[position:].endswith(last)
