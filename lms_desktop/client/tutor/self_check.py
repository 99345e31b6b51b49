"""**Check yourself**: one question about an answer of the tutor, asked inside the conversation.

The question comes from the course's open practice quizzes, or else from the review questions in its
materials. Quizzes are encrypted and the tutor's host cannot read them, so the app matches them to the answer
by their words.
"""

from collections.abc import Collection, Iterable
from typing import Final, NamedTuple, Self

from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.errors import CannotDecryptError, ClientError
from lms_desktop.client.quizzes.publishing import load_quiz, load_student_questions
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.chat import ExchangeState
from lms_desktop.client.tutor.exchanges import AnswerStatus
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.tutor.practice_queue import PracticeQuestion, QuizQuestion, SelfMarkedQuestion
from lms_desktop.protocol.tutor import RelevanceReason
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.schema import ERASED_HASH
from lms_desktop.school.tutor.tutor import DocumentKind
from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import content_words, detect_language, split_words

_CHECKED_REASONS: Final = (RelevanceReason.ON_TOPIC, RelevanceReason.FOLLOW_UP, RelevanceReason.REPHRASE)
_STEM_LENGTH: Final = 5
_MIN_TOPIC_WORDS: Final = 2  # one is not enough to tell "insertion sort" from "selection sort"
_MIN_COVERAGE: Final = 0.7


class Match(NamedTuple):
    """How closely a question fits an answer. A greater value is a better fit.

    Attributes:
        topic_words: How many of the topic's words it has.
        coverage: The share of its own words that are in the passage, from 0 to 1.
    """

    topic_words: int
    coverage: float


class Topic(NamedTuple):
    """What an answer was about.

    Attributes:
        text: The student's question or, for a follow-up, the sentence that answered it.
        words: The word stems of `text` that the passage has too.
        passage_words: The word stems of the quoted passage.
    """

    text: str
    words: frozenset[str]
    passage_words: frozenset[str]

    @classmethod
    def of(cls, state: ExchangeState) -> Self | None:
        """Return the topic of a finished answer, or None if it explained nothing that could be checked."""
        is_answered = state.status is AnswerStatus.ANSWERED and not (state.is_running or state.failure)
        if not is_answered or state.help_text or not state.sources:
            return None
        source = state.sources[0]
        if state.reason_code not in _CHECKED_REASONS or source.kind is DocumentKind.CLASS_ANSWER:
            return None
        passage_words = _stems(source.quote)
        text = state.question
        if state.reason_code != RelevanceReason.ON_TOPIC or not _stems(text) & passage_words:
            text = source.quote[slice(*source.emphasis)] if source.emphasis else source.quote
        return cls(text, _stems(text) & passage_words, passage_words)

    def match(self, question: str) -> Match:
        """Compare the topic with the text of a question."""
        words = _stems(question)
        return Match(len(words & self.words), len(words & self.passage_words) / max(len(words), 1))

    def is_related(self, question: str) -> bool:
        """Return whether a question names the topic, or names part of it and keeps to the passage."""
        match = self.match(question)
        names_topic = match.topic_words >= min(_MIN_TOPIC_WORDS, len(self.words))
        return match.topic_words > 0 and (names_topic or match.coverage >= _MIN_COVERAGE)


