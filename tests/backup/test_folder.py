"""Backup folders: incremental writes, verification, resuming, pruning, locking and I/O failures."""

import errno
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup import writer
from lms_desktop.backup.errors import (
    BackupError,
    BackupFolderFullError,
    BackupFolderLockedError,
    BackupFolderUnavailableError,
    CorruptBackupError,
    UnsupportedBackupFormatError,
)
from lms_desktop.backup.format import PartKind
from lms_desktop.backup.writer import WrittenBackup, write_backup
from lms_desktop.system import filesystem
from lms_desktop.trust import backup_parts
from lms_desktop.trust.manifest import chunk_hash
from tests.backup.fake_source import CLUSTER, RECOVERY, FakeSource, source_with_files
from tests.support.recovery.backups import last_part


def check_progress(done: int, total: int) -> None:
    assert 0 <= done <= total


def back_up(
    folder: Path, school: FakeSource, *, keep: int = 3, progress: folders.ProgressCallback = check_progress
) -> WrittenBackup:
    share = folder / "share"
    share.mkdir(exist_ok=True)
    return write_backup(share, school, folder / "journal", progress, keep=keep)


def parts_in(folder: Path) -> set[Path]:
    return set(folders.school_folder(folder / "share", CLUSTER).glob("parts/??/*"))


def contents(path: Path) -> dict[PartKind, list[bytes]]:
    """Decrypt all parts of a backup with the recovery key."""
    decrypted: dict[PartKind, list[bytes]] = {kind: [] for kind in PartKind}
    backup = folders.read_index(path)
    for part in backup.parts:
        decrypted[part.kind].append(folders.read_decrypted_part(path.parent, backup.header, part, RECOVERY))
    return decrypted


def assert_contains(path: Path, school: FakeSource) -> None:
    decrypted = contents(path)
    rows = [row for content in decrypted[PartKind.ENTRIES] for row in layout.decode_entries(content).entries]
    assert rows == school.rows
    manifests = [raw for content in decrypted[PartKind.MANIFESTS] for raw in layout.decode_manifests(content)]
    assert manifests == school.raw_manifests
    assert {chunk_hash(chunk) for chunk in decrypted[PartKind.CHUNK]} == set(school.chunks)


def test_backup_is_complete_and_verifies(tmp_path: Path) -> None:
    school = source_with_files()
    reports: list[tuple[int, int]] = []
    written = back_up(tmp_path, school, progress=lambda done, total: reports.append((done, total)))
    assert_contains(written.path, school)
    assert folders.verify_backup(written.path, check_progress, RECOVERY).header == written.header
    assert folders.latest_backup(tmp_path / "share") == written.path
    assert reports[-1][0] == reports[-1][1]
    assert [done for done, _ in reports] == sorted(done for done, _ in reports)


def test_folder_contains_no_plaintext(tmp_path: Path) -> None:
    school = source_with_files()
    back_up(tmp_path, school)
    all_bytes = b"".join(path.read_bytes() for path in (tmp_path / "share").rglob("*") if path.is_file())
    for secret in (*school.chunks.values(), *(row.payload for row in school.rows)):
        assert secret[:16] not in all_bytes
    for name in school.chunks:
        assert name not in all_bytes, "content hashes must not be exposed"


def test_second_backup_is_incremental(tmp_path: Path) -> None:
    school = source_with_files(8)
    first = back_up(tmp_path, school)
    before = parts_in(tmp_path)
    school.next_day()
    school.add_file(99, chunks=1)
    second = back_up(tmp_path, school)
    new = parts_in(tmp_path) - before
    assert len(new) == 3, "the last entries, the list of manifests and one chunk"
    assert second.new_bytes < first.new_bytes / 3
    assert_contains(first.path, source_with_files(8))
    assert_contains(second.path, school)


def test_pruning_removes_old_backups_and_unreferenced_parts(tmp_path: Path) -> None:
    school = source_with_files()
    for day in range(5):
        back_up(tmp_path, school, keep=2)
        school.next_day()
        school.rows.append(replace(school.rows[-1], payload=random.Random(day).randbytes(200)))
    remaining = folders.list_backups(tmp_path / "share")
    assert len(remaining) == 2
    named = {part.hash.hex() for listing in remaining for part in folders.read_index(listing.path).parts}
    assert {path.name for path in parts_in(tmp_path)} == named
    for listing in remaining:
        folders.verify_backup(listing.path, check_progress)  # raises if pruning removed one of its parts


