"""Derives an answer key from a QTI item's response processing.

QTI scores with a small program, which every exporter writes differently. The importers run that program on
probe responses. This module reads the credits off the results, then checks that the derived question scores
further probes as the program does. If it does not, the question is reported instead of imported.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cache, partial
from typing import Final, Literal

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.numbers import format_number
from lms_desktop.assessment.prompts import MAX_PARTS, Response
from lms_desktop.assessment.text import literal_text
from lms_desktop.assessment.types.base import (
    FULL_CREDIT,
    Evaluation,
    InvalidItemError,
    WeightedAnswer,
    credit_fraction,
    require_correct_answer,
)
from lms_desktop.assessment.types.blanks import BLANK_MARKER, Blank, FillInBlanks
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice, balanced_credits
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, exact_number
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import decimal_question, map_numeric, unsupported
from lms_desktop.import_export.questions.html_text import TextImporter
from lms_desktop.wire import encode

Selection = tuple[str, ...]
"""One interaction's response: option identifiers or the typed text. Empty if unanswered."""
ResponseProcessor = Callable[[dict[str, Selection]], tuple[Fraction, list[str]]]
"""Maps responses by interaction to the score and the feedback shown."""

_EPSILON: Final = Fraction(1, 500)
_WRONG_TEXT: Final = "\ufffd"


@dataclass
class Interaction:
    """One input of a QTI item.

    Attributes:
        options: Texts by identifier, for "single" and "multiple".
        keys: The texts that the program compares a typed response with; likewise `ranges` for a number.
        correct: The options or texts that the file marks as correct.
        label: The prompt, in a matching question.
        figures: The significant figures to which the program compares a number, if it does.
    """

    identifier: str
    kind: Literal["single", "multiple", "text", "number"]
    options: dict[str, str] = field(default_factory=dict)
    shuffle: bool = False
    keys: list[str] = field(default_factory=list)
    ranges: list[NumericAnswer] = field(default_factory=list)
    correct: Selection = ()
    label: str = ""
    figures: int | None = None

    def probes(self) -> list[Selection]:
        """Return trial responses that reveal how this input is scored, the likeliest correct one first.

        They cover each option, each accepted text, and numbers on and just beyond the ends of each range.
        """
        if self.kind == "multiple":
            options = tuple(self.options)
            correct = set(self.correct)
            return [
                self.correct,
                *((option,) for option in options),
                *(tuple(correct ^ {option}) for option in options),
                *(tuple({*self.correct[1:], option}) for option in options),
                *(options[: count + 1] for count in range(len(options))),
            ]
        if self.kind == "number":
            steps = (0, 1, -1, Fraction(1001, 1000), Fraction(-1001, 1000))
            values = [*(_point(answer, step) for answer in self.ranges for step in steps), "-987654.321"]
        elif self.kind == "text":
            values = [*self.correct, *self.keys, *map(str.swapcase, self.keys), _WRONG_TEXT]
        else:
            values = sorted(self.options, key=lambda option: option not in self.correct)
        return [(value,) for value in dict.fromkeys(values)]

    def value(self, selection: Selection) -> str:
        """Translate a selection to an entry of `Response.values`."""
        if not self.options:
            return "".join(selection)
        return ",".join(str(index) for index, option in enumerate(self.options) if option in selection)


def _point(answer: NumericAnswer, step: Fraction | int) -> str:
    return format_number(exact_number(answer.value) + step * answer.margin)


def derive_item(
    text: str, interactions: list[Interaction], process: ResponseProcessor, texts: TextImporter
) -> tuple[QuizItem, Fraction]:
    """Return a question that scores responses as the QTI rules in `process` do, and their highest score.

    The question is a matching one if the interactions have labels, and has blanks if `text` has markers.

    Raises:
        InvalidItemError: There is no correct answer, or no question type scores in the same way.
    """
    sizes = (len(part.options) + len(part.keys) + len(part.ranges) for part in interactions)
    if max(len(interactions), *sizes) > MAX_PARTS:
        raise InvalidItemError(_("The question has more than {limit} answers").format(limit=MAX_PARTS))
    prober = _Prober(interactions, process)
    body: AnyBody = prober.body(0)
    if len(interactions) > 1 or BLANK_MARKER.search(text) or interactions[0].label:
        body = prober.blanks()
    prober.verify(body, texts)
    if isinstance(body, FillInBlanks) and interactions[0].label:
        body = _as_matching(body, interactions, texts)
    general, correct, incorrect = map("\n\n".join, (prober.general, prober.correct, prober.incorrect))
    item = QuizItem(text, _as_true_false(body), 0, "", "", general, correct, incorrect)
    return map_numeric(item, partial(_with_figures, interactions)), prober.total


