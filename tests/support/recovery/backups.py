"""Backs up a school of real nodes, and restores it, through the client API."""

import sqlite3
from collections.abc import Callable, Collection
from contextlib import AsyncExitStack, closing
from dataclasses import replace
from pathlib import Path

from lms_desktop.backup import folder as folders
from lms_desktop.backup.format import PartKind
from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines import backup
from lms_desktop.client.machines.repair import Repair, RepairKeys
from lms_desktop.client.machines.repair_summary import RepairSummary
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.node.bootstrap import open_node_state
from lms_desktop.node.recovery.archive import create_archive_folder, migrate_outboxes
from lms_desktop.node.recovery.installation import start_epoch
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.transport.cluster_file import save_cluster_info
from lms_desktop.protocol.local import CompletedBackup
from lms_desktop.protocol.repair import History
from lms_desktop.school.machines.lifecycle import SchoolRecovery
from lms_desktop.school.machines.machines import MachineRegistration
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.genesis import FirstMachine
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.statements import recovery_statement
from tests.support.polling import eventually


async def back_up(session: Session, folder: Path) -> CompletedBackup:
    """Configure the folder, start a backup and wait until it is verified."""
    await backup.configure_backup(session, folder=str(folder), hour=2, keep=3)
    before = None

    async def start() -> bool:
        """The node may be busy with a backup of its own, because someone's access has ended."""
        nonlocal before
        state = await backup.get_backup_state(session)
        before = state.completed
        if state.running is not None:
            return False
        try:
            await backup.start_backup(session)
        except NodeRequestError as error:
            if "already in progress" not in str(error):
                raise
            return False
        return True

    await eventually(start)

    async def finished() -> CompletedBackup | None:
        state = await backup.get_backup_state(session)
        assert not state.error, state.error
        return state.completed if state.running is None and state.completed != before else None

    return await eventually(finished)


async def mark_time(session: Session) -> int:
    """Return a time that is after every change so far, and before the next one."""
    until_ms = await session.now_ms()

    async def has_passed() -> bool:
        return await session.now_ms() > until_ms + 1

    await eventually(has_passed)
    return until_ms


async def repair_school(
    link: Link,
    keys: RepairKeys,
    *sources: Path,
    lost: Collection[str] = (),
    choose: Callable[[History], bool] = lambda history: True,
    until_ms: int | None = None,
) -> RepairSummary:
    """Repair from `sources` and the running computers. `choose` must accept exactly one history."""
    repair = Repair.on_node(link, keys, sources)
    await repair.search((await link.hello()).cluster_id)
    (history,) = filter(choose, await repair.list_histories(goes_back=until_ms is not None))
    summary = await repair.prepare(history, until_ms)
    await repair.approve(summary, [each.number for each in summary.plan.others if each.name in lost])
    await repair.finish(link)
    return summary


async def restore_school(
    link: Link, *, backup: Path, recovery_key: str, username: str, passphrase: str
) -> RepairSummary:
    """Repair from a backup or a folder alone, as if every other computer were lost."""
    repair = Repair.on_node(link, RepairKeys(recovery_key, username, passphrase), [backup])
    try:
        await repair.search((await link.hello()).cluster_id, use_network=False)
        histories = await repair.list_histories()
        summary = await repair.prepare(max(histories, key=lambda history: (history.epoch, history.index)))
        await repair.approve(summary, [each.number for each in summary.plan.others])
        await repair.finish(link)
    finally:
        await repair.cancel()
    return summary


async def restore_latest(
    machine: DemoNode, folder: Path, key: str, passphrase: str, username: str = "ines"
) -> RepairSummary:
    return await restore_school(
        machine.link, backup=folder, recovery_key=key, username=username, passphrase=passphrase
    )


async def start_epoch_in_place(
    data: Path,
    machine: FirstMachine,
    author: int,
    key: SigningKey,
    now_ms: int,
    kind: type[SchoolRecovery] = SchoolRecovery,
) -> None:
    """Start the next epoch on a stopped node from its own ledger, ignoring every other source."""
    async with AsyncExitStack() as stack:
        state = open_node_state(LogStorage.open(data), None, stack)
        ledger = state.ledger
        cluster = state.cluster
        assert cluster is not None
        ledger.apply(state.storage.entries(ledger.applied + 1, state.storage.last_index + 1, 1 << 30))
        epoch = ledger.epoch + 1
        proof = recovery_statement(cluster.cluster_id, author, epoch, machine).sign(state.identity.signing)
        command = kind(epoch, cluster.machine, MachineRegistration.from_machine(machine), proof)
        envelope = Envelope(author, random_bytes(CLIENT_SESSION_BYTES), 0, kind.KIND, command.body())
        start_epoch(state.storage, ledger, state.identity, envelope.sign(cluster.cluster_id, key), now_ms)
        migrate_outboxes(data, create_archive_folder(data), lambda item: ledger.outcome(*item) is not None)
        save_cluster_info(data, replace(cluster, epoch=epoch, epoch_id=ledger.epoch_id))


def flip_bit(data: bytes, offset: int = -1) -> bytes:
    changed = bytearray(data)
    changed[offset] ^= 1
    return bytes(changed)


def flip_log_bit(data_dir: Path, index: int) -> None:
    """Change one bit of a log entry on a stopped node. A second call undoes it."""
    with closing(sqlite3.connect(data_dir / LEDGER_FILE)) as db, db:
        db.create_function("flip", 1, lambda payload: flip_bit(payload, len(payload) // 2))
        db.execute("UPDATE raft_log SET payload = flip(payload) WHERE idx = ?", (index,))


def lose_sector(data_dir: Path, table: str) -> None:
    """Zero the first page of a table on a stopped node."""
    with closing(sqlite3.connect(data_dir / LEDGER_FILE)) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
        (size,) = db.execute("PRAGMA page_size").fetchone()
    with (data_dir / LEDGER_FILE).open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(bytes(size))


def last_part(folder: Path, kind: PartKind) -> Path:
    """Return the last part of this kind in the latest good backup."""
    index = folders.latest_backup(folder)
    parts = [part for part in folders.read_index(index).parts if part.kind is kind]
    return folders.part_path(index.parent, parts[-1].hash)
