"""Computers cloned from a member's disk join with its key, as separate machines."""

from lms_desktop.school import limits
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.outcomes import Outcome
from tests.school.world import ADMIN, World


def test_machine_key_admits_limited_clones_without_storage_role() -> None:
    world = World()
    original = world.add_machine(world.add_token(), "Original")
    for count in range(limits.MAX_CLONES):
        world.accept(original, world.make_join(original, f"Copy {count}"))
    rows = world.db.execute(
        "SELECT storage_node FROM school_machines WHERE token = ?", (original,)
    ).fetchall()
    assert rows == [(0,)] * limits.MAX_CLONES
    assert world.reject(original, world.make_join(original, "One more")) == Outcome.TOKEN_EXHAUSTED


def test_retired_machine_cannot_admit_clones() -> None:
    world = World()
    original = world.add_machine(world.add_token(), "Original")
    world.accept(ADMIN, MachineUpdate(original, None, None, None, True))
    assert world.reject(original, world.make_join(original, "Copy")) == Outcome.MACHINE_RETIRED
