"""Node processes on loopback: they elect, replicate and survive; bad folders, ports and clocks are answered
clearly."""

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
from functools import partial
from pathlib import Path

import pytest

from lms_desktop.demo.seats import free_ports
from lms_desktop.doctor.command import examine
from lms_desktop.node.links import school_file
from lms_desktop.node.storage import storage
from lms_desktop.protocol.local import Awaited, FoundSchool, JoinSchool, ListMachines, Rebuild, Submit
from lms_desktop.protocol.peers import Attempt
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.trust.primitives import SigningKey
from tests.node.processes import Lab, Process, Refused, lab, until

pytestmark = pytest.mark.slow

TWO_HOURS_MS = 2 * 3600 * 1000


@pytest.fixture
def single(tmp_path: Path) -> Iterator[Lab]:
    """One machine with a school of its own."""
    with lab(tmp_path / "single", "A") as made:
        yield made


def attempts_seen_by(machine: Process) -> tuple[Attempt, ...]:
    return machine.call(ListMachines()).refused


def is_listed_at(machine: Process, address: str) -> bool:
    return any(f"{each.host}:{each.port}" == address for each in machine.call(ListMachines()).machines)


def led(made: Lab) -> tuple[Process, list[Process]]:
    """The leader, and who follows it."""
    leader = made.leader()
    return leader, [machine for machine in made.machines if machine is not leader]


def test_all_killed_at_once_and_started_in_any_order(three: Lab, seed: int) -> None:
    three.add_person(three.machines[0], "night")
    applied = three.agree()
    for machine in three.machines:
        machine.kill()
    for machine in random.Random(seed).sample(three.machines, 3):
        machine.start()
    three.agree(applied)
    three.add_person(three.machines[1], "morning")


def test_a_stopped_leader_hands_over(three: Lab) -> None:
    leader, (other, *_) = led(three)
    leader.stop()
    assert leader.process.returncode == 0
    assert not (leader.data / "link.json").exists()
    assert "differs" not in other.alarm
    three.add_person(other, "handed")
    leader.start()
    three.agree()


def test_a_stranger_is_refused_and_shown_on_every_machine(three: Lab) -> None:
    stranger = Process(three.folder / "X", three.context).start()
    try:
        stranger.call(JoinSchool(three.provisioning(three.machines[0], known=False)))
        for machine in three.machines:
            attempts = until(partial(attempts_seen_by, machine))
            assert attempts[-1].address == "127.0.0.1"
            assert attempts[-1].reason == "unknown key"
        assert stranger.role == "joining"
        until(lambda: "not let this machine in" in stranger.alarm)
        assert len(three.machines[0].call(ListMachines()).machines) == 3
    finally:
        stranger.kill()


def test_bytes_that_are_no_protocol_do_no_harm(three: Lab) -> None:
    machine = three.machines[1]
    noise = random.Random(7).randbytes(4096)
    for port in (machine.port, machine.files_port):
        for _ in range(20):
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(noise)
    three.add_person(machine, "afternoise")
    three.agree()


def test_a_damaged_ledger_is_set_aside_and_fetched_anew(three: Lab) -> None:
    _, (machine, *_) = led(three)
    three.agree()
    machine.kill()
    path = machine.data / storage.FILE
    damaged = b"\0" * 4096 + path.read_bytes()[4096:]
    path.write_bytes(damaged)
    (machine.data / (storage.FILE + "-wal")).unlink(missing_ok=True)
    machine.start()
    until(lambda: "was damaged" in machine.alarm)
    (aside,) = [each for each in machine.data.glob(storage.FILE + ".damaged-*") if each.name[-1].isdigit()]
    assert aside.read_bytes() == damaged
    until(lambda: machine.votes)
    three.add_person(machine, "healed")
    three.agree()
    leader = three.leader()
    leader.kill()  # the new life counts: it and the third machine are a majority
    three.add_person(machine, "counted")
    leader.start()
    three.agree()


