"""A campaign for one rule: whenever a workstation reports no unsynced work, wiping it loses nothing.

In each round, a fault strikes the storage nodes while people take a quiz, edit a workspace and import scans
on two workstations. One of these accepts no connections. A workstation may lose power just after a save.
It is switched off at the moment when it reports no unsynced work, and stays off until the storage nodes have
been shown to have all of the work. For them, that is the same as a wiped disk.
"""

import asyncio
import sqlite3
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.courses.course import add_assignment, get_assignment
from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines import setup
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.quizzes.attempt import QuizAttempt, start_attempt
from lms_desktop.client.quizzes.submitting import upload_response_file
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.node.errors import NodeError
from lms_desktop.node.latest_values.store import read_snapshot
from lms_desktop.node.recovery.archive import count_unsynced_work
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.paper.scans import StoredScan
from lms_desktop.trust.latest_value import LatestValue
from tests.campaign.disks import can_mount_disks
from tests.campaign.faults import FaultInjector
from tests.campaign.lab import DAY_MS, FILES_PORT, HEAL_TIMEOUT_S, PORT, Lab, ViolationError
from tests.campaign.machines import Machine
from tests.campaign.schedule import CLUSTER_WIDE, DISK_LOST, LONG_FAULTS, Fault, FaultKind, plan_faults
from tests.e2e.lab import has_blob, sign_in
from tests.node.launcher import node_command
from tests.support.courses.workspaces import write
from tests.support.machines.network import NamespaceNetwork, Network
from tests.support.machines.slow_disk import can_slow_disks
from tests.support.paper.scripts import NO_CODE, page_jpeg
from tests.support.quizzes.exams import open_exam, write_essay

STORAGE_NODES = "ABC"
WORKSTATIONS = {"open": False, "firewalled": True}
OUTAGE_PACE = 3.0
"""Outages of all storage nodes last long enough for saves to fall back on the other workstation."""
POLL_INTERVAL_S = 0.05
FIND_TIMEOUT_S = 60.0
FILE_BYTES = (1_000, 1_500_000)
"""One small chunk, or two large ones."""


@dataclass(slots=True)
class Desk:
    """A workstation, the people at it, and the work that it has accepted from them."""

    machine: Machine
    random: Random
    student: Session
    attempt: QuizAttempt
    workspace: Workspace
    stager: PageStager
    pile: int
    done: Counter[str] = field(default_factory=Counter)

    async def work(self) -> None:
        """Do each kind of work at once. A failure is shown to the user, so that work is not owed."""

        async def attempt(name: str, step: Callable[[], Awaitable[None]]) -> None:
            await asyncio.sleep(self.random.uniform(0, 1))
            with suppress(ClientError):
                await step()
                self.done[name] += 1

        await asyncio.gather(
            attempt("quiz saves", self._answer),
            attempt("workspace saves", self._edit),
            attempt("scans", self._scan),
        )

    def _content(self) -> str:
        return self.random.randbytes(self.random.choice(FILE_BYTES)).hex()

    async def _answer(self) -> None:
        path = self.machine.folder / "drawing.txt"
        path.write_text(self._content()[:500_000])
        file = await upload_response_file(self.student, self.attempt.quiz, path, ())
        self.attempt.answer(Response(self.attempt.prompts[-2].item, files=(file,)))
        write_essay(self.attempt, self.random.randbytes(100).hex())
        await self.attempt.save()
        await self.attempt.checkpoint()

    async def _edit(self) -> None:
        write(self.workspace.folder.path, {"main.py": self._content()})
        await self.workspace.sync(checkpoint=self.random.random() < 0.5)

    async def _scan(self) -> None:
        source = PageSource(self.random.randbytes(32), self.random.randbytes(32), "a.pdf", 0, 0)
        await self.stager.add(source, NO_CODE, page_jpeg(1), page_jpeg(2))

    async def switch_off_once_synced(self) -> None:
        """Switch off as soon as the node, or a count in the folder of the stopped node, reports nothing."""
        machine = self.machine
        if self.random.random() < 0.5:
            await asyncio.sleep(self.random.uniform(0, 1))
            await self._cut_power()
            self.done["power cuts after a save"] += 1
            if not count_unsynced_work(machine.data):
                return
            self.done["restarts with unsynced work"] += 1
            await machine.restart()
        deadline = time.monotonic() + HEAL_TIMEOUT_S
        while (await machine.status()).unsynced:
            if time.monotonic() > deadline:
                raise ViolationError(f"{machine.name} still has unsynced work")
            await asyncio.sleep(POLL_INTERVAL_S)
        await self._cut_power()

    async def _cut_power(self) -> None:
        await asyncio.to_thread(self.machine.kill if self.machine.disk is None else self.machine.cut_power)


