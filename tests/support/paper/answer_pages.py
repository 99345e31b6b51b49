"""Pages of a quiz as if they had been printed, filled in and read, without the cost of doing so."""

from collections.abc import Collection, Mapping, Sequence

from lms_desktop.assessment.paper.layout import Box, BubbleGroup, PageCode, PrintedPage, WrittenArea
from lms_desktop.assessment.paper.readings import BubbleReading, PageReading
from lms_desktop.assessment.prompts import ItemPrompt
from lms_desktop.school.paper.scripts import ScriptPage
from lms_desktop.school.records import RecordBlob

WIDTH = 5_950
HEIGHT = 8_420
ROW_HEIGHT = 500
NO_IMAGE = RecordBlob(bytes(32), 1, bytes(32))
_CORNER = Box(0, 0, 425, 425)


def lay_out(prompts: Sequence[ItemPrompt], first: int = 1) -> PrintedPage:
    """Give each field with options a row of bubbles, and the other fields of a question one box."""
    groups: list[BubbleGroup] = []
    areas: list[WrittenArea] = []

    def next_row() -> Box:
        return Box(500, 600 + ROW_HEIGHT * (len(groups) + len(areas)), 3_000, ROW_HEIGHT)

    for number, prompt in enumerate((prompt for prompt in prompts if prompt.fields), first):
        for index, field in enumerate(prompt.fields):
            if options := tuple(option for option, _text in field.displayed_options):
                crop = next_row()
                centres = tuple((900 + 400 * column, crop.top + 250) for column in range(len(options)))
                is_single = field.kind != "multiple_choice"
                groups.append(BubbleGroup(number, prompt.item, index, is_single, options, centres, 60, crop))
        if not all(field.options for field in prompt.fields):
            areas.append(WrittenArea(number, prompt.item, next_row()))
    return PrintedPage(WIDTH, HEIGHT, (_CORNER,) * 4, tuple(groups), tuple(areas))


def scanned_page(
    page: int,
    prompts: Sequence[ItemPrompt],
    marked: Mapping[str, str],
    unclear: Collection[str] = (),
    *,
    first: int = 1,
) -> ScriptPage:
    """Return a page with these questions.

    Args:
        page: Its ID.
        marked: By kind of question, the texts of the marked options, separated by spaces.
        unclear: The kinds of question whose marks, or whose blanks, need review.
        first: The number of its first question.
    """
    printed = lay_out(prompts, first)
    by_item = {prompt.item: prompt for prompt in prompts}
    readings = []
    for group in printed.bubbles:
        prompt = by_item[group.item]
        texts = prompt.fields[group.field].options
        chosen = marked.get(prompt.kind, "").split()
        positions = tuple(
            position for position, option in enumerate(group.options) if texts[option] in chosen
        )
        needs_review = prompt.kind in unclear
        readings.append(BubbleReading(positions, needs_review, is_blank=needs_review and not positions))
    reading = PageReading(PageCode("0" * 10, 1, 1), is_straightened=True, bubbles=tuple(readings))
    return ScriptPage(page, NO_IMAGE, reading, printed=printed)
