"""Simulations are deterministic: nothing depends on set order, real time or memory addresses."""

import subprocess
import sys

import pytest

from tests.sim.world import World


@pytest.mark.parametrize("seed", [3, 77])
def test_a_seed_replays_exactly(seed: int) -> None:
    first, second = World(seed).run(), World(seed).run()
    assert first == second


@pytest.mark.parametrize("seed", [1974])
def test_segment_is_repaired_before_any_peer_has_compacted_it(seed: int) -> None:
    assert World(seed).run().counts["segments requested early"]


def test_voter_catches_up_when_only_the_leader_knows_of_its_rollback() -> None:
    assert World(14539).run().counts["disk rollbacks"]


def test_a_seed_replays_exactly_in_another_process() -> None:
    report = World(5).run()
    assert report.trace != World(6).run().trace
    program = "from tests.sim.world import World; print(World(5).run().trace)"
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert int(result.stdout) == report.trace
