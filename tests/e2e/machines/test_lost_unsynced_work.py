"""The school remembers that a computer had unsynced work, even after every other computer has restarted."""

import asyncio
import json

from lms_desktop.protocol.local import ListMachines, ListPeersSeenBy
from lms_desktop.school.machines.lifecycle import Void
from tests.e2e.lab import sign_in
from tests.e2e.laptop import add_laptop
from tests.support.polling import eventually


async def count_seen_by(node, machine):
    overview = await node.link.call(ListMachines())
    return next(row.unsynced for row in overview.machines if row.machine == machine)


async def wait_for_count(node, machine, count):
    async def has_count():
        return await count_seen_by(node, machine) == count

    await eventually(has_count)


def saved_counts(node):
    path = node.data / "unsynced-peers.json"
    return [count for count, _heard_ms in json.loads(path.read_text()).values()] if path.exists() else []


async def lose_with_unsynced_work(lab, laptop):
    """Turn everything off once the first node has heard of the laptop's work. Return the laptop's ID."""
    first, *others = lab.school.nodes
    machine = (await laptop.link.hello()).machine
    session = await sign_in(lab.school, "omar", laptop)
    for node in others:
        node.stop()
    await session.send(Void(), label="", wait_s=0)
    await eventually(lambda: any(saved_counts(first)))
    laptop.kill()
    first.kill()
    return machine


def test_the_count_outlasts_restarts_until_the_computer_has_synced(lab):
    first, *others = lab.school.nodes

    async def run(laptop):
        machine = await lose_with_unsynced_work(lab, laptop)

        await first.restart()
        assert await count_seen_by(first, machine) == 1

        await asyncio.gather(*(node.restart() for node in (*others, laptop)))
        await wait_for_count(first, machine, 0)
        await eventually(lambda: not any(saved_counts(first)))

    with add_laptop(lab) as laptop:
        asyncio.run(run(laptop.node))


def test_a_voter_that_was_off_learns_from_the_others_that_the_computer_has_synced(lab):
    first, *others = lab.school.nodes

    async def run(laptop):
        machine = await lose_with_unsynced_work(lab, laptop)
        await asyncio.gather(*(node.restart() for node in (*others, laptop)))

        async def is_heard_synced():
            for node in others:
                rows = await node.link.call(ListPeersSeenBy((await node.link.hello()).machine))
                if any(row.machine == machine and row.version and not row.unsynced for row in rows):
                    return True
            return False

        await eventually(is_heard_synced)
        for node in (laptop, *others):
            node.stop()

        await asyncio.gather(*(node.restart() for node in lab.school.nodes))
        await wait_for_count(first, machine, 0)

    with add_laptop(lab) as laptop:
        asyncio.run(run(laptop.node))
