"""Entries from any peer are accepted if, and only if, a commit announcement proves them."""

from msgspec.structs import replace

from lms_desktop.node.raft.types import CommittedEntries, ProposeConfiguration, RaftRole, Update
from lms_desktop.protocol.consensus import NO_MATCH, AppendReply
from tests.node.raft.cluster import Cluster, configuration
from tests.node.raft.disk import chain


def cluster_with_outsider() -> Cluster:
    """Voters 1 to 3 have committed four commands. Node 4 is in no configuration."""
    cluster = Cluster()
    cluster.add(4)
    cluster.elect(1)
    cluster.propose(1, b"a", b"b", b"c", b"d")
    cluster.run(200)
    assert cluster.nodes[2].commit_index == 6
    return cluster


def written(update: Update) -> list[bytes]:
    return [entry.payload for entry in update.entries if entry.payload and entry.index > 1]


def test_node_outside_configuration_replicates_from_any_peer() -> None:
    cluster = cluster_with_outsider()
    update = cluster.deliver_committed(4, 2, 1, 6)
    learner = cluster.nodes[4]
    assert written(update) == [b"a", b"b", b"c", b"d"]
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    assert learner.configuration == configuration([1, 2, 3])
    assert learner.term == cluster.nodes[2].log.position(6).term
    assert cluster.disks[4].hard_state.commit == 6
    assert cluster.disks[4].hard_state.match == NO_MATCH, "a non-voter acknowledges nothing"
    assert not cluster.in_flight
    cluster.start(4)
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    cluster.run(3000)
    assert learner.role is RaftRole.FOLLOWER


def test_entries_beyond_announcement_are_ignored() -> None:
    cluster = cluster_with_outsider()
    assert written(cluster.deliver_committed(4, 2, 1, 4)) == [b"a", b"b"]
    assert cluster.commands(4) == [b"a", b"b"]
    assert written(cluster.deliver_committed(4, 2, 2, 6)) == [b"c", b"d"], "existing entries are skipped"
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]


def test_entries_not_matching_announced_head_are_ignored() -> None:
    cluster = cluster_with_outsider()
    cluster.deliver_committed(4, 2, 1, 3)
    raft = cluster.nodes[4]
    genuine = cluster.disks[2].log
    proof = genuine[5].head
    forged = replace(genuine[3], payload=b"forged")
    forged = replace(
        forged, head=chain(genuine[2].head, 4, forged.term, forged.type, forged.timestamp, b"forged")
    )
    for entries, commit, head in (
        (genuine[3:4], 6, proof),  # too few
        ([forged], 4, genuine[3].head),  # other entries
        ([forged], 4, bytes(32)),
        (
            [replace(genuine[3], payload=b"forged")],
            4,
            genuine[3].head,
        ),  # the head of one, the payload of another
        (genuine[4:6], 6, proof),  # a gap
        ([genuine[3], genuine[5]], 6, proof),
        ([replace(genuine[3], term=99), *genuine[4:6]], 6, proof),
    ):
        before = raft.term, raft.commit_index, raft.log.last
        update = cluster.step(4, CommittedEntries(entries, commit, head))
        assert (raft.term, raft.commit_index, raft.log.last) == before
        assert not update.seq
        assert update.divergence is None
    cluster.step(4, CommittedEntries(genuine[3:6], 6, proof))
    assert raft.commit_index == 6


def test_announcement_alone_commits_existing_entries() -> None:
    """A voter that missed the commit index learns it from a peer other than the leader."""
    cluster = cluster_with_outsider()
    cluster.partition(1, 3)
    cluster.propose(1, b"e")
    cluster.deliver_all()
    cluster.heal()
    raft = cluster.nodes[3]
    assert (raft.commit_index, raft.log.last.index) == (6, 7)
    cluster.step(3, CommittedEntries((), 7, bytes(32)))
    assert raft.commit_index == 6
    assert raft.log.last.index == 7, "a voter may have acknowledged it: it stays"
    cluster.step(3, CommittedEntries((), 7, raft.log.last.head))
    assert raft.commit_index == 7


