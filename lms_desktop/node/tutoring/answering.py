"""Questions that the worker on this machine answers: from the permit to the one terminal message of each.

What a worker that died had not begun goes to the next one; what it had begun is tried once more, one such
question at a time, so that one which kills workers does not take others with it; and that one is not tried a
third time. Nothing of questions and answers is kept beyond their streams in memory.
"""

import hashlib
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.tutoring.permission import Permission, TutorPermit
from lms_desktop.node.tutoring.streams import Stream, Streams
from lms_desktop.protocol.tutor import (
    SAMPLE_COURSE,
    Accepted,
    Answered,
    AskUpdate,
    Busy,
    Cancel,
    Failed,
    Finished,
    Judged,
    Order,
    PermittedAsk,
    Quoted,
    Restarted,
    Token,
)
from lms_desktop.translation import N_
from lms_desktop.trust import wire
from lms_desktop.trust.asks import REASON_LENGTH, UNSUPPORTED, Answer, Ask, QuotedPassage, Verdict
from lms_desktop.trust.primitives import SigningKey

GRACE_S = 5.0
PER_STUDENT = 3
AT_ONCE = 160
QUARANTINED = 256
HANDED_BACK = 256


@dataclass(slots=True)
class OpenQuestion:
    """One that has not ended. `sent`: the present worker has it; `begun`: it works on it; `position`: in the
    model's queue, 0 outside of it; `leaving`: it is being handed back; `crashes` counts the workers that died
    meanwhile."""

    permit: TutorPermit
    stream: Stream
    deadline: float
    sent: bool = False
    begun: bool = False
    position: int = 0
    leaving: bool = False
    crashes: int = 0
    streamed: bool = False
    judged: Judged | None = None
    sources: tuple[QuotedPassage, ...] = field(default=())

    @property
    def ask(self) -> Ask:
        return self.permit.ask