def _with_figures(interactions: list[Interaction], body: Numeric, blank: int) -> Numeric:
    """Give a numeric body the significant figures of its QTI input.

    There is no penalty for typing more or fewer figures, because QTI only compares the rounded values.
    """
    figures = interactions[max(blank - 1, 0)].figures
    return body if figures is None else replace(body, significant_figures=figures, figures_penalty=0)


class _Prober:
    def __init__(self, interactions: list[Interaction], process: ResponseProcessor) -> None:
        self._interactions = interactions
        names = [part.identifier for part in interactions]
        self._run = cache(lambda responses: process(dict(zip(names, responses, strict=True))))
        probes = [part.probes() or [()] for part in interactions]
        self._best = tuple(selections[0] for selections in probes)
        for index, selections in enumerate(probes):
            self._best = self._with(index, max(selections, key=partial(self._score, index)))
        self.total, best_feedback = self._run(self._best)
        require_correct_answer([self.total > 0])
        self._cases = [
            self._with(index, selection)
            for index, selections in enumerate(probes)
            for selection in selections
        ]
        self._cases += [
            self._best[:count] + tuple(selections[-1] for selections in probes[count:])
            for count in range(len(probes))
        ]
        wrong = [shown for score, shown in map(self._run, self._cases) if score < self.total]
        right = [shown for score, shown in map(self._run, self._cases) if score >= self.total]
        self.general = _common([best_feedback, *right, *wrong])
        self.incorrect = [text for text in _common(wrong) if text not in self.general]
        self.correct = [
            text for text in _common(right) if not any(text in shown for shown in (*wrong, self.general))
        ]

    def _with(self, index: int, selection: Selection) -> tuple[Selection, ...]:
        return (*self._best[:index], selection, *self._best[index + 1 :])

    def _score(self, index: int, selection: Selection) -> Fraction:
        return self._run(self._with(index, selection))[0]

    def _weight(self, index: int) -> Fraction:
        return self.total - (max(self._score(index, ()), Fraction(0)) if len(self._best) > 1 else 0)

    def _answer(self, index: int, selection: Selection, text: str = "") -> WeightedAnswer:
        """Return the credit and feedback for one response to input `index`, with all other inputs correct."""
        score, shown = self._run(self._with(index, selection))
        require_correct_answer([self._weight(index) > 0])
        shared = [*self.general, *self.correct, *self.incorrect]
        if len(self._best) > 1:
            shared += self._run(self._with(index, ()))[1]
        feedback = "\n\n".join(dict.fromkeys(text for text in shown if text not in shared))
        return WeightedAnswer(
            text, round((1 - (self.total - score) / self._weight(index)) * FULL_CREDIT), feedback
        )

    def body(self, index: int) -> SingleChoice | MultipleChoice | ShortAnswer | Numeric:
        part = self._interactions[index]
        if part.kind == "number":
            return self._numeric(index)
        if part.kind == "text":
            answers = tuple(self._answer(index, (key,), key) for key in dict.fromkeys(part.keys) if key)
            scores = (
                {self._score(index, (text,)) for text in (key, key.swapcase(), key.lower(), key.title())}
                for key in part.keys
            )
            return ShortAnswer(answers, any(len(variants) > 1 for variants in scores))
        options = tuple(self._answer(index, (option,), text) for option, text in part.options.items())
        if part.kind == "single":
            return SingleChoice(options, part.shuffle)
        best = self._best[index]
        shares = [
            answer.credit if option in best else self._answer(index, (*best, option)).credit - FULL_CREDIT
            for option, answer in zip(part.options, options, strict=True)
        ]
        if all_or_nothing := max(shares) <= 0:
            shares = balanced_credits([option in best for option in part.options])
        options = tuple(replace(option, credit=share) for option, share in zip(options, shares, strict=True))
        return MultipleChoice(options, part.shuffle, all_or_nothing)

    def _numeric(self, index: int) -> Numeric:
        answers: list[NumericAnswer] = []
        part = self._interactions[index]
        # Students are shown the stated key, so a range with another middle cannot replace it.
        middles = {exact_number(answer.value) for answer in part.ranges if answer.margin}
        off_centre = {exact_number(key) for key in part.correct if key} - middles
        for answer in sorted(part.ranges, key=lambda answer: -answer.margin):
            measured = self._answer(index, (_point(answer, Fraction(999, 1000)),))
            ends = (Response(0, (_point(answer, step),)) for step in (-1, 0, 1))
            expected = Evaluation(credit_fraction(measured.credit), (measured.feedback,))
            is_covered = all(Numeric(tuple(answers)).evaluate(end) == expected for end in ends)
            if not is_covered or exact_number(answer.value) in off_centre:
                answers.insert(0, replace(answer, credit=measured.credit, feedback=measured.feedback))
                off_centre.discard(exact_number(answer.value))
        return decimal_question(dict.fromkeys(answers))

    def blanks(self) -> FillInBlanks:
        shares = [
            (self._weight(index) / self.total).limit_denominator(400) for index in range(len(self._best))
        ]
        scale = math.lcm(*(share.denominator for share in shares))
        blanks = []
        for index, share in enumerate(shares):
            if isinstance(body := self.body(index), MultipleChoice):
                raise unsupported(f"{_(FillInBlanks.LABEL)} + {_(body.LABEL)}")
            blanks.append(Blank(body, int(share * scale)))
        return FillInBlanks(tuple(blanks), len(shares) > 1 and min(shares) == 1)

    def verify(self, body: AnyBody, texts: TextImporter) -> None:
        for case in self._cases:
            values = tuple(map(Interaction.value, self._interactions, case))
            ours = body.evaluate(Response(0, values)).fraction or 0
            theirs = self._run(case)[0] / self.total
            if theirs < -_EPSILON and ours == 0:
                texts.notes.append(_("Wrong answers earn zero instead of negative points."))
            elif abs(ours - theirs) > _EPSILON:
                raise _different_scoring()


