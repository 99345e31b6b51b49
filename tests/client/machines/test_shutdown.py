"""Whether the lab is safe to shut down, given each machine's reported state."""

from msgspec.structs import replace

from lms_desktop.client.machines.machines import MachinesOverview, check_lab_shutdown, check_machine_shutdown
from lms_desktop.protocol.local import MachineInfo, NodeStatus

STATUS = NodeStatus("learner", 1, 1, 5, 5, b"", b"", 0, True, ())


def machine(name: str, *, was_seen: bool = True, online: bool = True, unsynced: int = 0) -> MachineInfo:
    seen, other = 1 if was_seen else None, (False, False, False, 1)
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
