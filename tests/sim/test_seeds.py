"""Simulated clusters keep their invariants under seeded faults."""

import pytest

from tests.sim.campaign import Coverage, run_seeds

SHORT_RUN = 30
BATCH = 75


def test_a_short_simulation_keeps_the_invariants(seed: int) -> None:
    coverage = Coverage()
    run_seeds(range(seed, seed + SHORT_RUN), coverage)
    assert coverage.counts["leader crashes"]


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 4 * BATCH, BATCH))
def test_a_batch_of_seeds_covers_every_kind_of_fault(first: int) -> None:
    coverage = Coverage()
    run_seeds(range(first, first + BATCH), coverage)
    assert coverage.missing() == []
