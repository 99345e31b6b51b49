"""Neither a file system in memory nor a partition of the computer's own disk is a separate drive."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from lms_desktop.system import drives
from lms_desktop.system.drives import external_disks, is_in_memory, is_on_own_disk
from tests.support.machines.drives import SHARED_MEMORY


@pytest.mark.skipif(not SHARED_MEMORY.is_dir(), reason="needs a file system in memory")
def test_shared_memory_is_no_place_for_an_archive_or_a_backup(tmp_path: Path) -> None:
    assert not external_disks(SHARED_MEMORY, tmp_path)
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


@pytest.mark.parametrize(
    ("backup_disks", "expected"), [({"sda"}, True), ({"sda", "sdb"}, True), ({"sdb"}, False)]
)
def test_a_volume_that_touches_the_own_disk_is_no_place_for_a_backup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, backup_disks: set[str], expected: bool
) -> None:
    monkeypatch.setenv(drives.SIMULATED_DRIVES_VARIABLE, str(tmp_path.resolve()))
    monkeypatch.setattr(drives, "_disks_of", lambda path: backup_disks if path == tmp_path else {"sda"})
    assert is_on_own_disk(tmp_path, Path("data")) is expected


@pytest.mark.skipif(sys.platform != "linux", reason="needs sysfs")
@pytest.mark.parametrize("has_own_number", [True, False], ids=["ext4", "btrfs"])
def test_an_encrypted_logical_volume_is_traced_to_its_disks(tmp_path, monkeypatch, has_own_number):
    """LUKS on LVM, on a partition of one disk and on the whole of another, as the kernel lists them."""
    sysfs = tmp_path / "sys"
    devices = sysfs / "devices"
    for name in ("sda/sda2", "sdb", "dm-0/slaves", "dm-1/slaves", "../dev/block", "../class/block"):
        (devices / name).mkdir(parents=True)
    (devices / "sda/sda2/partition").write_text("2")
    for link, target in (
        ("dm-0/slaves/sda2", "sda/sda2"),
        ("dm-0/slaves/sdb", "sdb"),
        ("dm-1/slaves/dm-0", "dm-0"),
    ):
        (devices / link).symlink_to(devices / target)
    (sysfs / "class/block/dm-1").symlink_to(devices / "dm-1")
    device = tmp_path.stat().st_dev
    if has_own_number:
        (sysfs / f"dev/block/{os.major(device)}:{os.minor(device)}").symlink_to(devices / "dm-1")
    mount = SimpleNamespace(mountpoint=str(tmp_path.resolve()), device="/dev/dm-1")
    monkeypatch.setattr(psutil, "disk_partitions", lambda **_options: [] if has_own_number else [mount])
    monkeypatch.setattr(drives, "SYSFS", sysfs)
    assert drives._disks_of(tmp_path) == {"sda", "sdb"}


@pytest.mark.skipif(sys.platform != "win32", reason="needs Windows")
def test_windows_names_the_disk_of_a_folder(tmp_path):
    assert all(disk.startswith("disk ") for disk in drives._disks_of(tmp_path))


@pytest.mark.skipif(sys.platform != "linux", reason="uses Linux's names of shares")
@pytest.mark.parametrize(
    ("other", "is_same_drive"), [("//NAS/b", True), ("nas:/export/b", True), ("//office/a", False)]
)
def test_two_shares_of_one_server_are_one_drive(tmp_path, monkeypatch, other, is_same_drive):
    first = tmp_path.resolve() / "a"
    second = tmp_path.resolve() / "b"
    mounts = [
        SimpleNamespace(mountpoint=str(folder), fstype="cifs", device=device, opts="rw")
        for folder, device in ((first, "//nas/a"), (second, other))
    ]
    monkeypatch.setattr(psutil, "disk_partitions", lambda **_options: mounts)
    monkeypatch.setattr(drives, "_disks_of", lambda path: frozenset([str(path)]))
    assert bool(external_disks(first, tmp_path) & external_disks(second, tmp_path)) is is_same_drive
