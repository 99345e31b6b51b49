"""Backs up a school of real nodes, and restores it, through the client API."""

from pathlib import Path

from lms_desktop.client.machines import backup, restore
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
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
