"""Who may read for a repair and finish one, and power cuts while it is installed."""

import itertools
import shutil
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.identity import start_boot
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK
from lms_desktop.node.recovery import installation
from lms_desktop.node.recovery.pool import RepairError
from lms_desktop.node.recovery.repair import RepairService, RepairSite
from lms_desktop.node.recovery.sources import authorise_reader
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.transport.cluster_file import (
    ClusterInfo,
    LocalMachine,
    load_cluster_info,
    save_cluster_info,
)
from lms_desktop.protocol import repair
from lms_desktop.protocol.repair import KeySignature
from lms_desktop.school.machines.lifecycle import SchoolRecovery
from lms_desktop.school.machines.machines import MachineRegistration
from lms_desktop.school.people.people import PersonSetActive, Role
from lms_desktop.system import filesystem
from lms_desktop.trust import statements
from lms_desktop.trust.primitives import SigningKey
from tests.node.log_builder import Author, LedgerReplica, LogBuilder
from tests.support.async_tests import async_test

TOKEN = bytes(32)


async def repair_as(
    folder: Path,
    school: LogBuilder,
    username: str,
    author: Author,
    member: Any = None,
    approved: bytes = TOKEN,
) -> None:
    """Commit a repair that continues the whole log of `school`. The author approves the token `approved`."""
    identity = start_boot(folder)
    site = RepairSite(folder, identity, identity.describe("New", "10.0.0.9", 1, 2), member)
    service = RepairService(lambda _school: site, lambda: None)
    last = school.entries[-1]
    try:
        await service.handle(repair.StartRepair(TOKEN, school.cluster_id))
        await service.handle(repair.AddEntries(TOKEN, tuple(school.entries)))
        await service.handle(
            repair.AddBackupSeal(TOKEN, repair.LogSeal(last.index, last.head, school.machine_keys.public))
        )
        await service.handle(repair.ListHistories(TOKEN, ()))
        plan = await service.handle(repair.PlanRepair(TOKEN, last.head, None, username))
        command = SchoolRecovery(
            plan.epoch, plan.machine, MachineRegistration.from_machine(plan.info), plan.proofs[0][1]
        )
        statement = statements.repair_approval_statement(school.cluster_id, approved, plan.info, last.head)
        approval = KeySignature(author.key.public, statement.sign(author.key))
        await service.handle(repair.FinishRepair(TOKEN, approval, school.sign(author, command).raw))
    finally:
        await service.close()


@pytest.mark.parametrize("attack", ["dismissed", "instructor", "replayed"])
@async_test
async def test_only_a_current_administrator_can_finish(tmp_path: Path, attack: str) -> None:
    school = LogBuilder()
    boss = school.add_person("boss", Role.INSTRUCTOR if attack == "instructor" else Role.ADMINISTRATOR, 3)
    member = None
    if attack == "dismissed":
        school.execute(school.admin, PersonSetActive(3, False))
        replica = LedgerReplica()
        replica.apply(school.entries)
        school.entries.pop()
        member = SimpleNamespace(
            cluster=ClusterInfo(school.cluster_id, 1, 2, {}),
            host=SimpleNamespace(applied=replica.ledger.applied, ledger=replica.ledger),
            gossip=SimpleNamespace(verified_indexes=dict),
        )
    with pytest.raises(RepairError, match="needs the recovery kit"):
        await repair_as(tmp_path, school, "boss", boss, member, b"x" * 32 if attack == "replayed" else TOKEN)
    assert not (tmp_path / installation.STAGING_FOLDER).exists()


def test_an_outsider_cannot_read_even_with_a_members_request_to_another_machine(tmp_path: Path) -> None:
    school = LogBuilder()
    replica = LedgerReplica()
    replica.apply(school.entries)
    me = LocalMachine(tmp_path, start_boot(tmp_path), ClusterInfo(school.cluster_id, 1, 4, {}))

    def read(key: SigningKey, target: bytes) -> None:
        reader = statements.repair_read_statement(school.cluster_id, target).sign(key)
        grant = statements.repair_grant_statement(school.cluster_id, key.public).sign(key)
        request = repair.GetOffer(KeySignature(key.public, reader), KeySignature(key.public, grant))
        authorise_reader(replica.ledger.db, me, request)

    read(school.machine_keys, me.identity.curve.public)
    with pytest.raises(PeerError):
        read(school.machine_keys, bytes(32))
    with pytest.raises(PeerError):
        read(SigningKey.generate(), me.identity.curve.public)


class PowerCutError(Exception):
    pass


async def install_until(folder: Path, step: int) -> bool:
    """Cut the power before that rename or deletion. Return whether the installation finished first."""
    steps = itertools.count()

    def interruptible(operation: Any) -> Any:
        def run(*arguments: Any, **options: Any) -> Any:
            if next(steps) >= step:
                raise PowerCutError
            return operation(*arguments, **options)

        return run

    with pytest.MonkeyPatch.context() as patch, suppress(PowerCutError):
        for name in ("replace", "remove", "remove_folder"):
            patch.setattr(filesystem, name, interruptible(getattr(filesystem, name)))
        await installation.install(folder, SYSTEM_CLOCK)
        return True
    return False


@async_test
async def test_the_next_boot_finishes_after_a_power_cut_at_any_step(tmp_path: Path) -> None:
    school = LogBuilder()
    original = tmp_path / "original"
    original.mkdir()
    old_files = (LEDGER_FILE, f"{LEDGER_FILE}-wal")
    for name in old_files:
        (original / name).write_text("old")
    save_cluster_info(original, ClusterInfo(school.cluster_id, 1, 2, {}))
    await repair_as(original, school, "boss", school.add_person("boss", Role.ADMINISTRATOR, 3))
    for step in itertools.count():
        folder = shutil.copytree(original, tmp_path / str(step))
        is_finished = await install_until(folder, step)
        await installation.install(folder, SYSTEM_CLOCK)
        cluster = load_cluster_info(folder)
        assert cluster is not None
        assert cluster.epoch == 2
        with closing(LogStorage.open(folder)) as log:
            assert log.last_index == len(school.entries) + 1
        (archive,) = folder.glob("before-*")
        assert [(archive / name).read_text() for name in old_files] == ["old", "old"]
        if is_finished:
            break
    assert step > 5