def test_extra_backups_push_out_no_other_and_go_once_there_is_a_newer_one(tmp_path: Path) -> None:
    school = source_with_files()

    def write(*, is_extra: bool) -> Path:
        school.next_day()
        share = tmp_path / "share"
        share.mkdir(exist_ok=True)
        return write_backup(
            share, school, tmp_path / "journal", check_progress, keep=2, is_extra=is_extra
        ).path

    def remaining() -> list[Path]:
        return [listing.path for listing in folders.list_backups(tmp_path / "share")]

    monday, tuesday = write(is_extra=False), write(is_extra=False)
    extras = [write(is_extra=True) for _change in range(3)]
    assert remaining() == [extras[-1], tuesday, monday]
    wednesday = write(is_extra=False)
    assert remaining() == [wednesday, tuesday]
    assert not list(wednesday.parent.glob("*.extra"))


def test_the_later_of_two_backups_in_one_second_replaces_the_earlier(tmp_path: Path) -> None:
    school = source_with_files()
    school.backup_id = b"\xff" * 16
    back_up(tmp_path, school, keep=1)
    school.backup_id = b"\x01" * 16
    school.next_millisecond()
    later = back_up(tmp_path, school, keep=1)
    assert [listing.path for listing in folders.list_backups(tmp_path / "share")] == [later.path]


def test_temporarily_unreadable_backup_keeps_its_parts(tmp_path: Path) -> None:
    school = source_with_files()
    first = back_up(tmp_path, school).path
    folders.index_copy_path(first).unlink()
    aside = first.rename(tmp_path / "aside")
    first.mkdir()  # makes reading it raise OSError
    school.next_day()
    school.add_file(50)
    back_up(tmp_path, school)
    first.rmdir()
    aside.rename(first)
    folders.verify_backup(first, check_progress, RECOVERY)


def test_newer_backup_with_shorter_log_does_not_displace_others(tmp_path: Path) -> None:
    """A partitioned, removed or pre-recovery machine keeps backing up its stale ledger."""
    behind, school = source_with_files(2), source_with_files(6)
    written = back_up(tmp_path, school, keep=2).path
    for _ in range(3):
        behind.next_day()
        back_up(tmp_path, behind, keep=2)
    assert folders.latest_backup(tmp_path / "share") == written
    folders.verify_backup(written, check_progress, RECOVERY)


@pytest.mark.parametrize("lost_files", [1, 9], ids=["shorter", "longer"])
def test_backups_with_records_that_the_log_lacks_stay_until_discarded(
    tmp_path: Path, lost_files: int
) -> None:
    before = source_with_files(2)
    for seed in range(lost_files):
        before.add_file(100 + seed)
    lost = back_up(tmp_path, before, keep=2)
    school = source_with_files(2)

    def next_backup() -> WrittenBackup:
        school.next_day()
        school.add_file(len(school.rows))
        return back_up(tmp_path, school, keep=2)

    written = [next_backup() for _ in range(4)]
    assert written[-1].divergent == (lost.header,)
    assert sorted(tmp_path.glob("share/*/*.list")) == [lost.path, written[-2].path, written[-1].path]
    folders.verify_backup(lost.path, check_progress, RECOVERY)

    school.discarded.add(lost.header.head)
    latest = next_backup()
    assert not latest.divergent
    assert sorted(tmp_path.glob("share/*/*.list")) == [written[-1].path, latest.path]


def test_a_backup_that_could_not_be_compared_is_not_pruned(tmp_path: Path) -> None:
    """Its index is unreadable while the writer looks at the folder, and readable again before pruning."""
    lost = back_up(tmp_path, source_with_files(1)).path
    raw = lost.read_bytes()
    for path in (lost, folders.index_copy_path(lost)):
        path.write_bytes(b"")
    school = source_with_files(0)
    school.add_file(50)
    school.add_file(51)
    school.next_day()

    def repair_drive(done: int, total: int) -> None:
        if not done:
            lost.write_bytes(raw)

    back_up(tmp_path, school, keep=1, progress=repair_drive)
    folders.verify_backup(lost, check_progress, RECOVERY)


