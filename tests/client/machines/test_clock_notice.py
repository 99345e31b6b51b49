"""The administrator's notice when cluster time is ahead, using a real node with a wrong clock."""

import asyncio
import time
from pathlib import Path
from unittest.mock import patch

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.client.machines.machines import ClockNotice, get_clock_notice
from lms_desktop.doctor.checks import run_checks
from lms_desktop.protocol.local import GetStatus
from tests.node.launcher import node_command
from tests.node.processes import NodeProcess, process_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually

TWO_HOURS_MS = 7_200_000


async def clock_notice(machine: NodeProcess) -> ClockNotice:
    link = NodeClient(machine.data, UNATTENDED)
    link.start()
    try:
        return await get_clock_notice(link, await link.call(GetStatus()))
    finally:
        link.close()


@async_test
async def test_notice_reports_clock_ahead_and_its_correction(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "A") as cluster:
        (machine,) = cluster.machines
        assert await clock_notice(machine) == ClockNotice()
        machine.stop()
        machine.start(command=node_command(ahead_ms=TWO_HOURS_MS))
        cluster.add_person(machine, "ahead")
        assert "ahead" in (await clock_notice(machine)).message
        assert (await clock_notice(machine)).is_ahead, "by this computer's own clock"
        machine.stop()
        machine.start(command=node_command(ahead_ms=1))
        await eventually(lambda: machine.status.timestamp_ms < time.time() * 1000 + TWO_HOURS_MS / 2)
        notice = await clock_notice(machine)
        assert not notice.is_ahead
        assert "ahead by 2 hours" in notice.message
        assert "was corrected" in notice.message
        findings = await asyncio.to_thread(run_checks, machine.data)
        assert [finding.state for finding in findings if finding.area == "time"] == [Health.NOTE]


@async_test
async def test_computer_that_starts_in_2009_is_told_that_its_date_is_wrong(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "A") as cluster, patch("time.time", lambda: 1_240_000_000):
        assert "This computer's date is wrong" in (await clock_notice(cluster.machines[0])).message
