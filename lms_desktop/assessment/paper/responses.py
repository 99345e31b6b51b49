"""Converts a script, one student's scanned pages of a paper test, to ordinary quiz `Response`s.

Nothing is guessed. A field has a value only if its bubbles were read clearly or a person decided them. Any
other field is empty in the `Response`, and its `AnswerState` says why, so that it is never scored as blank.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import IntEnum
from itertools import accumulate, chain
from typing import Annotated, NamedTuple, Protocol

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.paper.layout import Box, BubbleGroup, PrintedPage, WrittenArea
from lms_desktop.assessment.paper.readings import BubbleReading, PageReading
from lms_desktop.assessment.prompts import PARTS, ItemPrompt, Response
from lms_desktop.wire import Count, Number, Record

PageIds = Annotated[tuple[Number, ...], Meta(max_length=1_000)]
"""Values of `AnswerPage.id`, ascending."""


class OtherQuestionsError(Exception):
    """A scanned page was printed from different questions than the ones supplied for reading it."""


class AnswerPage(Protocol):
    """One scanned page of a student's paper test. Scanning the same sheet again gives a new `id`."""

    @property
    def id(self) -> int: ...

    @property
    def reading(self) -> PageReading: ...

    @property
    def printed(self) -> PrintedPage | None: ...


class AnswerState(IntEnum):
    """What is known about one field of a question."""

    READ = 0
    """The field's bubbles were read clearly."""
    DECIDED = 1
    """A person said which bubbles are marked."""
    UNCLEAR = 2
    """A person has yet to say which bubbles are marked."""
    HANDWRITTEN = 3
    MISSING = 4
    """The page with this field is not among the student's scanned pages."""

    @property
    def is_known(self) -> bool:
        """Whether the field's value in the `Response` is the student's answer."""
        return self in (AnswerState.READ, AnswerState.DECIDED)


class AnswerOrigin(Record):
    """Where a response on paper came from.

    Attributes:
        states: One for each of `ItemPrompt.fields`.
        pages: The pages that the answer is on.
    """

    states: Annotated[tuple[AnswerState, ...], PARTS]
    pages: PageIds

    @property
    def is_known(self) -> bool:
        """Whether the response holds the whole answer. Otherwise only a grader can give it points."""
        return all(state.is_known for state in self.states)


class BubbleDecision(Record):
    """A person's decision on which bubbles of a field the student marked.

    The decision applies only while the field has the same options and is on the same scans (`pages`).

    Attributes:
        options: `BubbleGroup.options`.
        chosen: Option IDs, ascending.
    """

    item: Count
    field: Count
    pages: PageIds
    options: Annotated[tuple[Count, ...], PARTS]
    chosen: Annotated[tuple[Count, ...], PARTS]


class PageRegion(NamedTuple):
    """A rectangle in printed coordinates, on the scan whose ID is `page`.

    The position is only approximate if the scan could not be aligned with the printed layout.
    """

    page: int
    box: Box


@dataclass(frozen=True, slots=True)
class BubbleField:
    """A field that was answered with bubbles.

    Attributes:
        regions: More than one if the script has the page twice.
        marked: 0-based positions in printed order. None while the marks are unclear.
        looks_blank: The scan shows no trace of a mark, and nobody has said that there is one. Staff can
            confirm all such fields of a script at once.
    """

    group: BubbleGroup
    regions: tuple[PageRegion, ...]
    state: AnswerState
    marked: tuple[int, ...] | None
    looks_blank: bool = False

    def decide(self, marked: Iterable[int]) -> BubbleDecision:
        """Return the decision that the bubbles at these positions, and no others, are marked."""
        group = self.group
        return BubbleDecision(
            group.item, group.field, _page_ids(self.regions), group.options, _option_ids(group, marked)
        )


@dataclass(frozen=True, slots=True)
class PaperAnswer:
    """A student's answer to one question of a paper test, and where it is on the scans.

    Attributes:
        number: As printed. Text-only items are not counted.
        prompt: Its options are in printed order.
        written: Where its handwritten parts are.
    """

    number: int
    prompt: ItemPrompt
    response: Response
    origin: AnswerOrigin
    bubbles: tuple[BubbleField, ...]
    written: tuple[PageRegion, ...]

    @property
    def regions(self) -> tuple[PageRegion, ...]:
        """The parts of the scanned pages that show this answer, without duplicates."""
        marked = (region for field in self.bubbles for region in field.regions)
        return tuple(dict.fromkeys((*marked, *self.written)))


class _ScannedGroup(NamedTuple):
    group: BubbleGroup
    region: PageRegion
    reading: BubbleReading | None


