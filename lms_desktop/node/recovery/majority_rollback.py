"""Detects that the cluster lost committed entries, and which machine still has them.

If most voters are rolled back to earlier disk images at once, they form a majority that has forgotten later
commits. Raft cannot detect this, but other machines can. The cluster's history is that of the majority,
whoever leads: a voter with the lost entries may be elected and then rejected. A machine that has them is
called a survivor.

- A voter in the majority names a machine that committed different entries. The leader, which should have
  every commit, also names one that persistently reports more.
- A machine names itself if most voters committed different entries, or if there is no leader and most voters
  are rolled back or in later incarnations.

A claim always needs proof: a storage node's signed commit announcement for an entry that the cluster lacks.
Voters spread it by gossip and in `KnownBoot` responses, since a machine that knows of a later boot ignores
all their other messages. It persists across restarts until an administrator recovers the school from the
survivor, or the cluster turns out to have the entries. Meanwhile rebuilds are rejected, as they could destroy
the last copy.
"""

import contextlib
import logging
from collections.abc import Iterator, Set
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.raft.configuration import quorum_size
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.node.replication.learner import ReplicationServer
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import MajorityRollback
from lms_desktop.protocol.peers import RollbackSurvivor
from lms_desktop.system import filesystem
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import WireError, decode, encode

FILE: Final = "majority-rollback"
CONFIRMATION_TICKS: Final = 3
"""For how many consecutive ticks a machine must appear to have entries that the cluster lost.

A leader without a quorum steps down within one tick.

Counting ticks instead of time keeps a paused machine from acting on stale gossip.
"""
LEADERLESS_CONFIRMATION_TICKS: Final = 10
"""Replaces `CONFIRMATION_TICKS` while there is no leader.

It is longer, because the voters may still be catching up (`rollback_check`).
"""
_log = logging.getLogger(__name__)


