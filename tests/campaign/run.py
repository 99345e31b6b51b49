"""Runs a campaign: set up a cluster, apply load, inject faults, heal, and check the history."""

import asyncio
import hashlib
import io
import itertools
import statistics
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, redirect_stdout, suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

from lms_desktop.cli import verify
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.demo.school import SCHOOL
from lms_desktop.protocol.local import GetCommandResult, GetEntry
from lms_desktop.school.schema import Command as SchoolCommand
from tests.campaign.disks import can_mount_disks
from tests.campaign.faults import FaultInjector
from tests.campaign.guests import RebootingGuest
from tests.campaign.history import History, Key, Write
from tests.campaign.lab import FILES_PORT, PORT, Lab, ViolationError
from tests.campaign.machines import Machine
from tests.campaign.schedule import SHAPED_LINKS, Fault, FaultKind, group_overlapping, plan_faults
from tests.campaign.workload import LARGE_FILE_BYTES, SMALL_FILE_BYTES, RecordedSubmission, Workload
from tests.e2e.lab import has_blob, read_single_file
from tests.support.machines.network import NamespaceNetwork, Network
from tests.support.machines.slow_disk import can_slow_disks

CLIENTS = 4
REPLICATION_TIMEOUT_S = 60.0
VERIFYING_MACHINES = 2
"""Every receipt is verified against the ledgers of this many machines."""


@dataclass(frozen=True, slots=True)
class CampaignReport:
    """Statistics of a passing campaign.

    `recoveries` are seconds from each heal to the next acknowledgement.
    """

    faults: Mapping[FaultKind, int]
    commands: int
    acknowledged: int
    reads: int
    files: int
    receipts: int
    longest_wait_s: float
    recoveries: Sequence[float]
    duration_s: float
    guest_boots: int
    snapshot_boots: int
    guest_crashes: int

    def __str__(self) -> str:
        kinds = ", ".join(f"{number} {kind}" for kind, number in self.faults.items())
        return (
            f"{sum(self.faults.values())} faults ({kinds}) in {self.duration_s:.0f} s. "
            f"{self.commands} commands, {self.acknowledged} acknowledged; {self.reads} reads; "
            f"{self.files} PDFs, {self.receipts} receipts, all valid. After a fault's end the next "
            f"acknowledgement came after {statistics.median(self.recoveries):.2f} s (median; worst "
            f"{max(self.recoveries):.2f} s); longest time without one {self.longest_wait_s:.1f} s. "
            f"{self.guest_boots} guest boots, {self.snapshot_boots} from a snapshot; "
            f"{self.guest_crashes} crashes during installation."
        )


