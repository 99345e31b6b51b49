"""Finds removable drives. These functions can block on a disk, so call them from a thread or subprocess."""

import os
import sys
from pathlib import Path
from typing import Final

import psutil

DESKTOP_MOUNT_FOLDERS: Final = (Path("/media"), Path("/run/media"), Path("/Volumes"))
"""Where udisks and macOS mount the drives that a user plugs in."""
MEMORY_FILE_SYSTEMS: Final = frozenset({"tmpfs", "devtmpfs", "ramfs"})
SIMULATED_DRIVES_VARIABLE: Final = "LMS_DESKTOP_SIMULATED_DRIVES"
"""For tests, which cannot mount drives: paths that start with its value are never taken to be in memory."""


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
    """Return whether `folder` shares a disk with the node's data, the system or the home folder.

    That is true of a mount point whose drive is unplugged. A folder in memory counts too.

    Raises:
        OSError: The folder does not exist.
    """
    return external_disk(folder, data_dir) is None


def external_disk(folder: Path, data_dir: Path) -> str | None:
    """Identify the disk that holds `folder` while it stays plugged in. Return None for the computer's own.

    Memory counts as the computer's own disk.
    Only on Linux are the partitions of one disk recognised as the same disk.

    Raises:
        OSError: The folder does not exist.
    """
    disk = _disk_of(folder.stat().st_dev)
    is_own = disk in map(_disk_of, _own_devices(data_dir)) or is_in_memory(folder)
    return None if is_own else disk


def is_in_memory(folder: Path) -> bool:
    """Return whether the operating system reports that `folder` is on a RAM disk, such as tmpfs or zram."""
    path = folder.resolve()
    simulated = os.environ.get(SIMULATED_DRIVES_VARIABLE)
    if simulated and str(path).startswith(simulated):
        return False
    mounts = [each for each in psutil.disk_partitions(all=True) if path.is_relative_to(each.mountpoint)]
    if not mounts:
        return False
    mount = max(
        reversed(mounts), key=lambda each: len(each.mountpoint)
    )  # A later mount hides an earlier one.
    return (
        mount.fstype in MEMORY_FILE_SYSTEMS
        or mount.device.startswith(("/dev/zram", "/dev/ram"))
        or "ramdisk" in mount.opts.split(",")
    )


def _own_devices(data_dir: Path) -> set[int]:
    own_folders = (data_dir, Path(data_dir.absolute().anchor), Path.home())
    return {path.stat().st_dev for path in own_folders if os.access(path, os.F_OK)}


def _disk_of(device: int) -> str:
    if sys.platform == "linux":
        block_device = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}")
        if (block_device / "partition").exists():
            return block_device.resolve().parent.name
    return str(device)
