"""A failed worker is always replaced, and every question gets one final update."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.tutoring import supervisor as supervisor_module
from lms_desktop.node.tutoring import worker_process as process_module
from lms_desktop.node.tutoring.supervisor import WorkerKind, WorkerSupervisor
from lms_desktop.node.tutoring.worker_process import WorkerProcess
from lms_desktop.protocol.tutor import AnswerFailed, AnswerSigned, Ready, WorkerReport
from tests.node.endpoints import Endpoint
from tests.node.tutoring.cluster import (
    LONG_TIMEOUTS,
    TutorCluster,
    TutorNode,
    run,
    tutor_cluster,
    wait_finished,
)
from tests.support.async_tests import async_test
from tests.support.machines.busy_cpu import busy_loops, needs_affinity
from tests.support.polling import eventually

pytestmark = pytest.mark.slow

WORKSTATION = 6


@asynccontextmanager
async def ready_workstation(
    folder: Path, timeouts: Timeouts = LONG_TIMEOUTS
) -> AsyncIterator[tuple[TutorCluster, TutorNode]]:
    """Yield a student's machine whose light worker has already answered a question."""
    async with tutor_cluster(folder, WORKSTATION, timeouts=timeouts) as cluster:
        workstation = cluster.node(WORKSTATION)
        assert await gets_answer(cluster, workstation)
        yield cluster, workstation


async def gets_answer(cluster: TutorCluster, workstation: TutorNode) -> bool:
    question = cluster.make_question()
    await workstation.tutoring.relay.submit(question.raw)
    return isinstance((await wait_finished(workstation, question.question_id))[-1], AnswerSigned)


@async_test
async def test_a_killed_worker_is_replaced_and_nothing_is_lost(tmp_path: Path) -> None:
    async with ready_workstation(tmp_path) as (cluster, workstation):
        before = workstation.worker_pid
        assert before is not None
        psutil.Process(before).kill()
        assert await gets_answer(cluster, workstation)
        assert workstation.worker_pid not in (None, before)


def test_a_worker_that_hangs_is_killed_and_its_questions_are_answered(tmp_path: Path) -> None:
    timeouts = Timeouts(worker_heartbeat_timeout_s=3.0)

    async def scenario() -> None:
        async with ready_workstation(tmp_path, timeouts=timeouts) as (cluster, workstation):
            before = workstation.worker_pid
            assert before is not None
            psutil.Process(before).suspend()
            assert await gets_answer(cluster, workstation)
            assert not psutil.pid_exists(before)

    run(scenario())


@pytest.mark.parametrize("is_paging", [False, True])
def test_a_worker_survives_a_short_pause_and_a_long_one_while_it_swaps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_paging: bool
) -> None:
    timeouts = Timeouts(worker_heartbeat_timeout_s=3.0) if is_paging else Timeouts()
    if is_paging:
        monkeypatch.setattr(process_module, "_count_page_ins", lambda _: time.monotonic_ns())

    async def scenario() -> None:
        async with ready_workstation(tmp_path, timeouts=timeouts) as (cluster, workstation):
            worker = psutil.Process(workstation.worker_pid)
            worker.suspend()
            await asyncio.sleep(7)
            worker.resume()
            assert await gets_answer(cluster, workstation)
            assert workstation.worker_pid == worker.pid

    run(scenario())


def test_a_worker_whose_connection_is_gone_is_replaced(tmp_path: Path) -> None:
    timeouts = Timeouts(worker_heartbeat_timeout_s=3.0)

    async def scenario() -> None:
        async with ready_workstation(tmp_path, timeouts=timeouts) as (cluster, workstation):
            before, worker = workstation.worker_pid, workstation.tutoring._supervisor._worker
            assert worker is not None
            worker._reader.close()
            await eventually(lambda: workstation.worker_pid not in (None, before))
            assert await gets_answer(cluster, workstation)

    run(scenario())


@async_test
async def test_corrupt_index_is_rebuilt(tmp_path: Path) -> None:
    async with ready_workstation(tmp_path) as (cluster, workstation):
        await cluster.nodes.stop(WORKSTATION)
        index = workstation.folder / "tutor" / "index.db"
        for suffix in ("-wal", "-shm"):
            index.with_name(index.name + suffix).unlink(missing_ok=True)
        index.write_bytes(b"no index" * 4_096)
        assert await gets_answer(cluster, cluster.start(WORKSTATION))


