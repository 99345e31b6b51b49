"""A teacher's actions in a lesson, and the results of their polls.

Every action is a write to the log, so without a quorum it waits in the outbox. Answers are not in the log,
and keep arriving.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import replace as replace_fields
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.items import AnyBody
from lms_desktop.assessment.prompts import Response
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.lessons.answers import AnswerCollector, poll_time
from lms_desktop.client.lessons.countdown import PollCountdown
from lms_desktop.client.lessons.questions import PollQuestion, choice_key
from lms_desktop.client.lessons.round_scores import RoundResult, RoundScores
from lms_desktop.client.lessons.steps import Poll, load_step, open_polls
from lms_desktop.client.lessons.totals import PollResult, count_answers
from lms_desktop.client.records import load_records, save_record, upload_blob
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.lessons import (
    ANSWER_TTL_S,
    MAX_ALSO_IN_TIME,
    LessonPoll,
    PollNotes,
    PollState,
    RoundPlace,
    ShownItem,
    list_recent_polls,
)
from lms_desktop.school.records import record_label
from lms_desktop.wire import encode

HISTORY_LENGTH: Final = 100
MAX_STEP_ATTEMPTS: Final = 4
"""How often Reveal, Close or End round is tried while colleagues' steps get in first."""


class PollCounter:
    """Follows the answers of a course's current students to one poll. Call `load` before `read`.

    Args:
        previous: The counter of the poll before, whose running totals this one continues.
    """

    def __init__(self, session: Session, poll: Poll, previous: PollCounter | None = None) -> None:
        self._session = session
        self._collector = AnswerCollector(session, poll)
        self._students: set[int] = set()
        self.notes = PollNotes()
        self._before: PollResult | None = None
        self._counted: tuple[object, PollResult] | None = None
        earlier_scores = previous._scores if previous else None
        self._scores: RoundScores | None = RoundScores.continuing(earlier_scores, session, poll)
        self.countdown = PollCountdown()
        self.poll = poll

    async def load(self, poll: Poll, *, compares: bool = True) -> None:
        """Load the class, the key and the poll that it repeats. `poll` is this poll's latest version."""
        session = self._session
        members = await session.query(list_members, poll.course)
        notes = await load_records(session, PollNotes, course=poll.course, slot=poll.id, skip_locked=True)
        self.poll = poll
        self._students = {member.person for member in members if not member.staff}
        self.notes = notes[0].content if notes else PollNotes()
        if compares and poll.content.repeats:
            earlier = await load_records(session, LessonPoll, course=poll.course, slot=poll.content.repeats)
            for record in earlier:
                counter = PollCounter(session, Poll(poll.course, record.row.slot, record.content))
                self._before = await counter.load_result(compares=False)

    async def read(self) -> None:
        """Fetch new answers. It needs no quorum."""
        await self._collector.read()

    async def follow_round(self) -> None:
        """Bring the countdown and the running totals up to date, if the poll is part of a round."""
        if self._scores is not None:
            await self.countdown.follow(self._session, self.poll)
            await self._scores.update(self.poll, self._collector)

    async def read_stragglers(self) -> None:
        """Between a round's questions, look for late arrivals among the answers to earlier ones."""
        if self._scores is not None and not self.poll.is_open:
            await self._scores.read_stragglers(self.poll)

    def total(self, student: int) -> tuple[int, int] | None:
        """See `RoundScores.total`."""
        return self._scores.total(student) if self._scores else None

    @property
    def round_result(self) -> RoundResult | None:
        """How the class has done in the poll's round, or None outside a round."""
        return self._scores.result(self._students) if self._scores else None

    async def stop_answers(self, content: LessonPoll) -> LessonPoll:
        """Return `content` with what `verdicts.is_in_time` needs in order to refuse answers from now on."""
        ended_at = await poll_time(self._session)
        content = replace(content, ended_at=ended_at)
        if not self._session.supports(replace(content, also_in_time=())):
            return content
        await self.read()  # Nobody has seen the key yet, so whatever this finds was in time.
        return replace(content, also_in_time=tuple(self._collector.times_after(ended_at)[:MAX_ALSO_IN_TIME]))

    async def load_result(self, *, compares: bool = True) -> PollResult:
        """Return the result from the answers while they last, and afterwards from the saved totals."""
        await self.load(self.poll, compares=compares)
        saved = self.notes.totals
        is_recent = await self._session.now_ms() - self.poll.content.asked_at < ANSWER_TTL_S * 1000
        if is_recent or saved is None:
            await self.read()
        if saved is not None and not (is_recent and self.is_reachable and self.responses):
            return PollResult(self.poll, self.key, saved, before=self._before)
        return self.result

    @property
    def is_reachable(self) -> bool:
        """See `AnswerCollector`."""
        return self._collector.is_reachable

    @property
    def class_size(self) -> int:
        return len(self._students)

    @property
    def key(self) -> AnyBody | None:
        """The key, which a teaching assistant knows only once it has been revealed."""
        return self.notes.key or self.poll.content.key

    @property
    def responses(self) -> dict[int, Response]:
        """The answers by student. Anyone can write a value, so only those of the class count."""
        verdicts = self._collector.verdicts(self.poll, self.key)
        return {
            student: verdict.response
            for student, verdict in verdicts.items()
            if student in self._students and verdict.response is not None
        }

    @property
    def verdicts(self) -> dict[int, bool | None]:
        """Whether each of the `responses` is right, or None without a key or if it cannot be marked."""
        verdicts = self._collector.verdicts(self.poll, self.key)
        return {student: verdicts[student].is_correct for student in self.responses}

    @property
    def result(self) -> PollResult:
        """The count of the answers that have been read."""
        responses = self.responses
        saved = self.notes.totals
        inputs = (self.poll, self.key, responses, self._before, saved)
        if self._counted is None or self._counted[0] != inputs:  # Scoring typed answers takes a while.
            result = count_answers(self.poll, self.key, responses.values())
            if saved is not None and saved.answered > result.totals.answered:
                # A late answer has replaced one that counted, or a computer with answers is off.
                result = replace_fields(result, totals=saved)
            self._counted = inputs, replace_fields(result, before=self._before)
        return self._counted[1]


