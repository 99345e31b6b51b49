"""Marks on a straightened page are read or flagged, and never guessed."""

import random
from collections.abc import Sequence

import pytest
from PIL import Image, ImageDraw

from lms_desktop.assessment.paper.layout import BubbleGroup
from lms_desktop.assessment.paper.readings import BubbleReading
from lms_desktop.documents.paper.bubble_reader import read_bubbles
from lms_desktop.documents.paper.printing import PrintedTest
from tests.support.paper.paper import (
    Mark,
    Pen,
    add_fold,
    add_noise,
    add_specks,
    bend,
    render_pages,
    shade,
    show_through,
)

SEVERAL = 4
"""The index of a question that allows several options."""
SPARE = 7
"""The index of a question that `Sheet` leaves empty."""


class Sheet:
    """A page on which option A of the first seven questions is marked."""

    def __init__(self, test: PrintedTest, habit: Mark = Mark.FILLED, answered: int = SPARE) -> None:
        self.page = test.layout.copies[0].pages[0]
        self.image = next(render_pages(test.copies))
        self.scale = self.image.width / self.page.width
        self.pen = Pen(random.Random(1), habit)
        for question in range(answered):
            self.mark(question, 0)

    def mark(self, question: int, position: int, mark: Mark | None = None) -> None:
        self.pen.mark(self.image, self.page, self.page.bubbles[question], position, mark)

    def cover(self, question: int, position: int, level: int, radii: float) -> None:
        group = self.page.bubbles[question]
        centre = [value * self.scale for value in group.centres[position]]
        ImageDraw.Draw(self.image).circle(centre, radii * group.radius * self.scale, level)

    def read(self, groups: Sequence[BubbleGroup] = (), *, is_bilevel: bool = False) -> list[object]:
        """Return the marked positions of each question, () for a blank to confirm, or "?" if unclear."""
        image = add_noise(self.image.point(lambda level: 20 + 0.88 * level), random.Random(1), 3)
        readings = read_bubbles(image, groups or self.page.bubbles, self.scale, is_bilevel=is_bilevel)
        return [summary(reading) for reading in readings]


def summary(reading: BubbleReading) -> object:
    assert reading.marked or reading.needs_review, "a blank must be confirmed"
    return "?" if reading.needs_review and not reading.is_blank else reading.marked


@pytest.mark.parametrize("habit", [Mark.FILLED, Mark.CROSS, Mark.TICK])
def test_each_habit_is_read_in_a_shadow(question_paper: PrintedTest, habit: Mark) -> None:
    sheet = Sheet(question_paper, habit)
    sheet.mark(SEVERAL, 2)
    sheet.image = shade(sheet.image, random.Random(2))
    assert sheet.read() == [(0,), (0,), (0,), (0,), (0, 2), (0,), (0,), ()]


@pytest.mark.parametrize(
    "mark", [Mark.LIGHT, Mark.PARTIAL, Mark.CIRCLED, Mark.CROSSED_OUT, Mark.CROSSED_INSIDE]
)
def test_an_unclear_mark_flags_only_its_question(question_paper: PrintedTest, mark: Mark) -> None:
    sheet = Sheet(question_paper)
    sheet.mark(SPARE, 1, mark)
    assert sheet.read() == [(0,)] * SPARE + ["?"]


@pytest.mark.parametrize("mark", [Mark.LIGHT, Mark.CIRCLED, Mark.CROSSED_OUT])
def test_an_unclear_mark_is_flagged_beside_a_clear_one(question_paper: PrintedTest, mark: Mark) -> None:
    sheet = Sheet(question_paper)
    sheet.mark(0, 2, mark)
    sheet.mark(SEVERAL, 2, mark)
    readings = sheet.read()
    assert readings[0] == readings[SEVERAL] == "?"


def test_a_faint_erasure_is_ignored_only_beside_a_clear_mark(question_paper: PrintedTest) -> None:
    sheet = Sheet(question_paper)
    sheet.cover(0, 2, level=222, radii=0.85)
    sheet.cover(SPARE, 2, level=222, radii=0.85)
    assert sheet.read() == [(0,)] * SPARE + ["?"]


def test_a_cross_that_was_filled_in_to_cancel_it_is_flagged(question_paper: PrintedTest) -> None:
    sheet = Sheet(question_paper, Mark.CROSS)
    sheet.mark(SEVERAL, 2, Mark.FILLED)
    assert sheet.read()[SEVERAL] == "?"


