"""Real machines whose disks are wiped, set back, copied and moved: found out, and back by themselves, with
nothing lost that was acknowledged."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.node.machine import identity, runs
from lms_desktop.node.storage import storage
from lms_desktop.protocol.local import Identify
from lms_desktop.school.people import PersonRow
from tests.node.processes import Lab, Process, until

pytestmark = pytest.mark.slow


def copy_of(machine: Process, name: str) -> Path:
    """A copy of a stopped machine's disk."""
    there = machine.data.parent / name
    shutil.copytree(machine.data, there)
    return there


def put_back(machine: Process, copy: Path) -> None:
    shutil.rmtree(machine.data)
    shutil.copytree(copy, machine.data)


def follower(made: Lab) -> Process:
    leader = made.leader()
    return next(machine for machine in made.machines if machine is not leader and machine.role == "voter")


def life(machine: Process) -> str:
    return str(json.loads((machine.data / identity.FILE).read_text())["incarnation"])


def reborn(machine: Process, before: str) -> None:
    """Wait until the node runs in another life; for a moment it still runs in the one that it gave up."""
    until(lambda: before != life(machine) == machine.call(Identify()).incarnation.hex())


def people(machine: Process) -> set[str]:
    return {row.login for row in machine.rows(PersonRow, "people")}


def number_of(machine: Process) -> int:
    return machine.number or 0


def test_a_voter_whose_folder_was_put_back_comes_back_in_a_new_life(three: Lab) -> None:
    machine = follower(three)
    machine.stop()
    image = copy_of(machine, "image")
    machine.start()
    until(lambda: machine.votes)
    three.add_person(machine, "afterimage")
    three.agree()
    before = life(machine)
    machine.stop()
    put_back(machine, image)
    machine.start()
    reborn(machine, before)
    until(lambda: machine.votes)
    three.agree()
    assert "afterimage" in people(machine)
    leader = three.leader()
    leader.kill()  # the new life counts: it and the third machine are a majority
    other = next(each for each in three.machines if each not in (leader, machine))
    until(lambda: machine.role == "leader" or other.role == "leader")
    three.add_person(machine, "counted")
    leader.start()
    three.agree()


def test_only_the_ledger_put_back_is_noticed_at_once(three: Lab) -> None:
    machine = follower(three)
    machine.stop()
    image = copy_of(machine, "ledger-image")
    for _ in range(2):
        machine.start()
        three.add_person(machine, f"since{life(machine)[:4]}{_}")
        machine.stop()
    before = life(machine)
    for suffix in ("", "-wal", "-shm"):
        (machine.data / (storage.FILE + suffix)).unlink(missing_ok=True)
    shutil.copy(image / storage.FILE, machine.data / storage.FILE)
    machine.start()
    reborn(machine, before)
    until(lambda: machine.votes)
    three.agree()


def test_a_machine_set_back_at_each_boot_is_named_to_it(three: Lab) -> None:
    machine = follower(three)
    machine.stop()
    image = copy_of(machine, "frozen")
    before = life(machine)
    machine.start()
    for time in range(runs.FORGETS):
        until(lambda: machine.votes)
        three.add_person(machine, f"frozen{time}")  # so it was heard
        machine.stop()
        put_back(machine, image)
        machine.start()
        reborn(machine, before)
    leader = three.leader()
    until(lambda: "forget at each reboot" in leader.alarm and f"“{machine.name}”" in leader.alarm)
    until(lambda: machine.votes)
    three.agree()


def test_two_voters_elect_a_leader_though_one_knows_another_start_of_the_other(three: Lab) -> None:
    """One voter alone heard a start that the other's disk forgot, and the third confirmed the next."""
    third, forgot, doubter = three.machines
    number, before = number_of(forgot), life(forgot)
    doubter.stop()
    forgot.stop()
    boot = identity.next_boot(forgot.data)
    book = runs.RunBook()
    book.judge(number, runs.Run(bytes.fromhex(before), boot, nonce=bytes(16)))
    runs.save(doubter.data, book.encode())
    forgot.start()
    until(lambda: json.loads((forgot.data / identity.FILE).read_text())["confirmed"] == boot)
    third.kill()
    doubter.start()
    until(lambda: doubter.votes and forgot.votes)
    until(lambda: "leader" in (forgot.role, doubter.role))
    three.add_person(forgot, "heardagain")
    assert life(forgot) == before
    third.start()
    three.agree()


def test_a_copy_that_runs_beside_its_original_becomes_a_machine_of_its_own(three: Lab) -> None:
    machine = follower(three)
    until(lambda: machine.votes)
    machine.stop()
    copy = copy_of(machine, "copy-of-it")
    machine.start()
    until(lambda: machine.votes)
    three.agree()
    number = number_of(machine)
    twin = three.add("T")
    shutil.rmtree(twin.data)
    shutil.copytree(copy, twin.data)
    twin.start()
    until(lambda: 0 != number_of(machine) != number_of(twin) != 0)
    assert number in (number_of(machine), number_of(twin))
    three.add_person(twin, "fromtwin")
    three.add_person(machine, "fromoriginal")
    three.agree()
    assert list(machine.data.glob("machine.key.copied-*")) or list(twin.data.glob("machine.key.copied-*"))


def test_a_disk_in_another_computer_becomes_a_machine_of_its_own(three: Lab) -> None:
    machine = follower(three)
    until(lambda: machine.votes)
    machine.stop()
    copy = copy_of(machine, "moved-disk")
    machine.start()
    until(lambda: machine.votes)
    document = json.loads((copy / identity.FILE).read_text())
    document["hardware"] = [bytes([6] * 32).hex()]
    (copy / identity.FILE).write_text(json.dumps(document))
    number = number_of(machine)
    clone = three.add("K")
    shutil.rmtree(clone.data)
    shutil.copytree(copy, clone.data)
    clone.start(module="tests.node.launch_elsewhere")
    until(lambda: number_of(clone) not in (0, number))
    assert number_of(machine) == number
    three.add_person(clone, "fromclone")
    three.agree()


def test_starts_that_are_cut_short_are_no_disk_set_back(three: Lab) -> None:
    machine = follower(three)
    three.agree()
    before = life(machine)
    machine.kill()
    for _ in range(4):  # each ends before anything but the key and the note of the start was written
        machine.start()
        until(lambda: (machine.data / "link.json").exists())
        machine.kill()
    machine.start()
    until(lambda: machine.votes)
    assert life(machine) == before
    three.agree()


def wipe_ledger(machine: Process) -> None:
    for part in machine.data.glob(f"{storage.FILE}*"):
        part.unlink()


def wipe_all(machine: Process) -> None:
    shutil.rmtree(machine.data)
    machine.data.mkdir()


@pytest.mark.parametrize("wipe", [wipe_ledger, wipe_all])
def test_a_wiped_machine_has_everything_again(three: Lab, wipe: Callable[[Process], None]) -> None:
    machine = follower(three)
    file = three.provisioning(three.leader())
    name = f"before{wipe.__name__[5:]}"
    three.add_person(machine, name)
    machine.stop()
    wipe(machine)
    if wipe is wipe_all:
        (machine.data / "provision.json").write_bytes(file)
    machine.start()
    until(lambda: number_of(machine) and name in people(machine))
    three.agree()
