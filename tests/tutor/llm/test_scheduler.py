"""The scheduler: batching does not change output, queueing is fair, and every request ends exactly once."""

import random
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.protocol.tutor import QuestionQueued, QuestionUpdate, WorkerBusy
from lms_desktop.tutor.llm.scheduler import (
    MAX_DRAFT_TOKENS,
    MAX_QUEUED,
    MAX_SPECULATIVE_BATCH,
    MIN_STEP_TOKENS,
    GenerationEnded,
    NextToken,
    OutOfMemoryError,
    RowInput,
    Scheduler,
    SchedulerEvent,
    step_token_budget,
)

STOP = 0


@dataclass(slots=True, eq=False)
class FakeRow:
    capacity: int
    state: int = 1
    length: int = 0


@dataclass(slots=True)
class FakeEngine:
    """An engine whose next token is a hash of the previous ones.

    It records the input sizes of each pass and cannot allocate rows of more than `memory` tokens.
    """

    vocab_size: int = 97
    memory: int = 10**9
    stops: bool = False
    passes: list[list[int]] = field(default_factory=list)
    failures: int = 0  # number of upcoming passes that run out of memory
    multiplier: int = 31  # with 0, the next token depends only on the last
    cached_prefix: int = 0  # length of every prompt's cached prefix

    def allocate_row(self, capacity: int) -> FakeRow:
        if capacity > self.memory:
            raise OutOfMemoryError
        return FakeRow(capacity)

    def skip_cached_prefix(self, row: FakeRow, tokens: Sequence[int]) -> Sequence[int]:
        cached = min(max(0, self.cached_prefix - row.length), len(tokens) - 1)
        self._append(row, tokens[:cached])
        return tokens[cached:]

    def forward(self, inputs: Sequence[RowInput]) -> list[list[int]]:
        assert len({id(row_input.row) for row_input in inputs}) == len(inputs)
        if self.failures:
            self.failures -= 1
            raise OutOfMemoryError
        self.passes.append([len(row_input.tokens) + len(row_input.draft) for row_input in inputs])
        outputs = []
        for row_input in inputs:
            predictions = self._append(replace(row_input.row), [*row_input.tokens, *row_input.draft])
            outputs.append(row_input.verify_draft(iter(predictions[len(row_input.tokens) - 1 :])))
            self._append(row_input.row, [*row_input.tokens, *outputs[-1][:-1]])
        return outputs

    def _append(self, row: FakeRow, tokens: Sequence[int]) -> list[int]:
        """Append tokens and return the prediction after each."""
        outputs = []
        for token in tokens:
            row.state = (row.state * self.multiplier + token + 7) % 1_000_003
            outputs.append(row.state % self.vocab_size + (0 if self.stops else 1))
        row.length += len(tokens)
        assert row.length <= row.capacity
        return outputs

    def reference_output(self, prompt: Sequence[int], max_tokens: int) -> list[int]:
        """Return the output for this prompt without batching."""
        row, pending, generated = FakeRow(10**9), list(prompt), []
        for _ in range(max_tokens):
            token = self._append(row, pending)[-1]
            if self.stops and token == STOP:
                break
            generated.append(token)
            pending = [token]
        return generated


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now


def make_id(number: int) -> bytes:
    return number.to_bytes(16, "big")


def run(scheduler: Scheduler) -> list[SchedulerEvent]:
    events: list[SchedulerEvent] = []
    while not scheduler.is_idle:
        events += scheduler.step()
    return events


def tokens_for(events: Sequence[SchedulerEvent], request_id: bytes) -> list[int]:
    return [event.token for event in events if isinstance(event, NextToken) and event.id == request_id]


def end_reasons(events: Sequence[SchedulerEvent]) -> dict[bytes, str]:
    reasons: dict[bytes, str] = {}
    for event in events:
        reason = event.reason if isinstance(event, GenerationEnded) else "rejected" if is_busy(event) else ""
        if reason:
            assert event.id not in reasons, "a request must end only once"
            reasons[event.id] = reason
    return reasons


def is_busy(event: SchedulerEvent) -> bool:
    return isinstance(event, QuestionUpdate) and isinstance(event.update, WorkerBusy)


