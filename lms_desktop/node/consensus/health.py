"""Decide whether this node is healthy enough to apply entries and to lead.

A node whose clock is skewed, whose state is suspect or whose ledger has halted gives up leadership and does
not campaign until it recovers. It still votes and stores entries. As an exception, a node with a skewed clock
campaigns once there has been no leader for several seconds, because it may have an entry without which no
other node can win. It replicates that entry and then transfers leadership.

State is suspect if it differs from a majority's (`Alarm.STATE_DIVERGED`, until the machine is rebuilt) or
from exactly half of the voters' (`Alarm.VOTERS_SPLIT`, which stops writes until resolved). Both take at least
half of the voters, who could halt the cluster anyway. A conflict with a single machine (`Alarm.LOG_DIVERGED`)
stops nothing, since either side may be wrong.

`Alarm.FORK` stops nothing either. A staff member's app signs the head hash it sees. If the cluster rejects
that hash, users have been shown two different ledgers, and an administrator must find the machine with the
other one. The audit log identifies the signer; alarms never name people.
"""

import logging
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from lms_desktop.node.consensus.validation import ClockMonitor
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import Divergence, Event, RaftRole, SetEligible
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.school.audit.audit import find_fork_evidence

FORK_ALARM_DURATION_MS: Final = 14 * 24 * 3_600_000
"""How long the alarm lasts after the last rejected head hash, unless a new epoch begins."""
LEADERLESS_TIMEOUT_S: Final = 10.0
"""After this long without a leader, a node campaigns even if its clock is skewed."""
_log = logging.getLogger(__name__)


class NodeHealth:
    """The health state that the Raft host consults on every iteration.

    Attributes:
        corruption: The segment error that blocks applying, until the segment is repaired.
        divergence: A conflict with another log, until a majority confirms this one.
        suspects_damage: A query has met a damaged page, and the database has not been checked since.
    """

    def __init__(self, clock: ClockMonitor, ledger: Ledger, alarms: AlarmRegistry) -> None:
        self.clock = clock
        self.corruption: SegmentCorruptError | None = None
        self.divergence: Divergence | None = None
        self.suspects_damage = False
        self._ledger = ledger
        self._alarms = alarms
        self._is_eligible = True
        self.is_checking_rollback = False
        """The node does not campaign while it asks peers whether its disk was rolled back."""
        self._leader_seen_at = time.monotonic()
        self._halted_on_apply = False
        """Whether the ledger halted while applying an entry, which a corrupt segment could explain."""
        if ledger.halt_reason is not None:
            self._raise_halted_alarm()

    @property
    def can_apply(self) -> bool:
        """Whether this node may apply committed entries."""
        return self.corruption is None and self._alarms.allows(Capability.APPLY)

    def on_peer_clock(self, machine: int, utc_ms: int, voters: Sequence[int]) -> None:
        """Record a peer's wall-clock time, and raise or clear the alarm for local clock skew."""
        if self.clock.record_peer_time(machine, utc_ms, voters, self._ledger.timestamp):
            if self.clock.is_in_sync:
                self._alarms.clear(Alarm.CLOCK_SKEW)
            else:
                self._alarms.set(Alarm.CLOCK_SKEW, minutes=max(1, round(self.clock.skew_ms / 60_000)))

    def on_ledger_halted(self) -> None:
        """Raise an alarm because the next entry is corrupt or needs a newer version of the program."""
        self._halted_on_apply = True
        self._raise_halted_alarm()

    def _raise_halted_alarm(self) -> None:
        if self._ledger.outdated:
            self._alarms.set(Alarm.OUTDATED)
        else:
            reason = self._ledger.halt_reason or "The ledger halted for an unknown reason."
            self._alarms.set(Alarm.HALTED, reason=reason)

    def on_segment_repaired(self) -> None:
        """Resume applying after a repair, unless the ledger halted at startup or needs a newer version."""
        self.corruption = None
        if self._halted_on_apply and not self._ledger.outdated:
            self._halted_on_apply = False
            self._ledger.halt_reason = None
            self._alarms.clear(Alarm.HALTED)

    def on_divergence(self, divergence: Divergence) -> None:
        """Record and report a hash conflict that the Raft core detected."""
        self.divergence = divergence
        self._alarms.set(Alarm.LOG_DIVERGED, index=divergence.index)
        source = f"machine {divergence.leader}" if divergence.leader else "the voters"
        _log.error("log diverges at entry %d from that of %s", divergence.index, source)

    def on_state_compared(
        self, voters: Sequence[int], disagreeing: Sequence[int], index: int, confirmed_index: int
    ) -> None:
        """Update the divergence alarms after comparing state hashes with the voters.

        Args:
            voters: The machine IDs of all voters.
            disagreeing: The voters whose state differs from this node's.
            index: Where a difference was first observed.
            confirmed_index: The index up to which a majority agrees with this node.
        """
        if 2 * len(disagreeing) > len(voters):
            self._alarms.set(Alarm.STATE_DIVERGED, index=index)
        elif disagreeing and 2 * len(disagreeing) == len(voters):
            self._alarms.set(Alarm.VOTERS_SPLIT, index=index, machines=format_machine_ids(disagreeing))
        else:
            self._alarms.clear(Alarm.VOTERS_SPLIT)
        if self.divergence is not None and confirmed_index >= self.divergence.index:
            self.divergence = None
            self._alarms.clear(Alarm.LOG_DIVERGED)

    def check_for_fork(self, now_ms: int) -> None:
        """Update the fork alarm. Call once a second with the UTC time.

        The alarm is derived from the ledger, so it survives restarts and is not raised by replaying old
        entries.
        """
        index = find_fork_evidence(self._ledger.db, now_ms - FORK_ALARM_DURATION_MS)
        if index is None:
            self._alarms.clear(Alarm.FORK)
        else:
            self._alarms.set(Alarm.FORK, index=index)

    def poll_events(self, raft: Raft, voters: Sequence[int]) -> Iterator[Event]:
        """Yield Raft events for a change of eligibility, or to correct a cluster time that is ahead."""
        now = time.monotonic()
        if raft.leader is not None:
            self._leader_seen_at = now
        may_lead = self._alarms.allows(Capability.LEAD) or now - self._leader_seen_at > LEADERLESS_TIMEOUT_S
        eligible = self.can_apply and may_lead and not self.is_checking_rollback
        if eligible != self._is_eligible:
            self._is_eligible = eligible
            yield SetEligible(eligible)
        correction = self.clock.correction_event(raft.log.last.timestamp, voters)
        if correction is not None and eligible and raft.role is RaftRole.LEADER:
            yield correction


def format_machine_ids(machines: Iterable[int]) -> str:
    """Return the distinct IDs, sorted and separated by commas."""
    return ", ".join(map(str, sorted(set(machines))))
