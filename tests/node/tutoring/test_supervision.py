"""Whatever becomes of the worker, another one starts, and every question has one end."""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.tutoring import process as process_module
from lms_desktop.node.tutoring import supervisor as supervisor_module
from lms_desktop.node.tutoring.process import WorkerProcess
from lms_desktop.node.tutoring.supervisor import Supervisor, WorkerKind
from lms_desktop.protocol.tutor import Answered, Failed, Ready, Report
from tests.node.stations import Station, until
from tests.node.tutoring.school import PATIENT, Lesson, TutoredNode, ended, lesson, run

pytestmark = pytest.mark.slow

SEAT = 6


@asynccontextmanager
async def ready_seat(folder: Path, timeouts: Timeouts = PATIENT) -> AsyncIterator[tuple[Lesson, TutoredNode]]:
    """A student's machine whose light worker has answered a question already."""
    async with lesson(folder, SEAT, timeouts=timeouts) as given:
        seat = given.node(SEAT)
        assert await answered(given, seat)
        yield given, seat


async def answered(given: Lesson, seat: TutoredNode) -> bool:
    ask = given.ask()
    await seat.tutoring.relay.ask(ask.raw)
    return isinstance((await ended(seat, ask.ask_id))[-1], Answered)


def test_a_killed_worker_is_replaced_and_nothing_is_lost(tmp_path: Path) -> None:
    async def story() -> None:
        async with ready_seat(tmp_path) as (given, seat):
            before = seat.worker
            assert before is not None
            psutil.Process(before).kill()
            assert await answered(given, seat)
            assert seat.worker not in (None, before)

    run(story())


def test_a_worker_that_hangs_is_killed_and_its_questions_are_answered(tmp_path: Path) -> None:
    timeouts = Timeouts(worker_heartbeat_timeout_s=3.0)

    async def story() -> None:
        async with ready_seat(tmp_path, timeouts=timeouts) as (given, seat):
            before = seat.worker
            assert before is not None
            psutil.Process(before).suspend()
            assert await answered(given, seat)
            assert not psutil.pid_exists(before)

    run(story())


def test_a_worker_whose_connection_is_gone_is_replaced(tmp_path: Path) -> None:
    timeouts = Timeouts(worker_heartbeat_timeout_s=3.0)

    async def story() -> None:
        async with ready_seat(tmp_path, timeouts=timeouts) as (given, seat):
            before, worker = seat.worker, seat.tutoring._supervisor._worker
            assert worker is not None
            worker._reader.close()
            await until(lambda: seat.worker not in (None, before))
            assert await answered(given, seat)

    run(story())


def test_a_damaged_index_is_made_anew(tmp_path: Path) -> None:
    async def story() -> None:
        async with ready_seat(tmp_path) as (given, seat):
            await given.nodes.stop(SEAT)
            index = seat.folder / "tutor" / "index.db"
            for suffix in ("-wal", "-shm"):
                index.with_name(index.name + suffix).unlink(missing_ok=True)
            index.write_bytes(b"no index" * 4_096)
            assert await answered(given, given.start(SEAT))

    run(story())


def test_what_was_read_is_removed_and_read_anew(tmp_path: Path) -> None:
    """A purge of a document: no word of it stays in what the tutor keeps."""

    async def story() -> None:
        async with ready_seat(tmp_path) as (given, seat):
            index = seat.folder / "tutor" / "index.db"
            before = await asyncio.to_thread(lambda: index.stat().st_ino)
            await seat.tutoring.forget()
            assert await asyncio.to_thread(lambda: not index.exists() or index.stat().st_ino != before)
            assert await answered(given, seat)

    run(story())


def test_a_worker_ends_with_its_node(tmp_path: Path) -> None:
    async def story() -> None:
        station = Station(1)
        reports: list[Report] = []
        loop = asyncio.get_running_loop()
        worker = WorkerProcess(
            station.context, loop, station.admission, tmp_path, light=True, on_report=reports.append
        )
        try:
            await until(lambda: any(isinstance(each, Ready) for each in reports))
            assert worker._process.stdin is not None
            worker._process.stdin.close()  # as the system does when the node is killed
            await until(lambda: worker.code is not None)
        finally:
            await worker.kill()
            await station.close()

    run(story())


