"""Fifteen corner cases that have caused bugs in other Raft implementations."""

from itertools import permutations

import pytest
from msgspec.structs import replace

from lms_desktop.node.raft.types import (
    Appended,
    BootId,
    Persisted,
    ProposeConfiguration,
    RaftError,
    RaftRole,
    RaftSettings,
    ReadIndex,
    Receive,
    Rejected,
    RejectReason,
)
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    AppendEntries,
    AppendReply,
    HardState,
    InstallSegments,
    MatchIndex,
    RequestVote,
    Server,
    VoteReply,
    VoterMatch,
)
from tests.node.raft.cluster import Cluster, configuration, server
from tests.node.raft.disk import Disk, chain


def vote_request(term: int, last_index: int = 1, last_term: int = 1) -> RequestVote:
    return RequestVote(term, False, False, last_index, last_term, NO_MATCH)


def append(cluster: Cluster, leader: int, prev: int, stop: int, commit: int) -> AppendEntries:
    """Build the append that `leader` would send for the index range (prev, stop]."""
    raft = cluster.nodes[leader]
    before = raft.log.position(prev)
    entries = raft.entries(prev + 1, stop + 1, 1 << 20) if stop > prev else ()
    return AppendEntries(raft.term, 0, prev, before.term, before.head, commit, (), tuple(entries))


def change(voters: list[int], learners: list[int] | None = None) -> ProposeConfiguration:
    return ProposeConfiguration(configuration(voters, learners or []), 1, 0)


def reason(result: object) -> RejectReason | None:
    return result.reason if isinstance(result, Rejected) else None


# --- 1. Durable votes ---


@pytest.mark.parametrize("durable", [False, True], ids=["crash before the write", "crash after it"])
def test_one_vote_per_term_across_crashes(durable: bool) -> None:
    cluster = Cluster()
    cluster.idle(600)
    cluster.slow_disks.add(3)
    update = cluster.receive(1, 3, vote_request(5))
    assert update.hard_state is not None
    assert (update.hard_state.term, update.hard_state.vote) == (5, 1), "term and vote are one write"
    assert not cluster.take(VoteReply), "the vote waits for the write"
    if durable:
        cluster.fsync(3)
        assert [m.granted for _, _, m in cluster.take(VoteReply)] == [True]
    cluster.start(3)
    cluster.slow_disks.clear()
    assert cluster.nodes[3].term == (5 if durable else 1)
    cluster.idle(600)
    cluster.receive(2, 3, vote_request(5))
    assert [m.granted for _, _, m in cluster.take(VoteReply)] == [not durable]


# --- 2. Power loss ---


@pytest.mark.parametrize("order", list(permutations((1, 2, 3))))
def test_total_power_loss_keeps_committed_entries(order: tuple[int, ...]) -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"a", b"b")
    cluster.deliver_all()
    assert cluster.commands(1) == [b"a", b"b"]
    cluster.slow_disks = {1, 2, 3}
    cluster.propose(1, b"not acknowledged")
    cluster.deliver_all()
    for machine in order:
        cluster.stop(machine)
    cluster.slow_disks.clear()
    for machine in order:
        cluster.start(machine)
        cluster.run(700)
    cluster.run(2000)
    assert len(cluster.leaders()) == 1
    for machine in order:
        assert cluster.commands(machine)[:2] == [b"a", b"b"]


