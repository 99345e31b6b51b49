"""A soak test for false alarms: a normal workload, with machines shut down and started between lessons.

Any alarm on any machine, however brief, is a violation. The one exception is loss of quorum overnight, when
the storage nodes really are off.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from random import Random

from lms_desktop.client.connection.link import Event
from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.demo.school import SCHOOL
from lms_desktop.protocol.local import ListMachines, StatusChanged
from tests.campaign.history import History
from tests.campaign.lab import Lab, ViolationError
from tests.campaign.machines import Machine
from tests.campaign.workload import Workload
from tests.support.machines.network import Network

STORAGE_NODES, MACHINE_NAMES = 3, "ABCDEFG"
STUDENTS, CLIENTS = 3, 2
LESSON_S, BREAK_S, ARRIVAL_S = (20.0, 60.0), (1.0, 20.0), 10.0
LESSONS_PER_DAY = 3


class SoakTest:
    """Simulates school days on three storage nodes and four workstations."""

    def __init__(self, folder: Path, seed: int, log: Callable[[str], None]) -> None:
        self._folder = folder
        self._seed = seed
        self._random = Random(seed)
        self._log = log
        self._evening = False
        self._alarms: dict[str, None] = {}

    async def run(self, minutes: float) -> str:
        """Run for `minutes` and return a summary. Raises `ViolationError` listing any alarms."""
        ports = reserve_ports(2 * len(MACHINE_NAMES))
        port_pairs = list(zip(ports[::2], ports[1::2], strict=True))
        lab = Lab(
            self._folder / "lab",
            Network(),
            MACHINE_NAMES,
            port_pairs,
            disks=False,
            storage_nodes=STORAGE_NODES,
        )
        try:
            users = await lab.open(students=STUDENTS)
            for machine in lab.machines:
                machine.link.subscribe(partial(self._on_event, machine))
            load = Workload(users.admin, lab.machines, History(SCHOOL), self._folder, self._seed)
            load.start(CLIENTS, users.students)
            lessons, end = 0, time.monotonic() + 60 * minutes
            while time.monotonic() < end:
                lessons += 1
                await asyncio.sleep(self._random.uniform(*LESSON_S))
                await self._break(lab, load, lessons)
            await load.stop()
            await lab.wait_converged()
        finally:
            lab.close()
        if self._alarms:
            raise ViolationError("\n".join(self._alarms))
        receipts = sum(submission.receipt is not None for submission in load.submissions)
        return f"{lessons} lessons, {len(load.history.commands)} commands, {receipts} receipts: no alarm."

    async def _break(self, lab: Lab, load: Workload, lesson: int) -> None:
        """Restart the workstations and sometimes one storage node, or all machines at the day's end."""
        storage_nodes, others = lab.machines[:STORAGE_NODES], lab.machines[STORAGE_NODES:]
        if lesson % LESSONS_PER_DAY == 0:
            self._log(f"{time.strftime('%H:%M:%S')} evening")
            await load.pause()
            self._evening = True
            await self._power_cycle(lab, (*others, *storage_nodes))
            load.running.set()
        else:
            self._log(f"{time.strftime('%H:%M:%S')} lesson {lesson} is over")
            await self._power_cycle(lab, (*others, *storage_nodes[: lesson % 2]))
        self._evening = False
        for machine in lab.machines:
            for row in (await machine.link.call(ListMachines())).machines:
                if row.diverged_at:
                    self._record_alarm(machine, f"{row.name} differs at entry {row.diverged_at}")

    async def _power_cycle(self, lab: Lab, machines: Sequence[Machine]) -> None:
        """Stop the machines cleanly in order, then start them in random order within a few seconds."""
        for machine in machines:
            await asyncio.to_thread(machine.stop)
        await asyncio.sleep(self._random.uniform(*BREAK_S))
        for machine in self._random.sample(machines, len(machines)):
            machine.start()
            await asyncio.sleep(self._random.uniform(0, 2 * ARRIVAL_S / len(machines)))
        for machine in machines:
            await machine.wait_until_ready()
        await lab.wait_healthy()

    def _on_event(self, machine: Machine, event: Event) -> None:
        """Record alarms from a status change. Runs on the thread of that machine's client."""
        if not isinstance(event, StatusChanged):
            return
        status = event.status
        for raised in status.alarms:
            self._record_alarm(machine, f"{raised.alarm.value}: {raised.message}")
        if status.majority_rollback is not None or (status.offline_message and not self._evening):
            self._record_alarm(machine, status.offline_message or str(status.majority_rollback))

    def _record_alarm(self, machine: Machine, message: str) -> None:
        line = f"{machine.name}: {message}"
        if line not in self._alarms:
            self._log(f"{time.strftime('%H:%M:%S')} ALARM {line}")
            self._alarms[line] = None
