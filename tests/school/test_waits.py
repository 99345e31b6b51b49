"""Waiting periods: their rules, and the count that each storage node keeps."""

import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.node import wait_counter
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.node.wait_counter import FOLDER_NAME, DayCount, WaitCounter
from lms_desktop.school.gradebook.calendar import CalendarSave, YearFinish
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonInvite, PersonSetActive, PersonSetRole, Role
from lms_desktop.school.waits import (
    WaitCancel,
    WaitKind,
    WaitWitness,
    awaited_witnesses,
    ended_waits,
    list_waits,
)
from lms_desktop.school.year_archives import YearFilesAttach, YearFilesFree, has_listed_files, is_freed
from lms_desktop.school.years import SchoolYear
from lms_desktop.system import filesystem
from tests.school.world import ADMIN, DAY, HOUR, MACHINE_A, World, initial_world, signing_key_for
from tests.support.async_tests import async_test

YEAR = 1
FILE = bytes(12)


@pytest.fixture
def school() -> World:
    world = initial_world().copy()
    world.accept(ADMIN, CalendarSave((SchoolYear(YEAR, "Old", 10, 99),)))
    world.accept(ADMIN, YearFinish(YEAR))
    return world


def next_witness(world: World) -> WaitWitness:
    (wait,) = list_waits(world.db)
    return WaitWitness(wait.wait, wait.start_id)


def free(world: World, author: int = ADMIN, file: bytes = FILE) -> WaitWitness:
    world.accept(author, YearFilesFree(YEAR, (file,)))
    return next_witness(world)


def add_storage(world: World, name: str) -> int:
    return world.add_machine(world.add_token(f"For {name}"), name)


def demote(world: World, machine: int) -> None:
    world.accept(ADMIN, MachineUpdate(machine, None, False, None, False))


def test_a_wait_needs_two_different_witnesses_whatever_the_date(school: World) -> None:
    second, third = (add_storage(school, name) for name in "BC")
    witness = free(school)
    school.now += 400 * DAY
    school.accept(MACHINE_A, witness)
    school.reject(MACHINE_A, witness)
    assert not is_freed(school.db, FILE)
    school.accept(second, witness)
    assert is_freed(school.db, FILE)
    school.accept(third, witness)
    assert school.reject(ADMIN, WaitCancel(witness.wait)) is Outcome.WAIT_OVER


def test_replacing_the_witnesses_restarts_the_wait(school: World) -> None:
    planted = add_storage(school, "B")
    demote(school, planted)
    witness = free(school)
    school.accept(ADMIN, MachineUpdate(planted, None, True, None, False))
    assert school.reject(planted, witness) is Outcome.WRONG_AUTHOR
    demote(school, MACHINE_A)
    assert school.reject(planted, witness) is Outcome.WAIT_OVER
    school.accept(planted, next_witness(school))
    assert is_freed(school.db, FILE)


def test_removing_a_dead_computer_unblocks_a_wait(school: World) -> None:
    dead = add_storage(school, "B")
    school.accept(MACHINE_A, free(school))
    school.accept(ADMIN, MachineUpdate(dead, "Renamed", None, None, False))
    assert not is_freed(school.db, FILE)
    school.accept(ADMIN, MachineUpdate(dead, None, None, None, True))
    assert is_freed(school.db, FILE)


def test_adding_a_file_restarts_the_wait_for_all(school: World) -> None:
    first = free(school)
    second = free(school, file=b"x" * 12)
    assert school.reject(MACHINE_A, first) is Outcome.WAIT_OVER
    school.accept(MACHINE_A, second)
    assert is_freed(school.db, FILE)


@pytest.mark.parametrize("event", ["cancel", "reopen", "reset", "deactivate", "demote", "restore"])
def test_a_cancelled_freeing_leaves_nothing_listed(school: World, event: str) -> None:
    thief = school.add_person("eve", Role.ADMINISTRATOR)
    witness = free(school, thief)
    school.accept(ADMIN, PersonSetActive(school.add_person("other", Role.ADMINISTRATOR), False))
    assert has_listed_files(school.db, YEAR)
    commands = {
        "cancel": WaitCancel(witness.wait),
        "reopen": YearFinish(YEAR, finished=False),
        "reset": PersonInvite(thief, signing_key_for("reset").public),
        "deactivate": PersonSetActive(thief, False),
        "demote": PersonSetRole(thief, Role.INSTRUCTOR),
        "restore": school.make_recovery(),
    }
    school.accept(ADMIN, commands[event])
    school.reject(MACHINE_A, witness)
    assert not list_waits(school.db)
    assert not school.tables()["school_freed_files"]