def test_leader_does_not_count_its_unsynced_copy() -> None:
    """Only node 2 has the entry on disk when all three crash. Nodes 1 and 3 then restart."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks = {1}
    cluster.partition(1, 2)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    acknowledged = cluster.commands(1)
    assert acknowledged == []
    for machine in (1, 2, 3):
        cluster.stop(machine)
    cluster.slow_disks.clear()
    cluster.heal()
    for machine in (1, 3):
        cluster.start(machine)
    cluster.run(2000)
    assert len(cluster.leaders()) == 1
    assert cluster.commands(cluster.leaders()[0])[: len(acknowledged)] == acknowledged


# --- 3. Follower commit index ---


def test_follower_commits_only_up_to_verified_index() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.partition(1, 3)
    cluster.propose(1, b"x", b"y")  # Only node 3 can receive these.
    cluster.take(AppendReply)
    cluster.heal()
    last = cluster.nodes[1].log.last.index
    cluster.receive(1, 3, append(cluster, 1, last - 2, last, 2))
    cluster.receive(1, 3, append(cluster, 1, last - 2, last - 2, last))
    assert cluster.nodes[3].commit_index == last - 2, "a heartbeat verifies only up to its prev_index"
    cluster.receive(1, 3, append(cluster, 1, last - 2, last - 1, last))
    assert cluster.nodes[3].commit_index == last - 1


# --- 4. Log truncation ---


def test_delayed_append_never_truncates_matching_entries() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x", b"y", b"z")
    cluster.deliver_all()
    last = cluster.nodes[1].log.last.index
    for message in (append(cluster, 1, 2, 3, 2), append(cluster, 1, 1, 1, 1), append(cluster, 1, 1, 4, 1)):
        update = cluster.receive(1, 2, message)
        assert update.truncate_from is None
        assert update.divergence is None
        assert cluster.nodes[2].log.last.index == last
        verified = message.prev_index + len(message.entries)
        assert [(m.ok, m.index) for _, _, m in cluster.take(AppendReply)] == [(True, verified)]


def test_conflict_with_committed_entry_is_reported_not_truncated() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.run(200)
    raft = cluster.nodes[2]
    index = raft.commit_index
    genuine = raft.entries(index, index + 1, 1)[0]
    before = raft.log.position(index - 1)
    head = chain(before.head, index, raft.term + 1, genuine.type, genuine.timestamp, b"forged")
    forged = replace(genuine, term=raft.term + 1, payload=b"forged", head=head)
    message = AppendEntries(raft.term + 1, 0, index - 1, before.term, before.head, index, (), (forged,))
    update = cluster.receive(3, 2, message)
    assert update.truncate_from is None
    assert update.divergence is not None
    assert (update.divergence.index, update.divergence.leader) == (index, 3)
    assert cluster.commands(2) == [b"x"]


def test_different_hash_in_same_term_is_reported_as_divergence() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    [sent] = cluster.take(AppendEntries, target=2)
    message = sent[2]
    cluster.receive(1, 2, message)
    assert cluster.nodes[2].commit_index < message.prev_index + 1
    other = replace(message.entries[0], payload=b"y", head=bytes(32))
    update = cluster.receive(
        1,
        2,
        AppendEntries(
            message.term, 0, message.prev_index, message.prev_term, message.prev_head, 0, (), (other,)
        ),
    )
    assert update.divergence is not None
    assert cluster.nodes[2].log.position(message.prev_index + 1).head == message.entries[0].head
    cluster.take(AppendReply)
    cluster.receive(1, 2, message)
    assert not cluster.take(AppendReply), "the leader is ignored for the rest of the term"


# --- 5. Entries from earlier terms ---


def test_entry_from_earlier_term_is_not_committed_by_counting() -> None:
    """Figure 8 of the Raft paper."""
    cluster = Cluster((1, 2, 3, 4, 5))
    cluster.elect(1)
    cluster.partition(1, 2)
    cluster.propose(1, b"old")
    cluster.deliver_all()
    index = cluster.nodes[1].log.last.index
    cluster.partition(3, 4, 5)
    cluster.elect_without_replicating(5)  # Its no-op at the same index is never replicated.
    assert cluster.nodes[5].log.last.index == index
    cluster.partition(1, 2, 3, 4)
    leader = cluster.elect_without_replicating(1)
    delayed = cluster.take(AppendEntries)
    for machine in (2, 3):
        cluster.receive(1, machine, append(cluster, 1, index - 1, index, 1))
    for machine, _, reply in cluster.take(AppendReply):
        assert reply.ok
        cluster.receive(machine, 1, reply)
    assert leader.commit_index < index, "three of five hold it, and a later leader may still replace it"
    cluster.in_flight += delayed
    cluster.deliver_all()
    assert leader.commit_index == index + 1, "it commits together with an entry of the current term"
    cluster.heal()
    cluster.run(2000)
    assert all(cluster.commands(machine) == [b"old"] for machine in cluster.nodes)


# --- 6. Stale replies ---


def test_replies_from_earlier_terms_and_boots_are_ignored() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    last, term = leader.log.last.index, leader.term
    own_match = MatchIndex(term, last)

    def match(machine: int) -> int:
        return next(peer.match_index for peer in leader.peer_statuses() if peer.machine == machine)

    cluster.receive(2, 1, AppendReply(term, 0, True, 1, 1, own_match))
    cluster.receive(2, 1, AppendReply(term, 0, False, 1, 0, own_match))
    assert match(2) == last
    earlier = cluster.boot_id(2)
    cluster.start(2)
    cluster.receive(2, 1, AppendReply(term, 0, True, 1, 1, own_match))
    cluster.propose(1, b"y")
    cluster.take(AppendEntries)
    late = AppendReply(term, 0, True, last, last + 1, MatchIndex(term, last + 1))
    cluster.receive(2, 1, late, boot=earlier)
    cluster.receive(3, 1, AppendReply(term - 1, 0, True, last, last + 1, own_match))
    assert match(3) == last
    assert match(2) == 1, "an earlier boot may have lost what it acknowledged"
    assert leader.commit_index == last


# --- 7. ReadIndex ---


def test_new_leader_rejects_reads_until_it_commits_in_its_term() -> None:
    cluster = Cluster()
    cluster.elect_without_replicating(1)
    assert [reason(a) for a in cluster.step(1, ReadIndex(7)).results] == [RejectReason.TERM_NOT_COMMITTED]
    cluster.deliver_all()
    assert [type(a) for a in cluster.step(1, ReadIndex(7)).results] == [Appended]


def test_read_is_confirmed_only_by_a_later_round() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.step(1, ReadIndex(7))
    round_ = cluster.take(AppendEntries)
    index = leader.commit_index
    cluster.receive(3, 1, AppendReply(leader.term, 0, True, index, index, MatchIndex(leader.term, index)))
    assert not any(update.read_states for update in cluster.updates[1]), "that reply was for an earlier round"
    cluster.in_flight += round_
    cluster.deliver_all()
    assert [update.read_states for update in cluster.updates[1] if update.read_states] == [[(7, index)]]


def test_reply_to_stale_term_does_not_echo_its_round() -> None:
    """Node 1 leads two terms, and reached a higher round in the first than in the second."""
    cluster = Cluster()
    cluster.elect(1)
    for context in range(5):
        cluster.step(1, ReadIndex(context))
    late = [m for _, _, m in cluster.take(AppendEntries, target=3)][-1]
    cluster.in_flight.clear()
    cluster.start(1)
    cluster.elect(1)
    assert cluster.nodes[1].term > late.term
    assert late.round == 5
    cluster.take(AppendReply)
    cluster.receive(1, 3, late)
    [(_, _, reply)] = cluster.take(AppendReply)
    assert (reply.term, reply.ok, reply.round) == (cluster.nodes[1].term, False, 0)
    cluster.step(1, ReadIndex(9))
    cluster.take(AppendEntries)
    cluster.receive(3, 1, reply)
    assert not any(update.read_states for update in cluster.updates[1])


def test_partitioned_leader_confirms_no_reads() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.partition(2, 3)
    cluster.step(1, ReadIndex(7))
    cluster.run(3000)
    assert not any(update.read_states for update in cluster.updates[1])
    assert cluster.nodes[1].role is not RaftRole.LEADER


# --- 8. Preconditions of membership changes ---


def test_change_requires_commit_in_term_and_no_pending_change() -> None:
    cluster = Cluster((1, 2, 3), (4, 5))
    cluster.elect_without_replicating(1)
    first = change([1, 2, 3, 4], [5])
    assert reason(cluster.step(1, first).results[0]) is RejectReason.TERM_NOT_COMMITTED
    cluster.deliver_all()
    assert isinstance(cluster.step(1, first).results[0], Appended)
    second = change([1, 2, 3, 4, 5])
    assert reason(cluster.step(1, second).results[0]) is RejectReason.CHANGE_PENDING
    cluster.deliver_all()
    assert isinstance(cluster.step(1, second).results[0], Appended)


@pytest.mark.parametrize("wrong", [change([]), change([1, 4, 5]), change([1, 2, 3, 4, 5]), change([1, 2, 3])])
def test_invalid_configuration_change_is_rejected(wrong: ProposeConfiguration) -> None:
    cluster = Cluster()
    cluster.elect(1)
    assert reason(cluster.step(1, wrong).results[0]) is RejectReason.NOT_ALLOWED


# --- 9 and 10. Competing and truncated membership changes ---


def rival_changes() -> Cluster:
    """Node 1 adds node 4 without replicating it. Node 2 then leads and commits the addition of node 5."""
    cluster = Cluster()
    cluster.add(4)
    cluster.add(5)
    cluster.elect(1)
    assert isinstance(cluster.step(1, change([1, 2, 3, 4])).results[0], Appended)
    cluster.in_flight.clear()
    cluster.partition(2, 3, 5)
    cluster.elect_without_replicating(2)
    assert reason(cluster.step(2, change([1, 2, 3, 5])).results[0]) is RejectReason.TERM_NOT_COMMITTED
    cluster.deliver_all()
    assert isinstance(cluster.step(2, change([1, 2, 3, 5])).results[0], Appended)
    cluster.deliver_all()
    cluster.run(200)
    assert cluster.nodes[3].configuration == configuration([1, 2, 3, 5])
    return cluster


@pytest.mark.parametrize("reachable", [(1, 3, 4), (1, 4), (1, 2, 3, 4), (1, 3, 4, 5)])
def test_competing_changes_never_elect_two_leaders_in_one_term(reachable: tuple[int, ...]) -> None:
    cluster = rival_changes()
    cluster.partition(*reachable)
    cluster.run(5000)
    cluster.heal()
    cluster.run(5000)
    leaders: dict[int, set[int]] = {}
    for machine, updates in cluster.updates.items():
        for update in updates:
            if update.role is RaftRole.LEADER:
                leaders.setdefault(update.term, set()).add(machine)
    assert all(len(machines) == 1 for machines in leaders.values())
    assert len(cluster.leaders()) == 1
    assert all(cluster.nodes[m].configuration == configuration([1, 2, 3, 5]) for m in (1, 2, 3, 5))


@pytest.mark.parametrize("restarted", [False, True])
def test_truncating_uncommitted_configuration_restores_previous(
    restarted: bool,
) -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.step(1, change([1, 2, 3], [4]))
    cluster.in_flight.clear()
    assert cluster.nodes[1].configuration == configuration([1, 2, 3], [4])
    if restarted:
        cluster.start(1)
        assert cluster.nodes[1].configuration == configuration([1, 2, 3], [4])
    cluster.partition(2, 3)
    cluster.elect(2)
    cluster.heal()
    cluster.updates[1].clear()
    cluster.run(300)
    assert cluster.nodes[1].configuration == configuration([1, 2, 3])
    assert any(u.configuration == configuration([1, 2, 3]) for u in cluster.updates[1])
    assert any(u.truncate_from is not None for u in cluster.updates[1])


# --- 11. Removing the leader ---


def test_removing_leader_of_two_leaves_survivor_available() -> None:
    cluster = Cluster((1, 2))
    cluster.elect(1)
    assert isinstance(cluster.step(1, change([2])).results[0], Appended)
    cluster.run(1500)
    assert cluster.leaders() == [2]
    cluster.propose(2, b"alone")
    assert cluster.commands(2) == [b"alone"]


def test_demoted_leader_does_not_count_itself() -> None:
    cluster = Cluster((1, 2, 3))
    leader = cluster.elect(1)
    cluster.partition(1, 2)
    cluster.step(1, change([2, 3], [1]))
    cluster.deliver_all()
    index = leader.log.last.index
    assert leader.commit_index < index, "only one of the two remaining voters has the entry"
    cluster.heal()
    cluster.run(1500)
    assert leader.role is RaftRole.FOLLOWER
    assert len(cluster.leaders()) == 1
    assert min(cluster.nodes[m].commit_index for m in (1, 2, 3)) >= index


def test_leader_restart_during_its_demotion_does_not_block_cluster() -> None:
    cluster = Cluster((1, 2))
    cluster.elect(1)
    cluster.step(1, change([2], [1]))
    cluster.propose(1, b"x")
    cluster.in_flight.clear()
    cluster.start(1)  # It has the longer log, but is not a voter in its latest configuration.
    cluster.run(4000)
    assert cluster.leaders() == [2]
    assert cluster.commands(2) == [b"x"]


# --- 12. Election liveness ---


def test_longer_log_wins_against_higher_term_with_shorter_log() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.partition(1, 2)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.stop(1)
    cluster.heal()
    state = cluster.disks[3].hard_state
    cluster.disks[3].hard_state = HardState(9, 0, state.commit, state.match, state.matches)
    cluster.start(3)
    cluster.run(4000)
    assert cluster.leaders() == [2]
    assert cluster.commands(3) == [b"x"]


@pytest.mark.parametrize(
    ("kind", "lost"),
    [
        ("3 hears nobody", {(1, 3), (2, 3)}),
        ("3 is heard by nobody", {(3, 1), (3, 2)}),
        ("3 and the leader do not meet", {(1, 3), (3, 1)}),
        ("3 does not hear the leader", {(1, 3)}),
    ],
)
def test_partial_partitions_never_depose_healthy_leader(kind: str, lost: set[tuple[int, int]]) -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    term = leader.term
    cluster.is_partitioned = lambda source, target: (source, target) in lost
    cluster.run(5000)
    cluster.heal()
    cluster.run(2000)
    assert cluster.leaders() == [1], kind
    assert leader.term == term


# --- 13. Installing segments ---


def behind_segments(slow: bool = False) -> Cluster:
    """Nodes 1 and 2 commit ten commands and compact their logs while node 3 is partitioned."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.partition(1, 2)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.deliver_all()
    cluster.run(200)
    for machine in (1, 2):
        cluster.compact(machine, 10)
    assert cluster.nodes[1].commit_index == 12
    if slow:
        cluster.slow_disks = {3}
    return cluster


