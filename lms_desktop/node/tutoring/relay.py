"""Relays local apps' questions to an answering machine, possibly this one, and streams updates back.

One long poll per machine carries the updates of all its questions, and restarts when one is added. If that
machine forgets or releases a question, goes offline or stops being a host, the same bytes are resent to
whichever machine answers then.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection, Coroutine, Sequence
from dataclasses import dataclass

from lms_desktop.errors import as_text, translatable
from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.node.tutoring.streams import AnswerStream, StreamRegistry
from lms_desktop.protocol.peers import CancelRelayedQuestion, PollQuestionUpdates, RelayQuestion
from lms_desktop.protocol.tutor import AnswerFailed, AnswerRestarted, TextDelta
from lms_desktop.trust.tutor_messages import TutorQuestion
from lms_desktop.wire import encode

FAILOVER_CODES = ("timeout", "unreachable", "no_tutor")
"""Errors that concern the machine rather than the question, so another machine may succeed."""
LONG_POLL_MS = 5_000
RETRY_DELAY_S = 0.25
ABANDONED_AFTER_S = 30.0
MAX_STREAM_BYTES = 1 << 20
_MESSAGE_OVERHEAD_BYTES = 64


@dataclass(slots=True)
class RelayedQuestion:
    """A question in flight.

    Attributes:
        machine: The answering machine, or 0 while it awaits reassignment.
        deadline: In monotonic seconds.
        cursor: The number of updates received from that machine.
        size: The bytes received from all machines.
        has_text: Part of an answer has been streamed.
    """

    raw: bytes
    author: int
    machine: int
    stream: AnswerStream
    deadline: float
    cursor: int = 0
    size: int = 0
    has_text: bool = False


class QuestionRelay:
    """Routes questions to tutors, with failover. Create it on the event loop.

    Args:
        me: This machine's number.
        candidates: Returns the machines that may answer a person, in order of preference.
    """

    def __init__(self, me: int, transport: PeerTransport, candidates: Callable[[int], Sequence[int]]) -> None:
        self._me = me
        self._transport = transport
        self._candidates = candidates
        self._questions: dict[bytes, RelayedQuestion] = {}
        self._polls: dict[int, asyncio.Task[None]] = {}  # by machine
        self._reassign_task: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self.streams = StreamRegistry()

    async def submit(self, raw: bytes, machine: int = 0) -> None:
        """Relay a signed question to `machine`, or to any tutor if that is 0. Idempotent.

        Raises:
            PeerError: It was rejected, or no tutor is reachable.
            WireError: It is malformed.
        """
        request = TutorQuestion.parse(raw)
        if self._is_duplicate(request):
            return
        machines = (machine,) if machine else self._candidates(request.author)
        machine = await self._send(raw, machines, allow_redirect=not machine)
        if self._is_duplicate(request):  # sent concurrently
            return
        stream = self.streams.open(request.question_id, self._me, request.author)
        self._questions[request.question_id] = RelayedQuestion(
            raw, request.author, machine, stream, time.monotonic() + self._transport.timeouts.relay_deadline_s
        )
        self._restart_poll(machine)

    def _is_duplicate(self, request: TutorQuestion) -> bool:
        stream = self.streams.get(request.question_id, self._me)
        if stream is not None and stream.author != request.author:
            raise PeerError("not_allowed", translatable("Another question already has this ID"))
        return stream is not None

    def cancel(self, question_id: bytes) -> None:
        """Fail a question locally and cancel it on the answering machine."""
        question = self._questions.get(question_id)
        if question is not None:
            self._fail(question, AnswerFailed("cancelled", translatable("The question was cancelled."), True))
            self._spawn(self._cancel_remote(question.machine, question_id))

    def tick(self, unavailable: Collection[int]) -> None:
        """Expire questions and reassign those on `unavailable` machines. Call this once a second."""
        now = time.monotonic()
        for question_id, question in list(self._questions.items()):
            if now > question.deadline:
                self._fail(
                    question,
                    AnswerFailed(
                        "deadline", translatable("The tutor took too long to answer. Try again later."), True
                    ),
                )
            elif now - question.stream.polled_at > ABANDONED_AFTER_S:
                self.cancel(question_id)
            elif question.machine in unavailable:
                question.machine = 0
        if any(not question.machine for question in self._questions.values()) and (
            self._reassign_task is None or self._reassign_task.done()
        ):
            self._reassign_task = self._spawn(self._reassign())
        self.streams.sweep()

    @property
    def machines(self) -> set[int]:
        """The machines that are answering questions from this relay."""
        return {question.machine for question in self._questions.values()}

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _spawn(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # --- Sending ---

    async def _send(self, raw: bytes, machines: Sequence[int], *, allow_redirect: bool = True) -> int:
        """Try machines in order, following one redirect, and return the one that accepts."""
        last_error = PeerError(
            "no_tutor",
            translatable("The tutor cannot be reached right now"),
            hint=translatable("Try again in a few seconds, when this computer's own tutor takes over."),
        )
        for machine in machines:
            try:
                assignee = await self._transport.request(
                    machine,
                    RelayQuestion(raw, allow_redirect),
                    self._transport.timeouts.relay_request_timeout_s,
                )
                if assignee == machine or not allow_redirect:
                    return machine
                with contextlib.suppress(PeerError):  # fall back to the redirecting machine
                    return await self._send(raw, (assignee,), allow_redirect=False)
                return await self._send(raw, (machine,), allow_redirect=False)
            except PeerError as error:
                # Keep the peer's message but omit its address.
                last_error = PeerError(error.code, error.message_text, hint=error.hint_text)
                if error.code not in FAILOVER_CODES:
                    break
        raise last_error

    async def _reassign(self) -> None:
        """Resend the questions that have no machine."""
        for question in [question for question in self._questions.values() if not question.machine]:
            try:
                machine = await self._send(question.raw, self._candidates(question.author))
            except PeerError as error:
                if error.code not in FAILOVER_CODES and self._is_in_flight(question):
                    self._fail(question, AnswerFailed("interrupted", as_text(error), True))
                continue
            if self._is_in_flight(question):
                if question.has_text:
                    message = translatable("The connection to the tutor was lost. Starting the answer again.")
                    question.stream.add(AnswerRestarted(message))
                question.machine = machine
                question.cursor = 0
                question.has_text = False
                self._restart_poll(machine)
        await asyncio.sleep(RETRY_DELAY_S)  # avoid spinning if a machine drops it immediately

    async def _cancel_remote(self, machine: int, question_id: bytes) -> None:
        # If this request fails, the question still expires on that machine once polling stops.
        with contextlib.suppress(PeerError):
            await self._transport.request(
                machine, CancelRelayedQuestion(question_id), self._transport.timeouts.relay_request_timeout_s
            )

    # --- Receiving ---

    def _restart_poll(self, machine: int) -> None:
        if machine in self._polls:
            self._polls[machine].cancel()
        self._polls[machine] = self._spawn(self._poll(machine))

    async def _poll(self, machine: int) -> None:
        """Poll a machine for as long as it has questions from this relay."""
        while questions := [question for question in self._questions.values() if question.machine == machine]:
            received = sum(question.cursor for question in questions)
            started_at = time.monotonic()
            await self._poll_once(machine, questions)
            if (
                sum(question.cursor for question in questions) <= received
                and time.monotonic() - started_at < RETRY_DELAY_S
            ):
                await asyncio.sleep(RETRY_DELAY_S)  # avoid spinning on immediate errors or empty responses

    async def _poll_once(self, machine: int, questions: Sequence[RelayedQuestion]) -> None:
        request = PollQuestionUpdates(
            tuple((question.stream.id, question.cursor) for question in questions), LONG_POLL_MS
        )
        try:
            response = await self._transport.request(
                machine, request, LONG_POLL_MS / 1000 + self._transport.timeouts.relay_request_timeout_s
            )
        except PeerError:
            return  # `tick` handles lost machines
        updates = {item.question_id: item.updates for item in response}
        for question in questions:
            if not self._is_in_flight(question) or question.machine != machine:
                continue
            messages = updates.get(question.stream.id, ())
            if messages is None:
                question.machine = 0
                continue
            for message in messages:
                question.cursor += 1
                question.size += _MESSAGE_OVERHEAD_BYTES + len(encode(message))
                question.has_text |= isinstance(message, TextDelta)
                question.stream.add(message)
            if question.stream.ended_at is not None:
                del self._questions[question.stream.id]
            elif question.size > MAX_STREAM_BYTES:
                self._fail(
                    question,
                    AnswerFailed("interrupted", translatable("The tutor sent an invalid response."), True),
                )

    def _is_in_flight(self, question: RelayedQuestion) -> bool:
        return self._questions.get(question.stream.id) is question

    def _fail(self, question: RelayedQuestion, update: AnswerFailed) -> None:
        del self._questions[question.stream.id]
        question.stream.add(update)
