"""What IT is told where the school's time is ahead of the clocks: a real node, whose clock was wrong."""

import asyncio
import time
from pathlib import Path

from lms_desktop.client.link import Link
from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.client.machines.machines import SchoolClock, school_clock
from lms_desktop.client.timeouts import UNATTENDED
from lms_desktop.doctor.command import examine
from lms_desktop.protocol.local import Status
from tests.node.processes import Process, lab, until

TWO_HOURS_MS = 7_200_000


def told(machine: Process) -> SchoolClock:
    async def ask() -> SchoolClock:
        link = Link(machine.data, UNATTENDED)
        link.start()
        try:
            return await school_clock(link, await link.call(Status()))
        finally:
            link.close()

    return asyncio.run(ask())


def test_it_is_told_that_the_time_is_ahead_and_that_it_was_set_right(tmp_path: Path) -> None:
    with lab(tmp_path, "A") as one:
        (machine,) = one.machines
        assert told(machine) == SchoolClock()
        machine.stop()
        machine.start(ahead_ms=TWO_HOURS_MS)
        one.add_person(machine, "ahead")
        assert "ahead" in told(machine).words
        assert told(machine).ahead, "by this computer's own clock"
        machine.stop()
        machine.start(ahead_ms=1)
        until(lambda: machine.status.stamp_ms < time.time() * 1000 + TWO_HOURS_MS / 2)
        now = told(machine)
        assert not now.ahead
        assert "ahead by 2 hours" in now.words
        assert "was set right" in now.words
        findings = examine(machine.data)
        assert [each.state for each in findings if each.area == "time"] == [Health.NOTE]
