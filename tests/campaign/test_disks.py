"""A simulated power cut loses unflushed data and nothing else."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.campaign.disks import Disk, can_mount_disks

pytestmark = pytest.mark.slow


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    if not can_mount_disks(tmp_path / "try"):
        pytest.skip("needs root and ext4 on loop devices")
    mounted = Disk(tmp_path / "data")
    yield mounted
    mounted.close()


def test_power_cut_loses_unflushed_data(disk: Disk, tmp_path: Path) -> None:
    with (tmp_path / "data" / "file").open("wb") as file:
        file.write(b"flushed")
        file.flush()
        os.fsync(file.fileno())
        file.write(b" and not")
        file.flush()
        (tmp_path / "data" / "other").write_bytes(b"never flushed")
        disk.cut_power()
    disk.restore_power()
    assert (tmp_path / "data" / "file").read_bytes() == b"flushed"
    assert not (tmp_path / "data" / "other").exists()


def test_remount_works_while_another_mount_namespace_holds_the_disk(disk: Disk, tmp_path: Path) -> None:
    holder = ["unshare", "--mount", "sh", "-c", "echo && cat"]
    with subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        assert other.stdout.readline()
        disk.cut_power()
        disk.restore_power()
        (tmp_path / "data" / "file").write_bytes(b"written")
        disk.flush()
    disk.cut_power()
    disk.restore_power()
    assert (tmp_path / "data" / "file").read_bytes() == b"written"


def test_a_device_that_another_namespace_holds_cannot_undo_later_changes(disk: Disk, tmp_path: Path) -> None:
    folder = tmp_path / "data"
    holder = ["unshare", "--mount", "sh", "-c", "echo && cat"]
    with subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        assert other.stdout.readline()
        with (folder / "before").open("wb") as file:
            os.fsync(file.fileno())  # The folder's block is now in the journal, and dirty in the cache.
        disk.cut_power()
        disk.restore_power()
        (folder / "after").touch()
        disk.restore_power()  # Remounting empties the journal, whose replay would hide the damage.
    disk.restore_power()
    assert {path.name for path in folder.iterdir()} == {"lost+found", "before", "after"}


def test_a_replaced_disk_that_another_namespace_holds_cannot_write_to_its_successor(
    disk: Disk, tmp_path: Path
) -> None:
    folder = tmp_path / "data"
    script = 'cd "$0" && echo && cat && touch old && sync -f .'
    holder = ["unshare", "--mount", "sh", "-c", script, str(folder)]
    with subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        assert other.stdout.readline()
        disk.close()
        folder.rmdir()
        successor = Disk(folder)  # The fixture unmounts it, because it has the same folder.
        (folder / "new").touch()
        successor.restore_power()  # Remounting empties the journal, whose replay would hide the damage.
        successor.cut_power()
    assert other.returncode == 0
    successor.restore_power()
    assert {path.name for path in folder.iterdir()} == {"lost+found", "new"}


def test_full_disk_rejects_writes_until_space_is_freed(disk: Disk, tmp_path: Path) -> None:
    disk.fill_up()
    with pytest.raises(OSError, match="No space left"):
        (tmp_path / "data" / "file").write_bytes(bytes(10_000))
    disk.free_space()
    (tmp_path / "data" / "file").write_bytes(bytes(10_000))
