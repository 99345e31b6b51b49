"""A language model on this processor, by either engine: OpenVINO with its weights in 4 bits, and torch.

The model has the form of SmolLM2 with 135 million weights, which are random. `one` and `eight` are students
who ask at once, in tokens a second; `first_p95_s` is the first token of a class of thirty; `memory_mb` what
the engine's process takes then. No prompt is like another, or was asked before. `torch_*`: the same by
torch, in bfloat16 where this processor is faster in that; `float32_*`: by torch in float32, as on a processor
without it. `*_ratio`: how many times as much OpenVINO has.
"""

import json
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import psutil

from lms_desktop.tutor import models, openvino_engine, torch_engine
from lms_desktop.tutor.loading import MOST_CONTEXT, NO_GPU_ADDON, has_gpu_engine
from lms_desktop.tutor.scheduler import NextToken, Scheduler
from lms_desktop.tutor.tokenizer import Tokenizer
from tests.tutor.test_generation import hub_tokenizer

SEED = 1
CLASS, QUICK_CLASS = 30, 10
ANSWER = 64
WORDS = 49_152


def measure(quick: bool) -> Mapping[str, float]:
    """All figures; `quick` has a class of ten."""
    if not has_gpu_engine():
        sys.exit(f"The engines cannot be compared: {NO_GPU_ADDON}")
    students = QUICK_CLASS if quick else CLASS
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        model = Path(name, "model")
        make_model(model)
        models.add_model(model, Path(name, "tutor"), for_processor=True)
        smaller = models.active(Path(name, "tutor"))
        assert smaller is not None
        ours = _measured(smaller, students)
        figures = dict(ours)
        for other, options in (("torch", ()), ("float32", ("float32",))):
            for what, value in _measured(model, students, *options).items():
                figures |= {f"{other}_{what}": value, f"{other}_{what}_ratio": round(ours[what] / value, 3)}
    return figures


def make_model(folder: Path) -> None:
    """Write the model to a new folder."""
    import torch
    from transformers import LlamaConfig, LlamaForCausalLM

    torch.manual_seed(SEED)
    config = LlamaConfig(
        vocab_size=WORDS,
        hidden_size=576,
        intermediate_size=1536,
        num_hidden_layers=30,
        num_attention_heads=9,
        num_key_value_heads=3,
        max_position_embeddings=MOST_CONTEXT,
        tie_word_embeddings=True,
    )
    LlamaForCausalLM(config).save_pretrained(folder)
    hub_tokenizer().save_pretrained(folder)


def _measured(folder: Path, students: int, *options: str) -> dict[str, float]:
    """What a process of its own says."""
    command = [sys.executable, "-m", "tests.bench.generation", str(folder), str(students), *options]
    done = subprocess.run(command, stdout=subprocess.PIPE, check=True)
    figures: dict[str, float] = json.loads(done.stdout.splitlines()[-1])
    return figures


def main(folder: Path, students: int, *, float32: bool) -> None:
    """Load a model and print its figures."""
    if float32:
        torch_engine.faster_in_bfloat16 = lambda width: False
    facts = models.check(folder)
    engine = openvino_engine if facts.quantized else torch_engine
    rows, slots = engine.open_rows(folder, facts, Tokenizer(folder), MOST_CONTEXT, 0)
    chance = random.Random(SEED)

    def ask(count: int) -> tuple[float, list[float]]:
        prompts = [[chance.randrange(WORDS) for _ in range(chance.randint(128, 256))] for _ in range(count)]
        return _ask(Scheduler(rows, slots=slots), prompts)

    ask(1)  # to warm up
    figures = {"one": ANSWER / ask(1)[0], "eight": 8 * ANSWER / ask(8)[0]}
    first = ask(students)[1]
    figures["first_p95_s"] = statistics.quantiles(first, n=20, method="inclusive")[-1]
    figures["memory_mb"] = psutil.Process().memory_info().rss / 1e6
    print(json.dumps({name: round(value, 2) for name, value in figures.items()}))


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
    main(Path(sys.argv[1]), int(sys.argv[2]), float32="float32" in sys.argv[3:])