def test_follower_behind_compacted_log_catches_up() -> None:
    cluster = behind_segments()
    cluster.heal()
    for disk in cluster.disks.values():
        disk.lowest_read = 99
    cluster.run(300)
    assert {u.fetch.index for u in cluster.updates[3] if u.fetch} == {10}
    assert cluster.nodes[3].commit_index < 10
    assert cluster.nodes[1].role is RaftRole.LEADER, "a follower keeps replying while it downloads"
    update = cluster.fetch(3, 2, 10)
    assert update.install is not None
    assert update.hard_state is not None
    assert (update.install.index, update.hard_state.commit, update.hard_state.match.index) == (10, 10, 10)
    cluster.deliver_all()
    assert all(cluster.disks[m].lowest_read > 10 for m in (1, 3)), "the core reads only above the base"
    cluster.run(100)
    assert cluster.commands(3) == [b"%d" % n for n in range(10)]
    assert cluster.nodes[3].configuration == configuration([1, 2, 3])
    cluster.start(3)
    cluster.propose(1, b"more")
    cluster.run(300)
    assert cluster.commands(3)[-1:] == [b"more"]


def test_installing_segments_discards_conflicting_suffix() -> None:
    """Node 3, a former leader, has twenty unreplicated entries, including a configuration."""
    cluster = Cluster()
    cluster.elect(3)
    cluster.in_flight.clear()
    cluster.propose(3, *(b"lost %d" % n for n in range(19)))
    assert isinstance(cluster.step(3, change([1, 2, 3], [4])).results[0], Appended)
    cluster.in_flight.clear()
    cluster.partition(1, 2)
    cluster.elect(1)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.deliver_all()
    cluster.run(200)
    for machine in (1, 2):
        cluster.compact(machine, 11)
    cluster.heal()
    cluster.run(300)
    assert cluster.nodes[3].log.last.index > 11
    cluster.slow_disks = {3}
    update = cluster.fetch(3, 1, 11)
    assert update.truncate_from == 12
    assert cluster.nodes[3].log.stable_index < 11, "the install is not durable yet"
    assert not cluster.take(AppendReply)
    cluster.fsync(3)
    assert [m.index for _, _, m in cluster.take(AppendReply)] == [11]
    assert cluster.nodes[3].log.stable_index == 11
    assert cluster.nodes[3].configuration == configuration([1, 2, 3])
    cluster.slow_disks.clear()
    cluster.start(3)
    cluster.run(500)
    assert cluster.commands(3) == [b"%d" % n for n in range(10)]
    assert cluster.leaders() == [1]