@given(
    requests=st.lists(st.tuples(st.integers(1, 900), st.integers(1, 40)), min_size=1, max_size=40),
    slots=st.integers(1, 32),
    stops=st.booleans(),
    vocab_size=st.sampled_from((3, 97)),  # a tiny vocabulary makes many drafts correct
    seed=st.integers(0, 9),
)
def test_batching_does_not_change_output(
    requests: list[tuple[int, int]], slots: int, stops: bool, vocab_size: int, seed: int
) -> None:
    rng, model = random.Random(seed), FakeEngine(vocab_size, stops=stops)
    scheduler = Scheduler(model, (STOP,), slots)
    prompts = [[rng.randrange(vocab_size + 1) for _ in range(length)] for length, _ in requests]
    for number, (prompt, (_, max_tokens)) in enumerate(zip(prompts, requests, strict=True)):
        scheduler.submit(make_id(number), number, prompt, max_tokens, float("inf"))
    events = run(scheduler)
    assert len(end_reasons(events)) == len(requests)
    for number, (prompt, (_, max_tokens)) in enumerate(zip(prompts, requests, strict=True)):
        assert tokens_for(events, make_id(number)) == model.reference_output(prompt, max_tokens)


def test_prefill_respects_budget_and_never_stalls_decoding() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model)
    scheduler.submit(make_id(0), 0, [1], 200, float("inf"))
    while not any(isinstance(event, NextToken) for event in scheduler.step()):
        pass
    for number in range(1, 9):
        scheduler.submit(make_id(number), number, [2] * 700, 3, float("inf"))
    model.passes.clear()
    for _ in range(40):
        events = scheduler.step()
        assert (
            not events
            or isinstance(events[0], QuestionUpdate | GenerationEnded)
            or tokens_for(events, make_id(0))
        ), "decoding should advance in every step"
    assert {sum(sizes) for sizes in model.passes[: 8 * 700 // MIN_STEP_TOKENS]} == {MIN_STEP_TOKENS}
    assert sum(sum(sizes[1:]) for sizes in model.passes) == 8 * (700 + 2), "each prompt is prefilled once"


@pytest.mark.parametrize(("parameters", "tokens"), [(10**4, 1_024), (2 * 10**8, 500), (7 * 10**9, 256)])
def test_token_budget_shrinks_with_model_size(parameters: int, tokens: int) -> None:
    assert step_token_budget(parameters) == tokens


def test_cached_prefix_does_not_count_against_budget() -> None:
    model = FakeEngine(cached_prefix=MIN_STEP_TOKENS)
    scheduler = Scheduler(model)
    prompt = [2] * (MIN_STEP_TOKENS + MIN_STEP_TOKENS // 4)
    for number in range(4):
        scheduler.submit(make_id(number), number, prompt, 1, float("inf"))
    assert tokens_for(run(scheduler), make_id(3)) == model.reference_output(prompt, 1)
    assert model.passes == [[MIN_STEP_TOKENS // 4] * 4]


@pytest.mark.parametrize(
    ("students", "passes"), [(1, 5), (MAX_SPECULATIVE_BATCH, 5), (MAX_SPECULATIVE_BATCH + 1, 15)]
)
def test_speculative_decoding_is_used_only_in_small_batches(students: int, passes: int) -> None:
    model, max_tokens = FakeEngine(multiplier=0), 3 + 2 * (MAX_DRAFT_TOKENS + 1)
    prompt = [*model.reference_output([1], 40), 1]
    scheduler = Scheduler(model)
    for number in range(students):
        scheduler.submit(make_id(number), number, prompt, max_tokens, float("inf"))
    assert tokens_for(run(scheduler), make_id(0)) == prompt[:max_tokens]
    assert len(model.passes) == passes


def test_students_are_served_round_robin() -> None:
    scheduler = Scheduler(FakeEngine(), slots=1)
    for number, student in enumerate([7, 7, 7, 8, 9]):
        scheduler.submit(make_id(number), student, [1, 2], 2, float("inf"))
    order = [event.id for event in run(scheduler) if isinstance(event, GenerationEnded)]
    assert order == [make_id(0), make_id(3), make_id(4), make_id(1), make_id(2)]


def test_student_is_limited_to_one_running_and_two_queued() -> None:
    scheduler = Scheduler(FakeEngine(), slots=8)
    for number in range(4):
        scheduler.submit(make_id(number), 7, [1], 5, float("inf"))
    events = scheduler.step()
    assert (scheduler.active, scheduler.queued) == (1, 2)
    scheduler.submit(make_id(4), 7, [1], 5, float("inf"))
    events += run(scheduler)
    assert end_reasons(events) == {
        make_id(number): "rejected" if number > 2 else "length" for number in range(5)
    }


def test_full_queue_rejects_requests() -> None:
    scheduler = Scheduler(FakeEngine(), slots=1)
    for number in range(MAX_QUEUED + 1):
        scheduler.submit(make_id(number), number, [1], 1, float("inf"))
    (rejected,) = [
        event for event in scheduler.step() if isinstance(event, QuestionUpdate) and is_busy(event)
    ]
    assert rejected.id == make_id(MAX_QUEUED)
    assert set(end_reasons(run(scheduler)).values()) == {"length"}


def test_duplicate_id_is_ignored() -> None:
    scheduler = Scheduler(FakeEngine(), slots=1)
    for _ in range(2):
        scheduler.submit(make_id(0), 0, [1], 2, float("inf"))
        scheduler.submit(make_id(1), 1, [1], 2, float("inf"))
    assert end_reasons(run(scheduler)) == {make_id(0): "length", make_id(1): "length"}


def test_queue_position_and_eta_are_reported() -> None:
    scheduler = Scheduler(FakeEngine(), slots=1)
    for number in range(3):
        scheduler.submit(make_id(number), number, [1], 2, float("inf"))
    positions: dict[bytes, list[int]] = {}
    for event in run(scheduler):
        if isinstance(event, QuestionUpdate) and isinstance(event.update, QuestionQueued):
            positions.setdefault(event.id, []).append(event.update.position)
            assert (event.update.eta_ms > 0) == (event.update.position > 0)
    assert positions == {make_id(0): [0], make_id(1): [1, 0], make_id(2): [2, 1, 0]}


def test_requests_beyond_next_pass_stay_queued() -> None:
    scheduler = Scheduler(FakeEngine())
    for number, passes in enumerate((0.5, 1.5, 1, 1)):
        scheduler.submit(make_id(number), number, [2] * int(passes * MIN_STEP_TOKENS), 9, float("inf"))
    updates = [event.update for event in scheduler.step() if isinstance(event, QuestionUpdate)]
    assert updates == [
        QuestionQueued(0, 0),
        QuestionQueued(0, 0),
        QuestionQueued(1, 2_000),
        QuestionQueued(2, 3_000),
    ]


def test_position_is_reported_before_forward_pass() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model)
    scheduler.submit(make_id(0), 0, [1], 9, float("inf"))
    assert scheduler.step() == [QuestionUpdate(make_id(0), QuestionQueued(0, 0))]
    assert not model.passes


def test_cancellation_does_not_affect_other_requests() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model, slots=2)
    prompts = {number: [number, 3] for number in range(4)}
    for number, prompt in prompts.items():
        scheduler.submit(make_id(number), number, prompt, 9, float("inf"))
    events = [*scheduler.step(), *scheduler.step()]
    scheduler.cancel(make_id(0))  # running
    scheduler.cancel(make_id(3))  # queued
    scheduler.cancel(make_id(77))  # unknown
    events += run(scheduler)
    assert end_reasons(events) == {
        make_id(0): "cancelled",
        make_id(3): "cancelled",
        make_id(1): "length",
        make_id(2): "length",
    }
    assert tokens_for(events, make_id(1)) == model.reference_output(prompts[1], 9)
    assert tokens_for(events, make_id(2)) == model.reference_output(prompts[2], 9)


def test_finish_ends_request_as_complete() -> None:
    scheduler = Scheduler(FakeEngine())
    scheduler.submit(make_id(0), 0, [1], 50, float("inf"))
    while not any(isinstance(event, NextToken) for event in scheduler.step()):
        pass
    scheduler.finish(make_id(0))
    assert scheduler.step() == [GenerationEnded(make_id(0), "complete")]


def test_deadline_ends_running_and_queued_requests() -> None:
    clock = Clock()
    scheduler = Scheduler(FakeEngine(), slots=1, clock=clock)
    scheduler.submit(make_id(0), 0, [1], 10**6, clock.now + 5)
    scheduler.submit(make_id(1), 1, [1], 2, clock.now + 5)
    scheduler.submit(make_id(2), 2, [1], 2, clock.now + 50)
    scheduler.step()
    scheduler.step()
    clock.now += 5
    assert end_reasons(run(scheduler)) == {
        make_id(0): "deadline",
        make_id(1): "deadline",
        make_id(2): "length",
    }


def test_out_of_memory_ends_the_newest_and_halves_the_slots() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model, slots=4)
    for number in range(4):
        scheduler.submit(make_id(number), number, [number, 1], 6, float("inf"))
    events = [*scheduler.step(), *scheduler.step()]
    model.failures = 1
    events += run(scheduler)
    assert end_reasons(events) == {
        make_id(3): "out_of_memory",
        **{make_id(number): "length" for number in range(3)},
    }
    assert scheduler.active == 0
    for number in range(3):
        assert tokens_for(events, make_id(number)) == model.reference_output([number, 1], 6)


def test_reduced_slot_limit_resets_when_idle() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model, slots=4)
    for number in range(8):
        scheduler.submit(make_id(number), number, [1], 3 + number, float("inf"))
    scheduler.step()
    model.failures = 1
    scheduler.step()
    model.passes.clear()
    run(scheduler)
    assert max(map(len, model.passes[1:])) <= 3
    assert 2 in map(len, model.passes[3:])
    for number in range(4):
        scheduler.submit(make_id(number), number, [1], 3, float("inf"))
    model.passes.clear()
    run(scheduler)
    assert max(map(len, model.passes)) == 4


def test_repeated_out_of_memory_ends_all_running_requests() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model, slots=2)
    for number in range(2):
        scheduler.submit(make_id(number), number, [1], 6, float("inf"))
    scheduler.step()
    model.failures = 2
    events = run(scheduler)
    scheduler.submit(make_id(2), 2, [1], 6, float("inf"))
    events += run(scheduler)
    assert end_reasons(events) == {
        make_id(0): "out_of_memory",
        make_id(1): "out_of_memory",
        make_id(2): "length",
    }


