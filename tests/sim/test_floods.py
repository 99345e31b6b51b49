"""A machine that floods its peers is banned, and the cluster keeps working."""

import pytest

from tests.sim.flood import FLOODS, Flood


@pytest.mark.parametrize("seed", range(len(FLOODS)))
def test_flooding_machine_is_banned_each_time_it_returns(seed: int) -> None:
    world = Flood(seed)
    assert world.run().counts["machines banned"] >= 2 * len(world._flooded) > 0, "by each voter, twice"
