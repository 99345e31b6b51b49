"""Machine administration with signed commands: storage nodes, removal, upgrades and shutdown."""

import pytest

from lms_desktop.client.audit import audit
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError
from lms_desktop.client.machines import machines
from lms_desktop.client.machines.lab_health import VOTER_ROLES
from lms_desktop.client.overview.dashboard import load_administrator_overview
from lms_desktop.protocol.local import ItemState, MachineInfo, StopNode
from lms_desktop.school.audit.audit import AuditFilter
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Outcome
from tests.e2e.lab import Classroom, new_assignment
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


async def row_of(lab: Classroom, name: str) -> MachineInfo:
    page = await machines.load_overview(lab.admin)
    return next(row for row in page.machines if row.name == name)


async def current_leader(lab: Classroom) -> int | None:
    """Return the leader's machine ID, or None during an election."""
    page = await machines.load_overview(lab.admin)
    return next((row.machine for row in page.machines if page.status.quorum and row.role == "leader"), None)


async def has_online_voters(lab: Classroom, count: int) -> bool:
    page = await machines.load_overview(lab.admin)
    return [row.online for row in page.machines if row.role in VOTER_ROLES] == [True] * count


@async_test
async def test_storage_node_tagging_and_permanent_removal(lab: Classroom) -> None:
    a, b, _ = lab.school.nodes
    machine = (await row_of(lab, "B")).machine
    assert (await row_of(lab, "B")).storage_node
    await machines.set_storage_node(lab.admin, machine=machine, storage_node=False)
    assert not (await row_of(lab, "B")).storage_node
    await eventually(lambda: has_online_voters(lab, 2))
    await machines.set_storage_node(lab.admin, machine=machine, storage_node=True)
    await eventually(lambda: has_online_voters(lab, 3))
    with pytest.raises(CommandRejectedError) as caught:
        await machines.remove_machine(lab.students[0], machine=machine)
    assert caught.value.code == Outcome.NOT_ADMINISTRATOR

    await machines.remove_machine(lab.admin, machine=machine)
    row = await row_of(lab, "B")
    assert (row.role, row.online) == ("removed", False)
    dashboard = await load_administrator_overview(lab.admin)
    assert [computer.name for computer in dashboard.lab.computers] == ["A", "C"]
    leader = await eventually(lambda: current_leader(lab))
    with pytest.raises(NodeRequestError, match="Stop using it for storage"):  # That would lose the quorum.
        await machines.remove_machine(lab.admin, machine=leader)

    sent = await machines.set_storage_node(
        lab.admin, machine=(await row_of(lab, "A")).machine, storage_node=True
    )
    item = await lab.admin.wait_for_state(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    assert item.index is not None, "the cluster must continue even if it was the leader"
    assert (await a.status()).applied >= item.index
    assert await new_assignment(lab), "the student's machine follows"
    assert (await b.status()).applied < item.index

    await machines.rename_machine(lab.admin, machine=(await row_of(lab, "A")).machine, name="Desk")
    await machines.set_gpu_host(lab.admin, machine=(await row_of(lab, "C")).machine, enabled=True)
    await machines.set_gpu_host(lab.admin, machine=(await row_of(lab, "C")).machine, enabled=False)
    log_page = await audit.fetch_page(lab.admin, AuditFilter(kinds=(MachineUpdate.KIND, MachineUpdate.KIND)))
    author = lab.admin.person.name
    assert [entry.message for entry in log_page.entries if not entry.is_rejected][:7] == [
        f"{author} removed the GPU host role from C.",
        f"{author} made C a GPU host.",
        f"{author} renamed a computer to Desk.",
        f"{author} made A a storage computer.",
        f"{author} permanently removed computer B.",
        f"{author} made B a storage computer.",
        f"{author} removed the storage role from B.",
    ]


@async_test
async def test_only_an_administrator_can_stop_a_node(lab: Classroom) -> None:
    a, *_ = lab.school.nodes
    with pytest.raises(NodeRequestError, match="administrator") as caught:
        await lab.instructor.send_admin_request(StopNode())
    assert caught.value.code == "not_allowed"
    assert a.is_alive
    await machines.stop_node(lab.admin)

    async def stopped() -> bool:
        return not a.is_alive

    await eventually(stopped)
    await a.restart()
    assert await new_assignment(lab), "writes must work after the restart"
