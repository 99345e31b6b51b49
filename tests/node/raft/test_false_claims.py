"""Impossible claims from a peer change neither volatile nor durable state."""

import pytest
from msgspec.structs import replace

from lms_desktop.node.consensus.validation import MAX_TERMS_PER_MS, is_term_plausible
from lms_desktop.protocol.consensus import (
    EARLIEST_PLAUSIBLE_MS,
    LOG_START,
    NO_MATCH,
    AppendEntries,
    AppendReply,
    Entry,
    EntryType,
    InstallSegments,
    MatchIndex,
    Message,
    Position,
    RequestVote,
    TimeoutNow,
    VoteReply,
    VoterMatch,
)
from lms_desktop.school.deadlines import DAY
from tests.node.raft.cluster import Cluster
from tests.node.raft.disk import chain

FAR = 1 << 61
OUTSIDER = 9
"""An enrolled machine that is in no configuration."""


def idle_cluster() -> Cluster:
    """Return a three-node cluster led by node 1, with no messages in flight."""
    cluster = Cluster()
    cluster.elect(1)
    cluster.run(200)
    cluster.in_flight.clear()
    return cluster


@pytest.mark.parametrize("segments", [False, True])
@pytest.mark.parametrize("claim", ["acknowledged", "committed or appended"])
def test_message_referring_to_future_term_is_ignored(claim: str, segments: bool) -> None:
    cluster = idle_cluster()
    term, last = cluster.nodes[2].term + 1, cluster.nodes[2].log.last
    matches = tuple(VoterMatch(machine, MatchIndex(FAR, FAR)) for machine in (1, 2, 3))
    entry = Entry(
        last.index + 1, FAR, EntryType.NOOP, 0, b"", chain(last.head, last.index + 1, FAR, 0, 0, b"")
    )
    fields = (matches, ()) if claim == "acknowledged" else ((), (entry,))
    message: Message = AppendEntries(term, 1, last.index, last.term, last.head, 0, *fields)
    if segments:
        position = Position(last.index, last.term, last.head, 0) if fields[0] else entry.position
        message = InstallSegments(term, 1, position, fields[0])
    before = cluster.disks[2].hard_state
    assert cluster.receive(3, 2, message).fetch is None
    assert cluster.nodes[2].term == term - 1
    assert cluster.disks[2].hard_state == before
    cluster.stop(1)
    cluster.elect(2)


@pytest.mark.parametrize("terms", [0, FAR])
def test_match_beyond_leaders_log_is_ignored(terms: int) -> None:
    """Recording it would mark that voter as regressed forever."""
    cluster = idle_cluster()
    term = cluster.nodes[1].term
    cluster.receive(3, 1, AppendReply(term, 0, False, 0, 0, MatchIndex(term + terms, FAR)))
    cluster.propose(1, b"a")
    cluster.run(200)
    assert cluster.commands(3) == [b"a"]
    cluster.stop(1)
    cluster.elect(3)


@pytest.mark.parametrize("terms", [{1: 1, 2: FAR}, {1: 1, 2: FAR >> 20, 3: FAR}])
def test_voters_with_widely_different_terms_converge(terms: dict[int, int]) -> None:
    cluster = Cluster()
    for machine in (1, 2, 3):
        cluster.stop(machine)
    for machine, term in terms.items():
        cluster.disks[machine].force_term(term)
        cluster.start(machine)
    cluster.run(5_000)
    assert len(cluster.leaders()) == 1
    assert len({raft.term for raft in cluster.nodes.values()}) == 1


def test_term_is_accepted_only_if_plausible() -> None:
    cluster = idle_cluster()
    raft, now = cluster.nodes[1], EARLIEST_PLAUSIBLE_MS + 1_000
    reached = now * MAX_TERMS_PER_MS
    assert is_term_plausible(raft, reached, now)
    assert not is_term_plausible(raft, reached + 1, now)
    assert not is_term_plausible(raft, (1 << 63) - 1, now)
    # Further elections remain possible even if the clock stops or goes back.
    cluster.receive(2, 1, VoteReply(reached, False, False, NO_MATCH))
    assert is_term_plausible(raft, reached + 1, 0)
    # The term space lasts for at least 200 years.
    assert (EARLIEST_PLAUSIBLE_MS + 200 * 365 * DAY) * MAX_TERMS_PER_MS < 1 << 63


# --- Unsolicited messages ---


@pytest.fixture
def with_outsider() -> Cluster:
    """An idle cluster plus a machine that is in no configuration."""
    cluster = idle_cluster()
    cluster.add(OUTSIDER)
    return cluster


@pytest.mark.parametrize("machine", [1, 2])
@pytest.mark.parametrize("leap", [1, FAR])
@pytest.mark.parametrize(
    "message",
    [
        RequestVote(0, False, False, FAR, FAR, NO_MATCH),
        RequestVote(0, False, True, FAR, FAR, NO_MATCH),
        VoteReply(0, False, False, NO_MATCH),
        AppendReply(0, 1, False, 0, 0, NO_MATCH),
        AppendEntries(0, 1, 0, 0, bytes(32), 0, (), ()),
        InstallSegments(0, 1, LOG_START, ()),
        TimeoutNow(0),
    ],
)
def test_outsider_cannot_depose_leader_or_raise_term(
    with_outsider: Cluster, message: Message, leap: int, machine: int
) -> None:
    term = with_outsider.nodes[machine].term
    with_outsider.receive(OUTSIDER, machine, replace(message, term=term + leap))
    with_outsider.run(1_000)
    assert with_outsider.leaders() == [1]
    assert with_outsider.nodes[machine].term == term


def test_unsolicited_replies_do_not_change_terms(with_outsider: Cluster) -> None:
    term = with_outsider.nodes[1].term
    for machine in (1, 2, 3):
        with_outsider.receive(OUTSIDER, machine, AppendReply(term + machine * FAR, 0, False, 0, 0, NO_MATCH))
        with_outsider.receive(OUTSIDER, machine, VoteReply(term + machine * FAR, False, False, NO_MATCH))
    assert {with_outsider.nodes[machine].term for machine in (1, 2, 3)} == {term}


def test_stale_voter_follows_leader_missing_from_its_configuration(with_outsider: Cluster) -> None:
    """The voters it knew were replaced while it was offline."""
    with_outsider.partition(3)
    with_outsider.run(2_000)
    away = with_outsider.nodes[3]
    last, term = away.log.last, away.term + 5
    with_outsider.receive(
        OUTSIDER, 3, AppendEntries(term, 1, last.index, last.term, last.head, last.index, (), ())
    )
    assert (away.leader, away.term) == (OUTSIDER, term)
