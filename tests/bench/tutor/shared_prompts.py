"""The CPU time to the first token of a question about a passage that a classmate has already asked about.

Set `LMS_BENCH_MODEL` to a GGUF model's directory. One student asks about each of three passages, and then
others ask about the same passages in other words. Generation stops at the first token. The times are medians,
and include the safety and relevance checks, retrieval and reranking.
"""

import os
import shutil
import statistics
import tempfile
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing, closing
from pathlib import Path
from unittest import mock

from msgspec.structs import replace

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.resources import resource
from lms_desktop.tutor import standalone
from lms_desktop.tutor.llm import loader
from lms_desktop.tutor.llm.backend import Chunk, Prompt
from tests.bench.tutor.llm import READINGS, cpu_seconds

PAIRS = (
    ("Why do corals bleach?", "What makes a coral bleach?"),
    ("What is the thermocline?", "Why does the thermocline act as a lid?"),
    ("How does an atoll form?", "How did Darwin explain atolls?"),
)
"""Two questions about each passage. There are more passages than llama.cpp has slots with two threads."""


def measure(quick: bool) -> Mapping[str, float]:
    """Ask the first question of every pair, and then the second, each as another student."""
    model = Path(os.environ["LMS_BENCH_MODEL"])
    backend = loader.load_model(model)
    stream = backend.stream
    first_tokens: list[float] = []

    async def first_token_only(prompt: Prompt) -> AsyncGenerator[Chunk, None]:
        async with aclosing(stream(prompt)) as chunks:
            async for chunk in chunks:
                if chunk.text:
                    first_tokens.append(cpu_seconds())
                    yield chunk._replace(is_stop=True)

    times: list[float] = []
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as name,
        mock.patch.dict(os.environ, {"LMS_DESKTOP_ENCODER": "onnx"}),
        mock.patch.object(backend, "stream", first_token_only),
        mock.patch.object(loader, "load_model", return_value=backend),
        mock.patch.object(standalone, "DEADLINE_MS", 900_000),
    ):
        for reading in READINGS:
            shutil.copy(resource("courses", reading), name)
        with closing(standalone.Trial(standalone.load_trial_course(Path(name)), Path(name), model)) as trial:
            trial.build_index(lambda _done, _total: None)
            submit = trial._retrieval.submit
            for question in (pair[round_] for round_ in range(2) for pair in PAIRS):
                first_tokens.clear()
                started = cpu_seconds()
                with mock.patch.object(
                    trial._retrieval,
                    "submit",
                    lambda request: submit(replace(request, student=len(times) + 1)),
                ):
                    trial.ask(TrialQuestion(question, ""))
                times.append(first_tokens[0] - started)
                print(f"{times[-1]:6.2f} s  {question}", flush=True)
            memory = backend.subprocess_memory
    return {
        "new_passage_cpu_s": statistics.median(times[: len(PAIRS)]),
        "shared_passage_cpu_s": statistics.median(times[len(PAIRS) :]),
        "slowest_shared_passage_cpu_s": max(times[len(PAIRS) :]),
        "engine_mb": memory / 1e6,
    }
