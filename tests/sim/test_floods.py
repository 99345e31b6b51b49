"""One machine sends all that it can: it is shut out, and the school goes on."""

import pytest

from tests.sim.flood import FLOODS, Flood


@pytest.mark.parametrize("seed", range(len(FLOODS)))
def test_who_floods_is_shut_out_each_time_it_comes_back(seed: int) -> None:
    world = Flood(seed)
    assert world.run().counts["machines shut out"] >= 2 * len(world._flooded) > 0, "by each voter, twice"
