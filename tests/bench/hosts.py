"""A class of thirty asks: one GPU host answers, or two do, each held to one processor core.

Real nodes on loopback and the language model of `generation`. Within a second each
student asks another question of the tutor's evaluation, on the course *Rivers and Floods*.
"""

import asyncio
import os
import tempfile
import textwrap
import time
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from lms_desktop.node.tutoring.streams import ENDS
from lms_desktop.trust.asks import Ask
from tests.bench.generation import COURSE, add_model, questions
from tests.node.stations import until
from tests.node.tutoring.school import TutoredNode, answer_in, ended, lesson, messages
from tests.node.tutoring.test_generated import loaded
from tests.tutor import evaluation

SEAT, HOSTS = 6, (2, 4)
CLASS, QUICK_CLASS = 30, 8
LOOK_S = 0.1
"""Not more often: with two hosts the benchmark has no core of its own."""


def measure(quick: bool) -> Mapping[str, float]:
    """`one_s`, `two_s`: from the first question to the last answer; `ratio`: how many times as fast two
    are."""
    students = QUICK_CLASS if quick else CLASS
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        seconds = []
        for hosts in (HOSTS[:1], HOSTS):
            folder = Path(name, str(len(hosts)))
            folder.mkdir()
            seconds.append(asyncio.run(_answered(folder, hosts, students)))
    one, two = seconds
    return {"one_s": round(one, 2), "two_s": round(two, 2), "ratio": round(one / two, 2)}


def _has_another(host: TutoredNode, worker: int | None) -> bool:
    return host.worker not in (None, worker)


def _pages() -> list[list[str]]:
    text = Path(evaluation.__file__).with_name("courses").joinpath(f"{COURSE}.txt").read_text("utf-8")
    return [
        [part for line in page.splitlines() for part in textwrap.wrap(line, 80)] for page in text.split("\f")
    ]


async def _answered(folder: Path, hosts: Sequence[int], students: int) -> float:
    async with lesson(folder, hosts=hosts, students=students, pages=_pages()) as given:
        add_model(given.node(hosts[0]).folder / "tutor")
        cores = os.sched_getaffinity(0)
        for core, number in zip(cores, hosts, strict=False):
            host = given.node(number)
            await loaded(host)  # the second copies the model from the first
            os.sched_setaffinity(0, {core})  # so has the next worker, which makes as many threads
            first = host.worker
            host.tutoring._supervisor.restart()
            await until(partial(_has_another, host, first))
            await loaded(host)
            first_ask = given.ask(questions()[-1])  # until it is answered the course is being read
            await host.tutoring.relay.ask(first_ask.raw, number)
            await ended(host, first_ask.ask_id)
        os.sched_setaffinity(0, cores)
        seat = given.node(SEAT)
        await until(lambda: len(seat.tutoring.answerers(0)) == len(hosts))
        asks = [
            given.ask(text, author=student, confirmed=True)
            for text, student in zip(questions()[:students], given.students, strict=True)
        ]
        began = time.perf_counter()
        for ask in asks:
            await seat.tutoring.relay.ask(ask.raw)
        async with asyncio.timeout(600):
            while sum(_has_ended(seat, ask) for ask in asks) < students:  # noqa: ASYNC110  # as apps do
                await asyncio.sleep(LOOK_S)
        seconds = time.perf_counter() - began
        for ask in asks:
            answer_in(messages(seat, ask.ask_id))
        return seconds


def _has_ended(seat: TutoredNode, ask: Ask) -> bool:
    """To be asked for each: who does not look for long is taken to have gone."""
    return any(isinstance(each, ENDS) for each in messages(seat, ask.ask_id)[-1:])
