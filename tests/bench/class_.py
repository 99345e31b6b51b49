"""Continuous batching of 30 simultaneous questions, compared with serving them sequentially.

The model is GPT-2 small with random weights. Prompts have 128 to 256 tokens and answers 16 to 96. The
baseline is transformers' `generate`, which also provides the reference outputs.
"""

import random
import statistics
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from lms_desktop.tutor.llm.loader import NO_GPU_ADDON, has_gpu_engine
from lms_desktop.tutor.llm.scheduler import NextToken, Scheduler
from lms_desktop.tutor.llm.torch_engine import ATTENTION, TorchEngine, register_attention

SEED = 1
STUDENTS = 30
QUICK_STUDENTS = 10
VOCABULARY_SIZE = 50_257


@dataclass(frozen=True, slots=True)
class BenchRequest:
    """A prompt and the number of tokens to generate."""

    prompt: list[int]
    max_tokens: int


@dataclass(frozen=True, slots=True)
class Run:
    """Generated tokens, each request's time to first token, and the total duration in seconds."""

    answers: list[list[int]]
    first_token_s: list[float]
    seconds: float

    @property
    def tokens_per_s(self) -> float:
        return sum(map(len, self.answers)) / self.seconds

    @property
    def first_p95(self) -> float:
        return statistics.quantiles(self.first_token_s, n=20, method="inclusive")[-1]


def measure(quick: bool) -> Mapping[str, float]:
    """Compare batched with sequential generation in float32 and, prefixed with `bf16_`, bfloat16.

    `identical` is the share of outputs that match `generate`.
    """
    if not has_gpu_engine():
        sys.exit(f"Cannot run the class benchmark: {NO_GPU_ADDON}")
    requests = _make_requests(QUICK_STUDENTS if quick else STUDENTS)
    metrics: dict[str, float] = {"students": len(requests)}
    metrics |= _compare(requests, "float32", "")
    if not quick:
        metrics |= _compare(requests, "bfloat16", "bf16_")
    return metrics


def _make_requests(students: int) -> list[BenchRequest]:
    rng = random.Random(SEED)
    return [
        BenchRequest(
            [rng.randrange(VOCABULARY_SIZE) for _ in range(rng.randint(128, 256))], rng.randint(16, 96)
        )
        for _ in range(students)
    ]


def _compare(requests: Sequence[BenchRequest], dtype: str, prefix: str) -> dict[str, float]:
    model = _model(dtype)
    sequential = _run_after_warm_up(
        lambda: _run_sequential(model, requests), lambda: _run_sequential(model, requests[:1])
    )
    register_attention()
    model.set_attn_implementation(ATTENTION)
    batched = _run_after_warm_up(
        lambda: _run_batched(model, requests), lambda: _run_batched(model, requests[:1])
    )
    same = sum(
        expected == actual for expected, actual in zip(sequential.answers, batched.answers, strict=True)
    )
    metrics = {
        "speedup": batched.tokens_per_s / sequential.tokens_per_s,
        "first_token_p95_ratio": sequential.first_p95 / batched.first_p95,
        "identical": same / len(requests),
        "tokens_per_s": batched.tokens_per_s,
        "first_token_p95_s": batched.first_p95,
        "alone_tokens_per_s": sequential.tokens_per_s,
        "alone_first_token_p95_s": sequential.first_p95,
    }
    return {prefix + name: round(value, 3) for name, value in metrics.items()}


def _run_after_warm_up(run: Callable[[], Run], warm_up: Callable[[], Run]) -> Run:
    warm_up()
    return run()


def _model(dtype: str) -> Any:
    import torch
    from transformers import GPT2Config, GPT2LMHeadModel

    torch.manual_seed(SEED)
    return GPT2LMHeadModel(GPT2Config()).eval().to(getattr(torch, dtype))


class _TimingStreamer:
    """A transformers streamer that records when the prompt and each token arrive."""

    def __init__(self) -> None:
        self.times: list[float] = []

    def put(self, _tokens: Any) -> None:
        self.times.append(time.perf_counter())

    def end(self) -> None:
        """Do nothing, as there is no buffer to flush."""


def _run_sequential(model: Any, requests: Sequence[BenchRequest]) -> Run:
    import torch

    answers, first_token_s = [], []
    started_at = time.perf_counter()
    for request in requests:
        timer, prompt = _TimingStreamer(), torch.tensor([request.prompt])
        with torch.inference_mode():
            tokens = model.generate(
                prompt,
                attention_mask=torch.ones_like(prompt),
                max_new_tokens=request.max_tokens,
                do_sample=False,
                eos_token_id=None,
                pad_token_id=0,
                streamer=timer,
            )
        answers.append(tokens[0, len(request.prompt) :].tolist())
        first_token_s.append(timer.times[1] - started_at)
    return Run(answers, first_token_s, time.perf_counter() - started_at)


def _run_batched(model: Any, requests: Sequence[BenchRequest]) -> Run:
    scheduler = Scheduler(TorchEngine(model))
    answers: list[list[int]] = [[] for _ in requests]
    first_token_s = [0.0] * len(requests)
    started_at = time.perf_counter()
    for number, request in enumerate(requests):
        scheduler.submit(bytes([number]), number, request.prompt, request.max_tokens, float("inf"))
    while not scheduler.is_idle:
        for event in scheduler.step():
            if isinstance(event, NextToken):
                number = event.id[0]
                if not answers[number]:
                    first_token_s[number] = time.perf_counter() - started_at
                answers[number].append(event.token)
    return Run(answers, first_token_s, time.perf_counter() - started_at)
