"""The physical disks of a volume.

See https://learn.microsoft.com/windows/win32/api/winioctl/ni-winioctl-ioctl_volume_get_volume_disk_extents.
"""

import struct
from pathlib import Path
from typing import Any

import pywintypes
import win32file

_IOCTL_VOLUME_GET_VOLUME_DISK_EXTENTS = 0x00560000
_COUNT = struct.Struct("<I4x")  # NumberOfDiskExtents
_EXTENT = struct.Struct("<I20x")  # DiskNumber, without StartingOffset and ExtentLength
_MAX_EXTENTS = 128


def list_disk_numbers(folder: Path) -> set[int]:
    """Return the numbers of the disks that hold a folder. A network share has none."""
    api: Any = win32file
    try:
        volume = api.GetVolumeNameForVolumeMountPoint(api.GetVolumePathName(str(folder.resolve())))
        # Without the backslash, the name is the volume's and not its root folder's. Asking for no access
        # needs no administrator.
        sharing = api.FILE_SHARE_READ | api.FILE_SHARE_WRITE
        handle = api.CreateFile(volume.rstrip("\\"), 0, sharing, None, api.OPEN_EXISTING, 0, None)
        try:
            size = _COUNT.size + _MAX_EXTENTS * _EXTENT.size
            extents = bytes(api.DeviceIoControl(handle, _IOCTL_VOLUME_GET_VOLUME_DISK_EXTENTS, None, size))
        finally:
            handle.Close()
    except pywintypes.error:
        return set()
    (count,) = _COUNT.unpack_from(extents)
    return {_EXTENT.unpack_from(extents, _COUNT.size + number * _EXTENT.size)[0] for number in range(count)}
