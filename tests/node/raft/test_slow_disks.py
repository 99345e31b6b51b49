"""Elections and leadership while writes are slow or stuck."""

import pytest

from lms_desktop.node.raft.types import RaftSettings
from lms_desktop.protocol.consensus import AppendReply
from tests.node.raft.cluster import Cluster

STUCK_MS = RaftSettings().stuck_write_ms


@pytest.mark.parametrize("stalled", [(1, 2), (2, 3), (1, 2, 3)])
def test_stalled_majority_keeps_its_leader_but_commits_nothing(stalled: tuple[int, ...]) -> None:
    cluster = Cluster()
    term = cluster.elect(1).term
    cluster.slow_disks.update(stalled)
    cluster.propose(1, b"x")
    cluster.run(3_000)
    assert cluster.leaders() == [1]
    assert cluster.commands(1) == []
    cluster.fsync(2)
    cluster.fsync(3)
    cluster.deliver_all()
    assert cluster.commands(1) == [b"x"]
    assert cluster.nodes[1].term == term


def test_stalled_follower_reports_only_what_is_durable() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks.add(2)
    cluster.propose(1, b"x")
    cluster.run(1_000)
    cluster.stop(2)
    cluster.start(2)
    cluster.run(1_000)
    assert all(peer.is_intact for peer in cluster.nodes[1].peer_statuses())


def test_heartbeats_of_a_term_that_is_not_durable_are_not_answered() -> None:
    cluster = Cluster()
    cluster.slow_disks.add(2)
    cluster.elect(1)
    cluster.now += 200
    heartbeat = dict(cluster.step(1).messages)[2]
    cluster.receive(1, 2, heartbeat)
    assert cluster.take(AppendReply, source=2) == []


def test_leader_with_a_stuck_disk_hands_over() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks.add(1)
    cluster.propose(1, b"x")
    cluster.run(STUCK_MS - 100)
    assert cluster.leaders() == [1]
    assert cluster.commands(2) == [b"x"]
    cluster.run(2_000)
    assert cluster.leaders() == [2]


def test_followers_with_stuck_disks_stop_counting_as_a_quorum() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks.update((2, 3))
    cluster.propose(1, b"x")
    cluster.run(STUCK_MS + 2_000)
    assert cluster.leaders() == []


def test_only_voter_keeps_leading_with_a_stuck_disk() -> None:
    cluster = Cluster((1,))
    cluster.elect(1)
    cluster.slow_disks.add(1)
    cluster.propose(1, b"x")
    cluster.run(2 * STUCK_MS)
    assert cluster.leaders() == [1]
    assert cluster.commands(1) == []
    cluster.fsync(1)
    assert cluster.commands(1) == [b"x"]


@pytest.mark.parametrize("voters", [(1,), (1, 2, 3)])
def test_leader_is_elected_when_every_write_outlasts_the_election_timeout(voters: tuple[int, ...]) -> None:
    cluster = Cluster(voters)
    cluster.slow_disks.update(voters)
    cluster.favour(1)
    for machine in voters:
        cluster.start(machine)
    for _ in range(10):
        cluster.run(2_000)
        for machine in voters:
            cluster.fsync(machine, 1)
    assert len(cluster.leaders()) == 1