@async_test
async def test_purge_deletes_and_rebuilds_the_index(tmp_path: Path) -> None:
    """No text of a purged document may remain in the tutor's files."""
    async with ready_workstation(tmp_path) as (cluster, workstation):
        index = workstation.folder / "tutor" / "index.db"
        before = await asyncio.to_thread(lambda: index.stat().st_ino)
        await workstation.tutoring.clear_index()
        assert await asyncio.to_thread(lambda: not index.exists() or index.stat().st_ino != before)
        assert await gets_answer(cluster, workstation)


@async_test
async def test_worker_exits_with_its_node(tmp_path: Path) -> None:
    station = Endpoint(1)
    reports: list[WorkerReport] = []
    loop = asyncio.get_running_loop()
    worker = WorkerProcess(
        station.context, loop, station.authenticator, tmp_path, light=True, on_report=reports.append
    )
    try:
        await eventually(lambda: any(isinstance(report, Ready) for report in reports))
        assert worker._process.stdin is not None
        worker._process.stdin.close()  # as the system does when the node is killed
        await eventually(lambda: worker.exit_code is not None)
    finally:
        await worker.kill()
        await station.close()


def test_a_worker_that_cannot_be_started_leaves_nothing_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(process_module, "subprocess_command", lambda *_: [str(tmp_path / "no such program")])

    async def scenario() -> None:
        station = Endpoint(1)
        try:
            loop, sockets = asyncio.get_running_loop(), len(station.context._sockets)
            for _ in range(3):
                with pytest.raises(FileNotFoundError):
                    WorkerProcess(
                        station.context, loop, station.authenticator, tmp_path, light=True, on_report=print
                    )
            assert len([socket for socket in station.context._sockets if not socket.closed]) == sockets
            assert station.authenticator.worker_keys == set()
        finally:
            await station.close()

    run(scenario())


def test_worker_over_memory_limit_is_restarted_with_backoff(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(worker_restart_backoff_s=(0.1, 0.1, 30.0))

    async def scenario() -> None:
        station = Endpoint(1)
        faults: list[bool] = []
        kinds: list[bool] = []
        supervisor = WorkerSupervisor(
            station.context,
            station.authenticator,
            tmp_path,
            on_report=lambda report: on_report(report),
            on_exit=faults.append,
            memory=1 << 20,
            timeouts=timeouts,
        )

        def on_report(report: WorkerReport) -> None:
            if isinstance(report, Ready):
                assert supervisor._worker is not None
                kinds.append(supervisor._worker.light)

        pause, pauses = supervisor._pause, list[float]()

        async def record_pause(seconds: float) -> None:
            pauses.append(seconds)
            await pause(seconds)

        monkeypatch.setattr(supervisor, "_pause", record_pause)
        supervisor.set_desired(WorkerKind.FULL)
        try:
            await eventually(lambda: 30.0 in pauses, timeout_s=280)  # each imports torch first
            assert [delay for delay in pauses if delay != supervisor_module.POLL_INTERVAL_S] == [
                0.1,
                0.1,
                30.0,
            ]
            assert supervisor.problem
            assert supervisor._is_crash_looping, "the next worker runs without a language model"
            assert kinds == [False, False, False]
            assert faults == [True, True, True]
        finally:
            await supervisor.close()
            await station.close()

    run(scenario())


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("raise SystemExit('broken')", "failed to start"),
        (
            "import sys; from lms_desktop.tutor.worker import process; "
            "from lms_desktop.tutor.retrieval import bert; "
            "bert.SEARCH_MODELS_FOLDER /= 'missing'; sys.exit(process.main([]))",
            "still downloading",
        ),
    ],
    ids=["crash", "no encoder"],
)
def test_worker_that_cannot_start_fails_questions_quickly(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, script: str, reason: str
) -> None:
    broken = [sys.executable, "-c", script]
    monkeypatch.setattr(process_module, "subprocess_command", lambda *_: broken)
    timeouts = Timeouts(worker_restart_backoff_s=(0.1,))

    async def scenario() -> None:
        async with tutor_cluster(tmp_path, WORKSTATION, timeouts=timeouts) as cluster:
            workstation, question = cluster.node(WORKSTATION), cluster.make_question()
            await workstation.tutoring.relay.submit(question.raw)
            (*_, end) = await wait_finished(workstation, question.question_id)
            assert isinstance(end, AnswerFailed)
            assert end.code == "interrupted"
            assert workstation.tutoring.state().state == "down"
            with pytest.raises(PeerError) as caught:
                await workstation.tutoring.relay.submit(cluster.make_question().raw)
            assert caught.value.code == "no_tutor"
            assert reason in str(workstation.tutoring.state().message)

            monkeypatch.undo()  # as when the encoder's download ends
            await eventually(lambda: workstation.tutoring._supervisor.ready is not None)
            assert await gets_answer(cluster, workstation)

    run(scenario())


