"""The people of the campaign: clients that write and read all the time, and students who hand in PDFs.

A client that gets no outcome goes to another machine and hands in the same bytes there, as often as it takes.
"""

import asyncio
import contextlib
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from msgspec import Raw

from lms_desktop.client.errors import ClientError, NodeRefused
from lms_desktop.client.session import LanePlace, Session, sign_command
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.protocol.local import CatchUp, GetDecision, ItemState, RunQuery, Submit
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.school.schema import Command as SchoolCommand
from lms_desktop.school.school import SchoolEdit, SchoolRow
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.wire import encode
from tests.campaign.history import Command, History, Read
from tests.campaign.lab import HEAL_S, Violation
from tests.campaign.machines import Machine
from tests.client import pdfs

CALL_S = 2.0
PATIENCE_S = 4.0
"""After this long without an outcome a client tries another machine."""
PAUSE_S = 0.02
READ_EACH_S = 0.15
CONFIRMED = 0.3
"""How many of the reads a majority confirms first."""
HAND_IN_S = 20.0
BRISK = 10
"""Hand-ins after which a student slows down more and more: a wiped machine fetches them all, and a long
campaign would fill its disks."""
ZONE = "Europe/Oslo"


@dataclass(slots=True)
class HandedIn:
    """One PDF of a student, its command as a client saw it, and the receipt once the class gave one."""

    student: Session
    assignment: int
    command: Command
    manifest: bytes | None
    path: Path
    receipt: receipts.ShownReceipt | None = None