def test_admission_resumes_when_cache_is_freed() -> None:
    model = FakeEngine()
    scheduler = Scheduler(model)
    scheduler.submit(make_id(0), 0, [1], 3, float("inf"))
    scheduler.submit(make_id(1), 1, [1], 9, float("inf"))
    scheduler.step()
    model.memory = 0
    for number in range(2, 6):
        scheduler.submit(make_id(number), number, [1], 2, float("inf"))
    scheduler.step()
    model.memory = 100
    run(scheduler)
    assert [len(sizes) for sizes in model.passes[:4]] == [2, 2, 2, 5]


def test_oversized_request_fails_without_blocking_queue() -> None:
    scheduler = Scheduler(FakeEngine(memory=100))
    scheduler.submit(make_id(0), 0, [1], 200, float("inf"))
    scheduler.submit(make_id(1), 1, [1], 20, float("inf"))
    assert end_reasons(run(scheduler)) == {make_id(0): "out_of_memory", make_id(1): "length"}


@pytest.mark.parametrize("seed", range(20))
def test_every_request_ends_exactly_once_under_random_events(seed: int) -> None:
    rng, clock, model = random.Random(seed), Clock(), FakeEngine(stops=True, vocab_size=30)
    scheduler = Scheduler(model, (STOP,), slots=rng.randint(1, 6), clock=clock)
    events: list[SchedulerEvent] = []
    for number in range(300):
        match rng.randrange(10):
            case 0 | 1 | 2 | 3:
                prompt = [rng.randrange(30) for _ in range(rng.randint(1, 60))]
                scheduler.submit(
                    make_id(number),
                    rng.randrange(8),
                    prompt,
                    rng.randint(1, 30),
                    clock.now + rng.random() * 30,
                )
            case 4:
                scheduler.cancel(make_id(rng.randrange(number + 1)))
            case 5:
                model.failures = rng.choice((0, 0, 1, 2))
            case _:
                clock.now += rng.random()
                events += scheduler.step()
    submitted = {event.id for event in events if isinstance(event, QuestionUpdate)}
    model.failures = 0
    events += run(scheduler)
    assert submitted <= set(end_reasons(events)), f"seed {seed}"
    assert (scheduler.active, scheduler.queued) == (0, 0)
