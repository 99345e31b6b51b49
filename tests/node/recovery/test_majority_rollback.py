"""Detecting a majority rollback: who reports it, what counts as proof, and when it clears."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.boots import BootRecord, BootRegistry
from lms_desktop.node.recovery.majority_rollback import (
    CONFIRMATION_TICKS,
    LEADERLESS_CONFIRMATION_TICKS,
    MajorityRollbackDetector,
)
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.local import MajorityRollback
from lms_desktop.protocol.peers import RollbackSurvivor
from lms_desktop.trust.signed import CommitAnnouncement
from tests.node.log_builder import Author, LedgerReplica, LogBuilder

ME, OTHER, THIRD, WORKSTATION = 2, 4, 6, 8
INCARNATION = bytes(16)


def head(index: int, salt: int = 0) -> bytes:
    return bytes([index, salt]) * 16


class Cluster:
    """Three storage nodes and a student workstation that share one ledger."""

    def __init__(self) -> None:
        self.school, replica = LogBuilder(), LedgerReplica()
        self.machines = {
            machine: self.school.add_machine(f"PC-{machine}", machine)
            for machine in (OTHER, THIRD, WORKSTATION)
        }
        replica.apply(self.school.entries)
        self.ledger: Ledger = replica.ledger

    def announce(
        self, index: int, salt: int = 0, *, voter: int = OTHER, signer: Author | None = None
    ) -> bytes:
        """Return a commit announcement in the name of `voter`, optionally forged by `signer`."""
        announcement = CommitAnnouncement(voter, 1, 1, 0, index, head(index, salt), 0, ())
        return announcement.sign(self.school.cluster_id, (signer or self.machines[voter]).key).raw


@pytest.fixture
def school() -> Cluster:
    return Cluster()


class Node:
    """A `MajorityRollbackDetector` with a fake host and gossip."""

    def __init__(self, folder: Path, school: Cluster, applied: int, leader: int | None) -> None:
        self._school = school
        voters = tuple(Server(machine, INCARNATION) for machine in (ME, OTHER, THIRD))
        self.boots = BootRegistry()
        self.host: Any = SimpleNamespace(
            alarms=AlarmRegistry(), ledger=school.ledger, machine=ME, leader=leader, is_leader=leader == ME
        )
        self.host.voters, self.host.is_disk_full = (ME, OTHER, THIRD), False
        self.host.transport = SimpleNamespace(boots=self.boots)
        self.host.ledger.position_at = lambda index: (head(index), 0)
        self.host.raft = SimpleNamespace(configuration=SimpleNamespace(voters=voters), log=SimpleNamespace())
        self.host.raft.leader = leader
        self.gossip: Any = SimpleNamespace(reports={}, forked=set(), confirmed_index=0)
        self.gossip.has_recent_report = self.gossip.reports.__contains__
        self.replication: Any = SimpleNamespace()
        self.advance_to(applied)
        if leader is not None:
            self.receive_status(OTHER, applied)
        me = SimpleNamespace(folder=folder, cluster=SimpleNamespace(epoch=school.ledger.epoch))
        parts: Any = me, self.host, self.gossip, self.replication
        self.detector = MajorityRollbackDetector(*parts)

    def advance_to(self, applied: int) -> None:
        self.host.applied, self.host.raft.log.last = applied, SimpleNamespace(index=applied)
        self.replication.latest = CommitAnnouncement.parse(self._school.announce(applied))

    def receive_status(
        self,
        machine: int,
        applied: int,
        announcement: bytes | None = None,
        survivor: RollbackSurvivor | None = None,
    ) -> None:
        announcement = announcement or self._school.announce(applied)
        status = SimpleNamespace(applied=applied, announcement=announcement, survivor=survivor)
        self.gossip.reports[machine] = SimpleNamespace(machine=machine, status=status)

    def run_ticks(
        self, before_tick: Callable[[], None] = lambda: None, ticks: int = LEADERLESS_CONFIRMATION_TICKS + 1
    ) -> Any:
        """Tick the detector and return its report."""
        for _ in range(ticks):
            before_tick()
            self.detector.tick()
        return self.detector.report()


def test_leader_detects_a_machine_that_is_ahead(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.receive_status(WORKSTATION, 19)
    assert node.run_ticks(ticks=CONFIRMATION_TICKS - 1) is None, "the entries may be in flight"
    assert node.run_ticks(ticks=1) == MajorityRollback("PC-8", 19, False)
    assert "“PC-8” still has the lost data" in node.host.alarms[Alarm.MAJORITY_ROLLBACK].message


def test_guest_is_never_named_as_the_source_for_recovery(tmp_path: Path, school: Cluster) -> None:
    school.ledger.db.execute("UPDATE school_machines SET room = token WHERE machine = ?", (WORKSTATION,))
    node = Node(tmp_path, school, 12, ME)
    node.receive_status(WORKSTATION, 19)
    assert node.run_ticks() is None


def test_follower_detects_a_forked_machine(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 25, OTHER)
    node.gossip.forked.add(WORKSTATION)
    for announcement in (school.announce(19), school.announce(26)):
        node.receive_status(WORKSTATION, 19, announcement)
        assert node.run_ticks() is None, "the cluster has that entry, or soon may"
    node.receive_status(WORKSTATION, 19, school.announce(19, salt=1))
    assert node.run_ticks(ticks=CONFIRMATION_TICKS) == MajorityRollback("PC-8", 19, False)


def test_survivor_reported_by_a_voter_is_accepted_immediately(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    survivor = RollbackSurvivor(WORKSTATION, school.announce(19))
    node.receive_status(WORKSTATION, 12, survivor=survivor)
    assert node.run_ticks() is None, "a non-voter could be replaying an announcement"
    node.receive_status(THIRD, 12, survivor=survivor)
    assert node.run_ticks(ticks=1) == MajorityRollback("PC-8", 19, False)


def test_alarm_is_raised_without_waiting_for_a_tick(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.detector.on_survivor_reported(RollbackSurvivor(WORKSTATION, school.announce(19)))
    assert Alarm.MAJORITY_ROLLBACK in node.host.alarms


def test_survivor_persists_through_a_replay(tmp_path: Path, school: Cluster) -> None:
    Node(tmp_path, school, 12, OTHER).detector.on_survivor_reported(
        RollbackSurvivor(WORKSTATION, school.announce(19))
    )
    school.ledger.rebuild()
    assert Node(tmp_path, school, 0, OTHER).run_ticks().index == 19


def test_claim_needs_a_storage_nodes_announcement(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.gossip.confirmed_index = 12
    workstation = school.machines[WORKSTATION]
    for announcement in (
        b"so many",
        school.announce(12),
        school.announce(99, voter=WORKSTATION),
        school.announce(99, voter=OTHER, signer=workstation),
    ):
        node.receive_status(WORKSTATION, 99, announcement)
        assert node.run_ticks() is None
        node.detector.on_survivor_reported(RollbackSurvivor(WORKSTATION, announcement))
        assert node.detector.report() is None


def test_unknown_machine_cannot_be_the_survivor(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.detector.on_survivor_reported(RollbackSurvivor(999, school.announce(19)))
    assert node.detector.report() is None


def test_stale_leader_with_full_disk_reports_nothing(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, ME)
    node.host.is_disk_full = True
    node.receive_status(OTHER, 19)
    assert node.run_ticks() is None


def test_leader_ignores_entries_that_it_has_not_applied(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 19, ME)
    node.host.applied = 3
    node.gossip.forked.add(WORKSTATION)
    node.receive_status(WORKSTATION, 1, school.announce(19))
    assert node.run_ticks() is None


def test_announcement_from_earlier_epoch_is_ignored(tmp_path: Path, school: Cluster) -> None:
    school.ledger.epoch = 2
    node = Node(tmp_path, school, 12, OTHER)
    school.ledger.epoch = 1  # as during a replay
    node.detector.on_survivor_reported(RollbackSurvivor(WORKSTATION, school.announce(19)))
    assert node.detector.report() is None


def test_busy_cluster_causes_no_false_alarm(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, ME)

    def more() -> None:
        node.receive_status(OTHER, node.host.applied + 2)  # the status overtakes the entries
        node.advance_to(node.host.applied + 5)

    assert node.run_ticks(more) is None


def test_replaying_leader_causes_no_false_alarm(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 19, OTHER)
    node.receive_status(OTHER, 3)
    assert node.run_ticks() is None


@pytest.mark.parametrize("leader", [None, ME, OTHER])
def test_machine_forked_from_the_majority_names_itself(
    tmp_path: Path, school: Cluster, leader: int | None
) -> None:
    """Even if it is the leader and the others are further ahead."""
    node = Node(tmp_path, school, 19, leader)
    node.receive_status(OTHER, 25, school.announce(25, salt=1))
    node.gossip.forked.add(OTHER)
    assert node.run_ticks() is None, "one against one: the third voter decides"
    node.receive_status(THIRD, 25, school.announce(25, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.run_ticks(ticks=CONFIRMATION_TICKS).is_local


@pytest.mark.parametrize(("leader", "theirs"), [(None, 12), (None, 25), (THIRD, 12)])
def test_majority_names_the_forked_voter(
    tmp_path: Path, school: Cluster, leader: int | None, theirs: int
) -> None:
    """Even if there is no leader, or the forked voter leads."""
    node = Node(tmp_path, school, 19, leader)
    node.receive_status(OTHER, 19)
    node.receive_status(THIRD, theirs, school.announce(theirs, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.run_ticks(ticks=CONFIRMATION_TICKS) == MajorityRollback("PC-6", theirs, False)


def test_survivor_is_cleared_if_it_turns_out_to_be_in_the_majority(tmp_path: Path, school: Cluster) -> None:
    """The third voter was replaying and had not reached the fork."""
    node = Node(tmp_path, school, 19, None)
    node.receive_status(OTHER, 25, school.announce(25, salt=1))
    node.receive_status(THIRD, 3)
    node.gossip.forked.add(OTHER)
    assert node.run_ticks().machine == "PC-4"
    node.gossip.forked.add(THIRD)
    assert node.run_ticks(ticks=CONFIRMATION_TICKS).is_local


def test_non_voter_never_names_a_voter(tmp_path: Path, school: Cluster) -> None:
    """It does not report to the leader, so the leader cannot tell it about a fork."""
    node = Node(tmp_path, school, 19, OTHER)
    node.host.machine = WORKSTATION
    node.receive_status(ME, 19)
    node.receive_status(THIRD, 12, school.announce(12, salt=1))
    node.gossip.forked.add(THIRD)
    assert node.run_ticks() is None


def test_local_divergence_alarm_alone_names_nobody(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 25, OTHER)
    node.host.alarms.set(Alarm.LOG_DIVERGED, index=13)
    node.gossip.forked.add(WORKSTATION)
    node.receive_status(WORKSTATION, 19)
    assert node.run_ticks() is None


def test_clearing_needs_a_majority_with_the_entries(tmp_path: Path, school: Cluster) -> None:
    """A second machine that has them is not enough."""
    node = Node(tmp_path, school, 20, OTHER)
    node.gossip.confirmed_index = 18
    node.detector.on_survivor_reported(RollbackSurvivor(THIRD, school.announce(19)))
    assert node.run_ticks() == MajorityRollback("PC-6", 19, False)
    node.gossip.confirmed_index = 19
    assert node.run_ticks(ticks=1) is None


def test_last_intact_voter_names_itself(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 19, None)
    for machine in (OTHER, THIRD):
        assert node.run_ticks() is None
        node.boots.observe(machine, BootRecord(INCARNATION, 7, INCARNATION))
        node.boots.record_rollback(machine, b"another")
    node.boots.observe(OTHER, BootRecord(bytes([1]) * 16, 8, INCARNATION))  # one has since given up its vote
    node.receive_status(OTHER, 12)
    node.receive_status(WORKSTATION, 12)
    node.gossip.forked.add(WORKSTATION)  # a lie meant to silence this node
    assert node.run_ticks(ticks=CONFIRMATION_TICKS) is None, "they may catch up by themselves"
    assert node.run_ticks(ticks=LEADERLESS_CONFIRMATION_TICKS).is_local
    node.gossip.confirmed_index = 19
    assert node.run_ticks().is_local, "they have caught up but cannot elect a leader"


def test_survivor_persists_until_new_epoch_or_entries_return(tmp_path: Path, school: Cluster) -> None:
    node = Node(tmp_path, school, 12, OTHER)
    node.detector.on_survivor_reported(RollbackSurvivor(WORKSTATION, school.announce(19)))
    node.detector.on_survivor_reported(RollbackSurvivor(THIRD, school.announce(19, salt=1)))
    node.detector.on_survivor_reported(RollbackSurvivor(OTHER, school.announce(15, salt=1)))
    restarted = Node(tmp_path, school, 25, ME)
    restarted.gossip.confirmed_index = 25
    assert restarted.run_ticks() == MajorityRollback("PC-6", 19, False), (
        "the cluster has different entries at that index"
    )
    school.ledger.epoch = 2
    assert Node(tmp_path, school, 25, ME).detector.report() is None
    restarted.host.ledger.position_at = lambda index: (head(index, salt=1), 0)
    assert restarted.run_ticks() is None, "the cluster has the entries after all"
    assert Alarm.MAJORITY_ROLLBACK not in restarted.host.alarms
    school.ledger.epoch = 1
    assert Node(tmp_path, school, 12, OTHER).detector.report() is None
