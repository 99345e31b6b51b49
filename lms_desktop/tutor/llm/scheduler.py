"""Continuous batching of generation requests, with fair queueing between students.

Each step is one forward pass. Every running sequence decodes a token, and the rest of the token budget goes
to chunked prefill, so new requests never stall answers that are already streaming. Students are served
round-robin, each with at most one running and two queued requests. The scheduler has no I/O or threads; its
owner calls `step`.

Answers often copy from their passages, and in a small batch extra tokens are almost free. The scheduler
therefore drafts tokens from the prompt and keeps those that the model agrees with (speculative decoding by
prompt lookup: Leviathan et al., 2023; Saxena, 2023).
"""

import time
from collections import OrderedDict, deque
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, Final, NamedTuple, Protocol

from lms_desktop.protocol.tutor import QuestionQueued, QuestionUpdate, WorkerBusy

MAX_RUNNING: Final = 32
MAX_QUEUED: Final = 128
MAX_QUEUED_PER_STUDENT: Final = 2
MIN_STEP_TOKENS: Final = 256
MAX_STEP_TOKENS: Final = 1_024
STEP_MULTIPLY_ADDS: Final = 10**11  # about one second on two cores
MAX_DRAFT_TOKENS: Final = 5
LOOKUP_NGRAM: Final = 3  # trailing tokens that must match the prompt
MAX_SPECULATIVE_BATCH: Final = 4  # in larger batches, rejected drafts cancel out the gain
_INITIAL_DURATION_S: Final = 10.0  # estimate until an answer has been timed
_DURATION_SMOOTHING: Final = 0.2  # weight in the exponential moving average

CANCELLED, DEADLINE, OUT_OF_MEMORY = "cancelled", "deadline", "out_of_memory"
COMPLETE, LENGTH = "complete", "length"


