"""Recognises the drive that holds a backup folder.

A path does not identify a drive. While the drive is unplugged, its mount point is an ordinary folder on the
system disk, and a backup written there would be lost with the computer. The first backup to a path therefore
writes a random ID to the drive and records it in `backup-drives.json`. Later backups to that path need one of
its recorded IDs. There can be several, for a school that uses its drives in turn.
"""

import contextlib
import secrets
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.backup.destination import to_backup_error
from lms_desktop.backup.errors import BackupFolderUnavailableError, UnknownDriveError
from lms_desktop.backup.folder import school_folder
from lms_desktop.errors import translatable
from lms_desktop.node.backup import plan as plans
from lms_desktop.system import filesystem
from lms_desktop.system.drives import is_on_own_disk

FILE: Final = "backup-drives.json"
ID_FILE: Final = "drive"
ID_LENGTH: Final = 32
MAX_KNOWN_DRIVES: Final = 256
"""Beyond this, the drive that was used least recently is forgotten."""


class _KnownDrive(msgspec.Struct, frozen=True):
    folder: str
    id: str


def require_known_drive(data_dir: Path, folder: Path, cluster_id: bytes, *, accept_new: bool = False) -> None:
    """Check the drive at `folder` before a backup, and remember it.

    Args:
        accept_new: An administrator has confirmed a new drive. The computer's own disk is still refused.

    Raises:
        UnknownDriveError: Earlier backups to this path went to another drive.
        BackupError: The folder is missing or cannot be written.
    """
    school_dir = school_folder(folder, cluster_id)
    try:
        known = _load(data_dir)
        drive = _KnownDrive(str(folder), _read_id(school_dir))
        others = [other for other in known if other != drive]
        # The mount point itself has a known ID if the drive was unplugged during the first backup.
        if _has_had_another_drive(data_dir, school_dir, others):
            _check_replacement(data_dir, folder, is_accepted=accept_new or drive in known)
        if not drive.id:
            drive = _KnownDrive(str(folder), _write_id(school_dir))
        if known[-1:] != [drive]:
            known = [*others, drive]
            with contextlib.suppress(OSError):  # A full or failing system disk makes a backup more urgent.
                filesystem.write_atomically(data_dir / FILE, msgspec.json.encode(known[-MAX_KNOWN_DRIVES:]))
    except OSError as error:
        raise to_backup_error(school_dir, error) from error


def _has_had_another_drive(data_dir: Path, school_dir: Path, others: list[_KnownDrive]) -> bool:
    folder = school_dir.parent
    if any(drive.folder == str(folder) for drive in others):
        return True
    # If the list of IDs was lost, the drive is still recognised by the backups on it.
    plan = plans.load(data_dir)
    return plan.completed is not None and Path(plan.folder) == folder and not filesystem.is_dir(school_dir)


def _check_replacement(data_dir: Path, folder: Path, *, is_accepted: bool) -> None:
    if not folder.is_dir() or is_on_own_disk(folder, data_dir):
        raise BackupFolderUnavailableError(
            translatable("The backup drive is not connected, so nothing was saved"),
            location=str(folder),
            hint=translatable("Connect the drive that has the earlier backups, or choose another folder."),
        )
    if not is_accepted:
        raise UnknownDriveError(
            translatable("This is not the drive that has the earlier backups, so nothing was saved"),
            location=str(folder),
            hint=translatable(
                "Connect that drive. To use this one too, choose “Use this drive” on the Backups page, or "
                "add --new-drive to the command."
            ),
        )


def _load(data_dir: Path) -> list[_KnownDrive]:
    try:
        return msgspec.json.decode(filesystem.read(data_dir / FILE), type=list[_KnownDrive])
    except FileNotFoundError, msgspec.DecodeError:
        return []


def _read_id(school_dir: Path) -> str:
    try:
        with (school_dir / ID_FILE).open(encoding="ascii", errors="replace") as file:
            return file.read(ID_LENGTH)
    except FileNotFoundError:
        return ""


def _write_id(school_dir: Path) -> str:
    drive_id = secrets.token_hex(ID_LENGTH // 2)
    school_dir.mkdir(exist_ok=True)
    with (school_dir / ID_FILE).open("wb") as file:
        file.write(drive_id.encode())
        filesystem.fsync(file)
    return drive_id
