"""The fifteen corner cases that consensus implementations have fallen into, one test each or a few."""

from itertools import permutations

import pytest
from msgspec.structs import replace

from lms_desktop.node.raft.types import (
    Appended,
    Boot,
    Persisted,
    ProposeConfiguration,
    RaftError,
    RaftRole,
    ReadIndex,
    Receive,
    Rejected,
    RejectReason,
    Settings,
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
    """What `leader` would send after `prev`, up to and including `stop`."""
    raft = cluster.nodes[leader]
    before = raft.log.position(prev)
    entries = raft.entries(prev + 1, stop + 1, 1 << 20) if stop > prev else ()
    return AppendEntries(raft.term, 0, prev, before.term, before.head, commit, (), tuple(entries))


def change(voters: list[int], learners: list[int] | None = None) -> ProposeConfiguration:
    return ProposeConfiguration(configuration(voters, learners or []), 1, 0)


def reason(answer: object) -> RejectReason | None:
    return answer.reason if isinstance(answer, Rejected) else None


# --- 1 ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("durable", [False, True], ids=["crash before the write", "crash after it"])
def test_corner_01_one_vote_a_term_whenever_the_node_crashes(durable: bool) -> None:
    cluster = Cluster()
    cluster.idle(600)
    cluster.slow.add(3)
    update = cluster.receive(1, 3, vote_request(5))
    assert update.hard_state is not None
    assert (update.hard_state.term, update.hard_state.vote) == (5, 1), "term and vote are one write"
    assert not cluster.take(VoteReply), "the vote waits for the write"
    if durable:
        cluster.fsync(3)
        assert [m.granted for _, _, m in cluster.take(VoteReply)] == [True]
    cluster.start(3)
    cluster.slow.clear()
    assert cluster.nodes[3].term == (5 if durable else 1)
    cluster.idle(600)
    cluster.receive(2, 3, vote_request(5))
    assert [m.granted for _, _, m in cluster.take(VoteReply)] == [not durable]


# --- 2 ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("order", list(permutations((1, 2, 3))))
def test_corner_02_a_power_cut_of_all_loses_nothing_that_was_acknowledged(order: tuple[int, ...]) -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"a", b"b")
    cluster.settle()
    assert cluster.commands(1) == [b"a", b"b"]
    cluster.slow = {1, 2, 3}
    cluster.propose(1, b"not acknowledged")
    cluster.settle()
    for machine in order:
        cluster.stop(machine)
    cluster.slow.clear()
    for machine in order:
        cluster.start(machine)
        cluster.run(700)
    cluster.run(2000)
    assert len(cluster.leaders()) == 1
    for machine in order:
        assert cluster.commands(machine)[:2] == [b"a", b"b"]


