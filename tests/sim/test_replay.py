"""Simulations are deterministic: nothing depends on set order, real time or memory addresses."""

import subprocess
import sys
from itertools import count
from random import Random

import pytest

from tests.sim.disk import SEGMENT_ENTRIES
from tests.sim.storage_disk import StorageDisk
from tests.sim.world import World


@pytest.mark.parametrize("seed", [3, 77])
def test_a_seed_replays_exactly(seed: int) -> None:
    first, second = World(seed).run(), World(seed).run()
    assert first == second


def test_segment_is_repaired_before_any_peer_has_compacted_it() -> None:
    """Few random runs reach this state, so it is set up in an idle cluster, after a run."""
    world = next(world for world in map(World, count()) if isinstance(world.nodes[1].disk, StorageDisk))
    world.run()
    node = world.nodes[1]
    disk = node.disk
    assert isinstance(disk, StorageDisk)
    world._heal()
    world._advance(10_000)
    number = disk.base // SEGMENT_ENTRIES
    node._requested_segment = number
    assert world._advance_until(lambda: disk.base > number * SEGMENT_ENTRIES, 10_000)
    world._advance(2_000)
    repaired = world.counts["segments repaired"]

    node.crash()
    disk.corrupt_segment_number(number, Random(0))
    node.start()

    assert world._advance_until(lambda: world.counts["segments repaired"] > repaired, 10_000)
    assert world.counts["segments requested early"]


def test_voter_catches_up_when_only_the_leader_knows_of_its_rollback() -> None:
    assert World(14539).run().counts["disk rollbacks"]


def test_a_seed_replays_exactly_in_another_process() -> None:
    report = World(5).run()
    assert report.trace != World(6).run().trace
    program = "from tests.sim.world import World; print(World(5).run().trace)"
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert int(result.stdout) == report.trace
