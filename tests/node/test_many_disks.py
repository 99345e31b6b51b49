"""What becomes of a school when many disks at once are set back, wiped, copied or exchanged: the table in
THREAT_MODEL.md, row by row. What one machine alone suffers is told by `test_set_back`."""

import shutil
from collections.abc import Iterator, Sequence
from itertools import pairwise, product
from pathlib import Path

import pytest

from lms_desktop.client.machines.restarting import restart_command
from lms_desktop.doctor.command import examine
from lms_desktop.node.recovery.aside import let_join_again
from lms_desktop.node.recovery.rollback_check import FED_S
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    Awaited,
    GetRestartFacts,
    Identify,
    JoinSchool,
    ListMachines,
    Rebuild,
    RestartSchool,
)
from lms_desktop.school.machines import MachineSet
from lms_desktop.trust.primitives import random_bytes
from tests.node.processes import Lab, Process, Refused, lab, until
from tests.node.test_set_back import number_of, people, wipe_all, wipe_ledger

pytestmark = pytest.mark.slow


@pytest.fixture(params=[3, 5], ids=["three keepers", "five"])
def school(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Lab]:
    """So many keepers, which all vote, and the workstation W, the last."""
    with lab(tmp_path, "ABC", "tests.node.launch_elsewhere") as made:
        first = made.machines[0]
        file = made.provisioning(first)
        for name in "DE"[: request.param - 3]:
            made.add(name).start().call(JoinSchool(file))
            until(lambda: made.machines[-1].number)
            made.write(first, MachineSet(number_of(made.machines[-1]), None, True, None, False))
        made.add("W").start().call(JoinSchool(file))
        until(lambda: all(machine.role in ("leader", "voter") for machine in made.machines[:-1]))
        made.agree()
        yield made


