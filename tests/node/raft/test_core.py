"""Normal operation and limits of the Raft core."""

from collections.abc import Sequence

import pytest

from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import (
    Appended,
    BootId,
    CommitReported,
    IgnoreLeader,
    Persisted,
    PersistedState,
    Propose,
    ProposeConfiguration,
    RaftError,
    RaftRole,
    RaftSettings,
    Receive,
    Rejected,
    RejectReason,
    SetClock,
    SetEligible,
    TransferLeadership,
    Unreachable,
)
from lms_desktop.protocol.consensus import (
    MAX_VOTERS,
    NO_MATCH,
    AppendEntries,
    AppendReply,
    EntryType,
    HardState,
    MatchIndex,
    Message,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    VoteReply,
)
from lms_desktop.wire import decode, encode
from tests.node.raft.cluster import Cluster, FixedTimeouts, configuration, server
from tests.node.raft.disk import Disk, chain, configuration_of


def reasons(results: Sequence[object]) -> list[RejectReason | None]:
    return [result.reason if isinstance(result, Rejected) else None for result in results]


def test_sole_voter_leads_immediately_and_commits_on_fsync() -> None:
    cluster = Cluster((1,))
    cluster.step(1)
    raft = cluster.nodes[1]
    assert raft.role is RaftRole.LEADER
    cluster.slow_disks = {1}
    cluster.propose(1, b"x")
    assert cluster.commands(1) == []
    cluster.fsync(1)
    assert cluster.commands(1) == [b"x"]


def test_sole_voter_leads_only_once_its_vote_is_durable() -> None:
    cluster = Cluster((1,), (2,))
    cluster.slow_disks = {1}
    for _ in range(5):
        cluster.step(1)
    assert cluster.leaders() == []
    assert cluster.nodes[1].term == 2
    assert not cluster.in_flight
    cluster.fsync(1)
    assert cluster.leaders() == [1]


def test_own_vote_from_earlier_campaign_is_not_counted() -> None:
    cluster = Cluster((1,), settings=RaftSettings(slow_write_ms=60_000))  # The election does not wait.
    cluster.slow_disks = {1}
    cluster.step(1)
    cluster.idle(1200)
    disk = cluster.disks[1]
    assert len(disk.pending) == 2
    cluster.step(1, Persisted(disk.complete()))
    assert cluster.leaders() == []
    cluster.fsync(1)
    assert cluster.leaders() == [1]


def test_leader_replicates_before_fsync_but_counts_itself_after() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.slow_disks = {1}
    before = leader.commit_index
    update = cluster.propose(1, b"x")
    assert [target for target, _ in update.messages] == [2, 3]
    assert update.messages[0][1] is update.messages[1][1], "one message, encoded once"
    cluster.partition(1, 2)
    cluster.deliver_all()
    assert leader.commit_index == before, "only one of three has the entry on disk"
    cluster.fsync(1)
    assert leader.commit_index == before + 1


def test_two_followers_commit_while_leader_disk_hangs() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.slow_disks = {1}
    cluster.propose(1, b"x")
    cluster.deliver_all()
    assert cluster.commands(1) == [b"x"]
    assert leader.log.stable_index < leader.commit_index


def test_follower_acknowledges_after_fsync() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.slow_disks = {2}
    cluster.propose(1, b"x")
    cluster.deliver_all()
    update = cluster.updates[2][-1]
    assert update.seq
    assert update.hard_state is not None
    assert update.hard_state.match.index == update.entries[-1].index, "its own match is in the same write"
    assert not cluster.take(AppendReply)
    cluster.fsync(2)
    assert [m.ok for _, _, m in cluster.take(AppendReply)] == [True]


def test_deferred_acknowledgement_is_dropped_on_new_term() -> None:
    cluster = Cluster((1, 2, 3, 4, 5))
    cluster.elect(1)
    cluster.slow_disks = {5}
    cluster.partition(1, 5)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.partition(2, 3, 4)
    cluster.elect(2)
    cluster.partition(2, 3, 4, 5)
    cluster.run(200)
    old = cluster.nodes[1].term
    cluster.in_flight.clear()
    cluster.fsync(5)
    replies = [m for _, _, m in cluster.take(AppendReply)]
    assert replies
    assert all(m.term > old for m in replies)


def test_proposals_in_one_step_share_one_batch_and_write() -> None:
    cluster = Cluster()
    cluster.elect(1)
    proposals = [Propose([(EntryType.COMMAND, 0, b"%d" % n)]) for n in range(64)]
    update = cluster.step(1, *proposals)
    assert len(update.results) == 64
    assert len(update.entries) == 64
    assert [type(m) for _, m in update.messages] == [AppendEntries, AppendEntries]
    first = [a.first_index for a in update.results if isinstance(a, Appended)]
    assert first == list(range(first[0], first[0] + 64))


