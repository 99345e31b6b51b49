"""Real node processes: elections, replication, crashes, and errors in directories, ports and clocks."""

import contextlib
import json
import os
import random
import shutil
import signal
import socket
import sqlite3
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from lms_desktop.demo.nodes import reserve_ports
from lms_desktop.doctor.checks import run_checks
from lms_desktop.node.storage import log_storage
from lms_desktop.node.transport import cluster_file
from lms_desktop.protocol.local import (
    CreateSchool,
    JoinSchool,
    ListMachines,
    ListStorageSpace,
    QuorumShortfall,
    Submit,
)
from lms_desktop.protocol.peers import RejectedConnection
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.trust.primitives import SigningKey
from tests.node.launcher import node_command
from tests.node.processes import CallRejectedError, NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until

pytestmark = pytest.mark.slow

TWO_HOURS_MS = 2 * 3600 * 1000


@pytest.fixture
def single_node(tmp_path: Path) -> Iterator[ProcessCluster]:
    """A single-node cluster."""
    with process_cluster(tmp_path / "single", "A") as cluster:
        yield cluster


def attempts_seen_by(machine: NodeProcess) -> tuple[RejectedConnection, ...]:
    return machine.call(ListMachines()).rejected


def is_listed_at(machine: NodeProcess, address: str) -> bool:
    return any(f"{item.host}:{item.port}" == address for item in machine.call(ListMachines()).machines)


def leader_and_followers(cluster: ProcessCluster) -> tuple[NodeProcess, list[NodeProcess]]:
    leader = cluster.leader()
    return leader, [machine for machine in cluster.machines if machine is not leader]


def test_cluster_recovers_after_all_nodes_are_killed(three_nodes: ProcessCluster, seed: int) -> None:
    three_nodes.add_person(three_nodes.machines[0], "night")
    applied = three_nodes.wait_for_convergence()
    for machine in three_nodes.machines:
        machine.kill()
    for machine in random.Random(seed).sample(three_nodes.machines, 3):
        machine.start()
    three_nodes.wait_for_convergence(applied)
    three_nodes.add_person(three_nodes.machines[1], "morning")


def test_leader_transfers_leadership_on_shutdown(three_nodes: ProcessCluster) -> None:
    leader, (other, *_) = leader_and_followers(three_nodes)
    leader.stop()
    assert leader.process.returncode == 0
    assert not (leader.data / "link.json").exists()
    assert "differs" not in other.alarm
    three_nodes.add_person(other, "handed")
    leader.start()
    three_nodes.wait_for_convergence()


def test_unknown_machine_is_rejected_and_listed_on_every_node(three_nodes: ProcessCluster) -> None:
    outsider = NodeProcess(three_nodes.folder / "X", three_nodes.context).start()
    try:
        outsider.call(JoinSchool(three_nodes.provisioning(three_nodes.machines[0], registered=False)))
        for machine in three_nodes.machines:
            attempts = until(partial(attempts_seen_by, machine))
            assert attempts[-1].address == "127.0.0.1"
            assert attempts[-1].reason == "unknown key"
        assert outsider.role == "joining"
        until(lambda: "not joined the school yet" in outsider.alarm)
        assert len(three_nodes.machines[0].call(ListMachines()).machines) == 3
    finally:
        outsider.kill()


def test_random_bytes_on_peer_ports_are_harmless(three_nodes: ProcessCluster) -> None:
    machine = three_nodes.machines[1]
    noise = random.Random(7).randbytes(4096)
    for port in (machine.port, machine.files_port):
        for _ in range(20):
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(noise)
    three_nodes.add_person(machine, "afternoise")
    three_nodes.wait_for_convergence()


def test_corrupt_ledger_is_quarantined_and_replicated_again(three_nodes: ProcessCluster) -> None:
    _, (machine, *_) = leader_and_followers(three_nodes)
    three_nodes.wait_for_convergence()
    machine.kill()
    path = machine.data / log_storage.LEDGER_FILE
    damaged = b"\0" * 4096 + path.read_bytes()[4096:]
    path.write_bytes(damaged)
    (machine.data / (log_storage.LEDGER_FILE + "-wal")).unlink(missing_ok=True)
    machine.start()
    until(lambda: "was damaged" in machine.alarm)
    (quarantined,) = [
        item for item in machine.data.glob(log_storage.LEDGER_FILE + ".damaged-*") if item.name[-1].isdigit()
    ]
    assert quarantined.read_bytes() == damaged
    until(lambda: machine.is_voter)
    three_nodes.add_person(machine, "healed")
    three_nodes.wait_for_convergence()
    leader = three_nodes.leader()
    leader.kill()  # The new incarnation and the third node form a quorum.
    three_nodes.add_person(machine, "counted")
    leader.start()
    three_nodes.wait_for_convergence()