def test_uncommitted_suffix_is_replaced_by_proven_entries() -> None:
    """Node 3 led, appended a command and a configuration without replicating them, and was removed."""
    cluster = Cluster()
    cluster.elect(3)
    cluster.propose(3, b"lost")
    cluster.step(3, ProposeConfiguration(configuration([1, 2, 3], [4]), 1, 0))
    cluster.in_flight.clear()
    cluster.partition(1, 2)
    cluster.elect(1)
    cluster.step(1, ProposeConfiguration(configuration([1, 2]), 1, 0))
    cluster.deliver_all()
    cluster.propose(1, b"kept")
    cluster.deliver_all()
    assert cluster.nodes[3].configuration == configuration([1, 2, 3], [4])
    cluster.run(1500)
    assert cluster.nodes[3].role is not RaftRole.LEADER
    commit = cluster.nodes[1].commit_index
    update = cluster.deliver_committed(3, 1, 2, commit)
    assert update.truncate_from == 3
    assert update.configuration == configuration([1, 2])
    assert cluster.commands(3) == [b"kept"]
    before = cluster.nodes[3].term
    cluster.run(3000)
    assert cluster.nodes[3].term == before, "it knows that it does not vote any more"


def test_announcement_conflicting_with_commit_is_reported() -> None:
    cluster = cluster_with_outsider()
    cluster.deliver_committed(4, 2, 1, 6)
    head = cluster.nodes[4].log.position(5).head
    update = cluster.step(4, CommittedEntries((), 5, bytes(32)))
    assert update.divergence is not None
    assert (update.divergence.leader, update.divergence.index, update.divergence.local_head) == (0, 5, head)
    assert cluster.nodes[4].commit_index == 6


def test_leader_ignores_committed_entries() -> None:
    cluster = cluster_with_outsider()
    last = cluster.nodes[1].log.last
    update = cluster.step(1, CommittedEntries((), last.index, bytes(32)))
    assert update.divergence is None
    assert cluster.nodes[1].role is RaftRole.LEADER


def test_compacted_entries_are_not_compared() -> None:
    cluster = cluster_with_outsider()
    cluster.deliver_committed(4, 2, 1, 5)
    cluster.compact(4, 5)
    cluster.disks[4].lowest_read = 99
    cluster.deliver_committed(4, 2, 1, 4)
    cluster.deliver_committed(4, 2, 1, 6)
    assert cluster.nodes[4].commit_index == 6
    assert cluster.disks[4].lowest_read > 5


def test_replica_is_promoted_to_learner_then_voter() -> None:
    cluster = cluster_with_outsider()
    cluster.deliver_committed(4, 2, 1, 6)
    for members in (configuration([1, 2, 3], [4]), configuration([1, 2, 3, 4])):
        cluster.step(1, ProposeConfiguration(members, 1, 0))
        cluster.run(300)
        assert cluster.nodes[4].configuration == members
    cluster.stop(2)
    cluster.propose(1, b"e")
    cluster.run(300)
    assert cluster.commands(4)[-1:] == [b"e"]
    assert cluster.nodes[1].commit_index == cluster.nodes[4].commit_index
    assert any(isinstance(m, AppendReply) for u in cluster.updates[4] for _, m in u.messages)


def test_announced_segments_are_installed() -> None:
    cluster = cluster_with_outsider()
    update = cluster.fetch(4, 2, 4)
    assert update.install is not None
    assert (update.install.index, cluster.nodes[4].commit_index) == (4, 4)
    assert not cluster.in_flight, "there is no leader to reply to"
    assert cluster.nodes[4].configuration == configuration([1, 2, 3])
    cluster.deliver_committed(4, 3, 5, 6)
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    assert replace(cluster.disks[4].load_raft_state(), hard_state=cluster.disks[2].hard_state).last.index == 6
