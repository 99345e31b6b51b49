"""SmolLM2-135M on this processor, added and loaded as the tutor does it here.

`one` and `eight` are students who ask at once, in tokens a second; `eight_of_one` is how many times as fast
the eight are as one after another; `first_p95_s` is the first token of a class of thirty; `memory_mb` what
the engine's process takes then. There no prompt is like another, or was asked before. `pupils_first_p95_s` is
the first token where thirty pupils each ask another question on one course, from the question on: the check,
the search, the tutor's own prompt; `pupils_s` is their last answer. It also drives the builds that had torch
alone (`--against 96767ced`).
"""

import importlib
import inspect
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

from lms_desktop.node.tutoring.process import ONE_THREAD
from lms_desktop.protocol.tutor import AskUpdate, Failed, Finished, PermittedAsk
from lms_desktop.tutor import models
from lms_desktop.tutor.scheduler import Event, NextToken, Scheduler
from lms_desktop.tutor.trial import Trial, TrialCourse
from tests.tutor import evaluation
from tests.tutor.evaluation import Category

SEED = 1
CLASS, QUICK_CLASS = 30, 10
ANSWER = 64
COURSE = "rivers"
WORDS = 49_152
MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
TORCH_ALONE = not Path(models.__file__).with_name("loading.py").exists()


def measure(quick: bool) -> Mapping[str, float]:
    """All figures, of processes that are like the tutor's worker; `quick` has a class of ten."""
    students, environment = QUICK_CLASS if quick else CLASS, {**os.environ, **ONE_THREAD}
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        add_model(Path(name))
        command = (sys.executable, "-m", __name__, name, str(students))
        figures: dict[str, float] = {}
        for part in ("engine", "pupils"):
            done = subprocess.run((*command, part), stdout=subprocess.PIPE, check=True, env=environment)
            figures |= json.loads(done.stdout.splitlines()[-1])
    return figures


def questions() -> list[str]:
    """What pupils ask on the course, of the tutor's evaluation."""
    wanted = COURSE, Category.ON_TOPIC, "en"
    asked = (*evaluation.held_out(), *evaluation.tuning())
    return [each.text for each in asked if (each.course, each.category, each.language) == wanted]


def pupils(folder: Path, students: int) -> dict[str, float]:
    """Let a class ask on the course."""
    (course,) = (each for each in evaluation.courses(folder) if each.name == COURSE)
    trial = Trial(TrialCourse(folder, course.documents, {}, ()), folder, models.active(folder))
    trial.read(lambda _done, _total: None)
    first: dict[bytes, float] = {}
    step = Scheduler.step

    def watched(scheduler: Scheduler) -> list[Event]:
        events = step(scheduler)
        for event in events:
            if isinstance(event, NextToken):
                first.setdefault(event.id, time.perf_counter() - began)
        return events

    with mock.patch.object(Scheduler, "step", watched):
        began = time.perf_counter()
        for number, text in enumerate(questions()[:students], 1):
            trial._asker.ask(PermittedAsk(bytes([number]), number, 1, 0, text, (), False, True, (), 600_000))
        ended = 0
        while ended < students:
            report = trial._next()
            ended += isinstance(report, AskUpdate) and isinstance(report.update, Finished | Failed)
    figures = {"pupils_first_p95_s": _p95(list(first.values())), "pupils_s": time.perf_counter() - began}
    trial.close()
    return figures


def _p95(values: Sequence[float]) -> float:
    return statistics.quantiles(values, n=20, method="inclusive")[-1]


def add_model(tutor_dir: Path) -> None:
    """Fetch the model, unless the hub's cache has it, and make it the active one of that folder."""
    from huggingface_hub import snapshot_download

    fetched = snapshot_download(MODEL, allow_patterns=["*.json", "model.safetensors"], ignore_patterns="*/*")
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        copy = Path(shutil.copytree(fetched, Path(name, "smollm2-135m")))  # the cache holds links
        if TORCH_ALONE:
            models.add_model(copy, tutor_dir)
        else:
            models.add_model(copy, tutor_dir, for_processor=True)


def engine(tutor_dir: Path, students: int) -> dict[str, float]:
    """Load the active model and give it prompts of tokens by chance."""
    loading = importlib.import_module(f"lms_desktop.tutor.{'inference' if TORCH_ALONE else 'loading'}")
    encoder = [None] * ("encoder" in inspect.signature(loading.load).parameters)  # older builds take one
    scheduler: Scheduler = loading.load(models.active(tutor_dir), *encoder)._scheduler
    scheduler.stop_tokens = ()
    chance = random.Random(SEED)

    def ask(count: int) -> tuple[float, list[float]]:
        prompts = [[chance.randrange(WORDS) for _ in range(chance.randint(128, 256))] for _ in range(count)]
        return _ask(scheduler, prompts)

    ask(1)  # to warm up
    figures = {"one": 3 * ANSWER / sum(ask(1)[0] for _ in range(3)), "eight": 8 * ANSWER / ask(8)[0]}
    figures["eight_of_one"] = figures["eight"] / figures["one"]
    figures["first_p95_s"] = _p95(ask(students)[1])
    figures["memory_mb"] = psutil.Process().memory_info().rss / 1e6
    return figures


def _ask(scheduler: Scheduler, prompts: Sequence[Sequence[int]]) -> tuple[float, list[float]]:
    """Let a student ask each of these; seconds until all are answered, and until each one's first token."""
    first: dict[bytes, float] = {}
    began = time.perf_counter()
    for number, prompt in enumerate(prompts):
        scheduler.submit(bytes([number]), number, prompt, ANSWER, float("inf"))
    while not scheduler.idle:
        for event in scheduler.step():
            if isinstance(event, NextToken):
                first.setdefault(event.id, time.perf_counter() - began)
    return time.perf_counter() - began, list(first.values())


if __name__ == "__main__":
    print(json.dumps({"engine": engine, "pupils": pupils}[sys.argv[3]](Path(sys.argv[1]), int(sys.argv[2]))))