def test_corner_02_what_the_leaders_own_disk_does_not_hold_is_not_acknowledged() -> None:
    """1 has a slow disk; 2 holds the command, 3 does not. The power of all fails, and 1 and 3 are back."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow = {1}
    cluster.only(1, 2)
    cluster.propose(1, b"x")
    cluster.settle()
    acknowledged = cluster.commands(1)
    assert acknowledged == []
    for machine in (1, 2, 3):
        cluster.stop(machine)
    cluster.slow.clear()
    cluster.heal()
    for machine in (1, 3):
        cluster.start(machine)
    cluster.run(2000)
    assert len(cluster.leaders()) == 1
    assert cluster.commands(cluster.leaders()[0])[: len(acknowledged)] == acknowledged


# --- 3 ---------------------------------------------------------------------------------------------------


def test_corner_03_a_follower_commits_only_what_this_append_verified() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.only(1, 3)
    cluster.propose(1, b"x", b"y")  # 3 holds them, 2 does not
    cluster.take(AppendReply)
    cluster.heal()
    last = cluster.nodes[1].log.last.index
    cluster.receive(1, 3, append(cluster, 1, last - 2, last, 2))
    cluster.receive(1, 3, append(cluster, 1, last - 2, last - 2, last))
    assert cluster.nodes[3].commit == last - 2, "an empty append verifies up to where it hangs"
    cluster.receive(1, 3, append(cluster, 1, last - 2, last - 1, last))
    assert cluster.nodes[3].commit == last - 1


# --- 4 ---------------------------------------------------------------------------------------------------


def test_corner_04_a_late_append_never_cuts_what_agrees() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x", b"y", b"z")
    cluster.settle()
    last = cluster.nodes[1].log.last.index
    for message in (append(cluster, 1, 2, 3, 2), append(cluster, 1, 1, 1, 1), append(cluster, 1, 1, 4, 1)):
        update = cluster.receive(1, 2, message)
        assert update.truncate_from is None
        assert update.divergence is None
        assert cluster.nodes[2].log.last.index == last
        verified = message.prev_index + len(message.entries)
        assert [(m.ok, m.index) for _, _, m in cluster.take(AppendReply)] == [(True, verified)]


def test_corner_04_a_conflict_at_or_below_the_commit_is_reported_and_cuts_nothing() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.settle()
    cluster.run(200)
    raft = cluster.nodes[2]
    index = raft.commit
    true = raft.entries(index, index + 1, 1)[0]
    before = raft.log.position(index - 1)
    head = chain(before.head, index, raft.term + 1, true.type, true.stamp, b"forged")
    forged = replace(true, term=raft.term + 1, payload=b"forged", head=head)
    message = AppendEntries(raft.term + 1, 0, index - 1, before.term, before.head, index, (), (forged,))
    update = cluster.receive(3, 2, message)
    assert update.truncate_from is None
    assert update.divergence is not None
    assert (update.divergence.index, update.divergence.leader) == (index, 3)
    assert cluster.commands(2) == [b"x"]


def test_corner_04_another_head_at_the_same_term_is_proof_even_above_the_commit() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    [sent] = cluster.take(AppendEntries, target=2)
    message = sent[2]
    cluster.receive(1, 2, message)
    assert cluster.nodes[2].commit < message.prev_index + 1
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
    assert not cluster.take(AppendReply), "nothing more is heard from that leader in that term"


# --- 5 ---------------------------------------------------------------------------------------------------


def test_corner_05_a_majority_for_an_entry_of_an_earlier_term_decides_nothing() -> None:
    """Figure 8 of the paper."""
    cluster = Cluster((1, 2, 3, 4, 5))
    cluster.elect(1)
    cluster.only(1, 2)
    cluster.propose(1, b"old")
    cluster.settle()
    index = cluster.nodes[1].log.last.index
    cluster.only(3, 4, 5)
    cluster.lead(5)  # its own first entry, at the same index, reaches nobody
    assert cluster.nodes[5].log.last.index == index
    cluster.only(1, 2, 3, 4)
    leader = cluster.lead(1)
    whole = cluster.take(AppendEntries)
    for machine in (2, 3):
        cluster.receive(1, machine, append(cluster, 1, index - 1, index, 1))
    for machine, _, reply in cluster.take(AppendReply):
        assert reply.ok
        cluster.receive(machine, 1, reply)
    assert leader.commit < index, "three of five hold it, and a later leader may still replace it"
    cluster.wire += whole
    cluster.settle()
    assert leader.commit == index + 1, "with an entry of its own term it is decided"
    cluster.heal()
    cluster.run(2000)
    assert all(cluster.commands(machine) == [b"old"] for machine in cluster.nodes)


# --- 6 ---------------------------------------------------------------------------------------------------


def test_corner_06_late_replies_of_earlier_terms_and_boots_change_nothing() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.settle()
    last, term = leader.log.last.index, leader.term
    own = MatchIndex(term, last)

    def match(machine: int) -> int:
        return next(peer.match for peer in leader.peers() if peer.machine == machine)

    cluster.receive(2, 1, AppendReply(term, 0, True, 1, 1, own))
    cluster.receive(2, 1, AppendReply(term, 0, False, 1, 0, own))
    assert match(2) == last
    earlier = cluster.session(2)
    cluster.start(2)
    cluster.receive(2, 1, AppendReply(term, 0, True, 1, 1, own))
    cluster.propose(1, b"y")
    cluster.take(AppendEntries)
    late = AppendReply(term, 0, True, last, last + 1, MatchIndex(term, last + 1))
    cluster.receive(2, 1, late, session=earlier)
    cluster.receive(3, 1, AppendReply(term - 1, 0, True, last, last + 1, own))
    assert match(3) == last
    assert match(2) == 1, "an earlier boot may have lost what it acknowledged"
    assert leader.commit == last


# --- 7 ---------------------------------------------------------------------------------------------------


def test_corner_07_a_new_leader_answers_no_read_before_it_has_committed_in_its_term() -> None:
    cluster = Cluster()
    cluster.lead(1)
    assert [reason(a) for a in cluster.step(1, ReadIndex(7)).answers] == [RejectReason.TERM_NOT_COMMITTED]
    cluster.settle()
    assert [type(a) for a in cluster.step(1, ReadIndex(7)).answers] == [Appended]


def test_corner_07_the_round_that_confirms_a_read_starts_after_it() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.step(1, ReadIndex(7))
    round_ = cluster.take(AppendEntries)
    index = leader.commit
    cluster.receive(3, 1, AppendReply(leader.term, 0, True, index, index, MatchIndex(leader.term, index)))
    assert not any(update.reads for update in cluster.updates[1]), "that answered an earlier round"
    cluster.wire += round_
    cluster.settle()
    assert [update.reads for update in cluster.updates[1] if update.reads] == [[(7, index)]]


def test_corner_07_a_late_append_of_an_earlier_term_is_answered_with_no_round_of_it() -> None:
    """1 leads two terms; in the first it had come to a later round than in the second."""
    cluster = Cluster()
    cluster.elect(1)
    for context in range(5):
        cluster.step(1, ReadIndex(context))
    late = [m for _, _, m in cluster.take(AppendEntries, target=3)][-1]
    cluster.wire.clear()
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
    assert not any(update.reads for update in cluster.updates[1])


def test_corner_07_a_leader_that_is_cut_off_confirms_no_read() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.only(2, 3)
    cluster.step(1, ReadIndex(7))
    cluster.run(3000)
    assert not any(update.reads for update in cluster.updates[1])
    assert cluster.nodes[1].role is not RaftRole.LEADER


# --- 8 ---------------------------------------------------------------------------------------------------


def test_corner_08_no_change_before_a_commit_of_the_term_and_one_at_a_time() -> None:
    cluster = Cluster((1, 2, 3), (4, 5))
    cluster.lead(1)
    first = change([1, 2, 3, 4], [5])
    assert reason(cluster.step(1, first).answers[0]) is RejectReason.TERM_NOT_COMMITTED
    cluster.settle()
    assert isinstance(cluster.step(1, first).answers[0], Appended)
    second = change([1, 2, 3, 4, 5])
    assert reason(cluster.step(1, second).answers[0]) is RejectReason.CHANGE_PENDING
    cluster.settle()
    assert isinstance(cluster.step(1, second).answers[0], Appended)


@pytest.mark.parametrize("wrong", [change([]), change([1, 4, 5]), change([1, 2, 3, 4, 5]), change([1, 2, 3])])
def test_corner_08_a_change_of_more_than_one_voter_is_refused(wrong: ProposeConfiguration) -> None:
    cluster = Cluster()
    cluster.elect(1)
    assert reason(cluster.step(1, wrong).answers[0]) is RejectReason.NOT_ALLOWED


# --- 9 and 10 --------------------------------------------------------------------------------------------


def rival_changes() -> Cluster:
    """1 has added 4 and told nobody; 2 leads after it, and commits the addition of 5."""
    cluster = Cluster()
    cluster.add(4)
    cluster.add(5)
    cluster.elect(1)
    assert isinstance(cluster.step(1, change([1, 2, 3, 4])).answers[0], Appended)
    cluster.wire.clear()
    cluster.only(2, 3, 5)
    cluster.lead(2)
    assert reason(cluster.step(2, change([1, 2, 3, 5])).answers[0]) is RejectReason.TERM_NOT_COMMITTED
    cluster.settle()
    assert isinstance(cluster.step(2, change([1, 2, 3, 5])).answers[0], Appended)
    cluster.settle()
    cluster.run(200)
    assert cluster.nodes[3].configuration == configuration([1, 2, 3, 5])
    return cluster


@pytest.mark.parametrize("reachable", [(1, 3, 4), (1, 4), (1, 2, 3, 4), (1, 3, 4, 5)])
def test_corner_09_rival_changes_never_make_two_leaders_in_a_term(reachable: tuple[int, ...]) -> None:
    cluster = rival_changes()
    cluster.only(*reachable)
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
def test_corner_10_cutting_an_uncommitted_configuration_brings_the_previous_one_back(
    restarted: bool,
) -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.settle()
    cluster.step(1, change([1, 2, 3], [4]))
    cluster.wire.clear()
    assert cluster.nodes[1].configuration == configuration([1, 2, 3], [4])
    if restarted:
        cluster.start(1)
        assert cluster.nodes[1].configuration == configuration([1, 2, 3], [4])
    cluster.only(2, 3)
    cluster.elect(2)
    cluster.heal()
    cluster.updates[1].clear()
    cluster.run(300)
    assert cluster.nodes[1].configuration == configuration([1, 2, 3])
    assert any(u.configuration == configuration([1, 2, 3]) for u in cluster.updates[1])
    assert any(u.truncate_from is not None for u in cluster.updates[1])


# --- 11 --------------------------------------------------------------------------------------------------


def test_corner_11_removing_the_leader_of_two_leaves_the_survivor_live() -> None:
    cluster = Cluster((1, 2))
    cluster.elect(1)
    assert isinstance(cluster.step(1, change([2])).answers[0], Appended)
    cluster.run(1500)
    assert cluster.leaders() == [2]
    cluster.propose(2, b"alone")
    assert cluster.commands(2) == [b"alone"]


def test_corner_11_a_demoted_leader_does_not_count_itself() -> None:
    cluster = Cluster((1, 2, 3))
    leader = cluster.elect(1)
    cluster.only(1, 2)
    cluster.step(1, change([2, 3], [1]))
    cluster.settle()
    index = leader.log.last.index
    assert leader.commit < index, "it and one other are no majority of the two that vote"
    cluster.heal()
    cluster.run(1500)
    assert leader.role is RaftRole.FOLLOWER
    assert len(cluster.leaders()) == 1
    assert min(cluster.nodes[m].commit for m in (1, 2, 3)) >= index


def test_corner_11_a_leaving_leader_that_loses_leadership_too_early_does_not_block_the_rest() -> None:
    cluster = Cluster((1, 2))
    cluster.elect(1)
    cluster.step(1, change([2], [1]))
    cluster.propose(1, b"x")
    cluster.wire.clear()
    cluster.start(1)  # its log is longer than 2's, and by its own configuration it no longer votes
    cluster.run(4000)
    assert cluster.leaders() == [2]
    assert cluster.commands(2) == [b"x"]


# --- 12 --------------------------------------------------------------------------------------------------


def test_corner_12_a_longer_log_of_a_lower_term_and_a_shorter_one_of_a_higher_elect_a_leader() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.only(1, 2)
    cluster.propose(1, b"x")
    cluster.settle()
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
def test_corner_12_bad_links_never_depose_a_healthy_leader(kind: str, lost: set[tuple[int, int]]) -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    term = leader.term
    cluster.cut = lambda source, target: (source, target) in lost
    cluster.run(5000)
    cluster.heal()
    cluster.run(2000)
    assert cluster.leaders() == [1], kind
    assert leader.term == term


# --- 13 --------------------------------------------------------------------------------------------------


def behind_segments(slow: bool = False) -> Cluster:
    """1 and 2 decided ten commands, and hold all of them in segments; 3 was away."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.only(1, 2)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.settle()
    cluster.run(200)
    for machine in (1, 2):
        cluster.compact(machine, 10)
    assert cluster.nodes[1].commit == 12
    if slow:
        cluster.slow = {3}
    return cluster


