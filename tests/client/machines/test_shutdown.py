"""Whether the lab is safe to shut down, given each machine's reported state."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.machines.machines import MachinesOverview, check_lab_shutdown, check_machine_shutdown
from lms_desktop.protocol.local import MachineInfo, NodeStatus, QuorumShortfall
from lms_desktop.school.machines.machines import MachineIdentityRow

STATUS = NodeStatus("learner", 1, 1, 5, 5, b"", b"", 0, True, ())


def machine(name: str, *, was_seen: bool = True, online: bool = True, unsynced: int = 0) -> MachineInfo:
    seen, other = 1 if was_seen else None, (False, False, False, 1, False, True)
    return MachineInfo(1, name, online, seen, "learner", 5, 0, "1", "h", 1, 2, False, unsynced, 0, *other)


def text_of(*machines: MachineInfo) -> str:
    return check_lab_shutdown(MachinesOverview(machines, (), STATUS)).text


def test_unseen_machines_are_reported_as_unknown() -> None:
    on, off = machine("PC-01"), machine("PC-02", online=False)
    silent = machine("PC-07", was_seen=False, online=False)
    unknown = "Not seen since this computer started: PC-07."
    assert text_of(on, off) == "Yes, all work is synced."
    assert text_of(on, silent) == f"Yes, for the computers that could be checked. {unknown}"
    assert text_of(machine("PC-01", unsynced=1), silent) == (f"Not yet: PC-01 has 1 unsynced item. {unknown}")


def test_a_storage_computer_may_go_only_while_the_others_are_a_majority() -> None:
    storage = [
        replace(machine(f"PC-{number}"), machine=number, role=role, storage_node=True)
        for number, role in enumerate(("leader", "voter", "voter", "learner"), 2)
    ]
    overview = MachinesOverview((machine("PC-1"), *storage), (), STATUS)
    checks = [check_machine_shutdown(row, overview) for row in overview.machines]
    assert [(check.safe, check.text) for check in checks] == [
        (True, "Yes"),
        *[(True, "Yes, one at a time")] * 4,
    ]
    assert check_lab_shutdown(overview).stay_on == ("PC-2", "PC-3", "PC-4", "PC-5")

    one_off = MachinesOverview((replace(storage[0], online=False), *storage[1:3]), (), STATUS)
    checks = [check_machine_shutdown(row, one_off) for row in one_off.machines[1:]]
    assert [(check.safe, check.text) for check in checks] == [(False, "No: stops sync")] * 2
    assert check_machine_shutdown(replace(storage[1], unsynced=1), overview).safe is False


def test_the_gateway_is_named_as_needed_for_home_access() -> None:
    gateway, other = machine("Office"), replace(machine("PC-2"), machine=2)
    overview = MachinesOverview((gateway, other), (), STATUS, gateway=gateway.machine)
    assert [check_machine_shutdown(row, overview).text for row in overview.machines] == ["No: gateway", "Yes"]
    assert overview.gateway_warning(gateway).startswith("Office is the gateway")
    assert overview.gateway_warning(other) == ""


def storage_computers(count: int, voters: int) -> list[MachineInfo]:
    return [
        replace(
            machine(f"PC-{number}"),
            machine=number,
            role="voter" if number < voters else "learner",
            storage_node=True,
        )
        for number in range(count)
    ]


def test_a_removal_warns_if_the_school_would_no_longer_survive_a_failure() -> None:
    storage = storage_computers(4, voters=3)
    workstation = replace(machine("PC-9"), machine=9)
    overview = MachinesOverview((*storage, workstation), (), STATUS)
    assert overview.loss_warnings([storage[3], workstation]) == []
    (warning,) = overview.loss_warnings(storage[2:])
    assert "one failure can stop syncing" in warning
    assert MachinesOverview((storage[0], workstation), (), STATUS).loss_warnings([workstation]) == []


def safe_ones(*machines: MachineInfo) -> list[int]:
    overview = MachinesOverview(machines, (), STATUS)
    return [row.machine for row in machines if check_machine_shutdown(row, overview).safe]


@pytest.mark.parametrize(
    ("count", "voters", "offline", "expected"),
    [
        (1, 1, 0, [0]),
        (2, 1, 0, [1]),
        (2, 2, 0, []),
        (4, 3, 1, [3]),
        (4, 4, 1, []),
        (5, 5, 1, [1, 2, 3, 4]),
        (5, 5, 2, []),
    ],
)
def test_only_a_spare_storage_computer_may_go(
    count: int, voters: int, offline: int, expected: list[int]
) -> None:
    storage = [replace(row, online=row.machine >= offline) for row in storage_computers(count, voters)]
    assert safe_ones(*storage) == expected


def test_the_last_online_computer_with_every_file_must_stay_on() -> None:
    first, second, third, fourth = storage_computers(4, 3)
    copying = [replace(row, has_all_files=False) for row in (second, third)]
    assert safe_ones(first, *copying, replace(fourth, online=False)) == [1, 2]
    assert safe_ones(first, *copying, fourth) == [0, 1, 2, 3]
    assert safe_ones(replace(first, has_all_files=False), *copying) == [], "each may have an only copy"


def test_the_only_computer_of_a_school_may_be_shut_down() -> None:
    only = replace(machine("PC-01"), role="leader", storage_node=True)
    assert check_machine_shutdown(only, MachinesOverview((only,), (), STATUS)).safe


def test_a_computer_that_is_alone_may_be_shut_down_unless_it_would_lose_its_work() -> None:
    local = replace(machine("PC-01", unsynced=8), is_local=True)
    alone = replace(STATUS, quorum=False, quorum_shortfall=QuorumShortfall(1, ("PC-02",)))
    for status, is_safe in ((alone, True), (replace(alone, guest=True), False), (STATUS, False)):
        overview = MachinesOverview((local,), (), status)
        assert check_machine_shutdown(local, overview).safe is is_safe
        assert check_lab_shutdown(overview).safe is is_safe
    other = replace(local, is_local=False)  # It may be a guest, or be handing its work to this one.
    assert check_machine_shutdown(other, MachinesOverview((other,), (), alone)).safe is False


def test_a_computer_that_others_are_waiting_for_is_not_alone() -> None:
    local = replace(machine("PC-01", unsynced=8), is_local=True)
    electing = replace(STATUS, quorum=False, quorum_shortfall=QuorumShortfall(0, ()))
    assert not check_machine_shutdown(local, MachinesOverview((local,), (), electing)).safe
    assert not check_lab_shutdown(MachinesOverview((local,), (), electing)).safe

    alone = replace(electing, quorum_shortfall=QuorumShortfall(1, ("PC-02",)))
    gateway = MachinesOverview((local,), (), alone, gateway=local.machine)
    assert not check_machine_shutdown(local, gateway).safe


def test_nobody_waits_for_the_work_that_a_reimaged_computer_lost() -> None:
    old = machine("PC-01", was_seen=False, online=False, unsynced=2)
    rejoined = replace(machine("PC-01"), machine=2)
    replaced = (MachineIdentityRow(old.machine, old.name, bytes(32), True),)

    check = check_lab_shutdown(MachinesOverview((old, rejoined), (), STATUS, replaced=replaced))

    assert (check.safe, check.needed, check.unknown) == (True, (), ())
    assert check.text.startswith("Yes. These computers had unsynced work before they joined again: PC-01.")