@pytest.mark.parametrize(
    ("days", "run_ms", "last_day"),
    [
        pytest.param(range(1, 99), HOUR, 30, id="daily"),
        pytest.param([day for day in range(1, 99) if day % 7 < 5], HOUR, 30, id="weekends off"),
        pytest.param(range(1, 99), HOUR // 4, 60, id="short sessions"),
        pytest.param([*range(1, 16), *range(400, 499)], HOUR, 412, id="one jump"),
        pytest.param(range(100, 9_000, 100), HOUR, 1_500, id="a jump every hour"),
        pytest.param(range(-400, 0), HOUR, -370, id="set back"),
    ],
)
def test_days_are_counted_from_running_time(days: list[int], run_ms: int, last_day: int) -> None:
    count = DayCount(0)
    for day in days:
        count.advance(run_ms, day * DAY)
        assert count.is_complete == (day >= last_day)


class Node:
    """Machine A's counter, with a clock and a cluster that the test controls."""

    def __init__(self, world: World, folder: Path) -> None:
        self.world = world
        self.folder = folder
        self.has_role = True
        self.has_quorum = True
        self.sent: list[WaitWitness] = []
        self.boot()

    def boot(self) -> None:
        clock = Clock(lambda: self.world.now, lambda: self.world.now)
        self.counter = WaitCounter(self.folder, self.world.db, MACHINE_A, clock, self, self.sent.append)

    def is_storage_node(self) -> bool:
        return self.has_role

    def is_settled(self) -> bool:
        return self.has_quorum

    async def run(self, days: int) -> None:
        await self.counter.step()
        for _day in range(days):
            self.world.now += DAY
            await self.counter.step()
        await self.counter.step()


@pytest.fixture
def node(school: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Node:
    monkeypatch.setattr(wait_counter, "MAX_STEP_MS", HOUR)
    return Node(school, tmp_path)


@async_test
async def test_counting_survives_a_crash_and_needs_no_quorum(node: Node) -> None:
    witness = free(node.world)
    node.has_quorum = False
    await node.run(20)
    node.boot()
    node.has_quorum = True
    await node.run(9)
    assert not node.sent
    await node.run(1)
    assert node.sent == [witness]


@async_test
async def test_sleep_does_not_count(school: World, tmp_path: Path) -> None:
    free(school)
    node = Node(school, tmp_path)
    await node.run(31)
    assert not node.sent


@async_test
async def test_an_unwritable_disk_does_not_block_a_wait(node: Node) -> None:
    (node.folder / FOLDER_NAME).touch()
    witness = free(node.world)
    await node.run(30)
    assert node.sent == [witness]


@async_test
async def test_forged_witnesses_delete_nothing_and_a_lost_count_only_delays(node: Node) -> None:
    free(node.world)
    node.world.pass_wait()
    await node.run(29)
    shutil.rmtree(node.folder / FOLDER_NAME)
    node.boot()
    await node.run(29)
    assert not node.counter.may_delete_freed()
    await node.run(1)
    assert node.counter.may_delete_freed()


@async_test
async def test_a_former_storage_node_keeps_its_files_for_one_period(node: Node) -> None:
    await node.run(0)
    node.has_role = False
    node.boot()
    await node.run(29)
    assert node.counter.keeps_all_files()
    await node.run(1)
    assert not node.counter.keeps_all_files()


@pytest.mark.parametrize("order", [1, -1])
def test_the_waits_of_two_years_are_independent(school: World, order: int) -> None:
    second = add_storage(school, "B")
    school.accept(ADMIN, CalendarSave((SchoolYear(2, "Older", 1, 9),)))
    school.accept(ADMIN, YearFinish(2))
    other_file = b"x" * 12
    for command in (YearFilesFree(YEAR, (FILE,)), YearFilesFree(2, (other_file,)))[::order]:
        school.accept(ADMIN, command)
        school.accept(ADMIN, command)
    ours, other = list_waits(school.db)[::order]
    school.accept(MACHINE_A, WaitWitness(other.wait, other.start_id))
    school.reject(MACHINE_A, WaitWitness(other.wait, other.start_id))
    for machine in (MACHINE_A, second):
        assert not is_freed(school.db, FILE)
        school.accept(machine, WaitWitness(ours.wait, ours.start_id))
    assert not is_freed(school.db, other_file)
    assert awaited_witnesses(school.db, other.wait) == [second]
    school.accept(ADMIN, WaitCancel(other.wait))
    assert is_freed(school.db, FILE)
    assert not has_listed_files(school.db, 2)


def test_a_restart_leaves_other_waits_alone(school: World) -> None:
    school.accept(MACHINE_A, free(school))
    ended = ended_waits(school.db, WaitKind.FREE)
    free(school)
    add_storage(school, "B")
    demote(school, MACHINE_A)
    assert ended_waits(school.db, WaitKind.FREE) == ended


def test_attaching_affects_only_the_named_files_of_that_year(school: World) -> None:
    school.accept(ADMIN, CalendarSave((SchoolYear(2, "Older", 1, 9),)))
    school.accept(ADMIN, YearFinish(2))
    school.accept(ADMIN, YearFilesFree(2, (b"x" * 12,)))
    school.accept(ADMIN, YearFilesFree(YEAR, (FILE,)))
    school.pass_wait()
    assert school.reject(ADMIN, YearFilesAttach(404, (FILE,))) is Outcome.UNKNOWN_YEAR
    school.accept(ADMIN, YearFilesAttach(2, (FILE,)))
    assert is_freed(school.db, FILE)
    assert is_freed(school.db, b"x" * 12)


def test_running_time_alone_ends_a_wait_if_the_clock_resets_at_every_start() -> None:
    count = DayCount(0)
    for hour in range(30 * 24):
        assert not count.is_complete
        count.advance(HOUR, hour % 6 * HOUR)
    assert count.is_complete


@async_test
async def test_counts_survive_restarts_on_a_full_disk(node: Node) -> None:
    await node.run(0)
    witness = free(node.world)
    with patch.object(filesystem, "write_atomically", side_effect=OSError("full")):
        for days in (15, 14, 1):
            assert not node.sent
            await node.run(days)
            await node.counter.close()
            node.boot()
        await node.run(0)
    assert node.sent == [witness, witness]


@async_test
async def test_a_torn_count_is_ignored(node: Node) -> None:
    free(node.world)
    await node.run(29)
    path = node.folder / FOLDER_NAME / wait_counter.COUNTS_FILE
    path.write_bytes(path.read_bytes().replace(b'"credited_ms":2', b'"credited_ms":9'))
    node.boot()
    await node.run(0)
    assert not node.sent
