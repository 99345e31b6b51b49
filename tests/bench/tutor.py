"""Startup time, latency and indexing cost of the retrieval-only tutor on a student's machine.

Uses a real node and worker. Questions go through the local link, except for the relevance measurements, which
address the worker directly because no single machine has 30 students.
"""

import asyncio
import contextlib
import hashlib
import statistics
import tempfile
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import cast

import psutil
import zmq

from lms_desktop.node.tutoring.streams import TERMINAL_UPDATES
from lms_desktop.node.tutoring.worker_process import WorkerProcess
from lms_desktop.protocol.local import AskTutor, GetTutorState, ReadAnswer
from lms_desktop.protocol.rpc import Request, ResponseT
from lms_desktop.protocol.tutor import (
    AuthorisedQuestion,
    QuestionUpdate,
    Ready,
    RelevanceChecked,
    SourcesRetrieved,
    WorkerReport,
)
from lms_desktop.school.courses.materials import FileSet, Material, MaterialPublish
from lms_desktop.trust.envelope import encode_payload
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.receipts import FileEntry
from tests.bench.processes import Client
from tests.node.blobs.files import store_blob
from tests.node.endpoints import Endpoint
from tests.node.tutoring.cluster import TutorCluster, TutorNode, tutor_cluster
from tests.support.polling import eventually
from tests.tutor.pdfs import with_random_prose

STUDENT_MACHINE, OTHER_MACHINE = 6, 4
PAGES, QUICK_PAGES, WORDS = 500, 50, 300
QUESTIONS = (
    "Where does the smallest value of a heap stand?",
    "How many steps does taking the smallest value out of a heap take?",
    "At which places do the children of a value in the array stand?",
    "In which order does breadth-first search visit the nodes?",
    "When does Dijkstra's algorithm find the shortest paths?",
)
POLL_INTERVAL_S = 0.002


def measure(quick: bool) -> Mapping[str, float]:
    """Return the tutor's latency and memory metrics.

    Metrics:
        ready_s: From the first request until the worker accepts questions on an indexed course.
        relevance_p50_ms: Median time for the worker to classify one question.
        thirty_ms: Time for the worker to finish 30 simultaneous questions.
        extract_ms: Median time from asking until the app has the quoted passages.
        index_500_pages_s: Time to index a long PDF (`index_50_pages_s` if `quick`).
        worst_loop_lag_ms: The node's worst event loop lag during indexing.
        memory_mb, memory_after_reading_mb: The worker's RSS before and after indexing.
    """
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        repeats, pages = (20, QUICK_PAGES) if quick else (60, PAGES)
        return asyncio.run(_measure(Path(folder), repeats, pages))


async def _measure(folder: Path, repeats: int, pages: int) -> dict[str, float]:
    metrics: dict[str, float] = {}
    async with tutor_cluster(folder, STUDENT_MACHINE) as scenario:
        node = scenario.node(STUDENT_MACHINE)
        with _connect(node) as link:
            await _wait_for_state(link, scenario, {"ready"})
        await scenario.nodes.stop(STUDENT_MACHINE)
        node = scenario.start(STUDENT_MACHINE)
        with _connect(node) as link:
            started_at = time.perf_counter()
            await _wait_for_state(link, scenario, {"ready", "indexing"})
            metrics["ready_s"] = time.perf_counter() - started_at
            metrics["first_answer_s"] = await _extract_ms(link, scenario) / 1000 + metrics["ready_s"]
            metrics["extract_ms"] = statistics.median(
                [await _extract_ms(link, scenario) for _ in range(repeats)]
            )
            assert node.worker_pid is not None
            metrics["memory_mb"] = psutil.Process(node.worker_pid).memory_info().rss / 1e6
        metrics |= await _measure_worker(node, scenario, repeats)
        metrics |= await _measure_indexing(node, scenario, pages)
    return {name: round(value, 3) for name, value in metrics.items()}


@contextlib.contextmanager
def _connect(node: TutorNode) -> Iterator[Client]:
    """Connect to the node's local link as an app would."""
    node.local.write_link_file()
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    client = Client(context, node.folder)
    try:
        yield client
    finally:
        client.close()
        context.term()


async def _call(link: Client, request: Request[ResponseT]) -> ResponseT:
    return cast(ResponseT, await asyncio.to_thread(link.request, request))


async def _wait_for_state(link: Client, scenario: TutorCluster, states: set[str]) -> None:
    """Wait until the tutor, as an app sees it, is in one of these states."""
    deadline = time.monotonic() + 60
    while (await _call(link, GetTutorState(scenario.school.course))).state not in states:
        assert time.monotonic() < deadline
        await asyncio.sleep(POLL_INTERVAL_S)