def test_damaged_backups_displace_only_each_other_and_expire_after_a_repair(tmp_path: Path) -> None:
    school = source_with_files()

    def next_backup(*, is_damaged: bool, keep: int = 2) -> Path:
        school.next_day()
        school.add_file(len(school.rows))
        school.is_damaged = is_damaged
        return back_up(tmp_path, school, keep=keep).path

    def remaining() -> list[Path]:
        return sorted(tmp_path.glob("share/*/*.list"))

    good = [next_backup(is_damaged=False, keep=3) for _ in range(3)]
    damaged = [next_backup(is_damaged=True) for _ in range(4)]
    assert remaining() == good + damaged[-2:]
    assert_contains(damaged[-1], school)
    assert folders.latest_backup(tmp_path / "share") == good[-1]
    for path in good:
        folders.verify_backup(path, check_progress, RECOVERY)
    with pytest.raises(CorruptBackupError, match="damaged records"):
        folders.verify_backup(damaged[-1], check_progress)

    repaired = next_backup(is_damaged=False)
    assert remaining() == [good[-1], damaged[-1], repaired]
    latest = next_backup(is_damaged=False)
    assert remaining() == [repaired, latest]


def test_verification_with_the_key_recomputes_the_hash_chain(tmp_path: Path) -> None:
    school = source_with_files()
    header = school.header
    school.rows[1] = replace(school.rows[1], payload=b"altered")
    path = back_up(tmp_path, school).path
    path.write_bytes(layout.encode_index(header, folders.read_index(path).parts, school.key))
    with pytest.raises(CorruptBackupError, match="damaged records"):
        folders.verify_backup(path, check_progress, RECOVERY)


def test_only_backup_is_never_pruned(tmp_path: Path) -> None:
    written = back_up(tmp_path, source_with_files(), keep=1)
    assert folders.latest_backup(tmp_path / "share") == written.path


class InterruptError(Exception):
    """The backup is interrupted."""


def stop_after(parts: int) -> folders.ProgressCallback:
    count = 0

    def progress(done: int, total: int) -> None:
        nonlocal count
        count += 1
        if count > parts:
            raise InterruptError

    return progress


def test_interrupted_backup_is_unlisted_and_resumes(tmp_path: Path) -> None:
    school = source_with_files(8)
    with pytest.raises(InterruptError):
        back_up(tmp_path, school, progress=stop_after(12))
    assert folders.list_backups(tmp_path / "share") == []
    existing = parts_in(tmp_path)
    assert len(existing) >= 10
    written = back_up(tmp_path, school)
    assert existing <= parts_in(tmp_path), "existing parts are reused"
    assert written.new_bytes == sum(path.stat().st_size for path in parts_in(tmp_path) - existing)
    assert_contains(written.path, school)
    assert not (tmp_path / "journal").exists()


def test_interruption_leaves_previous_backup_intact(tmp_path: Path) -> None:
    school = source_with_files()
    written = back_up(tmp_path, school)
    school.next_day()
    school.add_file(50)
    with pytest.raises(InterruptError):
        back_up(tmp_path, school, progress=stop_after(5))
    assert [listing.path for listing in folders.list_backups(tmp_path / "share")] == [written.path]
    folders.verify_backup(written.path, check_progress, RECOVERY)


def test_corrupt_part_is_rewritten(tmp_path: Path) -> None:
    school = source_with_files()
    first = back_up(tmp_path, school)
    victim = last_part(tmp_path / "share", PartKind.CHUNK)
    data = victim.read_bytes()
    victim.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
    with pytest.raises(CorruptBackupError, match="damaged"):
        folders.verify_backup(first.path, check_progress)
    school.next_day()
    second = back_up(tmp_path, school)
    assert_contains(second.path, school)


def test_verification_detects_missing_truncated_or_altered_part(tmp_path: Path) -> None:
    written = back_up(tmp_path, source_with_files())
    shutil.rmtree(written.path.parent / folders.COPIES_DIR)
    for victim in sorted(parts_in(tmp_path))[:4]:
        data = victim.read_bytes()
        for damaged in (data[:-1], data + b"\0", data[:40] + bytes([data[40] ^ 1]) + data[41:], b""):
            victim.write_bytes(damaged)
            with pytest.raises(CorruptBackupError):
                folders.verify_backup(written.path, check_progress)
        victim.unlink()
        with pytest.raises(CorruptBackupError, match="missing"):
            folders.verify_backup(written.path, check_progress)
        victim.write_bytes(data)
    folders.verify_backup(written.path, check_progress)