def test_installing_segments_keeps_matching_suffix() -> None:
    """Node 3 has every entry, but crashed before it persisted the commit index."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.deliver_all()
    state = cluster.disks[3].hard_state
    cluster.disks[3].hard_state = HardState(state.term, state.vote, 1, state.match, state.matches)
    cluster.start(3)
    cluster.compact(1, 10)
    last = cluster.nodes[3].log.last
    message = InstallSegments(cluster.nodes[1].term, 7, cluster.disks[1].base, ())
    update = cluster.receive(1, 3, message)
    assert update.fetch is None
    assert cluster.nodes[3].commit_index == 10
    assert [(m.ok, m.index, m.round) for _, _, m in cluster.take(AppendReply)] == [(True, 10, 7)]
    update = cluster.fetch(3, 1, 10)
    assert update.install is None
    assert cluster.nodes[3].log.last == last


def test_stale_segments_never_roll_back_log() -> None:
    cluster = behind_segments()
    cluster.heal()
    cluster.run(300)
    cluster.fetch(3, 1, 10)
    cluster.run(200)
    raft = cluster.nodes[3]
    cluster.compact(3, 11)
    before = (raft.commit_index, raft.log.last)
    assert before[0] == 12
    for index in (5, 10):
        update = cluster.fetch(3, 1, index)
        assert update.install is None
        assert update.truncate_from is None
        late = InstallSegments(raft.term, 0, replace(raft.log.base, index=index), ())
        update = cluster.receive(1, 3, late)
        assert update.fetch is None
        assert [(m.ok, m.index) for _, _, m in cluster.take(AppendReply) if m.prev_index == index][-1:] == [
            (True, 12)
        ]
    assert (raft.commit_index, raft.log.last) == before


def test_segments_conflicting_with_commit_are_reported_not_fetched() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.run(200)
    raft = cluster.nodes[3]
    other = replace(raft.log.position(raft.commit_index), head=bytes(32))
    update = cluster.receive(1, 3, InstallSegments(raft.term, 0, other, ()))
    assert update.fetch is None
    assert update.divergence is not None
    assert (update.divergence.leader, update.divergence.index) == (1, raft.commit_index)
    assert not cluster.take(AppendReply)


def test_compaction_during_download_triggers_another_download() -> None:
    cluster = behind_segments()
    cluster.heal()
    cluster.run(300)
    cluster.compact(1, 12)
    cluster.fetch(3, 2, 10)
    cluster.run(200)
    assert cluster.nodes[3].commit_index == 10
    fetches = [u.fetch.index for u in cluster.updates[3] if u.fetch]
    assert fetches[-1] == 12
    cluster.fetch(3, 1, 12)
    cluster.run(200)
    assert cluster.nodes[3].commit_index == 12


# --- 14. Asynchronous writes ---


def test_late_fsync_does_not_mark_replacement_entries_stable() -> None:
    cluster = Cluster()
    cluster.elect(1)
    follower, disk = cluster.nodes[2], cluster.disks[2]
    cluster.slow_disks = {2}
    cluster.partition(1, 2)
    cluster.propose(1, b"old 1", b"old 2")
    cluster.deliver_all()
    first = disk.pending[-1].seq
    cut = follower.log.last.index - 1
    cluster.partition(3)
    cluster.slow_disks = {2}
    cluster.stop(1)
    rival = Cluster()  # Same genesis, so its later leader's entries fit this log.
    rival.elect(1)
    rival.partition(3, 2)
    rival.elect(3)
    message = append(rival, 3, cut - 1, cut, 1)
    update = cluster.receive(3, 2, message)
    assert update.truncate_from == cut
    cluster.take(AppendReply)
    while disk.pending and disk.pending[0].seq <= first:
        cluster.step(2, Persisted(disk.complete()))
    assert follower.log.stable_index == cut - 1
    assert not cluster.take(AppendReply), "nothing is acknowledged that is not durable"
    cluster.fsync(2)
    assert [m.index for _, _, m in cluster.take(AppendReply) if m.ok] == [cut]
    assert follower.log.stable_index == cut


def test_reappended_entry_is_stable_only_after_new_write() -> None:
    """etcd's ABA problem: x is written, truncated and appended again with the same index and term."""
    cluster = Cluster()
    cluster.elect(1)
    raft = cluster.nodes[2]
    cluster.slow_disks = {2}
    cluster.partition(1, 2)
    cluster.propose(1, b"x")
    [(_, _, x)] = cluster.take(AppendEntries, target=2)
    rival = Cluster()
    rival.elect(1)
    rival.partition(3, 2)
    rival.elect(3)
    index = x.prev_index + 1
    cluster.receive(1, 2, x)
    writes = [cluster.disks[2].pending[-1].seq]
    cluster.receive(3, 2, append(rival, 3, index - 1, index, 1))
    writes.append(cluster.disks[2].pending[-1].seq)
    again = AppendEntries(raft.term + 1, 0, x.prev_index, x.prev_term, x.prev_head, 1, (), x.entries)
    # The leader that created x has been re-elected and has not appended anything yet.
    cluster.receive(1, 2, again)
    last = cluster.disks[2].pending[-1].seq
    assert raft.log.position(index).term == x.entries[0].term
    for seq in writes:
        cluster.step(2, Persisted(seq))
        assert raft.log.stable_index < index
        assert not [m for _, _, m in cluster.take(AppendReply) if m.ok]
    cluster.step(2, Persisted(last))
    assert raft.log.stable_index == index
    with pytest.raises(RaftError):
        cluster.step(2, Persisted(last + 1))


