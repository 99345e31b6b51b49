"""A class of thirty asks: one GPU host answers, or two do, each held to one processor core.

Real nodes on loopback and the language model of `generation`, with weights in 4 bits; all ask within a
second.
"""

import asyncio
import os
import tempfile
import time
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from lms_desktop.node.tutoring.streams import ENDS
from lms_desktop.trust.asks import Ask
from lms_desktop.tutor import models
from tests.bench.generation import make_model
from tests.node.stations import until
from tests.node.tutoring.school import TutoredNode, answer_in, lesson, messages
from tests.node.tutoring.test_generated import loaded

SEAT, HOSTS = 6, (2, 4)
CLASS, QUICK_CLASS = 30, 8
LOOK_S = 0.1
"""Not more often: with two hosts the benchmark has no core of its own."""


def measure(quick: bool) -> Mapping[str, float]:
    """`one_s`, `two_s`: from the first question to the last answer; `ratio`: how many times as fast two
    are."""
    students = QUICK_CLASS if quick else CLASS
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as name:
        make_model(Path(name, "model"))
        seconds = []
        for hosts in (HOSTS[:1], HOSTS):
            folder = Path(name, str(len(hosts)))
            folder.mkdir()
            seconds.append(asyncio.run(_answered(folder, Path(name, "model"), hosts, students)))
    one, two = seconds
    return {"one_s": round(one, 2), "two_s": round(two, 2), "ratio": round(one / two, 2)}


def _has_another(host: TutoredNode, worker: int | None) -> bool:
    return host.worker not in (None, worker)


async def _answered(folder: Path, model: Path, hosts: Sequence[int], students: int) -> float:
    async with lesson(folder, hosts=hosts, students=students) as given:
        models.add_model(model, given.node(hosts[0]).folder / "tutor", for_processor=True)
        cores = os.sched_getaffinity(0)
        for core, number in zip(cores, hosts, strict=False):
            host = given.node(number)
            await loaded(host)  # the second copies the model from the first
            os.sched_setaffinity(0, {core})  # so has the next worker, which makes as many threads
            first = host.worker
            host.tutoring._supervisor.restart()
            await until(partial(_has_another, host, first))
            await loaded(host)
        os.sched_setaffinity(0, cores)
        seat = given.node(SEAT)
        await until(lambda: len(seat.tutoring.answerers(0)) == len(hosts))
        asks = [given.ask(author=student) for student in given.students]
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
