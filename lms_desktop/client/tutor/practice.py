"""Ungraded practice with a course's practice quizzes and the review questions in its materials.

Only practice quizzes are opened, whose keys students already have. Answers are never stored. Whether the
first try at a quiz question was right is noted for `practice_results`.
"""

import asyncio
import random
import secrets
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.assessment.attempt_scores import ResponseMark, ScoredResponse, score_response
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.sources import Source, list_documents
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.quizzes.publishing import find_practice_key, load_quiz, load_student_questions
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.mastery import question_skills
from lms_desktop.client.tutor.practice_results import note_result
from lms_desktop.client.tutor.tutor import MAX_QUESTION_LENGTH, StudyKind, StudyTask, run_study_task
from lms_desktop.i18n import _
from lms_desktop.protocol.tutor import REVIEW_QUESTIONS_PER_ANSWER
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.quizzes.practice_results import PracticeResult
from lms_desktop.school.quizzes.quizzes import QuizRow, list_running_exams
from lms_desktop.school.records import RecordBlob
from lms_desktop.text.course_references import Reference, parse_reference

RETRY_GAP: Final = 3
"""A missed question returns after this many others."""
MAX_REVIEW_SKILLS: Final = 10
REVIEW_QUESTIONS_PER_SKILL: Final = 3


@dataclass(frozen=True, slots=True, eq=False)
class QuizQuestion:
    """A question of a practice quiz, with the text-only item that introduces it, if any.

    `token` names its result. A corrected question keeps it, so that a new try replaces an unsent result.
    """

    quiz: QuizRow
    item: QuizItem
    prompt: ItemPrompt
    introduction: ItemPrompt | None
    token: str

    @property
    def skills(self) -> tuple[str, ...]:
        """The skills that the question practises: its own, or else its category or the quiz's title."""
        return question_skills(self.item, self.quiz.title)

    def score(self, response: Response) -> ScoredResponse:
        """Check a response. If the result `is_manual`, the student marks it."""
        return score_response(self.item, self.prompt, response, ResponseMark())


@dataclass(frozen=True, slots=True, eq=False)
class SelfMarkedQuestion:
    """A question from a material. `passage` has no quote if the tutor found nothing that answers it."""

    question: Source
    passage: Source


PracticeQuestion = QuizQuestion | SelfMarkedQuestion


