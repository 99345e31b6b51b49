"""Publishes quizzes to print through the client API."""

from collections.abc import Sequence

from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.coursework.coursework import Coursework, find_coursework
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.support.quizzes.quiz_items import ITEMS

PLAN_ID = 7
SETTINGS = QuizSettings(shuffle_questions=True)
KINDS = tuple(ITEMS)[:3]
"""Questions that are answered with bubbles."""


async def publish_test(
    staff: Session,
    course: int,
    *,
    is_on_paper: bool = True,
    settings: QuizSettings = SETTINGS,
    kinds: Sequence[str] = KINDS,
) -> Coursework:
    """Publish "Planets test" from the course's question bank."""
    bank = ItemBank(staff, course)
    numbers, _sent = await bank.add([ITEMS[kind] for kind in kinds])
    plan = QuizPlan(tuple(map(FixedQuestion, numbers)), settings)
    due = await staff.now_ms() + DAY
    await publish_quiz_draft(
        bank, PLAN_ID, QuizDraft("Planets test", "Use a pencil.", due, plan, is_on_paper=is_on_paper)
    )
    return await find_test(staff, course)


async def find_test(staff: Session, course: int) -> Coursework:
    """Return the quiz of `publish_test`, or its copy in another course, as it is now."""
    work = await find_coursework(staff, course, PLAN_ID)
    assert work is not None
    return work
