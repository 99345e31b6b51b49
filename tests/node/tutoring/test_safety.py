"""Safety checks reach a real worker without a quorum, survive its restart and leave no trace."""

import asyncio
import logging
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.tutoring.safety import PER_MACHINE
from tests.disk_scan import found
from tests.node.stations import until
from tests.node.tutoring.school import ON_TOPIC, lesson, run
from tests.tutor.test_safety import INDIRECT

HOST, SEAT = 4, 6


def test_a_check_needs_no_quorum_and_leaves_no_trace(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)

    async def scenario() -> None:
        async with lesson(tmp_path) as given:
            for machine in set(given.nodes.running) - {SEAT}:
                await given.nodes.stop(machine)
            safety = given.node(SEAT).tutoring.safety
            assert await safety.route(INDIRECT)
            assert not await safety.route(ON_TOPIC)

    run(scenario())
    assert found(tmp_path, {"message": INDIRECT.encode()}) == set()
    assert INDIRECT not in caplog.text


def test_a_host_limits_each_machine_and_recovers_from_a_worker_crash(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, host = given.node(SEAT), given.node(HOST)
            await until(lambda: host.is_ready and seat.tutoring.answerers(0) == [HOST], 90)
            worker, safety = psutil.Process(host.worker), host.tutoring.safety
            worker.suspend()
            pending = [safety.classify(SEAT, INDIRECT) for _ in range(PER_MACHINE)]
            with pytest.raises(PeerError, match="busy"):
                safety.classify(SEAT, INDIRECT)
            pending.append(safety.classify(HOST, INDIRECT))
            worker.kill()
            assert await seat.tutoring.safety.route(INDIRECT)
            results = await asyncio.gather(*pending, return_exceptions=True)
            assert all(isinstance(result, PeerError) for result in results)

    run(scenario())
