"""A school of real nodes in an office and a classroom, whose links a test can shape."""

import asyncio
import contextlib
import os
import shutil
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.courses import course
from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines import machines
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.config import DEFAULT_FILES_PORT, DEFAULT_PORT, PROVISIONING_FILE
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S, DemoNode, close_nodes
from lms_desktop.demo.school import NODE_NAMES, DemoSchool
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.materials import Material
from tests.e2e.lab import Classroom, create_classroom, read_single_file, sign_in
from tests.node.launcher import node_command
from tests.support.courses.course_items import add_material
from tests.support.machines.network import DOWN, Link, Network, TwoRoomNetwork
from tests.support.polling import eventually

POLL_S = 0.2


class NamespaceClient(NodeClient):
    """A client for a node that may be in another network namespace."""

    def __init__(self, data: Path, network: Network, index: int, timeouts: ClientTimeouts) -> None:
        super().__init__(data, timeouts)
        self._network = network
        self._index = index

    def _run(self) -> None:
        self._network.enter(self._index)
        super()._run()


@dataclass(slots=True)
class Computer(DemoNode):
    """A node and its client on machine `index` of a test network."""

    index: int = field(kw_only=True)
    network: Network = field(kw_only=True)

    def __post_init__(self) -> None:
        self.link = NamespaceClient(self.data, self.network, self.index, self.timeouts)
        self.link.start()

    @property
    def cable(self) -> Link:
        """The link between this computer and its room's switch."""
        return self.network.link(self.index)

    async def catch_up(self, timeout_s: float = DEMO_TIMEOUT_S) -> None:
        """Wait until the node has applied everything that is committed now. Raises TimeoutError."""
        async with asyncio.timeout(timeout_s):
            while True:
                with contextlib.suppress(ClientError):
                    if (await self.status()).quorum:
                        await self.link.call(CatchUp())
                        return
                await asyncio.sleep(POLL_S)


class TwoRoomSchool(DemoSchool):
    """Computers with one-letter names. A, B and C are the storage nodes, in whichever room they are.

    Attributes:
        lab: Set by `open`. Its staff are signed in on A, and its students on C.
    """

    lab: Classroom
    nodes: tuple[Computer, ...]

    def __init__(
        self,
        folder: Path,
        network: TwoRoomNetwork,
        names: str,
        timeouts: ClientTimeouts,
        snapshot_interval: int,
    ) -> None:
        self.folder = folder
        self.people = []
        self.network = network
        node = node_command(fake_hardware=True, tutor_worker=False, snapshot_interval=snapshot_interval)
        self.computers = {
            name: Computer(
                name,
                folder / name,
                DEFAULT_PORT,
                DEFAULT_FILES_PORT,
                (*network.command_prefix(index), *node),
                host=network.host(index),
                timeouts=UNATTENDED if name in NODE_NAMES else timeouts,
                index=index,
                network=network,
            )
            for index, name in enumerate(names)
        }
        self.nodes = tuple(self.computers[name] for name in NODE_NAMES)

    async def open(self, students: int) -> None:
        """Create the school on the storage nodes, with a course, an assignment and enrolled students."""
        lab = self.lab = await create_classroom(self)
        for number in range(2, students + 1):
            person = people.NewPerson(f"student{number}", f"Student {number}")
            invitation = await people.add_person(lab.admin, person=person)
            student = await self.first_sign_in(self.nodes[-1], invitation)
            await course.enrol(lab.instructor, course=lab.course, students=(student.person.number,))
            lab.students.append(student)

    async def boot(self, name: str, *, guest: bool = True) -> Computer:
        """Start a computer with an empty disk, and wait until it has joined and caught up."""
        computer = self.computers[name]
        computer.kill()
        shutil.rmtree(computer.folder, ignore_errors=True)
        computer.data.mkdir(parents=True)
        shutil.copy(await self.provisioning_file(guest=guest), computer.data / PROVISIONING_FILE)
        await computer.restart()
        await computer.catch_up()
        return computer

    async def provisioning_file(self, *, guest: bool) -> Path:
        """Return the file that admits guests or members, creating it on first use."""
        path = self.folder / ("guests.json" if guest else "members.json")
        if not path.exists():
            await machines.create_provisioning_file(self.lab.admin, destination=path, guests=guest)
        return path

    async def seat(self, names: str, *, guest: bool = True) -> list[Session]:
        """Boot these computers, and sign in one student on each."""
        await self.provisioning_file(guest=guest)
        computers = await asyncio.gather(*(self.boot(name, guest=guest) for name in names))
        return [
            await sign_in(self, student.person.username, computer)
            for student, computer in zip(self.lab.students[: len(names)], computers, strict=True)
        ]

    def random_file(self, size: int) -> Path:
        """Write a new file of `size` random bytes, of a type that the app does not parse."""
        path = self.folder / f"{os.urandom(4).hex()}.sb3"
        path.write_bytes(os.urandom(size))
        return path

    async def publish(self, path: Path) -> int:
        """Publish a file as a material, and return its ID once every running computer knows of it."""
        sent = await add_material(
            self.lab.instructor, course=self.lab.course, content=Material(path.stem), paths=[path]
        )
        running = [computer for computer in self.computers.values() if computer.is_alive]
        await asyncio.gather(*(computer.catch_up() for computer in running))
        return sent.record_id

    @property
    def running_storage_nodes(self) -> list[Computer]:
        return [node for node in self.nodes if node.is_alive]

    async def leader(self) -> Computer:
        """Wait until a running storage node is the leader, and return it."""

        async def find() -> Computer | None:
            for node in self.running_storage_nodes:
                if (await node.status()).role == "leader":
                    return node
            return None

        return await eventually(find, "a leader")

    async def term(self) -> int:
        """Return the highest Raft term of the running storage nodes."""
        return max([(await node.status()).term for node in self.running_storage_nodes])

    def cut_power(self, computer: Computer) -> None:
        """Kill a node and drop its link, so that its connections fall silent instead of being closed."""
        self.network.shape(computer.cable, DOWN)
        computer.kill()

    def close(self) -> None:
        close_nodes(self.computers.values())


@contextlib.asynccontextmanager
async def two_room_school(
    folder: Path,
    *,
    office: str = "ABC",
    classroom: str = "P",
    students: int = 1,
    timeouts: ClientTimeouts = UNATTENDED,
    snapshot_interval: int = 0,
) -> AsyncIterator[TwoRoomSchool]:
    """Start a school on perfect links. Only the storage nodes run at first. Check `can_use_namespaces` first.

    Example:
        async with two_room_school(tmp_path, classroom="PQ", students=2) as school:
            first, second = await school.seat("PQ")
            school.network.shape(school.network.uplink, Shape(2, loss=0.01))
            school.network.shape(school.computers["P"].cable, DOWN)

    Args:
        office: The names of the computers in the office.
        classroom: The names of those behind `network.uplink`.
        timeouts: Those of the clients on all computers but the storage nodes.
        snapshot_interval: Entries between snapshots, if not the default.
    """
    with (
        contextlib.closing(TwoRoomNetwork(len(office), len(classroom))) as network,
        contextlib.closing(
            TwoRoomSchool(folder, network, office + classroom, timeouts, snapshot_interval)
        ) as school,
    ):
        await school.open(students)
        yield school


async def read_material(student: Session, material: int) -> bytes:
    """Open a material that has one file, and return the file's content."""
    return await read_single_file(await course.open_material(student, material=material))
