"""Safety checks reach a real worker without a quorum, survive its restart and leave no trace."""

import asyncio
import logging
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.tutoring.safety import MAX_CHECKS_PER_MACHINE
from tests.node.tutoring.cluster import ON_TOPIC, tutor_cluster
from tests.support.async_tests import async_test
from tests.support.machines.disk_scan import find_secrets
from tests.support.polling import eventually
from tests.support.tutor.safety_messages import INDIRECT

HOST, WORKSTATION = 4, 6


@async_test
async def test_a_check_needs_no_quorum_and_leaves_no_trace(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    async with tutor_cluster(tmp_path) as cluster:
        for machine in set(cluster.nodes.running) - {WORKSTATION}:
            await cluster.nodes.stop(machine)
        safety = cluster.node(WORKSTATION).tutoring.safety
        assert await safety.route(INDIRECT)
        assert not await safety.route(ON_TOPIC)
    assert find_secrets(tmp_path, {"message": INDIRECT.encode()}) == set()
    assert INDIRECT not in caplog.text


@async_test
async def test_a_host_limits_each_machine_and_recovers_from_a_worker_crash(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, host = cluster.node(WORKSTATION), cluster.node(HOST)
        await eventually(lambda: host.is_ready and workstation.tutoring.candidates(0) == [HOST], timeout_s=90)
        worker, safety = psutil.Process(host.worker_pid), host.tutoring.safety
        worker.suspend()
        pending = [safety.classify(WORKSTATION, INDIRECT) for _ in range(MAX_CHECKS_PER_MACHINE)]
        with pytest.raises(PeerError, match="busy"):
            safety.classify(WORKSTATION, INDIRECT)
        pending.append(safety.classify(HOST, INDIRECT))
        worker.kill()
        assert await workstation.tutoring.safety.route(INDIRECT)
        results = await asyncio.gather(*pending, return_exceptions=True)
        assert all(isinstance(result, PeerError) for result in results)