async def show_item(session: Session, course: int, plan_id: int) -> WriteResult:
    """Put a published item of the plan in every student's bar, or take it down if `plan_id` is 0."""
    step = await load_step(session, course)
    shown = ShownItem(plan_id, await session.now_ms(), step.last_work)
    if not session.supports(shown):
        shown = replace(shown, earlier_work=0)
    return await save_record(session, shown, course=course)


async def ask(
    session: Session,
    course: int,
    question: PollQuestion,
    place: RoundPlace | None = None,
    *,
    follows: Poll | None = None,
) -> WriteResult:
    """Ask the class a question, in place of any earlier one. Raises like `save_record`.

    Args:
        follows: The poll from which the user goes on. If the lesson has since left it, `InvalidInputError` is
            raised, because asking the next question twice would drop the answers that it already has.
    """
    await session.require_supported(LessonPoll)
    images = question.prompt.images
    blob = await upload_blob(session, encode(images)) if images else None
    content = LessonPoll(replace(question.prompt, images=()), 0, blob=blob, round=place)
    return await _start_poll(session, course, content, question.key, follows)


async def ask_again(session: Session, counter: PollCounter, *, stays_in_round: bool = True) -> WriteResult:
    """Ask a poll's question once more. The new chart is compared with this one's."""
    poll = counter.poll
    place = poll.content.round if stays_in_round and not poll.ends_round else None
    content = LessonPoll(poll.content.prompt, 0, repeats=poll.id, blob=poll.content.blob, round=place)
    return await _start_poll(session, poll.course, content, counter.key)


async def next_poll_id(session: Session, course: int) -> int:
    """Return an ID above that of every poll of the course."""
    return _id_after(await load_recent_polls(session, course, 1), await session.now_ms())


def _id_after(polls: Sequence[Poll], now: int) -> int:
    return max([now, *(poll.id + 1 for poll in polls)])


def _is_current(poll: Poll, latest: Sequence[Poll]) -> bool:
    """Return whether the class still sees a poll's question. `latest` has the course's last poll, if any."""
    return not any(
        each.id > poll.id
        or (each.id == poll.id and (each.ends_round or each.content.state is PollState.CLOSED))
        for each in latest
    )


async def _load_latest(session: Session, course: int) -> tuple[list[Poll], tuple[int, ...]]:
    """Return the course's last poll, if any, and its version. See `LessonPoll.is_outdated`."""
    rows = await session.query(list_recent_polls, course, 1)
    return await open_polls(session, rows), tuple(row.item for row in rows)


def _moved_on_error() -> InvalidInputError:
    return InvalidInputError(
        _("The lesson has already moved on."), hint=_("Check what the class sees, and go on from there.")
    )


async def _start_poll(
    session: Session, course: int, content: LessonPoll, key: AnyBody | None, follows: Poll | None = None
) -> WriteResult:
    now = await session.now_ms()
    previous, seen = await _load_latest(session, course)
    if follows is not None and not _is_current(follows, previous):
        raise _moved_on_error()
    poll_id = _id_after(previous, max(now, content.round.round if content.round else 0))
    if key is not None:  # Saves commit in order, so the poll is never there without its key.
        await save_record(session, PollNotes(key), course=course, slot=poll_id, wait_s=0)
    parts = seen if follows is not None else ()
    sent = await save_record(
        session, replace(content, asked_at=now), course=course, slot=poll_id, parts=parts
    )
    is_decided = bool(parts) and not sent.is_pending
    if is_decided and not await load_records(session, LessonPoll, course=course, slot=poll_id):
        raise _moved_on_error()
    for poll in previous:  # only now, so that the new question does not wait for it
        if poll.content.state is not PollState.CLOSED:
            await _save_totals(session, PollCounter(session, poll))
    return sent


