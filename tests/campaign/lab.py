"""The campaign's school: machines that all vote, an administrator, an instructor, students, an assignment."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses import course
from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.config import Provisioning, Seed
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool
from lms_desktop.node.machine import identity
from lms_desktop.node.recovery.aside import let_join_again
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import JoinSchool, NodeStatus
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.machines import MachineSet, TokenAdd
from lms_desktop.school.schema import Command
from lms_desktop.trust.keyring import new_token, token_keys
from lms_desktop.trust.primitives import CurveKeys
from tests.campaign.machines import Machine
from tests.campaign.network import Network

PORT, FILES_PORT = 47400, 47401
FIRST = 3
DAY_MS = 24 * 3600 * 1000
LOOK_S = 0.1
STATUS_S = 1.0
HEAL_S = 300.0
NEAR = 200
"""Entries: a machine that lags by less is as far as the others, while people go on writing."""


class Violation(Exception):
    """Something happened that the system promises not to happen."""


@dataclass(frozen=True, slots=True)
class Class:
    """Who is signed in: students each at a machine, with their own assignment."""

    admin: Session
    students: tuple[tuple[Session, Machine, int], ...]


class Lab(DemoSchool):
    """The machines and their school. So many of them are keepers, the first ones; else all."""

    def __init__(
        self,
        folder: Path,
        network: Network,
        names: str,
        ports: Sequence[tuple[int, int]],
        *,
        disks: bool,
        keepers: int = 0,
    ) -> None:
        self.folder = folder
        self.keepers = keepers or len(names)
        self.people = []
        self.machines = tuple(
            Machine(
                name, folder / name, *ports[place], (), host=network.host(place), place=place, network=network
            )
            for place, name in enumerate(names)
        )
        self.seats = self.machines[:FIRST]
        if disks:
            for machine in self.machines:
                machine.mount()

    async def open(self, students: int) -> Class:
        """Found the school, let all machines join and vote, and sign people in."""
        admin = await self.found()
        slips = [await people.add_person(admin, person=each) for each in (INSTRUCTOR, *STUDENTS[:students])]
        for machine in self.machines[FIRST:]:
            await machine.restart()
            await setup.join_school(machine.link, provisioning=self.folder / "provisioning.json")
            if machine in self.machines[: self.keepers]:
                await machines.set_keeper(admin, machine=await number_of(machine), keeper=True)
        instructor = await self.first_sign_in(self.machines[0], slips[0])
        seats = self.machines[-students:]
        pupils = [await self.first_sign_in(*each) for each in zip(seats, slips[1:], strict=True)]
        made = (await course.create_course(instructor, Course("Testing", "T-1", ""))).made
        await course.enrol(instructor, course=made, students=tuple(one.person.number for one in pupils))
        assignments = [
            (
                await course.add_assignment(
                    instructor,
                    course=made,
                    content=Assignment(
                        f"Work {number}",
                        "Hand in a PDF.",
                        None,
                        int(time.time() * 1000) + DAY_MS,
                        instructor.zone,
                        2000,
                    ),
                )
            ).made
            for number in range(students)
        ]
        await self.agree()
        return Class(admin, tuple(zip(pupils, seats, assignments, strict=True)))

    async def rejoin(self, machine: Machine, run: Callable[[Command], Awaitable[int]]) -> None:
        """Let a machine join as a new one, which replaces what it was: one with an empty disk, or one that
        says that it knows nobody. `run` hands in a command of the administrator and waits for its outcome's
        code."""
        token = new_token()
        signing, curve = token_keys(token)
        expires = int(time.time() * 1000) + DAY_MS
        await _accepted(run(TokenAdd("again", signing.public, curve.public, 1, expires)))
        others = [each for each in self.machines if each is not machine and not each.unsettled]
        seeds = tuple(Seed(each.host, each.port, each.files_port, _curve(each)) for each in others)
        file = Provisioning(await self._cluster_id(others[0]), seeds, token).to_json()
        await machine.ready()
        before = self._numbers[machine.name]
        if (await machine.link.hello()).machine is not None:
            await self._until(lambda states: _is_stranded(states[self.machines.index(machine)]), "no alarm")
            let_join_again(machine.data, file)
        await machine.link.call(JoinSchool(file))
        await self._until(lambda states: not any(map(_is_stranded, states)), "an alarm stays")
        number = await number_of(machine)
        await _accepted(run(MachineSet(number, None, True, None, False)))
        await _accepted(run(MachineSet(before, None, None, None, True)))
        self._numbers[machine.name] = number

    async def agree(self) -> NodeStatus:
        """Wait until all keepers vote, and all machines have the same applied index, head and digest."""
        states = await self._until(self._same, "the machines do not agree")
        self._numbers = {each.name: await number_of(each) for each in self.machines}
        return states[0]

    async def quiet(self) -> None:
        """Wait until all keepers vote, all machines follow one leader, and none is far behind."""
        await self._until(self._near, "the machines do not heal")

    async def _until(self, right: Callable[[list[NodeStatus]], bool], words: str) -> list[NodeStatus]:
        give_up = time.monotonic() + HEAL_S
        while True:
            states = await asyncio.gather(*map(self._status, self.machines))
            known = [each for each in states if each is not None]
            if len(known) == len(states) and right(known):
                return known
            if time.monotonic() > give_up:
                told = {
                    each.name: state and (state.role, state.term, state.leader, state.applied, state.alarm)
                    for each, state in zip(self.machines, states, strict=True)
                }
                raise Violation(f"{words} within {HEAL_S:.0f} s: {told}")
            await asyncio.sleep(LOOK_S)

    def _near(self, states: list[NodeStatus]) -> bool:
        applied = [each.applied for each in states]
        return self._all_vote(states) and max(applied) - min(applied) <= NEAR

    def _same(self, states: list[NodeStatus]) -> bool:
        return (
            self._all_vote(states) and len({(each.applied, each.head, each.digest) for each in states}) == 1
        )

    def _all_vote(self, states: list[NodeStatus]) -> bool:
        roles = [each.role for each in states]
        led = len({each.leader for each in states}) == 1 and roles.count("leader") == 1
        return led and roles.count("voter") == self.keepers - 1

    async def _status(self, machine: Machine) -> NodeStatus | None:
        if not machine.alive:
            raise Violation(f"the node of {machine.name} has ended by itself: see {machine.folder}/node.out")
        try:
            status = await machine.status(timeout_s=STATUS_S)
        except ClientError:
            return None
        if status.forgotten or any(raised.alarm.unsound for raised in status.alarms):
            raise Violation(f"{machine.name} raises an alarm: {status.alarm}")
        return status

    async def _cluster_id(self, machine: Machine) -> bytes:
        found = (await machine.link.hello()).cluster_id
        assert found is not None
        return found

    def close(self) -> None:
        for machine in self.machines:
            machine.close()


async def number_of(machine: Machine) -> int:
    """The number of a machine, once it has joined."""
    give_up = time.monotonic() + HEAL_S
    while time.monotonic() < give_up:
        number = (await machine.link.hello()).machine
        if number is not None:
            return number
        await asyncio.sleep(LOOK_S)
    raise Violation(f"{machine.name} does not get into the school: {(await machine.status()).alarm}")


async def _accepted(outcome: Awaitable[int]) -> None:
    code = await outcome
    if code:
        raise Violation(f"a command of the administrator was refused with {code}")


def _is_stranded(status: NodeStatus) -> bool:
    return any(raised.alarm is Alarm.STRANDED for raised in status.alarms)


def _curve(machine: Machine) -> bytes:
    """A machine's public CURVE key."""
    document = json.loads((machine.data / identity.FILE).read_text("ascii"))
    return CurveKeys(bytes.fromhex(document["curve"])).public
