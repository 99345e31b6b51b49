"""The instructor's laptop, which is offline while the school's only voter is stopped."""

import asyncio
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace

from lms_desktop.client.machines import machines, setup
from lms_desktop.client.session import Session
from lms_desktop.client.timeouts import UNATTENDED
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import CatchUp, ListOutbox
from tests.e2e.lab import Classroom, sign_in
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


@dataclass
class Laptop:
    classroom: Classroom
    node: DemoNode

    async def leave(self) -> None:
        """Switch the laptop off, after catching up if it is at school. The school is running afterwards."""
        lab = self.classroom.school.nodes[0]
        if lab.is_alive:
            await eventually(self._has_quorum)
            await self.node.link.call(CatchUp())
        self.node.stop()
        await lab.restart()
        await wait_for_voters((lab,))

    async def _has_quorum(self) -> bool:
        return (await self.node.status()).quorum

    async def restart_offline(self) -> Session:
        """Cut the laptop's power, start it away from the school and sign the instructor in."""
        self.classroom.school.nodes[0].stop()
        self.node.kill()
        await self.node.restart()
        return await sign_in(self.classroom.school, self.classroom.instructor.person.username, self.node)

    async def sync(self) -> None:
        """Bring the laptop to school and wait until its outbox has been delivered."""

        async def is_delivered() -> bool:
            outbox = await self.node.link.call(ListOutbox(self.classroom.instructor.person.number))
            return all(item.state.is_settled for item in outbox)

        await self.classroom.school.nodes[0].restart()
        await self.node.restart()
        await eventually(is_delivered)


@contextmanager
def add_laptop(classroom: Classroom) -> Iterator[Laptop]:
    """Join a laptop to a one-node classroom."""
    school, admin = classroom.school, classroom.admin
    timeouts = replace(UNATTENDED, quorum_s=0.01)
    (node,) = create_demo_nodes(
        school.folder, ("laptop",), command=school.nodes[0].command, timeouts=timeouts
    )

    async def join() -> None:
        await node.restart()
        file = await machines.create_provisioning_file(admin, destination=school.folder / "join.json")
        await setup.join_school(node.link, provisioning=file, timeout_s=WAIT_S)
        machine = (await node.link.hello()).machine
        assert machine is not None
        await machines.set_storage_node(admin, machine=machine, storage_node=False)

    with closing(node):
        asyncio.run(join())
        yield Laptop(classroom, node)
