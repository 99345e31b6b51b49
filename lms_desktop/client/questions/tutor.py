"""The tutor: which one answers here now, and one ask of it, signed, streamed, its answer judged, and handed
in as one exchange."""

import asyncio
import contextlib
import time
from collections.abc import AsyncGenerator
from dataclasses import dataclass

from msgspec.structs import astuple, replace

from lms_desktop.client.courses.sources import Source, documents, source_of
from lms_desktop.client.errors import BadInput, ClientError, NodeRefused, NodeUnreachable
from lms_desktop.client.questions import tutor_settings
from lms_desktop.client.questions.conversations import read_own, waiting
from lms_desktop.client.questions.exchanges import (
    PARTIAL,
    Exchange,
    Facts,
    FalseAnswer,
    Judge,
    end_text,
    reason_text,
    with_records,
)
from lms_desktop.client.sealed import EXCHANGE, AskedAndAnswered, seal_item
from lms_desktop.client.session import Sent, Session
from lms_desktop.protocol import tutor as tutor_protocol
from lms_desktop.protocol.calls import MAX_WAIT_MS
from lms_desktop.protocol.local import AskTutor, CancelAsk, GetTutorState, ReadAnswer
from lms_desktop.protocol.local import TutorState as TutorState
from lms_desktop.protocol.tutor import Accepted as Accepted
from lms_desktop.protocol.tutor import Busy as Busy
from lms_desktop.protocol.tutor import Restarted as Restarted
from lms_desktop.protocol.tutor import Token as Token
from lms_desktop.school import limits
from lms_desktop.school.tutor import DocumentRow, ExchangeRow, TutorExchange, TutorMode
from lms_desktop.translation import _, overheard, whole
from lms_desktop.trust import asks
from lms_desktop.trust.asks import ID_BYTES, Ask, Verdict, fitting
from lms_desktop.trust.asks import QUESTION_LENGTH as QUESTION_LENGTH
from lms_desktop.trust.asks import SHOWN_LENGTH as SHOWN_LENGTH
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.wire import WireError

HISTORY = 6  # exchanges that go along with a question
CANCEL_S = 5.0
RESTARTS = 3


@dataclass(frozen=True, slots=True)
class Gate:
    """The relevance check: scores in thousandths; `reason` for people, empty where there is nothing to say;
    `nearest` is the passage of the course that is nearest."""

    verdict: Verdict
    score: int
    threshold: int
    reason: str
    nearest: Source | None


@dataclass(frozen=True, slots=True)
class Sources:
    """The best passages, quoted: they come before any generated word."""

    sources: tuple[Source, ...]


@dataclass(frozen=True, slots=True)
class TutorAnswered:
    """The end: the signed answer, checked. `sent` is the exchange as handed in: it may wait in the outbox.

    `problem` says why it could not be handed in, with `sent` None; the answer holds all the same.
    """

    exchange: Exchange
    sent: Sent | None
    problem: str = ""


@dataclass(frozen=True, slots=True)
class TutorFailed:
    """The end without an answer: `exchange` is what is kept, with what was streamed, handed in as `sent`.

    Codes: cancelled, deadline, too_long, interrupted, out_of_memory, crashed, no_text, unreachable,
    false_answer (not signed by a machine of the school, or altered: nothing of it is kept), locked (the keys
    went in mid-answer: nothing is handed in).
    """

    code: str
    words: str
    retryable: bool
    exchange: Exchange | None = None
    sent: Sent | None = None


Update = Accepted | Gate | Sources | Token | Restarted | TutorAnswered | TutorFailed | Busy
"""What one ask tells as it goes: any number of updates, the last of them one of three ends."""


