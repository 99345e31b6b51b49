"""Finds removable drives. These functions can block on a disk, so call them from a thread or subprocess."""

import os
from pathlib import Path
from typing import Final

import psutil

DESKTOP_MOUNT_FOLDERS: Final = (Path("/media"), Path("/run/media"), Path("/Volumes"))
"""Where udisks and macOS mount the drives that a user plugs in."""


def list_removable_drives() -> list[Path]:
    """Return the mount points of the plugged-in drives that this user can read.

    Windows reports a USB hard disk as a fixed drive, so always let the user choose another folder too.
    """
    drives = set()
    for partition in psutil.disk_partitions(all=True):
        mount_point = Path(partition.mountpoint)
        is_desktop_mount = any(folder in mount_point.parents for folder in DESKTOP_MOUNT_FOLDERS)
        is_removable = is_desktop_mount or "removable" in partition.opts.split(",")
        if is_removable and os.access(mount_point, os.R_OK):
            drives.add(mount_point)
    return sorted(drives)


def is_on_own_disk(folder: Path, data_dir: Path) -> bool:
    """Return whether `folder` shares a file system with the node's data, the system or the home folder.

    That is true of a mount point whose drive is unplugged.

    Raises:
        OSError: The folder does not exist.
    """
    own_folders = (data_dir, Path(data_dir.absolute().anchor), Path.home())
    own_devices = {path.stat().st_dev for path in own_folders if os.access(path, os.F_OK)}
    return folder.stat().st_dev in own_devices
