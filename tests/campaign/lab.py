"""The cluster under test, with an administrator, an instructor, students and assignments."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.connection.timeouts import INTERACTIVE, ClientTimeouts
from lms_desktop.client.courses import course
from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.config import Provisioning, Seed
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool
from lms_desktop.node.machine import identity
from lms_desktop.node.recovery.archive import permit_rejoin
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import JoinSchool, NodeStatus
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.machines.machines import MachineUpdate, TokenAdd
from lms_desktop.school.schema import Command
from lms_desktop.trust.keyring import derive_join_keys, generate_join_token
from lms_desktop.trust.primitives import CurveKeys
from tests.campaign.machines import Machine
from tests.support.machines.network import Network

PORT, FILES_PORT = 47400, 47401
INITIAL_MACHINES = 3
DAY_MS = 24 * 3600 * 1000
POLL_INTERVAL_S = 0.1
STATUS_TIMEOUT_S = 1.0
HEAL_TIMEOUT_S = 300.0
MAX_LAG = 200
"""Under load, a machine within this many entries of the others counts as caught up."""


class ViolationError(Exception):
    """The system broke one of its guarantees."""


@dataclass(frozen=True, slots=True)
class Participants:
    """The signed-in users. Each student is a tuple of session, machine and assignment."""

    admin: Session
    students: tuple[tuple[Session, Machine, int], ...]


class Lab(DemoSchool):
    """The machines and their school. The first `storage_nodes` of them vote; 0 means all."""

    def __init__(
        self,
        folder: Path,
        network: Network,
        names: str,
        ports: Sequence[tuple[int, int]],
        *,
        disks: bool,
        storage_nodes: int = 0,
        node_argv: tuple[str, ...] = (),
        timeouts: ClientTimeouts = INTERACTIVE,
    ) -> None:
        self.folder = folder
        self.storage_nodes = storage_nodes or len(names)
        self.people = []
        self.machines = tuple(
            Machine(
                name,
                folder / name,
                *ports[index],
                (),
                host=network.host(index),
                index=index,
                network=network,
                node_argv=node_argv,
                timeouts=timeouts,
            )
            for index, name in enumerate(names)
        )
        self.nodes = self.machines[:INITIAL_MACHINES]
        if disks:
            for machine in self.machines:
                machine.mount()

    async def join_other_nodes(self, administrator: Session) -> None:
        """Join every machine after the first, including those that do not become voters by themselves."""
        await super().join_other_nodes(administrator)
        for machine in self.machines[INITIAL_MACHINES:]:
            await machine.restart()
            await setup.join_school(machine.link, provisioning=self.folder / "provisioning.json")
            if machine in self.machines[: self.storage_nodes]:
                await machines.set_storage_node(
                    administrator, machine=await wait_for_machine_id(machine), storage_node=True
                )

    async def open(self, students: int) -> Participants:
        """Create the school, join all machines and sign the users in."""
        admin = await self.create_cluster()
        invitations = [
            await people.add_person(admin, person=person) for person in (INSTRUCTOR, *STUDENTS[:students])
        ]
        instructor = await self.first_sign_in(self.machines[0], invitations[0])
        workstations = self.machines[-students:]
        sessions = [
            await self.first_sign_in(*pair) for pair in zip(workstations, invitations[1:], strict=True)
        ]
        course_id = (await course.create_course(instructor, Course("Testing", "T-1", ""))).record_id
        await course.enrol(
            instructor, course=course_id, students=tuple(student.person.number for student in sessions)
        )
        assignments = [
            (
                await course.add_assignment(
                    instructor,
                    course=course_id,
                    content=Assignment(
                        f"Work {number}",
                        "Submit a PDF.",
                        None,
                        int(time.time() * 1000) + DAY_MS,
                        instructor.zone,
                        2000,
                    ),
                )
            ).record_id
            for number in range(students)
        ]
        await self.wait_converged()
        return Participants(admin, tuple(zip(sessions, workstations, assignments, strict=True)))

    async def rejoin(self, machine: Machine, run: Callable[[Command], Awaitable[int]]) -> None:
        """Re-add a wiped or stranded machine under a new identity and remove its old one.

        `run` submits a command as the administrator and returns its outcome code.
        """
        token = generate_join_token()
        signing, curve = derive_join_keys(token)
        expires = int(time.time() * 1000) + DAY_MS
        await _expect_accepted(run(TokenAdd("again", signing.public, curve.public, 1, expires)))
        others = [member for member in self.machines if member is not machine and not member.is_disrupted]
        seeds = tuple(map(seed_of, others))
        file = Provisioning(await self._cluster_id(others[0]), seeds, token).to_json()
        await machine.wait_until_ready()
        old_id = self._numbers[machine.name]
        if (await machine.link.hello()).machine is not None:
            await self._until(lambda states: _is_stranded(states[self.machines.index(machine)]), "no alarm")
            permit_rejoin(machine.data, file)
        await machine.link.call(JoinSchool(file))
        await self._until(lambda states: not any(map(_is_stranded, states)), "the alarm did not clear")
        number = await wait_for_machine_id(machine)
        await _expect_accepted(run(MachineUpdate(number, None, True, None, False)))
        await _expect_accepted(run(MachineUpdate(old_id, None, None, None, True)))
        self._numbers[machine.name] = number

    async def wait_converged(self) -> NodeStatus:
        """Wait until all storage nodes vote and all machines have the same applied index, head and digest."""
        states = await self._until(self._is_converged, "the cluster did not converge")
        self._numbers = {member.name: await wait_for_machine_id(member) for member in self.machines}
        return states[0]

    async def wait_healthy(self) -> None:
        """Wait until all storage nodes vote, there is one leader and no machine lags far behind."""
        await self._until(self._is_healthy, "the cluster did not heal")

    async def _until(self, condition: Callable[[list[NodeStatus]], bool], message: str) -> list[NodeStatus]:
        deadline = time.monotonic() + HEAL_TIMEOUT_S
        while True:
            states = await asyncio.gather(*map(self._status, self.machines))
            known = [member for member in states if member is not None]
            if len(known) == len(states) and condition(known):
                return known
            if time.monotonic() > deadline:
                summary = {
                    member.name: state
                    and (state.role, state.term, state.leader, state.applied, state.alarm_text)
                    for member, state in zip(self.machines, states, strict=True)
                }
                raise ViolationError(f"{message} within {HEAL_TIMEOUT_S:.0f} s: {summary}")
            await asyncio.sleep(POLL_INTERVAL_S)

    def _is_healthy(self, states: list[NodeStatus]) -> bool:
        applied = [member.applied for member in states]
        return self._all_vote(states) and max(applied) - min(applied) <= MAX_LAG

    def _is_converged(self, states: list[NodeStatus]) -> bool:
        return (
            self._all_vote(states)
            and len({(member.applied, member.head, member.digest) for member in states}) == 1
        )

    def _all_vote(self, states: list[NodeStatus]) -> bool:
        roles = [member.role for member in states]
        has_one_leader = len({member.leader for member in states}) == 1 and roles.count("leader") == 1
        return has_one_leader and roles.count("voter") == self.storage_nodes - 1

    async def _status(self, machine: Machine) -> NodeStatus | None:
        if not machine.is_alive:
            raise ViolationError(
                f"the node of {machine.name} exited unexpectedly: see {machine.folder}/node.out"
            )
        try:
            status = await machine.status(timeout_s=STATUS_TIMEOUT_S)
        except ClientError:
            return None
        if status.majority_rollback or any(raised.alarm.suggests_corruption for raised in status.alarms):
            raise ViolationError(f"{machine.name} raises an alarm: {status.alarm_text}")
        return status

    async def _cluster_id(self, machine: Machine) -> bytes:
        await machine.wait_until_ready()  # It may have lost its disk in the same fault, and be starting.
        cluster_id = (await machine.link.hello()).cluster_id
        assert cluster_id is not None
        return cluster_id

    def close(self) -> None:
        for machine in self.machines:
            machine.close()


async def wait_for_machine_id(machine: Machine) -> int:
    """Wait until a machine has joined, and return its ID."""
    deadline = time.monotonic() + HEAL_TIMEOUT_S
    while time.monotonic() < deadline:
        number = (await machine.link.hello()).machine
        if number is not None:
            return number
        await asyncio.sleep(POLL_INTERVAL_S)
    raise ViolationError(f"{machine.name} failed to join: {(await machine.status()).alarm_text}")


async def _expect_accepted(outcome: Awaitable[int]) -> None:
    code = await outcome
    if code:
        raise ViolationError(f"an administrator's command was rejected with {code}")


def _is_stranded(status: NodeStatus) -> bool:
    return any(raised.alarm is Alarm.STRANDED for raised in status.alarms)


def seed_of(machine: Machine) -> Seed:
    """A machine's address and public CURVE key."""
    document = json.loads((machine.data / identity.KEY_FILE).read_text("ascii"))
    return Seed(
        machine.host, machine.port, machine.files_port, CurveKeys(bytes.fromhex(document["curve"])).public
    )
