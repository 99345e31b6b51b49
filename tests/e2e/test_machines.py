"""What an administrator does to machines: keepers, removal, and the end of a node, by signed commands."""

import asyncio
import sys
from functools import partial

import pytest

from lms_desktop.client.errors import NodeRefused, Refused
from lms_desktop.client.home.today import administrator_today
from lms_desktop.client.machines import machines
from lms_desktop.client.people import audit
from lms_desktop.demo.seats import Seat
from lms_desktop.protocol.local import ItemState, MachineSeen, StopNode
from lms_desktop.school.ledger import Filter
from lms_desktop.school.machines import MachineSet
from lms_desktop.school.outcomes import Outcome
from tests.e2e.lab import WAIT_S, Classroom, eventually, new_assignment


async def row_of(lab: Classroom, name: str) -> MachineSeen:
    page = await machines.machines_page(lab.admin)
    return next(row for row in page.machines if row.name == name)


async def leading(lab: Classroom) -> int | None:
    """The machine that leads those that are left, None while they choose one."""
    page = await machines.machines_page(lab.admin)
    return next((row.machine for row in page.machines if page.status.quorum and row.role == "leader"), None)


def test_keepers_are_tagged_and_a_removed_machine_is_out_for_good(lab: Classroom) -> None:
    async def run() -> None:
        a, b, _ = lab.school.seats
        machine = (await row_of(lab, "B")).machine
        assert (await row_of(lab, "B")).keeper
        await machines.set_keeper(lab.admin, machine=machine, keeper=False)
        assert not (await row_of(lab, "B")).keeper
        await machines.set_keeper(lab.admin, machine=machine, keeper=True)
        with pytest.raises(Refused) as caught:
            await machines.remove_machine(lab.students[0], machine=machine)
        assert caught.value.code == Outcome.NOT_ADMINISTRATOR

        await machines.remove_machine(lab.admin, machine=machine)
        row = await row_of(lab, "B")
        assert (row.role, row.online) == ("removed", False)
        today = await administrator_today(lab.admin)
        assert (today.machines, today.machines_online, today.keepers) == (2, 2, 2), "it counts no more"
        leader = await eventually(lambda: leading(lab))
        with pytest.raises(NodeRefused, match="no longer a keeper"):  # no majority would be left to go on
            await machines.remove_machine(lab.admin, machine=leader)

        sent = await machines.set_keeper(lab.admin, machine=(await row_of(lab, "A")).machine, keeper=True)
        item = await lab.admin.follow(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
        assert item.index is not None, "the class goes on without it, though it may have led"
        assert (await a.status()).applied >= item.index
        assert await new_assignment(lab), "the student's machine follows"
        assert (await b.status()).applied < item.index

        await machines.rename_machine(lab.admin, machine=(await row_of(lab, "A")).machine, name="Desk")
        await machines.set_gpu_host(lab.admin, machine=(await row_of(lab, "C")).machine, on=True)
        await machines.set_gpu_host(lab.admin, machine=(await row_of(lab, "C")).machine, on=False)
        told = await audit.page(lab.admin, Filter(kinds=(MachineSet.KIND, MachineSet.KIND)))
        who = lab.admin.person.name
        assert [entry.sentence for entry in told.entries if not entry.refused][:7] == [
            f"{who} ended the duty of the machine C as a GPU host.",
            f"{who} made the machine C a GPU host.",
            f"{who} gave a machine the name Desk.",
            f"{who} made the machine A a keeper.",
            f"{who} removed the machine B from the school for good.",
            f"{who} made the machine B a keeper.",
            f"{who} ended the duty of the machine B as a keeper.",
        ]

    asyncio.run(run())


def test_new_functions_wait_for_machines_that_are_named_or_for_an_administrator(lab: Classroom) -> None:
    async def waits_for(*names: str) -> bool:
        return (await machines.machines_page(lab.admin)).outdated == names

    async def run() -> None:
        a, b, c = lab.school.seats
        assert await waits_for()
        a.kill()
        a.command = (sys.executable, "-m", "tests.node.next_version")
        a.start()
        await a.ready()
        await eventually(partial(waits_for, "B", "C"))
        with pytest.raises(Refused):
            await machines.raise_rules(lab.students[0])
        await machines.raise_rules(lab.admin)
        await eventually(partial(waits_for))
        for seat in (b, c):
            await eventually(partial(_is_told, seat, "Update this machine"))

    asyncio.run(run())


async def _is_told(seat: Seat, words: str) -> bool:
    return words in (await seat.status()).alarm


def test_only_an_administrators_order_stops_a_node(lab: Classroom) -> None:
    async def run() -> None:
        a, *_ = lab.school.seats
        with pytest.raises(NodeRefused, match="administrator") as caught:
            await lab.instructor.order(StopNode())
        assert caught.value.code == "not_allowed"
        assert a.alive
        await machines.stop_node(lab.admin)

        async def stopped() -> bool:
            return not a.alive

        await eventually(stopped)
        await a.restart()
        assert await new_assignment(lab), "what was written before and after is there"

    asyncio.run(run())
