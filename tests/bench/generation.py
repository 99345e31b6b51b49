"""SmolLM2-135M in Q8_0 on llama.cpp, imported and loaded as the tutor does.

With unique random prompts: `one` and `eight` are tokens per second for that many concurrent requests,
`eight_of_one` is the batching speedup, `first_p95_s` is the time to first token for thirty requests, and
`memory_mb` is the resident memory afterwards, of which llama.cpp's process takes `engine_memory_mb`.

With thirty different questions about one course, including the relevance check, retrieval and the real
prompt: `pupils_first_p95_s` is the time to first token and `pupils_s` the time to the last answer.
"""

import asyncio
import itertools
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import aclosing, closing
from pathlib import Path
from unittest import mock

import psutil

from lms_desktop.node.tutoring.worker_process import SINGLE_THREAD_BLAS_ENV
from lms_desktop.protocol.tutor import AnswerFailed, AnswerFinished, AuthorisedQuestion, QuestionUpdate
from lms_desktop.tutor.llm import loader, model_store
from lms_desktop.tutor.llm.backend import Backend, Chunk, Prompt
from lms_desktop.tutor.llm.llama_backend import LlamaBackend
from lms_desktop.tutor.standalone import Trial, TrialCourse
from tests.tutor import evaluation
from tests.tutor.evaluation import Category

SEED = 1
CLASS, QUICK_CLASS = 30, 10
ANSWER_TOKENS = 64
COURSE = "rivers"
WORDS = ("river", "stone", "bird", "king", "night", "ship", "garden", "fire")  # one token each
TEMPLATE_TOKENS = 40
MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"


def measure(quick: bool) -> Mapping[str, float]:
    """Measure in subprocesses configured like the tutor worker. `quick` uses ten students."""
    students, environment = QUICK_CLASS if quick else CLASS, {**os.environ, **SINGLE_THREAD_BLAS_ENV}
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        add_model(Path(name))
        command = (sys.executable, "-m", __name__, name, str(students))
        results: dict[str, float] = {}
        for part in ("engine", "pipeline"):
            result = subprocess.run((*command, part), stdout=subprocess.PIPE, check=True, env=environment)
            results |= json.loads(result.stdout.splitlines()[-1])
    return results


def questions() -> list[str]:
    """Return the evaluation set's on-topic English questions for the course."""
    wanted = COURSE, Category.ON_TOPIC, "en"
    dataset = (*evaluation.held_out(), *evaluation.tuning())
    return [item.text for item in dataset if (item.course, item.category, item.language) == wanted]


def measure_pipeline(folder: Path, students: int) -> dict[str, float]:
    """Measure the whole tutor pipeline with concurrent questions."""
    (course,) = (item for item in evaluation.build_courses(folder) if item.name == COURSE)
    trial = Trial(TrialCourse(folder, course.documents, ()), folder, model_store.active_model_path(folder))
    trial.build_index(lambda _done, _total: None)
    first: dict[int, float] = {}
    stream, numbers = LlamaBackend.stream, itertools.count()

    async def timed_stream(backend: LlamaBackend, prompt: Prompt) -> AsyncGenerator[Chunk, None]:
        number = next(numbers)
        async with aclosing(stream(backend, prompt)) as chunks:
            async for chunk in chunks:
                if chunk.text:
                    first.setdefault(number, time.perf_counter() - started_at)
                yield chunk

    with mock.patch.object(LlamaBackend, "stream", timed_stream):
        started_at = time.perf_counter()
        for number, text in enumerate(questions()[:students], 1):
            trial._retrieval.submit(
                AuthorisedQuestion(bytes([number]), number, 1, 0, text, (), False, True, (), 600_000)
            )
        ended = 0
        while ended < students:
            report = trial._next_report()
            ended += isinstance(report, QuestionUpdate) and isinstance(
                report.update, AnswerFinished | AnswerFailed
            )
    results = {"pupils_first_p95_s": _p95(list(first.values())), "pupils_s": time.perf_counter() - started_at}
    trial.close()
    return results


def _p95(values: Sequence[float]) -> float:
    return statistics.quantiles(values, n=20, method="inclusive")[-1]


def add_model(tutor_dir: Path) -> None:
    """Download the model unless it is cached, then install and activate it."""
    from huggingface_hub import snapshot_download

    from tests.tutor.tools.convert_gguf import convert

    fetched = snapshot_download(MODEL, allow_patterns=["*.json", "model.safetensors"], ignore_patterns="*/*")
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        model_store.add_model(convert(Path(fetched), Path(name, "smollm2-135m.gguf")), tutor_dir)


def measure_engine(tutor_dir: Path, students: int) -> dict[str, float]:
    """Load the active model and measure it with random prompts."""
    folder = model_store.active_model_path(tutor_dir)
    assert folder is not None
    rng = random.Random(SEED)

    def ask(count: int) -> tuple[float, list[float]]:
        texts = [
            " ".join(rng.choices(WORDS, k=rng.randint(128, 256) - TEMPLATE_TOKENS)) for _ in range(count)
        ]
        return asyncio.run(_ask(backend, [f"{text}\nWrite a long story with these words." for text in texts]))

    with closing(loader.load_model(folder)) as backend:
        ask(1)  # to warm up
        results = {"one": statistics.harmonic_mean([ask(1)[0] for _ in range(3)]), "eight": ask(8)[0]}
        results["eight_of_one"] = results["eight"] / results["one"]
        results["first_p95_s"] = _p95(ask(students)[1])
        results["engine_memory_mb"] = backend.subprocess_memory / 1e6
        results["memory_mb"] = results["engine_memory_mb"] + psutil.Process().memory_info().rss / 1e6
    return results


async def _ask(backend: Backend, texts: Sequence[str]) -> tuple[float, list[float]]:
    """Submit the prompts concurrently. Return tokens per second and each time to first token, in seconds."""
    slots, started_at = asyncio.Semaphore(backend.slots), time.perf_counter()

    async def token_times(text: str) -> list[float]:
        times: list[float] = []
        async with (
            slots,
            aclosing(backend.stream(Prompt([{"role": "user", "content": text}], text))) as chunks,
        ):
            while len(times) < ANSWER_TOKENS and (chunk := await anext(chunks, None)):
                if chunk.text:
                    times.append(time.perf_counter() - started_at)
        return times

    answers = await asyncio.gather(*map(token_times, texts))
    return sum(map(len, answers)) / (time.perf_counter() - started_at), [times[0] for times in answers]


if __name__ == "__main__":
    print(
        json.dumps(
            {"engine": measure_engine, "pipeline": measure_pipeline}[sys.argv[3]](
                Path(sys.argv[1]), int(sys.argv[2])
            )
        )
    )
