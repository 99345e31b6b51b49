"""A school whose quiz was scored by a made-up earlier release, which misread three answers.

Each question of the quiz is worth 1 point, and late work loses 10% a day.
"""

from unittest.mock import patch

from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.assessment.items import ItemReview, QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.publishing import publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY, HOUR
from tests.e2e.lab import Classroom, create_classroom, submit_file
from tests.support.quizzes.quiz_items import answers
from tests.support.templates import Template
from tests.upgrade.golden.release import GoldenSchool

QUESTIONS = (
    QuizItem("What is 2 + 3?", Numeric((NumericAnswer("5"),))),
    QuizItem("Integrate 1/x.", Algebraic(answers(**{"ln(abs(x))": 100}))),
    QuizItem("Write the formula of water.", ShortAnswer(answers(**{"H₂O": 100}))),
    QuizItem("Why are there seasons?", Essay()),
)
_MISREAD = {"5 millones": "5", "ln(x)": "ln(abs(x))", "H2O": "ice"}
_review = QuizItem.review


def _review_as_before(item: QuizItem, response: Response, points: int) -> ItemReview:
    values = tuple(_MISREAD.get(value, value) for value in response.values)
    return _review(item, replace(response, values=values), points)


async def take_quiz(student: Session, quiz: int, *typed: str) -> None:
    """Answer the first questions, and submit."""
    attempt = await start_attempt(student, quiz)
    for prompt, text in zip(attempt.questions, typed, strict=False):
        attempt.answer(Response(prompt.item, (text,)))
    await student.wait_for_outcome(await attempt.submit(), "")


async def _release(staff: Session, assignment: int) -> None:
    await release_grades(staff, preview=await preview_release(staff, assignment=assignment))


async def _grade_late_homework(room: Classroom) -> None:
    staff = room.instructor
    content = Assignment("Homework", "", None, await staff.now_ms() - DAY - HOUR, staff.zone, 1000)
    homework = (await add_assignment(staff, course=room.course, content=content)).record_id
    path = room.school.folder / "homework.txt"
    path.write_text("Done")
    await submit_file(room.students[0], homework, path)
    row = (await load_grading_list(staff, assignment=homework)).rows[0]
    await save_grade_draft(staff, assignment=homework, row=row, points=900, feedback="")
    await _release(staff, homework)


async def _grade_late_quiz(room: Classroom) -> int:
    staff = room.instructor
    mia, yusuf, zofia = room.students
    plan = QuizPlan(tuple(map(FixedQuestion, range(len(QUESTIONS)))), QuizSettings(attempts=3))
    key = build_quiz(plan, dict(enumerate(QUESTIONS)), b"secret")
    content = Assignment("Quiz", "", None, await staff.now_ms() - HOUR, staff.zone, 0)
    quiz = await publish_quiz(staff, room.course, content, key)
    await take_quiz(mia, quiz, "5 millones", "ln(x)", "water", "The tilt")
    await take_quiz(yusuf, quiz, "5", "x", "H2O")
    await take_quiz(yusuf, quiz, "5", "x", "ice", "The Sun")
    scorer = QuizScorer(staff, quiz)
    for attempt in (await scorer.load()).all_counted().values():
        await scorer.save_mark(attempt, attempt.responses[-1].response, ResponseMark(50))
    await scorer.score()
    await _release(staff, quiz)
    await take_quiz(zofia, quiz, "5", "ln(x)", "H2O")
    await scorer.score()
    return quiz


async def gradebook_points(session: Session, course: int) -> dict[str, list[object]]:
    """Return each student's total, and the draft points, released points and days late of each grade."""
    book = await load_gradebook(session, course=course)
    return {
        line.username: [
            line.percent,
            *([cell.latest.points, cell.released.points, cell.latest.days_late] for cell in line.cells),
        ]
        for line in book.lines
    }


async def _build(school: DemoSchool) -> GoldenSchool:
    room = await create_classroom(school, students=3)
    staff = room.instructor
    await save_scheme(staff, course=room.course, scheme=GradingScheme(late=LatePolicy(1000)), replaces=None)
    await _grade_late_homework(room)
    with patch.object(QuizItem, "review", _review_as_before):
        ids = {"course": room.course, "quiz": await _grade_late_quiz(room)}
        seen = await gradebook_points(staff, room.course)
    passphrases = {person.username: person.passphrase for person in school.people}
    return GoldenSchool(await staff.now_ms(), passphrases, "", b"", ids, seen)


SCHOOL = Template("rescoring", _build, ("A",))
