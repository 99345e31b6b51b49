"""Count a poll's answers, and turn the counts into the bars of a chart."""

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.assessment.items import AnyBody, option_letter
from lms_desktop.assessment.numbers import parse_quantity
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import literal_text
from lms_desktop.assessment.types.numeric import accepted_quantity
from lms_desktop.client.lessons.questions import exact_number
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.lessons.verdicts import is_correct
from lms_desktop.i18n import _
from lms_desktop.school.lessons import PollTotals

MAX_BARS: Final = 6
"""How many different typed answers get a bar of their own."""
_ONLY_A_NUMBER: Final = re.compile(r"\A[-+\d .,/^*]+\Z")


@dataclass(frozen=True, slots=True)
class PollBar:
    """One bar of a poll's chart.

    Attributes:
        text: Markdown.
        before: The count when the question was asked the time before, or None.
        typed: The answer that it counts, if that is a student's own words. The teacher must pick it before it
            can be projected.
    """

    letter: str
    text: str
    count: int
    is_correct: bool = False
    before: int | None = None
    typed: str = ""


@dataclass(frozen=True, slots=True)
class PollResult:
    """A poll as its staff see it.

    Attributes:
        texts: The different answers to a poll that takes text, most common first, as (text, count). It is
            empty once the answers have expired.
        before: The result of the poll that this one repeats.
    """

    poll: Poll
    key: AnyBody | None
    totals: PollTotals
    texts: Sequence[tuple[str, int]] = ()
    before: PollResult | None = None

    def bars(self, picked: Collection[str] | None = None) -> list[PollBar]:
        """Return the chart. With `picked`, it is for the class, and has only those of the students' words."""
        labels = self._labels(picked)
        bars = self._count(labels)
        if self.before is not None:
            earlier = replace(self.before, key=self.key)._count(labels)
            bars = [replace(bar, before=old.count) for bar, old in zip(bars, earlier, strict=True)]
        if self.poll.options:
            return bars
        return [bar for bar in bars if bar.count or bar.before]

    @property
    def _typed(self) -> Sequence[tuple[str, int]]:
        return self.totals.numbers if self.poll.takes_number else self.texts

    def _labels(self, picked: Collection[str] | None) -> list[str]:
        labels = [text for text, _count in self._typed]
        if self.before is not None:
            known = {_group_of(self.key, text) for text in labels}
            labels += [text for text, _count in self.before._typed if _group_of(self.key, text) not in known]
        if picked is not None and not self.poll.takes_number:
            labels = [text for text in labels if text.casefold() in picked]
        return labels[:MAX_BARS]

    def _count(self, labels: Sequence[str]) -> list[PollBar]:
        if self.poll.options:
            correct = self.key.correct_options(0) if self.key else ()
            counts = self.totals.options or (0,) * len(self.poll.options)
            return [
                PollBar(option_letter(index), text, count, index in correct)
                for index, (text, count) in enumerate(zip(self.poll.options, counts, strict=True))
            ]
        typed = {_group_of(self.key, text): count for text, count in self._typed}
        bars = [
            PollBar(
                "",
                literal_text(text),
                typed.get(_group_of(self.key, text), 0),
                bool(is_correct(self.key, Response(0, (text,)))),
                typed="" if self.poll.takes_number else text.casefold(),
            )
            for text in labels
        ]
        rest = self.totals.answered - sum(bar.count for bar in bars)
        right = (self.totals.correct or 0) - sum(bar.count for bar in bars if bar.is_correct)
        right = max(0, min(right, rest))
        right_text = _("Other correct answers") if any(bar.is_correct for bar in bars) else _("Correct")
        rest_text = _("Other answers") if bars or self.key else _("Answered")
        return [*bars, PollBar("", right_text, right, is_correct=True), PollBar("", rest_text, rest - right)]


def count_answers(poll: Poll, key: AnyBody | None, responses: Collection[Response]) -> PollResult:
    """Count the responses, one for each student. Equal answers share a bar only if they share a verdict."""
    correct = None if key is None else sum(bool(is_correct(key, response)) for response in responses)
    if option_count := len(poll.options):
        chosen = Counter(option for response in responses for option in response.chosen(option_count))
        options = tuple(chosen[option] for option in range(option_count))
        return PollResult(poll, key, PollTotals(len(responses), correct, options))
    if poll.takes_number:
        numbers = _most_common(
            key, [text for response in responses if (text := _number_text(poll, key, response))]
        )
        return PollResult(poll, key, PollTotals(len(responses), correct, numbers=tuple(numbers[:MAX_BARS])))
    texts = _most_common(key, [poll.describe(response) for response in responses])
    return PollResult(poll, key, PollTotals(len(responses), correct), texts)


def _number_text(poll: Poll, key: AnyBody | None, response: Response) -> str:
    """Return the label of a number's bar, or "" if it has none. It is projected, so it has no words.

    Only the label is stored, so it must earn the same verdict as the answer. That is why "56/7" keeps its
    spelling if the question wants 8, and why "12 million" becomes "12 …" instead of joining "12".
    """
    units = poll.field.units
    quantity = parse_quantity(response.value(), response.number_locale, units)
    if quantity is None:
        return ""
    if quantity.unit in (*units, "%"):
        unit = quantity.unit
    else:
        unit = "…" if accepted_quantity(quantity, poll.field) is None else ""
    labels = [f"{exact_number(quantity.value)} {unit}".strip()]
    if quantity.unit == unit:
        labels += _ONLY_A_NUMBER.findall(poll.describe(response))
    verdict = is_correct(key, response)
    return next((text for text in labels if is_correct(key, Response(0, (text,))) == verdict), "")


def _group_of(key: AnyBody | None, text: str) -> tuple[bool | None, str]:
    return is_correct(key, Response(0, (text,))), text.casefold()


def _most_common(key: AnyBody | None, texts: Sequence[str]) -> list[tuple[str, int]]:
    spellings: dict[tuple[bool | None, str], str] = {}
    counts: Counter[str] = Counter()
    for text, count in sorted(Counter(texts).items(), reverse=True):
        counts[spellings.setdefault(_group_of(key, text), text)] += count
    return sorted(counts.items(), key=lambda entry: (-entry[1], entry[0]))