class PracticeRound:
    """A queue of questions that ends when each has been answered correctly or skipped.

    Attributes:
        topic: A week, title or subject in the student's words, or "" for the whole course.
        quiz: The ID of the only quiz to practise, if any.
        skills: If any, the round is a review of these skills, the most urgent first.
        response: What the student has entered for the current question.
        needs_retry: `response` was checked and not accepted, and the answer is not shown.
        walkthrough: The hints that the current question has needed so far, if any.
        is_checked: The current question's answer is shown.
        missed: The questions that were answered wrongly at least once.
        problems: Why some questions could not be loaded.
    """

    def __init__(
        self,
        session: Session,
        course: int,
        topic: str,
        *,
        quiz: int | None = None,
        skills: Sequence[str] = (),
    ) -> None:
        self.topic = topic
        self.quiz = quiz
        self.skills = skills
        self.queue: deque[PracticeQuestion] = deque()
        self.response: Response | None = None
        self.needs_retry = False
        self.walkthrough: Walkthrough | None = None
        self.is_checked = False
        self.correct: set[PracticeQuestion] = set()
        self.missed: set[PracticeQuestion] = set()
        self.skipped = 0
        self.problems: list[str] = []
        self._session = session
        self._course = course
        self._has_quizzes = False
        self._corrections: dict[int, RecordBlob | None] = {}  # the latest applied, by quiz
        self._tried: set[QuizQuestion] = set()
        self._previous: PracticeQuestion | None = None
        self._review_offset: int | None = 0 if quiz is None and not skills else None
        self._asked_ms = 0

    @property
    def has_more(self) -> bool:
        """Whether the tutor may have further review questions."""
        return self._review_offset is not None

    def count_results(self) -> tuple[int, int]:
        """Return how many questions are correct and how many will come back, including a checked one."""
        correct = set(self.correct)
        missed = self.missed.intersection(self.queue)
        is_correct = self._current_result()
        if is_correct:
            correct.add(self.queue[0])
            missed.discard(self.queue[0])
        elif is_correct is not None:
            missed.add(self.queue[0])
        return len(correct), len(missed)

    def _current_result(self) -> bool | None:
        """Return whether the current question counts as correct, or None if that is undecided."""
        if self.walkthrough is not None:
            return False
        if not self.is_checked or not isinstance(question := self.queue[0], QuizQuestion):
            return None
        scored = question.score(self.response or Response(question.prompt.item))
        return None if scored.is_manual else scored.result.review.credit == FULL_CREDIT

    async def load(self) -> None:
        """Fetch more questions if no new one is left in the queue.

        Raises:
            InvalidInputError: The student is taking an exam.
        """
        await self._begin()
        await self.remove_withdrawn()
        await self.apply_corrections()
        if not self._has_quizzes:
            questions = await self.load_quiz_questions()
            self.queue += _choose_for_review(questions, self.skills) if self.skills else questions
            self._has_quizzes = True
        is_running_out = len(self.queue) <= RETRY_GAP and self.missed.issuperset(self.queue)
        if is_running_out and self.response is None and not self.is_checked:
            self.queue += await self._load_review_questions(self.topic)
            if self.queue and self.queue[0] is self._previous:
                self.queue.insert(RETRY_GAP, self.queue.popleft())

    async def _begin(self) -> None:
        """Note when the next question is asked, unless the student is taking an exam."""
        if await self._session.query(list_running_exams, self._session.person.number):
            raise InvalidInputError(_("Practice is off until you submit your exam."))
        self._asked_ms = await self._session.now_ms()

    async def remove_withdrawn(self) -> bool:
        """Drop questions that staff have since withdrawn. Return whether the current one is among them."""
        documents = {row.document for row in await list_documents(self._session, course=self._course)}
        withdrawn = {quiz.assignment: quiz.withdrawn for quiz in await self._list_quizzes()}

        def is_available(question: PracticeQuestion) -> bool:
            if isinstance(question, SelfMarkedQuestion):
                return {question.question.document, question.passage.document} <= documents
            quiz = question.quiz.assignment
            return quiz in withdrawn and question.prompt.item not in withdrawn[quiz]

        has_lost_current = bool(self.queue) and not is_available(self.queue[0])
        if has_lost_current:
            self._clear_work()
        self.queue = deque(filter(is_available, self.queue))
        return has_lost_current

    async def apply_corrections(self) -> bool:
        """Load staff's corrections of answer keys and hints. Return whether the current question changed.

        A changed question keeps the student's `response`, but becomes unchecked and its hints start again.
        """
        has_changed = False
        quizzes = {question.quiz for question in self.queue if isinstance(question, QuizQuestion)}
        for quiz in quizzes:
            correction = await find_practice_key(self._session, quiz)
            if correction != self._corrections.get(quiz.assignment):
                key = (await load_student_questions(self._session, quiz)).answer_key
                assert key is not None
                has_changed |= self._replace_items(quiz, key.items)
                self._corrections[quiz.assignment] = correction
        return has_changed

    def _replace_items(self, quiz: QuizRow, items: tuple[QuizItem, ...]) -> bool:
        has_changed_current = False
        for position, question in enumerate(list(self.queue)):
            if not isinstance(question, QuizQuestion) or question.quiz.assignment != quiz.assignment:
                continue
            if (item := items[question.prompt.item]) == question.item:
                continue
            self.queue[position] = replace(question, item=item)
            self.missed.discard(question)  # the old key may have been at fault
            has_changed_current |= position == 0
        if has_changed_current:
            response = self.response
            self._clear_work()
            self.response = response
        return has_changed_current

    def enter(self, response: Response) -> None:
        """Keep what the student has entered for the current question."""
        self.response = response
        self.needs_retry = False

    def check(self) -> None:
        """Show the current question's answer, unless it has hints and the response is not correct.

        A wrong response then starts the `walkthrough`. One that cannot be marked does not.
        A first try is noted at once, because a student who is stuck may never go on to the next question.
        """
        question = self.queue[0]
        if not isinstance(question, QuizQuestion):
            self.reveal()
            return
        self.response = self.response or Response(question.prompt.item)
        scored = question.score(self.response)
        is_correct = scored.result.review.credit == FULL_CREDIT
        if not scored.is_manual:
            self._note_first_try(question, is_correct=is_correct)
        if is_correct or not question.item.hints:
            self.reveal()
            return
        self.needs_retry = True
        if self.walkthrough is None and not scored.is_manual:
            seed = secrets.token_bytes(16) if question.quiz.settings.shuffle_options else None
            self.walkthrough = Walkthrough(question.item, seed, question.quiz.locale)

    def reveal(self) -> None:
        """Show the current question's answer."""
        self.is_checked = True
        self.needs_retry = False

    def advance(self, *, is_correct: bool | None) -> None:
        """Record the current question's result, or None to skip it. Call `load` afterwards.

        A question that needed hints is missed, whatever `is_correct` says.
        """
        if self.walkthrough is not None:
            is_correct = False
        question = self._previous = self.queue.popleft()
        if isinstance(question, QuizQuestion) and is_correct is not None:
            self._note_first_try(question, is_correct=is_correct)
        self._clear_work()
        if is_correct is None:
            self.skipped += 1
        elif is_correct:
            self.correct.add(question)
        else:
            self.missed.add(question)
            self.queue.insert(RETRY_GAP, question)

    def _note_first_try(self, question: QuizQuestion, *, is_correct: bool) -> None:
        if question in self._tried:
            return
        self._tried.add(question)
        quiz = question.quiz
        index = question.prompt.item
        is_self_marked = question.score(self.response or Response(index)).is_manual
        results = (
            PracticeResult(skill, quiz.assignment, index, self._asked_ms, is_correct, is_self_marked)
            for skill in question.skills
        )
        note_result(self._session, quiz.course, results, question.token)

    def _clear_work(self) -> None:
        self.response = None
        self.needs_retry = False
        self.walkthrough = None
        self.is_checked = False

    async def _load_review_questions(self, topic: str) -> list[SelfMarkedQuestion]:
        if (offset := self._review_offset) is None:
            return []
        task = StudyTask(StudyKind.PRACTICE, offset=offset)
        try:
            sources = (
                await run_study_task(self._session, course=self._course, task=task, text=topic)
            ).sources
        except ClientError as error:
            sources = ()
            self.problems.append(_("Review questions could not be loaded. {error}").format(error=error))
        questions = list(map(SelfMarkedQuestion, sources[::2], sources[1::2]))
        self._review_offset = (
            offset + len(questions) if len(questions) == REVIEW_QUESTIONS_PER_ANSWER else None
        )
        return questions

    async def _list_quizzes(self) -> list[QuizRow]:
        listed = {
            item.record for item in (await load_plan(self._session, self._course)).items if not item.archived
        }
        now = await self._session.now_ms()
        return [
            await load_quiz(self._session, row.assignment)
            for row in await self._session.query(list_assignments, self._course)
            if row.quiz is not None
            and row.quiz.practice
            and row.availability.is_open(now)
            and row.assignment in listed
            and self.quiz in (None, row.assignment)
        ]

    async def load_quiz_questions(self) -> list[QuizQuestion]:
        """Return the quiz questions that a round could ask. Quizzes that fail are added to `problems`."""
        wanted = parse_reference(self.topic)
        documents = await list_documents(self._session, course=self._course)
        sections = {document.document: document.section for document in documents}
        questions = {}
        for quiz in await self._list_quizzes():
            try:
                drawn = await self._draw(quiz)
            except ClientError as error:
                self.problems.append(f"{quiz.title}: {error}")
                continue
            for question in drawn:
                if _is_about(wanted, question, sections.get(quiz.assignment, "")):
                    options = frozenset(
                        option for field in question.prompt.fields for option in field.options
                    )
                    introduction = question.introduction.text if question.introduction else ""
                    skills = question.skills if self.skills else ()  # A copy may be a skill's only question.
                    questions[introduction, question.item.text, options, skills] = question
        return list(questions.values())

    async def _draw(self, quiz: QuizRow) -> list[QuizQuestion]:
        self._corrections[quiz.assignment] = await find_practice_key(self._session, quiz)
        question_set = await load_student_questions(self._session, quiz)
        if self.skills:  # A random draw might miss them.
            question_set = question_set.with_every_question()
        assert question_set.answer_key is not None
        prompts = await asyncio.to_thread(
            question_set.draw, self._session.person.number, await self._session.now_ms()
        )
        questions = []
        introduction = None
        for prompt in prompts:
            if not prompt.fields:
                introduction = prompt
            elif prompt.item not in quiz.withdrawn and prompt.kind != FileUpload.kind():
                item = question_set.answer_key.items[prompt.item]
                questions.append(QuizQuestion(quiz, item, prompt, introduction, secrets.token_hex(8)))
        return questions


