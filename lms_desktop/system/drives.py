"""Finds removable drives. These functions can block on a disk, so call them from a thread or subprocess."""

import os
import re
import sys
from pathlib import Path
from typing import Any, Final

import psutil

DESKTOP_MOUNT_FOLDERS: Final = (Path("/media"), Path("/run/media"), Path("/Volumes"))
"""Where udisks and macOS mount the drives that a user plugs in."""
MEMORY_FILE_SYSTEMS: Final = frozenset({"tmpfs", "devtmpfs", "ramfs"})
SYSFS: Final = Path("/sys")
SIMULATED_DRIVES_VARIABLE: Final = "LMS_DESKTOP_SIMULATED_DRIVES"
"""For tests, which cannot mount drives: paths that start with its value are never taken to be in memory."""
_SHARE: Final = re.compile(r"[/\\]{2}(?:[^/\\]*@)?(?P<smb>[^/\\?]+)|(?P<nfs>[^/]{2,}):/")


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
    return not external_disks(folder, data_dir)


def external_disks(folder: Path, data_dir: Path) -> frozenset[str]:
    """Identify the physical disks that hold `folder`, while they stay plugged in.

    The result is empty if the folder is in memory, or if one of them is the computer's own disk.

    Raises:
        OSError: The folder does not exist.
    """
    disks = _disks_of(folder)
    own_folders = (data_dir, Path(data_dir.absolute().anchor), Path.home())
    own_disks = (_disks_of(path) for path in own_folders if os.access(path, os.F_OK))
    is_own = any(disks & each for each in own_disks) or is_in_memory(folder)
    return frozenset() if is_own else disks | _servers_of(folder)


def _servers_of(folder: Path) -> set[str]:
    """Name the server of a network share, because its shares probably fail together."""
    path = folder.resolve()
    mount = _find_mount(path)
    share = _SHARE.match(path.drive or (mount.device if mount else ""))
    return {f"server {(share['smb'] or share['nfs']).lower()}"} if share else set()


def is_in_memory(folder: Path) -> bool:
    """Return whether the operating system reports that `folder` is on a RAM disk, such as tmpfs or zram."""
    path = folder.resolve()
    simulated = os.environ.get(SIMULATED_DRIVES_VARIABLE)
    if simulated and str(path).startswith(simulated):
        return False
    mount = _find_mount(path)
    return mount is not None and (
        mount.fstype in MEMORY_FILE_SYSTEMS
        or mount.device.startswith(("/dev/zram", "/dev/ram"))
        or "ramdisk" in mount.opts.split(",")
    )


def _find_mount(path: Path) -> Any:
    """Return psutil's description of the file system that holds a resolved path, or None."""
    mounts = [each for each in psutil.disk_partitions(all=True) if path.is_relative_to(each.mountpoint)]
    # A later mount hides an earlier one.
    return max(reversed(mounts), key=lambda each: len(each.mountpoint), default=None)


def _disks_of(folder: Path) -> frozenset[str]:
    """Return a folder's disks. A file system without one, such as a network share, stands for itself."""
    device = folder.stat().st_dev
    disks: set[str] = set()
    if sys.platform == "win32":
        from lms_desktop.system.windows.disks import list_disk_numbers

        disks = {f"disk {number}" for number in list_disk_numbers(folder)}
    elif sys.platform == "linux":
        disks = _linux_disks(folder, device)
    return frozenset(disks or {str(device)})


if sys.platform == "linux":

    def _linux_disks(folder: Path, device: int) -> set[str]:
        block_device = SYSFS / "dev" / "block" / f"{os.major(device)}:{os.minor(device)}"
        if not block_device.exists() and (mount := _find_mount(folder.resolve())):
            if not mount.device.startswith("/dev/"):
                return set()
            # Btrfs makes up a device number for each subvolume.
            block_device = SYSFS / "class" / "block" / Path(mount.device).resolve().name
        return _disks_below(block_device) if block_device.exists() else set()

    def _disks_below(block_device: Path) -> set[str]:
        """Follow partitions and the layers of LVM, LUKS and RAID down to whole disks.

        A device's folder `slaves` links to the devices that it is built on.
        """
        block_device = block_device.resolve()
        if (block_device / "partition").exists():
            return _disks_below(block_device.parent)
        lower = [disk for each in block_device.glob("slaves/*") for disk in _disks_below(each)]
        return set(lower or [block_device.name])