def test_out_of_order_write_completions_release_all_replies() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks = {2}
    for payload in (b"x", b"y"):
        cluster.propose(1, payload)
        cluster.deliver_all()
    disk = cluster.disks[2]
    early, late = disk.complete(), disk.complete()
    cluster.step(2, Persisted(late))
    cluster.step(2, Persisted(early))
    last = cluster.nodes[2].log.last.index
    assert cluster.nodes[2].log.stable_index == last
    assert max(m.index for _, _, m in cluster.take(AppendReply)) == last


# --- 15. Disk loss and system suspend ---


def test_wiped_follower_is_excluded_from_quorum_until_caught_up() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.disks[3] = Disk()
    cluster.start(3)
    cluster.partition(1, 3)
    cluster.propose(1, b"y")
    index = leader.log.last.index
    [(_, _, message)] = cluster.take(AppendEntries, target=3)
    cluster.take(AppendEntries)
    cluster.receive(1, 3, message)
    [(_, _, reply)] = cluster.take(AppendReply)
    assert cluster.receive(3, 1, reply).regressed == [3]
    assert [peer.is_intact for peer in leader.peer_statuses() if peer.machine == 3] == [False]
    assert leader.commit_index < index
    cluster.run(300)
    assert leader.role is RaftRole.LEADER
    assert [peer.is_intact for peer in leader.peer_statuses() if peer.machine == 3] == [True]
    assert leader.commit_index == index
    assert cluster.commands(1) == [b"x", b"y"]


