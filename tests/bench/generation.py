"""SmolLM2-135M on this CPU, imported and loaded as the tutor does.

With unique random prompts: `one` and `eight` are tokens per second for that many concurrent requests,
`eight_of_one` is the batching speedup, `first_p95_s` is the time to first token for thirty requests, and
`memory_mb` is the process's resident memory afterwards.

With thirty different questions about one course, including the relevance check, retrieval and the real
prompt: `pupils_first_p95_s` is the time to first token and `pupils_s` the time to the last answer.
"""

import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from unittest import mock

import psutil

from lms_desktop.node.tutoring.worker_process import SINGLE_THREAD_BLAS_ENV
from lms_desktop.protocol.tutor import AnswerFailed, AnswerFinished, AuthorisedQuestion, QuestionUpdate
from lms_desktop.tutor.llm import loader, model_store
from lms_desktop.tutor.llm.scheduler import NextToken, Scheduler, SchedulerEvent
from lms_desktop.tutor.trial import Trial, TrialCourse
from tests.tutor import evaluation
from tests.tutor.evaluation import Category

SEED = 1
CLASS, QUICK_CLASS = 30, 10
ANSWER_TOKENS = 64
COURSE = "rivers"
VOCABULARY_SIZE = 49_152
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
    trial = Trial(
        TrialCourse(folder, course.documents, {}, ()), folder, model_store.active_model_path(folder)
    )
    trial.build_index(lambda _done, _total: None)
    first: dict[bytes, float] = {}
    step = Scheduler.step

    def timed_step(scheduler: Scheduler) -> list[SchedulerEvent]:
        events = step(scheduler)
        for event in events:
            if isinstance(event, NextToken):
                first.setdefault(event.id, time.perf_counter() - started_at)
        return events

    with mock.patch.object(Scheduler, "step", timed_step):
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

    fetched = snapshot_download(MODEL, allow_patterns=["*.json", "model.safetensors"], ignore_patterns="*/*")
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        copy = Path(shutil.copytree(fetched, Path(name, "smollm2-135m")))  # the cache holds links
        model_store.add_model(copy, tutor_dir, for_cpu=True)


def measure_engine(tutor_dir: Path, students: int) -> dict[str, float]:
    """Load the active model and measure it with random prompts."""
    folder = model_store.active_model_path(tutor_dir)
    assert folder is not None
    scheduler = loader.load_model(folder)._scheduler
    assert isinstance(scheduler, Scheduler)
    scheduler.stop_tokens = ()
    rng = random.Random(SEED)

    def ask(count: int) -> tuple[float, list[float]]:
        prompts = [
            [rng.randrange(VOCABULARY_SIZE) for _ in range(rng.randint(128, 256))] for _ in range(count)
        ]
        return _ask(scheduler, prompts)

    ask(1)  # to warm up
    results = {
        "one": 3 * ANSWER_TOKENS / sum(ask(1)[0] for _ in range(3)),
        "eight": 8 * ANSWER_TOKENS / ask(8)[0],
    }
    results["eight_of_one"] = results["eight"] / results["one"]
    results["first_p95_s"] = _p95(ask(students)[1])
    results["memory_mb"] = psutil.Process().memory_info().rss / 1e6
    return results


def _ask(scheduler: Scheduler, prompts: Sequence[Sequence[int]]) -> tuple[float, list[float]]:
    """Submit the prompts concurrently. Return the total time and each time to first token, in seconds."""
    first: dict[bytes, float] = {}
    started_at = time.perf_counter()
    for number, prompt in enumerate(prompts):
        scheduler.submit(bytes([number]), number, prompt, ANSWER_TOKENS, float("inf"))
    while not scheduler.is_idle:
        for event in scheduler.step():
            if isinstance(event, NextToken):
                first.setdefault(event.id, time.perf_counter() - started_at)
    return time.perf_counter() - started_at, list(first.values())


if __name__ == "__main__":
    print(
        json.dumps(
            {"engine": measure_engine, "pipeline": measure_pipeline}[sys.argv[3]](
                Path(sys.argv[1]), int(sys.argv[2])
            )
        )
    )
