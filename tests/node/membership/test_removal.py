"""How a machine verifies a removal notice, and what happens to its outbox."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from lms_desktop.cli.node import parse_options
from lms_desktop.config import PROVISIONING_FILE, Provisioning, Seed
from lms_desktop.node import service
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.machine import boots
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.boots import BootRecord, BootRegistry, BootStatus
from lms_desktop.node.machine.lifecycle import Lifecycle, MachineState
from lms_desktop.node.membership.removal import RemovalMonitor
from lms_desktop.node.recovery import archive, majority_rollback
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import GENESIS_EPOCH_ID, NotifyRemoved
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import PersonSetActive, Role
from lms_desktop.trust.envelope import Envelope
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.node.outbox.items import PENDING, fill_outbox
from tests.support.async_tests import async_test


@pytest.fixture
def replica() -> LedgerReplica:
    return LedgerReplica()


def make_handler(
    school: LogBuilder, replica: LedgerReplica, lifecycle: Lifecycle, folder: Path = Path()
) -> tuple[RemovalMonitor, AlarmRegistry]:
    """Return machine 2's removal handler and its alarms."""
    alarms = AlarmRegistry()
    transport = SimpleNamespace(
        on_request=lambda request_type, callback: None, authenticator=SimpleNamespace(rejected_attempts=())
    )
    host: Any = SimpleNamespace(ledger=replica.ledger, alarms=alarms, transport=transport)
    this_machine: Any = SimpleNamespace(folder=folder, cluster=ClusterInfo(school.cluster_id, 1, 2, {}))
    notices: Any = None
    return RemovalMonitor(this_machine, host, notices, lifecycle), alarms


def notify(handler: RemovalMonitor, envelope: Envelope, epoch: int = 1) -> None:
    sender = SimpleNamespace(header=SimpleNamespace(epoch=epoch, epoch_id=GENESIS_EPOCH_ID))
    handler._on_removal_notice(cast(Any, sender), NotifyRemoved(envelope.raw))


def removal_command(machine: int, *, retire: bool = True) -> MachineUpdate:
    return MachineUpdate(machine, None, None, None, retire)


def test_only_a_valid_administrator_removal_raises_the_alarm(replica: LedgerReplica) -> None:
    school = LogBuilder()
    alice = school.add_person("alice", Role.STUDENT, 3)
    rejected = school.sign(school.admin, removal_command(2))
    school.commit(rejected)  # without effect: the last storage node stays
    replica.apply(school.entries)
    lifecycle = Lifecycle(MachineState.MEMBER)
    handler, alarms = make_handler(school, replica, lifecycle)
    for envelope, epoch in (
        (rejected, 1),
        (school.sign(school.admin, removal_command(4)), 1),
        (school.sign(school.admin, removal_command(2, retire=False)), 1),
        (school.sign(school.admin, removal_command(2)), 2),  # Another epoch is handled by disaster recovery.
    ):
        with pytest.raises(PeerError):
            notify(handler, envelope, epoch)
    assert lifecycle.state is MachineState.MEMBER
    notify(handler, school.sign(alice, removal_command(2)))
    assert (lifecycle.state, len(alarms)) == (MachineState.LEFT_BEHIND, 0), (
        "an unproven notice allows rejoining but raises no alarm"
    )
    notify(handler, school.sign(school.admin, removal_command(2)))
    assert "removed this computer from the school" in alarms[Alarm.REMOVED].message
    assert (lifecycle.state, len(alarms)) == (MachineState.REMOVED, 1)


@async_test
async def test_stale_machine_rejoins_with_a_provisioning_file(tmp_path: Path, replica: LedgerReplica) -> None:
    school = LogBuilder()
    replica.apply(school.entries)

    lifecycle = Lifecycle(MachineState.LEFT_BEHIND)
    handler, alarms = make_handler(school, replica, lifecycle, tmp_path)
    handler._rejoin_if_provisioned()
    assert not (tmp_path / archive.MARKER_FILE).exists(), "there is no provisioning file yet"
    seeds = (Seed("10.0.0.2", 1, 2, bytes(32)),)
    (tmp_path / PROVISIONING_FILE).write_bytes(Provisioning(school.cluster_id, seeds, bytes(32)).to_json())
    handler.start()
    async with asyncio.timeout(60):
        await lifecycle.wait_for_stop()
    assert (tmp_path / archive.MARKER_FILE).exists()
    await handler.close()
    assert not alarms


@pytest.mark.parametrize("epoch", [1, 2], ids=["the same epoch", "a later one"])
@async_test
async def test_outbox_is_carried_over_only_within_the_same_epoch(tmp_path: Path, epoch: int) -> None:
    school = LogBuilder()
    await fill_outbox(tmp_path, school, [(school.admin, 0, PersonSetActive(1, True), PENDING)])
    cluster_file.save_cluster_info(tmp_path, ClusterInfo(school.cluster_id, 1, 2, {}))
    archive.schedule_rejoin(tmp_path)
    archive.archive_if_scheduled(tmp_path)
    assert not (tmp_path / "outbox.db").exists()
    assert archive.count_unsynced_work(tmp_path) == 1, (
        "the archived outbox still counts until the machine rejoins"
    )
    (archived,) = tmp_path.glob("before-*")
    (archived / "handoff").mkdir(exist_ok=True)
    (archived / "handoff").rename(tmp_path / "handoff")  # a crash came before the rest had moved
    joined = ClusterInfo(school.cluster_id, epoch, 5, {})
    archive.restore_archived_outbox(tmp_path, joined)
    cluster_file.save_cluster_info(tmp_path, joined)
    assert archive.count_unsynced_work(tmp_path) == (epoch == 1)


def test_boot_records_are_not_carried_over_to_another_cluster(tmp_path: Path) -> None:
    """Machine 2 of the new cluster has a lower boot counter than machine 2 of the old one."""
    registry = BootRegistry()
    registry.observe(2, BootRecord(bytes(16), 40, bytes(16)))
    boots.save_boot_registry(tmp_path, registry.encode())
    (tmp_path / majority_rollback.FILE).write_text('[1, 19, 2, "00"]')
    archive.schedule_rejoin(tmp_path)
    archive.archive_if_scheduled(tmp_path)
    assert (
        BootRegistry.load(tmp_path).observe(2, BootRecord(bytes([1] * 16), 3, bytes([1] * 16)))
        is BootStatus.NEW
    )
    assert not (tmp_path / majority_rollback.FILE).exists()


@async_test
async def test_reset_deletes_pending_work_only_with_discard_work(tmp_path: Path) -> None:
    school = LogBuilder()
    await fill_outbox(tmp_path, school, [(school.admin, 0, PersonSetActive(1, True), PENDING)])
    arguments = ["--data", str(tmp_path), "--reset-identity"]
    with pytest.raises(NodeError, match="not been synced: 1"):
        service._reset(parse_options(arguments))
    assert (tmp_path / "outbox.db").exists()
    service._reset(parse_options([*arguments, "--discard-work"]))
    assert list(tmp_path.iterdir()) == []
