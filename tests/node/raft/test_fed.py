"""What an announcement proves is taken in, whoever sent it; nothing else is."""

from msgspec.structs import replace

from lms_desktop.node.raft.types import Fed, ProposeConfiguration, RaftRole, Update
from lms_desktop.protocol.consensus import NO_MATCH, AppendReply
from tests.node.raft.cluster import Cluster, configuration
from tests.node.raft.disk import chain


def school() -> Cluster:
    """1, 2 and 3 vote and have decided four commands (2 and 3 know); 4 is in no configuration."""
    cluster = Cluster()
    cluster.add(4)
    cluster.elect(1)
    cluster.propose(1, b"a", b"b", b"c", b"d")
    cluster.run(200)
    assert cluster.nodes[2].commit == 6
    return cluster


def written(update: Update) -> list[bytes]:
    return [entry.payload for entry in update.entries if entry.payload and entry.index > 1]


def test_a_machine_outside_of_the_configuration_is_fed_by_any() -> None:
    cluster = school()
    update = cluster.feed(4, 2, 1, 6)
    fed = cluster.nodes[4]
    assert written(update) == [b"a", b"b", b"c", b"d"]
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    assert fed.configuration == configuration([1, 2, 3])
    assert fed.term == cluster.nodes[2].log.position(6).term
    assert cluster.disks[4].hard_state.commit == 6
    assert cluster.disks[4].hard_state.match == NO_MATCH, "it promised nothing to anybody"
    assert not cluster.wire
    cluster.start(4)
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    cluster.run(3000)
    assert fed.role is RaftRole.FOLLOWER


def test_what_lies_beyond_the_announcement_is_not_taken_in() -> None:
    cluster = school()
    assert written(cluster.feed(4, 2, 1, 4)) == [b"a", b"b"]
    assert cluster.commands(4) == [b"a", b"b"]
    assert written(cluster.feed(4, 2, 2, 6)) == [b"c", b"d"], "what it has is skipped"
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]


def test_entries_that_do_not_lead_to_the_announced_head_are_ignored() -> None:
    cluster = school()
    cluster.feed(4, 2, 1, 3)
    raft = cluster.nodes[4]
    true = cluster.disks[2].log
    proof = true[5].head
    forged = replace(true[3], payload=b"forged")
    forged = replace(forged, head=chain(true[2].head, 4, forged.term, forged.type, forged.stamp, b"forged"))
    for entries, commit, head in (
        (true[3:4], 6, proof),  # too few
        ([forged], 4, true[3].head),  # other entries
        ([forged], 4, bytes(32)),
        ([replace(true[3], payload=b"forged")], 4, true[3].head),  # the head of one, the payload of another
        (true[4:6], 6, proof),  # a gap
        ([true[3], true[5]], 6, proof),
        ([replace(true[3], term=99), *true[4:6]], 6, proof),
    ):
        before = raft.term, raft.commit, raft.log.last
        update = cluster.step(4, Fed(entries, commit, head))
        assert (raft.term, raft.commit, raft.log.last) == before
        assert not update.seq
        assert update.divergence is None
    cluster.step(4, Fed(true[3:6], 6, proof))
    assert raft.commit == 6


def test_an_announcement_alone_decides_what_is_here_already() -> None:
    """A voter that is off when the class goes on, and then hears a fed machine but no leader."""
    cluster = school()
    cluster.only(1, 3)
    cluster.propose(1, b"e")
    cluster.settle()
    cluster.heal()
    raft = cluster.nodes[3]
    assert (raft.commit, raft.log.last.index) == (6, 7)
    cluster.step(3, Fed((), 7, bytes(32)))
    assert raft.commit == 6
    assert raft.log.last.index == 7, "a voter may have acknowledged it: it stays"
    cluster.step(3, Fed((), 7, raft.log.last.head))
    assert raft.commit == 7


def test_an_undecided_suffix_gives_way_to_what_is_proven() -> None:
    """3 led and appended a command and a configuration that nobody else saw; then it was dropped."""
    cluster = Cluster()
    cluster.elect(3)
    cluster.propose(3, b"lost")
    cluster.step(3, ProposeConfiguration(configuration([1, 2, 3], [4]), 1, 0))
    cluster.wire.clear()
    cluster.only(1, 2)
    cluster.elect(1)
    cluster.step(1, ProposeConfiguration(configuration([1, 2]), 1, 0))
    cluster.settle()
    cluster.propose(1, b"kept")
    cluster.settle()
    assert cluster.nodes[3].configuration == configuration([1, 2, 3], [4])
    cluster.run(1500)
    assert cluster.nodes[3].role is not RaftRole.LEADER
    commit = cluster.nodes[1].commit
    update = cluster.feed(3, 1, 2, commit)
    assert update.truncate_from == 3
    assert update.configuration == configuration([1, 2])
    assert cluster.commands(3) == [b"kept"]
    before = cluster.nodes[3].term
    cluster.run(3000)
    assert cluster.nodes[3].term == before, "it knows that it does not vote any more"


def test_a_proven_head_that_differs_from_what_is_decided_here_is_reported() -> None:
    cluster = school()
    cluster.feed(4, 2, 1, 6)
    head = cluster.nodes[4].log.position(5).head
    update = cluster.step(4, Fed((), 5, bytes(32)))
    assert update.divergence is not None
    assert (update.divergence.leader, update.divergence.index, update.divergence.ours) == (0, 5, head)
    assert cluster.nodes[4].commit == 6


def test_a_leader_is_not_fed() -> None:
    cluster = school()
    last = cluster.nodes[1].log.last
    update = cluster.step(1, Fed((), last.index, bytes(32)))
    assert update.divergence is None
    assert cluster.nodes[1].role is RaftRole.LEADER


def test_what_lies_in_segments_is_not_compared() -> None:
    cluster = school()
    cluster.feed(4, 2, 1, 5)
    cluster.compact(4, 5)
    cluster.disks[4].lowest_read = 99
    cluster.feed(4, 2, 1, 4)
    cluster.feed(4, 2, 1, 6)
    assert cluster.nodes[4].commit == 6
    assert cluster.disks[4].lowest_read > 5


def test_a_machine_that_was_fed_becomes_a_learner_and_then_a_voter() -> None:
    cluster = school()
    cluster.feed(4, 2, 1, 6)
    for members in (configuration([1, 2, 3], [4]), configuration([1, 2, 3, 4])):
        cluster.step(1, ProposeConfiguration(members, 1, 0))
        cluster.run(300)
        assert cluster.nodes[4].configuration == members
    cluster.stop(2)
    cluster.propose(1, b"e")
    cluster.run(300)
    assert cluster.commands(4)[-1:] == [b"e"]
    assert cluster.nodes[1].commit == cluster.nodes[4].commit
    assert any(isinstance(m, AppendReply) for u in cluster.updates[4] for _, m in u.send)


def test_a_segment_that_a_voter_announced_is_taken_in_too() -> None:
    cluster = school()
    update = cluster.fetch(4, 2, 4)
    assert update.install is not None
    assert (update.install.index, cluster.nodes[4].commit) == (4, 4)
    assert not cluster.wire, "there is nobody to acknowledge it to"
    assert cluster.nodes[4].configuration == configuration([1, 2, 3])
    cluster.feed(4, 3, 5, 6)
    assert cluster.commands(4) == [b"a", b"b", b"c", b"d"]
    assert replace(cluster.disks[4].stored(), hard_state=cluster.disks[2].hard_state).last.index == 6