@pytest.mark.parametrize("kind", [PartKind.CHUNK, PartKind.MANIFESTS])
def test_substituted_part_is_detected_with_the_recovery_key(tmp_path: Path, kind: PartKind) -> None:
    """Anyone can encrypt to the recovery key, and any backup machine can sign an index."""
    school = source_with_files()
    path = back_up(tmp_path, school).path
    backup = folders.read_index(path)
    victim = next(part for part in backup.parts if part.kind is kind)
    encrypted = backup_parts.encrypt_part([RECOVERY.public], CLUSTER, kind, victim.name, b"\x90")
    other = replace(victim, hash=backup_parts.part_hash(encrypted), size=len(encrypted))
    forged_path = folders.part_path(path.parent, other.hash)
    forged_path.parent.mkdir(exist_ok=True)
    forged_path.write_bytes(encrypted)
    parts = [other if part == victim else part for part in backup.parts]
    folders.verify_backup(path, check_progress, RECOVERY)
    path.write_bytes(layout.encode_index(backup.header, parts, school.key))
    folders.verify_backup(path, check_progress)
    with pytest.raises(CorruptBackupError, match="unexpected data"):
        folders.verify_backup(path, check_progress, RECOVERY)


def test_missing_blob_is_counted_without_failing_the_backup(tmp_path: Path) -> None:
    school = source_with_files()
    del school.chunks[next(iter(school.chunks))]
    written = back_up(tmp_path, school)
    assert written.header.counts.missing == 1
    folders.verify_backup(written.path, check_progress)


def fail_writes(monkeypatch: pytest.MonkeyPatch, after: int, number: int) -> None:
    """Sync each file by itself, and make fsync fail with errno `number` after `after` successful calls."""
    monkeypatch.setattr(filesystem, "can_sync_file_system", lambda _path: False)
    real, count = os.fsync, 0

    def fsync(descriptor: int) -> None:
        nonlocal count
        count += 1
        if count > after:
            raise OSError(number, os.strerror(number))
        real(descriptor)

    monkeypatch.setattr(os, "fsync", fsync)


@pytest.mark.parametrize(
    ("number", "error", "message"),
    [
        (errno.ENOSPC, BackupFolderFullError, "is full"),
        (errno.ENOTCONN, BackupFolderUnavailableError, "Cannot access"),
    ],
)
def test_backup_resumes_after_folder_fills_up_or_disconnects(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, error: type[BackupError], message: str
) -> None:
    school = source_with_files(8)
    with monkeypatch.context() as patch:
        fail_writes(patch, 10, number)  # the lock and nine parts
        with pytest.raises(error, match=message):
            back_up(tmp_path, school)
    assert folders.list_backups(tmp_path / "share") == []
    assert not list((tmp_path / "share").rglob("*.new"))
    existing = parts_in(tmp_path)
    assert len(existing) == 9
    back_up(tmp_path, school)
    assert existing <= parts_in(tmp_path)


def test_folder_removed_during_backup_is_reported(tmp_path: Path) -> None:
    """A share that is unmounted leaves an empty folder, or none."""

    def vanish(done: int, total: int) -> None:
        if done:
            (tmp_path / "share").rename(tmp_path / "elsewhere")

    with pytest.raises(BackupFolderUnavailableError):
        back_up(tmp_path, source_with_files(), progress=vanish)


def test_missing_folder_is_not_created(tmp_path: Path) -> None:
    with pytest.raises(BackupFolderUnavailableError, match="Cannot access"):
        write_backup(
            tmp_path / "unmounted", source_with_files(), tmp_path / "journal", check_progress, keep=3
        )
    assert not (tmp_path / "unmounted").exists()
    with pytest.raises(BackupFolderUnavailableError):
        folders.list_backups(tmp_path / "unmounted")
    with pytest.raises(BackupFolderUnavailableError):  # stat itself fails, as it does without permission
        write_backup(
            tmp_path / ("x" * 300), source_with_files(), tmp_path / "journal", check_progress, keep=3
        )


