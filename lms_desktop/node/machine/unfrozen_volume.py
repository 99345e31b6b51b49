"""Checks of the volume that holds a frozen computer's data folder.

A frozen computer's system disk is reset at every boot. Anything written below a missing volume's mount
point would be lost with it, so nothing may create the data folder before `require_volume` has passed.
"""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import psutil

from lms_desktop import config
from lms_desktop.errors import translatable
from lms_desktop.node.errors import NetworkDirectoryError, UnsuitableVolumeError, VolumeMissingError
from lms_desktop.node.machine.data_dir import Partition, find_partition, reject_network_path

_RESET_FILE_SYSTEMS: Final = frozenset({"aufs", "fuse.fuse-overlayfs", "overlay", "ramfs", "tmpfs"})
_FILE_SYSTEMS_WITHOUT_PERMISSIONS: Final = frozenset({"exfat", "fat", "fat32", "msdos", "vfat"})
_CHOOSE_ANOTHER: Final = translatable(
    "Set UNFROZEN_VOLUME to a local NTFS or Linux volume that keeps its files after a restart."
)


def require_volume_of(data_dir: Path) -> None:
    """Check that the volume of `data_dir` is usable, if this computer's system disk is reset at boot.

    For any other data folder, do nothing. Raises like `require_volume`.
    """
    if config.is_on_unfrozen_volume(data_dir):
        require_volume(data_dir.absolute().parent)


def require_volume(volume: Path, partitions: Iterable[Partition] | None = None) -> None:
    """Check that a volume is mounted at `volume` and can hold a data folder.

    Deep Freeze and the Unified Write Filter work below the file system, so a second volume that they protect
    passes this check.

    Args:
        partitions: The mounted file systems. Defaults to those reported by psutil.

    Raises:
        VolumeMissingError: The volume is not mounted, although it may be mounted later.
        UnsuitableVolumeError: It is reset at boot, is on the network, or cannot keep the keys private.
    """
    mounted = list(psutil.disk_partitions(all=True) if partitions is None else partitions)
    try:
        reject_network_path(volume, mounted)  # before `resolve`, which can hang on a network mount
        mount_point = volume.resolve()
        reject_network_path(mount_point, mounted)
    except NetworkDirectoryError as error:
        raise UnsuitableVolumeError(error.message_text, location=str(volume), hint=_CHOOSE_ANOTHER) from error
    partition = find_partition(mount_point, mounted)
    if partition is None or Path(partition.mountpoint) != mount_point or partition.fstype in ("", "autofs"):
        raise VolumeMissingError(
            translatable("The volume that keeps this computer's data is not available"),
            location=str(volume),
            hint=translatable(
                "Use another computer, and ask IT to connect the volume or correct UNFROZEN_VOLUME. "
                "LMS Desktop starts as soon as it is available."
            ),
        )
    file_system = partition.fstype.lower()
    system_root = Path(os.environ.get("SYSTEMDRIVE", "") + os.sep)
    if mount_point == system_root or file_system in _RESET_FILE_SYSTEMS:
        message = translatable("The volume for this computer's data is reset at every restart")
    elif file_system in _FILE_SYSTEMS_WITHOUT_PERMISSIONS:
        message = translatable(
            "The volume for this computer's data cannot keep its keys private ({type})", type=partition.fstype
        )
    else:
        return
    raise UnsuitableVolumeError(message, location=str(volume), hint=_CHOOSE_ANOTHER)