def _common(lists: list[list[str]]) -> list[str]:
    return (
        [text for text in dict.fromkeys(lists[0]) if text and all(text in other for other in lists)]
        if lists
        else []
    )


def _different_scoring() -> InvalidItemError:
    return InvalidItemError(
        _("Its scoring rules cannot be reproduced"), hint=_("Rewrite the question in the editor.")
    )


def _as_matching(body: FillInBlanks, interactions: list[Interaction], texts: TextImporter) -> Matching:
    pairs = []
    for blank, part in zip(body.blanks, interactions, strict=True):
        options = blank.body.options if isinstance(blank.body, SingleChoice) else ()
        scoring = {option.text for option in options if option.credit}
        if len(scoring) != 1 or blank.weight != body.blanks[0].weight:
            raise _different_scoring()
        if any(option.feedback for option in options):
            texts.notes.append(_("Some feedback or hints were left out."))
        pairs.append(MatchingPair(part.label, scoring.pop()))
    offered = {text for part in interactions for text in part.options.values() if text}
    return Matching(
        tuple(pairs), tuple(sorted(offered - {pair.answer for pair in pairs})), body.all_or_nothing
    )


def _as_true_false(body: AnyBody) -> AnyBody:
    if isinstance(body, SingleChoice) and sorted(option.credit for option in body.options) == [
        0,
        FULL_CREDIT,
    ]:
        false, true = sorted(body.options, key=lambda option: option.text.lower())
        if (false.text.lower(), true.text.lower()) == ("false", "true"):
            return TrueFalse(true.credit > 0, true.feedback, false.feedback)
    return body


def without_marking(body: Essay | FileUpload | TextOnly, keys: Iterable[str], texts: TextImporter) -> AnyBody:
    """Note that an item loses its automatic marking, and return its body with `keys` in the grading notes.

    Raises:
        InvalidItemError: Students would have nowhere to answer.
    """
    if isinstance(body, TextOnly):
        raise InvalidItemError(
            _("It has an answer key but no answer field"), hint=_("Rewrite the question in the editor.")
        )
    texts.notes.append(
        _("It became an essay, which is graded by hand.")
        if isinstance(body, Essay)
        else _("Uploaded files are graded by hand.")
    )
    paragraphs = dict.fromkeys([body.grading_notes, *map(literal_text, keys)])
    return replace(body, grading_notes="\n\n".join(filter(None, paragraphs)))


def note_lost_feedback(item: QuizItem, feedback: Iterable[str], texts: TextImporter) -> None:
    stored = encode(item)
    if any(text.encode() not in stored for text in feedback):
        texts.notes.append(_("Some feedback or hints were left out."))