def test_free_space_is_checked_before_writing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    usage = type("Usage", (), {"free": writer.MIN_MARGIN_BYTES})()
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)
    with pytest.raises(BackupFolderFullError, match=re.escape(f"{writer.MIN_MARGIN_BYTES:,} are available")):
        back_up(tmp_path, source_with_files())
    assert parts_in(tmp_path) == set()


def test_a_small_school_fits_on_a_nearly_full_drive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    usage = type("Usage", (), {"free": 30 << 20})()
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)
    back_up(tmp_path, source_with_files())
    assert parts_in(tmp_path)


def test_concurrent_backup_is_rejected(tmp_path: Path) -> None:
    school = source_with_files()
    errors: list[str] = []

    def start_second_backup(done: int, total: int) -> None:
        if not errors:
            with pytest.raises(BackupFolderLockedError) as caught:
                back_up(tmp_path, source_with_files())
            errors.append(caught.value.message)

    written = back_up(tmp_path, school, progress=start_second_backup)
    assert errors
    assert_contains(written.path, school)


def test_lock_of_dead_process_is_taken_over(tmp_path: Path) -> None:
    code = f"""
import os
from pathlib import Path
from lms_desktop.backup import folder
lock = folder.write_lock(Path({str(tmp_path)!r}))
lock.__enter__()
os._exit(0)
"""
    subprocess.run([sys.executable, "-c", code], check=True)
    assert (tmp_path / folders.LOCK_FILE).exists()
    with folders.write_lock(tmp_path):
        pass
    assert not (tmp_path / folders.LOCK_FILE).exists()


def test_lock_of_another_machine_expires_when_stale(tmp_path: Path) -> None:
    lock = tmp_path / folders.LOCK_FILE
    lock.write_text("another-machine 17 1700000000")
    with pytest.raises(BackupFolderLockedError), folders.write_lock(tmp_path):
        pass
    old = lock.stat().st_mtime - folders.LOCK_STALE_S - 5
    os.utime(lock, (old, old))
    with folders.write_lock(tmp_path):
        pass


def test_parts_listed_by_an_untrusted_signer_are_not_reused(tmp_path: Path) -> None:
    """Otherwise anyone with write access could pass off arbitrary bytes as existing parts."""
    school = source_with_files()
    written = back_up(tmp_path, school)
    backup = folders.read_index(written.path)
    stranger = FakeSource()
    stranger.key = type(school.key)(bytes([3]) * 32)
    forged = [
        layout.BackupPart(part.kind, part.name, backup.parts[0].hash, backup.parts[0].size)
        for part in backup.parts
    ]
    written.path.write_bytes(layout.encode_index(stranger.header, forged, stranger.key))
    school.next_day()
    assert_contains(back_up(tmp_path, school).path, school)


def test_parts_of_a_newer_formats_backups_are_left_alone(tmp_path: Path) -> None:
    school = source_with_files()
    written = back_up(tmp_path, school)
    newer = written.path.with_name("backup-20990101T000000Z-00000000.list")
    newer.write_bytes(written.path.read_bytes().replace(b"LMS backup 4", b"LMS backup 5", 1))
    stray = next(iter(parts_in(tmp_path))).with_name("ab" * 32)
    stray.write_bytes(b"a part of the newer one")
    school.next_day()
    back_up(tmp_path, school, keep=1)
    assert stray.exists()
    assert newer.exists()
    with pytest.raises(UnsupportedBackupFormatError, match="newer"):
        folders.read_index(newer)
    with pytest.raises(UnsupportedBackupFormatError, match=f"Install version {school.header.program} or"):
        folders.latest_backup(newer.parent)


@pytest.mark.parametrize("cluster_id", [CLUSTER, bytes(32)], ids=["same folder", "own folder"])
def test_backup_in_an_unknown_format_is_refused_and_left_untouched(tmp_path: Path, cluster_id: bytes) -> None:
    share = tmp_path / "share"
    old = folders.school_folder(share, cluster_id)
    files = {
        old / "backup-20200101T000000Z-00000000.list": b"LMS backup 2 0.3.0\nindex",
        folders.part_path(old, bytes(32)): b"part",
    }
    for path, content in files.items():
        path.parent.mkdir(parents=True)
        path.write_bytes(content)
    with pytest.raises(UnsupportedBackupFormatError, match="unknown format"):
        folders.latest_backup(share)
    assert "unknown format" in str(folders.list_backups(share)[0].problem)
    written = back_up(tmp_path, source_with_files(), keep=1)
    assert folders.latest_backup(share) == written.path
    assert {path: path.read_bytes() for path in files} == files


