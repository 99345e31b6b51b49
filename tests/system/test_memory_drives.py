"""A file system in memory is not a drive."""

from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from lms_desktop.system.drives import external_disk, is_in_memory, is_on_own_disk
from tests.support.machines.drives import SHARED_MEMORY


@pytest.mark.skipif(not SHARED_MEMORY.is_dir(), reason="needs a file system in memory")
def test_shared_memory_is_no_place_for_an_archive_or_a_backup(tmp_path: Path) -> None:
    assert external_disk(SHARED_MEMORY, tmp_path) is None
    assert is_on_own_disk(SHARED_MEMORY, tmp_path)


@pytest.mark.parametrize(
    ("device", "options", "expected"),
    [("/dev/sdb1", "rw", False), ("/dev/zram0", "rw", True), ("R:", "rw,ramdisk", True)],
)
def test_the_innermost_mount_decides(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, device: str, options: str, expected: bool
) -> None:
    drive = tmp_path.resolve() / "STICK"
    mounts = [
        SimpleNamespace(mountpoint=str(drive.parent), fstype="tmpfs", device="tmpfs", opts="rw"),
        SimpleNamespace(mountpoint=str(drive), fstype="vfat", device=device, opts=options),
    ]
    monkeypatch.setattr(psutil, "disk_partitions", lambda **_options: mounts)
    assert is_in_memory(drive / "backups") is expected
