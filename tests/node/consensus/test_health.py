"""Node health: outdated versions, divergent state, saved evidence and fork alarms."""

import json
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.node.consensus.health import FORK_ALARM_DURATION_MS, NodeHealth
from lms_desktop.node.consensus.validation import ClockMonitor
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.raft.types import Divergence
from lms_desktop.node.recovery.rebuild import MAX_EVIDENCE_FOLDERS, REPORT_FILE, save_evidence
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school import rules
from lms_desktop.school.audit.audit import Checkpoint
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.outcomes import Outcome
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.node.raft_hosts import HostNode, host_cluster, wait_for_leader
from tests.node.replication.fake_gossip import make_gossipers
from tests.support.async_tests import async_test
from tests.support.polling import eventually

DAY_MS = 24 * 3_600_000


def health_of(ledger: Ledger) -> tuple[NodeHealth, AlarmRegistry]:
    alarms = AlarmRegistry()
    return NodeHealth(ClockMonitor(SYSTEM_CLOCK, 1), ledger, alarms), alarms


def kinds(alarms: AlarmRegistry) -> list[Alarm]:
    return [active.alarm for active in alarms]


# --- Halted ledgers ---


def test_downgraded_node_reports_outdated_at_startup(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    school, replica = LogBuilder(), LedgerReplica()
    school.execute(school.admin, RulesUpgrade(rules.supported_rules_version() + 1))
    with monkeypatch.context() as newer:
        newer.setattr(rules, "supported_rules_version", lambda: 99)
        assert replica.apply(school.entries)[-1].code == 0
    downgraded = Ledger(replica.db, replica)
    health, alarms = health_of(downgraded)
    assert kinds(alarms) == [Alarm.OUTDATED]
    assert "Install the latest version" in alarms[Alarm.OUTDATED].remedy
    health.on_segment_repaired()
    assert not health.can_apply, "a repair cannot fix an outdated version"
    assert not Alarm.OUTDATED.suggests_corruption, "nothing is corrupt, so no evidence is needed"
    downgraded.close()


def test_corrupt_ledger_raises_halted_alarm() -> None:
    school, replica = LogBuilder(), LedgerReplica()
    replica.apply(school.entries)
    replica.ledger.halt_on_corruption(1)
    _, alarms = health_of(replica.ledger)
    assert kinds(alarms) == [Alarm.HALTED]


def test_segment_repair_clears_only_the_halt_it_caused() -> None:
    school = LogBuilder()
    halted_at_startup, halted_on_apply = LedgerReplica(), LedgerReplica()
    for replica in (halted_at_startup, halted_on_apply):
        replica.apply(school.entries[:1])
    halted_at_startup.ledger.halt_on_corruption(2)
    health, alarms = health_of(halted_at_startup.ledger)
    health.on_segment_repaired()
    assert not health.can_apply, "a segment repair cannot fix a corrupt log tail"
    assert kinds(alarms) == [Alarm.HALTED]

    health, alarms = health_of(halted_on_apply.ledger)
    halted_on_apply.ledger.halt_on_corruption(2)
    health.on_ledger_halted()
    health.on_segment_repaired()
    assert health.can_apply
    assert not alarms


# --- Divergent state ---


@pytest.mark.parametrize(("count", "wrong"), [(2, 1), (4, 2)])
@async_test
async def test_even_split_stops_writes_until_resolved(tmp_path: Path, count: int, wrong: int) -> None:
    async with host_cluster(tmp_path, count) as nodes:
        gossipers, ledgers = make_gossipers(nodes)
        leader = await wait_for_leader(nodes)
        await leader.propose(b"before")
        await eventually(lambda: len({node.state_machine.applied for node in nodes}) == 1)
        for ledger in ledgers[:wrong]:
            ledger.is_divergent = True

        def nodes_with_alarm(kind: Alarm) -> list[HostNode]:
            for gossip in gossipers:
                gossip.tick()
            return [node for node in nodes if kind in node.host.alarms]

        await eventually(lambda: len(nodes_with_alarm(Alarm.VOTERS_SPLIT)) == count)
        await eventually(lambda: not any(node.host.is_leader for node in nodes))
        assert not any(node.host.health.can_apply for node in nodes)
        for ledger in ledgers[:wrong]:
            ledger.is_divergent = False
        await eventually(lambda: not nodes_with_alarm(Alarm.VOTERS_SPLIT))
        assert not nodes_with_alarm(Alarm.STATE_DIVERGED)
        await (await wait_for_leader(nodes)).propose(b"after")


@async_test
async def test_claim_from_before_rebuild_is_discarded(tmp_path: Path) -> None:
    """A halted node never reaches the claimed index, and would treat the peer as divergent forever."""

    async with host_cluster(tmp_path, 2) as nodes:
        (right, wrong), ledgers = make_gossipers(nodes)
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        await eventually(lambda: len({node.state_machine.applied for node in nodes}) == 1)
        ledgers[1].is_divergent = True

        def split(applied: int) -> bool:
            ledgers[1].claimed_index = applied
            for gossip in (right, wrong):
                gossip.tick()
            return Alarm.VOTERS_SPLIT in nodes[0].host.alarms

        await eventually(lambda: split(2))
        await eventually(lambda: split(99) and right.reports[2].status.applied == 99)
        await eventually(lambda: not split(0))


@async_test
async def test_only_the_divergent_voter_stops_applying(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 4) as nodes:
        gossipers, ledgers = make_gossipers(nodes)
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        ledgers[0].is_divergent = True

        def is_detected() -> bool:
            for gossip in gossipers:
                gossip.tick()
            return not nodes[0].host.health.can_apply and all(1 in item.divergent for item in gossipers[1:])

        await eventually(is_detected)
        assert all(node.host.health.can_apply for node in nodes[1:])


@async_test
async def test_conflict_with_leader_stops_nothing_and_majority_clears_it(tmp_path: Path) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        gossipers, ledgers = make_gossipers(nodes)
        leader = await wait_for_leader(nodes)
        await leader.propose(b"x")
        await eventually(lambda: len({node.state_machine.applied for node in nodes}) == 1)
        index = leader.state_machine.applied
        for node in nodes:
            node.host.health.on_divergence(Divergence(1, 1, index, bytes(32), bytes(32)))
        assert all(node.host.health.can_apply for node in nodes)
        ledgers[0].is_divergent = True

        def cleared() -> bool:
            for gossip in gossipers:
                gossip.tick()
            return not any(Alarm.LOG_DIVERGED in node.host.alarms for node in nodes[1:])

        await eventually(cleared)
        assert Alarm.LOG_DIVERGED in nodes[0].host.alarms, "the majority disagrees with this node"


# --- Evidence ---


def evidence(folder: Path) -> list[int]:
    return [
        json.loads((item / REPORT_FILE).read_bytes())["applied"] for item in sorted(folder.glob("evidence-*"))
    ]


def make_report(applied: int, incarnation: str) -> dict[str, Any]:
    return {
        "alarms": {"state_diverged": "message"},
        "incarnation": incarnation,
        "applied": applied,
        "head": "",
        "digest": "",
    }


def test_evidence_is_bounded_and_keeps_first_of_incarnation(tmp_path: Path) -> None:
    times_ms = iter(range(0, DAY_MS, 1000))
    clock = Clock(SYSTEM_CLOCK.monotonic_ms, lambda: next(times_ms))
    for applied in range(3):
        save_evidence(tmp_path, make_report(applied, "before a rebuild"), clock)
    for applied in range(100, 100 + 2 * MAX_EVIDENCE_FOLDERS):
        save_evidence(tmp_path, make_report(applied, "now"), clock)
        save_evidence(tmp_path, make_report(applied, "now"), clock)  # A duplicate, as after a restart.
    saved = evidence(tmp_path)
    assert len(saved) == MAX_EVIDENCE_FOLDERS
    assert saved == [100, *range(100 + MAX_EVIDENCE_FOLDERS + 1, 100 + 2 * MAX_EVIDENCE_FOLDERS)]


def test_unreadable_evidence_does_not_prevent_saving_more(tmp_path: Path) -> None:
    (tmp_path / "evidence-20200101-000000").mkdir()
    save_evidence(tmp_path, make_report(5, "now"))
    assert len(list(tmp_path.glob("evidence-*"))) == 2


# --- Fork detection ---


def alarms_at(replica: LedgerReplica, now_ms: int) -> AlarmRegistry:
    """Return the alarms of a node that starts at `now_ms`."""
    health, alarms = health_of(replica.ledger)
    health.check_for_fork(now_ms)
    return alarms


def test_foreign_checkpoint_raises_fork_alarm_that_survives_restart() -> None:
    school, replica = LogBuilder(), LedgerReplica()
    replica.apply(school.entries)
    health, alarms = health_of(replica.ledger)
    now_ms = replica.ledger.timestamp
    health.check_for_fork(now_ms)
    assert not alarms
    school.execute(school.admin, Checkpoint(1, 1, bytes(32)))
    assert replica.apply(school.entries)[-1].code == Outcome.HEAD_MISMATCH
    health.check_for_fork(now_ms)
    assert f"(log entry {len(school.entries)})" in alarms[Alarm.FORK].message
    assert kinds(alarms_at(replica, now_ms)) == [Alarm.FORK], "the alarm survives a restart"
    health.check_for_fork(now_ms + FORK_ALARM_DURATION_MS + DAY_MS)
    assert not alarms, "the alarm expires"


def test_replaying_old_checkpoint_raises_no_alarm() -> None:
    school, replica = LogBuilder(), LedgerReplica()
    school.execute(school.admin, Checkpoint(1, 1, bytes(32)))
    replica.apply(school.entries)
    assert not alarms_at(replica, school.entries[-1].timestamp + FORK_ALARM_DURATION_MS + DAY_MS)


def test_new_epoch_clears_fork_alarm() -> None:
    school, replica = LogBuilder(), LedgerReplica()
    school.execute(school.admin, Checkpoint(1, 1, bytes(32)))
    replica.apply(school.entries)
    assert alarms_at(replica, replica.ledger.timestamp)
    replica.db.execute("INSERT INTO school_epochs VALUES (2, ?, 0, 1, 1, 1)", (len(school.entries) + 1,))
    assert not alarms_at(replica, replica.ledger.timestamp)
