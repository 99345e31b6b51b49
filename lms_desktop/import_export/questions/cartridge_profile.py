"""Reduces questions to the types that Common Cartridge allows, and notes what that changes.

The cartridge's profile of QTI 1.2.1 has one input per question, which is either right or wrong. Its optional
pattern match type is not used, because Open edX's converter drops any quiz that has one.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from fractions import Fraction
from html import escape

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.numbers import format_number
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, ItemBody, WeightedAnswer
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks
from lms_desktop.assessment.types.categorisation import Categorisation
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.matching import Matching
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import ANY_NUMBER, Numeric, exact_number
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import unsupported


class Profile(StrEnum):
    """A question type of Common Cartridge, as written in `cc_profile`.

    A single choice between two options must be `TRUE_FALSE`, whatever the options say.
    """

    SINGLE_CHOICE = "cc.multiple_choice.v0p1"
    MULTIPLE_CHOICE = "cc.multiple_response.v0p1"
    TRUE_FALSE = "cc.true_false.v0p1"
    TYPED = "cc.fib.v0p1"
    ESSAY = "cc.essay.v0p1"


@dataclass(frozen=True, slots=True)
class ProfileQuestion:
    """A question with one input.

    Attributes:
        answers: The options as Markdown, or typed answers as plain text. Each has full credit or none.
        html: The question text.
        share: Its fraction of the original question's points.
    """

    profile: Profile
    answers: tuple[WeightedAnswer, ...] = ()
    html: str = ""
    share: Fraction = Fraction(1)
    shuffle: bool = False
    case_sensitive: bool = False


def reduce_question(item: QuizItem, lost: list[str]) -> list[ProfileQuestion]:
    """Return one question for each input of `item`, and append the names of lost features to `lost`.

    Raises:
        InvalidItemError: The profile has nothing like this question type.
    """
    html = item_html(item.with_attribution_in_text().text)
    body = item.body.as_matching() if isinstance(item.body, Categorisation) else item.body
    if item.hints:
        lost.append(_("hints"))
    if isinstance(body, Matching):
        return _split_pairs(body, html, lost)
    if isinstance(body, FillInBlanks):
        return _split_blanks(body, html, lost)
    return [replace(_reduce_body(body, lost), html=html)]


def _split_pairs(body: Matching, html: str, lost: list[str]) -> list[ProfileQuestion]:
    questions = []
    share = Fraction(1, len(body.pairs))
    for pair, field in zip(body.pairs, body.fields(), strict=True):
        options = tuple(WeightedAnswer(text, FULL_CREDIT * (text == pair.answer)) for text in field.options)
        question = _reduce_body(SingleChoice(options), lost)
        questions.append(replace(question, html=html + item_html(pair.prompt), share=share))
    return questions


def _split_blanks(body: FillInBlanks, html: str, lost: list[str]) -> list[ProfileQuestion]:
    if len(body.blanks) == 1:
        return [replace(_reduce_body(body.blanks[0].body, lost), html=BLANK_MARKER.sub("_____", html))]
    questions = []
    numbered = BLANK_MARKER.sub(r"__(\1)__", html)
    total = sum(blank.weight for blank in body.blanks)
    for number, blank in enumerate(body.blanks, 1):
        label = escape(_("Blank {number}").format(number=number))
        text = f"{numbered}<p><strong>{label}</strong></p>"
        share = Fraction(blank.weight, total)
        questions.append(replace(_reduce_body(blank.body, lost), html=text, share=share))
    return questions


def _reduce_body(body: ItemBody, lost: list[str]) -> ProfileQuestion:
    match body:
        case SingleChoice():
            profile = Profile.TRUE_FALSE if len(body.options) == 2 else Profile.SINGLE_CHOICE
            return ProfileQuestion(profile, _right_or_wrong(body.options, lost), shuffle=body.shuffle)
        case TrueFalse():
            true = WeightedAnswer(_("True"), FULL_CREDIT * body.answer, body.true_feedback)
            false = WeightedAnswer(_("False"), FULL_CREDIT * (not body.answer), body.false_feedback)
            return ProfileQuestion(Profile.TRUE_FALSE, (true, false))
        case MultipleChoice():
            if not body.all_or_nothing:
                lost.append(_("partial credit"))
            options = _with_threshold(body.options, 1)
            return ProfileQuestion(Profile.MULTIPLE_CHOICE, options, shuffle=body.shuffle)
        case ShortAnswer():
            return _reduce_short_answer(body, lost)
        case Numeric():
            return _reduce_numeric(body, lost)
        case Algebraic():
            lost.append(_("equivalent expressions"))
            return _typed(_right_or_wrong(body.answers, lost), lost, case_sensitive=True)
        case Essay():
            if body.grading_notes:  # Open edX would show a sample solution to students.
                lost.append(_("notes for graders"))
            return ProfileQuestion(Profile.ESSAY)
    raise unsupported(_(body.LABEL))


def _reduce_short_answer(body: ShortAnswer, lost: list[str]) -> ProfileQuestion:
    answers = []
    for answer in _right_or_wrong(body.answers, lost):
        literals = body.literals(answer.text)
        if len(literals) == 1:
            answers.append(WeightedAnswer(literals[0].strip(), answer.credit, answer.feedback))
        else:
            lost.append(_("answers with wildcards"))
    if body.ignore_accents:
        lost.append(_("ignoring accents"))
    return _typed(answers, lost, case_sensitive=body.case_sensitive)


def _reduce_numeric(body: Numeric, lost: list[str]) -> ProfileQuestion:
    """Convert a numeric question to a typed answer that is compared as text.

    Each correct number is accepted as the author wrote it and in its shortest form, with its unit.
    """
    lost.append(_("tolerances and other ways to write a number"))
    suffixes = [f" {unit.name}" for unit in body.units if exact_number(unit.multiplier) == 1]
    if not (body.units and body.unit_penalty):
        suffixes.insert(0, "")
    if body.is_percentage:
        suffixes.append("%")
    keys = [WeightedAnswer(answer.value, answer.credit, answer.feedback) for answer in body.answers]
    answers = []
    for key in _right_or_wrong(keys, lost):
        if key.text == ANY_NUMBER:
            lost.append(_("answers with wildcards"))
            continue
        for number in dict.fromkeys((key.text, format_number(exact_number(key.text), digits=14))):
            answers += [WeightedAnswer(number + suffix, key.credit, key.feedback) for suffix in suffixes]
    return _typed(answers, lost, case_sensitive=False)


def _typed(answers: Sequence[WeightedAnswer], lost: list[str], *, case_sensitive: bool) -> ProfileQuestion:
    if not any(answer.credit for answer in answers):
        lost.append(_("automatic grading"))
        return ProfileQuestion(Profile.ESSAY)
    return ProfileQuestion(Profile.TYPED, tuple(answers), case_sensitive=case_sensitive)


def _right_or_wrong(answers: Sequence[WeightedAnswer], lost: list[str]) -> tuple[WeightedAnswer, ...]:
    if any(0 < answer.credit < FULL_CREDIT for answer in answers):
        lost.append(_("partial credit"))
    if any(answer.credit < 0 for answer in answers):
        lost.append(_("penalties"))
    return _with_threshold(answers, max(answer.credit for answer in answers))


def _with_threshold(answers: Iterable[WeightedAnswer], credit: int) -> tuple[WeightedAnswer, ...]:
    """Give full credit to the answers that have at least `credit`, and none to the others."""
    return tuple(
        WeightedAnswer(answer.text, FULL_CREDIT * (answer.credit >= credit), answer.feedback)
        for answer in answers
    )
