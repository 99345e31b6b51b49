"""Publishes quizzes without the question bank, which would keep graded questions out of practice."""

from collections.abc import Sequence

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.client.quizzes.publishing import publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.demo.school import due_in_days
from lms_desktop.school.courses.assignments import Assignment

PRACTICE = QuizSettings(practice=True)


async def publish_items(
    instructor: Session,
    course: int,
    title: str,
    items: Sequence[QuizItem],
    settings: QuizSettings = PRACTICE,
    opens: int | None = None,
) -> int:
    """Publish a quiz that asks all `items`, and return its ID."""
    bank = dict(enumerate(items, 1))
    key = build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), settings), bank, bytes(32))
    content = Assignment(title, "", None, due_in_days(3, "17:00"), instructor.zone, 0, opens=opens)
    return await publish_quiz(instructor, course, content, key)
