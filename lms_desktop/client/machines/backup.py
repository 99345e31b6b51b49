"""Configuring, starting and inspecting this machine's backups. Changes require an administrator."""

import asyncio
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from lms_desktop.backup import folder as folders
from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import BackupHeader
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import format_datetime, format_deadline, now_ms
from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.client.machines.lab_health import LabBackups, assess_backups
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import (
    BackupContents,
    BackupHead,
    BackupInfo,
    BackupState,
    BackUpToNewDrive,
    CancelBackup,
    ConfigureBackup,
    DiscardBackups,
    FindDivergentBackups,
    GetBackupState,
    ListBackups,
    StartBackup,
    VerifyBackup,
)
from lms_desktop.school.audit.ended_access import get_last_ended_access
from lms_desktop.school.people.recovery_kit import get_kit_extension

LIST_TIMEOUT_S: Final = 60.0
"""The timeout for listing backups. It is long because a network share may have to wake up."""


def format_backup_warning(state: BackupState) -> str:
    """Return what is wrong with the backups if it is time to remind the user, and otherwise ""."""
    has_only_own_disk = state.last is None and state.completed is not None and state.completed.is_on_own_disk
    if not (state.failed_ms or state.overdue or has_only_own_disk):
        return ""
    latest = assess_backups(LabBackups(state, now_ms()))[0]
    return "" if latest.state is Health.OK else latest.what


async def load_outdated_warning(session: Session, state: BackupState) -> str:
    """Return a warning if the latest backup predates a new kit or the end of someone's access, or else ""."""
    if state.last is None:
        return ""
    created_ms = state.last.created_ms
    # A wrong clock can date a change in the future, and no backup would then end the warning.
    current_ms = time.time_ns() // 1_000_000
    (extension,) = await session.query(get_kit_extension)
    if created_ms < extension.timestamp <= current_ms:
        return _(
            "The recovery kit has changed, and the latest backup may need the old kit. Make a new backup."
        )
    if state.folder and state.completed is not None and not state.completed.is_on_own_disk:
        return ""  # This machine makes that backup by itself, and a failure has its own warning.
    if any(row.timestamp <= current_ms for row in await session.query(get_last_ended_access, created_ms)):
        return _(
            "Someone's access has ended since the latest backup, and restoring that would reopen it. Make a "
            "new backup."
        )
    return ""


def format_divergent_backups(backups: Sequence[BackupHead], zone: str) -> str:
    """Return a warning if a drive has backups with records that the school lacks, and otherwise ""."""
    if not backups:
        return ""
    when = format_datetime(max(backup.timestamp_ms for backup in backups), zone, now_ms())
    return ngettext(
        "The backup drive has {n} backup with records that the school lacks, up to {when}. It is kept until "
        "an administrator discards it or repairs the school.",
        "The backup drive has {n} backups with records that the school lacks, up to {when}. They are kept "
        "until an administrator discards them or repairs the school.",
        len(backups),
    ).format(n=len(backups), when=when)


def format_isolation(last_entry_ms: int, zone: str) -> str:
    """Return the note for a backup that was made without the other storage nodes."""
    return _(
        "The other storage computers were off or out of reach, so any work that only they have is not in "
        "this backup. This computer last synced a change on {when}."
    ).format(when=format_deadline(last_entry_ms, zone))


def format_missing_files(contents: BackupContents) -> str:
    """Return a warning if files are missing from a backup, and otherwise ""."""
    if not contents.missing:
        return ""
    problem = ngettext(
        "{n} file was not on this computer, so it could not be backed up. Any earlier copy is kept.",
        "{n} files were not on this computer, so they could not be backed up. Any earlier copies are kept.",
        contents.missing,
    ).format(n=contents.missing)
    return (
        problem
        + " "
        + _("Back up on a storage computer that has the files, or ask their authors for copies.")
    )


async def get_backup_state(session: Session) -> BackupState:
    """Return the backup settings, the running job's progress and the latest result."""
    return await session.link.call(GetBackupState())


async def list_backups(session: Session) -> tuple[BackupInfo, ...]:
    """Return the backups in the configured folder, most up-to-date first.

    Raises:
        NodeRequestError: The folder is unreachable.
    """
    return await session.link.call(ListBackups(), timeout_s=LIST_TIMEOUT_S)


async def find_divergent_backups(session: Session, folder: Path) -> tuple[BackupHead, ...]:
    """Return the backups in `folder` that have records which the school lacks.

    Returns none if the drive or the node does not answer. A backup compares for itself before it prunes.
    """
    try:
        listings = await asyncio.to_thread(folders.list_backups, folder)
        headers = [listing.header for listing in listings if listing.header is not None]
        heads = tuple(head_of(header) for header in headers if header.cluster_id == session.cluster_id)
        return await session.link.call(FindDivergentBackups(heads))
    except BackupError, ClientError:
        return ()


async def discard_backups(session: Session, backups: Sequence[BackupHead]) -> None:
    """Give up the records that only these backups have. This machine prunes them as it writes new ones."""
    await session.send_admin_request(DiscardBackups(tuple(backups)))


async def configure_backup(
    session: Session, *, folder: str, hour: int, keep: int, elsewhere: bool = False
) -> None:
    """Configure this machine's nightly backup.

    Args:
        folder: The destination, or "" to disable backups on this machine.
        hour: The hour of the day at which to run, 0 to 23.
        keep: The number of backups to retain.
        elsewhere: Another machine is responsible for backups.
    """
    await session.send_admin_request(ConfigureBackup(folder, hour, keep, elsewhere))


async def start_backup(session: Session, *, accept_new_drive: bool = False) -> None:
    """Start a backup. Poll `get_backup_state` for progress.

    Args:
        accept_new_drive: Use the drive at the folder's path although earlier backups went to another.
    """
    await session.send_admin_request(BackUpToNewDrive() if accept_new_drive else StartBackup())


async def verify_backup(session: Session, *, name: str) -> None:
    """Start reading back the named backup. Poll `get_backup_state` for the result."""
    await session.send_admin_request(VerifyBackup(name))


async def cancel_backup(session: Session) -> None:
    """Cancel the running job. The next backup reuses what was already written."""
    await session.send_admin_request(CancelBackup())


def head_of(header: BackupHeader) -> BackupHead:
    """Return the end of the log that a backup's header describes."""
    name = folders.index_file_name(header)
    return BackupHead(name, header.epoch, header.index, header.head, header.timestamp)


def summarize_contents(header: BackupHeader) -> BackupContents:
    """Return the log position and the counts recorded in a backup's header."""
    counts = header.counts
    return BackupContents(
        header.index,
        header.timestamp,
        counts.people,
        counts.courses,
        counts.assignments,
        counts.submissions,
        counts.files,
        counts.bytes,
        counts.missing,
    )