def test_rolled_back_voter_cannot_help_elect_a_leader() -> None:
    """Node 2 lacks an entry but knows that 3 acknowledged it. Node 3 is rolled back while 1 is down."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"before")
    cluster.deliver_all()
    cluster.run(200)
    image = cluster.disks[3].copy()
    cluster.partition(1, 3)
    cluster.propose(1, b"committed")
    cluster.deliver_all()
    leader = cluster.nodes[1]
    assert cluster.commands(1) == [b"before", b"committed"]
    cluster.heal()
    last = leader.log.last
    known = tuple(VoterMatch(m, MatchIndex(last.term, last.index)) for m in (1, 3))
    heartbeat = AppendEntries(last.term, 0, last.index, last.term, last.head, last.index, known, ())
    cluster.receive(1, 2, heartbeat)  # The entries themselves are lost.
    cluster.stop(1)
    cluster.in_flight.clear()
    cluster.disks[3] = image
    cluster.start(3)
    cluster.run(6000)
    assert cluster.leaders() == []
    cluster.start(1)
    cluster.run(4000)
    assert len(cluster.leaders()) == 1
    assert all(cluster.commands(machine) == [b"before", b"committed"] for machine in (1, 2, 3))


def test_voter_that_learns_of_its_rollback_stops_voting() -> None:
    """Node 1 reports node 3's earlier match to it and then crashes. Node 2 is unaware of the rollback."""
    cluster = Cluster()
    cluster.elect(1)
    image = cluster.disks[3].copy()
    cluster.partition(1, 3)
    cluster.propose(1, b"committed")
    cluster.deliver_all()
    cluster.disks[3] = image
    cluster.start(3)
    cluster.propose(1, b"more")
    [(_, _, message)] = cluster.take(AppendEntries, target=3)
    assert cluster.receive(1, 3, message).regressed == [3]
    cluster.stop(1)
    cluster.in_flight.clear()
    cluster.heal()
    cluster.run(5000)
    assert cluster.leaders() == []
    cluster.start(1)
    cluster.run(4000)
    assert cluster.commands(3) == [b"committed", b"more"]


