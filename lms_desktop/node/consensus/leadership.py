"""This node's view of who the leader is and how far each voter has replicated.

The leader contacts only members of the Raft configuration. Other machines replicate from peers and learn the
same information from commit announcements.
"""

from collections.abc import Mapping, Sequence

from lms_desktop.node.machine.runtime import Clock, Listeners
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import RaftRole
from lms_desktop.protocol.consensus import VoterMatches

LEARNER_LEADER_TIMEOUT_MS = 1_000
"""A non-voter that has no message from a leader for this long replicates from its peers."""
APPLIED_REPORT_TTL_MS = 5_000


class LeaderTracker:
    """Combines information from leader messages, commit announcements and gossip."""

    def __init__(
        self, raft: Raft, clock: Clock, on_change: Listeners, timeouts: Timeouts = DEFAULT_TIMEOUTS
    ) -> None:
        self._timeouts = timeouts
        self._raft = raft
        self._clock = clock
        self._on_change = on_change
        self._leader_contact_ms = clock.monotonic_ms() - LEARNER_LEADER_TIMEOUT_MS - 1
        self._announced_leader: int | None = None
        self._announced_matches: Mapping[int, int] = {}
        self._applied_reports: dict[int, tuple[int, int]] = {}

    @property
    def is_voter(self) -> bool:
        """Whether this machine's current incarnation is a voter."""
        return self._raft.server in self._raft.configuration.voters

    @property
    def needs_upstream(self) -> bool:
        """Whether this node must replicate from a peer because no leader is contacting it."""
        timeout_ms = self._timeouts.voter_leader_timeout_ms if self.is_voter else LEARNER_LEADER_TIMEOUT_MS
        silent_ms = self._clock.monotonic_ms() - self._leader_contact_ms
        return self._raft.role is not RaftRole.LEADER and silent_ms > timeout_ms

    @property
    def leader(self) -> int | None:
        """The machine ID of the current leader, if known."""
        return self._announced_leader if self.needs_upstream and not self.is_voter else self._raft.leader

    def voter_match_indexes(self, matches: VoterMatches) -> tuple[tuple[int, int], ...]:
        """Return (machine ID, highest durable index) per known voter, given the leader's last `matches`."""
        raft = self._raft
        indexes = dict(self._announced_matches) if self.needs_upstream else {}
        indexes |= {
            record.machine: record.match.index for record in matches if record.match.term == raft.term
        }
        for peer in raft.peer_statuses():
            if peer.is_intact:
                indexes[peer.machine] = max(indexes.get(peer.machine, 0), peer.match_index)
        indexes[raft.server.machine] = raft.log.stable_index
        return tuple((machine, indexes[machine]) for machine in raft.voters if machine in indexes)

    def record_leader_contact(self) -> None:
        self._leader_contact_ms = self._clock.monotonic_ms()

    def record_applied(self, machine: int, index: int) -> None:
        """Record the applied index that a peer reported."""
        self._applied_reports[machine] = index, self._clock.monotonic_ms()

    def peer_applied_index(self) -> int | None:
        """Return the highest applied index recently reported by another non-leader voter, if any."""
        since = self._clock.monotonic_ms() - APPLIED_REPORT_TTL_MS
        others = set(self._raft.voters) - {self.leader, self._raft.server.machine}
        reports = (self._applied_reports.get(machine, (0, since - 1)) for machine in others)
        return max((index for index, reported_at in reports if reported_at >= since), default=None)

    def record_announcement(self, leader: int | None, match_indexes: Sequence[tuple[int, int]]) -> None:
        """Record the announced leader and voter progress, for use while no leader contacts this node."""
        old_leader = self.leader
        self._announced_leader, self._announced_matches = leader, dict(match_indexes)
        if self.leader != old_leader:
            self._on_change.notify()
