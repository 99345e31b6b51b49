"""Neither a file system in memory nor a partition of the computer's own disk is a separate drive."""

from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from lms_desktop.system import drives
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


@pytest.mark.parametrize(("backup_disk", "expected"), [("sda", True), ("sdb", False)])
def test_another_partition_of_the_own_disk_is_no_place_for_a_backup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, backup_disk: str, expected: bool
) -> None:
    backup_device = tmp_path.stat().st_dev
    own_device = backup_device + 1
    monkeypatch.setenv(drives.SIMULATED_DRIVES_VARIABLE, str(tmp_path.resolve()))
    monkeypatch.setattr(drives, "_own_devices", lambda _data_dir: {own_device})
    monkeypatch.setattr(drives, "_disk_of", {own_device: "sda", backup_device: backup_disk}.get)
    assert is_on_own_disk(tmp_path, Path("data")) is expected
