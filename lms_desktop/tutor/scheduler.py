"""Whose answer goes on next: a class's asks share one model, fairly, a step at a time.

Each step is one forward pass: every running answer gets its next token, and newcomers' prompts are read
beside them until the pass is full, so that a crowd of newcomers never stalls those who read already.
Students take turns; each has one answer running and two waiting at most. No I/O, no torch, no thread: whoever
owns it calls `step`.

Answers repeat much of their passages, and a pass takes several tokens of few rows nearly as fast as one. So
what follows an answer's last tokens in its prompt is given as a guess, and kept as far as the model would
have written it (speculative decoding by prompt lookup: Leviathan et al., 2023; Saxena, 2023).
"""

import time
from collections import OrderedDict, deque
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Final, NamedTuple, Protocol

from lms_desktop.protocol.tutor import Accepted, AskUpdate, Busy

SLOTS: Final = 32
QUEUED: Final = 128
QUEUED_EACH: Final = 2
STEP_TOKENS: Final = 256  # in a full pass, at least
MOST_STEP_TOKENS: Final = 1_024
STEP_PRODUCTS: Final = 10**11  # of a weight and a number: about a second of two cores
GUESS_TOKENS: Final = 5
GUESS_AFTER: Final = 3  # tokens of an answer that stand so in its prompt
GUESSING: Final = 4  # answers at most; of more, the wrong guesses cost what the right ones save
_ASSUMED_S: Final = 10.0  # an answer's duration before one has been seen
_WEIGHT: Final = 0.2  # of the latest answer in the mean duration

CANCELLED, DEADLINE, OUT_OF_MEMORY = "cancelled", "deadline", "out_of_memory"
COMPLETE, LENGTH = "complete", "length"