def test_a_leader_whose_clock_is_two_hours_ahead_is_not_followed(three: Lab) -> None:
    leader = three.leader()
    leader.kill()
    other = three.leader()
    leader.start(ahead_ms=TWO_HOURS_MS)
    three.agree()
    until(lambda: "clock" in leader.alarm)
    until(lambda: leader.status.ahead_ms == -TWO_HOURS_MS)  # so that people there read the class's time
    other.kill()  # of the two that are left, one is ahead: it must not get its stamps accepted
    (right,) = [machine for machine in three.machines if machine not in (leader, other)]
    three.add_person(right, "intime")
    stamp = right.status.stamp_ms
    assert abs(stamp - time.time_ns() // 1_000_000) < TWO_HOURS_MS // 4
    other.start()
    three.agree()
    leader.kill()
    leader.start()
    three.agree()


@pytest.mark.skipif(sys.platform == "win32", reason="needs SIGSTOP")
@pytest.mark.parametrize("off_h", [0, 10])
def test_two_keepers_whose_clocks_are_apart_go_on_whatever_one_wrote_alone(
    tmp_path: Path, off_h: int
) -> None:
    """The power is cut while the leader holds an entry that nobody else has. It comes back at once, or after
    a night; the third keeper does not, and the clock of the second has lost five hours."""
    hour = TWO_HOURS_MS // 2
    school = Lab(tmp_path, "ABC")
    try:
        first, *others = [machine.start(ahead_ms=-off_h * hour) for machine in school.machines]
        school.found(first)
        file = school.provisioning(first)
        for machine in others:
            machine.call(JoinSchool(file))
        until(lambda: all(machine.role in ("leader", "voter") for machine in school.machines))
        school.agree()
        leader = school.leader()
        others = [machine for machine in school.machines if machine is not leader]
        for machine in others:
            os.kill(machine.process.pid, signal.SIGSTOP)
        before = last_entry(leader)
        person = PersonAdd("alone", "alone", Role.STUDENT, SigningKey.generate().public)
        leader.call(Submit(school.sign(person).raw, None, ""))
        until(lambda: last_entry(leader) > before)
        for machine in school.machines:
            machine.kill()
        leader.start()
        others[0].start(ahead_ms=-5 * hour)
        school.add_person(others[0], "goeson")
    finally:
        school.close()


def test_in_the_morning_each_machine_names_those_to_switch_on(tmp_path: Path) -> None:
    with lab(tmp_path, "ABC") as school:
        first, second, _ = school.machines
        pupil = school.add("D").start()
        pupil.call(JoinSchool(school.provisioning(first)))
        until(lambda: pupil.status.quorum)
        school.agree()
        for machine in school.machines:
            machine.kill()
        pupil.start()
        until(lambda: pupil.status.awaits == Awaited(2, ("A", "B", "C")))
        first.start()
        until(lambda: pupil.status.awaits == first.status.awaits == Awaited(1, ("B", "C")))
        second.start()
        until(lambda: pupil.status.quorum)
        assert pupil.status.awaits is None


def last_entry(machine: Process) -> int:
    """The last entry in its log, decided or not."""
    with contextlib.closing(sqlite3.connect(machine.data / storage.FILE)) as db:
        return int(db.execute("SELECT max(idx) FROM raft_log").fetchone()[0])


def online(machine: Process) -> int:
    """How many machines it hears, itself included."""
    return sum(each.online for each in machine.call(ListMachines()).machines)


def test_a_state_that_differs_from_the_voters_stops_applying(three: Lab) -> None:
    _, (machine, *_) = led(three)
    three.agree()
    machine.stop()
    db = sqlite3.connect(machine.data / storage.FILE)
    db.execute("UPDATE ledger_state SET digest = zeroblob(32)")
    db.commit()
    db.close()
    machine.start()
    until(lambda: machine.votes)
    three.add_person(three.leader(), "differs")
    until(lambda: "differs from that of the voters" in machine.alarm)
    applied, _, _ = machine.state
    three.add_person(three.leader(), "further")
    assert machine.state[0] == applied
    (evidence,) = until(lambda: list(machine.data.glob("evidence-*/report.json")))
    told = json.loads(evidence.read_bytes())
    assert told["applied"] == applied
    assert len(told["others"]) == 2, "what both others hold there stands beside it"
    leader = three.leader()
    (finding,) = until(lambda: [each for each in examine(leader.data) if each.area == "divergence"])
    assert f"The records of {machine.name} differ" in finding.what
    assert "admin rebuild" in finding.fix
    leader.kill()  # it still votes, but the class goes on by the third
    (third,) = (each for each in three.machines if each not in (leader, machine))
    three.add_person(third, "thirdalone")
    assert (third.role, machine.role) == ("leader", "voter")
    until(lambda: online(machine) == 2)
    with pytest.raises(Refused, match="Too few other keepers"):
        machine.call(three.order(machine, Rebuild()))
    leader.start()
    until(lambda: online(machine) == 3)
    machine.call(three.order(machine, Rebuild()))
    three.agree()
    until(lambda: machine.votes)
    (kept,) = machine.data.glob("before-*")
    assert (kept / storage.FILE).exists()
    assert (machine.data / "machine.key").exists()


def test_a_fourth_machine_learns_and_a_machine_may_move(three: Lab) -> None:
    file = three.folder / "provisioning.json"
    file.write_bytes(three.provisioning(three.machines[0]))
    fourth = three.add("D").start("--provision", str(file))
    until(lambda: fourth.role == "learner")
    three.agree()
    three.add_person(fourth, "fromlearner")
    three.agree()
    for machine in (fourth, led(three)[1][0]):
        machine.stop()
        machine.port, machine.files_port = free_ports(2)
        machine.start()
        three.add_person(three.leader(), f"moved{machine.name.lower()}")
        three.agree()
        until(partial(is_listed_at, three.machines[0], f"127.0.0.1:{machine.port}"))


@pytest.mark.parametrize("arguments", [(), ("--embedded",)], ids=["alone", "embedded"])
def test_a_port_in_use_is_named(single: Lab, arguments: tuple[str, ...]) -> None:
    (machine,) = single.machines
    second = Process(single.folder / "B", single.context)
    second.port = machine.port
    words = second.start(*arguments).refusal()
    assert str(machine.port) in words
    assert "--port" in words


def test_a_second_node_on_the_same_folder_is_refused(single: Lab) -> None:
    (machine,) = single.machines
    second = Process(single.folder / "B", single.context)
    second.data = machine.data
    assert "Another node is running on this data folder" in second.start().refusal()
    until(lambda: machine.role == "leader")


def test_the_database_of_another_school_is_refused(single: Lab, tmp_path: Path) -> None:
    (machine,) = single.machines
    machine.stop()
    with lab(tmp_path / "other", "A") as other:
        (foreign,) = other.machines
        foreign.stop()
        shutil.copy(foreign.data / storage.FILE, machine.data / storage.FILE)
    assert "belongs to another school" in machine.start().refusal()


def test_a_lost_school_file_is_made_again_from_the_ledger(single: Lab) -> None:
    (machine,) = single.machines
    single.add_person(machine, "kept")
    machine.stop()
    (machine.data / school_file.FILE).unlink()
    machine.start()
    until(lambda: machine.role == "leader")
    single.add_person(machine, "more")


def test_an_embedded_node_ends_with_its_app(single: Lab) -> None:
    (machine,) = single.machines
    machine.stop()
    machine.start("--embedded")
    until(lambda: machine.role == "leader")
    machine.end_input()
    assert machine.process.returncode == 0


def test_founding_twice_is_refused_and_repeating_it_is_not(single: Lab) -> None:
    (machine,) = single.machines
    genesis = single.genesis
    assert genesis is not None
    machine.call(FoundSchool(genesis.raw, ()))
    other = Lab(single.folder / "unused", "")
    with pytest.raises(Refused, match="belongs to a school already"):
        other.found(machine)
    with pytest.raises(Refused, match="belongs to a school already"):
        machine.call(JoinSchool(single.provisioning(machine)))
    other.context.destroy(linger=0)
