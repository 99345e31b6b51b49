"""Confirmed scripts of a quiz on paper, saved through the client API without printing or scanning."""

import io
import secrets
from collections.abc import Collection, Mapping

from msgspec.structs import replace
from PIL import Image, ImageDraw, ImageFont

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.paper.responses import PaperAnswer
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.paper.scripts import save_script
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions, publish_quiz
from lms_desktop.client.records import upload_blob
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.paper.scripts import Script, ScriptPage
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.support.paper.answer_pages import HEIGHT, WIDTH, scanned_page

UNITS_PER_PIXEL = 5


async def publish_on_paper(staff: Session, course: int, key: QuizKey) -> QuizRow:
    """Publish "Science test"."""
    content = Assignment("Science test", "", None, await staff.now_ms() + DAY, staff.zone, 0)
    content = replace(content, submission_type=SubmissionType.PAPER)
    return await load_quiz(staff, await publish_quiz(staff, course, content, key))


async def scan_script(
    staff: Session, quiz: QuizRow, student: int, marked: Mapping[str, str], unclear: Collection[str] = ()
) -> Script:
    """Confirm a new scan of a student's one-page copy. See `scanned_page`."""
    question_set = await load_staff_questions(staff, quiz)
    seed = question_set.seed(student, 1)
    page = scanned_page(1 + secrets.randbits(60), question_set.content.draw(seed), marked, unclear)
    page = replace(page, image=await upload_blob(staff, _draw(page)))
    script = Script((page,), seed=seed, questions=question_set.fingerprint)
    await store_script(staff, quiz, student, script)
    return script


async def store_script(staff: Session, quiz: QuizRow, student: int, script: Script) -> None:
    await save_script(staff, script, course=quiz.course, assignment=quiz.assignment, student=student)


async def find_answer(scorer: QuizScorer, student: int, kind: str) -> PaperAnswer:
    source = (await scorer.load()).scripts.sources[student]
    return next(answer for answer in source.answers.values() if answer.prompt.kind == kind)


async def decide(scorer: QuizScorer, student: int, kind: str, text: str) -> None:
    """Decide that a question's first row of bubbles has only this option marked, or none if it is empty."""
    answer = await find_answer(scorer, student, kind)
    bubbles = answer.bubbles[0]
    texts = [option for _option_id, option in answer.prompt.fields[bubbles.group.field].displayed_options]
    attempt = (await scorer.load()).counted(student)
    await scorer.save_decision(attempt, bubbles.decide([texts.index(text)] if text else []))


async def give_points(scorer: QuizScorer, student: int, kind: str, points: int, comment: str = "") -> None:
    attempt = (await scorer.load()).counted(student)
    assert attempt is not None
    response = next(scored.response for scored in attempt.responses if scored.prompt.kind == kind)
    await scorer.save_mark(attempt, response, ResponseMark(points, comment))


def _draw(page: ScriptPage) -> bytes:
    assert page.printed is not None
    image = Image.new("L", (WIDTH // UNITS_PER_PIXEL, HEIGHT // UNITS_PER_PIXEL), "white")
    pen = ImageDraw.Draw(image)
    font = ImageFont.load_default(26)
    for group, reading in zip(page.printed.bubbles, page.reading.bubbles, strict=True):
        radius = group.radius // UNITS_PER_PIXEL
        for position, centre in enumerate(group.centres):
            x, y = (value // UNITS_PER_PIXEL for value in centre)
            shade = 190 if reading.needs_review else 40
            pen.circle((x, y), radius, shade if position in reading.marked else None, 0, 2)
            pen.text((x - radius - 6, y), chr(ord("A") + position), 0, font, "rm")
    for area in page.printed.written:
        left = area.crop.left // UNITS_PER_PIXEL
        top = area.crop.top // UNITS_PER_PIXEL
        right = left + area.crop.width // UNITS_PER_PIXEL
        pen.rectangle(
            (left + 8, top + 8, right - 8, top + area.crop.height // UNITS_PER_PIXEL - 8), outline=0
        )
        pen.text((left + 24, top + 32), "Because the axis of the Earth is tilted.", 70, font)
    jpeg = io.BytesIO()
    image.save(jpeg, "JPEG")
    return jpeg.getvalue()