def write(path: Path) -> None:
    path.parent.mkdir()
    path.write_text("hello")


@pytest.mark.parametrize("content", ["nothing", "text", "others"])
def test_folder_without_usable_backup_is_reported(tmp_path: Path, content: str) -> None:
    school = folders.school_folder(tmp_path, CLUSTER)
    prepare: dict[str, Callable[[], Any]] = {
        "nothing": lambda: None,
        "text": lambda: write(school / "backup-x.list"),
        "others": lambda: (tmp_path / "holiday.jpg").write_bytes(b"jpg"),
    }
    prepare[content]()
    with pytest.raises(CorruptBackupError, match=r"no LMS Desktop backups|not an LMS Desktop backup"):
        folders.latest_backup(tmp_path)


def test_folder_with_two_schools_is_ambiguous(tmp_path: Path) -> None:
    written = back_up(tmp_path, source_with_files())
    share = tmp_path / "share"
    other = share / f"{folders.PREFIX}ffff"
    other.mkdir()
    school = FakeSource()
    foreign = replace(school.header, cluster_id=bytes(32))
    (other / "backup-1.list").write_bytes(layout.encode_index(foreign, [], school.key))
    with pytest.raises(BackupError, match="more than one school"):
        folders.latest_backup(share)
    assert folders.latest_backup(written.path.parent) == written.path


def test_repeating_a_backup_pushes_out_no_older_one_but_repairs_damage(tmp_path: Path) -> None:
    school = source_with_files()

    def repeat() -> Path:
        school.next_minute()
        return write_backup(
            tmp_path, school, tmp_path / "journal", check_progress, keep=2, reuse_unchanged=True
        ).path

    older = repeat()
    school.add_file(9)
    newer = repeat()
    assert repeat() == newer
    assert [listing.path for listing in folders.list_backups(tmp_path)] == [newer, older]
    folders.part_path(newer.parent, folders.read_index(newer).parts[0].hash).unlink()
    folders.verify_backup(repeat(), check_progress, None)


def test_old_backups_expire_while_nothing_changes(tmp_path: Path) -> None:
    school = source_with_files()
    before_erasure = write_backup(tmp_path, school, tmp_path / "journal", check_progress, keep=2).path
    school.add_file(9)
    for _night in range(2):
        school.next_day()
        write_backup(tmp_path, school, tmp_path / "journal", check_progress, keep=2, reuse_unchanged=True)
    assert not before_erasure.exists()


def test_a_backup_is_reported_only_if_every_fsync_succeeds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    school = source_with_files(1)
    earlier = back_up(tmp_path, school).path
    school.add_file(7, chunks=1)
    school.next_day()
    synced: set[int] = set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    for successes in range(100):
        with monkeypatch.context() as patch:
            fail_writes(patch, successes, errno.EIO)
            try:
                path = back_up(tmp_path, school).path
                break
            except BackupFolderUnavailableError:
                assert_contains(earlier, source_with_files(1))
    assert_contains(path, school)
    if os.name != "nt":  # Windows cannot sync a directory.
        directories = {path.parent, path.parent / "parts", *(part.parent for part in parts_in(tmp_path))}
        assert {directory.stat().st_ino for directory in directories} <= synced


def test_another_drive_at_the_same_path_ends_the_backup(tmp_path: Path) -> None:
    school = source_with_files()
    share = tmp_path / "share"
    earlier = back_up(tmp_path, school).path
    shutil.copytree(share, tmp_path / "other")
    school.next_day()

    def swap(done: int, total: int) -> None:
        if done and not (tmp_path / "unplugged").exists():
            share.rename(tmp_path / "unplugged")
            (tmp_path / "other").rename(share)

    with pytest.raises(BackupFolderUnavailableError):
        back_up(tmp_path, school, progress=swap)
    assert [listing.path for listing in folders.list_backups(share)] == [earlier]

    # The first drive still has the lock file of this process.
    shutil.rmtree(share)
    (tmp_path / "unplugged").rename(share)
    assert_contains(back_up(tmp_path, school).path, school)
