"""The algebraic question type, in which the student types an expression.

The response earns the credit of the first accepted answer that is equivalent to it, provided that it has the
required form.
"""

import re
from fractions import Fraction
from typing import Annotated, Final, Self

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.algebra.ambiguity import other_readings, reread_numbers
from lms_desktop.assessment.algebra.comparison import (
    Domain,
    is_collected,
    is_expanded,
    is_factorised,
    matches,
)
from lms_desktop.assessment.algebra.expressions import FUNCTIONS, Expression, format_expression
from lms_desktop.assessment.algebra.parser import UnreadableExpressionError, parse_expression
from lms_desktop.assessment.algebra.simplification import is_simplified
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.assessment.prompts import PARTS, AlgebraicForm, AnswerField, Line, Response
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    Evaluation,
    InvalidItemError,
    ItemBody,
    WeightedAnswer,
    credit_fraction,
    describe_answers,
    needs_review,
    require_correct_answer,
)
from lms_desktop.assessment.types.numeric import require_unambiguous
from lms_desktop.i18n import N_, _
from lms_desktop.locales import Locale

_LETTERS: Final = "A-Za-zΑ-ω\u0621-\u064a\u0904-\u0939"  # Latin, Greek, Arabic, Devanagari
_VARIABLE: Final = re.compile(rf"[{_LETTERS}][{_LETTERS}0-9₀-₉_]{{0,19}}")


class Algebraic(ItemBody, tag="algebraic"):
    """A question that is answered with an expression. Students see `variables`, `form` and `simplified`.

    Attributes:
        variables: Separated by commas or spaces.
        domains: The (name, domain) of the variables that are not simply real.
        simplified: The response must be simplified as far as the accepted answer.
    """

    LABEL = N_("Algebraic expression")

    answers: Annotated[tuple[WeightedAnswer, ...], PARTS] = ()
    variables: Line = "x"
    form: AlgebraicForm = "any"
    domains: Annotated[tuple[tuple[Line, Domain], ...], Meta(max_length=500)] = ()
    simplified: bool = False

    @classmethod
    def new(cls) -> Self:
        return cls(simplified=True)

    @property
    def names(self) -> tuple[str, ...]:
        """The variables, sorted so that their order does not hint at the answer."""
        return tuple(sorted(set(re.findall(r"[^\s,;]+", plain_digits(self.variables)))))

    def fields(self) -> tuple[AnswerField, ...]:
        return (AnswerField(self.kind(), variables=self.names, form=self.form, simplified=self.simplified),)

    def validate(self, text: str) -> None:
        require_correct_answer(answer.credit for answer in self.answers)
        for name in self.names:
            if name in FUNCTIONS or not _VARIABLE.fullmatch(name):
                raise InvalidItemError(
                    _("“{text}” cannot be a variable").format(text=name[:40]),
                    hint=_("List names such as x, y, v0."),
                )
        for answer in self.answers:
            self._validate_answer(answer)

    def _validate_answer(self, answer: WeightedAnswer) -> None:
        location = answer.text[:40]
        try:
            key = parse_expression(answer.text, self.names)
        except UnreadableExpressionError as error:
            raise InvalidItemError(error.message, location=location, hint=error.hint) from error
        require_unambiguous(*re.findall(r"[\d.,]+", answer.text))
        if other := reread_numbers(answer.text, self.names):
            raise InvalidItemError(
                _("“{text}” can be read in two ways").format(text=location),
                hint=_("Write {first} or {second}.").format(first=other, second=format_expression(key)),
            )
        if not matches(key, key, self.domains):
            raise InvalidItemError(
                _("The answer has too few real values to be compared"),
                location=location,
                hint=_("Check its divisors, roots and powers. A variable may need to be a whole number."),
            )
        has_form = key.kind != "sum" if self.form == "factorised" else self._has_form(key, key)
        if answer.credit > 0 and not has_form:
            raise InvalidItemError(
                _("The answer is not in the required form"),
                location=location,
                hint=_("Rewrite it, or accept any form."),
            )

    def evaluate(self, response: Response) -> Evaluation:
        if not response.value().strip():
            return Evaluation(Fraction(0))
        try:
            result = self._score(response.value(), response.number_locale)
        except UnreadableExpressionError as error:
            return needs_review(error.message)
        if result.fraction is None or result.fraction == 1:
            return result
        doubt = self._find_ambiguity(response.value(), response.number_locale, result.fraction)
        return needs_review(doubt) if doubt else result

    def _find_ambiguity(self, text: str, locale: Locale, earned: Fraction) -> str:
        """Return why another reading of the response or the key could earn more, or "" if none could."""
        doubt = ""
        for reading in other_readings(text, self.names):
            if self._has_better_value(reading, locale, earned):
                doubt = _("It can also be read as {expression}.").format(expression=reading)
        reread = self._with_keys_reread()
        if reread != self and reread._has_better_value(text, locale, earned):
            doubt = _("The accepted answer can be read in two ways. Correct the key.")
        if doubt and self._has_better_value(text, locale, earned):
            return ""  # The first reading has that value too, so it lost credit for its form.
        return doubt

    def _with_keys_reread(self) -> Self:
        """Return a copy with the second reading of each ambiguous key."""
        answers = (
            replace(answer, text=reread_numbers(answer.text, self.names) or answer.text)
            for answer in self.answers
        )
        return replace(self, answers=tuple(answers))

    def _has_better_value(self, text: str, locale: Locale, earned: Fraction) -> bool:
        try:
            # Rewriting a text changes its form, so only the values are compared.
            fraction = replace(self, form="any", simplified=False)._score(text, locale).fraction
        except UnreadableExpressionError:
            return False
        return fraction is not None and fraction > earned

    def _score(self, text: str, locale: Locale) -> Evaluation:
        typed = parse_expression(text, self.names, locale)
        doubt = ""
        for answer in self.answers:
            key = parse_expression(answer.text, self.names)
            is_match = matches(key, typed, self.domains)
            if is_match is None:
                return needs_review(_("Its values are too large or too small to be compared."))
            if not is_match or (answer.credit > 0 and not self._has_form(typed, key)):
                continue
            is_simple = is_simplified(typed, key) if self.simplified and answer.credit > 0 else True
            if is_simple is None:
                doubt = _("It is equivalent to the accepted answer, but in another form. Is it simplified?")
            elif is_simple and (not doubt or answer.credit == FULL_CREDIT):
                return Evaluation(credit_fraction(answer.credit), (answer.feedback,))
        return needs_review(doubt) if doubt else Evaluation(Fraction(0))

    def _has_form(self, typed: Expression, key: Expression) -> bool:
        match self.form:
            case "any":
                return True
            case "expanded":
                return is_expanded(typed)
            case "collected":
                return is_collected(typed, key)
            case "factorised":
                return is_factorised(typed, key)

    def accepted_answers(self) -> tuple[str, ...]:
        return (describe_answers((answer.text, answer.credit) for answer in self.answers),)

    def solution(self) -> tuple[str, ...]:
        return (max(self.answers, key=lambda answer: answer.credit).text,)