@async_test
async def test_requested_stop_is_not_counted_as_a_crash(tmp_path: Path) -> None:
    station = Endpoint(1)
    faults: list[bool] = []
    supervisor = WorkerSupervisor(
        station.context,
        station.authenticator,
        tmp_path,
        on_report=lambda _: None,
        on_exit=faults.append,
        timeouts=LONG_TIMEOUTS,
    )
    try:
        supervisor.set_desired(WorkerKind.LIGHT)
        await eventually(lambda: supervisor.ready is not None)
        first = supervisor.pid
        assert first is not None
        supervisor.restart()
        await eventually(lambda: supervisor.ready is not None and supervisor.pid != first)
        second = supervisor.pid
        for kind in (None, WorkerKind.LIGHT):  # no net change before the next poll
            supervisor.set_desired(kind)
        await eventually(lambda: supervisor.load.number > 1)
        assert supervisor.pid == second
        supervisor.set_desired(None)
        await eventually(lambda: supervisor.pid is None and len(faults) == 2)
        assert faults == [False, False]
        assert supervisor.problem == ""
        assert not psutil.pid_exists(first)
    finally:
        await supervisor.close()
        await station.close()


@asynccontextmanager
async def supervised_worker(folder: Path) -> AsyncIterator[tuple[WorkerSupervisor, list[bool]]]:
    """Yield a supervisor that is starting a light worker, and the list of its workers' exits."""
    station = Endpoint(1)
    exits: list[bool] = []
    supervisor = WorkerSupervisor(
        station.context, station.authenticator, folder, on_report=lambda _: None, on_exit=exits.append
    )
    supervisor.set_desired(WorkerKind.LIGHT)
    try:
        yield supervisor, exits
    finally:
        await supervisor.close()
        await station.close()


@needs_affinity
def test_a_worker_survives_starting_beside_twenty_busy_loops(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def start_worker() -> float:
        async with supervised_worker(tmp_path) as (supervisor, exits):
            await eventually(lambda: exits or supervisor.load.number, timeout_s=500)
            assert exits == []
            return sum(psutil.Process(supervisor.pid).cpu_times()[:2])

    cpu_s = asyncio.run(start_worker())
    monkeypatch.setattr(supervisor_module, "STARTUP_TIMEOUT_S", 8 * cpu_s)  # it will take 21 times as long
    with busy_loops(20):
        asyncio.run(start_worker())


STUCK_WORKER = """
import time
from lms_desktop.tutor.worker import process
def run(thread):
    thread.step_started_at = time.monotonic()
    {step}
process.RetrievalThread.run = run
ready = process.Ready
process.Ready = lambda _engine, *fields: ready("loading", *fields)
process.main([])
"""


@pytest.mark.parametrize(
    ("step", "limit", "fault"),
    [
        ("time.sleep(900)", "MAX_STEP_S", "stuck in one step"),
        ("while True: pass", "MAX_STEP_S", "stuck in one step"),
        ("thread.step_started_at = None", "LOAD_TIMEOUT_S", "did not load its model"),
    ],
    ids=["blocked", "spinning", "loading"],
)
def test_a_stuck_worker_is_ended_although_it_answers_pings(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    step: str,
    limit: str,
    fault: str,
) -> None:
    command = [sys.executable, "-c", STUCK_WORKER.format(step=step)]
    monkeypatch.setattr(process_module, "subprocess_command", lambda *_: command)
    monkeypatch.setattr(process_module, "_count_page_ins", lambda _: 0)

    async def scenario() -> None:
        async with supervised_worker(tmp_path) as (supervisor, _exits):
            await eventually(lambda: supervisor.load.number)
            monkeypatch.setattr(supervisor_module, limit, 1.0)
            await eventually(lambda: fault in caplog.text)

    run(scenario())