def test_batches_and_in_flight_window_are_bounded() -> None:
    cluster = Cluster((1, 2))
    cluster.elect(1)
    update = cluster.propose(1, *[b"x"] * 3000)
    sent = [m for _, m in update.messages if isinstance(m, AppendEntries)]
    assert [len(m.entries) for m in sent] == [256] * 8
    cluster.deliver_all()
    cluster.run(100)
    assert len(cluster.commands(2)) == 3000
    big = cluster.propose(1, *[bytes(100_000)] * 5)
    sizes = [sum(len(e.payload) for e in m.entries) for _, m in big.messages if isinstance(m, AppendEntries)]
    assert sizes == [200_000, 200_000, 100_000]


def test_follower_rejects_requests_with_leader_hint() -> None:
    cluster = Cluster()
    cluster.elect(1)
    results = cluster.step(
        2,
        Propose([(EntryType.COMMAND, 0, b"x")]),
        ProposeConfiguration(configuration([1, 2]), 1, 0),
        TransferLeadership(),
    ).results
    assert [(a.reason, a.leader) for a in results if isinstance(a, Rejected)] == [
        (RejectReason.NOT_LEADER, 1)
    ] * 3


def test_only_commands_are_proposed() -> None:
    cluster = Cluster()
    cluster.elect(1)
    with pytest.raises(RaftError, match="only commands"):
        cluster.step(1, Propose([(EntryType.CONFIG, 0, b"")]))


def test_timestamps_decrease_only_at_clock_entries() -> None:
    cluster = Cluster((1,))
    cluster.step(1)
    for timestamp in (50, 40, 60):
        cluster.step(1, Propose([(EntryType.COMMAND, timestamp, b"x")]))
    raft = cluster.nodes[1]
    assert [e.timestamp for e in raft.entries(3, 6, 1 << 20)] == [50, 50, 60]
    cluster.step(1, SetClock(30, b""), Propose([(EntryType.COMMAND, 20, b"x")]))
    assert [e.timestamp for e in raft.entries(6, 8, 1 << 20)] == [30, 30]


def test_clock_entry_is_replicated_to_followers() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.step(1, Propose([(EntryType.COMMAND, 50, b"x")]))
    cluster.step(1, SetClock(30, b""))
    cluster.step(2, SetClock(10, b"a follower's"))
    cluster.deliver_all()
    assert {node.log.last for node in cluster.nodes.values()} == {cluster.nodes[1].log.last}
    assert cluster.nodes[2].log.last.timestamp == 30


def test_idle_follower_learns_commit_within_notice_delay() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.run(300)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.run(RaftSettings().commit_notice_ms + 10)
    assert cluster.commands(2) == cluster.commands(3) == [b"x"]


def test_follower_with_late_first_reply_learns_commit_promptly() -> None:
    cluster = Cluster()
    cluster.elect_without_replicating(1)
    for source, target, append in cluster.take(AppendEntries):
        cluster.receive(source, target, append)
    [(_, _, late)] = cluster.take(AppendReply, source=3)
    cluster.deliver_all()  # Node 2's reply commits the entry.
    cluster.now += RaftSettings().commit_notice_ms
    cluster.step(1)  # Node 3's heartbeat does not cover the entry yet.
    cluster.receive(3, 1, late)
    cluster.deliver_all()
    cluster.run(RaftSettings().commit_notice_ms)
    assert cluster.nodes[3].commit_index == cluster.nodes[1].commit_index == 2


def test_learner_replicates_but_never_votes_or_campaigns() -> None:
    cluster = Cluster((1, 2), (3,))
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.run(200)
    assert cluster.commands(3) == [b"x"]
    cluster.stop(1)
    cluster.run(4000)
    assert cluster.leaders() == []
    assert cluster.nodes[3].role is RaftRole.FOLLOWER


def test_late_joiner_is_served_from_disk_with_bounded_memory() -> None:
    settings = RaftSettings(window_entries=50, window_bytes=2000, max_batch_entries=16)
    cluster = Cluster((1,), settings=settings)
    cluster.step(1)
    for n in range(500):
        cluster.propose(1, b"%d" % n)
    assert len(cluster.nodes[1].log._entries) <= 51
    cluster.add(2)
    cluster.step(1, ProposeConfiguration(configuration([1], [2]), 1, 0))
    cluster.run(1000)
    assert cluster.commands(2) == [b"%d" % n for n in range(500)]
    assert cluster.nodes[2].configuration == configuration([1], [2])
    assert cluster.nodes[2].log.last == cluster.nodes[1].log.last


