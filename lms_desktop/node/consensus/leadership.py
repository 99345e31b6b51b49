"""Who leads and who holds what, as one machine knows it: by a leader's own word, or by that of voters.

A leader speaks to the machines of Raft's configuration only. The others are fed (`feed`), and believe
what voters announce.
"""

from collections.abc import Mapping, Sequence

from lms_desktop.node.machine.loop import Clock, Listeners
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import RaftRole
from lms_desktop.protocol.consensus import VoterMatches

UNLED_MS = 1_000
"""Without a word of a leader for so long, a machine that does not vote has itself fed."""
FRESH_MS = 5_000
"""For how long it counts how far a machine said that it is."""


class Leadership:
    """The host says when a leader spoke (`heard`), the feed what voters announced (`announced`), and gossip
    how far each machine is (`reached`)."""

    def __init__(
        self, raft: Raft, clock: Clock, on_change: Listeners, timeouts: Timeouts = DEFAULT_TIMEOUTS
    ) -> None:
        self._timeouts = timeouts
        self._raft = raft
        self._clock = clock
        self._on_change = on_change
        self._heard_ms = clock.monotonic_ms() - UNLED_MS - 1
        self._leader: int | None = None
        self._holders: Mapping[int, int] = {}
        self._reached: dict[int, tuple[int, int]] = {}

    @property
    def votes(self) -> bool:
        """Whether this machine is a voter in its present incarnation."""
        return self._raft.server in self._raft.configuration.voters

    @property
    def unled(self) -> bool:
        """Whether no leader speaks to this machine, which neither leads nor will soon: others feed it."""
        patience = self._timeouts.voter_leader_timeout_ms if self.votes else UNLED_MS
        silent_ms = self._clock.monotonic_ms() - self._heard_ms
        return self._raft.role is not RaftRole.LEADER and silent_ms > patience

    @property
    def leader(self) -> int | None:
        """The machine that leads, as far as known."""
        return self._leader if self.unled and not self.votes else self._raft.leader

    def held(self, matches: VoterMatches) -> tuple[tuple[int, int], ...]:
        """(machine, index) of the voters that are known here to hold all decided entries up to there.
        `matches` are what a leader last told."""
        raft = self._raft
        known = dict(self._holders) if self.unled else {}
        known |= {each.machine: each.match.index for each in matches if each.match.term == raft.term}
        for peer in raft.peers():
            if peer.whole:
                known[peer.machine] = max(known.get(peer.machine, 0), peer.match)
        known[raft.server.machine] = raft.log.stable
        return tuple((machine, known[machine]) for machine in raft.voters if machine in known)

    def heard(self) -> None:
        """A leader spoke to this machine."""
        self._heard_ms = self._clock.monotonic_ms()

    def reached(self, machine: int, index: int) -> None:
        """A machine says that it has applied the ledger up to there."""
        self._reached[machine] = index, self._clock.monotonic_ms()

    def applied_elsewhere(self) -> int | None:
        """How far a voter besides this machine and the leader has applied; None where none is heard."""
        since = self._clock.monotonic_ms() - FRESH_MS
        others = set(self._raft.voters) - {self.leader, self._raft.server.machine}
        reached = (self._reached.get(machine, (0, since - 1)) for machine in others)
        return max((index for index, when in reached if when >= since), default=None)

    def announced(self, leader: int | None, holders: Sequence[tuple[int, int]]) -> None:
        """What voters announced; counts while no leader speaks to this machine."""
        before = self.leader
        self._leader, self._holders = leader, dict(holders)
        if self.leader != before:
            self._on_change.tell()
