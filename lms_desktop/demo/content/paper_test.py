"""A short quiz on paper, which goes through the real printing and reading code."""

import asyncio
import io
import math
import random
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from pypdf import PdfReader, PdfWriter
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.assessment.annotations import UNITS_PER_POINT
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.paper.layout import BubbleGroup, PrintedPage
from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.coursework.printing import (
    PreparedRun,
    PrintChoices,
    load_print_source,
    prepare_run,
    store_run,
)
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.paper.arranging import confirm_scripts
from lms_desktop.client.paper.importing import import_scans
from lms_desktop.client.paper.pile import load_pile
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.demo.content.homework import release
from lms_desktop.demo.content.people import performance
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time, week_start
from lms_desktop.documents.paper.printing import PrintOptions
from lms_desktop.school.quizzes.bank import QuizDraft

TITLE: Final = "Ocean zones test"
UNDECIDED: Final = "kofi"
"""The student who changed his first answer, so that the teacher must check that bubble before grading."""
_DAY: Final = week_start(5) + 4
# (text, options, the `performance` needed to answer correctly). The first option is the correct one.
_QUESTIONS: Final = (
    ("In which zone can algae grow?", ("Sunlight", "Twilight", "Midnight"), 0.3),
    ("What increases steadily with depth?", ("Pressure", "Light", "Temperature"), 0.5),
    ("Where does the temperature fall most steeply?", ("Thermocline", "Surface", "Sea floor"), 0.7),
    ("What feeds most animals on the deep sea floor?", ("Marine snow", "Seaweed", "Coral"), 0.6),
)
_DIFFICULTIES: Final = {text: difficulty for text, _options, difficulty in _QUESTIONS}
_PEN_GREY: Final = 0.2
_PEN_WIDTH: Final = 14  # in the layout's units
_SHAKE: Final = 0.06  # of a bubble's radius
_FILL: Final = tuple(((-1) ** row * math.sqrt(0.8 - (row / 9) ** 2), row / 9) for row in range(-8, 9))
"""The points of the zigzag pen stroke that fills a bubble, in bubble radii from its centre."""
_CROSS: Final = (((-1.5, -1.5), (1.5, 1.5)), ((-1.5, 1.5), (1.5, -1.5)))


def schedule(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule the printing of the test, and its return on the same day."""
    timeline.at(school_time(_DAY, "08:05"), _publish, classroom)
    timeline.at(school_time(_DAY, "12:20"), _print_and_scan, classroom)
    timeline.at(school_time(_DAY, "15:30"), _score, classroom)


async def _publish(classroom: Classroom) -> None:
    items = []
    for text, (right, *wrong), _difficulty in _QUESTIONS:
        answers = (WeightedAnswer(right, FULL_CREDIT), *(WeightedAnswer(option, 0) for option in wrong))
        items.append(QuizItem(text, SingleChoice(answers), category="Zones"))
    bank = ItemBank(classroom.instructor, classroom.course)
    numbers, _sent = await bank.add(items)
    plan = QuizPlan(tuple(map(FixedQuestion, numbers)))
    draft = QuizDraft(TITLE, "Bring a pen.", school_time(_DAY, "12:20"), plan, is_on_paper=True)
    classroom.assignments[TITLE] = await publish_quiz_draft(bank, random_id(), draft)


async def _print_and_scan(classroom: Classroom) -> None:
    instructor = classroom.instructor
    assignment = classroom.assignments[TITLE]
    source = await load_print_source(instructor, assignment)
    run = await prepare_run(source, PrintChoices(source.expected, 0, PrintOptions()))
    await store_run(instructor, run)
    with TemporaryDirectory() as folder:
        scan = Path(folder, "scan.pdf")
        await asyncio.to_thread(_write_copies, run, scan)
        await import_scans(instructor, [scan], course=classroom.course, assignment=assignment)
    pile = await load_pile(instructor, course=classroom.course, assignment=assignment)
    await confirm_scripts(instructor, pile)


async def _score(classroom: Classroom) -> None:
    await QuizScorer(classroom.instructor, classroom.assignments[TITLE]).score()
    await release(classroom, TITLE)


def _write_copies(run: PreparedRun, path: Path) -> None:
    """Save the one-page copies with each student's marks on them."""
    assert run.source.questions is not None
    key = run.source.questions.answer_key
    assert key is not None
    usernames = {status.student: status.username for status in run.source.students}
    pdf = PdfWriter(clone_from=io.BytesIO(run.printed.copies))
    for page, copy, student in zip(pdf.pages, run.printed.layout.copies, run.students, strict=True):
        page.merge_page(PdfReader(_draw_marks(usernames[student], copy.pages[0], key)).pages[0])
    pdf.write(path)


def _draw_marks(username: str, page: PrintedPage, key: QuizKey) -> io.BytesIO:
    """Return a PDF with only a student's pen strokes."""
    output = io.BytesIO()
    pen = Canvas(output, pagesize=(page.width / UNITS_PER_POINT, page.height / UNITS_PER_POINT))
    pen.scale(1 / UNITS_PER_POINT, -1 / UNITS_PER_POINT)
    pen.translate(0, -page.height)
    pen.setStrokeGray(_PEN_GREY)
    pen.setLineWidth(_PEN_WIDTH)
    pen.setLineCap(1)
    chance = random.Random(username)

    def draw(group: BubbleGroup, position: int, stroke: Sequence[tuple[float, float]]) -> None:
        x, y = group.centres[position]
        points = [
            (x + group.radius * chance.gauss(dx, _SHAKE), y + group.radius * chance.gauss(dy, _SHAKE))
            for dx, dy in stroke
        ]
        pen.lines([(*start, *end) for start, end in pairwise(points)])

    for group in page.bubbles:
        item = key.items[group.item]
        position = group.options.index(int(item.body.solution()[0]))
        if performance(username, item.text) < _DIFFICULTIES[item.text]:
            position -= 1
        draw(group, position, _FILL)
        if username == UNDECIDED and group.question == 1:
            for stroke in (_FILL, *_CROSS):
                draw(group, position - 1, stroke)
    pen.save()
    return output
