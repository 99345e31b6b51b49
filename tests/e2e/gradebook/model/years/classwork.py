"""Submits each kind of work through the client API, and reads it back as the text that the story gave."""

import asyncio
import tempfile
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.courses.placement import new_plan_id
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.discussions.topics import load_discussion, load_student_posts, write_post
from lms_desktop.client.errors import ContentErasedError, NodeRequestError
from lms_desktop.client.grading.grading_list import open_submission
from lms_desktop.client.paper.scripts import load_scripts, read_page_image
from lms_desktop.client.plan.bulk_publishing import publish_items
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.quizzes.submitting import read_submitted_answers
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.submissions.submissions import list_assignment_submissions
from tests.e2e.gradebook.model.years.actions import ANSWER_KEY, QUESTION_POINTS, Assignment, Kind
from tests.e2e.lab import read_single_file, submit_file
from tests.support.paper.quiz_scripts import scan_script

FILE_BYTES = 80_000
"""Large enough for a node to store it as a file, and not in its database of small chunks."""
OPTIONS = sorted(ANSWER_KEY)


async def publish_quiz(teacher: Session, course_id: int, work: Assignment, due_ms: int) -> None:
    """Publish the course's draft of a quiz or paper test, or else a new one."""
    plan = await load_plan(teacher, course_id)
    existing = [item for item in plan.items if item.title == work.title]
    if existing:
        result = await publish_items(teacher, plan, existing[:1], owner=existing[0])
        assert not result.failed, result.failed
        return
    is_on_paper = work.kind == "paper"
    bank = ItemBank(teacher, course_id)
    await bank.load()
    questions, _sent = await bank.add(_write_questions(work))
    draft = QuizDraft(
        work.title, "", due_ms, QuizPlan(tuple(map(FixedQuestion, questions))), is_on_paper=is_on_paper
    )
    await publish_quiz_draft(bank, new_plan_id(), draft)


def _write_questions(work: Assignment) -> list[QuizItem]:
    questions = []
    for right, points, choice in zip(
        ANSWER_KEY, QUESTION_POINTS, (SingleChoice, MultipleChoice), strict=True
    ):
        options = tuple(WeightedAnswer(digit, FULL_CREDIT * (digit == right)) for digit in OPTIONS)
        body = choice(options, shuffle=False) if work.kind == "paper" else Numeric((NumericAnswer(right),))
        questions.append(QuizItem(f"{work.title}: which number?", body, 100 * points))
    return questions


@dataclass
class Classwork(ABC):
    """The students' work for one published assignment."""

    teacher: Session
    row: AssignmentRow

    @abstractmethod
    async def submit(self, student: Session, text: str) -> None:
        """Submit a student's work, and wait for the outcome."""

    @abstractmethod
    async def read_own(self, student: Session) -> str:
        """Return a student's work as their own app shows it."""

    @abstractmethod
    def _read_each(self) -> AsyncIterator[tuple[int, str]]:
        """Yield the student's ID and the text of each piece of work that has not been erased."""

    async def read(self) -> dict[int, str]:
        """Return the work that the teacher sees, by student ID."""
        pieces = [piece async for piece in self._read_each()]
        assert len(dict(pieces)) == len(pieces), f"work was stored twice: {pieces}"
        return dict(pieces)

    async def is_archived(self) -> bool:
        """Return whether opening the work refers the teacher to a year archive."""
        try:
            await self.read()
        except NodeRequestError as error:
            return error.code == "year_archived"
        return False


class _Files(Classwork):
    async def submit(self, student: Session, text: str) -> None:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "essay.txt")
            await asyncio.to_thread(path.write_text, text.ljust(FILE_BYTES))
            await submit_file(student, self.row.assignment, path)

    async def read_own(self, student: Session) -> str:
        (version,) = (await load_assignment_details(student, assignment=self.row.assignment)).versions
        content = await read_single_file(await open_own_submission(student, version=version))
        return content.decode().rstrip()

    async def _read_each(self) -> AsyncIterator[tuple[int, str]]:
        for version in await self.teacher.query(list_assignment_submissions, self.row.assignment):
            with suppress(ContentErasedError):
                content = await read_single_file(await open_submission(self.teacher, version=version))
                yield version.student, content.decode().rstrip()


class _Posts(Classwork):
    async def submit(self, student: Session, text: str) -> None:
        await write_post(student, assignment=self.row.assignment, text=text)

    async def read_own(self, student: Session) -> str:
        (own,) = await load_student_posts(
            student, assignment=self.row.assignment, student=student.person.number
        )
        return own.post.text or own.post.problem

    async def _read_each(self) -> AsyncIterator[tuple[int, str]]:
        for post in (await load_discussion(self.teacher, assignment=self.row.assignment)).posts:
            if post.text:
                yield post.row.author, post.text


class _Attempts(Classwork):
    async def submit(self, student: Session, text: str) -> None:
        attempt = await start_attempt(student, self.row.assignment)
        for prompt, digit in zip(attempt.prompts, text, strict=True):
            attempt.answer(Response(prompt.item, (digit,), locale=attempt.quiz.locale.tag))
        await student.wait_for_outcome(await attempt.submit(), "")

    async def read_own(self, student: Session) -> str:
        review = await load_own_review(student, await load_quiz(student, self.row.assignment))
        return "".join(scored.response.value() for scored in review.responses)

    async def _read_each(self) -> AsyncIterator[tuple[int, str]]:
        for version in await self.teacher.query(list_assignment_submissions, self.row.assignment):
            with suppress(ContentErasedError):
                save = await read_submitted_answers(self.teacher, version)
                yield version.student, "".join(response.value() for response in save.answers.responses)


class _Scripts(Classwork):
    async def submit(self, student: Session, text: str) -> None:
        quiz = await load_quiz(self.teacher, self.row.assignment)
        marked = dict(zip((SingleChoice.kind(), MultipleChoice.kind()), text, strict=True))
        await scan_script(self.teacher, quiz, student.person.number, marked)

    async def read_own(self, student: Session) -> str:
        return " and ".join([text async for _student_id, text in self._read_as(student)])

    def _read_each(self) -> AsyncIterator[tuple[int, str]]:
        return self._read_as(self.teacher)

    async def _read_as(self, reader: Session) -> AsyncIterator[tuple[int, str]]:
        scripts = await load_scripts(reader, course=self.row.course, assignment=self.row.assignment)
        for student_id, script in scripts.items():
            (page,) = script.content.pages
            assert await read_page_image(reader, page)
            yield student_id, "".join(OPTIONS[bubbles.marked[0]] for bubbles in page.reading.bubbles)


KINDS: dict[Kind, type[Classwork]] = {
    "files": _Files,
    "discussion": _Posts,
    "quiz": _Attempts,
    "paper": _Scripts,
}
