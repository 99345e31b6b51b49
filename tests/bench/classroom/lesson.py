"""How soon a question reaches a class of 60, and an answer the teacher's chart, on three real nodes.

Each student follows the lesson as the app does: a change event, then `load_own_step`. The teacher reads
answers as often as the Lesson page. All 60 apps share one process and three nodes, unlike in a lab.
Painting is not included. A computer dies just as the teacher clicks, so nobody has noticed it yet.

Next question is timed like Ask, in turns with it. A question's cost in a round of 30 is the CPU time of all
apps and nodes, from Next question until everyone has the verdict and the new total.
"""

import asyncio
import random
import tempfile
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import mean

import psutil

from lms_desktop.client.connection.link import Event
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_question
from lms_desktop.client.lessons.steps import Poll, load_own_step, load_step
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import Changed
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.intervals import Intervals
from tests.bench.classroom.exam import enrol_students
from tests.bench.classroom.kolibri_load import p95
from tests.e2e.lab import Classroom, sign_in, temporary_classroom
from tests.support.courses.lessons import count_poll, open_poll, start_round
from tests.support.fast_kdf import derive_quickly, use_kdf

STUDENTS = 60
THINKING_S = 3.0
"""The class answers within this time."""
TIMEOUT_S = 60
ROUND_LENGTH = 30
COMPARED_QUESTIONS = 3
"""The first and the last question are each the mean of this many, because one alone is noisy."""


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
            next_questions: list[float] = []
            for _round in range(rounds):
                victim, teacher, students = await _seat(lab, usernames, name)
                async with asyncio.timeout(TIMEOUT_S):
                    ask = partial(teaching.ask, teacher, lab.course, choice_question("Which?", correct=1))
                    poll, delays = await _ask(ask, students, victim)
                    questions += delays
                    answers += await _answer(teacher, students, poll)
                await _revive(victim, nodes)
                next_questions += await _time_next_question(lab, usernames, name)
            metrics[f"{name}_question_p95_s"] = p95(questions)
            metrics[f"{name}_answer_p95_s"] = p95(answers)
            metrics[f"{name}_next_question_p95_s"] = p95(next_questions)
        return metrics | await _time_round(lab, usernames)


async def _seat(
    lab: Classroom, usernames: Sequence[str], scenario: str
) -> tuple[DemoNode | None, Session, list[Session]]:
    """Return the computer that is to die, and the teacher and students, signed in on the others."""
    victim = await _choose_victim(lab.school.nodes, scenario)
    alive = [node for node in lab.school.nodes if node is not victim]
    teacher = await sign_in(lab.school, lab.instructor.person.username, alive[0])
    students = [
        await sign_in(lab.school, username, alive[number % len(alive)])
        for number, username in enumerate(usernames)
    ]
    return victim, teacher, students


async def _revive(victim: DemoNode | None, nodes: Sequence[DemoNode]) -> None:
    if victim is not None:
        victim.kill()
        await victim.restart()
        await wait_for_voters(nodes)


async def _current_poll(lab: Classroom, teacher: Session) -> Poll:
    poll = (await load_step(teacher, lab.course)).poll
    assert poll is not None
    return poll


async def _time_next_question(lab: Classroom, usernames: Sequence[str], scenario: str) -> list[float]:
    victim, teacher, students = await _seat(lab, usernames, scenario)
    async with asyncio.timeout(TIMEOUT_S):
        player = await start_round(teacher, lab.course, 2)
        first = await _current_poll(lab, teacher)
        await _answer(teacher, students, first)
        await teaching.reveal(teacher, first)
        await asyncio.sleep(1)  # The class looks at the chart.
        _poll, delays = await _ask(partial(player.go_on, await _current_poll(lab, teacher)), students, victim)
    await _revive(victim, lab.school.nodes)
    return delays


async def _time_round(lab: Classroom, usernames: Sequence[str]) -> dict[str, float]:
    """Play a round as the apps do, and return the CPU seconds of its first and last questions."""
    _victim, teacher, students = await _seat(lab, usernames, "all_on")
    processes = [psutil.Process(), *(psutil.Process(node.pid) for node in lab.school.nodes)]
    player = await start_round(teacher, lab.course, ROUND_LENGTH)
    own: dict[Session, OwnPollAnswer] = {}
    counter = None

    async def take_part(student: Session) -> None:
        poll = await open_poll(student)
        own[student] = answer = OwnPollAnswer(student, poll, own.get(student))
        await answer.refresh(poll)
        answer.choose(1)
        await answer.send()

    async def see_verdict(student: Session) -> None:
        while (poll := (await load_own_step(student)).poll) is None or poll.is_open:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        await own[student].refresh(poll)

    async def follow(counter: teaching.PollCounter) -> None:
        await counter.load(await _current_poll(lab, teacher))
        await counter.read()
        await counter.follow_round()
        await counter.read_stragglers()
        for student in students:
            counter.total(student.person.number)
        assert counter.round_result is not None

    costs = []
    for number in range(1, ROUND_LENGTH + 1):
        started = sum(sum(process.cpu_times()[:2]) for process in processes)
        counter = teaching.PollCounter(teacher, await _current_poll(lab, teacher), counter)
        await asyncio.gather(follow(counter), *map(take_part, students))
        await teaching.reveal(teacher, counter.poll)
        await asyncio.gather(follow(counter), *map(see_verdict, students))
        assert {answer.describe_total() for answer in own.values()} == {f"Your total: {number} of {number}"}
        await player.go_on(counter.poll)
        costs.append(sum(sum(process.cpu_times()[:2]) for process in processes) - started)
    return {
        "round_first_question_cpu_s": mean(costs[:COMPARED_QUESTIONS]),
        "round_last_question_cpu_s": mean(costs[-COMPARED_QUESTIONS:]),
    }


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
    click: Callable[[], Awaitable[object]], students: Sequence[Session], victim: DemoNode | None
) -> tuple[Poll, list[float]]:
    """Return a new poll, and the seconds from the teacher's click until each student had it."""
    before = (await load_own_step(students[0])).poll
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
            if poll is not None and poll.id > (before.id if before else 0):
                unsubscribe()
                return poll, time.perf_counter()

    following = asyncio.gather(*map(follow, students))
    await asyncio.sleep(0)
    if victim is not None:
        psutil.Process(victim.pid).suspend()  # Killing it would close its sockets, unlike a power cut.
    started = time.perf_counter()
    await click()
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
        own.choose(generator.randrange(len(poll.options)))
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
