"""Publishes practice quizzes and answers them through the client API."""

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.quizzes.bank.shared_questions import SharedQuestions, SharingReview
from lms_desktop.client.quizzes.publishing import (
    load_quiz,
    load_staff_questions,
    publish_quiz,
    replace_answer_key,
)
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.tutor.practice_results import send_results
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import NO_DUE_DATE


def skill_question(text: str, *skills: str) -> QuizItem:
    """Return a question whose first option is the right one."""
    options = (WeightedAnswer("Right", FULL_CREDIT), WeightedAnswer("Wrong"))
    return QuizItem(text, SingleChoice(options, False), skills=skills)


async def publish_practice(staff: Session, course: int, *items: QuizItem, draw: int = 0) -> int:
    """Publish the practice quiz "Warm-up" with all of `items`, or with `draw` of them at random."""
    bank = dict(enumerate(items))
    entries = (RandomDraw("", draw),) if draw else tuple(map(FixedQuestion, bank))
    key = build_quiz(QuizPlan(entries, QuizSettings(practice=True)), bank, bytes(32))
    return await publish_quiz(staff, course, Assignment("Warm-up", "", None, NO_DUE_DATE, staff.zone, 0), key)


async def practise(student: Session, course: int, skill: str, *, is_correct: bool) -> None:
    """Answer one question of a skill and send the result."""
    practice = PracticeRound(student, course, "", skills=(skill,))
    await practice.load()
    practice.advance(is_correct=is_correct)
    await send_results(student)


class KeepSharedQuestions(SharingReview):
    """An author who wants students to practise the questions of a graded quiz."""

    async def should_protect(self, shared: list[SharedQuestions]) -> bool:
        return False


async def correct_question(staff: Session, assignment: int, old: QuizItem, new: QuizItem) -> None:
    """Replace the key of the published question that has the text of `old`."""
    quiz = await load_quiz(staff, assignment)
    question_set = await load_staff_questions(staff, quiz)
    key = question_set.answer_key
    assert key is not None
    index = [item.text for item in key.items].index(old.text)
    await replace_answer_key(staff, quiz, question_set, key.corrected(index, new))
