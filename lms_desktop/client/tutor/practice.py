"""Ungraded practice with a course's practice quizzes and the review questions in its materials.

Only practice quizzes are opened, whose keys students already have. Answers are never stored. Whether the
first try at a quiz question was right is noted for `practice_results`.
"""

import asyncio
import secrets
from collections.abc import Sequence

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.client.courses.sources import list_documents
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.quizzes.publishing import find_practice_key
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.practice_queue import (
    RETRY_GAP,
    PracticeQuestion,
    PracticeQueue,
    QuizQuestion,
    SelfMarkedQuestion,
)
from lms_desktop.client.tutor.practice_quizzes import (
    PracticeLoader,
    choose_for_review,
    draw_questions,
    without_copies,
)
from lms_desktop.client.tutor.practice_results import note_result
from lms_desktop.client.tutor.tutor import MAX_QUESTION_LENGTH, StudyKind, StudyTask, run_study_task
from lms_desktop.i18n import _
from lms_desktop.protocol.tutor import REVIEW_QUESTIONS_PER_ANSWER
from lms_desktop.school.quizzes.quizzes import QuizRow, list_running_exams
from lms_desktop.school.records import RecordBlob
from lms_desktop.text.course_references import Reference, parse_reference


class PracticeRound(PracticeQueue):
    """A round on a school computer. Call `load` at the start, and after each `advance`.

    Attributes:
        topic: A week, title or subject in the student's words, or "" for the whole course.
        quiz: The ID of the only quiz to practise, if any.
        skills: If any, the round is a review of these skills, the most urgent first.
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
        super().__init__()
        self.topic = topic
        self.quiz = quiz
        self.skills = skills
        self._loader = PracticeLoader(session, course)
        self.problems = self._loader.problems
        self._session = session
        self._course = course
        self._has_quizzes = False
        self._corrections: dict[int, RecordBlob | None] = {}  # the latest applied, by quiz
        self._review_offset: int | None = 0 if quiz is None and not skills else None
        self._asked_ms = 0

    @property
    def has_more(self) -> bool:
        """Whether the tutor may have further review questions."""
        return self._review_offset is not None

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
            self.queue += choose_for_review(questions, self.skills) if self.skills else questions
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

        return self._keep_only(is_available)

    async def apply_corrections(self) -> bool:
        """Load staff's corrections of answer keys and hints. Return whether the current question changed."""
        has_changed = False
        quizzes = {question.quiz for question in self.queue if isinstance(question, QuizQuestion)}
        for quiz in quizzes:
            correction = await find_practice_key(self._session, quiz)
            if correction != self._corrections.get(quiz.assignment):
                key = await self._loader.load_key(quiz)
                has_changed |= self._replace_items(quiz, key.items)
                self._corrections[quiz.assignment] = correction
        return has_changed

    def _replace_items(self, quiz: QuizRow, items: tuple[QuizItem, ...]) -> bool:
        has_changed_current = False
        for position, question in enumerate(list(self.queue)):
            if not isinstance(question, QuizQuestion) or question.quiz.assignment != quiz.assignment:
                continue
            if (item := items[question.prompt.item]) != question.item:
                self._correct(position, item)
                has_changed_current |= position == 0
        return has_changed_current

    def _keep_first_try(self, question: QuizQuestion, *, is_correct: bool, is_self_marked: bool) -> None:
        results = question.results(self._asked_ms, is_correct=is_correct, is_self_marked=is_self_marked)
        note_result(self._session, question.quiz.course, results, question.token)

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
        return [quiz for quiz in await self._loader.list_quizzes() if self.quiz in (None, quiz.assignment)]

    async def load_quiz_questions(self) -> list[QuizQuestion]:
        """Return the quiz questions that a round could ask. Quizzes that fail are added to `problems`."""
        wanted = parse_reference(self.topic)
        documents = await list_documents(self._session, course=self._course)
        sections = {document.document: document.section for document in documents}
        is_review = bool(self.skills)
        questions: list[QuizQuestion] = []
        for quiz, key in await self._loader.load_keys(await self._list_quizzes()):
            seed = secrets.token_bytes(16)
            drawn = await asyncio.to_thread(draw_questions, quiz, key, seed, is_review=is_review)
            section = sections.get(quiz.assignment, "")
            questions += (question for question in drawn if _is_about(wanted, question, section))
        return without_copies(questions, is_review=is_review)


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