def test_corner_13_a_follower_behind_a_truncated_log_catches_up() -> None:
    cluster = behind_segments()
    cluster.heal()
    for disk in cluster.disks.values():
        disk.lowest_read = 99
    cluster.run(300)
    assert {u.fetch.index for u in cluster.updates[3] if u.fetch} == {10}
    assert cluster.nodes[3].commit < 10
    assert cluster.nodes[1].role is RaftRole.LEADER, "a follower that fetches still answers"
    update = cluster.fetch(3, 2, 10)
    assert update.install is not None
    assert update.hard_state is not None
    assert (update.install.index, update.hard_state.commit, update.hard_state.match.index) == (10, 10, 10)
    cluster.settle()
    assert all(cluster.disks[m].lowest_read > 10 for m in (1, 3)), "the core reads only above the base"
    cluster.run(100)
    assert cluster.commands(3) == [b"%d" % n for n in range(10)]
    assert cluster.nodes[3].configuration == configuration([1, 2, 3])
    cluster.start(3)
    cluster.propose(1, b"more")
    cluster.run(300)
    assert cluster.commands(3)[-1:] == [b"more"]


def test_corner_13_segments_over_a_conflicting_suffix_discard_it() -> None:
    """3 led, and holds twenty entries of its own that nobody else ever saw: one is a configuration."""
    cluster = Cluster()
    cluster.elect(3)
    cluster.wire.clear()
    cluster.propose(3, *(b"lost %d" % n for n in range(19)))
    assert isinstance(cluster.step(3, change([1, 2, 3], [4])).answers[0], Appended)
    cluster.wire.clear()
    cluster.only(1, 2)
    cluster.elect(1)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.settle()
    cluster.run(200)
    for machine in (1, 2):
        cluster.compact(machine, 11)
    cluster.heal()
    cluster.run(300)
    assert cluster.nodes[3].log.last.index > 11
    cluster.slow = {3}
    update = cluster.fetch(3, 1, 11)
    assert update.truncate_from == 12
    assert cluster.nodes[3].log.stable < 11, "what is not written yet vouches for nothing"
    assert not cluster.take(AppendReply)
    cluster.fsync(3)
    assert [m.index for _, _, m in cluster.take(AppendReply)] == [11]
    assert cluster.nodes[3].log.stable == 11
    assert cluster.nodes[3].configuration == configuration([1, 2, 3])
    cluster.slow.clear()
    cluster.start(3)
    cluster.run(500)
    assert cluster.commands(3) == [b"%d" % n for n in range(10)]
    assert cluster.leaders() == [1]


