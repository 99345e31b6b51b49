"""SmolLM2-135M on this processor, added and loaded as the tutor does it here.

`one` and `eight` are students who ask at once, in tokens a second; `eight_of_one` is how many times as fast
the eight are as one after another; `first_p95_s` is the first token of a class of thirty; `memory_mb` what
the engine's process takes then. No prompt is like another, or was asked before. It also drives the builds
that had torch alone (`--against 96767ced`).
"""

import importlib
import json
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import psutil

from lms_desktop.tutor import models
from lms_desktop.tutor.scheduler import NextToken, Scheduler

SEED = 1
CLASS, QUICK_CLASS = 30, 10
ANSWER = 64
WORDS = 49_152
MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
TORCH_ALONE = not Path(models.__file__).with_name("loading.py").exists()


def measure(quick: bool) -> Mapping[str, float]:
    """All figures, of a process of its own; `quick` has a class of ten."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        add_model(Path(name))
        command = (sys.executable, "-m", __name__, name, str(QUICK_CLASS if quick else CLASS))
        done = subprocess.run(command, stdout=subprocess.PIPE, check=True)
    return dict(json.loads(done.stdout.splitlines()[-1]))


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


def main(tutor_dir: Path, students: int) -> None:
    """Load the active model and print its figures."""
    loading = importlib.import_module(f"lms_desktop.tutor.{'inference' if TORCH_ALONE else 'loading'}")
    scheduler: Scheduler = loading.load(models.active(tutor_dir), None)._scheduler
    scheduler.stop_tokens = ()
    chance = random.Random(SEED)

    def ask(count: int) -> tuple[float, list[float]]:
        prompts = [[chance.randrange(WORDS) for _ in range(chance.randint(128, 256))] for _ in range(count)]
        return _ask(scheduler, prompts)

    ask(1)  # to warm up
    figures = {"one": 3 * ANSWER / sum(ask(1)[0] for _ in range(3)), "eight": 8 * ANSWER / ask(8)[0]}
    figures["eight_of_one"] = figures["eight"] / figures["one"]
    figures["first_p95_s"] = statistics.quantiles(ask(students)[1], n=20, method="inclusive")[-1]
    figures["memory_mb"] = psutil.Process().memory_info().rss / 1e6
    print(json.dumps(figures))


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
    main(Path(sys.argv[1]), int(sys.argv[2]))
