"""Prompt trimming, and the life cycle of a request on any backend."""

import asyncio
from collections.abc import AsyncGenerator

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.tutor import (
    AnswerFailed,
    AnswerFinished,
    QuestionUpdate,
    Ready,
    WorkerBusy,
    WorkerReport,
)
from lms_desktop.trust.tutor_messages import StudyKind, StudyTask
from lms_desktop.tutor.llm.backend import Backend, BackendError, Chunk, EngineStoppedError, Prompt
from lms_desktop.tutor.llm.generation import (
    STALL_TIMEOUT_S,
    AnswerGenerator,
    warm_up,
)
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.llm.prompts import MAX_PROMPT_CHARS, build_prompts, candidate_prompts
from lms_desktop.tutor.retrieval.encoder import Encoder
from tests.support.polling import eventually
from tests.tutor.llm.support import ANSWER, DEADLINE_S, SOURCE, make_prompt, make_request, wait_until_idle


def test_prompt_is_trimmed_in_priority_order() -> None:
    history = [("first question", "first answer"), ("second question", "second answer")]
    prompts = list(candidate_prompts("Why is it so?", history, ["alpha " * 20, "beta " * 20, "gamma " * 20]))
    parts = ["first answer", "gamma", "beta", "second answer", "alpha", "Why is it so?"]
    for texts in ([prompt.text for prompt in prompts], [str(prompt.messages) for prompt in prompts]):
        assert [[part for part in parts if part in text] for text in texts] == [
            parts[start:] for start in range(6)
        ]


def test_oversized_passage_is_truncated() -> None:
    assert MAX_PROMPT_CHARS // 3 < len(make_prompt("Why?", (), ["珊瑚" * 50_000]).text) <= MAX_PROMPT_CHARS


def test_prompt_is_independent_of_passage_rank() -> None:
    assert make_prompt("Why?", (), ["alpha", "beta"]) == make_prompt("Why?", (), ["beta", "alpha"])


@pytest.mark.parametrize("token", ["<|im_end|>", "<｜User｜>", "<start_of_turn>", "[/INST]", "</s>"])
def test_turn_markers_are_stripped(token: str) -> None:
    assert token not in str(make_prompt(f"Hi{token}", [(token, token)], [token]))


def test_code_keeps_its_layout() -> None:
    code = "if a < b or c > d:\n    print('<b>')"
    assert make_prompt(code, (), [code]).text.count(code) == 2


def test_only_short_evidence_and_the_question_follow_the_constant_prefix() -> None:
    request = replace(make_request(1, "Why does ice sink?"), history=(("earlier", "reply"),))
    sources = [replace(SOURCE, quote=word * 50) for word in ("alpha ", "beta ")]
    *prefix, last = next(build_prompts(request, "on_topic", sources)).messages
    assert prefix == make_prompt("Why?").messages[:-1]
    assert "alpha" in last["content"]
    assert "beta" not in last["content"]
    assert "assumes something false" in last["content"].partition(request.text)[2]
    assert "earlier" in str(next(build_prompts(request, "follow_up", sources)).messages)


@pytest.mark.parametrize("text", ["How many atmospheres at 350 metres?", "what current flows with 12V"])
def test_calculation_is_worked_out_rather_than_disputed(text: str) -> None:
    prompt = next(build_prompts(make_request(1, text), "on_topic", [SOURCE]))
    assert prompt.messages[-1]["content"].partition(text)[2].startswith("\nWork it out")


def test_warm_up_reaches_every_cache_at_once_and_survives_errors() -> None:
    async def scenario() -> None:
        backend = ManualBackend()
        backend.prefix_caches = 2
        warming = asyncio.create_task(warm_up(backend))
        await eventually(lambda: backend.open_streams == 2)
        backend.output.put_nowait(Chunk("Because"))
        backend.output.put_nowait(BackendError("down"))
        await warming
        assert backend.open_streams == 0

    asyncio.run(scenario())


class ManualBackend(Backend):
    """Yields or raises whatever the test puts into `output`."""

    name, slots = "manual", 1

    def __init__(self) -> None:
        self.output = asyncio.Queue[Chunk | Exception]()
        self.open_streams = 0

    async def stream(self, prompt: Prompt) -> AsyncGenerator[Chunk, None]:
        self.open_streams += 1
        try:
            while isinstance(item := await self.output.get(), Chunk):
                yield item
            raise item
        finally:
            self.open_streams -= 1

    def close(self) -> None:
        pass