async def set_key(session: Session, counter: PollCounter, correct: int | None) -> WriteResult:
    """Say which option of an open poll with one choice is right, or that none is."""
    poll = counter.poll
    key = None if correct is None else choice_key(poll.field.options, correct)
    return await save_record(session, PollNotes(key), course=poll.course, slot=poll.id)


async def reveal(session: Session, poll: Poll) -> WriteResult:
    """Stop taking answers, and publish the key unless the lesson has already left the question.

    A countdown runs on each instructor's screen, so it can end just after End round or Ask again elsewhere.
    """
    notes = await load_records(session, PollNotes, course=poll.course, slot=poll.id)
    key = notes[0].content.key if notes else None
    return await _finish(session, poll, replace(poll.content, state=PollState.REVEALED), key)


async def close_poll(session: Session, poll: Poll) -> WriteResult:
    """Take a poll off the students' screens. A key that was not revealed stays secret."""
    return await _finish(session, poll, replace(poll.content, state=PollState.CLOSED))


async def end_round(session: Session, poll: Poll) -> WriteResult:
    """Show the result of a poll's round. If the poll is open, its key stays secret and it does not count."""
    assert poll.content.round is not None
    place = replace(poll.content.round, is_over=True)
    return await _finish(session, poll, replace(poll.content, state=PollState.REVEALED, round=place))


def _keep_finished(content: LessonPoll, stored: LessonPoll) -> LessonPoll:
    """Merge a step with a colleague's earlier one. Verdicts must not change, and nothing may reopen."""
    is_over = stored.round is not None and stored.round.is_over
    return replace(
        content,
        state=max(content.state, stored.state),
        key=content.key or stored.key,
        ended_at=stored.ended_at,
        also_in_time=stored.also_in_time,
        round=stored.round if is_over else content.round,
    )


async def _finish(session: Session, poll: Poll, step: LessonPoll, key: AnyBody | None = None) -> WriteResult:
    """Save a step, with `key` if the class still sees the question. Retry if a colleague was first."""
    sent = None
    for _attempt in range(MAX_STEP_ATTEMPTS):
        latest, seen = await _load_latest(session, poll.course)
        content = replace(step, key=key) if key is not None and _is_current(poll, latest) else step
        for record in await load_records(session, LessonPoll, course=poll.course, slot=poll.id):
            content = _keep_finished(content, record.content)
            if sent is not None and content == record.content:
                return sent
        sent = await _save_step(session, poll, content, seen)
        if sent.is_pending:
            break
    assert sent is not None
    return sent


async def _save_step(session: Session, poll: Poll, content: LessonPoll, seen: tuple[int, ...]) -> WriteResult:
    counter = PollCounter(session, poll)
    if content.ended_at is None:
        content = await counter.stop_answers(content)
    counter.poll = replace_fields(poll, content=content)
    sent, _saved = await asyncio.gather(  # Count at once, even if the step has to wait for a quorum.
        save_record(session, content, course=poll.course, slot=poll.id, parts=seen),
        _save_totals(session, counter),
    )
    return sent


async def _save_totals(session: Session, counter: PollCounter) -> None:
    poll = counter.poll
    result = await counter.load_result(compares=False)
    notes = PollNotes(result.key, result.totals)
    if result.totals.answered and notes != counter.notes:  # Each save makes every student's app look again.
        await save_record(session, notes, course=poll.course, slot=poll.id, wait_s=0)


async def has_waiting_step(session: Session) -> bool:
    """Return whether an action of the user in a lesson has yet to reach the students."""
    labels = (record_label(LessonPoll.TYPE), record_label(ShownItem.TYPE))
    return any(item.label in labels and not item.state.is_settled for item in await session.outbox())


async def load_recent_polls(session: Session, course: int, count: int) -> list[Poll]:
    """Return a course's latest `count` polls, newest first."""
    return await open_polls(session, await session.query(list_recent_polls, course, count))


async def load_history(session: Session, course: int) -> list[PollResult]:
    """Return the results of a course's latest `HISTORY_LENGTH` polls, newest first (instructors)."""
    polls = await load_recent_polls(session, course, HISTORY_LENGTH)
    slots = asyncio.Semaphore(4)

    async def load(poll: Poll) -> PollResult:
        async with slots:
            return await PollCounter(session, poll).load_result(compares=False)

    results = {result.poll.id: result for result in await asyncio.gather(*map(load, polls))}
    return [replace_fields(each, before=results.get(each.poll.content.repeats)) for each in results.values()]