def read_answers(
    prompts: Sequence[ItemPrompt], pages: Sequence[AnswerPage], decisions: Iterable[BubbleDecision] = ()
) -> tuple[PaperAnswer, ...]:
    """Return one answer for each prompt, in printed order.

    Args:
        prompts: The questions that were printed for this student, as drawn by `QuizContent.draw`.
        decisions: People's decisions about bubbles, at most one per field. A decision about an earlier scan
            is not applied. If the new scan disagrees with it, the field becomes unclear, so that a person
            decides again.

    Raises:
        OtherQuestionsError: A page has a question, a field or options that `prompts` lack.
    """
    _check_questions(prompts, pages)
    scanned: dict[tuple[int, int], list[_ScannedGroup]] = defaultdict(list)
    written: dict[int, list[PageRegion]] = defaultdict(list)
    for page in pages:
        for entry in _scanned_groups(page):
            scanned[entry.group.item, entry.group.field].append(entry)
        for area in page.printed.written if page.printed else ():
            written[area.item].append(PageRegion(page.id, area.crop))
    decided = {(decision.item, decision.field): decision for decision in decisions}
    answers = []
    for number, prompt in _printed_order(prompts, pages):
        keys = [(prompt.item, index) for index in range(len(prompt.fields))]
        bubbles = tuple(_read_field(scanned[key], decided.get(key)) for key in keys if key in scanned)
        answers.append(_answer(number, prompt, bubbles, tuple(written[prompt.item])))
    return tuple(answers)


def _printed_order(
    prompts: Sequence[ItemPrompt], pages: Sequence[AnswerPage]
) -> list[tuple[int, ItemPrompt]]:
    """Return (printed number, prompt) pairs in printed order.

    The numbers in the pages' layouts override the order of `prompts`, because shuffling can be switched on or
    off after printing.
    """
    printed = {
        part.item: part.question
        for page in pages
        if page.printed
        for part in chain[BubbleGroup | WrittenArea](page.printed.bubbles, page.printed.written)
    }
    counts = accumulate(int(bool(prompt.fields)) for prompt in prompts)
    numbered = [
        (printed.get(prompt.item, count), prompt) for count, prompt in zip(counts, prompts, strict=True)
    ]
    return sorted(numbered, key=lambda entry: (entry[0], not entry[1].fields))


def _check_questions(prompts: Sequence[ItemPrompt], pages: Sequence[AnswerPage]) -> None:
    items = {prompt.item for prompt in prompts}
    options = {
        (prompt.item, index): list(range(len(field.options)))
        for prompt in prompts
        for index, field in enumerate(prompt.fields)
    }
    for printed in filter(None, (page.printed for page in pages)):
        if any(sorted(group.options) != options.get((group.item, group.field)) for group in printed.bubbles):
            raise OtherQuestionsError
        if any(area.item not in items for area in printed.written):
            raise OtherQuestionsError


def _scanned_groups(page: AnswerPage) -> list[_ScannedGroup]:
    """Pair each bubble group of a page with its reading.

    The readings are None for a page that was identified by hand: it has a layout, but its bubbles were never
    read.
    """
    groups = page.printed.bubbles if page.printed else ()
    readings = page.reading.bubbles
    is_read = page.reading.code is not None and len(readings) == len(groups)
    return [
        _ScannedGroup(group, PageRegion(page.id, group.crop), readings[index] if is_read else None)
        for index, group in enumerate(groups)
    ]


def _page_ids(regions: Iterable[PageRegion]) -> tuple[int, ...]:
    return tuple(sorted({region.page for region in regions}))


def _option_ids(group: BubbleGroup, marked: Iterable[int]) -> tuple[int, ...]:
    return tuple(sorted(group.options[position] for position in marked))


def _read_field(scans: Sequence[_ScannedGroup], decision: BubbleDecision | None) -> BubbleField:
    group, _first_region, reading = scans[0]
    regions = tuple(scan.region for scan in scans)
    is_empty = all(scan.reading is not None and scan.reading.is_blank for scan in scans)
    looks_blank = is_empty and not (decision and decision.chosen)
    if decision and decision.pages == _page_ids(regions) and decision.options == group.options:
        marked = tuple(position for position, option in enumerate(group.options) if option in decision.chosen)
        return BubbleField(group, regions, AnswerState.DECIDED, marked, looks_blank)
    unclear = BubbleField(group, regions, AnswerState.UNCLEAR, None, looks_blank)
    if reading is None or reading.needs_review or len(scans) > 1:
        return unclear
    if group.is_single and len(reading.marked) > 1:
        return unclear
    if decision and decision.chosen != _option_ids(group, reading.marked):
        return unclear
    return BubbleField(group, regions, AnswerState.READ, reading.marked)


def _answer(
    number: int, prompt: ItemPrompt, bubbles: tuple[BubbleField, ...], written: tuple[PageRegion, ...]
) -> PaperAnswer:
    fields = list(prompt.fields)
    values = [""] * len(fields)
    states = [AnswerState.HANDWRITTEN if written else AnswerState.MISSING] * len(fields)
    for bubble in bubbles:
        index = bubble.group.field
        fields[index] = replace(fields[index], order=bubble.group.options)
        values[index] = ",".join(map(str, _option_ids(bubble.group, bubble.marked or ())))
        states[index] = bubble.state
    regions = (*written, *(region for bubble in bubbles for region in bubble.regions))
    return PaperAnswer(
        number,
        replace(prompt, fields=tuple(fields)),
        Response(prompt.item, tuple(values)),
        AnswerOrigin(tuple(states), _page_ids(regions)),
        bubbles,
        written,
    )