def step_tokens(parameters: int) -> int:
    """How many tokens fill a pass of a model of that size. The more, the sooner a class has its first words,
    and the longer each of those who have them waits for the next."""
    return max(STEP_TOKENS, min(MOST_STEP_TOKENS, STEP_PRODUCTS // parameters))


class OutOfMemory(Exception):
    """The engine could not get memory for a step."""


class RowInput(NamedTuple):
    """Tokens for a row of an engine, and a guess of those that follow them."""

    row: Any
    tokens: Sequence[int]
    guess: Sequence[int] = ()

    def answer(self, likeliest: Iterator[int]) -> list[int]:
        """What of the guess is right, and the token after that. Takes from `likeliest` the token after
        `tokens`, and that after each of the guess."""
        found = list(islice(likeliest, len(self.guess) + 1))
        wrong = (place for place, token in enumerate(self.guess) if token != found[place])
        return found[: next(wrong, len(self.guess)) + 1]


class ForwardPass(NamedTuple):
    """Inputs end to end: their tokens and guesses, the position of each in its row, the places of those whose
    successor is wanted, and where each input begins, with the end of the last."""

    tokens: list[int]
    positions: list[int]
    scored: list[int]
    begins: list[int]

    @classmethod
    def of(cls, pieces: Sequence[RowInput]) -> "ForwardPass":
        """Each row has a `length`: the tokens that it holds."""
        laid = cls([], [], [], [0])
        for row, tokens, guess in pieces:
            laid.tokens.extend([*tokens, *guess])
            laid.positions.extend(range(row.length, row.length + len(tokens) + len(guess)))
            laid.scored.extend(range(len(laid.tokens) - len(guess) - 1, len(laid.tokens)))
            laid.begins.append(len(laid.tokens))
        return laid


class Engine(Protocol):
    """What computes: `openvino_engine.PagedBatch`, `torch_engine.Batch`."""

    def row(self, room: int) -> Any:
        """Return an empty row for that many tokens. Raises OutOfMemory."""
        ...

    def skip_known(self, row: Any, tokens: Sequence[int]) -> Sequence[int]:
        """Append what needs no pass, for another row has read it; return the rest, one token at least."""
        ...

    def forward(self, pieces: Sequence[RowInput]) -> list[list[int]]:
        """Return each piece's `answer`, greedily. Its row, which stands in no other piece, has its tokens
        then, and the answer but for its last. Raises OutOfMemory: no row has changed."""
        ...


@dataclass(frozen=True, slots=True)
class NextToken:
    """The next token of an answer; a step may bring several."""

    id: bytes
    token: int


@dataclass(frozen=True, slots=True)
class Ended:
    """The answer ended: complete (a stop token or `finish`), length, cancelled, deadline, out_of_memory."""

    id: bytes
    reason: str


Event = NextToken | Ended | AskUpdate


@dataclass(slots=True, eq=False)
class _Ask:
    id: bytes
    student: int
    prompt: tuple[int, ...]
    unread: Sequence[int]  # what the model is given next: the prompt's rest, then the last token made
    most: int
    deadline: float
    position: int = -1
    row: Any = None
    made: list[int] = field(default_factory=list)
    began: float = 0.0

    def guess(self) -> Sequence[int]:
        """What the prompt has after the answer's last tokens; one more token has room beyond it."""
        last, most = tuple(self.made[-GUESS_AFTER:]), min(GUESS_TOKENS, self.most - len(self.made) - 1)
        ends = range(GUESS_AFTER, len(self.prompt))
        end = next((end for end in ends if self.prompt[end - GUESS_AFTER : end] == last), ends.stop)
        return self.prompt[end : end + most]


@dataclass(slots=True)
class Scheduler:
    """Exactly one of Ended and Busy ends each ask. Times are the clock's seconds."""

    engine: Engine
    stop_tokens: Collection[int] = ()
    slots: int = SLOTS
    step_tokens: int = STEP_TOKENS
    clock: Callable[[], float] = time.monotonic
    _waiting: "OrderedDict[int, deque[_Ask]]" = field(
        default_factory=OrderedDict
    )  # students in order of their turn
    _running: list[_Ask] = field(default_factory=list)  # in order of their start
    _events: list[Event] = field(default_factory=list)
    _duration: float = _ASSUMED_S
    _full_pass_s: float = 1.0  # of the last one
    _made: int = 0  # tokens of answers
    _worked: float = 0.0  # seconds that they and their prompts took
    _lent: int = field(init=False)  # slots, at present
    _full: bool = False  # the engine had no room for one more row, and none has ended since

    def __post_init__(self) -> None:
        self._lent = self.slots

    @property
    def queued(self) -> int:
        return sum(map(len, self._waiting.values()))

    @property
    def active(self) -> int:
        return len(self._running)

    @property
    def idle(self) -> bool:
        """Whether a step would do nothing."""
        return not (self._running or self._waiting or self._events)

    @property
    def speed(self) -> int:
        """How many tokens a second answers have had, together; 0 before the first."""
        return round(self._made / self._worked) if self._worked else 0

    def submit(self, ask_id: bytes, student: int, prompt: Sequence[int], most: int, deadline: float) -> None:
        """Take an ask for at most `most` tokens after the prompt. An id that is here is not taken twice."""
        if any(ask.id == ask_id for ask in self._all()):
            return
        theirs = self._waiting.get(student, ())
        if self.queued >= QUEUED or len(theirs) >= QUEUED_EACH + (not self._runs(student)):
            self._events.append(AskUpdate(ask_id, Busy()))
            return
        ask = _Ask(ask_id, student, tuple(prompt), tuple(prompt), most, deadline)
        self._waiting.setdefault(student, deque()).append(ask)

    def cancel(self, ask_id: bytes) -> None:
        """End an ask because nobody waits for it; an unknown id is none any more."""
        self._end_id(ask_id, CANCELLED)

    def finish(self, ask_id: bytes) -> None:
        """End a running answer as complete: its text says that it is."""
        self._end_id(ask_id, COMPLETE)

    def step(self) -> list[Event]:
        """Do the next piece of work, one forward pass at most, and return what happened.

        What is known before the pass (positions, ends) is returned at once; the next call makes the pass.
        """
        now = self.clock()
        for ask in [ask for ask in self._all() if ask.deadline <= now]:
            self._end(ask, DEADLINE)
        self._admit(now)
        self._place()
        if not self._events and self._running:
            self._advance()
            self._worked += self.clock() - now
        events, self._events = self._events, []
        return events

    # --- turns ---

    def _all(self) -> Iterator[_Ask]:
        yield from self._running
        for asks in self._waiting.values():
            yield from asks

    def _runs(self, student: int) -> bool:
        return any(ask.student == student for ask in self._running)

    def _make_room(self) -> int:
        """Skip what the engine knows of the prompts; return how many tokens the next pass has left then."""
        for ask in self._running:
            if not ask.made:
                ask.unread = self.engine.skip_known(ask.row, ask.unread)
        return self.step_tokens - sum(len(ask.unread) for ask in self._running)

    def _admit(self, now: float) -> None:
        """Begin those whom the next pass reads; who waits can still be answered by another host."""
        if not self._running:
            self._lent = self.slots  # memory that lacked may be there again
        while self._make_room() > 0 and len(self._running) < self._lent and not self._full:
            student = next((each for each in self._waiting if not self._runs(each)), None)
            if student is None:
                return
            asks = self._waiting[student]
            ask = asks[0]
            try:
                ask.row = self.engine.row(len(ask.prompt) + ask.most)
            except OutOfMemory:
                if self._running:
                    self._full = True
                else:
                    self._end(ask, OUT_OF_MEMORY)
                return
            asks.popleft()
            self._waiting.move_to_end(student)
            if not asks:
                del self._waiting[student]
            ask.began = now
            self._running.append(ask)

    def _order(self) -> Iterator[_Ask]:
        """Those who wait, as their turns will come: the first of each student, then the second."""
        for place in range(QUEUED_EACH + 1):
            for asks in self._waiting.values():
                if place < len(asks):
                    yield asks[place]

    def _place(self) -> None:
        places = [(ask, 0) for ask in self._running]
        places += [(ask, position) for position, ask in enumerate(self._order(), 1)]
        ahead = 0
        for ask, position in places:
            if ask.position != position:
                ask.position = position
                eta = self._eta(position, ahead) if position else 0
                self._events.append(AskUpdate(ask.id, Accepted(position, eta)))
            ahead += len(ask.unread)

    def _eta(self, position: int, ahead: int) -> int:
        """Milliseconds until a slot is free and the tokens ahead are read."""
        for_slot = position * self._duration / (len(self._running) if self._full else self._lent)
        return round(1000 * max(for_slot, ahead / self.step_tokens * self._full_pass_s))

    # --- work ---

    def _advance(self) -> None:
        try:
            self._pass()
        except OutOfMemory:
            self._end(self._running[-1], OUT_OF_MEMORY)
            self._lent = max(1, self._lent // 2)
            if self._running:
                try:
                    self._pass()
                except OutOfMemory:
                    for ask in tuple(self._running):
                        self._end(ask, OUT_OF_MEMORY)

    def _pass(self) -> None:
        """One forward pass over each answer's last token, and as much of the prompts as fills it. Full passes
        are of one size, for an engine prepares itself anew for each."""
        budget = self.step_tokens - sum(bool(ask.made) for ask in self._running)
        guesses = len(self._running) <= GUESSING and all(ask.made for ask in self._running)
        given: dict[_Ask, RowInput] = {}
        for ask in self._running:
            if ask.made:
                given[ask] = RowInput(ask.row, ask.unread, ask.guess() if guesses else ())
            elif budget > 0:
                given[ask] = RowInput(ask.row, ask.unread[:budget])
                budget -= len(given[ask].tokens)
        began = self.clock()
        answers = self.engine.forward(list(given.values()))
        if budget <= 0:
            self._full_pass_s = self.clock() - began
        for (ask, piece), tokens in zip(given.items(), answers, strict=True):
            ask.unread = ask.unread[len(piece.tokens) :]
            if not ask.unread:
                self._take(ask, tokens)

    def _take(self, ask: _Ask, tokens: Sequence[int]) -> None:
        for token in tokens:
            if token in self.stop_tokens:
                self._end(ask, COMPLETE)
                return
            ask.made.append(token)
            self._made += 1
            self._events.append(NextToken(ask.id, token))
        ask.unread = tokens[-1:]
        if len(ask.made) == ask.most:
            self._end(ask, LENGTH)

    def _end_id(self, ask_id: bytes, reason: str) -> None:
        ask = next((ask for ask in self._all() if ask.id == ask_id), None)
        if ask is not None:
            self._end(ask, reason)

    def _end(self, ask: _Ask, reason: str) -> None:
        if ask in self._running:
            self._running.remove(ask)
            ask.row, self._full = None, False
            if reason in (COMPLETE, LENGTH):
                self._duration += _WEIGHT * (self.clock() - ask.began - self._duration)
        else:
            asks = self._waiting[ask.student]
            asks.remove(ask)
            if not asks:
                del self._waiting[ask.student]
        self._events.append(Ended(ask.id, reason))
