"""Elections and leadership while writes are slow or stuck."""

import pytest

from lms_desktop.node.raft.types import RaftRole, RaftSettings, SetEligible
from lms_desktop.protocol.consensus import NO_MATCH, AppendReply, VoteReply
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


def run_until_committed(cluster: Cluster, fsync_ms: dict[int, int], limit_ms: int) -> None:
    """Run until a leader has committed an entry. Each fsync covers the writes that preceded its start."""
    cluster.slow_disks.update(fsync_ms)
    syncs: dict[int, tuple[int, int]] = {}  # machine: (when its fsync ends, how many writes it covers)
    while not any(raft.commit_index > 1 for raft in cluster.nodes.values()):
        assert cluster.now < limit_ms, f"nothing is committed, and the term is {cluster.nodes[1].term}"
        cluster.run(10)
        for machine, duration_ms in fsync_ms.items():
            if machine in syncs and syncs[machine][0] <= cluster.now:
                _, writes = syncs.pop(machine)
                cluster.fsync(machine, writes)
            if machine not in syncs and cluster.disks[machine].pending:
                syncs[machine] = (cluster.now + duration_ms, len(cluster.disks[machine].pending))


@pytest.mark.parametrize(
    ("voters", "fsync_ms", "limit_ms"),
    [
        pytest.param(3, {2: 1_200, 3: 1_200}, 10_000, id="one fast"),
        pytest.param(5, {3: 1_200, 4: 1_200, 5: 1_200}, 10_000, id="two fast"),
        pytest.param(3, {1: 2_000, 2: STUCK_MS - 500, 3: STUCK_MS - 500}, 120_000, id="almost stuck"),
    ],
)
def test_leader_is_elected_among_unequal_disks(voters: int, fsync_ms: dict[int, int], limit_ms: int) -> None:
    cluster = Cluster(range(1, voters + 1))
    cluster.favour(1)
    cluster.start(1)
    run_until_committed(cluster, fsync_ms, limit_ms)


def fail_elections(cluster: Cluster, machine: int, count: int) -> None:
    """Tell a machine of `count` further terms, none of which has a leader."""
    for _ in range(count):
        cluster.receive(3, machine, VoteReply(cluster.nodes[machine].term + 1, False, False, NO_MATCH))


@pytest.mark.parametrize("first_leader", [1, 2], ids=["it led", "it followed"])
def test_failed_elections_do_not_slow_the_failover_after_the_next_leader(first_leader: int) -> None:
    cluster = Cluster()
    fail_elections(cluster, 1, 10)
    cluster.idle(3 * STUCK_MS)
    cluster.step(1, SetEligible(first_leader == 1))
    cluster.step(2, SetEligible(first_leader == 2))
    cluster.step(3, SetEligible(False))
    cluster.elect(first_leader)
    cluster.step(1, SetEligible(True))
    cluster.favour(1)

    fail_elections(cluster, 1, 1)
    cluster.partition(1)
    cluster.run(600)

    assert cluster.nodes[1].role is RaftRole.PRECANDIDATE


def test_node_that_keeps_stalling_still_campaigns_after_many_failed_elections() -> None:
    cluster = Cluster()
    fail_elections(cluster, 1, 50)
    cluster.partition(1)

    for _ in range(STUCK_MS // 1_000):
        cluster.now += 1_000
        cluster.run(2_000)

    assert cluster.nodes[1].role is RaftRole.PRECANDIDATE


def test_follower_also_gives_another_candidate_more_time_after_failed_elections() -> None:
    cluster = Cluster()
    fail_elections(cluster, 1, 4)
    cluster.partition(1)

    cluster.run(3_000)

    assert cluster.nodes[1].role is RaftRole.FOLLOWER
