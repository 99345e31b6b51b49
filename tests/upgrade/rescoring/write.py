"""Writes the school beside this file. Run it as a script, with a checkout of 0.1.0 as `PYTHONPATH`.

Each question of the quiz is worth 1 point, and late work loses 10% a day.

Tests of the current build import this file too, so modules that it no longer has are imported in functions.
"""

import asyncio
import tempfile
from contextlib import closing
from pathlib import Path

from lms_desktop import wire
from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.grading.quiz_scoring import QuizScorer
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.publishing import publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY, HOUR
from tests.e2e.lab import Classroom, create_classroom, submit_file
from tests.support.quiz_items import answers
from tests.upgrade.golden.release import GoldenSchool
from tests.upgrade.golden.writer import _pack

QUESTIONS = (
    QuizItem("What is 2 + 3?", Numeric((NumericAnswer("5"),))),
    QuizItem("Integrate 1/x.", Algebraic(answers(**{"ln(abs(x))": 100}))),
    QuizItem("Write the formula of water.", ShortAnswer(answers(**{"H₂O": 100}))),
    QuizItem("Why are there seasons?", Essay()),
)


async def take_quiz(student: Session, quiz: int, *typed: str) -> None:
    """Answer the first questions, and submit."""
    attempt = await start_attempt(student, quiz)
    for prompt, text in zip(attempt.questions, typed, strict=False):
        attempt.answer(Response(prompt.item, (text,)))
    await student.wait_for_outcome(await attempt.submit(), "")


async def _release(staff: Session, assignment: int) -> None:
    from lms_desktop.client.grading import grades

    await grades.release_grades(staff, preview=await grades.preview_release(staff, assignment=assignment))


async def _grade_late_homework(room: Classroom) -> None:
    from lms_desktop.client.grading import grades

    staff = room.instructor
    content = Assignment("Homework", "", None, await staff.now_ms() - DAY - HOUR, staff.zone, 1000)
    homework = (await add_assignment(staff, course=room.course, content=content)).record_id
    path = room.school.folder / "homework.txt"
    path.write_text("Done")
    await submit_file(room.students[0], homework, path)
    row = (await grades.load_grading_roster(staff, assignment=homework)).rows[0]
    await grades.save_grade_draft(staff, assignment=homework, row=row, points=900, feedback="")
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


async def _write(target: Path) -> None:
    assert wire.RULES_VERSION == 1, "this is not release 0.1.0"
    with tempfile.TemporaryDirectory() as temporary, closing(DemoSchool(Path(temporary), ("A",))) as school:
        room = await create_classroom(school, students=3)
        staff = room.instructor
        scheme = GradingScheme(late=LatePolicy(1000))
        await save_scheme(staff, course=room.course, scheme=scheme, replaces=None)
        await _grade_late_homework(room)
        ids = {"course": room.course, "quiz": await _grade_late_quiz(room)}
        passphrases = {person.username: person.passphrase for person in school.people}
        seen = await gradebook_points(staff, room.course)
        golden = GoldenSchool(await staff.now_ms(), passphrases, "", b"", ids, seen)
        school.nodes[0].stop()
        _pack(school.nodes[0], school.folder / "packed", golden, target)


if __name__ == "__main__":
    asyncio.run(_write(Path(__file__).with_name("0.1.0")))