async def _extract_ms(link: Client, scenario: TutorCluster) -> float:
    """Return the milliseconds from sending a question to receiving its sources."""
    ask = scenario.make_question(QUESTIONS[0])
    scenario.node(STUDENT_MACHINE).tutoring.dispatcher._authoriser._recent.clear()  # reset the rate limit
    started_at = time.perf_counter()
    await _call(link, AskTutor(ask.raw))
    after, elapsed_ms = 0, 0.0
    while True:
        for update in await _call(link, ReadAnswer(ask.question_id, after, 5_000)):
            after += 1
            if isinstance(update, SourcesRetrieved):
                elapsed_ms = (time.perf_counter() - started_at) * 1000
            elif isinstance(update, TERMINAL_UPDATES):
                assert elapsed_ms, update
                return elapsed_ms


async def _measure_worker(node: TutorNode, scenario: TutorCluster, repeats: int) -> dict[str, float]:
    """Start a separate worker on the same data and send it questions directly."""
    contents = await node.tutoring._index_sync._library.snapshot(scenario.school.course)
    await scenario.nodes.stop(STUDENT_MACHINE)
    station = Endpoint(1)
    loop = asyncio.get_running_loop()
    reports: dict[bytes, tuple[float, float]] = {}
    sent_at: dict[bytes, float] = {}
    ready = asyncio.Event()

    def on_report(report: WorkerReport) -> None:
        now = (time.perf_counter() - sent_at.get(getattr(report, "id", b""), 0.0)) * 1000
        match report:
            case Ready():
                ready.set()
            case QuestionUpdate(id=question_id, update=RelevanceChecked()):
                reports[question_id] = (now, 0.0)
            case QuestionUpdate(id=question_id, update=SourcesRetrieved()):
                reports[question_id] = (reports[question_id][0], now)

    folder = node.folder / "tutor"
    worker = WorkerProcess(
        station.context, loop, station.authenticator, folder, light=True, on_report=on_report
    )
    try:
        await ready.wait()
        for message in contents.messages:
            worker.send(message)

        async def ask(count: int) -> list[tuple[float, float]]:
            ids = [random_bytes(16) for _ in range(count)]
            for number, question_id in enumerate(ids):
                text = QUESTIONS[number % len(QUESTIONS)]
                sent_at[question_id] = time.perf_counter()
                course = scenario.school.course
                worker.send(
                    AuthorisedQuestion(question_id, number, course, 0, text, (), False, False, (), 60_000)
                )
            await eventually(lambda: all(reports.get(key, (0.0, 0.0))[1] for key in ids), timeout_s=60)
            return [reports[key] for key in ids]

        await ask(3)
        single = [(await ask(1))[0][0] for _ in range(repeats)]
        thirty = [max(sources for _, sources in await ask(30)) for _ in range(max(3, repeats // 10))]
        return {"relevance_p50_ms": statistics.median(single), "thirty_ms": statistics.median(thirty)}
    finally:
        await worker.kill()
        await station.close()


async def _measure_indexing(node: TutorNode, scenario: TutorCluster, pages: int) -> dict[str, float]:
    """Publish a long PDF and monitor the node's event loop lag until it is indexed."""
    pdf = await asyncio.to_thread(with_random_prose, node.folder / "long.pdf", pages, words=WORDS)
    data = pdf.read_bytes()
    node = scenario.start(STUDENT_MACHINE)
    # Needed only for quorum, so it must not use the CPU.
    await scenario.start(OTHER_MACHINE).tutoring.close()
    leader = await scenario.nodes.leader()
    name, _ = await asyncio.to_thread(store_blob, node.store, data, 1 << 20)
    files = FileSet(name, (FileEntry("long.pdf", len(data), hashlib.sha256(data).digest()),))
    envelope = scenario.school.sign(
        scenario.school.instructor, MaterialPublish(scenario.school.course, Material("Long", files))
    )
    node.tutoring.wake()
    await eventually(lambda: node.is_ready, timeout_s=30)
    worst = 0.0

    async def watch() -> None:
        nonlocal worst
        while True:
            started_at = time.perf_counter()
            await asyncio.sleep(POLL_INTERVAL_S)
            worst = max(worst, (time.perf_counter() - started_at - POLL_INTERVAL_S) * 1000)

    monitor = asyncio.create_task(watch())
    started_at = time.perf_counter()
    leader.host.propose(encode_payload(envelope.raw), lambda _: None)

    def is_indexed() -> bool:
        matches = [
            status for status in node.tutoring._index_sync.courses if status.course == scenario.school.course
        ]
        return bool(matches) and matches[0].state == "ready" and matches[0].total == 3

    await eventually(is_indexed, timeout_s=600)
    seconds = time.perf_counter() - started_at
    monitor.cancel()
    assert node.worker_pid is not None
    memory = psutil.Process(node.worker_pid).memory_info().rss / 1e6
    return {f"index_{pages}_pages_s": seconds, "worst_loop_lag_ms": worst, "memory_after_reading_mb": memory}
