"""A class shares one model: every answer is the one it would have got alone, turns are fair, and each ask
ends once.
"""

import random
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.protocol.tutor import Accepted, AskUpdate, Busy
from lms_desktop.tutor.scheduler import (
    GUESS_TOKENS,
    GUESSING,
    QUEUED,
    STEP_TOKENS,
    Ended,
    Event,
    NextToken,
    OutOfMemory,
    RowInput,
    Scheduler,
    step_tokens,
)

STOP = 0


@dataclass(slots=True, eq=False)
class TinyRow:
    room: int
    state: int = 1
    length: int = 0


@dataclass(slots=True)
class TinyModel:
    """A language model small enough to check by hand: the next token is a hash of all before it. It counts
    what it is given, and has memory for so many rows and no more tokens than a row's room.
    """

    words: int = 97
    memory: int = 10**9
    stops: bool = False
    passes: list[list[int]] = field(default_factory=list)
    failures: int = 0  # passes that will fail for lack of memory
    recall: int = 31  # 0: the next token follows from the last alone
    known: int = 0  # tokens at the beginning of each prompt that need no pass

    def row(self, room: int) -> TinyRow:
        if room > self.memory:
            raise OutOfMemory
        return TinyRow(room)

    def skip_known(self, row: TinyRow, tokens: Sequence[int]) -> Sequence[int]:
        known = min(max(0, self.known - row.length), len(tokens) - 1)
        self._read(row, tokens[:known])
        return tokens[known:]

    def forward(self, pieces: Sequence[RowInput]) -> list[list[int]]:
        assert len({id(piece.row) for piece in pieces}) == len(pieces)
        if self.failures:
            self.failures -= 1
            raise OutOfMemory
        self.passes.append([len(piece.tokens) + len(piece.guess) for piece in pieces])
        found = []
        for piece in pieces:
            likeliest = self._read(replace(piece.row), [*piece.tokens, *piece.guess])
            found.append(piece.answer(iter(likeliest[len(piece.tokens) - 1 :])))
            self._read(piece.row, [*piece.tokens, *found[-1][:-1]])
        return found

    def _read(self, row: TinyRow, tokens: Sequence[int]) -> list[int]:
        """Append tokens; return the likeliest after each."""
        found = []
        for token in tokens:
            row.state = (row.state * self.recall + token + 7) % 1_000_003
            found.append(row.state % self.words + (0 if self.stops else 1))
        row.length += len(tokens)
        assert row.length <= row.room
        return found

    def alone(self, prompt: Sequence[int], most: int) -> list[int]:
        """The answer to the prompt by itself."""
        row, piece, made = TinyRow(10**9), list(prompt), []
        for _ in range(most):
            token = self._read(row, piece)[-1]
            if self.stops and token == STOP:
                break
            made.append(token)
            piece = [token]
        return made


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now


def name(number: int) -> bytes:
    return number.to_bytes(16, "big")


def run(scheduler: Scheduler) -> list[Event]:
    events: list[Event] = []
    while not scheduler.idle:
        events += scheduler.step()
    return events


def made(events: Sequence[Event], ask_id: bytes) -> list[int]:
    return [event.token for event in events if isinstance(event, NextToken) and event.id == ask_id]


def ends(events: Sequence[Event]) -> dict[bytes, str]:
    found: dict[bytes, str] = {}
    for event in events:
        reason = event.reason if isinstance(event, Ended) else "refused" if is_busy(event) else ""
        if reason:
            assert event.id not in found, "an ask ends once"
            found[event.id] = reason
    return found


def is_busy(event: Event) -> bool:
    return isinstance(event, AskUpdate) and isinstance(event.update, Busy)


