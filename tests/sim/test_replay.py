"""The same seed is the same run: nothing hangs on the order of a set, a clock or an address in memory."""

import subprocess
import sys

import pytest

from tests.sim.world import World


@pytest.mark.parametrize("seed", [3, 77])
def test_a_seed_replays_exactly(seed: int) -> None:
    first, second = World(seed).run(), World(seed).run()
    assert first == second


@pytest.mark.parametrize("seed", [1974])
def test_a_segment_that_nobody_else_has_made_yet_is_healed(seed: int) -> None:
    assert World(seed).run().counts["segments asked for early"]


def test_a_voter_that_the_leader_alone_knows_to_be_set_back_catches_up() -> None:
    assert World(14539).run().counts["disks set back"]


def test_a_seed_replays_exactly_in_another_process() -> None:
    here = World(5).run()
    assert here.trace != World(6).run().trace
    program = "from tests.sim.world import World; print(World(5).run().trace)"
    there = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert int(there.stdout) == here.trace
