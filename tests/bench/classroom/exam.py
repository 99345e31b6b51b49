"""Acknowledged quiz answers per second, save latency and log growth on three nodes, against Kolibri.

Set LMS_BENCH_KOLIBRI to the `kolibri` executable of a virtual environment with Kolibri 0.19.5 to include it.
That needs Linux, `unshare` and `ip`, because it runs in a network namespace with loopback only.
"""

import asyncio
import contextlib
import itertools
import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

import psutil

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from lms_desktop.client.quizzes.attempt import CHECKPOINT_INTERVAL_MS, QuizAttempt, start_attempt
from lms_desktop.client.quizzes.collecting import load_attempt_histories
from lms_desktop.client.session import Role, Session
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.deadlines import HOUR
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.bench.classroom import kolibri_load
from tests.bench.classroom.kolibri_load import ANSWER, CLIENTS, QUESTIONS, SAVE_INTERVAL_S, p95
from tests.e2e.lab import Classroom, temporary_classroom
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz


def measure(quick: bool) -> Mapping[str, float]:
    """Return the rate of 30 clients that wait for each acknowledgement, and the cost of a whole class."""
    students, seconds, rounds = (CLIENTS, 3, 1) if quick else (300, 20, 3)
    use_kdf(derive_quickly)  # Signing in is not measured.
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        metrics = asyncio.run(_measure(Path(folder), students, seconds, rounds))
        if kolibri := os.environ.get("LMS_BENCH_KOLIBRI"):
            arguments = map(str, (kolibri, Path(folder) / "kolibri", students, seconds, rounds))
            command = [
                "unshare",
                "--map-root-user",
                "--net",
                sys.executable,
                "-I",
                kolibri_load.__file__,
                *arguments,
            ]
            metrics |= json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
            metrics["answers_vs_kolibri_x"] = metrics["answers_per_s"] / metrics["kolibri_answers_per_s"]
    return metrics


async def _measure(folder: Path, count: int, seconds: int, rounds: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        await wait_for_voters(lab.school.nodes)
        students = await enrol_students(lab, count)
        log_before = await measure_log_bytes(lab)
        quiz, attempts = await start_exam(lab, students)
        unsaved_s = max(
            await asyncio.gather(*(_longest_unsaved_s(attempt, seconds) for attempt in attempts[:CLIENTS]))
        )
        throughput = await saturate(attempts[:CLIENTS], seconds)
        latencies = await _pace(attempts, rounds)
        for student, attempt in zip(students, attempts, strict=True):
            for _checkpoint in range(CHECKPOINT_INTERVAL_MS, HOUR, CHECKPOINT_INTERVAL_MS):
                await attempt.checkpoint()
            await student.wait_for_outcome(await attempt.submit(), quiz.title)
        log_bytes = await measure_log_bytes(lab) - log_before
        histories = await load_attempt_histories(lab.instructor, quiz)
        for attempt, history in zip(attempts, histories, strict=True):
            assert history.submitted is not None
            assert history.submitted.save.answers.responses == tuple(attempt.responses.values())
    return {
        "students": count,
        **throughput,
        "input_at_risk_max_s": unsaved_s,
        "class_p95_s": p95(latencies),
        "hour_log_mb": log_bytes / 1e6,
    }


async def enrol_students(lab: Classroom, count: int) -> list[Session]:
    students = []
    for number, node in zip(range(count), itertools.cycle(lab.school.nodes)):
        person = people.NewPerson(f"student.{number}", f"Student {number}", Role.STUDENT)
        students.append(
            await lab.school.first_sign_in(node, await people.add_person(lab.admin, person=person))
        )
    numbers = tuple(student.person.number for student in students)
    await course.enrol(lab.instructor, course=lab.course, students=numbers)
    return students


async def start_exam(lab: Classroom, students: list[Session]) -> tuple[QuizRow, list[QuizAttempt]]:
    key = sample_quiz(*["short_answer"] * QUESTIONS, settings=QuizSettings(minutes=60, exam_mode=True))
    quiz = await open_exam(lab.instructor, lab.course, students, key)
    attempts = [await start_attempt(student, quiz.assignment) for student in students]
    for attempt in attempts:  # so that every save has its full size
        for item in range(QUESTIONS):
            attempt.answer(Response(item, (ANSWER,)))
    return quiz, attempts


async def _answer(attempt: QuizAttempt, number: int) -> None:
    """Change one answer and wait until it is on two disks, so that no save is ever coalesced."""
    attempt.answer(Response(number % QUESTIONS, (f"{ANSWER} {number}",)))
    assert not attempt.is_saved
    ack = await attempt.save(wait_s=10)
    assert ack.durable
    assert ack.copies >= 2


async def _longest_unsaved_s(attempt: QuizAttempt, seconds: int) -> float:
    """Return the longest time from a keystroke until the autosave has it on two disks.

    Each keystroke follows the previous acknowledgement, so it waits for a whole autosave interval.
    """
    autosave, longest_s, end = asyncio.create_task(attempt.run()), 0.0, time.perf_counter() + seconds
    while (typed_at := time.perf_counter()) < end:
        attempt.answer(Response(0, (f"{ANSWER} {typed_at:.1f}",)))
        while not (attempt.is_saved and attempt.ack and attempt.ack.durable):  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        longest_s = max(longest_s, time.perf_counter() - typed_at)
    autosave.cancel()
    return longest_s


async def saturate(attempts: Sequence[QuizAttempt], seconds: int) -> dict[str, float]:
    processes = [psutil.Process(), *psutil.Process().children()]
    cpu_before, started_at = _cpu_s(processes), time.perf_counter()

    async def client(attempt: QuizAttempt) -> int:
        count = 0
        while time.perf_counter() - started_at < seconds:
            await _answer(attempt, count)
            count += 1
        return count

    total = sum(await asyncio.gather(*map(client, attempts)))
    return {
        "answers_per_s": total / (time.perf_counter() - started_at),
        "answer_cpu_ms": 1000 * (_cpu_s(processes) - cpu_before) / total,  # the clients and all nodes
    }


def _cpu_s(processes: Sequence[psutil.Process]) -> float:
    return sum(sum(process.cpu_times()[:2]) for process in processes if process.is_running())


async def _pace(attempts: Sequence[QuizAttempt], rounds: int) -> list[float]:
    """Return each save's latency from its scheduled time. Heartbeats run as they do in the app."""
    started_at, latencies = time.perf_counter(), []

    async def student(position: int, attempt: QuizAttempt) -> None:
        offset_s = SAVE_INTERVAL_S * position / len(attempts)
        await asyncio.sleep(offset_s / 2)
        background.append(asyncio.create_task(attempt.run()))
        for number in range(rounds):
            due = started_at + offset_s + number * SAVE_INTERVAL_S
            await asyncio.sleep(due - time.perf_counter())
            await _answer(attempt, number)
            latencies.append(time.perf_counter() - due)

    background: list[asyncio.Task[None]] = []
    await asyncio.gather(*itertools.starmap(student, enumerate(attempts)))
    for task in background:
        task.cancel()
    await asyncio.wait(background)
    return latencies


async def measure_log_bytes(lab: Classroom) -> int:
    """Return the size of the log's entries, of which there are too few to fill a segment."""
    await lab.instructor.link.call(CatchUp())
    uri = (lab.school.nodes[0].data / "ledger.db").as_uri() + "?mode=ro"
    with contextlib.closing(sqlite3.connect(uri, uri=True)) as db:
        return int(
            db.execute("SELECT sum(length(payload) + length(head) + length(hash)) FROM raft_log").fetchone()[
                0
            ]
        )