def test_node_with_fast_clock_cannot_advance_cluster_time(three_nodes: ProcessCluster) -> None:
    leader = three_nodes.leader()
    leader.kill()
    other = three_nodes.leader()
    leader.start(command=node_command(ahead_ms=TWO_HOURS_MS))
    three_nodes.wait_for_convergence()
    until(lambda: "clock" in leader.alarm)
    until(lambda: leader.status.ahead_ms == -TWO_HOURS_MS)  # Its users see cluster time.
    other.kill()  # One of the two remaining nodes is fast, and its timestamps must be rejected.
    (in_sync,) = [machine for machine in three_nodes.machines if machine not in (leader, other)]
    three_nodes.add_person(in_sync, "intime")
    timestamp = in_sync.status.timestamp_ms
    assert abs(timestamp - time.time_ns() // 1_000_000) < TWO_HOURS_MS // 4
    other.start()
    three_nodes.wait_for_convergence()
    leader.kill()
    leader.start()
    three_nodes.wait_for_convergence()


@pytest.mark.skipif(sys.platform == "win32", reason="needs SIGSTOP")
@pytest.mark.parametrize("off_h", [0, 10])
def test_two_voters_with_skewed_clocks_recover_from_unreplicated_entry(tmp_path: Path, off_h: int) -> None:
    """Power fails while only the leader has an entry. Two voters return, one of them five hours slow."""
    hour = TWO_HOURS_MS // 2
    cluster = ProcessCluster(tmp_path, "ABC")
    try:
        first, *others = [
            machine.start(command=node_command(ahead_ms=-off_h * hour)) for machine in cluster.machines
        ]
        cluster.create_school(first)
        file = cluster.provisioning(first)
        for machine in others:
            machine.call(JoinSchool(file))
        until(lambda: all(machine.role in ("leader", "voter") for machine in cluster.machines))
        cluster.wait_for_convergence()
        leader = cluster.leader()
        others = [machine for machine in cluster.machines if machine is not leader]
        for machine in others:
            os.kill(machine.process.pid, signal.SIGSTOP)
        before = last_log_index(leader)
        person = PersonAdd("alone", "alone", Role.STUDENT, SigningKey.generate().public)
        leader.call(Submit(cluster.sign(person).raw, None, ""))
        until(lambda: last_log_index(leader) > before)
        for machine in cluster.machines:
            machine.kill()
        leader.start()
        others[0].start(command=node_command(ahead_ms=-5 * hour))
        cluster.add_person(others[0], "goeson")
    finally:
        cluster.close()


def test_status_names_the_voters_needed_for_quorum(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "ABC") as cluster:
        first, second, _ = cluster.machines
        workstation = cluster.add("D").start()
        workstation.call(JoinSchool(cluster.provisioning(first)))
        until(lambda: workstation.status.quorum)
        cluster.wait_for_convergence()
        for machine in cluster.machines:
            machine.kill()
        workstation.start()
        until(lambda: workstation.status.quorum_shortfall == QuorumShortfall(2, ("A", "B", "C")))
        first.start()
        until(
            lambda: (
                workstation.status.quorum_shortfall
                == first.status.quorum_shortfall
                == QuorumShortfall(1, ("B", "C"))
            )
        )
        second.start()
        until(lambda: workstation.status.quorum)
        assert workstation.status.quorum_shortfall is None


def last_log_index(machine: NodeProcess) -> int:
    with contextlib.closing(sqlite3.connect(machine.data / log_storage.LEDGER_FILE)) as db:
        return int(db.execute("SELECT max(idx) FROM raft_log").fetchone()[0])


def online_count(machine: NodeProcess) -> int:
    """Return how many machines it reports as online, including itself."""
    return sum(item.online for item in machine.call(ListMachines()).machines)


def test_divergent_node_stops_applying_until_rebuilt(three_nodes: ProcessCluster) -> None:
    _, (machine, *_) = leader_and_followers(three_nodes)
    three_nodes.wait_for_convergence()
    machine.stop()
    db = sqlite3.connect(machine.data / log_storage.LEDGER_FILE)
    db.execute("UPDATE ledger_state SET digest = zeroblob(32)")
    db.commit()
    db.close()
    machine.start()
    until(lambda: machine.is_voter)
    three_nodes.add_person(three_nodes.leader(), "differs")
    until(lambda: "differs from the storage computers" in machine.alarm)
    applied, _, _ = machine.state
    three_nodes.add_person(three_nodes.leader(), "further")
    assert machine.state[0] == applied
    (evidence,) = until(lambda: list(machine.data.glob("evidence-*/report.json")))
    report = json.loads(evidence.read_bytes())
    assert report["applied"] == applied
    assert len(report["others"]) == 2, "the report includes the state of both other voters"
    leader = three_nodes.leader()
    (finding,) = until(lambda: [item for item in run_checks(leader.data) if item.area == "divergence"])
    assert f"The records on {machine.name} differ" in finding.what
    assert "admin repair" in finding.fix
    leader.kill()  # The divergent node still votes, but only the third can lead.
    (third,) = (item for item in three_nodes.machines if item not in (leader, machine))
    three_nodes.add_person(third, "thirdalone")
    assert (third.role, machine.role) == ("leader", "voter")
    until(lambda: online_count(machine) == 2)
    with pytest.raises(CallRejectedError, match="Not enough storage computers"):
        three_nodes.repair(machine)
    leader.start()
    until(lambda: online_count(machine) == 3)
    three_nodes.repair(machine)
    three_nodes.wait_for_convergence()
    until(lambda: machine.is_voter)
    (archive,) = machine.data.glob("before-*")
    assert (archive / log_storage.LEDGER_FILE).exists()
    assert (machine.data / "machine.key").exists()


def test_fourth_node_becomes_learner_and_nodes_can_change_ports(three_nodes: ProcessCluster) -> None:
    file = three_nodes.folder / "provisioning.json"
    file.write_bytes(three_nodes.provisioning(three_nodes.machines[0]))
    fourth = three_nodes.add("D").start("--provision", str(file))
    until(lambda: fourth.role == "learner")
    three_nodes.wait_for_convergence()
    three_nodes.add_person(fourth, "fromlearner")
    three_nodes.wait_for_convergence()
    for machine in (fourth, leader_and_followers(three_nodes)[1][0]):
        machine.stop()
        machine.port, machine.files_port = reserve_ports(2)
        machine.start()
        three_nodes.add_person(three_nodes.leader(), f"moved{machine.name.lower()}")
        three_nodes.wait_for_convergence()
        until(partial(is_listed_at, three_nodes.machines[0], f"127.0.0.1:{machine.port}"))


@pytest.mark.parametrize("arguments", [(), ("--embedded",)], ids=["alone", "embedded"])
def test_port_in_use_error_names_the_port(single_node: ProcessCluster, arguments: tuple[str, ...]) -> None:
    (machine,) = single_node.machines
    second = NodeProcess(single_node.folder / "B", single_node.context)
    second.port = machine.port
    message = second.start(*arguments).startup_error()
    assert str(machine.port) in message
    assert "--port" in message


def test_second_node_cannot_use_same_data_directory(single_node: ProcessCluster) -> None:
    (machine,) = single_node.machines
    second = NodeProcess(single_node.folder / "B", single_node.context)
    second.data = machine.data
    assert "Another background service is already using this data folder" in second.start().startup_error()
    until(lambda: machine.role == "leader")


def test_database_of_another_cluster_is_rejected(single_node: ProcessCluster, tmp_path: Path) -> None:
    (machine,) = single_node.machines
    machine.stop()
    with process_cluster(tmp_path / "other", "A") as other:
        (foreign,) = other.machines
        foreign.stop()
        shutil.copy(foreign.data / log_storage.LEDGER_FILE, machine.data / log_storage.LEDGER_FILE)
    assert "belongs to a different school" in machine.start().startup_error()


def test_missing_cluster_file_is_rebuilt_from_ledger(single_node: ProcessCluster) -> None:
    (machine,) = single_node.machines
    single_node.add_person(machine, "kept")
    machine.stop()
    (machine.data / cluster_file.CLUSTER_FILE).unlink()
    machine.start()
    until(lambda: machine.role == "leader")
    single_node.add_person(machine, "more")


def test_embedded_node_exits_with_its_app(single_node: ProcessCluster) -> None:
    (machine,) = single_node.machines
    machine.stop()
    machine.start("--embedded")
    until(lambda: machine.role == "leader")
    machine.close_stdin()
    assert machine.process.returncode == 0


def test_creating_school_is_idempotent_but_second_school_is_rejected(single_node: ProcessCluster) -> None:
    (machine,) = single_node.machines
    genesis = single_node.genesis
    assert genesis is not None
    machine.call(CreateSchool(genesis.raw, ()))
    other = ProcessCluster(single_node.folder / "unused", "")
    with pytest.raises(CallRejectedError, match="already belongs to a school"):
        other.create_school(machine)
    with pytest.raises(CallRejectedError, match="requires write access"):
        machine.call(JoinSchool(single_node.provisioning(machine)))
    other.context.destroy(linger=0)


def test_quota_option_limits_the_blob_store(tmp_path: Path) -> None:
    with closing(ProcessCluster(tmp_path, "A")) as cluster:
        node = cluster.machines[0].start("--quota-gb", "1")
        cluster.create_school(node)
        (space,) = node.call(ListStorageSpace())
        assert 0 < space.free_bytes <= 10**9
