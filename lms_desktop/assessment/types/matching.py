"""The matching question type: the student pairs prompts with answers. Each pair earns an equal share."""

from fractions import Fraction
from typing import Annotated, Self

from msgspec.structs import replace

from lms_desktop.assessment.prompts import (
    MAX_PARTS,
    PARTS,
    AnswerField,
    Markdown,
    Response,
)
from lms_desktop.assessment.shuffling import shuffled
from lms_desktop.assessment.types.base import (
    Evaluation,
    InvalidItemError,
    ItemBody,
)
from lms_desktop.i18n import N_, _
from lms_desktop.wire import Record


class MatchingPair(Record):
    prompt: Markdown
    answer: Markdown


class Matching(ItemBody, tag="matching"):
    """A matching question. Every prompt offers the same list of answers and distractors.

    The list is sorted and has no duplicates, so its order reveals nothing about the correct pairs.
    """

    LABEL = N_("Matching")

    pairs: Annotated[tuple[MatchingPair, ...], PARTS] = ()
    distractors: Annotated[tuple[Markdown, ...], PARTS] = ()
    all_or_nothing: bool = False

    def fields(self) -> tuple[AnswerField, ...]:
        options = self._options()
        return tuple(AnswerField(self.kind(), pair.prompt, options, shuffle=True) for pair in self.pairs)

    def validate(self, text: str) -> None:
        is_complete = self.pairs and all(pair.prompt.strip() and pair.answer.strip() for pair in self.pairs)
        if not is_complete or not 2 <= len(self._options()) <= MAX_PARTS:
            raise InvalidItemError(
                _("The pairs are incomplete"),
                hint=_("Give every prompt an answer, and use 2 to {limit} different answers.").format(
                    limit=MAX_PARTS
                ),
            )

    def scrambled(self, seed: bytes) -> Self:
        return replace(self, pairs=shuffled(self.pairs, seed))

    def ordered_like(self, original: ItemBody) -> Self:
        if not isinstance(original, Matching):
            return self
        ranks = {pair.prompt: rank for rank, pair in enumerate(original.pairs)}
        pairs = sorted(self.pairs, key=lambda pair: ranks.get(pair.prompt, len(ranks)))
        return replace(self, pairs=tuple(pairs))

    def evaluate(self, response: Response) -> Evaluation:
        parts = tuple(Fraction(response.value(index) == value) for index, value in enumerate(self.solution()))
        fraction = min(parts) if self.all_or_nothing else Fraction(sum(parts), len(parts))
        return Evaluation(fraction, parts=parts)

    def solution(self) -> tuple[str, ...]:
        options = self._options()
        return tuple(str(options.index(pair.answer)) for pair in self.pairs)

    def _options(self) -> tuple[str, ...]:
        return tuple(sorted({*(pair.answer for pair in self.pairs), *self.distractors}))
