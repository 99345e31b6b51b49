"""A wiped, rolled-back, cloned or moved disk is detected and recovers without losing committed data."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.node.machine import boots, identity
from lms_desktop.node.storage import log_storage
from lms_desktop.protocol.local import GetIdentity
from tests.node.launcher import node_command
from tests.node.node_state import number_of, people, wipe_all, wipe_ledger
from tests.node.processes import NodeProcess, ProcessCluster
from tests.support.polling import until

pytestmark = pytest.mark.slow


def snapshot_disk(machine: NodeProcess, name: str) -> Path:
    """Copy a stopped machine's data directory."""
    target = machine.data.parent / name
    shutil.copytree(machine.data, target)
    return target


def restore_disk(machine: NodeProcess, copy: Path) -> None:
    shutil.rmtree(machine.data)
    shutil.copytree(copy, machine.data)


def follower(cluster: ProcessCluster) -> NodeProcess:
    leader = cluster.leader()
    return next(machine for machine in cluster.machines if machine is not leader and machine.role == "voter")


def incarnation_of(machine: NodeProcess) -> str:
    return str(json.loads((machine.data / identity.KEY_FILE).read_text())["incarnation"])


def wait_for_new_incarnation(machine: NodeProcess, before: str) -> None:
    """Wait until both the key file and the running node have a new incarnation."""
    until(lambda: before != incarnation_of(machine) == machine.call(GetIdentity()).incarnation.hex())