def test_a_page_without_marks_is_empty_even_if_the_back_shows_through(question_paper: PrintedTest) -> None:
    sheet = Sheet(question_paper, answered=0)
    assert sheet.read() == [()] * 8
    back = Sheet(question_paper).image.transpose(Image.Transpose.FLIP_LEFT_RIGHT)
    sheet.image = show_through(sheet.image, back, strength=0.2)
    assert set(sheet.read()) <= {(), "?"}


def test_a_page_with_every_bubble_filled_is_not_read_as_empty(question_paper: PrintedTest) -> None:
    sheet = Sheet(question_paper, answered=0)
    for question in range(8):
        for position in range(4):
            sheet.mark(question, position)
    assert sheet.read() == ["?"] * 4 + [(0, 1, 2, 3)] + ["?"] * 3


@pytest.mark.parametrize(
    ("mark", "expected"),
    [(Mark.FILLED, (1,)), (Mark.CROSS, (1,)), (Mark.ERASED, "?"), (Mark.CROSSED_OUT, "?")],
)
def test_a_single_question_has_no_other_marks_to_compare_with(
    question_paper: PrintedTest, mark: Mark, expected: object
) -> None:
    sheet = Sheet(question_paper, answered=0)
    sheet.mark(0, 1, mark)
    assert sheet.read(sheet.page.bubbles[:1]) == [expected]


@pytest.mark.parametrize(
    ("level", "radii"), [(255, 1.5), (30, 1.7), (30, 3.5)], ids=["label", "blot", "hole"]
)
def test_a_hidden_bubble_is_flagged(question_paper: PrintedTest, level: int, radii: float) -> None:
    sheet = Sheet(question_paper)
    sheet.cover(SPARE, 1, level, radii)
    readings = sheet.read()
    assert readings[SPARE] == "?"
    assert set(readings[:SPARE]) <= {(0,), "?"}


def test_a_line_through_a_column_of_bubbles_is_not_a_habit(answer_sheet: PrintedTest) -> None:
    sheet = Sheet(answer_sheet, answered=0)
    x = sheet.page.bubbles[0].centres[1][0] * sheet.scale
    ImageDraw.Draw(sheet.image).line((x, 0, x, sheet.image.height), 0, 3)
    assert set(sheet.read()) == {"?", ()}


def test_a_fold_through_a_column_of_bubbles_is_not_a_mark(answer_sheet: PrintedTest) -> None:
    sheet = Sheet(answer_sheet, Mark.CROSS)
    sheet.mark(SPARE, 1, Mark.LIGHT)
    sheet.image = add_fold(sheet.image, round(sheet.page.bubbles[0].centres[1][0] * sheet.scale))
    assert sheet.read() == [(0,)] * SPARE + ["?"] + [()] * 32


def test_specks_are_not_strokes(question_paper: PrintedTest) -> None:
    sheet = Sheet(question_paper)
    sheet.image = add_specks(sheet.image, random.Random(1), share=0.002)
    assert sheet.read() == [(0,)] * SPARE + [()]


def test_empty_bubbles_are_not_trusted_in_black_and_white(question_paper: PrintedTest) -> None:
    assert Sheet(question_paper).read(is_bilevel=True) == [(0,), (0,), (0,), (0,), "?", (0,), (0,), ()]


def test_rings_are_followed_across_paper_that_is_bent_by_most_of_a_row(answer_sheet: PrintedTest) -> None:
    sheet = Sheet(answer_sheet, answered=0)
    for question in range(40):
        sheet.mark(question, question % 4)
    sheet.image = bend(sheet.image, random.Random(4), millimetres=6)
    assert sheet.read() == [(question % 4,) for question in range(40)]


@pytest.mark.parametrize("direction", ["row", "column"])
def test_a_grid_that_is_one_bubble_out_is_not_read(answer_sheet: PrintedTest, direction: str) -> None:
    sheet = Sheet(answer_sheet, answered=0)
    for question in range(40):
        sheet.mark(question, question % 4)
    groups = sheet.page.bubbles[:4]
    x, y = groups[0].centres[0]
    next_x, next_y = groups[1].centres[0] if direction == "row" else groups[0].centres[1]
    shift = (round((next_x - x) * sheet.scale), round((next_y - y) * sheet.scale))
    sheet.image = sheet.image.rotate(0, translate=shift, fillcolor=255)
    assert sheet.read(groups) == ["?"] * 4
