"""Tracks whether this node's ledger is behind the cluster, so that apps can mark its data as outdated."""

from statistics import median_high
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.replication.gossip import Gossip

MAX_ROUTINE_LAG: Final = 500
"""By how many entries an up-to-date node can trail during a burst of writes, without counting as behind."""
DISCOVERY_TICKS: Final = 5
"""How long a new node waits to hear from a voter. After that, apps report the missing quorum instead."""


def cluster_index(host: RaftHost, gossip: Gossip) -> int | None:
    """Return the cluster's commit index, or None if no voter is in contact.

    Only voters send their status to every node. Their reports are unverified, so the median counts.
    A node that replays an old log does not know the current voters yet, so it also believes other storage
    nodes and machines that it has no record of.
    """
    ledger = host.ledger
    dissenting = gossip.divergent.keys() | gossip.forked
    reported = [
        report.status.applied
        for machine, report in gossip.reports.items()
        if report.status.role in ("leader", "voter")
        and gossip.has_recent_report(machine)
        and machine not in dissenting
        and (ledger.is_storage_node(machine) or ledger.machine(machine) is None)
    ]
    committed = host.raft.commit_index
    if host.is_leader or (not reported and committed - ledger.applied > MAX_ROUTINE_LAG):
        return committed
    return max(committed, median_high(reported)) if reported else None


class CatchUpTracker:
    """Turns log positions into `NodeStatus.catch_up_percent`."""

    def __init__(self) -> None:
        self.percent: int | None = 0
        self._silent_ticks = 0
        self._allowed_lag = 0  # any lag counts after a boot or a disconnection
        self._span: range | None = None

    def update(self, applied: int, committed: int | None) -> None:
        """Record the applied index and the result of `cluster_index`. Call once a second."""
        if committed is None:
            self._silent_ticks += 1
            if self._silent_ticks > DISCOVERY_TICKS:
                self.percent = None
                self._span = None
                self._allowed_lag = 0
            return
        if committed - applied > self._allowed_lag:
            self._span = range(self._span.start if self._span else applied, committed)
        self._silent_ticks = 0
        self._allowed_lag = MAX_ROUTINE_LAG
        if self._span and applied < min(self._span.stop, committed):
            self.percent = max(1, 100 * (applied - self._span.start) // len(self._span))
        else:
            self.percent = self._span = None
