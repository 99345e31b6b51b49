"""What is known of the other machines: the newest word counts, whoever heard it."""

from types import SimpleNamespace
from typing import Any, cast

from lms_desktop.doctor.live import _must_hear
from lms_desktop.node.feed.gossip import Gossip, Sightings
from lms_desktop.node.links.transport import ONLINE_MS
from lms_desktop.protocol.local import MachineSeen
from lms_desktop.protocol.peers import Sighting

NOW = 1_000_000


def leader(**heard_ms: int) -> Sightings:
    """A leader that each of these machines told how it is, so many ms ago."""
    news = {
        int(name[1:]): SimpleNamespace(
            heard_ms=NOW - ago,
            status=SimpleNamespace(utc_ms=NOW - ago, applied=10, unsafe=0, version="1"),
        )
        for name, ago in heard_ms.items()
    }
    clock = SimpleNamespace(utc_ms=lambda: NOW)
    gossip: Any = SimpleNamespace(news=news, suspects={}, _news=news, _clock=clock)
    gossip.has_fresh = lambda machine: Gossip.has_fresh(gossip, machine)
    gossip.applied = lambda machine: news[machine].status.applied
    links = SimpleNamespace(
        peers=news, last_heard_ms=lambda machine: news[machine].heard_ms, serve=lambda *_: None
    )
    return Sightings(cast(Any, links), gossip, cast(Any, clock))


def test_an_old_word_does_not_cover_a_new_one() -> None:
    """Machines without a vote told the founder how they are until there were other voters to tell."""
    told = [Sighting(machine, 300, 25, 0, "1", 0, 0) for machine in (2, 3, 4)]
    seen = leader(m2=200, m3=60_000, m5=60_000).newest([*told, Sighting(6, None, 0, 0, "", 0, 0)])
    assert {machine: (each.silent_ms, each.applied) for machine, each in seen.items()} == {
        2: (200, 10),
        3: (300, 25),
        4: (300, 25),
        5: (60_000, 10),
    }
    assert 300 < ONLINE_MS < 60_000


def test_the_doctor_finds_no_fault_in_a_leader_that_few_tell() -> None:
    def other(role: str, *, keeper: bool = False) -> MachineSeen:
        return MachineSeen(1, "pc", True, 0, role, 9, 0, "1", "h", 1, 2, keeper, 0, 0, False, False, False, 1)

    seat, standby = other("learner"), other("learner", keeper=True)
    assert not _must_hear(other("leader"), seat)
    assert _must_hear(other("leader"), standby)
    assert _must_hear(other("voter"), seat)
    assert _must_hear(seat, other("leader"))
    assert not _must_hear(seat, standby)