def test_a_worker_that_cannot_be_started_leaves_nothing_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(process_module, "child_command", lambda *_: [str(tmp_path / "no such program")])

    async def story() -> None:
        station = Station(1)
        try:
            loop, sockets = asyncio.get_running_loop(), len(station.context._sockets)
            for _ in range(3):
                with pytest.raises(FileNotFoundError):
                    WorkerProcess(
                        station.context, loop, station.admission, tmp_path, light=True, on_report=print
                    )
            assert len([each for each in station.context._sockets if not each.closed]) == sockets
            assert station.admission.workers == set()
        finally:
            await station.close()

    run(story())


def test_a_worker_that_takes_too_much_memory_is_replaced_ever_more_rarely(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(worker_restart_backoff_s=(0.1, 0.1, 30.0))

    async def story() -> None:
        station = Station(1)
        faults: list[bool] = []
        kinds: list[bool] = []
        supervisor = Supervisor(
            station.context,
            station.admission,
            tmp_path,
            on_report=lambda report: note(report),
            on_ended=faults.append,
            memory=1 << 20,
            timeouts=timeouts,
        )

        def note(report: Report) -> None:
            if isinstance(report, Ready):
                assert supervisor._worker is not None
                kinds.append(supervisor._worker.light)

        pause, pauses = supervisor._pause, list[float]()

        async def noted(seconds: float) -> None:
            pauses.append(seconds)
            await pause(seconds)

        monkeypatch.setattr(supervisor, "_pause", noted)
        supervisor.want(WorkerKind.FULL)
        try:
            await until(lambda: 30.0 in pauses, 280)  # each imports torch first
            assert [each for each in pauses if each != supervisor_module.LOOK_S] == [0.1, 0.1, 30.0]
            assert supervisor.crashed
            assert supervisor._failing, "the next one goes without a language model"
            assert kinds == [False, False, False]
            assert faults == [True, True, True]
        finally:
            await supervisor.close()
            await station.close()

    run(story())


def test_a_tutor_that_does_not_start_is_told_and_not_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    broken = [sys.executable, "-c", "raise SystemExit('no encoder here')"]
    monkeypatch.setattr(process_module, "child_command", lambda *_: broken)
    timeouts = Timeouts(worker_restart_backoff_s=(0.1,))

    async def story() -> None:
        async with lesson(tmp_path, SEAT, timeouts=timeouts) as given:
            seat, ask = given.node(SEAT), given.ask()
            await seat.tutoring.relay.ask(ask.raw)
            (*_, end) = await ended(seat, ask.ask_id)
            assert isinstance(end, Failed)
            assert end.code == "interrupted"
            assert seat.tutoring.state().state == "down"
            with pytest.raises(PeerError) as refused:
                await seat.tutoring.relay.ask(given.ask().raw)
            assert refused.value.code == "no_tutor"

    run(story())


def test_a_worker_that_nobody_wants_ends_without_blame(tmp_path: Path) -> None:
    async def story() -> None:
        station = Station(1)
        faults: list[bool] = []
        supervisor = Supervisor(
            station.context,
            station.admission,
            tmp_path,
            on_report=lambda _: None,
            on_ended=faults.append,
            timeouts=PATIENT,
        )
        try:
            supervisor.want(WorkerKind.LIGHT)
            await until(lambda: supervisor.ready is not None)
            first = supervisor.pid
            assert first is not None
            supervisor.restart()
            await until(lambda: supervisor.ready is not None and supervisor.pid != first)
            second = supervisor.pid
            for kind in (None, WorkerKind.LIGHT):  # before it has looked: nothing has changed
                supervisor.want(kind)
            await until(lambda: supervisor.load.number > 1)
            assert supervisor.pid == second
            supervisor.want(None)
            await until(lambda: supervisor.pid is None and len(faults) == 2)
            assert faults == [False, False]
            assert supervisor.crashed == ""
            assert not psutil.pid_exists(first)
        finally:
            await supervisor.close()
            await station.close()

    run(story())