class Answering:
    """Takes questions while there is a worker to give them to; `send` hands one over, False where it cannot
    now.

    Drive it with `heard` (what the worker says), `worker_ended`, and `tick` each second.
    """

    def __init__(
        self,
        machine: int,
        key: SigningKey,
        cluster_id: bytes,
        permission: Permission,
        send: Callable[[Order], bool],
        now_ms: Callable[[], int],
        timeouts: Timeouts = DEFAULT_TIMEOUTS,
    ) -> None:
        self._timeouts = timeouts
        self._machine = machine
        self._key = key
        self._cluster_id = cluster_id
        self._permission = permission
        self._send = send
        self._now_ms = now_ms
        self._questions: dict[bytes, OpenQuestion] = {}
        self._digests: dict[bytes, bytes] = {}
        self._quarantine: dict[bytes, None] = {}
        self._handed_back: deque[bytes] = deque(maxlen=HANDED_BACK)
        self._moving_until = 0.0
        self.streams = Streams()
        self.held = False
        """While true nothing more is handed to the worker, because it is about to be replaced."""

    @property
    def open(self) -> int:
        """How many questions have not ended."""
        return len(self._questions)

    @property
    def at_worker(self) -> int:
        """How many of them the worker has."""
        return sum(question.sent for question in self._questions.values())

    # --- from who asks ---

    def ask(self, raw: bytes, owner: int) -> None:
        """Take a question that machine `owner` brings, once, however often it does. Raises PeerError where it
        may not be asked or too many wait, WireError."""
        ask = Ask.parse(raw)
        digest = ask.digest(self._cluster_id)
        if ask.ask_id in self._digests:
            if self._digests[ask.ask_id] != digest or self.streams.get(ask.ask_id, owner) is None:
                raise PeerError("not_allowed", N_("Another question has this number"))
            return
        if sum(each.ask.author == ask.author for each in self._questions.values()) >= PER_STUDENT:
            raise PeerError("busy", N_("Your earlier questions are still being answered"))
        if len(self._questions) >= AT_ONCE:
            raise PeerError(
                "busy", N_("Too many questions wait for the tutor"), next_step=N_("Ask again in a moment.")
            )
        permit = self._permission.check(raw)
        stream = self.streams.open(ask.ask_id, owner)
        self._digests[ask.ask_id] = digest
        question = OpenQuestion(permit, stream, time.monotonic() + self._timeouts.answer_deadline_s)
        self._questions[ask.ask_id] = question
        if _fingerprint(ask) in self._quarantine:
            self._fail(
                question,
                "crashed",
                N_("This question stopped the tutor twice: it is not tried again."),
                False,
            )
        else:
            stream.add(Accepted(self.open - 1, 0))
            self.dispatch()

    def cancel(self, ask_id: bytes, owner: int) -> None:
        """End a question early, if that machine asked it."""
        question = self._questions.get(ask_id)
        if question is not None and question.stream.owner == owner:
            self._cancel(question)

    def _cancel(self, question: OpenQuestion) -> None:
        self._fail(question, "cancelled", N_("The question was stopped."), True)

    # --- to and from the worker ---

    def dispatch(self) -> None:
        """Hand over what waits. Of those during which a worker died, one at a time."""
        if self.held:
            return
        suspect = any(each.sent and each.crashes for each in self._questions.values())
        for question in list(self._questions.values()):
            if question.sent or (question.crashes and suspect):
                continue
            ask = question.ask
            question.sent = self._send(
                PermittedAsk(
                    ask.ask_id,
                    ask.author,
                    ask.course,
                    ask.assignment,
                    ask.text,
                    ask.history,
                    question.permit.hints_only,
                    ask.confirmed,
                    tuple(sorted(question.permit.closed)),
                    max(1, int((question.deadline - time.monotonic()) * 1000)),
                    question.permit.steps,
                    tuple(sorted(question.permit.solutions)),
                    ask.shown,
                )
            )
            if not question.sent:
                return
            suspect = suspect or bool(question.crashes)

    def heard(self, news: AskUpdate) -> None:
        """What the worker says of a question; of one that ended already, nothing."""
        question = self._questions.get(news.id)
        if question is None or not question.sent:
            return
        update = news.update
        match update:
            case Finished():
                question.sent = False
                self._answer(question, update)
                return
            case Failed(code="cancelled") if question.leaving:
                self._handed_back.append(news.id)
                self._moving_until = time.monotonic() + self._timeouts.rebalance_cooldown_s
                self._forget(question)
                return
            case Failed() | Busy():
                question.sent = False
                self._end(question, update)
                return
            case Accepted(position=position):
                question.begun = question.begun or position == 0
                question.position = position
            case Judged():
                if question.judged == update:  # the next worker found the same
                    return
                question.judged = update
            case Quoted(sources=sources):
                if question.sources == sources:
                    return
                question.sources = sources
            case Token():
                question.streamed = True
        question.stream.add(update)

    def worker_ended(self, by_its_fault: bool) -> None:
        """The worker is gone, and what it had with it."""
        for question in list(self._questions.values()):
            begun = question.sent and question.begun
            question.sent = question.begun = question.leaving = False
            question.position = 0
            if not begun or not by_its_fault:
                continue
            question.crashes += 1
            if question.crashes > 1:
                self._quarantine[_fingerprint(question.ask)] = None
                if len(self._quarantine) > QUARANTINED:
                    del self._quarantine[next(iter(self._quarantine))]
                self._fail(
                    question,
                    "crashed",
                    N_("The tutor stopped twice while it answered this question. Ask the instructor."),
                    False,
                )
            elif question.streamed:
                question.streamed = False
                question.stream.add(Restarted(N_("The tutor stopped and begins the answer again.")))

    def end_all(self, words: str) -> None:
        """No worker will come: every question ends, to be asked again."""
        for question in list(self._questions.values()):
            self._fail(question, "interrupted", words, True)

    def give_up(self) -> None:
        """Others answer from now on: this machine knows its questions no more, so that they are handed over
        there."""
        for question in list(self._questions.values()):
            if question.sent:
                self._send(Cancel(question.ask.ask_id))
            self._forget(question)

    def share_with(self, load: int) -> None:
        """Another host has `load` questions: hand back the last that wait for the model here, until it would
        have as many. Each is forgotten once the worker has let go of it, and then handed over anew."""
        questions = self._questions.values()
        if time.monotonic() < self._moving_until or any(each.leaving for each in questions):
            return
        waiting = sorted(filter(self._may_leave, questions), key=lambda each: -each.position)
        for question in waiting[: max(0, self.open - load) // 2]:
            question.leaving = self._send(Cancel(question.ask.ask_id))

    def _may_leave(self, question: OpenQuestion) -> bool:
        """Not one that came back, that may have ended a worker, or that was to try this very machine."""
        ask = question.ask
        stays = ask.ask_id in self._handed_back or question.crashes or ask.course == SAMPLE_COURSE
        return question.position > 0 and not stays

    def _forget(self, question: OpenQuestion) -> None:
        ask_id = question.ask.ask_id
        del self._questions[ask_id], self._digests[ask_id]
        self.streams.forget(ask_id)

    def tick(self) -> None:
        """Each second: deadlines, askers that are gone, old streams."""
        now = time.monotonic()
        for question in list(self._questions.values()):
            if now > question.deadline + (GRACE_S if question.sent else 0):
                self._fail(question, "deadline", N_("The answer took too long. Ask again later."), True)
            elif now - question.stream.polled > self._timeouts.answer_abandoned_after_s:
                self._cancel(question)
        self.streams.sweep()
        for ask_id in [each for each in self._digests if each not in self.streams]:
            del self._digests[ask_id]
        self.dispatch()

    # --- the end of a question ---

    def _answer(self, question: OpenQuestion, done: Finished) -> None:
        judged, ask = question.judged, question.ask
        if judged is None:
            self._fail(question, "interrupted", N_("The tutor gave no judgement. Ask again."), True)
            return
        sources = question.sources
        if judged.verdict is not Verdict.ANSWERED:
            sources = () if judged.nearest is None else (judged.nearest,)
        try:
            answer = Answer(
                machine=self._machine,
                ask_digest=ask.digest(self._cluster_id),
                time_ms=self._now_ms(),
                verdict=judged.verdict,
                score=judged.score,
                reason=judged.reason[:REASON_LENGTH],
                engine=done.engine,
                text=done.text,
                sources=sources,
                unsupported=done.unsupported[:UNSUPPORTED],
            ).sign(self._cluster_id, self._key)
        except (wire.WireError, ValueError):
            self._fail(question, "too_long", N_("The answer does not fit. Ask for less at once."), True)
            return
        self._end(question, Answered(answer.raw))

    def _fail(self, question: OpenQuestion, code: str, words: str, retryable: bool) -> None:
        self._end(question, Failed(code, words, retryable))

    def _end(self, question: OpenQuestion, end: Answered | Failed | Busy) -> None:
        ask_id = question.ask.ask_id
        del self._questions[ask_id]
        question.stream.add(end)
        if question.sent:
            self._send(Cancel(ask_id))
        self.dispatch()


def _fingerprint(ask: Ask) -> bytes:
    """What is asked, whoever asks it."""
    asked = wire.encode((ask.course, ask.assignment, ask.text, ask.history, ask.shown))
    return hashlib.blake2b(asked, digest_size=16).digest()
