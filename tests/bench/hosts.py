"""A class of thirty asks: one GPU host answers, or two do, each held to one processor core.

Real nodes on loopback and the language model of `generation`. Within a second each student asks another
question of the tutor's evaluation, on the course *Rivers and Floods*. One host and two take turns, the
questions in another order at each; the nodes run on the cores of the hosts that answer.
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

from lms_desktop.node.tutoring.streams import ENDS
from lms_desktop.trust.asks import Ask
from tests.bench.generation import COURSE, SEED, add_model, questions
from tests.node.stations import until
from tests.node.tutoring.school import Lesson, TutoredNode, answer_in, ended, lesson, messages
from tests.node.tutoring.test_generated import loaded
from tests.tutor import evaluation

SEAT, HOSTS = 6, (2, 4)
CLASS, QUICK_CLASS = 30, 8
TURNS = 4
LOOK_S = 0.1
"""Not more often: the benchmark has no core of its own."""


def measure(quick: bool) -> Mapping[str, float]:
    """`one_s`, `two_s`: from the first question to the last answer, means of the turns; `ratio`: how many
    times as fast two are, with the least and the most of a turn."""
    students, turns = (QUICK_CLASS, 1) if quick else (CLASS, TURNS)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        found = asyncio.run(_turns(Path(name), students, turns))
    one, two = map(statistics.mean, zip(*found, strict=True))
    ratios = [alone / together for alone, together in found]
    figures = {"one_s": one, "two_s": two, "ratio": one / two, "least": min(ratios), "most": max(ratios)}
    return {name: round(figure, 2) for name, figure in figures.items()}


def _has_another(host: TutoredNode, worker: int | None) -> bool:
    return host.worker not in (None, worker)


def _pages() -> list[list[str]]:
    text = Path(evaluation.__file__).with_name("courses").joinpath(f"{COURSE}.txt").read_text("utf-8")
    return [
        [part for line in page.splitlines() for part in textwrap.wrap(line, 80)] for page in text.split("\f")
    ]


async def _turns(folder: Path, students: int, turns: int) -> list[tuple[float, float]]:
    """Seconds of one host, now this and now that, and of both."""
    async with lesson(folder, hosts=HOSTS, students=students, pages=_pages()) as given:
        add_model(given.node(HOSTS[0]).folder / "tutor")
        for number in HOSTS:
            await loaded(given.node(number))  # the second copies the model from the first
        cores = list(zip(HOSTS, os.sched_getaffinity(0), strict=False))
        chance, found = random.Random(SEED), []
        for turn in range(turns):
            texts = chance.sample(questions()[:students], students)
            alone = await _answered(given, dict([cores[turn % 2]]), texts)
            found.append((alone, await _answered(given, dict(cores), texts)))
        return found


async def _answered(given: Lesson, cores: Mapping[int, int], texts: Sequence[str]) -> float:
    """Let these hosts answer the class, each on its core, with workers that know none of its prompts."""
    seat = given.node(SEAT)
    await given.nodes.leader()
    for number in HOSTS:
        given.tag(number, on=number in cores)
    await until(lambda: {*seat.tutoring.answerers(0)} == {*cores})
    for number, core in cores.items():
        host = given.node(number)
        os.sched_setaffinity(0, {core})  # so has the next worker, which makes as many threads
        first = host.worker
        host.tutoring._supervisor.restart()
        await until(partial(_has_another, host, first))
    for number in cores:
        host = given.node(number)
        await loaded(host)
        first_ask = given.ask(questions()[-1])  # until it is answered the course is being read
        await host.tutoring.relay.ask(first_ask.raw, number)
        await ended(host, first_ask.ask_id)
    os.sched_setaffinity(0, cores.values())
    asks = [
        given.ask(text, author=student, confirmed=True)
        for text, student in zip(texts, given.students, strict=True)
    ]
    began = time.perf_counter()
    for ask in asks:
        await seat.tutoring.relay.ask(ask.raw)
    async with asyncio.timeout(600):
        while sum(_has_ended(seat, ask) for ask in asks) < len(asks):  # noqa: ASYNC110  # as apps do
            await asyncio.sleep(LOOK_S)
    seconds = time.perf_counter() - began
    for ask in asks:
        answer_in(messages(seat, ask.ask_id))
    return seconds


def _has_ended(seat: TutoredNode, ask: Ask) -> bool:
    """To be asked for each: who does not look for long is taken to have gone."""
    return any(isinstance(each, ENDS) for each in messages(seat, ask.ask_id)[-1:])
