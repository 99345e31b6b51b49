"""The running totals of a round, for the teacher's tiles and for a student's own bar.

Totals are never stored. Each computer derives them from the round's polls and the answers that it may read,
so they survive a change of computer, and expire with the answers. A question counts once its key is revealed.
If it is asked again after that, the class knows the key, so only the first Reveal counts.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final, NamedTuple

from lms_desktop.client.lessons.answers import AnswerCollector
from lms_desktop.client.lessons.steps import Poll, open_polls
from lms_desktop.client.lessons.verdicts import PollVerdict
from lms_desktop.client.session import Session
from lms_desktop.school.lessons import list_round_polls

UNDERSTOOD_SHARE: Final = 0.7
"""The share of right answers from which a teacher can move on, as is usual in peer instruction."""


class QuestionResult(NamedTuple):
    """How the class did in one revealed question."""

    poll: Poll
    number: int
    answered: int
    correct: int

    @property
    def share(self) -> float:
        return self.correct / self.answered if self.answered else 0.0


class RoundResult(NamedTuple):
    """How the class did in a round's revealed questions. It names nobody."""

    questions: tuple[QuestionResult, ...]

    @property
    def answered(self) -> int:
        return sum(question.answered for question in self.questions)

    @property
    def correct(self) -> int:
        return sum(question.correct for question in self.questions)

    @property
    def to_teach_again(self) -> list[QuestionResult]:
        """The questions that too few got right, the hardest first."""
        missed = (question for question in self.questions if question.share < UNDERSTOOD_SHARE)
        return sorted(missed, key=lambda question: question.share)


@dataclass(slots=True)
class _AskedPoll:
    poll: Poll
    answers: AnswerCollector

    @property
    def verdicts(self) -> dict[int, PollVerdict]:
        return self.answers.verdicts(self.poll, self.poll.content.key)


class RoundScores:
    """Follows one round. An update loads only what has changed, so each question costs the same."""

    def __init__(self, session: Session, course: int, round_id: int, student: int = 0) -> None:
        self._session = session
        self._course = course
        self._round = round_id
        self._student = student
        self._asked: dict[int, _AskedPoll] = {}  # by ID
        self._counted: dict[int, _AskedPoll] = {}  # by the question's number
        self._position = 0
        self._turn = 0
        self._has_read_all = False

    @classmethod
    def continuing(
        cls, earlier: RoundScores | None, session: Session, poll: Poll, student: int = 0
    ) -> RoundScores | None:
        """Return the scores of a poll's round, which may be the `earlier` ones, or None outside a round."""
        place = poll.content.round
        if place is None:
            return None
        if earlier is None or (earlier._session, earlier._course, earlier._round) != (
            session,
            poll.course,
            place.round,
        ):
            return cls(session, poll.course, place.round, student)
        return earlier

    async def update(self, poll: Poll, answers: AnswerCollector) -> None:
        """Catch up with the current `poll`, whose `answers` the caller reads. Raises `ClientError`."""
        self._asked.setdefault(poll.id, _AskedPoll(poll, answers)).answers = answers
        session = self._session
        rows = await session.query(
            list_round_polls, session.person.number, self._course, self._round, self._position
        )
        for each in await open_polls(session, rows):
            place = each.content.round
            if place is not None and place.round == self._round:
                known = self._asked.get(each.id)
                collector = known.answers if known else AnswerCollector(session, each, self._student)
                self._asked[each.id] = _AskedPoll(each, collector)
        self._position = max([self._position, *(row.position for row in rows)])
        counted: dict[int, _AskedPoll] = {}
        for _poll_id, asked in sorted(self._asked.items()):
            place = asked.poll.content.round
            if place is not None and asked.poll.content.key is not None:
                counted.setdefault(place.number, asked)
        for number, asked in counted.items():
            has_missed_reveal = number not in self._counted and asked.poll.id != poll.id
            if has_missed_reveal or not asked.answers.has_read:
                await asked.answers.read()
        self._counted = counted

    async def read_stragglers(self, current: Poll) -> None:
        """Read earlier questions' answers again, because one that was given in time can arrive late.

        Each call reads the next in turn, until the round ends and all are read once more.
        """
        earlier = [asked for asked in self._counted.values() if asked.poll.id != current.id]
        if current.ends_round and not self._has_read_all:
            due = earlier
        else:
            earlier = [asked for asked in earlier if self._student not in asked.verdicts]
            self._turn += 1
            due = [earlier[self._turn % len(earlier)]] if earlier else []
        for asked in due:
            await asked.answers.read()
        self._has_read_all = current.ends_round

    def total(self, student: int) -> tuple[int, int] | None:
        """Return a student's (right answers, revealed questions), or None while that is unknown or 0 of 0.

        A question is left out if their answer to it cannot be marked.
        """
        counted = self._counted.values()
        if not counted or not all(asked.answers.has_read for asked in counted):
            return None
        if any(student in asked.answers.unreadable for asked in counted):
            return None
        verdicts = (asked.verdicts.get(student, PollVerdict()) for asked in counted)
        marked = [each for each in verdicts if each.response is None or each.is_correct is not None]
        return (sum(bool(each.is_correct) for each in marked), len(marked)) if marked else None

    def result(self, students: Collection[int]) -> RoundResult:
        """Return how these students did together."""
        questions = []
        for number, asked in sorted(self._counted.items()):
            verdicts = [
                verdict
                for student, verdict in asked.verdicts.items()
                if student in students and verdict.is_correct is not None
            ]
            correct = sum(bool(verdict.is_correct) for verdict in verdicts)
            questions.append(QuestionResult(asked.poll, number, len(verdicts), correct))
        return RoundResult(tuple(questions))