class Campaign:
    """One run of `count` faults, scheduled from `seed`, in a new folder."""

    def __init__(
        self,
        folder: Path,
        seed: int,
        count: int,
        machines: int,
        *,
        namespaces: bool,
        pace: float = 1.0,
        only: Sequence[FaultKind] = (),
        log: Callable[[str], None],
    ) -> None:
        self._folder = folder
        self._seed = seed
        self._count = count
        self._machines = machines
        self._pace = pace
        self._only = only
        self._log = log
        self._network = NamespaceNetwork(machines + 1) if namespaces else Network()
        self._disks = can_slow_disks() and can_mount_disks(folder / "disk-test")
        self._healed_at: list[float] = []

    async def run(self) -> CampaignReport:
        """Run the campaign. Raises `Violation` listing everything that went wrong."""
        faults = plan_faults(
            self._seed,
            self._count,
            self._machines,
            links=self._network.can_partition,
            disks=self._disks,
            pace=self._pace,
            only=self._only,
        )
        self._log(
            f"seed {self._seed}: {self._count} faults, {self._machines} machines, "
            f"{'namespaces' if self._network.can_partition else 'loopback'}, in {self._folder}"
        )
        free = iter(reserve_ports(2 * self._machines + 2))
        ports = [
            (PORT, FILES_PORT) if self._network.can_partition else (next(free), next(free))
            for _ in range(self._machines + 1)  # The last is the guest.
        ]
        try:
            lab = Lab(
                self._folder / "lab", self._network, "ABCDE"[: self._machines], ports, disks=self._disks
            )
            try:
                index, network = self._machines, self._network
                guest = Machine(
                    "G",
                    lab.folder / "G",
                    *ports[index],
                    (),
                    host=network.host(index),
                    index=index,
                    network=network,
                )
                with closing(guest):
                    return await self._run(lab, guest, faults)
            finally:
                lab.close()
        finally:
            self._network.close()

    async def _run(self, lab: Lab, guest_machine: Machine, faults: Sequence[Fault]) -> CampaignReport:
        users = await lab.open(students=2)
        guest = RebootingGuest(lab, guest_machine, users.admin, self._seed)
        await guest.prepare()
        load = Workload(users.admin, lab.machines, History(SCHOOL), self._folder, self._seed)
        load.start(CLIENTS, users.students)
        random = Random(self._seed)

        async def command(body: SchoolCommand) -> int:
            write = await load.commit(body, None, random)
            assert write.code is not None
            return write.code

        injector = FaultInjector(
            lab.machines,
            self._network,
            self._seed,
            lambda machine: lab.rejoin(machine, command),
            lab.wait_healthy,
        )
        started_at = time.monotonic()
        reboots = asyncio.create_task(guest.reboot_forever())
        try:
            await self._inject_faults(lab, load, injector, faults)
            duration_s = time.monotonic() - started_at
            reboots.cancel()
            with suppress(asyncio.CancelledError):
                await reboots
            await load.stop()
            await lab.wait_converged()
            await guest.check()
            await self._check(lab, load)
        finally:
            for task in (reboots, *load.tasks):
                task.cancel()
        return self._build_report(load, guest, faults, duration_s)

    async def _inject_faults(
        self, lab: Lab, load: Workload, injector: FaultInjector, faults: Sequence[Fault]
    ) -> None:
        for group in group_overlapping(faults):
            load.file_bytes = LARGE_FILE_BYTES if group[0].kind in SHAPED_LINKS else SMALL_FILE_BYTES
            try:
                async with asyncio.TaskGroup() as tasks:
                    for fault in group:
                        await asyncio.sleep(fault.gap_s)
                        self._log(f"{_clock()} {fault}")
                        tasks.create_task(injector.inject(fault))
            except ExceptionGroup as failures:
                raise failures.exceptions[0] from failures
            self._healed_at.append(time.monotonic())
            if group[-1].converge:
                await load.pause()
                state = await lab.wait_converged()
                self._log(f"{_clock()}    all agree at entry {state.applied}")
                load.running.set()

    # --- checks ---

    async def _check(self, lab: Lab, load: Workload) -> None:
        finals = [await self._final_outcomes(machine, load.history.commands) for machine in lab.machines]
        errors = [
            f"{machine.name} and {lab.machines[0].name} disagree on command outcomes"
            for machine, final in zip(lab.machines, finals, strict=True)
            if final != finals[0]
        ]
        heads = await self._heads(lab.machines[0], load.history)
        disks = {machine.name: machine.disk_generation for machine in lab.machines}
        errors += load.history.violations(finals[0], heads, disks)
        for submission in load.submissions:
            if submission.command.key in finals[0]:
                errors += await self._check_file(lab, submission)
        for machine in lab.machines:
            await asyncio.to_thread(machine.stop)
        for machine in lab.machines[:VERIFYING_MACHINES]:
            for record in load.submissions:
                errors += await asyncio.to_thread(self._check_receipt, machine, record)
        if errors:
            raise ViolationError("\n".join(errors))

    async def _final_outcomes(
        self, machine: Machine, commands: Sequence[Write]
    ) -> dict[Key, tuple[int, int]]:
        results = {}
        for command in commands:
            outcome = await machine.link.call(GetCommandResult(*command.key))
            if outcome is not None:
                results[command.key] = outcome.index, outcome.code
        return results

    async def _heads(self, machine: Machine, history: History) -> dict[int, bytes]:
        heads = {}
        for index in {read.index for read in history.reads if read.head is not None}:
            entry = await machine.link.call(GetEntry(index))
            if entry is not None:
                heads[index] = entry.head
        return heads

    async def _check_file(self, lab: Lab, submission: RecordedSubmission) -> list[str]:
        """Check that every storage node has the blob and that it decrypts to the submitted file."""
        name = submission.path.name
        deadline = time.monotonic() + REPLICATION_TIMEOUT_S
        for machine in lab.machines:
            assert submission.manifest is not None
            while not has_blob(machine, submission.manifest):
                if time.monotonic() > deadline:
                    return [f"{machine.name} does not hold all of {name}"]
                await asyncio.sleep(0.05)
        page = await load_assignment_details(submission.student, assignment=submission.assignment)
        for version in page.versions:
            if version.client_session == submission.command.key[1]:
                data = await read_single_file(
                    await submit.open_own_submission(submission.student, version=version)
                )
                same = hashlib.sha256(data).digest() == hashlib.sha256(submission.path.read_bytes()).digest()
                return [] if same else [f"{name} differs from the submitted file"]
        return [] if submission.command.code else [f"{name} was accepted but is not listed"]

    def _check_receipt(self, machine: Machine, submission: RecordedSubmission) -> list[str]:
        if submission.receipt is None:
            return []
        path = submission.path.with_suffix(".lms")
        path.write_bytes(submission.receipt.raw)
        output = io.StringIO()
        with redirect_stdout(output):
            status = verify.main([str(path), "--file", str(submission.path), "--data", str(machine.data)])
        return (
            []
            if status == verify.EXIT_VALID
            else [f"the receipt of {path.name} on {machine.name}: {output.getvalue()}"]
        )

    def _build_report(
        self, load: Workload, guest: RebootingGuest, faults: Sequence[Fault], duration_s: float
    ) -> CampaignReport:
        commands = load.history.commands
        acknowledged = sorted(record.acknowledged for record in commands if record.acknowledged is not None)
        recoveries = [
            next((moment - end for moment in acknowledged if moment >= end), 0.0) for end in self._healed_at
        ]
        waits = [later - earlier for earlier, later in itertools.pairwise(acknowledged)]
        return CampaignReport(
            Counter(fault.kind for fault in faults),
            len(commands),
            len(acknowledged),
            len(load.history.reads),
            len(load.submissions),
            sum(record.receipt is not None for record in load.submissions),
            max(waits, default=0.0),
            recoveries or [0.0],
            duration_s,
            len(guest.states),
            guest.from_snapshot,
            guest.crashes,
        )


def _clock() -> str:
    return time.strftime("%H:%M:%S")
