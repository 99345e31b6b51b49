"""Finds the practice quizzes that are open to a student, and draws questions from them."""

import asyncio
import random
import secrets
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.errors import ClientError, NodeUnreachableError
from lms_desktop.client.quizzes.publishing import load_student_questions
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.mastery import question_skills
from lms_desktop.client.tutor.practice_queue import QuizQuestion
from lms_desktop.client.tutor.practice_results import PracticeHistory, load_own_history
from lms_desktop.school.quizzes.quizzes import QuizRow, list_practice_quizzes

MAX_REVIEW_SKILLS: Final = 10
REVIEW_QUESTIONS_PER_SKILL: Final = 3


class PracticeLoader:
    """Loads a student's practice in one course from her node. A phone adds what it has stored.

    Attributes:
        problems: Why `load_keys` left quizzes out.
    """

    def __init__(self, session: Session, course: int) -> None:
        self.session = session
        self.course = course
        self.problems: list[str] = []

    async def list_quizzes(self) -> list[QuizRow]:
        """Return the practice quizzes that are open to her."""
        plan, now = await asyncio.gather(load_plan(self.session, self.course), self.session.now_ms())
        listed = {item.record for item in plan.items if not item.archived}
        quizzes = await self.session.query(list_practice_quizzes, self.course, now)
        return [quiz for quiz in quizzes if quiz.assignment in listed]

    async def load_key(self, quiz: QuizRow) -> QuizKey:
        """Return a quiz's questions with staff's latest corrections. Raises `ClientError`."""
        key = (await load_student_questions(self.session, quiz)).answer_key
        assert key is not None
        return key

    async def load_keys(self, quizzes: Iterable[QuizRow]) -> list[tuple[QuizRow, QuizKey]]:
        """Call `load_key` for each quiz. Those that fail are added to `problems`."""
        loaded = []
        for quiz in quizzes:
            try:
                loaded.append((quiz, await self.load_key(quiz)))
            except NodeUnreachableError:  # It is not this quiz's problem, and each other would wait in turn.
                raise
            except ClientError as error:
                self.problems.append(f"{quiz.title}: {error}")
        return loaded

    async def load_history(self) -> PracticeHistory:
        """Return her results, including those that have not been sent."""
        return await load_own_history(self.session, self.course)


def _is_asked(quiz: QuizRow, key: QuizKey, index: int) -> bool:
    return index not in quiz.withdrawn and not isinstance(key.items[index].body, FileUpload)


def list_skills(quiz: QuizRow, key: QuizKey) -> set[str]:
    """Return the skills of the questions that a quiz can ask."""
    items = (key.items[index] for index in key.question_order() if _is_asked(quiz, key, index))
    return {skill for item in items for skill in question_skills(item, quiz.title)}


def draw_questions(quiz: QuizRow, key: QuizKey, seed: bytes, *, is_review: bool) -> list[QuizQuestion]:
    """Return the questions of one round. The same seed gives the same ones, in the same order. CPU-bound.

    Args:
        is_review: Random draws take their whole pools, because they might miss the skills to review.
    """
    content = key.content()
    if is_review:
        content = replace(content, slots=tuple(replace(slot, count=len(slot.pool)) for slot in content.slots))
    questions = []
    introduction = None
    for prompt in content.draw(seed):
        if not prompt.fields:
            introduction = prompt
        elif _is_asked(quiz, key, prompt.item):
            item = key.items[prompt.item]
            questions.append(QuizQuestion(quiz, item, prompt, introduction, secrets.token_hex(8)))
    return questions


def without_copies(questions: Iterable[QuizQuestion], *, is_review: bool) -> list[QuizQuestion]:
    """Keep one of each question that several quizzes ask."""
    distinct = {}
    for question in questions:
        options = frozenset(option for field in question.prompt.fields for option in field.options)
        introduction = question.introduction.text if question.introduction else ""
        skills = question.skills if is_review else ()  # A copy may be a skill's only question.
        distinct[introduction, question.item.text, options, skills] = question
    return list(distinct.values())


def choose_for_review(questions: Sequence[QuizQuestion], skills: Sequence[str]) -> list[QuizQuestion]:
    """Return a few random questions of each of the first skills, in their quizzes' order."""
    chosen = set()
    for skill in skills[:MAX_REVIEW_SKILLS]:
        pool = [question for question in questions if skill in question.skills]
        chosen.update(random.sample(pool, min(len(pool), REVIEW_QUESTIONS_PER_SKILL)))
    return [question for question in questions if question in chosen]
