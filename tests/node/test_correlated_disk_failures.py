"""Many disks rolled back, wiped, cloned or swapped at once, as in docs/design/consensus.md.

See `test_disk_rollback` for failures of a single disk.
"""

import shutil
from collections.abc import Iterator, Sequence
from itertools import pairwise, product
from pathlib import Path

import pytest

from lms_desktop.doctor.checks import run_checks
from lms_desktop.node.recovery.archive import permit_rejoin
from lms_desktop.node.recovery.rollback_check import CATCH_UP_TIMEOUT_S
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    JoinSchool,
    ListMachines,
    QuorumShortfall,
)
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.trust.primitives import random_bytes
from tests.node.launcher import node_command
from tests.node.node_state import number_of, people, wipe_all, wipe_ledger
from tests.node.processes import CallRejectedError, NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until

pytestmark = pytest.mark.slow


@pytest.fixture(params=[3, 5], ids=["three storage nodes", "five"])
def cluster(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[ProcessCluster]:
    """A cluster of 3 or 5 voting storage nodes, followed by the workstation W."""
    with process_cluster(tmp_path, "ABC", node_command(fake_hardware=True)) as cluster:
        first = cluster.machines[0]
        file = cluster.provisioning(first)
        for name in "DE"[: request.param - 3]:
            cluster.add(name).start().call(JoinSchool(file))
            until(lambda: cluster.machines[-1].number)
            cluster.write(first, MachineUpdate(number_of(cluster.machines[-1]), None, True, None, False))
        cluster.add("W").start().call(JoinSchool(file))
        until(lambda: all(machine.role in ("leader", "voter") for machine in cluster.machines[:-1]))
        cluster.wait_for_convergence()
        yield cluster


def storage_nodes(cluster: ProcessCluster, share: str) -> list[NodeProcess]:
    """Return a minority ("few"), a majority ("most") or "all" of the storage nodes."""
    count = len(cluster.machines) - 1
    return cluster.machines[: {"few": count // 2, "most": count // 2 + 1, "all": count}[share]]


def reported_survivor(machine: NodeProcess) -> tuple[str, bool]:
    """Return the rollback survivor that this machine reports, and whether it is this machine."""
    rollback = machine.status.majority_rollback
    return (rollback.machine, rollback.is_local) if rollback else ("", False)


def online_names(machine: NodeProcess) -> set[str]:
    """Return the names of the machines that this one sees, including rolled-back ones."""
    return {item.name for item in machine.call(ListMachines()).machines if item.online or item.rolled_back}


def start(machines: Sequence[NodeProcess]) -> None:
    for machine in machines:
        machine.start()


def stop(machines: Sequence[NodeProcess]) -> None:
    for machine in machines:
        machine.process.terminate()
    for machine in machines:
        machine.stop()


def run_one_day(cluster: ProcessCluster, machines: Sequence[NodeProcess], added: int) -> set[str]:
    """Start the machines, add people and stop the machines. Return the new usernames."""
    start(machines)
    cluster.leader()
    usernames = {random_bytes(4).hex() for _ in range(added)}
    for username in usernames:
        cluster.add_person(machines[-1], username)
    cluster.wait_for_convergence()
    stop(machines)
    return usernames


def roll_back(cluster: ProcessCluster, machines: Sequence[NodeProcess], days: int = 1) -> set[str]:
    """Run for some days, then roll back these machines' disks. Return the usernames they lose."""
    stop(cluster.machines)
    images = {item: shutil.copytree(item.data, item.data.with_name("yesterday")) for item in machines}
    latest = {username for _ in range(days) for username in run_one_day(cluster, cluster.machines, 2)}
    for machine, image in images.items():
        shutil.rmtree(machine.data)
        image.rename(machine.data)
    return latest


def all_have(cluster: ProcessCluster, usernames: set[str]) -> bool:
    """Return whether every machine is enrolled and has all these usernames."""
    return all(machine.number and people(machine) >= usernames for machine in cluster.machines)


def replace_disks(cluster: ProcessCluster, lost: Sequence[NodeProcess], image_of: NodeProcess | None) -> None:
    """Stop all machines, then wipe the `lost` ones or clone them from `image_of`."""
    stop(cluster.machines)
    for machine in lost:
        wipe_all(machine)
        if image_of is not None:
            shutil.copytree(image_of.data, machine.data, dirs_exist_ok=True)


def rotate_disks(machines: Sequence[NodeProcess]) -> None:
    """Give each machine the next one's disk, and the last machine the first one's."""
    spare = machines[0].data.with_name("exchanged")
    for target, disk in pairwise([spare, *(machine.data for machine in machines), spare]):
        disk.rename(target)


@pytest.mark.parametrize("cluster", [5], indirect=True)
@pytest.mark.parametrize("failure", ["rolled back", "wiped", "cloned", "swapped"])
def test_losing_two_of_five_disks_loses_no_data(cluster: ProcessCluster, failure: str) -> None:
    few, other = storage_nodes(cluster, "few"), cluster.machines[2]
    file = cluster.provisioning(other)
    cluster.add_person(other, "kept")
    cluster.wait_for_convergence()
    expected = {"kept", "afterwards"}
    if failure == "rolled back":
        expected |= roll_back(cluster, few)
    elif failure == "swapped":
        stop(cluster.machines)
        rotate_disks(few)
    else:
        replace_disks(cluster, few, None if failure == "wiped" else other)
    start(cluster.machines)
    cluster.add_person(other, "afterwards")
    for machine in few if failure == "wiped" else ():
        machine.call(JoinSchool(file))
    until(lambda: all_have(cluster, expected))
    assert not any(reported_survivor(machine)[0] for machine in cluster.machines)


@pytest.mark.parametrize("cluster", [3], indirect=True)
def test_wiped_voter_does_not_count_towards_quorum(cluster: ProcessCluster) -> None:
    a, b, c, workstation = cluster.machines
    stop(cluster.machines)
    wipe_ledger(a)
    start([a, b, workstation])
    until(lambda: a.role == "learner" and b.status.quorum_shortfall == QuorumShortfall(1, ("C",)))
    c.start()
    cluster.add_person(workstation, "afterwards")


@pytest.mark.parametrize(("share", "days"), [("most", 1), ("most", 3), ("all", 2)])
def test_rolled_back_majority_recovers_from_online_survivor(
    cluster: ProcessCluster, share: str, days: int
) -> None:
    """The survivor is a storage node, or the workstation if all of those were rolled back."""
    *voters, workstation = cluster.machines
    latest = roll_back(cluster, storage_nodes(cluster, share), days)
    if share == "all":
        workstation.start()
        until(lambda: workstation.status)
    start(voters)
    until(lambda: all(people(machine) >= latest for machine in voters))
    if share == "most":
        workstation.start()
    cluster.add_person(voters[0], "tomorrow")
    cluster.wait_for_convergence()
    assert not any(reported_survivor(machine)[0] for machine in cluster.machines)


@pytest.mark.parametrize("share", ["most", "all"])
def test_swapped_disks_lose_no_data(cluster: ProcessCluster, share: str) -> None:
    """Each swapped disk becomes a new machine. With no quorum to enrol them, the cluster waits."""
    swapped, workstation = storage_nodes(cluster, share), cluster.machines[-1]
    cluster.add_person(workstation, "kept")
    cluster.wait_for_convergence()
    stop(cluster.machines)
    rotate_disks(swapped)
    start(cluster.machines)
    names = tuple(machine.name for machine in swapped)
    until(
        lambda: (
            workstation.status.quorum_shortfall
            == QuorumShortfall(1 if share == "most" else len(swapped) // 2 + 1, names)
        )
    )
    until(lambda: all(machine.role == "joining" for machine in swapped))
    stop(cluster.machines)
    rotate_disks(swapped[::-1])
    start(cluster.machines)
    cluster.add_person(workstation, "afterwards")
    until(lambda: all_have(cluster, {"kept", "afterwards"}))


def test_cluster_continues_after_every_machine_is_rolled_back(cluster: ProcessCluster) -> None:
    """Only the app of a user who saw the lost entries can detect this, through its checkpoint."""
    latest = roll_back(cluster, cluster.machines)
    start(cluster.machines)
    cluster.add_person(cluster.machines[0], "since")
    cluster.wait_for_convergence()
    assert not any(people(machine) & latest for machine in cluster.machines)
    assert not any(reported_survivor(machine)[0] for machine in cluster.machines)


@pytest.mark.parametrize("share", ["most", "all"])
def test_late_survivor_is_reported_to_rolled_back_majority(cluster: ProcessCluster, share: str) -> None:
    """The majority resumes from old state before a storage node or workstation with newer state starts."""
    numbers = {machine: number_of(machine) for machine in cluster.machines}
    a, b, *_ = rolled_back = storage_nodes(cluster, share)
    latest = roll_back(cluster, rolled_back)
    late, *rest = cluster.machines[len(rolled_back) :]
    start(rolled_back)
    cluster.add_person(a, "beside")
    assert not people(a) & latest
    late.start()
    until(lambda: {reported_survivor(machine) for machine in rolled_back} == {(late.name, False)})
    until(lambda: reported_survivor(late) == (late.name, True))
    until(lambda: online_names(late) >= {machine.name for machine in rolled_back})

    for number in range(3):  # Their log grows longer than the survivor's.
        cluster.add_person(a, f"beside{number}")
    for machine in (a, b):  # After a restart, their boots are no longer superseded.
        machine.stop()
        machine.start()
    cluster.add_person(a, "morning")
    until(lambda: {reported_survivor(machine)[0] for machine in (*rolled_back, late)} == {late.name})
    start(rest)  # These are survivors too.
    until(
        lambda: all(
            Alarm.MAJORITY_ROLLBACK in [item.alarm for item in machine.status.alarms] for machine in rest
        )
    )
    for machine in cluster.machines:
        assert "admin repair" not in machine.alarm
        assert not any(item.diverged_at for item in machine.call(ListMachines()).machines), (
            "no machine may be flagged for a rebuild"
        )
        advice = " ".join(item.fix for item in run_checks(machine.data))
        assert "admin repair" not in advice
        assert "On that computer, choose Repair" in advice
    cluster.repair(late, [number for item, number in numbers.items() if item is not late])
    until(lambda: all_have(cluster, latest))
    until(lambda: not any(reported_survivor(machine)[0] for machine in cluster.machines))


@pytest.mark.parametrize(("share", "days", "since"), [("most", 3, 1), ("most", 1, 9), ("all", 3, 1)])
def test_rolled_back_nodes_are_never_reported_as_survivors(
    cluster: ProcessCluster, share: str, days: int, since: int
) -> None:
    """If they wrote less than they lost, they wait to catch up. If more, they elect a leader."""
    numbers = {machine: number_of(machine) for machine in cluster.machines}
    rolled_back = storage_nodes(cluster, share)
    latest = roll_back(cluster, rolled_back, days)
    run_one_day(cluster, rolled_back, since)
    start(cluster.machines)

    def named_by_all() -> NodeProcess | None:
        names = {reported_survivor(machine)[0] for machine in cluster.machines}
        assert not names & {machine.name for machine in rolled_back}
        return next((machine for machine in cluster.machines if names == {machine.name}), None)

    survivor = until(named_by_all, timeout_s=CATCH_UP_TIMEOUT_S / 2)
    cluster.repair(survivor, [number for item, number in numbers.items() if item is not survivor])
    until(lambda: all_have(cluster, latest))


@pytest.mark.parametrize(
    ("share", "failure"), [*product(["most", "all"], ["wiped", "cloned"]), ("others", "cloned")]
)
def test_cluster_recovers_from_a_remaining_machine(cluster: ProcessCluster, share: str, failure: str) -> None:
    """It is a storage node, or the workstation if none is left. "others" spares only one storage node."""
    lost = cluster.machines[1:] if share == "others" else storage_nodes(cluster, share)
    survivor, *rest = (machine for machine in cluster.machines if machine not in lost)
    other_ids = [number_of(machine) for machine in rest]
    cluster.add_person(survivor, "kept")
    cluster.wait_for_convergence()
    replace_disks(cluster, lost, None if failure == "wiped" else survivor)
    start(cluster.machines)
    until(lambda: survivor.status.quorum_shortfall)
    assert "kept" in people(survivor)
    cluster.repair(survivor, other_ids)
    until(lambda: survivor.status.quorum)
    file = cluster.provisioning(survivor)
    for machine in lost:
        machine.call(JoinSchool(file))
    until(lambda: all_have(cluster, {"kept"}))


def replace_storage_node(
    cluster: ProcessCluster, old: NodeProcess, name: str, admin_node: NodeProcess
) -> NodeProcess:
    """Replace the voter `old` with a new machine, submitting the commands on `admin_node`."""
    new = cluster.add(name).start()
    new.call(JoinSchool(cluster.provisioning(admin_node)))
    until(lambda: new.number)
    cluster.write(admin_node, MachineUpdate(number_of(new), None, True, None, False))
    cluster.write(admin_node, MachineUpdate(number_of(old), None, False, None, False))
    until(lambda: new.role in ("leader", "voter") and old.role == "learner")
    return new


def test_stranded_machine_raises_alarm_and_can_rejoin(tmp_path: Path) -> None:
    """All storage nodes it knew were replaced. Detecting that takes the one-minute isolation timeout."""
    with process_cluster(tmp_path, "ABC", node_command(fake_hardware=True)) as cluster:
        away, *others = cluster.machines
        old = number_of(away)
        stop([away])
        replace_storage_node(cluster, others[0], "D", others[1])
        new = replace_storage_node(cluster, others[1], "E", others[1])
        stop(others)
        cluster.add_person(new, "since")
        file = cluster.provisioning(new)
        away.start()
        with pytest.raises(CallRejectedError, match="requires write access"):
            away.call(JoinSchool(file))
        permit_rejoin(away.data, file)
        until(lambda: "admin join" in away.alarm, timeout_s=180)
        away.call(JoinSchool(file))
        until(lambda: away.number not in (None, old) and "since" in people(away))