def test_leadership_transfer_needs_no_election_timeout() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    results = cluster.step(1, TransferLeadership(3)).results
    assert isinstance(results[0], Appended)
    assert reasons(cluster.propose(1, b"y").results) == [RejectReason.TRANSFERRING]
    started = cluster.now
    cluster.deliver_all()
    assert cluster.leaders() == [3]
    assert cluster.now == started
    assert cluster.commands(3) == [b"x"]


def test_failed_transfer_times_out_and_proposals_resume() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.is_partitioned = lambda source, target: target == 3
    cluster.step(1, TransferLeadership(3))
    cluster.run(600)
    assert leader.role is RaftRole.LEADER
    assert reasons(cluster.propose(1, b"y").results) == [None]


@pytest.mark.parametrize("target", [1, 4, 9, None])
def test_transfer_requires_another_voter(target: int | None) -> None:
    cluster = Cluster((1,), (4,))
    cluster.step(1)
    assert reasons(cluster.step(1, TransferLeadership(target)).results) == [RejectReason.NO_TARGET]


def test_timeout_now_is_accepted_only_from_current_leader() -> None:
    cluster = Cluster()
    term = cluster.elect(1).term
    cluster.receive(3, 2, TimeoutNow(term))
    cluster.receive(1, 2, TimeoutNow(term - 1))
    assert cluster.nodes[2].role is RaftRole.FOLLOWER


@pytest.mark.parametrize("voters", [(1, 2, 3), (1, 2, 3, 4, 5)])
@pytest.mark.parametrize("link_breaks", [False, True])
def test_staggered_campaigns_avoid_split_vote(voters: tuple[int, ...], link_breaks: bool) -> None:
    """This holds even when all followers draw the same random delay."""
    cluster = Cluster(voters, staggered=True)
    term = cluster.elect(2).term
    cluster.run(300)
    cluster.stop(2)
    for machine in cluster.nodes if link_breaks else ():
        cluster.step(machine, Unreachable(2))
    cluster.run(200 if link_breaks else 600)
    assert cluster.leaders() == [1]
    assert {raft.term for raft in cluster.nodes.values()} == {term + 1}


def test_second_follower_campaigns_if_first_is_down() -> None:
    cluster = Cluster((1, 2, 3, 4, 5), staggered=True)
    cluster.elect(2)
    cluster.run(300)
    cluster.stop(1)
    cluster.stop(2)
    cluster.run(700)
    assert cluster.leaders() == [3]


def test_follower_with_longer_log_campaigns_without_waiting() -> None:
    cluster = Cluster(staggered=True)
    cluster.elect(2)
    cluster.run(300)
    cluster.propose(2, b"a")
    cluster.take(AppendEntries, target=1)
    cluster.deliver_all()
    cluster.stop(2)
    cluster.run(600)
    assert cluster.leaders() == [3]
    assert cluster.commands(1) == [b"a"]


def test_a_leader_without_a_quorum_steps_down() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.partition(2, 3)
    cluster.run(700)
    assert leader.role is RaftRole.FOLLOWER
    assert leader.leader is None


def test_ineligible_leader_transfers_and_does_not_campaign() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.step(1, SetEligible(False))
    cluster.run(100)
    assert len(cluster.leaders()) == 1
    assert cluster.leaders() != [1]
    cluster.stop(cluster.leaders()[0])
    cluster.favour(1)
    cluster.run(3000)
    assert leader.role is not RaftRole.LEADER


def test_ignored_leader_is_ignored_for_rest_of_term() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    cluster.step(2, IgnoreLeader(1, leader.term))
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.run(2000)
    assert cluster.leaders() == [1], "one objector must not depose the leader"
    assert cluster.commands(3) == [b"x"]
    assert cluster.commands(2) == []


def test_majority_ignoring_leader_elects_another() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    for machine in (2, 3):
        cluster.step(machine, IgnoreLeader(1, leader.term))
    cluster.favour(2)
    cluster.run(3000)
    assert cluster.leaders() == [2]


def test_lost_appends_are_detected_by_next_heartbeat() -> None:
    cluster = Cluster()
    cluster.elect(1)
    for payload in (b"a", b"b", b"c"):
        cluster.propose(1, payload)
        if payload == b"b":
            cluster.in_flight.clear()
    cluster.deliver_all()
    cluster.run(300)
    assert cluster.commands(2) == cluster.commands(3) == [b"a", b"b", b"c"]


def test_sender_with_unexpected_incarnation_is_ignored() -> None:
    cluster = Cluster()
    leader = cluster.elect(1)
    other_incarnation = Server(1, bytes(16))
    message = AppendEntries(leader.term + 1, 0, 0, 0, bytes(32), 0, (), ())
    cluster.step(2, Receive(other_incarnation, BootId(1, b""), message))
    assert cluster.nodes[2].term == leader.term