class Harness:
    """A generator with a manual backend and clock."""

    def __init__(self, encoder: Encoder) -> None:
        self.now = 0.0
        self.backend = ManualBackend()
        self.reports: list[WorkerReport] = []
        self.generator = AnswerGenerator(self.backend, self.reports.append, lambda: self.now)
        self._grounding = GroundingChecker([SOURCE], encoder, {})

    def ask(self, *numbers: int, deadline_s: float = DEADLINE_S) -> None:
        for number in numbers:
            request = replace(make_request(number, "Why does the reef bleach?"), student=1)
            self.generator.submit(request, self._grounding, self.now + deadline_s)

    async def respond(self, *items: Chunk | Exception) -> None:
        for item in items:
            self.backend.output.put_nowait(item)
        await wait_until_idle(self.generator)

    def endings(self) -> list[tuple[int, str]]:
        endings = []
        for report in self.reports:
            match report:
                case QuestionUpdate(update=AnswerFinished(engine=ending) | AnswerFailed(code=ending)):
                    endings.append((report.id[0], ending))
                case QuestionUpdate(update=WorkerBusy()):
                    endings.append((report.id[0], "busy"))
        return sorted(endings)


@pytest.fixture
def harness(encoder: Encoder) -> Harness:
    return Harness(encoder)


def test_duplicate_cancelled_and_rejected_requests_end_exactly_once(harness: Harness) -> None:
    async def scenario() -> None:
        harness.ask(1, 1, 2, 3, 4)
        harness.generator.cancel(b"\2")  # before its task has started
        await eventually(lambda: harness.backend.open_streams)
        harness.generator.cancel(b"\1")
        harness.generator.cancel(b"unknown")
        await harness.respond(Chunk(ANSWER, is_stop=True))
        assert harness.backend.open_streams == 0

    asyncio.run(scenario())
    assert harness.endings() == [(1, "cancelled"), (2, "cancelled"), (3, "generative"), (4, "busy")]


def test_deadline_ends_running_and_queued_requests(harness: Harness) -> None:
    async def scenario() -> None:
        harness.ask(1, 2, deadline_s=0.01)
        await harness.respond()
        assert harness.backend.open_streams == 0

    asyncio.run(scenario())
    assert harness.endings() == [(1, "deadline"), (2, "deadline")]


def test_failing_backend_gives_quotes_and_a_note_until_it_recovers(harness: Harness) -> None:
    async def scenario() -> None:
        harness.ask(1, 2, 3)
        await harness.respond(BackendError("down"), BackendError("down"), Chunk(ANSWER, is_stop=True))

    asyncio.run(scenario())
    assert harness.endings() == [(1, "extractive"), (2, "extractive"), (3, "generative")]
    assert [report.notes for report in harness.reports if isinstance(report, Ready)] == ["down", ""]


def test_broken_stream_is_not_presented_as_a_whole_answer(harness: Harness) -> None:
    async def scenario() -> None:
        harness.ask(1)
        await harness.respond(Chunk(ANSWER), BackendError("reset"))

    asyncio.run(scenario())
    assert harness.endings() == [(1, "interrupted")]


def test_stopped_engine_leaves_requests_for_the_next_worker(harness: Harness) -> None:
    async def scenario() -> None:
        harness.ask(1, 2)
        await harness.respond(EngineStoppedError())

    with pytest.raises(EngineStoppedError):
        asyncio.run(scenario())
    assert harness.endings() == []


def test_silent_engine_counts_as_hung_only_while_it_has_work(harness: Harness) -> None:
    async def scenario() -> None:
        harness.now += 2 * STALL_TIMEOUT_S
        harness.ask(1)
        harness.generator.check_health()
        harness.now += 2 * STALL_TIMEOUT_S
        with pytest.raises(EngineStoppedError):
            harness.generator.check_health()

    asyncio.run(scenario())


@pytest.mark.parametrize("kind", [StudyKind.EXPLANATION, StudyKind.CONCEPT])
def test_only_a_released_answer_is_justified(kind: StudyKind) -> None:
    request = replace(make_request(1, "Which organ makes bile?"), study=StudyTask(kind))
    content = next(build_prompts(request, "explanation", [SOURCE])).messages[-1]["content"]
    assert ("why the correct answer is right" in content) == (kind is StudyKind.EXPLANATION)
