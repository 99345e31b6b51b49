"""Backs up a school of real nodes, and restores it, through the client API."""

import sqlite3
from contextlib import closing
from pathlib import Path

from lms_desktop.backup import folder as folders
from lms_desktop.backup.format import PartKind
from lms_desktop.client.machines import backup, restore
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.protocol.local import CompletedBackup
from tests.support.polling import eventually


async def back_up(session: Session, folder: Path) -> CompletedBackup:
    """Configure the folder, start a backup and wait until it is verified."""
    await backup.configure_backup(session, folder=str(folder), hour=2, keep=3)
    before = (await backup.get_backup_state(session)).completed
    await backup.start_backup(session)

    async def finished() -> CompletedBackup | None:
        state = await backup.get_backup_state(session)
        assert not state.error, state.error
        return state.completed if state.running is None and state.completed != before else None

    return await eventually(finished)


async def restore_latest(
    machine: DemoNode, folder: Path, key: str, passphrase: str, username: str = "ines"
) -> restore.RestoreResult:
    newest, *_ = await restore.find_backups(folder)
    return await restore.restore_school(
        machine.link,
        backup=newest.path,
        recovery_key=key,
        username=username,
        passphrase=passphrase,
        on_progress=lambda result, total: None,
    )


def flip_bit(data: bytes, offset: int = -1) -> bytes:
    changed = bytearray(data)
    changed[offset] ^= 1
    return bytes(changed)


def flip_log_bit(data_dir: Path, index: int) -> None:
    """Change one bit of a log entry on a stopped node. A second call undoes it."""
    with closing(sqlite3.connect(data_dir / LEDGER_FILE)) as db, db:
        db.create_function("flip", 1, lambda payload: flip_bit(payload, len(payload) // 2))
        db.execute("UPDATE raft_log SET payload = flip(payload) WHERE idx = ?", (index,))


def last_part(folder: Path, kind: PartKind) -> Path:
    """Return the last part of this kind in the latest good backup."""
    index = folders.latest_backup(folder)
    parts = [part for part in folders.read_index(index).parts if part.kind is kind]
    return folders.part_path(index.parent, parts[-1].hash)