class MajorityRollbackDetector:
    """Finds and remembers a machine with committed entries that the cluster has lost.

    Attributes:
        survivor: That machine and its proof, or None.
    """

    def __init__(
        self, me: LocalMachine, host: RaftHost, gossip: Gossip, replication: ReplicationServer
    ) -> None:
        self._path = me.folder / FILE
        self._epoch = me.cluster.epoch
        self._host = host
        self._ledger = host.ledger
        self._gossip = gossip
        self._replication = replication
        self._suspected: dict[int, tuple[int, int]] = {}
        """Machine -> (consecutive ticks with a claim, index first claimed)."""
        self.survivor = self._load()

    @property
    def is_survivor(self) -> bool:
        """Whether this machine is the one with the lost entries."""
        return self.survivor is not None and self.survivor.machine == self._host.machine

    def report(self) -> MajorityRollback | None:
        """Describe the detected rollback for apps, or return None if there is none."""
        if self.survivor is None:
            return None
        record = self._ledger.machine(self.survivor.machine)
        return MajorityRollback(
            record.name if record is not None else "?", self.survivor.last.index, self.is_survivor
        )

    def tick(self) -> None:
        """Look for a machine with entries that the cluster has lost. Call this once a second.

        A machine found earlier is forgotten once the cluster has its entries again.
        """
        previous = self._suspected
        self._suspected = {}
        for claim, reached, needed in self._claims():
            ticks, index = previous.get(claim.machine, (0, claim.last.index))
            if index <= reached:  # those entries were merely in flight
                ticks = 0
                index = claim.last.index
            if index > reached:
                self._suspected[claim.machine] = ticks + 1, index
                if ticks + 1 >= needed:
                    self._consider(claim)
        for voter in filter(self._gossip.has_recent_report, self._host.voters):
            if (reported := self._gossip.reports[voter].status.survivor) not in (None, self.survivor):
                self.on_survivor_reported(reported)
        if self.survivor is not None and self._is_resolved(self.survivor):
            self._set_survivor(None)
        self._update_alarm()

    def on_survivor_reported(self, claim: RollbackSurvivor) -> None:
        """Consider a voter's report that some machine has entries which the cluster lost.

        The proof must be valid, and the machine must be in the ledger, so that an administrator could remove
        it.
        """
        if self._ledger.machine(claim.machine) is not None and self._ledger.verify_announcement(
            claim.announcement
        ):
            self._consider(claim)

    # --- Detection ---

    def _claims(self) -> Iterator[tuple[RollbackSurvivor, int, int]]:
        """Yield each current claim that a machine has committed entries which the cluster lost.

        Each item is (claim, index that the cluster is known to have reached, ticks needed to confirm the
        claim).
        """
        host = self._host
        forked = self._gossip.forked
        latest = self._replication.latest
        if host.is_disk_full:  # consensus is stalled, so this node may wrongly believe that it leads
            return
        agreeing = {host.machine, *filter(self._gossip.has_recent_report, host.voters)} - forked
        if host.machine in host.voters and self._is_majority(agreeing):
            yield from self._peer_claims(forked)
        if latest is not None and self._is_majority(forked):
            yield RollbackSurvivor(host.machine, latest.raw), 0, CONFIRMATION_TICKS
        elif latest is not None and host.leader is None and self._is_majority(self._rolled_back()):
            yield RollbackSurvivor(host.machine, latest.raw), 0, LEADERLESS_CONFIRMATION_TICKS

    def _peer_claims(self, forked: Set[int]) -> Iterator[tuple[RollbackSurvivor, int, int]]:
        """Yield peers' claims to have entries that the cluster lost, as seen by a voter in the majority.

        Followers check too, because a long-absent machine reports only to the voters that it knew. While
        there is a leader, entries beyond a follower's log may just be in flight.
        """
        host = self._host
        last = self._host.raft.log.last.index
        for machine in self._gossip.reports if host.is_leader else forked:
            reached = 0 if machine in forked else last
            if (claim := self._claim_of(machine, reached)) is None:
                continue
            is_beyond = claim.last.index > last and (host.is_leader or host.raft.leader is None)
            if claim.last.index <= host.applied or is_beyond:
                yield claim, reached, CONFIRMATION_TICKS

    def _claim_of(self, machine: int, beyond: int) -> RollbackSurvivor | None:
        """Return a peer's proven claim, if it currently reports having applied entries past `beyond`."""
        status = self._gossip.reports[machine].status
        if (
            status.announcement is None
            or status.applied <= beyond
            or not self._gossip.has_recent_report(machine)
        ):
            return None
        announcement = self._ledger.verify_announcement(status.announcement)
        return (
            RollbackSurvivor(machine, status.announcement)
            if announcement is not None and not self._has_applied(announcement)
            else None
        )

    def _has_applied(self, announcement: CommitAnnouncement) -> bool:
        position = (
            self._ledger.position_at(announcement.index) if self._host.applied >= announcement.index else None
        )
        return position is not None and position[0] == announcement.head

    def _is_majority(self, machines: Set[int]) -> bool:
        voters = self._host.voters
        return sum(voter in machines for voter in voters) >= quorum_size(len(voters))

    def _rolled_back(self) -> Set[int]:
        """Return the machines running from earlier disk images and the voters in later incarnations."""
        boots = self._host.transport.boots
        return boots.rolled_back_machines() | {
            voter.machine
            for voter in self._host.raft.configuration.voters
            if (boot := boots.get(voter.machine)) is not None and boot.incarnation != voter.incarnation
        }

    def _is_resolved(self, survivor: RollbackSurvivor) -> bool:
        """Return whether the survivor was removed, or most voting incarnations have its entries."""
        record = self._ledger.machine(survivor.machine)
        last = survivor.last
        if record is not None and not record.active:
            return True
        if survivor.machine in (forked := self._gossip.forked) and self._is_majority(forked):
            # The survivor follows the majority's history, which this node cannot inspect.
            return True
        return (
            self._has_applied(last)
            and self._gossip.confirmed_index >= last.index
            and not self._is_majority(self._rolled_back())
        )

    # --- Persistence ---

    def _consider(self, candidate: RollbackSurvivor) -> None:
        """Remember `candidate` as the machine to recover from, if it is better than the current one.

        The longest log wins. On a tie a storage node wins, because it also has the blobs.
        """
        if candidate.last.epoch != self._epoch:  # a replay passes through earlier epochs
            return
        if self._ledger.is_guest(candidate.machine):
            return
        current = self.survivor
        if (current is None or self._rank(candidate) > self._rank(current)) and not self._is_resolved(
            candidate
        ):
            _log.error(
                "machine %d has entries up to %d that the cluster lost",
                candidate.machine,
                candidate.last.index,
            )
            self._set_survivor(candidate)

    def _rank(self, survivor: RollbackSurvivor) -> tuple[int, bool, int]:
        return survivor.last.index, self._ledger.is_storage_node(survivor.machine), -survivor.machine

    def _load(self) -> RollbackSurvivor | None:
        """Load the saved survivor if it is from this epoch. Raises `OSError`.

        Its signature is not verified again, because after an upgrade the ledger knows no storage nodes yet.
        """
        with contextlib.suppress(FileNotFoundError, WireError):
            saved = decode(RollbackSurvivor, filesystem.read(self._path))
            return saved if saved.last.epoch == self._epoch else None
        return None

    def _set_survivor(self, survivor: RollbackSurvivor | None) -> None:
        self.survivor = survivor
        self._update_alarm()
        try:
            if survivor is None:
                filesystem.remove(self._path, missing_ok=True)
            else:
                filesystem.write_atomically(self._path, encode(survivor), 0o600)
        except OSError as error:
            _log.warning("could not write %s: %s", FILE, error)

    def _update_alarm(self) -> None:
        rollback = self.report()
        if rollback is None:
            self._host.alarms.clear(Alarm.MAJORITY_ROLLBACK)
        else:
            self._host.alarms.set(Alarm.MAJORITY_ROLLBACK, machine=rollback.machine, index=rollback.index)
