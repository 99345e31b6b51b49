"""Drafts a quiz to schedule, and moves the school's clock past its publication time."""

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom
from tests.node.launcher import node_command
from tests.support.quizzes.quiz_items import answers

SLOT = 7
WATER = QuizItem("Write the formula of water.", ShortAnswer(answers(H2O=100)))


async def write_quiz(
    classroom: Classroom, settings: QuizSettings | None = None
) -> tuple[ItemBank, QuizDraft]:
    """Return a bank with one question, and an unsaved draft that asks it."""
    bank = ItemBank(classroom.instructor, classroom.course)
    (question,), _sent = await bank.add([WATER])
    plan = QuizPlan((FixedQuestion(question),), settings or QuizSettings())
    return bank, QuizDraft("Check", "", await bank.session.now_ms() + 3 * DAY_MS, plan)


async def skip_two_hours(classroom: Classroom) -> None:
    """Restart the school's only node with its clock two hours ahead."""
    (machine,) = classroom.school.nodes
    await classroom.school.kill(machine)
    machine.command = node_command(ahead_ms=2 * HOUR_MS)
    await classroom.school.restart(machine)