class Asking:
    """One ask. To be iterated over once, to its end: updates, the last of them Answered, Failed or Busy.

    Before the first update it raises TutorOff, BadInput (no question, or one that is too long), NodeRefused
    (too many asks, not of this course, no tutor), NodeUnreachable or SignedOut; after it, nothing.
    Exactly one exchange is handed in, unless the ask was not taken or the keys went before its end.
    """

    def __init__(
        self,
        session: Session,
        course: int,
        assignment: int | None,
        conversation: bytes,
        text: str,
        confirmed: bool,
    ) -> None:
        self.id = random_bytes(ID_BYTES)
        self._session = session
        self._course = course
        self._assignment = assignment
        self._conversation = conversation
        self._text = text
        self._confirmed = confirmed
        self.shown = ""
        """A draft or an error message of theirs that goes along."""
        self._begun = self._handed_in = self._locked = False
        self._machine = 0
        self._known: dict[int, DocumentRow] = {}
        self._streamed = ""
        self._stop = asyncio.Event()

    async def cancel(self) -> None:
        """Stop: the iteration ends with Failed("cancelled"), or as it had already ended."""
        self._stop.set()
        await self._tell_cancelled()

    async def __aiter__(self) -> AsyncGenerator[Update, None]:
        if self._begun:
            raise RuntimeError("An ask is iterated over once.")
        self._begun = True
        question = await self._prepare()
        await self._hand_over(question)
        unwatch = self._session.on_lock(self._lock)
        if self._session.locked:  # meanwhile
            self._lock()
        ended = False
        try:
            async with contextlib.aclosing(self._updates(question)) as updates:
                async for update in updates:
                    ended = isinstance(update, TutorAnswered | TutorFailed | Busy)
                    yield update
        finally:
            unwatch()
            if not ended:  # whoever listened went away
                await self._tell_cancelled()
                await self._unfinished(question, "cancelled")

    async def _prepare(self) -> Ask:
        """The signed ask, with the conversation before it."""
        session = self._session
        keys = session.keys
        force = await tutor_settings.in_force(session, course=self._course, assignment=self._assignment)
        if force.mode is TutorMode.OFF:
            raise tutor_settings.off(session, force)
        if not self._text.strip():
            raise BadInput(
                _("There is no text."), where="question", next_step=_("Write what you want to say.")
            )
        if len(self._text) > QUESTION_LENGTH:
            raise BadInput(
                _("The text is longer than {POST} characters.").format(POST=whole(QUESTION_LENGTH)),
                where="question",
                next_step=_("Shorten it."),
            )
        self._known = {one.document: one for one in await documents(session, course=self._course)}
        self._machine = (
            await session.link.call(GetTutorState(self._course))
        ).number or await self._own_machine()
        try:
            return Ask(
                author=session.person.number,
                course=self._course,
                assignment=self._assignment or 0,
                ask_id=self.id,
                time_ms=await session.now_ms(),
                text=self._text,
                history=fitting(await self._history(), self.shown),
                confirmed=self._confirmed,
                shown=self.shown,
            ).sign(session.cluster_id, keys.signing)
        except WireError as error:
            raise BadInput(overheard(str(error)), where="question") from error

    async def _own_machine(self) -> int:
        return (await self._session.link.hello()).machine or 0

    async def _history(self) -> list[tuple[str, str]]:
        """What was answered before in this conversation, the newest last."""
        rows = await self._session.query(ExchangeRow, "conversation", self._conversation)
        mine = [row for row in rows if row.author == self._session.person.number]
        later = await waiting(self._session, course=self._course)
        mine += [row for row in reversed(later) if row.conversation == self._conversation]
        exchanges = await read_own(self._session, mine[-HISTORY:])
        return [(exchange.question, exchange.text) for exchange in exchanges if exchange.text]

    async def _hand_over(self, question: Ask) -> None:
        try:
            await self._session.link.call(AskTutor(question.raw))
        except NodeRefused as error:
            if error.code != "tutor_off":
                raise
            force = await tutor_settings.in_force(
                self._session, course=self._course, assignment=self._assignment
            )
            raise tutor_settings.off(self._session, force) from error

    async def _updates(self, question: Ask) -> AsyncGenerator[Update, None]:
        async for update in self._node_updates(question):
            match update:
                case Accepted():
                    yield update
                case tutor_protocol.Judged(reason=reason) if reason in tutor_protocol.RECORDS:
                    pass  # this app answers it, once the tutor's word on what it is about is signed
                case tutor_protocol.Judged():
                    nearest = None if update.nearest is None else self._source(update.nearest)
                    verdict, reason = Verdict(update.verdict), reason_text(update.reason)
                    yield Gate(verdict, update.score, update.threshold, reason, nearest)
                case tutor_protocol.Quoted(sources=sources):
                    yield Sources(tuple(map(self._source, sources)))
                case Token(text=text):
                    self._streamed += text
                    yield update
                case Restarted(words=words):
                    self._streamed = ""
                    yield Restarted(overheard(words))
                case tutor_protocol.Answered(answer=raw):
                    yield await self._answered(question, raw)
                case tutor_protocol.Failed(code=code, words=words, retryable=retryable):
                    yield await self._failed(question, code, overheard(words), retryable)
                case Busy():
                    yield update

    def _source(self, source: asks.QuotedPassage) -> Source:
        return source_of(self._known, *astuple(source))

    async def _node_updates(self, question: Ask) -> AsyncGenerator[tutor_protocol.Update, None]:
        """The node's updates as they come, to the last; where the node gives none, an end of our own."""
        after, restarts, stopping = 0, 0, False
        silence_s = self._session.link.timeouts.tutor_silence_s
        patience = time.monotonic() + silence_s
        while time.monotonic() < patience:
            if self._locked:
                await self._tell_cancelled()
                yield tutor_protocol.Failed(
                    "locked", _("This seat was locked before the answer was complete."), True
                )
                return
            if self._stop.is_set() and not stopping:
                stopping, patience = True, time.monotonic() + CANCEL_S
                await self._tell_cancelled()
            try:
                updates = await self._next(after, stopping)
            except NodeRefused as error:
                restarts += 1
                if error.code != "unknown_ask" or restarts > RESTARTS or stopping:
                    yield tutor_protocol.Failed("cancelled" if stopping else "interrupted", error.what, True)
                    return
                # The node was restarted. The same bytes are the same ask, wherever it is answered.
                try:
                    await self._hand_over(question)
                except ClientError as refused:
                    yield tutor_protocol.Failed("interrupted", refused.what, True)
                    return
                after = 0
                yield Restarted(_("The answer begins again: this computer's node was restarted."))
                continue
            except NodeUnreachable:
                yield tutor_protocol.Failed("unreachable", end_text("unreachable"), True)
                return
            if updates and not stopping:
                patience = time.monotonic() + silence_s
            after += len(updates)
            for update in updates:
                yield update
                if isinstance(update, tutor_protocol.Answered | tutor_protocol.Failed | Busy):
                    return
        code = "cancelled" if stopping else "deadline"
        await self._tell_cancelled()
        yield tutor_protocol.Failed(code, end_text(code), True)

    async def _next(self, after: int, stopping: bool) -> tuple[tutor_protocol.Update, ...]:
        """The updates after so many, waited for; none at once when the ask is to be stopped."""
        link = self._session.link
        wait_ms = min(int(1000 * (CANCEL_S if stopping else link.timeouts.tutor_silence_s)), MAX_WAIT_MS)
        asked = ReadAnswer(self.id, after, wait_ms)
        call = asyncio.ensure_future(link.call(asked, timeout_s=wait_ms / 1000 + link.timeouts.call_s))
        stop = asyncio.ensure_future(self._stop.wait())
        try:
            await asyncio.wait({call} if stopping else {call, stop}, return_when=asyncio.FIRST_COMPLETED)
            return call.result() if call.done() else ()
        finally:
            for waiter in (call, stop):
                waiter.cancel()
            await asyncio.gather(call, stop, return_exceptions=True)

    def _lock(self) -> None:
        self._locked = True
        self._stop.set()

    async def _tell_cancelled(self) -> None:
        with contextlib.suppress(ClientError):  # then there is nothing to stop any more
            await self._session.link.call(CancelAsk(self.id), timeout_s=CANCEL_S)

    # -- the end ---------------------------------------------------------------------------------------------

    async def _answered(self, question: Ask, raw: bytes) -> TutorAnswered | TutorFailed:
        try:
            judge = await Judge.of(self._session, (self._course,), ())
            answer = judge.answer(question, raw, live=True)
        except FalseAnswer as error:
            self._streamed = ""
            return await self._failed(question, "false_answer", error.what, True)
        except (NodeRefused, NodeUnreachable) as error:
            return await self._failed(question, "unreachable", error.what, True)
        facts = self._facts(question, answer.machine, Verdict(answer.verdict))
        sent, problem = await self._keep(facts, question, AskedAndAnswered(question.raw, raw, "", ""))
        (exchange,) = await with_records(self._session, (judge.answered(facts, question, answer),))
        return TutorAnswered(exchange, sent, problem)

    async def _failed(self, question: Ask, code: str, words: str, retryable: bool) -> TutorFailed:
        if self._locked:
            return TutorFailed("locked", words, retryable)
        exchange, sent = await self._unfinished(question, code)
        return TutorFailed(code, words, retryable, exchange, sent)

    async def _unfinished(self, question: Ask, code: str) -> tuple[Exchange, Sent | None]:
        facts = self._facts(question, self._machine, Verdict.UNFINISHED)
        partial = self._streamed[:PARTIAL]
        sent, _ = await self._keep(facts, question, AskedAndAnswered(question.raw, b"", partial, code))
        judge = Judge(self._session.cluster_id, {}, {}, {})
        return judge.unfinished(facts, question, partial, end_text(code)), sent

    async def _keep(self, facts: Facts, question: Ask, content: AskedAndAnswered) -> tuple[Sent | None, str]:
        """Hand the exchange in, once, sealed to the person and the course's staff; or say why it was not."""
        session = self._session
        if self._handed_in:
            return None, _("This exchange was handed in before.")
        self._handed_in = True
        try:
            staff = await session.opener.staff_reader(self._course, session.person.number)
            return await session.send(
                lambda place: TutorExchange(
                    self._course,
                    self._assignment,
                    self._conversation,
                    question.time_ms,
                    facts.machine,
                    facts.verdict,
                    seal_item(
                        content,
                        place.context(EXCHANGE, self._course, self._assignment or 0),
                        staff=staff,
                        student=session.opener.own_reader(),
                    ),
                ),
                label=_("A question to the tutor"),
                wait_s=session.link.timeouts.tutor_commit_s,
            ), ""
        except ClientError as error:
            return None, overheard(str(error))

    def _facts(self, question: Ask, machine: int, verdict: Verdict) -> Facts:
        person = self._session.person
        place = (self._conversation, self._course, self._assignment)
        return Facts(*place, person.number, person.name, question.time_ms, machine, verdict)


def new_conversation() -> bytes:
    """The name of a new conversation, which its exchanges share."""
    return random_bytes(limits.CONVERSATION_BYTES)


async def state(session: Session, *, course: int) -> TutorState:
    """Which tutor would answer a question on the course now. Raises NodeUnreachable, NodeRefused."""
    found = await session.link.call(GetTutorState(course))
    return replace(found, words=overheard(found.words))


def ask(
    session: Session,
    *,
    course: int,
    assignment: int | None = None,
    conversation: bytes,
    text: str,
    shown: str = "",
    confirmed: bool = False,
) -> Asking:
    """Put a question to the tutor, as the next one of a conversation; see `Asking`.

    `shown` is a draft or an error message that it is about, at most `SHOWN_LENGTH` characters.
    `confirmed`: the tutor asked "is this about ...?" about the same question, and the person said yes.
    """
    asking = Asking(session, course, assignment, conversation, text.strip(), confirmed)
    asking.shown = shown
    return asking
