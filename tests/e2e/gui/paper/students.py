"""The class, and how it writes the test.

Students know only what is on their paper: they find their copy by its printed name, and an option by the word
beside its bubble. The stored layout tells them only where the bubbles and the ruled lines are.
"""

import random
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass, field

import pypdfium2
from PIL import Image, ImageDraw, ImageFont

from lms_desktop.assessment.paper.layout import BubbleGroup, PrintedPage, PrintLayout
from lms_desktop.client.people.people import NewPerson
from lms_desktop.demo.content import people
from tests.e2e.gui.paper.questions import ESSAY_POINTS, QUESTIONS, Question
from tests.support.paper.paper import HABITS, Mark, Pen, render_pages

CLASS = (
    *people.CLASS,
    people.NEWCOMER,
    NewPerson("priya", "Priya Shah"),
    NewPerson("ravi", "Ravi Menon"),
    NewPerson("tomas", "Tomas Novak"),
    NewPerson("zara", "Zara Ahmed"),
)
NEVER_SIGNED_IN = people.NEWCOMER.name
ABSENT = "Daniel Tesfaye"
ON_A_SPARE = "Emil Johansen"
UNCLEAR_MARKS = {"Mia Larsen": Mark.CROSSED_OUT, "Yusuf Demir": Mark.CIRCLED, "Kofi Mensah": Mark.LIGHT}
"""How these students mark `UNCLEAR_QUESTION`."""
UNCLEAR_QUESTION = QUESTIONS[0]

_UNITS_PER_POINT = 10
_OPTION_WIDTH = 700  # in the layout's units


@dataclass(frozen=True)
class Answer:
    """What a student meant. `letters` are those of the `chosen` options on their copy."""

    question: Question
    chosen: set[str]
    letters: tuple[str, ...]


@dataclass(eq=False)
class Sheet:
    """A page that a student wrote on. `answers` and `essays` are by printed question number."""

    name: str
    number: int
    image: Image.Image
    answers: dict[int, Answer] = field(default_factory=dict)
    essays: dict[int, str] = field(default_factory=dict)

    @property
    def points(self) -> int:
        """What it deserves, in hundredths."""
        bubbles = sum(answer.question.score(answer.chosen) for answer in self.answers.values())
        return bubbles + sum(ESSAY_POINTS[essay] for essay in self.essays.values())


def find_sheet(sheets: Iterable[Sheet], name: str, number: int) -> Sheet:
    return next(sheet for sheet in sheets if (sheet.name, sheet.number) == (name, number))


def answers_of(sheets: Iterable[Sheet], name: str) -> dict[int, Answer]:
    return {
        number: answer for sheet in sheets if sheet.name == name for number, answer in sheet.answers.items()
    }


def essay_of(sheets: Iterable[Sheet], name: str) -> tuple[int, str]:
    """Return the printed number of a student's written question, and their answer."""
    (essay,) = (essay for sheet in sheets if sheet.name == name for essay in sheet.essays.items())
    return essay


def total_of(sheets: Iterable[Sheet], name: str) -> int:
    return sum(sheet.points for sheet in sheets if sheet.name == name)


def write_test(pdf: bytes, layout: PrintLayout) -> list[Sheet]:
    """Hand out a run of two-page copies with one spare, and return the pages that are collected."""
    printed_pages = [page for copy in layout.copies for page in copy.pages]
    sheets = []
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        for index, (printed, image) in enumerate(zip(printed_pages, render_pages(pdf), strict=True)):
            text = document[index].get_textpage()
            content = " ".join(text.get_text_bounded().split())
            printed_name = next((person.name for person in CLASS if person.name in content), "")
            if printed_name in (ABSENT, ON_A_SPARE):
                continue
            sheet = Sheet(printed_name or ON_A_SPARE, index % 2 + 1, image)
            if not printed_name:
                header = printed.corners[0]
                _write(sheet, printed, (header.left + 1200, header.top + 220), sheet.name)
            _fill_in(sheet, printed, text)
            sheets.append(sheet)
    return sheets


def _fill_in(sheet: Sheet, printed: PrintedPage, text: pypdfium2.PdfTextPage) -> None:
    habit = Mark.FILLED if sheet.name in UNCLEAR_MARKS else random.Random(sheet.name).choice(HABITS)
    rng = random.Random(sheet.name)
    pen = Pen(rng, habit)
    for group in printed.bubbles:
        options = _read_options(text, printed, group)
        (question,) = (each for each in QUESTIONS if set(each.options) == set(options))
        rng.seed(f"{sheet.name} {question.text}")  # The order of the questions differs from run to run.
        unclear = UNCLEAR_MARKS.get(sheet.name) if question is UNCLEAR_QUESTION else None
        chosen = question.correct if unclear else _choose(sheet.name, question)
        positions = sorted(map(options.index, chosen))
        if unclear is Mark.CROSSED_OUT:
            pen.mark(sheet.image, printed, group, (positions[0] + 1) % len(options), unclear)
            unclear = None
        for position in positions:
            pen.mark(sheet.image, printed, group, position, unclear)
        letters = tuple("ABCD"[position] for position in positions)
        sheet.answers[group.question] = Answer(question, chosen, letters)
    for area in printed.written:
        essay = random.Random(sheet.name).choice(list(ESSAY_POINTS))
        _write(sheet, printed, (area.crop.left + 200, area.crop.top + 330), essay)
        sheet.essays[area.question] = essay


def _choose(name: str, question: Question) -> set[str]:
    rng = random.Random(f"{name} {question.text}")
    guess = set(rng.sample(list(question.options), len(question.correct)))
    return rng.choices([question.correct, guess, set()], weights=[10, 9, 1])[0]


def _read_options(text: pypdfium2.PdfTextPage, printed: PrintedPage, group: BubbleGroup) -> list[str]:
    """Return the word to the right of each bubble. PDFium counts points from the bottom left."""
    words = []
    for x, y in group.centres:
        height = printed.height - y
        bounds = (x + group.radius, height - group.radius, x + _OPTION_WIDTH, height + group.radius)
        words.append(text.get_text_bounded(*(value / _UNITS_PER_POINT for value in bounds)).split()[0])
    return words


def _write(sheet: Sheet, printed: PrintedPage, position: tuple[int, int], text: str) -> None:
    scale = sheet.image.width / printed.width
    x, y = position
    ImageDraw.Draw(sheet.image).text((x * scale, y * scale), text, 60, ImageFont.load_default(30))
