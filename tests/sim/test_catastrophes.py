"""Most voters lose their disks at once: the school may stop, but loses nothing unseen."""

from collections import Counter

from tests.sim.catastrophe import KINDS, Catastrophe


def test_nothing_is_lost_that_anybody_still_had() -> None:
    seen = sum((Catastrophe(seed).run().counts for seed in range(20)), Counter[str]())
    assert [kind for kind in KINDS if not seen[kind]] == []


def test_a_leader_that_most_voters_refuse_does_not_keep_it_silent() -> None:
    assert Catastrophe(456).run().counts["machines that have more"]
