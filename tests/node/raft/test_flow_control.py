"""The leader's flow control, and recovery from lost messages and connections."""

import pytest

from lms_desktop.node.raft.replication import ProgressState
from lms_desktop.node.raft.types import (
    Appended,
    MessageProgress,
    ProposeConfiguration,
    RaftRole,
    RaftSettings,
    Rejected,
    RejectReason,
    RequestResult,
    Unreachable,
)
from lms_desktop.protocol.consensus import AppendEntries, EntryType, InstallSegments, RequestVote, VoteReply
from tests.node.raft.cluster import Cluster, configuration

SMALL = RaftSettings(
    max_batch_entries=2,
    max_batch_bytes=1000,
    max_inflight_batches=3,
    max_inflight_bytes=1000,
    max_uncommitted_bytes=1000,
)


def progress_state(cluster: Cluster, machine: int) -> ProgressState:
    leader_state = cluster.nodes[1]._leader_state
    assert leader_state is not None
    return leader_state.peers[machine].state


def outcome(result: RequestResult) -> RejectReason | None:
    return result.reason if isinstance(result, Rejected) else None


def test_window_is_bounded_in_bytes_but_allows_one_large_batch() -> None:
    cluster = Cluster(settings=SMALL)
    cluster.elect(1)
    cluster.propose(1, *(bytes(600) for _ in range(5)))
    sent = [m for _, _, m in cluster.take(AppendEntries, target=2)]
    assert [len(m.entries) for m in sent] == [1, 1], "1,200 bytes are already in flight"
    cluster.in_flight.clear()
    cluster.receive(1, 2, sent[0])
    assert cluster.nodes[2].log.last.index == 3
    cluster.run(300)
    assert len(cluster.commands(2)) == 5
    cluster.propose(1, bytes(50_000))
    cluster.deliver_all()
    assert len(cluster.commands(1)) == 6


def test_uncommitted_limit_rejects_proposals_except_the_first() -> None:
    cluster = Cluster(settings=SMALL)
    cluster.elect(1)
    assert outcome(cluster.propose(1, bytes(5000)).results[0]) is None, "nothing else is uncommitted"
    for payload in (b"x", bytes(500)):
        assert outcome(cluster.propose(1, payload).results[0]) is RejectReason.BUSY
    change = ProposeConfiguration(configuration([1, 2, 3], [4]), 1, 0)
    assert isinstance(cluster.step(1, change).results[0], Appended), "a configuration always passes"
    cluster.deliver_all()
    assert outcome(cluster.propose(1, bytes(600)).results[0]) is None
    assert outcome(cluster.propose(1, bytes(300)).results[0]) is None
    assert outcome(cluster.propose(1, bytes(101)).results[0]) is RejectReason.BUSY
    assert outcome(cluster.propose(1, bytes(50), bytes(51)).results[0]) is RejectReason.BUSY, "all or none"
    assert outcome(cluster.propose(1, bytes(100)).results[0]) is None
    cluster.receive(1, 2, cluster.take(AppendEntries, target=2)[0][2])
    log = cluster.elect_without_replicating(2).log
    assert log.bytes_after(cluster.nodes[2].commit_index) > 0
    [entry] = log.entries(log.last.index, log.last.index + 1, 1)
    assert entry.type == EntryType.NOOP, "a new leader's no-op is exempt from the limit"


def test_unreachable_peer_is_probed_one_batch_at_a_time() -> None:
    cluster = Cluster(settings=SMALL)
    cluster.elect(1)
    assert progress_state(cluster, 2) is ProgressState.REPLICATE
    cluster.step(1, Unreachable(2), Unreachable(77))
    assert progress_state(cluster, 2) is ProgressState.PROBE
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    [(_, _, probe)] = cluster.take(AppendEntries, target=2)
    cluster.receive(1, 2, probe)
    cluster.deliver_all()
    assert progress_state(cluster, 2) is ProgressState.REPLICATE
    assert cluster.nodes[2].log.last.index == cluster.nodes[1].log.last.index


def test_lost_batches_are_resent() -> None:
    cluster = Cluster(settings=SMALL)
    cluster.elect(1)
    cluster.propose(1, *(b"%d" % n for n in range(6)))
    cluster.in_flight.clear()
    cluster.run(300)
    assert cluster.commands(2) == [b"%d" % n for n in range(6)]


