"""Machines whose addresses change, in real processes: one, the leader, and all of them at once."""

from pathlib import Path

import pytest

from lms_desktop.protocol.local import JoinSchool, ListMachines
from tests.node.processes import Process, lab, until

pytestmark = pytest.mark.slow


def test_one_machine_and_then_the_leader_come_up_elsewhere(tmp_path: Path) -> None:
    with lab(tmp_path, "ABC") as school:
        leader = school.leader()
        moving = next(machine for machine in school.machines if machine is not leader)
        for number, machine in enumerate((moving, leader), start=2):
            machine.stop()
            machine.move(f"127.0.0.{number}")
            machine.start()
            school.add_person(school.leader(), f"after{number}")
            school.agree()
            until(lambda: {_place(each, machine.name) for each in school.machines} == {_said(machine)})  # noqa: B023


def test_all_machines_find_each_other_when_all_have_other_addresses(tmp_path: Path) -> None:
    with lab(tmp_path, "ABC") as school:
        for machine in school.machines:
            machine.kill()
        for number, machine in enumerate(school.machines, start=12):
            machine.move(f"127.0.0.{number}")
            machine.start("--discovery", "on")
        school.add_person(school.leader(), "monday")
        school.agree()


def test_a_machine_joins_although_the_seed_of_its_file_has_moved(tmp_path: Path) -> None:
    with lab(tmp_path, "A") as school:
        (first,) = school.machines
        file = school.provisioning(first)
        first.kill()
        first.move("127.0.0.22")
        first.start("--discovery", "on")
        joiner = school.add("B")
        joiner.host = "127.0.0.23"
        joiner.start("--discovery", "on").call(JoinSchool(file))
        until(lambda: joiner.role == "learner")
        school.agree()


def _said(machine: Process) -> str:
    return f"{machine.host}:{machine.port}"


def _place(machine: Process, name: str) -> str:
    seen = machine.call(ListMachines()).machines
    return next(f"{each.host}:{each.port}" for each in seen if each.name == name)