def keepers(school: Lab, many: str) -> list[Process]:
    """The first of them: "few", "most" or "all"."""
    count = len(school.machines) - 1
    return school.machines[: {"few": count // 2, "most": count // 2 + 1, "all": count}[many]]


def holder(machine: Process) -> tuple[str, bool]:
    """Whom this machine names as the one that has more, and whether that is itself."""
    told = machine.status.forgotten
    return (told.machine, told.here) if told else ("", False)


def shown_as_on(machine: Process) -> set[str]:
    """The names of those that this machine hears, if only from an earlier disk."""
    return {each.name for each in machine.call(ListMachines()).machines if each.online or each.set_back}


def restart_from(made: Lab, machine: Process, along: Sequence[int] = ()) -> None:
    facts = machine.call(GetRestartFacts(1))
    here = machine.call(Identify())
    command = restart_command(facts.epoch + 1, number_of(machine), here, facts.proof, tuple(along))
    machine.call(RestartSchool(made.sign(command).raw))


def start(machines: Sequence[Process]) -> None:
    for machine in machines:
        machine.start()


def stop(machines: Sequence[Process]) -> None:
    for machine in machines:
        machine.process.terminate()
    for machine in machines:
        machine.stop()


def a_day(school: Lab, machines: Sequence[Process], added: int) -> set[str]:
    """From switching these on to switching them off so many people are added; returns their logins."""
    start(machines)
    school.leader()
    logins = {random_bytes(4).hex() for _ in range(added)}
    for login in logins:
        school.add_person(machines[-1], login)
    school.agree()
    stop(machines)
    return logins


def set_back(school: Lab, machines: Sequence[Process], days: int = 1) -> set[str]:
    """These forget two people a day, whose logins are returned, while all machines are off."""
    stop(school.machines)
    images = {each: shutil.copytree(each.data, each.data.with_name("yesterday")) for each in machines}
    latest = {login for _ in range(days) for login in a_day(school, school.machines, 2)}
    for machine, image in images.items():
        shutil.rmtree(machine.data)
        image.rename(machine.data)
    return latest


def all_have(school: Lab, logins: set[str]) -> bool:
    """Whether every machine is in the school, and has these people."""
    return all(machine.number and people(machine) >= logins for machine in school.machines)


def replace_disks(school: Lab, gone: Sequence[Process], image_of: Process | None) -> None:
    """These are wiped, or given that one's image, while all machines are off."""
    stop(school.machines)
    for machine in gone:
        wipe_all(machine)
        if image_of is not None:
            shutil.copytree(image_of.data, machine.data, dirs_exist_ok=True)


def pass_disks_on(machines: Sequence[Process]) -> None:
    """Each gets the disk of the next, the last that of the first."""
    aside = machines[0].data.with_name("exchanged")
    for place, disk in pairwise([aside, *(machine.data for machine in machines), aside]):
        disk.rename(place)


@pytest.mark.parametrize("school", [5], indirect=True)
@pytest.mark.parametrize("fate", ["set back", "wiped", "given an image", "exchanged"])
def test_two_of_five_cost_nothing(school: Lab, fate: str) -> None:
    few, other = keepers(school, "few"), school.machines[2]
    file = school.provisioning(other)
    school.add_person(other, "kept")
    school.agree()
    kept = {"kept", "afterwards"}
    if fate == "set back":
        kept |= set_back(school, few)
    elif fate == "exchanged":
        stop(school.machines)
        pass_disks_on(few)
    else:
        replace_disks(school, few, None if fate == "wiped" else other)
    start(school.machines)
    school.add_person(other, "afterwards")
    for machine in few if fate == "wiped" else ():
        machine.call(JoinSchool(file))
    until(lambda: all_have(school, kept))
    assert not any(holder(machine)[0] for machine in school.machines)


@pytest.mark.parametrize("school", [3], indirect=True)
def test_a_keeper_that_lost_its_records_is_not_waited_for(school: Lab) -> None:
    a, b, c, workstation = school.machines
    stop(school.machines)
    wipe_ledger(a)
    start([a, b, workstation])
    until(lambda: a.role == "learner" and b.status.awaits == Awaited(1, ("C",)))
    c.start()
    school.add_person(workstation, "afterwards")


@pytest.mark.parametrize(("many", "days"), [("most", 1), ("most", 3), ("all", 2)])
def test_most_keepers_set_back_are_whole_again_where_one_remembers(school: Lab, many: str, days: int) -> None:
    """That is a keeper, or where all were set back the workstation."""
    *voters, workstation = school.machines
    latest = set_back(school, keepers(school, many), days)
    if many == "all":
        workstation.start()
        until(lambda: workstation.status)  # it answers
    start(voters)
    until(lambda: all(people(machine) >= latest for machine in voters))
    if many == "most":
        workstation.start()
    school.add_person(voters[0], "tomorrow")
    school.agree()
    assert not any(holder(machine)[0] for machine in school.machines)


@pytest.mark.parametrize("many", ["most", "all"])
def test_exchanged_disks_cost_no_record(school: Lab, many: str) -> None:
    """Each makes a new machine of the computer that it is in. Too few keepers are left to let those in: the
    school waits until the disks are back."""
    mixed, workstation = keepers(school, many), school.machines[-1]
    school.add_person(workstation, "kept")
    school.agree()
    stop(school.machines)
    pass_disks_on(mixed)
    start(school.machines)
    names = tuple(machine.name for machine in mixed)
    until(lambda: workstation.status.awaits == Awaited(1 if many == "most" else len(mixed) // 2 + 1, names))
    until(lambda: all(machine.role == "joining" for machine in mixed))
    stop(school.machines)
    pass_disks_on(mixed[::-1])
    start(school.machines)
    school.add_person(workstation, "afterwards")
    until(lambda: all_have(school, {"kept", "afterwards"}))


def test_what_every_machine_forgot_is_gone_and_the_school_goes_on(school: Lab) -> None:
    """Who saw more is told by their own app: `tests/client/test_checkpoint.py`."""
    latest = set_back(school, school.machines)
    start(school.machines)
    school.add_person(school.machines[0], "since")
    school.agree()
    assert not any(people(machine) & latest for machine in school.machines)
    assert not any(holder(machine)[0] for machine in school.machines)


@pytest.mark.parametrize("many", ["most", "all"])
def test_keepers_set_back_alone_are_told_who_has_more(school: Lab, many: str) -> None:
    """They lead on from the day before. Who remembers comes later: a keeper, or only a workstation."""
    numbers = {machine: number_of(machine) for machine in school.machines}
    a, b, *_ = back = keepers(school, many)
    latest = set_back(school, back)
    late, *rest = school.machines[len(back) :]
    start(back)
    school.add_person(a, "beside")
    assert not people(a) & latest
    late.start()
    until(lambda: {holder(machine) for machine in back} == {(late.name, False)})
    until(lambda: holder(late) == (late.name, True))
    until(lambda: shown_as_on(late) >= {machine.name for machine in back})

    for number in range(3):  # they write on, further than the others are
        school.add_person(a, f"beside{number}")
    for machine in (a, b):  # the next morning they are heard again
        machine.stop()
        machine.start()
    school.add_person(a, "morning")
    until(lambda: {holder(machine)[0] for machine in (*back, late)} == {late.name})
    start(rest)  # they remember too
    until(lambda: all(Alarm.LOST_RECORDS in [each.alarm for each in one.status.alarms] for one in rest))
    for machine in school.machines:
        assert "fetch everything anew" not in machine.alarm
        assert not any(each.differs for each in machine.call(ListMachines()).machines), (
            "none is shown as one to be rebuilt"
        )
        advice = " ".join(each.fix for each in examine(machine.data))
        assert "admin rebuild" not in advice
        assert "admin restart-school" in advice
        with pytest.raises(Refused, match="records that the school lost"):
            machine.call(school.order(machine, Rebuild()))

    facts = late.call(GetRestartFacts(1))
    assert facts.forgotten >= 2
    assert facts.since >= 5
    restart_from(school, late, [number for each, number in numbers.items() if each is not late])
    until(lambda: all_have(school, latest))
    until(lambda: not any(holder(machine)[0] for machine in school.machines))


@pytest.mark.parametrize(("many", "days", "since"), [("most", 3, 1), ("most", 1, 9), ("all", 3, 1)])
def test_keepers_that_went_on_are_not_named_when_all_start_together(
    school: Lab, many: str, days: int, since: int
) -> None:
    """They have written less than they lost, and wait to be fed; or more, and elect one of themselves."""
    numbers = {machine: number_of(machine) for machine in school.machines}
    back = keepers(school, many)
    latest = set_back(school, back, days)
    a_day(school, back, since)
    start(school.machines)

    def named_by_all() -> Process | None:
        names = {holder(machine)[0] for machine in school.machines}
        assert not names & {machine.name for machine in back}
        return next((machine for machine in school.machines if names == {machine.name}), None)

    remembers = until(named_by_all, FED_S / 2)
    restart_from(school, remembers, [number for each, number in numbers.items() if each is not remembers])
    until(lambda: all_have(school, latest))


@pytest.mark.parametrize(
    ("many", "fate"), [*product(["most", "all"], ["wiped", "given its image"]), ("others", "given its image")]
)
def test_a_school_goes_on_from_a_machine_that_is_left(school: Lab, many: str, fate: str) -> None:
    """That is a keeper, or where all are gone the workstation. "others" are all machines but one keeper."""
    gone = school.machines[1:] if many == "others" else keepers(school, many)
    left, *rest = (machine for machine in school.machines if machine not in gone)
    along = [number_of(machine) for machine in rest]
    school.add_person(left, "kept")
    school.agree()
    replace_disks(school, gone, None if fate == "wiped" else left)
    start(school.machines)
    until(lambda: left.status.awaits)
    assert "kept" in people(left)
    restart_from(school, left, along)
    until(lambda: left.status.quorum)
    file = school.provisioning(left)
    for machine in gone:
        machine.call(JoinSchool(file))
    until(lambda: all_have(school, {"kept"}))


def replace_keeper(school: Lab, old: Process, name: str, desk: Process) -> Process:
    """A new machine of that name votes instead; the administrator sits at `desk`."""
    new = school.add(name).start()
    new.call(JoinSchool(school.provisioning(desk)))
    until(lambda: new.number)
    school.write(desk, MachineSet(number_of(new), None, True, None, False))
    school.write(desk, MachineSet(number_of(old), None, False, None, False))
    until(lambda: new.role in ("leader", "voter") and old.role == "learner")
    return new


def test_a_machine_whose_keepers_were_all_replaced_says_so_and_joins_again(tmp_path: Path) -> None:
    """It knows none of their keys. It takes a minute to be sure that those it knows are not just late."""
    with lab(tmp_path, "ABC", "tests.node.launch_elsewhere") as school:
        away, *others = school.machines
        old = number_of(away)
        stop([away])
        replace_keeper(school, others[0], "D", others[1])
        new = replace_keeper(school, others[1], "E", others[1])
        stop(others)
        school.add_person(new, "since")
        file = school.provisioning(new)
        away.start()
        let_join_again(away.data, file)
        with pytest.raises(Refused, match="belongs to a school already"):
            away.call(JoinSchool(file))
        until(lambda: "admin join" in away.alarm, 180)
        away.call(JoinSchool(file))
        until(lambda: away.number not in (None, old) and "since" in people(away))
