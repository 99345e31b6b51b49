"""Ask a practice quiz one question at a time.

A round copies its questions into a record that only instructors can read, and each becomes an ordinary poll
in its turn. The poll says where it stands in the round, so any instructor can continue on any computer.
"""

import asyncio
import secrets
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import MAX_QUIZ_BYTES, QuizKey
from lms_desktop.client.batch import require_committed, require_online
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import MAX_OPTIONS, PollQuestion, can_ask, has_askable_type
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import build_key
from lms_desktop.client.quizzes.bank.shared_questions import find_graded_questions, load_stored_key
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.records import load_record, read_blob, save_record, upload_blob
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.lessons import (
    ANSWER_TTL_S,
    MAX_INLINE_ROUND_BYTES,
    MAX_ROUND_QUESTIONS,
    QuestionRound,
    RoundItems,
    RoundPlace,
)
from lms_desktop.wire import decode, encode

CONTINUE_WITHIN_MS: Final = ANSWER_TTL_S * 1000 // 2
"""A round is offered for this long, which leaves time to finish it before its first answers expire."""
_POLLS_SEARCHED: Final = 20
"""How many other questions may interrupt a round that is still offered."""


class SkippedQuestion(NamedTuple):
    """A question of the quiz that a round cannot ask. `reason` is localised."""

    title: str
    reason: str


@dataclass(frozen=True, slots=True)
class RoundPlan:
    """What a round of one quiz would ask. Random questions have been drawn once, for the whole class."""

    title: str
    items: tuple[QuizItem, ...]
    skipped: tuple[SkippedQuestion, ...] = ()


class UnfinishedRound(NamedTuple):
    """A round that was left before its end, with the place of the question to ask next."""

    title: str
    place: RoundPlace


async def list_round_quizzes(session: Session, course: int) -> list[PlanItem]:
    """Return a course's practice quizzes, published or not, in the order of its plan (instructors)."""
    plan = await load_plan(session, course)
    rows = await session.query(list_assignments, course)
    published = {row.assignment for row in rows if row.quiz and row.quiz.practice}

    def is_practice(item: PlanItem) -> bool:
        if item.record:
            return item.record in published
        return item.quiz_draft is not None and item.quiz_draft.content.plan.settings.practice

    return [item for item in plan.items if is_practice(item) and not item.archived]


async def plan_round(bank: ItemBank, quiz: PlanItem) -> RoundPlan:
    """Choose the questions of one of `list_round_quizzes`. Nothing is saved.

    Raises:
        InvalidInputError: The draft is incomplete.
        CannotDecryptError: The quiz is not available on this computer.
    """
    key, graded = await _load_questions(bank, quiz)
    withdrawn = (await load_quiz(bank.session, quiz.record)).withdrawn if quiz.record else ()
    items: list[QuizItem] = []
    skipped = []
    for prompt in key.content().draw(secrets.token_bytes(16)):
        item = key.items[prompt.item]
        reason = _find_obstacle(item, graded.get(prompt.item), len(items))
        if prompt.item in withdrawn:
            reason = _("Withdrawn")
        if reason:
            skipped.append(SkippedQuestion(item.title, reason))
        else:
            credited = item.with_attribution_in_text()
            items.append(QuizItem(credited.text, credited.body, images=credited.prompt().images))
    return RoundPlan(quiz.title, tuple(items), tuple(skipped))


async def _load_questions(bank: ItemBank, quiz: PlanItem) -> tuple[QuizKey, dict[int, str]]:
    """Return a quiz and, by index, the title of a graded quiz to which each question is still a secret."""
    if quiz.quiz_draft is not None and not quiz.record:
        key = await build_key(bank, quiz.quiz_draft.content.plan)
        graded = await find_graded_questions(bank)
        return key, {index: graded[source] for index, source in enumerate(key.sources) if source in graded}
    published = await load_stored_key(bank, quiz)
    if published is None:
        raise CannotDecryptError(_("The answer key is not available."))
    return published, {}