class WipeCampaign:
    """One run of `count` rounds, scheduled from `seed`, in a new folder."""

    def __init__(
        self, folder: Path, seed: int, count: int, *, namespaces: bool, log: Callable[[str], None]
    ) -> None:
        self._folder = folder
        self._seed = seed
        self._count = count
        self._log = log
        self._size = len(STORAGE_NODES) + len(WORKSTATIONS)
        self._network = NamespaceNetwork(self._size) if namespaces else Network()
        self._disks = can_slow_disks() and can_mount_disks(folder / "disk-test")

    async def run(self) -> Counter[str]:
        """Run the campaign and return how much work was done. Raises `ViolationError`."""
        network = self._network
        free = iter(reserve_ports(2 * self._size))
        ports = [
            (PORT, FILES_PORT) if network.can_partition else (next(free), next(free))
            for _ in range(self._size)
        ]
        with ExitStack() as stack:
            stack.callback(network.close)
            lab = Lab(self._folder / "lab", network, STORAGE_NODES, ports, disks=self._disks)
            stack.callback(lab.close)
            machines = []
            for index, (name, is_firewalled) in enumerate(WORKSTATIONS.items(), len(STORAGE_NODES)):
                machine = Machine(
                    name,
                    lab.folder / name,
                    *ports[index],
                    (),
                    host=network.host(index),
                    index=index,
                    network=network,
                    node_argv=node_command(refuse_connections=is_firewalled),
                )
                machines.append(stack.enter_context(closing(machine)))
                if self._disks:
                    machine.mount()
            return await self._run(lab, machines)

    def _plan(self) -> list[Fault]:
        """Alternate outages of all storage nodes with faults of one. No storage node loses its disk."""
        options = {"links": self._network.can_partition, "disks": self._disks}
        single = [kind for kind in FaultKind if kind not in CLUSTER_WIDE | DISK_LOST | LONG_FAULTS]
        count = self._count
        outages = plan_faults(self._seed, count, 3, pace=OUTAGE_PACE, only=sorted(CLUSTER_WIDE), **options)
        others = plan_faults(self._seed, count, 3, only=single, **options)
        return [(others if number % 2 else outages)[number // 2] for number in range(count)]

    async def _run(self, lab: Lab, machines: Sequence[Machine]) -> Counter[str]:
        users = await lab.open(students=len(machines))
        instructor = await sign_in(lab, INSTRUCTOR.username)
        students = [student for student, _machine, _assignment in users.students]
        assignment = await get_assignment(instructor, users.students[0][2])
        quiz = await open_exam(instructor, assignment.course, students)
        desks = await asyncio.gather(
            *(
                self._sit_down(lab, machine, student.person.username, assignment.assignment, quiz.assignment)
                for machine, student in zip(machines, students, strict=True)
            )
        )

        async def refuse_rejoin(machine: Machine) -> None:
            raise ViolationError(f"{machine.name} lost its disk")

        injector = FaultInjector(lab.machines, self._network, self._seed, refuse_rejoin, lab.wait_healthy)
        for number, fault in enumerate(self._plan()):
            if number:
                await asyncio.gather(*(machine.restart() for machine in machines))
            self._log(f"{time.strftime('%H:%M:%S')} {fault.kind} for {fault.hold_s:.1f} s")
            await asyncio.gather(self._inject(injector, fault), *map(self._use, desks))
            for desk in desks:
                await self._require_work(lab, instructor, assignment.course, desk)
        return sum((desk.done for desk in desks), Counter())

    async def _sit_down(self, lab: Lab, machine: Machine, username: str, assignment: int, quiz: int) -> Desk:
        await machine.restart()
        await setup.join_school(machine.link, provisioning=lab.folder / "provisioning.json")
        await machine.catch_up()
        student = await sign_in(lab, username, machine)
        staff = await sign_in(lab, INSTRUCTOR.username, machine)
        row = await get_assignment(student, assignment)
        workspace = Workspace(student, row)
        await workspace.open()
        due = await staff.now_ms() + DAY_MS
        test = Assignment(machine.name, "", None, due, staff.zone, 1000, submission_type=SubmissionType.PAPER)
        pile = (await add_assignment(staff, course=row.course, content=test)).record_id
        stager = await PageStager.start(staff, course=row.course, assignment=pile)
        random = Random(self._seed * 1000 + machine.index)
        return Desk(machine, random, student, await start_attempt(student, quiz), workspace, stager, pile)

    async def _inject(self, injector: FaultInjector, fault: Fault) -> None:
        await asyncio.sleep(fault.gap_s / OUTAGE_PACE)
        await injector.inject(fault)

    async def _use(self, desk: Desk) -> None:
        await desk.work()
        await desk.switch_off_once_synced()

    async def _require_work(self, lab: Lab, instructor: Session, course: int, desk: Desk) -> None:
        """Wait until the storage nodes show all of a workstation's work, which it can no longer send."""
        owed = [value for value in _values(desk.machine, instructor.cluster_id) if value.is_work]
        deadline = time.monotonic() + FIND_TIMEOUT_S
        lost = ["the storage nodes did not answer"]
        while time.monotonic() < deadline:
            with suppress(ClientError, NodeError, OSError, sqlite3.Error):
                lost = _lost_values(lab, instructor.cluster_id, owed)
                scans = await load_records(instructor, StoredScan, course=course, assignment=desk.pile)
                if len(scans) < desk.done["scans"]:
                    lost.append("the record of a scan")
                for scan in scans:
                    if not _has_blobs(lab, (scan.content.blob.manifest, scan.content.thumbnail.manifest)):
                        lost.append("the files of a scan")
                if not lost:
                    return
            await asyncio.sleep(10 * POLL_INTERVAL_S)
        raise ViolationError(f"{desk.machine.name} reported no unsynced work, but wiping it loses: {lost}")


def _values(machine: Machine, cluster_id: bytes) -> list[LatestValue]:
    return [LatestValue.parse(raw) for raw, _times in read_snapshot(machine.data, cluster_id)]


def _has_blobs(lab: Lab, digests: Sequence[bytes]) -> bool:
    return all(any(has_blob(machine, digest) for machine in lab.machines) for digest in digests)


def _lost_values(lab: Lab, cluster_id: bytes, owed: Sequence[LatestValue]) -> list[str]:
    stored = [value for machine in lab.machines for value in _values(machine, cluster_id)]
    lost = []
    for value in owed:
        copies = [copy for copy in stored if copy.key == value.key and copy.version >= value.version]
        if not any(_has_blobs(lab, copy.blobs) for copy in copies):
            lost.append(f"an autosave of “{value.topic}”")
    return lost