class SelfCheck(PracticeRound):
    """A round of one question. Its first try is noted like any other practice.

    Attributes:
        is_open: The student has asked to see the question.
        self_mark: Whether the student judged her own answer to be right, if she has marked it.
    """

    def __init__(self, session: Session, course: int, subject: Topic) -> None:
        super().__init__(session, course, "")
        self.is_open = False
        self.self_mark: bool | None = None
        self._subject = subject

    @property
    def question(self) -> PracticeQuestion | None:
        """The question, or None if there is none or it has been withdrawn."""
        return self.queue[0] if self.queue else None

    @property
    def is_finished(self) -> bool:
        """Whether the answer is shown and nothing is left to mark."""
        return self.is_checked and (self.self_mark is not None or self._current_result() is not None)

    async def choose_question(self, asked: Collection[str]) -> None:
        """Set `question` to the best related one. It stays None if there is none, or none can be loaded.

        Args:
            asked: The `question_text` of the questions that the conversation has already had.

        Raises:
            InvalidInputError: The student is taking an exam.
        """
        await self._begin()
        quiz_questions = self._rank(await self.load_quiz_questions(), asked)
        related = [each for each in quiz_questions if self._subject.is_related(_searchable_text(each))]
        candidates = await self._without_graded(related)
        if not candidates:
            review_questions = await self._load_review_questions(self._subject.text)
            candidates = await self._without_graded(self._rank(review_questions, asked))
        self.queue.extend(candidates[:1])

    async def update(self) -> bool:
        """Follow staff's withdrawals, corrections and new graded quizzes. Return whether anything changed."""
        if await self.remove_withdrawn():
            return True
        if self.queue and not await self._without_graded(list(self.queue)):
            self.queue.clear()
            return True
        return await self.apply_corrections()

    def mark(self, *, is_correct: bool) -> None:
        """Record the student's own verdict on an answer that no key can mark."""
        self.self_mark = is_correct
        if isinstance(self.question, QuizQuestion):
            self._note_first_try(self.question, is_correct=is_correct)

    def _rank(self, questions: Iterable[PracticeQuestion], asked: Collection[str]) -> list[PracticeQuestion]:
        new = (question for question in questions if question_text(question) not in asked)
        return sorted(new, key=lambda question: self._subject.match(_searchable_text(question)), reverse=True)

    async def _without_graded(self, questions: list[PracticeQuestion]) -> list[PracticeQuestion]:
        """Leave out the questions that a graded quiz also asks, or all of them if that is unknown."""
        if not questions:
            return questions
        try:
            graded = await _list_graded_texts(self._session, self._course)
        except ClientError:
            return []
        return [question for question in questions if not _is_graded(question, graded)]


def question_text(question: PracticeQuestion) -> str:
    """Return the wording that identifies a question, whichever quiz it is in."""
    if isinstance(question, SelfMarkedQuestion):
        return question.question.quote
    return question.item.prompt().text


def _is_graded(question: PracticeQuestion, graded: Collection[str]) -> bool:
    """Return whether a question has one of the `graded` texts. A book adds its number and any options."""
    if isinstance(question, QuizQuestion):
        return question_text(question) in graded
    quote = _spaced_words(question.question.quote)
    wordings = (_spaced_words(item_plain_text(text)) for text in graded)
    return any(wording.strip() and wording in quote for wording in wordings)


def _spaced_words(text: str) -> str:
    return f" {' '.join(split_words(fold_text(text)))} "


async def _list_graded_texts(session: Session, course: int) -> set[str]:
    """Return the wording of every question that the course's graded quizzes can draw.

    An exam that has not started and a quiz on paper are encrypted to staff, so they are left out. Staff are
    warned about shared questions when they publish those (`client.quizzes.bank.shared_questions`).
    """
    texts: set[str] = set()
    for row in await session.query(list_assignments, course):
        if row.quiz is None or row.quiz.practice:
            continue
        quiz = await load_quiz(session, row.assignment)
        if quiz.manifest == ERASED_HASH:
            continue
        try:
            question_set = await load_student_questions(session, quiz)
        except CannotDecryptError:
            if quiz.key is not None:
                raise
        else:
            texts.update(prompt.text for prompt in question_set.content.prompts)
    return texts


def _searchable_text(question: PracticeQuestion) -> str:
    if isinstance(question, SelfMarkedQuestion):
        return question.question.quote
    return " ".join((item_plain_text(question.item.text), question.item.name, *question.item.skills))


def _stems(text: str) -> frozenset[str]:
    """Return the starts of a text's content words, so that "bleach" matches "bleaching"."""
    words = (word for word in content_words(text, detect_language(text)) if not word.isdigit())
    return frozenset(fold_text(word).removesuffix("s")[:_STEM_LENGTH] for word in words)