@pytest.mark.parametrize("voted", [False, True])
def test_delayed_vote_request_is_not_mistaken_for_regression(voted: bool) -> None:
    """Node 3 knows node 1's newer match but lacks its entries. If `voted`, the request is a duplicate."""
    cluster = Cluster()
    cluster.campaign(1)
    late = []
    while cluster.leaders() != [1]:
        late += cluster.take(RequestVote, target=3)
        cluster.receive(*cluster.in_flight.pop(0))
    if voted:
        assert cluster.receive(*late[-1]).hard_state
    cluster.take(AppendEntries, target=3)
    cluster.deliver_all()
    cluster.now += RaftSettings().heartbeat_ms
    cluster.step(1)
    [heartbeat] = cluster.take(AppendEntries, target=3)
    cluster.receive(*heartbeat)
    cluster.stop(1)
    if voted:
        cluster.start(3)
    while cluster.nodes[3].role is RaftRole.FOLLOWER:
        cluster.now += 100
        cluster.step(3)
    assert cluster.receive(*late[-1], cluster.boot_id(1)).regressed == []


def test_time_jump_after_suspend_starts_no_election() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    term = leader.term
    for machine in (2, 3):
        cluster.now += 60_000
        cluster.step(machine)
        assert cluster.nodes[machine].role is RaftRole.FOLLOWER
    assert not cluster.take(RequestVote)
    cluster.step(1)
    assert leader.role is RaftRole.LEADER, "a local stall must not count as loss of quorum"
    cluster.run(1000)
    assert cluster.leaders() == [1]
    assert leader.term == term


