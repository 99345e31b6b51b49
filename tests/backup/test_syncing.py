"""Parts are synced in batches where that is safe, and always before they are read back or listed."""

import errno
import os
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.backup import destination
from lms_desktop.backup import folder as folders
from lms_desktop.backup.errors import BackupFolderUnavailableError, CorruptBackupError
from lms_desktop.backup.format import BackupPart, PartKind
from lms_desktop.backup.writer import write_backup
from lms_desktop.system import filesystem
from tests.backup.fake_source import RECOVERY, FakeSource, source_with_files
from tests.campaign.disks import Disk, can_mount_disks


class Stick:
    """A drive that knows which parts are only in the computer's cache."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder
        self.durable: set[Path] = set()
        self.batches: list[int] = []
        self.file_syncs = 0
        self.before_sync: Callable[[], None] = lambda: None
        self._read_part_copy = folders.read_part_copy
        folder.mkdir()
        monkeypatch.setattr(filesystem, "can_sync_file_system", lambda _path: True)
        monkeypatch.setattr(filesystem, "sync_file_system", self._sync)
        monkeypatch.setattr(filesystem, "fsync", self._sync_file)
        monkeypatch.setattr(folders, "read_part_copy", self._read)

    @property
    def unsynced(self) -> set[Path]:
        return set(self.folder.glob("*/parts/??/*")) - self.durable

    def pull_out(self) -> None:
        for path in self.unsynced:
            path.write_bytes(b"")
        fail()

    def _sync(self, _path: Path) -> None:
        self.before_sync()
        self.batches.append(len(self.unsynced))
        self.durable |= self.unsynced

    def _sync_file(self, file: object) -> None:
        self.file_syncs += 1

    def _read(self, school_dir: Path, part: BackupPart, path: Path) -> bytes:
        assert path not in self.unsynced, "it would be read back from the cache"
        return self._read_part_copy(school_dir, part, path)


def fail() -> None:
    raise OSError(errno.EIO, os.strerror(errno.EIO))


def ignore_progress(done: int, total: int) -> None:
    pass


def back_up(folder: Path, school: FakeSource) -> Path:
    return write_backup(folder, school, folder.with_name("journal"), ignore_progress, keep=3).path


@pytest.fixture
def stick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Stick:
    return Stick(tmp_path / "stick", monkeypatch)


def test_backup_does_not_wait_for_the_drive_after_every_file(stick: Stick) -> None:
    school = source_with_files(20)
    path = back_up(stick.folder, school)
    chunks = sum(part.kind is PartKind.CHUNK for part in folders.read_index(path).parts)
    assert stick.file_syncs + len(stick.batches) < chunks / 4
    stick.batches.clear()
    for seed in range(20, 30):
        school.add_file(seed)
    school.next_day()
    back_up(stick.folder, school)
    assert len(stick.batches) <= 3
    assert not stick.unsynced


@pytest.mark.parametrize("limit", ["MAX_UNSYNCED_PARTS", "MAX_UNSYNCED_BYTES"])
def test_batches_are_bounded(stick: Stick, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    monkeypatch.setattr(destination, limit, 1)
    back_up(stick.folder, source_with_files())
    assert max(stick.batches) == 1


def test_stick_pulled_out_before_its_sync_keeps_its_backups_and_resumes(stick: Stick) -> None:
    school = source_with_files()
    earlier = back_up(stick.folder, school)
    school.add_file(9)
    school.next_day()
    stick.before_sync = lambda: stick.pull_out() if len(stick.unsynced) > 2 else None
    with pytest.raises(BackupFolderUnavailableError):
        back_up(stick.folder, school)
    assert [listing.path for listing in folders.list_backups(stick.folder)] == [earlier]
    folders.verify_backup(earlier, ignore_progress, RECOVERY)
    stick.before_sync = lambda: None
    folders.verify_backup(back_up(stick.folder, school), ignore_progress, RECOVERY)


def test_resumed_backup_syncs_the_parts_of_the_interrupted_one(stick: Stick) -> None:
    school = source_with_files()
    stick.before_sync = fail
    with pytest.raises(BackupFolderUnavailableError):
        back_up(stick.folder, school)
    written = stick.unsynced
    stick.before_sync = lambda: None
    back_up(stick.folder, school)
    assert stick.durable == written


def test_write_error_that_the_sync_does_not_report_is_found_by_reading_back(stick: Stick) -> None:
    def lose_a_part() -> None:
        min(stick.unsynced).write_bytes(b"")

    stick.before_sync = lose_a_part
    with pytest.raises(CorruptBackupError, match="read back"):
        back_up(stick.folder, source_with_files())
    assert folders.list_backups(stick.folder) == []


@pytest.mark.skipif(sys.platform != "linux", reason="syncfs is a Linux call")
@pytest.mark.parametrize(("kind", "expected"), [("vfat", True), ("fuseblk", False), ("cifs", False)])
def test_only_local_drivers_are_synced_as_a_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str, expected: bool
) -> None:
    device = tmp_path.stat().st_dev
    table = tmp_path / "mountinfo"
    table.write_text(
        "1 0 999:9 / / rw - ext4 /dev/sda1 rw\n"
        f"2 1 {os.major(device)}:{os.minor(device)} / /media/A\\040stick rw shared:1 - {kind} /dev/sdb1 rw\n"
    )
    monkeypatch.setattr(filesystem, "MOUNT_TABLE", table)
    assert filesystem.can_sync_file_system(tmp_path) is expected


@pytest.mark.slow
def test_real_drive_has_a_reported_backup_and_reports_a_failed_sync(tmp_path: Path) -> None:
    if not can_mount_disks(tmp_path / "try"):
        pytest.skip("needs root and ext4 on loop devices")
    drive = tmp_path / "drive"
    disk = Disk(drive)
    try:
        assert filesystem.can_sync_file_system(drive)
        path = back_up(drive, source_with_files(20))
        disk.cut_power()
        with pytest.raises(OSError, match="Input/output error"):
            filesystem.sync_file_system(drive)
        disk.restore_power()
        folders.verify_backup(path, ignore_progress, RECOVERY)
    finally:
        disk.close()
