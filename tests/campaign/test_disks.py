"""The campaign's disks lose at a power cut what was not flushed, and nothing else."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.campaign.disks import Disk, disks_work

pytestmark = pytest.mark.slow


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    if not disks_work(tmp_path / "try"):
        pytest.skip("needs root and ext4 on loop devices")
    made = Disk(tmp_path / "data")
    yield made
    made.close()


def test_a_power_cut_takes_what_was_not_flushed(disk: Disk, tmp_path: Path) -> None:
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


def test_power_returns_though_another_test_has_made_a_mount_namespace(disk: Disk, tmp_path: Path) -> None:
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


def test_a_full_disk_takes_nothing_until_there_is_room_again(disk: Disk, tmp_path: Path) -> None:
    disk.fill_up()
    with pytest.raises(OSError, match="No space left"):
        (tmp_path / "data" / "file").write_bytes(bytes(10_000))
    disk.make_room()
    (tmp_path / "data" / "file").write_bytes(bytes(10_000))