def test_corner_13_segments_keep_a_suffix_that_agrees() -> None:
    """3 holds everything, but its power failed before it learnt what is decided of it."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, *(b"%d" % n for n in range(10)))
    cluster.settle()
    state = cluster.disks[3].hard_state
    cluster.disks[3].hard_state = HardState(state.term, state.vote, 1, state.match, state.matches)
    cluster.start(3)
    cluster.compact(1, 10)
    last = cluster.nodes[3].log.last
    message = InstallSegments(cluster.nodes[1].term, 7, cluster.disks[1].base, ())
    update = cluster.receive(1, 3, message)
    assert update.fetch is None
    assert cluster.nodes[3].commit == 10
    assert [(m.ok, m.index, m.round) for _, _, m in cluster.take(AppendReply)] == [(True, 10, 7)]
    update = cluster.fetch(3, 1, 10)
    assert update.install is None
    assert cluster.nodes[3].log.last == last


def test_corner_13_stale_segments_never_roll_back() -> None:
    cluster = behind_segments()
    cluster.heal()
    cluster.run(300)
    cluster.fetch(3, 1, 10)
    cluster.run(200)
    raft = cluster.nodes[3]
    cluster.compact(3, 11)
    before = (raft.commit, raft.log.last)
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
    assert (raft.commit, raft.log.last) == before


def test_corner_13_segments_that_contradict_what_is_decided_are_reported_and_not_fetched() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.run(200)
    raft = cluster.nodes[3]
    other = replace(raft.log.position(raft.commit), head=bytes(32))
    update = cluster.receive(1, 3, InstallSegments(raft.term, 0, other, ()))
    assert update.fetch is None
    assert update.divergence is not None
    assert (update.divergence.leader, update.divergence.index) == (1, raft.commit)
    assert not cluster.take(AppendReply)


def test_corner_13_a_leader_that_compacts_meanwhile_asks_for_more() -> None:
    cluster = behind_segments()
    cluster.heal()
    cluster.run(300)
    cluster.compact(1, 12)
    cluster.fetch(3, 2, 10)
    cluster.run(200)
    assert cluster.nodes[3].commit == 10
    fetches = [u.fetch.index for u in cluster.updates[3] if u.fetch]
    assert fetches[-1] == 12
    cluster.fetch(3, 1, 12)
    cluster.run(200)
    assert cluster.nodes[3].commit == 12


# --- 14 --------------------------------------------------------------------------------------------------


def test_corner_14_a_late_fsync_never_vouches_for_what_replaced_its_entries() -> None:
    cluster = Cluster()
    cluster.elect(1)
    follower, disk = cluster.nodes[2], cluster.disks[2]
    cluster.slow = {2}
    cluster.only(1, 2)
    cluster.propose(1, b"old 1", b"old 2")
    cluster.settle()
    first = disk.pending[-1].seq
    cut = follower.log.last.index - 1
    cluster.only(3)
    cluster.slow = {2}
    cluster.stop(1)
    rival = Cluster()  # the same founding, so that its leader of a later term fits
    rival.elect(1)
    rival.only(3, 2)
    rival.elect(3)
    message = append(rival, 3, cut - 1, cut, 1)
    update = cluster.receive(3, 2, message)
    assert update.truncate_from == cut
    cluster.take(AppendReply)
    while disk.pending and disk.pending[0].seq <= first:
        cluster.step(2, Persisted(disk.complete()))
    assert follower.log.stable == cut - 1
    assert not cluster.take(AppendReply), "nothing is acknowledged that is not durable"
    cluster.fsync(2)
    assert [m.index for _, _, m in cluster.take(AppendReply) if m.ok] == [cut]
    assert follower.log.stable == cut


def test_corner_14_entries_that_come_back_are_stable_only_once_they_are_written_again() -> None:
    """x is written, cut, and appended again with the same index and term: the first write says nothing of the
    third (etcd's ABA case)."""
    cluster = Cluster()
    cluster.elect(1)
    raft = cluster.nodes[2]
    cluster.slow = {2}
    cluster.only(1, 2)
    cluster.propose(1, b"x")
    [(_, _, x)] = cluster.take(AppendEntries, target=2)
    rival = Cluster()
    rival.elect(1)
    rival.only(3, 2)
    rival.elect(3)
    index = x.prev_index + 1
    cluster.receive(1, 2, x)
    writes = [cluster.disks[2].pending[-1].seq]
    cluster.receive(3, 2, append(rival, 3, index - 1, index, 1))
    writes.append(cluster.disks[2].pending[-1].seq)
    again = AppendEntries(raft.term + 1, 0, x.prev_index, x.prev_term, x.prev_head, 1, (), x.entries)
    # x's leader of an earlier term won once more, in a later one, without an entry of its own yet
    cluster.receive(1, 2, again)
    last = cluster.disks[2].pending[-1].seq
    assert raft.log.position(index).term == x.entries[0].term
    for seq in writes:
        cluster.step(2, Persisted(seq))
        assert raft.log.stable < index
        assert not [m for _, _, m in cluster.take(AppendReply) if m.ok]
    cluster.step(2, Persisted(last))
    assert raft.log.stable == index
    with pytest.raises(RaftError):
        cluster.step(2, Persisted(last + 1))


def test_corner_14_completions_out_of_order_strand_nothing() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow = {2}
    for payload in (b"x", b"y"):
        cluster.propose(1, payload)
        cluster.settle()
    disk = cluster.disks[2]
    early, late = disk.complete(), disk.complete()
    cluster.step(2, Persisted(late))
    cluster.step(2, Persisted(early))
    last = cluster.nodes[2].log.last.index
    assert cluster.nodes[2].log.stable == last
    assert max(m.index for _, _, m in cluster.take(AppendReply)) == last


# --- 15 --------------------------------------------------------------------------------------------------


def test_corner_15_a_wiped_disk_counts_for_nothing_until_it_is_whole_and_the_leader_lives_on() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.settle()
    cluster.disks[3] = Disk()
    cluster.start(3)
    cluster.only(1, 3)
    cluster.propose(1, b"y")
    index = leader.log.last.index
    [(_, _, message)] = cluster.take(AppendEntries, target=3)
    cluster.take(AppendEntries)
    cluster.receive(1, 3, message)
    [(_, _, reply)] = cluster.take(AppendReply)
    assert cluster.receive(3, 1, reply).regressed == [3]
    assert [peer.whole for peer in leader.peers() if peer.machine == 3] == [False]
    assert leader.commit < index
    cluster.run(300)
    assert leader.role is RaftRole.LEADER
    assert [peer.whole for peer in leader.peers() if peer.machine == 3] == [True]
    assert leader.commit == index
    assert cluster.commands(1) == [b"x", b"y"]


def test_corner_15_a_disk_that_was_rolled_back_elects_nobody() -> None:
    """2 lacks what 1 and 3 committed, but heard that 3 acknowledged it. 3's disk is set back, 1 is off."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"before")
    cluster.settle()
    cluster.run(200)
    image = cluster.disks[3].copy()
    cluster.only(1, 3)
    cluster.propose(1, b"committed")
    cluster.settle()
    leader = cluster.nodes[1]
    assert cluster.commands(1) == [b"before", b"committed"]
    cluster.heal()
    last = leader.log.last
    known = tuple(VoterMatch(m, MatchIndex(last.term, last.index)) for m in (1, 3))
    heartbeat = AppendEntries(last.term, 0, last.index, last.term, last.head, last.index, known, ())
    cluster.receive(1, 2, heartbeat)  # the entries themselves are lost on the way
    cluster.stop(1)
    cluster.wire.clear()
    cluster.disks[3] = image
    cluster.start(3)
    cluster.run(6000)
    assert cluster.leaders() == []
    cluster.start(1)
    cluster.run(4000)
    assert len(cluster.leaders()) == 1
    assert all(cluster.commands(machine) == [b"before", b"committed"] for machine in (1, 2, 3))


def test_corner_15_who_was_told_that_it_forgot_votes_for_nobody() -> None:
    """3's disk is set back. 1 tells it what it had acknowledged, and dies; 2 knows of none of that."""
    cluster = Cluster()
    cluster.elect(1)
    image = cluster.disks[3].copy()
    cluster.only(1, 3)
    cluster.propose(1, b"committed")
    cluster.settle()
    cluster.disks[3] = image
    cluster.start(3)
    cluster.propose(1, b"more")
    [(_, _, message)] = cluster.take(AppendEntries, target=3)
    assert cluster.receive(1, 3, message).regressed == [3]
    cluster.stop(1)
    cluster.wire.clear()
    cluster.heal()
    cluster.run(5000)
    assert cluster.leaders() == []
    cluster.start(1)
    cluster.run(4000)
    assert cluster.commands(3) == [b"committed", b"more"]


@pytest.mark.parametrize("voted", [False, True])
def test_corner_15_a_request_that_comes_after_its_senders_appends_accuses_nobody(voted: bool) -> None:
    """3 does not hold what 1 appended; it was only told that 1 has acknowledged it. Where it has `voted`,
    the request is a late copy, and 3 has been restarted since."""
    cluster = Cluster()
    cluster.campaign(1)
    late = []
    while cluster.leaders() != [1]:
        late += cluster.take(RequestVote, target=3)
        cluster.receive(*cluster.wire.pop(0))
    if voted:
        assert cluster.receive(*late[-1]).hard_state
    cluster.take(AppendEntries, target=3)
    cluster.settle()
    cluster.now += Settings().heartbeat_ms
    cluster.step(1)
    [heartbeat] = cluster.take(AppendEntries, target=3)
    cluster.receive(*heartbeat)
    cluster.stop(1)
    if voted:
        cluster.start(3)
    while cluster.nodes[3].role is RaftRole.FOLLOWER:
        cluster.now += 100
        cluster.step(3)
    assert cluster.receive(*late[-1], cluster.session(1)).regressed == []


def test_corner_15_a_burst_of_time_after_sleep_starts_no_election() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    term = leader.term
    for machine in (2, 3):
        cluster.now += 60_000
        cluster.step(machine)
        assert cluster.nodes[machine].role is RaftRole.FOLLOWER
    assert not cluster.take(RequestVote)
    cluster.step(1)
    assert leader.role is RaftRole.LEADER, "after a stall of its own, the silence of others proves nothing"
    cluster.run(1000)
    assert cluster.leaders() == [1]
    assert leader.term == term


def test_corner_15_after_sleep_no_read_is_served_without_a_fresh_round() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.only(2, 3)
    cluster.favour(2)
    for _ in range(3000 // 10):  # 1 sleeps
        cluster.now += 10
        for machine in (2, 3):
            cluster.step(machine)
        cluster.settle()
    assert len(cluster.leaders()) == 2
    cluster.heal()
    cluster.step(1, ReadIndex(7))
    cluster.run(1000)
    assert not any(update.reads for update in cluster.updates[1])
    assert cluster.nodes[1].role is RaftRole.FOLLOWER


def test_a_session_of_an_unknown_earlier_boot_does_not_displace_the_present_one() -> None:
    cluster = Cluster()
    cluster.elect(1)
    for _ in range(3):
        cluster.start(2)
    cluster.run(300)
    own = NO_MATCH
    cluster.receive(2, 1, AppendReply(cluster.nodes[1].term, 0, True, 1, 1, own), Boot(3, b"never heard of"))
    cluster.only(1, 2)
    cluster.propose(1, b"x")
    cluster.run(300)
    assert cluster.commands(1) == [b"x"]
    assert server(2) in cluster.nodes[1].configuration.voters


def test_a_leader_is_heard_whatever_life_of_it_an_old_configuration_names() -> None:
    """4 was away while 1 was wiped, came back in a new life, and was elected: its own log says otherwise."""
    cluster = Cluster()
    cluster.elect(1)
    raft = cluster.nodes[3]
    last = raft.log.last
    heartbeat = AppendEntries(raft.term + 1, 0, last.index, last.term, last.head, 1, (), ())
    reborn = Server(1, bytes(16))
    cluster.step(3, Receive(reborn, Boot(9, b""), heartbeat))
    assert raft.leader == 1
    assert raft.term == heartbeat.term
    cluster.step(3, Receive(reborn, Boot(9, b""), RequestVote(99, False, True, 99, 99, NO_MATCH)))
    assert raft.term == heartbeat.term, "its votes are another matter"
