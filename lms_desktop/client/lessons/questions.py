"""Make the question for a poll: from the bank, from what the teacher types, or for one that they speak."""

import re
import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from textwrap import dedent
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.numbers import format_number, parse_quantity
from lms_desktop.assessment.prompts import AnswerField, ItemPrompt
from lms_desktop.assessment.text import literal_text
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale

MAX_OPTIONS: Final = 8
MAX_QUESTION_LENGTH: Final = 2_000
SPOKEN_OPTIONS: Final = 4
_MAX_FRACTION_TERM: Final = 10**40
_TYPES: Final = (SingleChoice, MultipleChoice, TrueFalse, Numeric, ShortAnswer)


@dataclass(frozen=True, slots=True)
class PollQuestion:
    """A question that is ready to be asked. `prompt` has its images."""

    prompt: ItemPrompt
    key: AnyBody | None = None


def has_askable_type(item: QuizItem) -> bool:
    return isinstance(item.body, _TYPES)


def can_ask(item: QuizItem) -> bool:
    """Return whether a question of the bank can be answered in a student's bar."""
    return has_askable_type(item) and len(item.body.fields()[0].options) <= MAX_OPTIONS


def bank_question(item: QuizItem) -> PollQuestion:
    """Return a question that `can_ask`. Options are shuffled once, because the first is often the key."""
    item = replace(item, body=item.body.scrambled(secrets.token_bytes(16)))
    return PollQuestion(item.with_attribution_in_text().prompt(), item.body)


def choice_key(options: Sequence[str], correct: int) -> SingleChoice:
    """Return the key that accepts only the option at the position `correct`."""
    answers = (WeightedAnswer(text, FULL_CREDIT * (index == correct)) for index, text in enumerate(options))
    return SingleChoice(tuple(answers), shuffle=False)


def choice_question(text: str = "", options: Sequence[str] = (), correct: int | None = None) -> PollQuestion:
    """Return a question with one choice. Empty options at the end are dropped. With none, it has A to D.

    Raises:
        InvalidInputError: There is only one option, or an empty one is marked correct or precedes another.
    """
    texts = [literal_text(option.strip()) for option in options]
    while texts and not texts[-1]:
        texts.pop()
    if texts and (len(texts) < 2 or not all(texts)):
        raise InvalidInputError(_("An option is missing or empty"), hint=_("Enter at least two options."))
    texts = texts or [""] * SPOKEN_OPTIONS
    if correct is not None and correct >= len(texts):
        raise InvalidInputError(_("The correct answer is an empty option."), hint=_("Choose another one."))
    key = None if correct is None else choice_key(texts, correct)
    return _question(text, AnswerField(SingleChoice.kind(), options=tuple(texts)), key)


def true_false_question() -> PollQuestion:
    """Return a spoken true/false question."""
    return _question("", TrueFalse().fields()[0], None)


def number_question(text: str = "", answer: str = "", locale: Locale = NO_LOCALE) -> PollQuestion:
    """Return a question that takes a number. Raises `InvalidInputError` if `answer` is anything else."""
    key = None
    if answer.strip():
        quantity = parse_quantity(answer, locale)
        if quantity is None or quantity.unit:
            raise InvalidInputError(
                _("The correct answer is not a number."),
                hint=_("Enter it without a unit, or leave it empty."),
            )
        value = str(quantity.value) if "/" in answer else exact_number(quantity.value)
        key = Numeric((NumericAnswer(value),))
    return _question(text, AnswerField(Numeric.kind()), key)


def exact_number(value: Fraction) -> str:
    """Return a number as a decimal or, if that would round it, as a fraction such as 1/3."""
    decimal = format_number(value)
    is_short = max(abs(value.numerator), value.denominator) < _MAX_FRACTION_TERM
    return str(value) if is_short and Fraction(decimal) != value else decimal


def text_question(text: str = "", answer: str = "") -> PollQuestion:
    """Return a question that takes a few words."""
    key = ShortAnswer((WeightedAnswer(answer.strip(), FULL_CREDIT),)) if answer.strip() else None
    return _question(text, AnswerField(ShortAnswer.kind()), key)


def with_code(question: PollQuestion, code: str) -> PollQuestion:
    """Return the question with a program below its text, in a fixed-width font and with its indentation."""
    _require_short(code)
    code = dedent(code.expandtabs(4)).strip("\n").rstrip()
    if not code:
        return question
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", code))])
    text = f"{question.prompt.text}\n\n{fence}\n{code}\n{fence}".lstrip()
    return PollQuestion(replace(question.prompt, text=text), question.key)


def _require_short(text: str) -> None:
    if len(text) > MAX_QUESTION_LENGTH:
        hint = _("Use 1 to {limit} characters.").format(limit=MAX_QUESTION_LENGTH)
        raise InvalidInputError(_("The question is too long."), hint=hint)


def _question(text: str, field: AnswerField, key: AnyBody | None) -> PollQuestion:
    _require_short(text)
    return PollQuestion(ItemPrompt(0, field.kind, literal_text(text.strip()), 0, (field,)), key)