def test_peer_needing_segments_gets_only_install_segments() -> None:
    cluster = Cluster(settings=SMALL)
    leader = cluster.elect(1)
    cluster.partition(1, 2)
    cluster.propose(1, *(b"%d" % n for n in range(20)))
    cluster.deliver_all()
    cluster.compact(1, 15)
    cluster.stop(3)
    cluster.start(3)
    cluster.heal()
    cluster.run(200)
    assert progress_state(cluster, 3) is ProgressState.SEGMENTS
    sent = []
    for _ in range(SMALL.heartbeat_ms):  # Ten heartbeat intervals.
        cluster.now += 10
        update = cluster.step(1)
        sent += [m for target, m in update.messages if target == 3]
        assert update.next_deadline > cluster.now, "its stale commit index must not cause a busy loop"
        cluster.deliver_all()
    assert len(sent) == 10
    assert {type(m) for m in sent} == {InstallSegments}
    assert leader.role is RaftRole.LEADER
    cluster.propose(1, b"more")
    cluster.deliver_all()
    assert cluster.commands(1)[-1:] == [b"more"]
    cluster.stop(2)
    cluster.fetch(3, 1, 15)
    cluster.deliver_all()
    assert progress_state(cluster, 3) is ProgressState.REPLICATE
    cluster.propose(1, b"with 3")
    cluster.run(200)
    assert cluster.commands(3)[-1:] == [b"with 3"]


def test_a_late_rejection_does_not_end_the_wait_for_segments() -> None:
    cluster = Cluster(settings=SMALL)
    cluster.elect(1)
    cluster.partition(1, 2)
    cluster.propose(1, *(b"%d" % n for n in range(20)))
    cluster.deliver_all()
    cluster.compact(1, 15)
    cluster.heal()
    cluster.run(150)
    rejections = [m for u in cluster.updates[3] for _, m in u.messages if getattr(m, "ok", True) is False]
    assert progress_state(cluster, 3) is ProgressState.SEGMENTS
    for rejection in rejections:
        cluster.receive(3, 1, rejection)
        assert progress_state(cluster, 3) is ProgressState.SEGMENTS
        assert not [target for _, target, _ in cluster.in_flight if target == 3]


def test_follower_starts_pre_vote_soon_after_leader_disconnects() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.favour(2)
    cluster.step(2, Unreachable(1))
    cluster.now += SMALL.heartbeat_ms
    cluster.step(2)
    requests = cluster.take(RequestVote)
    assert [m.pre_vote for _, _, m in requests] == [True, True]
    for source, target, message in requests:
        cluster.receive(source, target, message)
    assert not cluster.take(VoteReply), "nodes with a live leader ignore the pre-vote"
    cluster.run(2000)
    assert cluster.leaders() == [1]
    cluster.stop(1)
    for machine in (2, 3):
        cluster.step(machine, Unreachable(1))
    cluster.run(SMALL.heartbeat_ms)
    assert cluster.leaders() == [2], "the election did not wait for a full timeout"


def test_leader_survives_reset_of_all_incoming_connections() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    term = leader.term
    for eager in (2, 3):
        cluster.favour(eager)
        for machine in (2, 3):
            cluster.step(machine, Unreachable(1))
        cluster.run(1000)
    assert cluster.leaders() == [1]
    assert leader.term == term


@pytest.mark.parametrize("is_advancing", [True, False])
def test_long_append_stands_in_for_heartbeats(is_advancing: bool) -> None:
    """The opposite direction, such as a follower's forwarded commands, proves nothing about the leader."""
    cluster = Cluster()
    cluster.elect(1)
    for _ in range(5):
        for follower in (2, 3):
            cluster.step(1, MessageProgress(follower, is_incoming=not is_advancing))
            cluster.step(follower, MessageProgress(1, is_incoming=is_advancing))
        cluster.idle(1500)
    assert [node.leader for node in cluster.nodes.values()] == [1 if is_advancing else None] * 3
    cluster.idle(2000)
    assert [node.leader for node in cluster.nodes.values()] == [None] * 3