@dataclass(slots=True)
class Load:
    """Runs while `go` is set. `handed_in` is what students were told is saved."""

    admin: Session
    machines: Sequence[Machine]
    history: History
    folder: Path
    seed: int
    go: asyncio.Event = field(default_factory=asyncio.Event)
    handed_in: list[HandedIn] = field(default_factory=list)
    _reads: Random = field(default_factory=Random)
    _busy: int = 0
    _idle: asyncio.Event = field(default_factory=asyncio.Event)
    tasks: list["asyncio.Task[None]"] = field(default_factory=list)

    def start(self, clients: int, students: Sequence[tuple[Session, Machine, int]]) -> None:
        """Begin; `students` each with a machine and an assignment."""
        loops = [
            *(self._write(number) for number in range(clients)),
            *(self._read(machine) for machine in self.machines),
            *(self._hand_in(number, *student) for number, student in enumerate(students)),
        ]
        self.tasks = [asyncio.create_task(loop) for loop in loops]
        self.go.set()

    async def pause(self) -> None:
        """Let everybody end what they are doing, and begin nothing new until `go` is set again. Raises
        Violation where somebody gets no outcome."""
        self.go.clear()
        try:
            async with asyncio.timeout(HEAL_S):
                await self._idle.wait()
        except TimeoutError:
            raise Violation(f"{self._busy} clients have had no outcome for {HEAL_S:.0f} s") from None

    async def end(self) -> None:
        """Stop for good."""
        await self.pause()
        for task in self.tasks:
            task.cancel()
        for outcome in await asyncio.gather(*self.tasks, return_exceptions=True):
            if isinstance(outcome, Exception):
                raise outcome

    @contextlib.contextmanager
    def _working(self) -> Iterator[None]:
        self._busy += 1
        self._idle.clear()
        try:
            yield
        finally:
            self._busy -= 1
            if not self._busy:
                self._idle.set()

    # --- commands ---

    async def _write(self, client: int) -> None:
        random = Random(self.seed * 1000 + client)
        number = 0
        while True:
            await self.go.wait()
            number += 1
            word = f"c{client}n{number}"
            sets = random.random() < 0.5
            new: SchoolCommand = (
                SchoolEdit(word, ZONE)
                if sets
                else PersonAdd(word, word, Role.STUDENT, SigningKey.generate().public)
            )
            with self._working():
                await self.settle(new, word if sets else None, random)
            await asyncio.sleep(random.uniform(0, 2 * PAUSE_S))

    async def settle(self, new: SchoolCommand, value: str | None, random: Random) -> Command:
        """Hand in a command of the administrator, on one machine after the other, until it has an outcome."""
        place = LanePlace(self.admin.person.number, random_bytes(16), 0)
        envelope = sign_command(self.admin.cluster_id, self.admin.keys, place, new)
        key = place.author, place.lane, place.seq
        command = Command(key, value, time.monotonic())
        self.history.commands.append(command)
        while command.acknowledged is None:
            machine = random.choice(self.machines)
            disk = machine.disks
            with contextlib.suppress(ClientError):
                await machine.link.call(Submit(envelope.raw, None, ""), timeout_s=CALL_S)
                if machine.disks == disk:
                    command.saved.append((machine.name, disk))
                await self._outcome(machine, command)
            await asyncio.sleep(PAUSE_S)
        return command

    async def _outcome(self, machine: Machine, command: Command) -> None:
        give_up = time.monotonic() + PATIENCE_S
        pause = PAUSE_S / 4
        while time.monotonic() < give_up:
            outcome = await machine.link.call(GetDecision(*command.key), timeout_s=CALL_S)
            if outcome is not None:
                command.index, command.code = outcome.index, outcome.code
                command.acknowledged = time.monotonic()
                return
            await asyncio.sleep(pause)
            pause = min(2 * pause, 10 * PAUSE_S)

    async def _read(self, machine: Machine) -> None:
        while True:
            await self.go.wait()
            with self._working(), contextlib.suppress(ClientError):
                await self._look(machine)
            await asyncio.sleep(READ_EACH_S)

    async def _look(self, machine: Machine) -> None:
        life, began = machine.life, time.monotonic()
        if life is None:
            await asyncio.sleep(READ_EACH_S)
            return
        confirmed = self._reads.random() < CONFIRMED
        if confirmed:
            await machine.link.call(CatchUp(), timeout_s=CALL_S)
        page = await machine.link.call(RunQuery("school", Raw(encode(()))), timeout_s=CALL_S)
        rows = page.read(SchoolRow)
        if machine.life == life and rows:
            value, ended = rows[0].name, time.monotonic()
            self.history.reads.append(
                Read(machine.name, life, began, ended, page.applied, value, confirmed=confirmed)
            )
        began = time.monotonic()
        status = await machine.status(timeout_s=CALL_S)
        if machine.life == life and status.applied:
            self.history.reads.append(
                Read(machine.name, life, began, time.monotonic(), status.applied, None, status.head)
            )

    # --- files ---

    async def _hand_in(self, number: int, student: Session, machine: Machine, assignment: int) -> None:
        random = Random(self.seed * 1000 + 500 + number)
        count = 0
        while True:
            await self.go.wait()
            count += 1
            path = pdfs.unlike_any_other(self.folder, f"work-{number}-{count}.pdf", random.randrange(1 << 40))
            with self._working(), contextlib.suppress(ClientError, TimeoutError):
                async with asyncio.timeout(HAND_IN_S):
                    await self._hand_in_one(student, machine, assignment, path)
            await asyncio.sleep(random.uniform(0.2, 1.0) * max(1, count / BRISK))

    async def _hand_in_one(self, student: Session, machine: Machine, assignment: int, path: Path) -> None:
        checked = await submit.check(student, assignment=assignment, paths=[path])
        disk, began = machine.disks, time.monotonic()
        item = await submit.submit(student, assignment=assignment, checked=checked)
        if machine.disks != disk:
            return  # the disk that it was saved on is gone
        command = Command(item.key, None, began, [(machine.name, disk)])
        done = HandedIn(student, assignment, command, item.manifest, path)
        self.history.commands.append(command)
        self.handed_in.append(done)
        item = await submit.follow(student, item=item, until=ItemState.ACCEPTED, timeout_s=HAND_IN_S)
        outcome = await machine.link.call(GetDecision(*item.key), timeout_s=CALL_S)
        if not item.state.settled or outcome is None:
            return
        command.index, command.code = outcome.index, outcome.code
        command.acknowledged = time.monotonic()
        page = await assignment_page(student, assignment=assignment)
        for version in page.versions:
            if version.lane == item.lane:
                with contextlib.suppress(NodeRefused):
                    done.receipt = await receipts.receipt(student, version=version, timeout_s=HAND_IN_S)