@given(
    asks=st.lists(st.tuples(st.integers(1, 900), st.integers(1, 40)), min_size=1, max_size=40),
    slots=st.integers(1, 32),
    stops=st.booleans(),
    words=st.sampled_from((3, 97)),  # of few words many guesses are right
    seed=st.integers(0, 9),
)
def test_each_answer_is_the_one_it_gets_alone(
    asks: list[tuple[int, int]], slots: int, stops: bool, words: int, seed: int
) -> None:
    chance, model = random.Random(seed), TinyModel(words, stops=stops)
    scheduler = Scheduler(model, (STOP,), slots)
    prompts = [[chance.randrange(words + 1) for _ in range(length)] for length, _ in asks]
    for number, (prompt, (_, most)) in enumerate(zip(prompts, asks, strict=True)):
        scheduler.submit(name(number), number, prompt, most, float("inf"))
    events = run(scheduler)
    assert len(ends(events)) == len(asks)
    for number, (prompt, (_, most)) in enumerate(zip(prompts, asks, strict=True)):
        assert made(events, name(number)) == model.alone(prompt, most)


def test_a_step_reads_no_more_of_the_newcomers_than_its_budget_and_never_stalls_the_others() -> None:
    model = TinyModel()
    scheduler = Scheduler(model)
    scheduler.submit(name(0), 0, [1], 200, float("inf"))
    while not any(isinstance(event, NextToken) for event in scheduler.step()):
        pass
    for number in range(1, 9):
        scheduler.submit(name(number), number, [2] * 700, 3, float("inf"))
    model.passes.clear()
    for _ in range(40):
        events = scheduler.step()
        assert not events or isinstance(events[0], AskUpdate | Ended) or made(events, name(0)), (
            "it goes on each step"
        )
    assert {sum(sizes) for sizes in model.passes[: 8 * 700 // STEP_TOKENS]} == {STEP_TOKENS}
    assert sum(sum(sizes[1:]) for sizes in model.passes) == 8 * (700 + 2), "each prompt is read once"


@pytest.mark.parametrize(("parameters", "tokens"), [(10**4, 1_024), (2 * 10**8, 500), (7 * 10**9, 256)])
def test_the_smaller_a_model_the_more_it_reads_in_a_step(parameters: int, tokens: int) -> None:
    assert step_tokens(parameters) == tokens


def test_what_the_engine_knows_of_prompts_costs_none_of_the_budget() -> None:
    model = TinyModel(known=STEP_TOKENS)
    scheduler = Scheduler(model)
    prompt = [2] * (STEP_TOKENS + STEP_TOKENS // 4)
    for number in range(4):
        scheduler.submit(name(number), number, prompt, 1, float("inf"))
    assert made(run(scheduler), name(3)) == model.alone(prompt, 1)
    assert model.passes == [[STEP_TOKENS // 4] * 4]


@pytest.mark.parametrize(("students", "passes"), [(1, 5), (GUESSING, 5), (GUESSING + 1, 15)])
def test_few_answers_that_repeat_their_prompts_take_several_tokens_a_pass(students: int, passes: int) -> None:
    model, most = TinyModel(recall=0), 3 + 2 * (GUESS_TOKENS + 1)
    prompt = [*model.alone([1], 40), 1]
    scheduler = Scheduler(model)
    for number in range(students):
        scheduler.submit(name(number), number, prompt, most, float("inf"))
    assert made(run(scheduler), name(0)) == prompt[:most]
    assert len(model.passes) == passes


def test_students_take_turns_however_much_one_of_them_asks() -> None:
    scheduler = Scheduler(TinyModel(), slots=1)
    for number, student in enumerate([7, 7, 7, 8, 9]):
        scheduler.submit(name(number), student, [1, 2], 2, float("inf"))
    order = [event.id for event in run(scheduler) if isinstance(event, Ended)]
    assert order == [name(0), name(3), name(4), name(1), name(2)]


def test_one_student_runs_once_and_queues_twice() -> None:
    scheduler = Scheduler(TinyModel(), slots=8)
    for number in range(4):
        scheduler.submit(name(number), 7, [1], 5, float("inf"))
    events = scheduler.step()
    assert (scheduler.active, scheduler.queued) == (1, 2)
    scheduler.submit(name(4), 7, [1], 5, float("inf"))
    events += run(scheduler)
    assert ends(events) == {name(number): "refused" if number > 2 else "length" for number in range(5)}


def test_a_full_queue_takes_no_more() -> None:
    scheduler = Scheduler(TinyModel(), slots=1)
    for number in range(QUEUED + 1):
        scheduler.submit(name(number), number, [1], 1, float("inf"))
    (refused,) = [event for event in scheduler.step() if isinstance(event, AskUpdate) and is_busy(event)]
    assert refused.id == name(QUEUED)
    assert set(ends(run(scheduler)).values()) == {"length"}


def test_an_ask_that_is_in_hand_is_not_taken_twice() -> None:
    scheduler = Scheduler(TinyModel(), slots=1)
    for _ in range(2):
        scheduler.submit(name(0), 0, [1], 2, float("inf"))
        scheduler.submit(name(1), 1, [1], 2, float("inf"))
    assert ends(run(scheduler)) == {name(0): "length", name(1): "length"}


def test_positions_count_down_and_tell_how_long() -> None:
    scheduler = Scheduler(TinyModel(), slots=1)
    for number in range(3):
        scheduler.submit(name(number), number, [1], 2, float("inf"))
    places: dict[bytes, list[int]] = {}
    for event in run(scheduler):
        if isinstance(event, AskUpdate) and isinstance(event.update, Accepted):
            places.setdefault(event.id, []).append(event.update.position)
            assert (event.update.eta_ms > 0) == (event.update.position > 0)
    assert places == {name(0): [0], name(1): [1, 0], name(2): [2, 1, 0]}


def test_who_is_not_read_in_the_next_pass_waits_and_is_told_so() -> None:
    scheduler = Scheduler(TinyModel())
    for number, passes in enumerate((0.5, 1.5, 1, 1)):
        scheduler.submit(name(number), number, [2] * int(passes * STEP_TOKENS), 9, float("inf"))
    told = [event.update for event in scheduler.step() if isinstance(event, AskUpdate)]
    assert told == [Accepted(0, 0), Accepted(0, 0), Accepted(1, 2_000), Accepted(2, 3_000)]


def test_a_newcomer_is_told_its_place_before_the_next_long_step() -> None:
    model = TinyModel()
    scheduler = Scheduler(model)
    scheduler.submit(name(0), 0, [1], 9, float("inf"))
    assert scheduler.step() == [AskUpdate(name(0), Accepted(0, 0))]
    assert not model.passes


def test_cancelled_asks_end_at_once_wherever_they_are_and_the_others_go_on() -> None:
    model = TinyModel()
    scheduler = Scheduler(model, slots=2)
    prompts = {number: [number, 3] for number in range(4)}
    for number, prompt in prompts.items():
        scheduler.submit(name(number), number, prompt, 9, float("inf"))
    events = [*scheduler.step(), *scheduler.step()]
    scheduler.cancel(name(0))  # runs
    scheduler.cancel(name(3))  # waits
    scheduler.cancel(name(77))  # was never there
    events += run(scheduler)
    assert ends(events) == {name(0): "cancelled", name(3): "cancelled", name(1): "length", name(2): "length"}
    assert made(events, name(1)) == model.alone(prompts[1], 9)
    assert made(events, name(2)) == model.alone(prompts[2], 9)


def test_finished_by_its_text_an_answer_is_complete() -> None:
    scheduler = Scheduler(TinyModel())
    scheduler.submit(name(0), 0, [1], 50, float("inf"))
    while not any(isinstance(event, NextToken) for event in scheduler.step()):
        pass
    scheduler.finish(name(0))
    assert scheduler.step() == [Ended(name(0), "complete")]


def test_what_is_late_ends_whether_it_runs_or_waits() -> None:
    clock = Clock()
    scheduler = Scheduler(TinyModel(), slots=1, clock=clock)
    scheduler.submit(name(0), 0, [1], 10**6, clock.now + 5)
    scheduler.submit(name(1), 1, [1], 2, clock.now + 5)
    scheduler.submit(name(2), 2, [1], 2, clock.now + 50)
    scheduler.step()
    scheduler.step()
    clock.now += 5
    assert ends(run(scheduler)) == {name(0): "deadline", name(1): "deadline", name(2): "length"}


def test_out_of_memory_ends_the_newest_and_halves_the_slots() -> None:
    model = TinyModel()
    scheduler = Scheduler(model, slots=4)
    for number in range(4):
        scheduler.submit(name(number), number, [number, 1], 6, float("inf"))
    events = [*scheduler.step(), *scheduler.step()]
    model.failures = 1
    events += run(scheduler)
    assert ends(events) == {name(3): "out_of_memory", **{name(number): "length" for number in range(3)}}
    assert scheduler.active == 0
    for number in range(3):
        assert made(events, name(number)) == model.alone([number, 1], 6)


def test_fewer_run_at_once_after_a_lack_of_memory_until_all_have_ended() -> None:
    model = TinyModel()
    scheduler = Scheduler(model, slots=4)
    for number in range(8):
        scheduler.submit(name(number), number, [1], 3 + number, float("inf"))
    scheduler.step()
    model.failures = 1
    scheduler.step()
    model.passes.clear()
    run(scheduler)
    assert max(map(len, model.passes[1:])) <= 3
    assert 2 in map(len, model.passes[3:])
    for number in range(4):
        scheduler.submit(name(number), number, [1], 3, float("inf"))
    model.passes.clear()
    run(scheduler)
    assert max(map(len, model.passes)) == 4


def test_memory_that_stays_away_ends_what_runs_and_the_next_ask_is_tried() -> None:
    model = TinyModel()
    scheduler = Scheduler(model, slots=2)
    for number in range(2):
        scheduler.submit(name(number), number, [1], 6, float("inf"))
    scheduler.step()
    model.failures = 2
    events = run(scheduler)
    scheduler.submit(name(2), 2, [1], 6, float("inf"))
    events += run(scheduler)
    assert ends(events) == {name(0): "out_of_memory", name(1): "out_of_memory", name(2): "length"}


def test_when_a_long_answer_has_ended_many_short_ones_take_its_room() -> None:
    model = TinyModel()
    scheduler = Scheduler(model)
    scheduler.submit(name(0), 0, [1], 3, float("inf"))
    scheduler.submit(name(1), 1, [1], 9, float("inf"))
    scheduler.step()
    model.memory = 0
    for number in range(2, 6):
        scheduler.submit(name(number), number, [1], 2, float("inf"))
    scheduler.step()
    model.memory = 100
    run(scheduler)
    assert [len(sizes) for sizes in model.passes[:4]] == [2, 2, 2, 5]


def test_an_answer_too_large_for_the_memory_ends_and_blocks_nobody() -> None:
    scheduler = Scheduler(TinyModel(memory=100))
    scheduler.submit(name(0), 0, [1], 200, float("inf"))
    scheduler.submit(name(1), 1, [1], 20, float("inf"))
    assert ends(run(scheduler)) == {name(0): "out_of_memory", name(1): "length"}


@pytest.mark.parametrize("seed", range(20))
def test_whatever_happens_each_ask_ends_once_and_nothing_is_left(seed: int) -> None:
    chance, clock, model = random.Random(seed), Clock(), TinyModel(stops=True, words=30)
    scheduler = Scheduler(model, (STOP,), slots=chance.randint(1, 6), clock=clock)
    events: list[Event] = []
    for number in range(300):
        match chance.randrange(10):
            case 0 | 1 | 2 | 3:
                prompt = [chance.randrange(30) for _ in range(chance.randint(1, 60))]
                scheduler.submit(
                    name(number),
                    chance.randrange(8),
                    prompt,
                    chance.randint(1, 30),
                    clock.now + chance.random() * 30,
                )
            case 4:
                scheduler.cancel(name(chance.randrange(number + 1)))
            case 5:
                model.failures = chance.choice((0, 0, 1, 2))
            case _:
                clock.now += chance.random()
                events += scheduler.step()
    submitted = {event.id for event in events if isinstance(event, AskUpdate)}
    model.failures = 0
    events += run(scheduler)
    assert submitted <= set(ends(events)), f"seed {seed}"
    assert (scheduler.active, scheduler.queued) == (0, 0)