def test_rolled_back_voter_returns_as_new_incarnation(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    machine.stop()
    image = snapshot_disk(machine, "image")
    machine.start()
    until(lambda: machine.is_voter)
    three_nodes.add_person(machine, "afterimage")
    three_nodes.wait_for_convergence()
    before = incarnation_of(machine)
    machine.stop()
    restore_disk(machine, image)
    machine.start()
    wait_for_new_incarnation(machine, before)
    until(lambda: machine.is_voter)
    three_nodes.wait_for_convergence()
    assert "afterimage" in people(machine)
    leader = three_nodes.leader()
    leader.kill()  # The new incarnation and the third node form a quorum.
    other = next(node for node in three_nodes.machines if node not in (leader, machine))
    until(lambda: machine.role == "leader" or other.role == "leader")
    three_nodes.add_person(machine, "counted")
    leader.start()
    three_nodes.wait_for_convergence()


def test_ledger_only_rollback_is_detected_at_startup(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    machine.stop()
    image = snapshot_disk(machine, "ledger-image")
    for _ in range(2):
        machine.start()
        three_nodes.add_person(machine, f"since{incarnation_of(machine)[:4]}{_}")
        machine.stop()
    before = incarnation_of(machine)
    for suffix in ("", "-wal", "-shm"):
        (machine.data / (log_storage.LEDGER_FILE + suffix)).unlink(missing_ok=True)
    shutil.copy(image / log_storage.LEDGER_FILE, machine.data / log_storage.LEDGER_FILE)
    machine.start()
    wait_for_new_incarnation(machine, before)
    until(lambda: machine.is_voter)
    three_nodes.wait_for_convergence()


def test_repeated_rollbacks_raise_alarm(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    machine.stop()
    image = snapshot_disk(machine, "frozen")
    before = incarnation_of(machine)
    machine.start()
    for attempt in range(boots.REPEATED_ROLLBACK_THRESHOLD):
        until(lambda: machine.is_voter)
        three_nodes.add_person(machine, f"frozen{attempt}")  # Ensures that peers have seen this boot.
        machine.stop()
        restore_disk(machine, image)
        machine.start()
        wait_for_new_incarnation(machine, before)
    leader = three_nodes.leader()
    until(lambda: "lose their data at every restart" in leader.alarm and f"“{machine.name}”" in leader.alarm)
    until(lambda: machine.is_voter)
    three_nodes.wait_for_convergence()


def test_election_succeeds_when_one_voter_knows_a_conflicting_boot(three_nodes: ProcessCluster) -> None:
    """Only one voter saw a boot that was lost in a rollback, and the third confirmed its successor."""
    third, rolled_back, witness = three_nodes.machines
    number, before = number_of(rolled_back), incarnation_of(rolled_back)
    witness.stop()
    rolled_back.stop()
    boot = identity.read_next_boot(rolled_back.data)
    registry = boots.BootRegistry()
    registry.observe(number, boots.BootRecord(bytes.fromhex(before), boot, nonce=bytes(16)))
    boots.save_boot_registry(witness.data, registry.encode())
    rolled_back.start()
    until(lambda: json.loads((rolled_back.data / identity.KEY_FILE).read_text())["confirmed"] == boot)
    third.kill()
    witness.start()
    until(lambda: witness.is_voter and rolled_back.is_voter)
    until(lambda: "leader" in (rolled_back.role, witness.role))
    three_nodes.add_person(rolled_back, "heardagain")
    assert incarnation_of(rolled_back) == before
    third.start()
    three_nodes.wait_for_convergence()


def test_clone_running_alongside_original_gets_new_identity(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    until(lambda: machine.is_voter)
    machine.stop()
    copy = snapshot_disk(machine, "copy-of-it")
    machine.start()
    until(lambda: machine.is_voter)
    three_nodes.wait_for_convergence()
    number = number_of(machine)
    twin = three_nodes.add("T")
    shutil.rmtree(twin.data)
    shutil.copytree(copy, twin.data)
    twin.start()
    until(lambda: 0 != number_of(machine) != number_of(twin) != 0)
    assert number in (number_of(machine), number_of(twin))
    three_nodes.add_person(twin, "fromtwin")
    three_nodes.add_person(machine, "fromoriginal")
    three_nodes.wait_for_convergence()
    assert list(machine.data.glob("machine.key.copied-*")) or list(twin.data.glob("machine.key.copied-*"))


def test_disk_on_other_hardware_gets_new_identity(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    until(lambda: machine.is_voter)
    machine.stop()
    copy = snapshot_disk(machine, "moved-disk")
    machine.start()
    until(lambda: machine.is_voter)
    document = json.loads((copy / identity.KEY_FILE).read_text())
    document["hardware"] = [bytes([6] * 32).hex()]
    (copy / identity.KEY_FILE).write_text(json.dumps(document))
    number = number_of(machine)
    clone = three_nodes.add("K")
    shutil.rmtree(clone.data)
    shutil.copytree(copy, clone.data)
    clone.start(command=node_command(fake_hardware=True))
    until(lambda: number_of(clone) not in (0, number))
    assert number_of(machine) == number
    three_nodes.add_person(clone, "fromclone")
    three_nodes.wait_for_convergence()


def test_interrupted_boots_are_not_treated_as_rollback(three_nodes: ProcessCluster) -> None:
    machine = follower(three_nodes)
    three_nodes.wait_for_convergence()
    before = incarnation_of(machine)
    machine.kill()
    for _ in range(4):  # Each boot is killed right after it has been recorded.
        machine.start()
        until(lambda: (machine.data / "link.json").exists())
        machine.kill()
    machine.start()
    until(lambda: machine.is_voter)
    assert incarnation_of(machine) == before
    three_nodes.wait_for_convergence()


@pytest.mark.parametrize("wipe", [wipe_ledger, wipe_all])
def test_wiped_machine_recovers_all_data(
    three_nodes: ProcessCluster, wipe: Callable[[NodeProcess], None]
) -> None:
    machine = follower(three_nodes)
    file = three_nodes.provisioning(three_nodes.leader())
    name = f"before{wipe.__name__[5:]}"
    three_nodes.add_person(machine, name)
    machine.stop()
    wipe(machine)
    if wipe is wipe_all:
        (machine.data / "provision.json").write_bytes(file)
    machine.start()
    until(lambda: number_of(machine) and name in people(machine))
    three_nodes.wait_for_convergence()
