"""Publish and take quizzes through the client API."""

import time
from collections.abc import Sequence

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizKey, QuizSettings
from lms_desktop.client.quizzes.attempt import QuizAttempt, start_attempt
from lms_desktop.client.quizzes.proctoring import start_sitting
from lms_desktop.client.quizzes.publishing import load_quiz, publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.support.quizzes.quiz_items import sample_quiz

EXAM = QuizSettings(minutes=30, exam_mode=True)


class SkippingClock:
    """A monotonic clock that a test can move forward."""

    def __init__(self) -> None:
        self.skipped_s = 0.0

    def __call__(self) -> float:
        return time.monotonic() + self.skipped_s


async def open_exam(
    instructor: Session, course: int, students: Sequence[Session] = (), key: QuizKey | None = None
) -> QuizRow:
    """Publish a quiz, by default an exam with every type of question, and start it for `students`."""
    content = Assignment(
        "Midterm exam", "Answer all questions.", None, await instructor.now_ms() + DAY, instructor.zone, 0
    )
    assignment = await publish_quiz(instructor, course, content, key or sample_quiz(settings=EXAM))
    quiz = await load_quiz(instructor, assignment)
    if students:
        await start_sitting(instructor, quiz, [student.person.number for student in students])
    for link in {student.link for student in students}:
        await link.call(CatchUp())
    return quiz


async def take(student: Session, quiz: QuizRow, *values: str) -> QuizAttempt:
    """Start an attempt, give these answers to its first questions, and submit it."""
    attempt = await start_attempt(student, quiz.assignment)
    for prompt, value in zip(attempt.prompts, values, strict=False):
        attempt.answer(Response(prompt.item, (value,)))
    await student.wait_for_outcome(await attempt.submit(), "")
    return attempt


def write_essay(attempt: QuizAttempt, text: str) -> None:
    """Answer the attempt's essay question."""
    attempt.answer(
        Response(next(prompt.item for prompt in attempt.prompts if prompt.kind == "essay"), (text,))
    )