def step_token_budget(parameters: int) -> int:
    """Return the number of tokens per forward pass for a model with this many parameters.

    A larger budget shortens the time to first token but increases inter-token latency.
    """
    return max(MIN_STEP_TOKENS, min(MAX_STEP_TOKENS, STEP_MULTIPLY_ADDS // parameters))


class OutOfMemoryError(Exception):
    """The engine could not allocate memory for a sequence or a forward pass."""


class RowInput(NamedTuple):
    """New tokens for one sequence (a row of the batch), with a speculative draft of what follows."""

    row: Any
    tokens: Sequence[int]
    draft: Sequence[int] = ()

    def verify_draft(self, predictions: Iterator[int]) -> list[int]:
        """Return the accepted prefix of the draft plus one more token.

        Consumes `len(draft) + 1` items from `predictions`, the model's argmax at each scored position.
        """
        predicted = list(islice(predictions, len(self.draft) + 1))
        mismatches = (index for index, token in enumerate(self.draft) if token != predicted[index])
        return predicted[: next(mismatches, len(self.draft)) + 1]


class PackedBatch(NamedTuple):
    """The inputs of one forward pass, concatenated without padding.

    Attributes:
        tokens: Each row's new tokens followed by its draft.
        positions: The position of each token within its sequence.
        scored: Indices into `tokens` at which the next token is predicted.
        offsets: The start of each row in `tokens`, followed by the total length.
    """

    tokens: list[int]
    positions: list[int]
    scored: list[int]
    offsets: list[int]

    @classmethod
    def pack(cls, inputs: Sequence[RowInput]) -> "PackedBatch":
        """Concatenate the inputs. Each row must have a `length`, its number of cached tokens."""
        batch = cls([], [], [], [0])
        for row, tokens, draft in inputs:
            batch.tokens.extend([*tokens, *draft])
            batch.positions.extend(range(row.length, row.length + len(tokens) + len(draft)))
            batch.scored.extend(range(len(batch.tokens) - len(draft) - 1, len(batch.tokens)))
            batch.offsets.append(len(batch.tokens))
        return batch


class Engine(Protocol):
    """An inference backend, such as `OpenVinoEngine` or `TorchEngine`."""

    def allocate_row(self, capacity: int) -> Any:
        """Allocate KV cache for a sequence of up to `capacity` tokens, or raise `OutOfMemoryError`."""
        ...

    def skip_cached_prefix(self, row: Any, tokens: Sequence[int]) -> Sequence[int]:
        """Extend the row from the prefix cache and return the remaining tokens (at least one)."""
        ...

    def forward(self, inputs: Sequence[RowInput]) -> list[list[int]]:
        """Run one greedy forward pass and return each input's `verify_draft` result.

        A row may appear only once. Afterwards it holds its input and all of its output but the last token.

        Raises:
            OutOfMemoryError: No row has been modified.
        """
        ...


@dataclass(frozen=True, slots=True)
class NextToken:
    """A generated token. One step can produce several for the same request."""

    id: bytes
    token: int


@dataclass(frozen=True, slots=True)
class GenerationEnded:
    """A request ended: complete (a stop token or `finish`), length, cancelled, deadline or out_of_memory."""

    id: bytes
    reason: str


SchedulerEvent = NextToken | GenerationEnded | QuestionUpdate


@dataclass(slots=True, eq=False)
class _Request:
    id: bytes
    student: int
    prompt: tuple[int, ...]
    pending: Sequence[int]  # next input: the rest of the prompt, then the last generated token
    max_tokens: int
    deadline: float
    position: int = -1
    row: Any = None
    generated: list[int] = field(default_factory=list)
    started_at: float = 0.0

    def propose_draft(self) -> Sequence[int]:
        """Return the prompt's continuation of the last generated n-gram, leaving space for one more token."""
        ngram, limit = (
            tuple(self.generated[-LOOKUP_NGRAM:]),
            min(MAX_DRAFT_TOKENS, self.max_tokens - len(self.generated) - 1),
        )
        ends = range(LOOKUP_NGRAM, len(self.prompt))
        end = next((end for end in ends if self.prompt[end - LOOKUP_NGRAM : end] == ngram), ends.stop)
        return self.prompt[end : end + limit]


@dataclass(slots=True)
class Scheduler:
    """Runs requests on an engine. Each ends with exactly one `GenerationEnded` or `WorkerBusy`.

    All times are in seconds on `clock`.
    """

    engine: Engine
    stop_tokens: Collection[int] = ()
    slots: int = MAX_RUNNING
    step_tokens: int = MIN_STEP_TOKENS
    clock: Callable[[], float] = time.monotonic
    _waiting: "OrderedDict[int, deque[_Request]]" = field(
        default_factory=OrderedDict
    )  # by student, in round-robin order
    _running: list[_Request] = field(default_factory=list)  # in admission order
    _events: list[SchedulerEvent] = field(default_factory=list)
    _mean_duration_s: float = _INITIAL_DURATION_S
    _full_pass_s: float = 1.0  # most recent measurement
    _generated_tokens: int = 0
    _compute_s: float = 0.0  # prefill and decoding
    _slot_limit: int = field(init=False)  # at most `slots`; halved on running out of memory
    _is_cache_full: bool = False  # an allocation failed and no request has ended since

    def __post_init__(self) -> None:
        self._slot_limit = self.slots

    @property
    def queued(self) -> int:
        return sum(map(len, self._waiting.values()))

    @property
    def active(self) -> int:
        return len(self._running)

    @property
    def is_idle(self) -> bool:
        """Whether `step` has nothing to do."""
        return not (self._running or self._waiting or self._events)

    @property
    def tokens_per_second(self) -> int:
        """The total throughput across requests, or 0 before the first token."""
        return round(self._generated_tokens / self._compute_s) if self._compute_s else 0

    def submit(
        self, request_id: bytes, student: int, prompt: Sequence[int], max_tokens: int, deadline: float
    ) -> None:
        """Queue a request, or reject it as busy if the queue is full. Duplicate IDs are ignored."""
        if any(request.id == request_id for request in self._all_requests()):
            return
        student_queue = self._waiting.get(student, ())
        if self.queued >= MAX_QUEUED or len(student_queue) >= MAX_QUEUED_PER_STUDENT + (
            not self._has_running_request(student)
        ):
            self._events.append(QuestionUpdate(request_id, WorkerBusy()))
            return
        request = _Request(request_id, student, tuple(prompt), tuple(prompt), max_tokens, deadline)
        self._waiting.setdefault(student, deque()).append(request)

    def cancel(self, request_id: bytes) -> None:
        """Cancel a queued or running request. Unknown IDs are ignored."""
        self._end_by_id(request_id, CANCELLED)

    def finish(self, request_id: bytes) -> None:
        """End a request early and report it as complete."""
        self._end_by_id(request_id, COMPLETE)

    def step(self) -> list[SchedulerEvent]:
        """Run at most one forward pass and return the resulting events.

        If there are already events to report, such as new queue positions, the pass waits until the next
        call.
        """
        now = self.clock()
        for request in [request for request in self._all_requests() if request.deadline <= now]:
            self._end(request, DEADLINE)
        self._admit(now)
        self._report_positions()
        if not self._events and self._running:
            self._advance()
            self._compute_s += self.clock() - now
        events, self._events = self._events, []
        return events

    # --- queueing ---

    def _all_requests(self) -> Iterator[_Request]:
        yield from self._running
        for requests in self._waiting.values():
            yield from requests

    def _has_running_request(self, student: int) -> bool:
        return any(request.student == student for request in self._running)

    def _apply_prefix_cache(self) -> int:
        """Skip cached prompt prefixes and return the unused token budget of the next pass."""
        for request in self._running:
            if not request.generated:
                request.pending = self.engine.skip_cached_prefix(request.row, request.pending)
        return self.step_tokens - sum(len(request.pending) for request in self._running)

    def _admit(self, now: float) -> None:
        """Admit only the requests that the next pass will reach.

        Queued ones can still move to another host.
        """
        if not self._running:
            self._slot_limit = self.slots  # memory may have been freed since
        while (
            self._apply_prefix_cache() > 0
            and len(self._running) < self._slot_limit
            and not self._is_cache_full
        ):
            student = next(
                (candidate for candidate in self._waiting if not self._has_running_request(candidate)), None
            )
            if student is None:
                return
            requests = self._waiting[student]
            request = requests[0]
            try:
                request.row = self.engine.allocate_row(len(request.prompt) + request.max_tokens)
            except OutOfMemoryError:
                if self._running:
                    self._is_cache_full = True
                else:
                    self._end(request, OUT_OF_MEMORY)
                return
            requests.popleft()
            self._waiting.move_to_end(student)
            if not requests:
                del self._waiting[student]
            request.started_at = now
            self._running.append(request)

    def _queue_order(self) -> Iterator[_Request]:
        """Yield queued requests in round-robin order."""
        for index in range(MAX_QUEUED_PER_STUDENT + 1):
            for requests in self._waiting.values():
                if index < len(requests):
                    yield requests[index]

    def _report_positions(self) -> None:
        positions = [(request, 0) for request in self._running]
        positions += [(request, position) for position, request in enumerate(self._queue_order(), 1)]
        ahead = 0
        for request, position in positions:
            if request.position != position:
                request.position = position
                eta = self._eta(position, ahead) if position else 0
                self._events.append(QuestionUpdate(request.id, QuestionQueued(position, eta)))
            ahead += len(request.pending)

    def _eta(self, position: int, ahead: int) -> int:
        """Estimate the milliseconds until a slot is free and the tokens ahead have been prefilled."""
        for_slot = (
            position
            * self._mean_duration_s
            / (len(self._running) if self._is_cache_full else self._slot_limit)
        )
        return round(1000 * max(for_slot, ahead / self.step_tokens * self._full_pass_s))

    # --- execution ---

    def _advance(self) -> None:
        try:
            self._forward()
        except OutOfMemoryError:
            self._end(self._running[-1], OUT_OF_MEMORY)
            self._slot_limit = max(1, self._slot_limit // 2)
            if self._running:
                try:
                    self._forward()
                except OutOfMemoryError:
                    for request in tuple(self._running):
                        self._end(request, OUT_OF_MEMORY)

    def _forward(self) -> None:
        """Decode every running sequence and fill the remaining budget with prefill.

        Full passes all have the same size because engines compile a kernel for each size.
        """
        budget = self.step_tokens - sum(bool(request.generated) for request in self._running)
        should_speculate = len(self._running) <= MAX_SPECULATIVE_BATCH and all(
            request.generated for request in self._running
        )
        inputs: dict[_Request, RowInput] = {}
        for request in self._running:
            if request.generated:
                inputs[request] = RowInput(
                    request.row, request.pending, request.propose_draft() if should_speculate else ()
                )
            elif budget > 0:
                inputs[request] = RowInput(request.row, request.pending[:budget])
                budget -= len(inputs[request].tokens)
        started_at = self.clock()
        outputs = self.engine.forward(list(inputs.values()))
        if budget <= 0:
            self._full_pass_s = self.clock() - started_at
        for (request, row_input), tokens in zip(inputs.items(), outputs, strict=True):
            request.pending = request.pending[len(row_input.tokens) :]
            if not request.pending:
                self._append_tokens(request, tokens)

    def _append_tokens(self, request: _Request, tokens: Sequence[int]) -> None:
        for token in tokens:
            if token in self.stop_tokens:
                self._end(request, COMPLETE)
                return
            request.generated.append(token)
            self._generated_tokens += 1
            self._events.append(NextToken(request.id, token))
        request.pending = tokens[-1:]
        if len(request.generated) == request.max_tokens:
            self._end(request, LENGTH)

    def _end_by_id(self, request_id: bytes, reason: str) -> None:
        request = next((request for request in self._all_requests() if request.id == request_id), None)
        if request is not None:
            self._end(request, reason)

    def _end(self, request: _Request, reason: str) -> None:
        if request in self._running:
            self._running.remove(request)
            request.row, self._is_cache_full = None, False
            if reason in (COMPLETE, LENGTH):
                self._mean_duration_s += _DURATION_SMOOTHING * (
                    self.clock() - request.started_at - self._mean_duration_s
                )
        else:
            requests = self._waiting[request.student]
            requests.remove(request)
            if not requests:
                del self._waiting[request.student]
        self._events.append(GenerationEnded(request.id, reason))
