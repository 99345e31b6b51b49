"""The school remembers that a computer had unsynced work, even after every other computer has restarted."""

import asyncio

from lms_desktop.protocol.local import ListMachines
from lms_desktop.school.machines.lifecycle import Void
from tests.e2e.lab import sign_in
from tests.e2e.laptop import add_laptop
from tests.support.polling import eventually


def test_the_count_outlasts_restarts_until_the_computer_has_synced(lab):
    first, *others = lab.school.nodes

    async def run(laptop):
        machine = (await laptop.link.hello()).machine

        async def unsynced(node):
            return next(
                row.unsynced
                for row in (await node.link.call(ListMachines())).machines
                if row.machine == machine
            )

        async def is_reported():
            return await unsynced(first) > 0

        async def is_synced():
            return not await unsynced(first)

        session = await sign_in(lab.school, "omar", laptop)
        for node in others:
            node.stop()
        await session.send(Void(), label="", wait_s=0)
        await eventually(is_reported)
        await eventually((first.data / "unsynced-peers.json").exists)
        laptop.kill()
        first.kill()

        await first.restart()
        assert await unsynced(first) == 1

        await asyncio.gather(*(node.restart() for node in (*others, laptop)))
        await eventually(is_synced)
        await eventually(lambda: (first.data / "unsynced-peers.json").read_text() == "{}")

    with add_laptop(lab) as laptop:
        asyncio.run(run(laptop.node))