def _choose_for_review(questions: Sequence[QuizQuestion], skills: Sequence[str]) -> list[QuizQuestion]:
    """Return a few random questions of each of the first skills, in their quizzes' order."""
    chosen = set()
    for skill in skills[:MAX_REVIEW_SKILLS]:
        pool = [question for question in questions if skill in question.skills]
        chosen.update(random.sample(pool, min(len(pool), REVIEW_QUESTIONS_PER_SKILL)))
    return [question for question in questions if question in chosen]


def _is_about(wanted: Reference, question: QuizQuestion, section: str) -> bool:
    name = parse_reference(f"{section} / {question.quiz.title} / {question.item.category}")
    if wanted.is_numbered:
        return name.has_numbers_of(wanted)
    return 2 * len(wanted.words & (name.words | parse_reference(question.item.text).words)) >= len(
        wanted.words
    )


def describe_response(scored: ScoredResponse) -> tuple[str, str, StudyTask]:
    """Return the message, the attached text and the task that ask the tutor to explain a quiz answer.

    They have only what the student's results show: no correct answer unless it was released.
    """
    prompt = scored.prompt
    limit = MAX_QUESTION_LENGTH // 3
    question = BLANK_MARKER.sub("____", item_plain_text(prompt.text))[-2 * limit :] or _("Explain this")
    values = tuple(
        localise_key(value, field, scored.response.number_locale)
        for value, field in zip(scored.result.review.solution, prompt.fields, strict=False)
    )
    if solution := plain_answer(prompt, Response(prompt.item, values)):
        question += "\n" + _("Correct answer: {answer}").format(answer=solution)[:limit]
    answer = plain_answer(prompt, scored.response)[:limit]
    task = StudyTask(StudyKind.EXPLANATION if solution else StudyKind.CONCEPT)
    return question, _("My answer: {answer}").format(answer=answer) if answer else "", task


def plain_answer(prompt: ItemPrompt, response: Response) -> str:
    """Return a response on one line, with the texts of the chosen options."""
    parts = []
    for index, field in enumerate(prompt.fields):
        chosen = [
            item_plain_text(field.options[option]) for option in response.chosen(len(field.options), index)
        ]
        if field.kind == TrueFalse.kind():
            chosen = [_(option) for option in chosen]
        if value := ", ".join(chosen) or response.value(index):
            parts.append(f"{item_plain_text(field.label)}: {value}" if field.label else value)
    return "; ".join(parts)
