"""Tutor throughput for thirty students with one or two GPU hosts, each pinned to one CPU core.

Uses real nodes on loopback and the model from `generation`. Within a second, each student asks a different
evaluation question about *Rivers and Floods*. Runs with one and two hosts alternate, with the questions
reshuffled each round. The nodes share the active hosts' cores.
"""

import asyncio
import os
import random
import statistics
import tempfile
import textwrap
import time
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from lms_desktop.node.tutoring.streams import TERMINAL_UPDATES
from lms_desktop.trust.tutor_messages import TutorQuestion
from tests.bench.generation import COURSE, SEED, add_model, questions
from tests.node.tutoring.cluster import (
    TutorCluster,
    TutorNode,
    final_answer,
    tutor_cluster,
    updates_for,
    wait_finished,
)
from tests.node.tutoring.test_generated import wait_for_model
from tests.support.polling import eventually
from tests.tutor import evaluation

CLIENT_MACHINE, HOSTS = 6, (2, 4)
CLASS, QUICK_CLASS = 30, 8
TURNS = 4
POLL_INTERVAL_S = 0.1
"""Kept long because the benchmark shares the hosts' cores."""


def measure(quick: bool) -> Mapping[str, float]:
    """Return the mean time to the last answer (`one_s`, `two_s`) and the speedup `ratio` with its range."""
    students, turns = (QUICK_CLASS, 1) if quick else (CLASS, TURNS)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        timings = asyncio.run(_turns(Path(name), students, turns))
    one_host, two_hosts = map(statistics.mean, zip(*timings, strict=True))
    ratios = [alone / together for alone, together in timings]
    figures = {
        "one_s": one_host,
        "two_s": two_hosts,
        "ratio": one_host / two_hosts,
        "least": min(ratios),
        "most": max(ratios),
    }
    return {name: round(figure, 2) for name, figure in figures.items()}


def _has_new_worker(host: TutorNode, worker: int | None) -> bool:
    return host.worker_pid not in (None, worker)


def _pages() -> list[list[str]]:
    text = Path(evaluation.__file__).with_name("courses").joinpath(f"{COURSE}.txt").read_text("utf-8")
    return [
        [part for line in page.splitlines() for part in textwrap.wrap(line, 80)] for page in text.split("\f")
    ]


async def _turns(folder: Path, students: int, turns: int) -> list[tuple[float, float]]:
    """Return each round's seconds with one host, alternating between them, and with both."""
    async with tutor_cluster(folder, hosts=HOSTS, students=students, pages=_pages()) as setup:
        add_model(setup.node(HOSTS[0]).folder / "tutor")
        for number in HOSTS:
            await wait_for_model(setup.node(number))  # the second copies the model from the first
        cores = list(zip(HOSTS, os.sched_getaffinity(0), strict=False))
        rng, timings = random.Random(SEED), []
        for turn in range(turns):
            texts = rng.sample(questions()[:students], students)
            alone = await _time_answers(setup, dict([cores[turn % 2]]), texts)
            timings.append((alone, await _time_answers(setup, dict(cores), texts)))
        return timings


async def _time_answers(setup: TutorCluster, cores: Mapping[int, int], texts: Sequence[str]) -> float:
    """Time the hosts in `cores`, using fresh workers with empty prompt caches."""
    client = setup.node(CLIENT_MACHINE)
    await setup.nodes.leader()
    for number in HOSTS:
        setup.set_gpu_host(number, enabled=number in cores)
    await eventually(lambda: {*client.tutoring.candidates(0)} == {*cores})
    for number, core in cores.items():
        host = setup.node(number)
        os.sched_setaffinity(0, {core})  # The next worker inherits this and sizes its thread pool to it.
        first = host.worker_pid
        host.tutoring._supervisor.restart()
        await eventually(partial(_has_new_worker, host, first))
    for number in cores:
        host = setup.node(number)
        await wait_for_model(host)
        first_ask = setup.make_question(questions()[-1])  # Waits for indexing to finish.
        await host.tutoring.relay.submit(first_ask.raw, number)
        await wait_finished(host, first_ask.question_id)
    os.sched_setaffinity(0, cores.values())
    asks = [
        setup.make_question(text, author=student, confirmed=True)
        for text, student in zip(texts, setup.students, strict=True)
    ]
    started_at = time.perf_counter()
    for ask in asks:
        await client.tutoring.relay.submit(ask.raw)
    async with asyncio.timeout(600):
        while sum(_has_ended(client, ask) for ask in asks) < len(asks):  # noqa: ASYNC110  # as apps do
            await asyncio.sleep(POLL_INTERVAL_S)
    seconds = time.perf_counter() - started_at
    for ask in asks:
        final_answer(updates_for(client, ask.question_id))
    return seconds


def _has_ended(client: TutorNode, ask: TutorQuestion) -> bool:
    """Poll a request. Each must be polled regularly, or it is treated as abandoned."""
    return any(isinstance(message, TERMINAL_UPDATES) for message in updates_for(client, ask.question_id)[-1:])
