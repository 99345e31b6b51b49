"""Address changes with real node processes: one follower, the leader, and all nodes at once."""

from functools import partial
from pathlib import Path

import pytest

from lms_desktop.protocol.local import JoinSchool, ListMachines
from tests.node.processes import NodeProcess, process_cluster
from tests.support.polling import until

pytestmark = pytest.mark.slow


def test_follower_and_leader_can_change_address(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "ABC") as cluster:
        leader = cluster.leader()
        moving = next(machine for machine in cluster.machines if machine is not leader)
        for number, machine in enumerate((moving, leader), start=2):
            machine.stop()
            machine.move(f"127.0.0.{number}")
            machine.start()
            cluster.add_person(cluster.leader(), f"after{number}")
            cluster.wait_for_convergence()
            until(partial(_all_list_address, cluster.machines, machine))


def test_nodes_rediscover_each_other_after_all_addresses_change(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "ABC") as cluster:
        for machine in cluster.machines:
            machine.kill()
        for number, machine in enumerate(cluster.machines, start=12):
            machine.move(f"127.0.0.{number}")
            machine.start("--discovery", "on")
        cluster.add_person(cluster.leader(), "monday")
        cluster.wait_for_convergence()


def test_node_joins_after_its_seed_has_moved(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "A") as cluster:
        (first,) = cluster.machines
        file = cluster.provisioning(first)
        first.kill()
        first.move("127.0.0.22")
        first.start("--discovery", "on")
        joiner = cluster.add("B")
        joiner.host = "127.0.0.23"
        joiner.start("--discovery", "on").call(JoinSchool(file))
        until(lambda: joiner.role == "learner")
        cluster.wait_for_convergence()


def _all_list_address(peers: list[NodeProcess], machine: NodeProcess) -> bool:
    return {_listed_address(peer, machine.name) for peer in peers} == {_address_of(machine)}


def _address_of(machine: NodeProcess) -> str:
    return f"{machine.host}:{machine.port}"


def _listed_address(machine: NodeProcess, name: str) -> str:
    seen = machine.call(ListMachines()).machines
    return next(f"{peer.host}:{peer.port}" for peer in seen if peer.name == name)
