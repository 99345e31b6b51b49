"""A restore never gives out an ID or a key generation that a lost history has used."""

from lms_desktop.school.courses.courses import next_generation_number
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetRole, Role
from tests.school.world import ADMIN, World


def add_people(world: World, prefix: str) -> list[int]:
    return [world.add_person(f"{prefix}{number}") for number in range(5)]


def test_command_about_a_lost_person_reaches_nobody_else() -> None:
    original = World()
    restored = original.restored("restore")
    original.add_token()  # has the same ID as the restoring machine
    lost = add_people(original, "lost")
    assert min(add_people(restored, "new")) > max(lost)
    for person in lost:
        assert restored.reject(ADMIN, PersonSetRole(person, Role.ADMINISTRATOR)) is Outcome.UNKNOWN_PERSON


def test_restoring_one_backup_twice_with_a_stopped_clock_repeats_no_number() -> None:
    backup = World()
    first = backup.restored("first")
    second = backup.restored("second")
    epochs = [list_epochs(world.db)[-1] for world in (first, second)]
    assert {(epoch.epoch, epoch.timestamp) for epoch in epochs} == {(2, backup.now)}
    assert set(add_people(first, "lost")).isdisjoint(add_people(second, "new"))
    assert next_generation_number(1, epochs[0]) != next_generation_number(1, epochs[1])


def test_ids_keep_their_order_and_stay_exact_as_floats_over_many_restores() -> None:
    world = World()
    people = [world.add_person("ann")]
    for number in range(10):
        world = world.restored(f"unused {number}").restored(f"used {number}")
        people.append(world.add_person(f"person{number}"))
    assert people == sorted(set(people))
    assert people[-1] < 2**53