def test_missing_committed_entries_fail_at_startup() -> None:
    stored = PersistedState(Disk(), HardState(term=3, commit=9), Position(4, 3, bytes(32), 0), ())
    with pytest.raises(RaftError, match="committed entries 5 to 9 are missing"):
        Raft(server(1), stored, chain, configuration_of, FixedTimeouts(), 0)


def test_matches_of_removed_voters_are_dropped() -> None:
    """Over time there can be more voters than fit in a message, since a wiped machine gets a new ID."""
    cluster = Cluster()
    leader = cluster.elect(1)
    for new_voter in range(4, 4 + MAX_VOTERS):
        cluster.add(new_voter)
        oldest = leader.configuration.voters[1].machine
        staying = [machine for machine in leader.voters if machine != oldest]
        for voters in ([*staying, oldest, new_voter], [*staying, new_voter]):
            result = cluster.step(1, ProposeConfiguration(configuration(voters), 1, 0)).results[0]
            assert isinstance(result, Appended)
            cluster.run(250)
        cluster.stop(oldest)
    voting = list(leader.voters)
    cluster.propose(1, b"x")
    cluster.run(300)
    for machine in voting:
        assert [record.machine for record in cluster.disks[machine].hard_state.matches] == voting
    for _, message in cluster.updates[1][-1].messages:
        assert decode(Message, encode(message), limit=1 << 20) == message
    assert cluster.commands(voting[-1]) == [b"x"]


def test_commit_index_change_needs_no_fsync() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.propose(1, b"x")
    cluster.deliver_all()
    cluster.run(300)
    advisory = [u for u in cluster.updates[2] if u.hard_state is not None and not u.seq]
    assert [u.hard_state.commit for u in advisory if u.hard_state][-1] == cluster.nodes[2].commit_index
    assert all(not u.entries for u in advisory)


def test_voter_that_missed_commits_of_its_leaders_term_causes_no_election() -> None:
    cluster = Cluster()
    cluster.elect(1)
    leader = cluster.nodes[1]
    term = leader.term
    cluster.partition(1, 2)
    cluster.propose(1, b"x")
    cluster.run(300)
    cluster.start(3)

    cluster.step(3, CommitReported(term, leader.commit_index))
    cluster.heal()
    cluster.run(1000)

    assert cluster.commands(3) == [b"x"]
    assert [raft.term for raft in cluster.nodes.values()] == [term] * 3


def test_voter_that_missed_a_change_of_leader_causes_no_election() -> None:
    cluster = Cluster()
    cluster.elect(1)
    cluster.stop(3)
    cluster.favour(2)
    cluster.start(1)  # The next morning, two of the three storage computers start first.
    cluster.start(2)
    leader = cluster.elect(2)
    term = leader.term
    cluster.start(3)

    cluster.step(3, CommitReported(term, leader.commit_index))
    cluster.run(3_000)

    assert cluster.nodes[3].commit_index == leader.commit_index
    assert [raft.term for raft in cluster.nodes.values()] == [term] * 3


def is_vote_granted(cluster: Cluster, voter: int, candidate: int, term: int) -> bool:
    """Restart the voter, so that only its disk counts, and request its vote for an up-to-date log."""
    cluster.start(voter)
    last = cluster.nodes[voter].log.last
    request = RequestVote(term, False, True, last.index, last.term, MatchIndex(last.term, last.index))
    cluster.receive(candidate, voter, request)
    ((_, _, reply),) = cluster.take(VoteReply, source=voter)
    return reply.granted


@pytest.mark.parametrize("knows_term", [False, True])
def test_voter_abstains_in_a_reported_term_in_which_it_may_have_lost_its_vote(knows_term: bool) -> None:
    cluster = Cluster()
    if knows_term:
        cluster.receive(1, 3, VoteReply(5, False, False, NO_MATCH))

    cluster.step(3, CommitReported(5, 10))

    assert not is_vote_granted(cluster, voter=3, candidate=2, term=5)
    assert is_vote_granted(cluster, voter=3, candidate=2, term=6)


def test_report_of_a_term_keeps_the_vote_that_was_cast_in_it() -> None:
    cluster = Cluster()
    assert is_vote_granted(cluster, voter=3, candidate=2, term=5)

    cluster.step(3, CommitReported(5, 10))

    assert cluster.disks[3].hard_state.vote == 2


def test_report_of_an_earlier_term_leaves_the_current_vote_free() -> None:
    cluster = Cluster()
    cluster.receive(1, 3, VoteReply(5, False, False, NO_MATCH))

    cluster.step(3, CommitReported(4, 10))

    assert is_vote_granted(cluster, voter=3, candidate=2, term=5)