def _find_obstacle(item: QuizItem, graded_quiz: str | None, asked_before: int) -> str:
    if not has_askable_type(item):
        return _(item.body.LABEL)
    if not can_ask(item):
        return _("More than {limit} options").format(limit=MAX_OPTIONS)
    if graded_quiz is not None:
        return _("The graded quiz “{title}” can ask this").format(title=graded_quiz)
    if asked_before >= MAX_ROUND_QUESTIONS:
        return _("A round has at most {limit} questions").format(limit=MAX_ROUND_QUESTIONS)
    return ""


class RoundPlayer:
    """Asks the questions of a course's rounds. It keeps the last round's, which never change."""

    def __init__(self, session: Session, course: int) -> None:
        self._session = session
        self.course = course
        self._loaded: tuple[int, RoundItems] | None = None

    async def start(self, plan: RoundPlan, seconds: int = 0) -> WriteResult:
        """Ask the first question, with a countdown of `seconds` for each unless that is 0.

        Raises:
            InvalidInputError: It has no questions, or there is no quorum.
            FeatureUnavailableError: A computer of the school has yet to be updated.
        """
        session = self._session
        if not plan.items:
            raise InvalidInputError(
                _("This quiz has no question that a round can ask."), hint=_("Choose another quiz.")
            )
        await session.require_supported([QuestionRound, plan.items])
        await require_online(session)
        data = await asyncio.to_thread(encode, plan.items)
        content = QuestionRound(plan.title)
        if len(data) <= MAX_INLINE_ROUND_BYTES:
            content = replace(content, inline=data)
        else:
            content = replace(content, blob=await upload_blob(session, data))
        round_id = await teaching.next_poll_id(session, self.course)
        # Without its questions, the round could not go on at another computer.
        require_committed(await save_record(session, content, course=self.course, slot=round_id))
        self._loaded = round_id, plan.items
        return await self.ask(RoundPlace(round_id, 1, len(plan.items), seconds))

    async def go_on(self, poll: Poll) -> WriteResult:
        """Ask the question after `poll` or, after the last, show the result. Raises like `teaching.ask`."""
        place = poll.content.round
        assert place is not None
        if place.number == place.length:
            return await teaching.end_round(self._session, poll)
        return await self.ask(replace(place, number=place.number + 1), follows=poll)

    async def ask(self, place: RoundPlace, *, follows: Poll | None = None) -> WriteResult:
        """Ask one question of a round. Raises `ClientError` if the round is not available here."""
        if self._loaded is None or self._loaded[0] != place.round:
            content = await self._load_record(place.round)
            data = await read_blob(self._session, content.blob) if content.blob else content.inline
            self._loaded = place.round, decode(RoundItems, data, limit=MAX_QUIZ_BYTES)
        item = self._loaded[1][place.number - 1]
        question = PollQuestion(item.prompt(), item.body)
        return await teaching.ask(self._session, self.course, question, place, follows=follows)

    async def find_unfinished(self) -> UnfinishedRound | None:
        """Return the latest round, if it is recent and has questions that were not revealed."""
        polls = await teaching.load_recent_polls(self._session, self.course, _POLLS_SEARCHED)
        last = next((poll.content for poll in polls if poll.content.round is not None), None)
        if last is None or last.round is None or last.round.is_over:
            return None
        number = last.round.number + (last.key is not None)
        if number > last.round.length or await self._session.now_ms() - last.round.round > CONTINUE_WITHIN_MS:
            return None
        content = await self._load_record(last.round.round)
        return UnfinishedRound(content.title, replace(last.round, number=number))

    async def _load_record(self, round_id: int) -> QuestionRound:
        record = await load_record(self._session, QuestionRound, course=self.course, slot=round_id)
        if record is None:
            raise CannotDecryptError(
                _("The questions of this round are not available."), hint=_("End it, and start another.")
            )
        return record.content