def test_read_after_suspend_requires_fresh_round() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.partition(2, 3)
    cluster.favour(2)
    for _ in range(3000 // 10):  # Node 1 is suspended.
        cluster.now += 10
        for machine in (2, 3):
            cluster.step(machine)
        cluster.deliver_all()
    assert len(cluster.leaders()) == 2
    cluster.heal()
    cluster.step(1, ReadIndex(7))
    cluster.run(1000)
    assert not any(update.read_states for update in cluster.updates[1])
    assert cluster.nodes[1].role is RaftRole.FOLLOWER


def test_unknown_earlier_boot_does_not_replace_current_one() -> None:
    cluster = Cluster()
    cluster.elect(1)
    for _ in range(3):
        cluster.start(2)
    cluster.run(300)
    own_match = NO_MATCH
    cluster.receive(
        2, 1, AppendReply(cluster.nodes[1].term, 0, True, 1, 1, own_match), BootId(3, b"never heard of")
    )
    cluster.partition(1, 2)
    cluster.propose(1, b"x")
    cluster.run(300)
    assert cluster.commands(1) == [b"x"]
    assert server(2) in cluster.nodes[1].configuration.voters


def test_leader_is_accepted_despite_stale_incarnation_in_configuration() -> None:
    """Node 3 was offline while node 1 was wiped, returned as a new incarnation and was elected."""
    cluster = Cluster()
    cluster.elect(1)
    raft = cluster.nodes[3]
    last = raft.log.last
    heartbeat = AppendEntries(raft.term + 1, 0, last.index, last.term, last.head, 1, (), ())
    new_incarnation = Server(1, bytes(16))
    cluster.step(3, Receive(new_incarnation, BootId(9, b""), heartbeat))
    assert raft.leader == 1
    assert raft.term == heartbeat.term
    cluster.step(3, Receive(new_incarnation, BootId(9, b""), RequestVote(99, False, True, 99, 99, NO_MATCH)))
    assert raft.term == heartbeat.term, "its vote requests are still ignored"
