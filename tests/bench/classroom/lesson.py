"""How soon a question reaches a class of 60, and an answer the teacher's chart, on three real nodes.

Each student follows the lesson as the app does: a change event, then `load_own_step`. The teacher reads
answers as often as the Lesson page. All 60 apps share one process and three nodes, unlike in a lab.
Painting is not included. A computer dies just as the teacher clicks, so nobody has noticed it yet.
"""

import asyncio
import random
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import psutil

from lms_desktop.client.connection.link import Event
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_question
from lms_desktop.client.lessons.steps import Poll, load_own_step
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import Changed
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.intervals import Intervals
from tests.bench.classroom.exam import enrol_students
from tests.bench.classroom.kolibri_load import p95
from tests.e2e.lab import Classroom, sign_in, temporary_classroom
from tests.support.courses.lessons import count_poll
from tests.support.fast_kdf import derive_quickly, use_kdf

STUDENTS = 60
THINKING_S = 3.0
"""The class answers within this time."""
TIMEOUT_S = 60


def measure(quick: bool) -> Mapping[str, float]:
    """Return the 95th percentiles with every computer on, and just after a follower or the leader dies."""
    use_kdf(derive_quickly)  # Signing in is not measured.
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        return asyncio.run(_measure(Path(folder), rounds=1 if quick else 3))


async def _measure(folder: Path, rounds: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        nodes = lab.school.nodes
        await wait_for_voters(nodes)
        usernames = [student.person.username for student in await enrol_students(lab, STUDENTS)]
        metrics = {"students": STUDENTS, "idle_sign_in_s": await _time_idle_load(lab.students[0])}
        for name in ("all_on", "follower_dead", "leader_dead"):
            questions: list[float] = []
            answers: list[float] = []
            for _round in range(rounds):
                victim = await _choose_victim(nodes, name)
                alive = [node for node in nodes if node is not victim]
                teacher = await sign_in(lab.school, lab.instructor.person.username, alive[0])
                students = [
                    await sign_in(lab.school, username, alive[number % len(alive)])
                    for number, username in enumerate(usernames)
                ]
                async with asyncio.timeout(TIMEOUT_S):
                    poll, delays = await _ask(lab, teacher, students, victim)
                    questions += delays
                    answers += await _answer(teacher, students, poll)
                if victim is not None:
                    victim.kill()
                    await victim.restart()
                    await wait_for_voters(nodes)
            metrics[f"{name}_question_p95_s"] = p95(questions)
            metrics[f"{name}_answer_p95_s"] = p95(answers)
        return metrics


async def _time_idle_load(student: Session) -> float:
    """Time the one query that an app makes at sign-in. Without a lesson, it does nothing more."""
    await load_own_step(student)
    started = time.perf_counter()
    for _call in range(20):
        await load_own_step(student)
    return (time.perf_counter() - started) / 20


async def _choose_victim(nodes: Sequence[DemoNode], scenario: str) -> DemoNode | None:
    if scenario == "all_on":
        return None
    while True:
        for node in nodes:
            if ((await node.status()).role == "leader") == (scenario == "leader_dead"):
                return node
        await asyncio.sleep(0.1)


async def _ask(
    lab: Classroom, teacher: Session, students: Sequence[Session], victim: DemoNode | None
) -> tuple[Poll, list[float]]:
    """Return a new poll, and the seconds from the teacher's click until each student had it."""
    text = f"Question {time.monotonic()}"
    loop = asyncio.get_running_loop()

    async def follow(student: Session) -> tuple[Poll, float]:
        changed = asyncio.Event()

        def on_event(event: Event) -> None:
            if isinstance(event, Changed) and event.flags & Changes.LESSON:
                loop.call_soon_threadsafe(changed.set)

        unsubscribe = student.subscribe(on_event)
        while True:
            await changed.wait()
            changed.clear()
            poll = (await load_own_step(student)).poll
            if poll is not None and poll.text == text:
                unsubscribe()
                return poll, time.perf_counter()

    following = asyncio.gather(*map(follow, students))
    await asyncio.sleep(0)
    if victim is not None:
        psutil.Process(victim.pid).suspend()  # Killing it would close its sockets, unlike a power cut.
    started = time.perf_counter()
    await teaching.ask(teacher, lab.course, choice_question(text, correct=1))
    arrivals = await following
    return arrivals[0][0], [arrived - started for _poll, arrived in arrivals]


async def _answer(teacher: Session, students: Sequence[Session], poll: Poll) -> list[float]:
    """Return the seconds from each student's click until the teacher's count had the answer."""
    generator = random.Random(poll.id)
    clicked: dict[int, float] = {}
    counted: dict[int, float] = {}

    async def answer(student: Session) -> None:
        own = OwnPollAnswer(student, poll)
        loading = asyncio.create_task(own.refresh(poll))
        await asyncio.sleep(generator.uniform(0, THINKING_S))
        clicked[student.person.number] = time.perf_counter()
        own.choose(generator.randrange(4))
        await own.send()
        await loading

    counter = await count_poll(teacher, poll)
    answering = asyncio.gather(*map(answer, students))
    while len(counted) < len(students):
        tick = asyncio.create_task(asyncio.sleep(Intervals().answer_poll_ms / 1000))
        await counter.read()
        for student in counter.verdicts:
            counted.setdefault(student, time.perf_counter())
        await tick
    await answering
    assert counter.result.totals.answered == len(students)
    return [counted[student] - clicked[student] for student in counted]
