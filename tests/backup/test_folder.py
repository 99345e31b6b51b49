"""A folder of backups: incremental, verified, resumed, pruned; full, gone, busy, damaged."""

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
    Damaged,
    FolderBusy,
    FolderFull,
    FolderGone,
    OtherFormat,
)
from lms_desktop.backup.format import PartKind
from lms_desktop.backup.writer import WrittenBackup, write_backup
from lms_desktop.trust.manifest import chunk_hash
from tests.backup.school import CLUSTER, RECOVERY, School, filled


def quiet(done: int, total: int) -> None:
    assert 0 <= done <= total


def back_up(
    folder: Path, school: School, *, keep: int = 3, progress: folders.Progress = quiet
) -> WrittenBackup:
    share = folder / "share"
    share.mkdir(exist_ok=True)
    return write_backup(share, school, folder / "journal", progress, keep=keep)


def parts_in(folder: Path) -> set[Path]:
    return set(folders.school_folder(folder / "share", CLUSTER).glob("parts/??/*"))


def contents(path: Path) -> dict[PartKind, list[bytes]]:
    """All that a backup holds, opened with the recovery key."""
    found: dict[PartKind, list[bytes]] = {kind: [] for kind in PartKind}
    backup = folders.read_list(path)
    for part in backup.parts:
        found[part.kind].append(folders.open_part(path.parent, backup.header, part, RECOVERY))
    return found


def assert_holds(path: Path, school: School) -> None:
    found = contents(path)
    rows = [row for content in found[PartKind.ENTRIES] for row in layout.decode_entries(content).entries]
    assert rows == school.rows
    manifests = [raw for content in found[PartKind.MANIFESTS] for raw in layout.decode_manifests(content)]
    assert manifests == school.raw_manifests
    assert {chunk_hash(chunk) for chunk in found[PartKind.CHUNK]} == set(school.chunks)


def test_a_backup_holds_everything_and_checks_whole(tmp_path: Path) -> None:
    school = filled()
    told: list[tuple[int, int]] = []
    made = back_up(tmp_path, school, progress=lambda done, total: told.append((done, total)))
    assert_holds(made.path, school)
    assert folders.check(made.path, quiet, RECOVERY).header == made.header
    assert folders.newest(tmp_path / "share") == made.path
    assert told[-1][0] == told[-1][1]
    assert [done for done, _ in told] == sorted(done for done, _ in told)


def test_nothing_readable_lies_in_the_folder(tmp_path: Path) -> None:
    school = filled()
    back_up(tmp_path, school)
    whole = b"".join(path.read_bytes() for path in (tmp_path / "share").rglob("*") if path.is_file())
    for secret in (*school.chunks.values(), *(row.payload for row in school.rows)):
        assert secret[:16] not in whole
    for name in school.chunks:
        assert name not in whole, "names of files confirm no guess"


def test_the_next_night_writes_what_is_new_alone(tmp_path: Path) -> None:
    school = filled(8)
    first = back_up(tmp_path, school)
    before = parts_in(tmp_path)
    school.next_day()
    school.add_file(99, chunks=1)
    second = back_up(tmp_path, school)
    new = parts_in(tmp_path) - before
    assert len(new) == 3, "the last entries, the list of manifests and one chunk"
    assert second.new_bytes < first.new_bytes / 3
    assert_holds(first.path, filled(8))
    assert_holds(second.path, school)


def test_old_backups_go_and_so_do_the_parts_that_none_names(tmp_path: Path) -> None:
    school = filled()
    for day in range(5):
        back_up(tmp_path, school, keep=2)
        school.next_day()
        school.rows[-1] = replace(school.rows[-1], payload=random.Random(day).randbytes(200))
    kept = folders.find(tmp_path / "share")
    assert len(kept) == 2
    named = {part.hash.hex() for each in kept for part in folders.read_list(each.path).parts}
    assert {path.name for path in parts_in(tmp_path)} == named
    assert [folders.check(each.path, quiet) for each in kept]


def test_a_backup_whose_list_cannot_be_read_for_a_night_keeps_its_parts(tmp_path: Path) -> None:
    school = filled()
    first = back_up(tmp_path, school).path
    aside = first.rename(tmp_path / "aside")
    first.mkdir()  # reading it is an error of the system's
    school.next_day()
    school.add_file(50)
    back_up(tmp_path, school)
    first.rmdir()
    aside.rename(first)
    folders.check(first, quiet, RECOVERY)


def test_a_later_backup_that_reaches_less_far_neither_hides_nor_ousts_the_others(tmp_path: Path) -> None:
    """A machine that was cut off, or taken out, or of the time before a restore goes on with what it had."""
    behind, school = filled(2), filled(6)
    made = back_up(tmp_path, school, keep=2).path
    for _ in range(3):
        behind.next_day()
        back_up(tmp_path, behind, keep=2)
    assert folders.newest(tmp_path / "share") == made
    folders.check(made, quiet, RECOVERY)


def test_the_only_backup_stays_though_none_should_be_kept(tmp_path: Path) -> None:
    made = back_up(tmp_path, filled(), keep=1)
    assert folders.newest(tmp_path / "share") == made.path


class Stopped(Exception):
    """The backup is interrupted."""


def stop_after(parts: int) -> folders.Progress:
    count = 0

    def progress(done: int, total: int) -> None:
        nonlocal count
        count += 1
        if count > parts:
            raise Stopped

    return progress


def test_an_interrupted_backup_is_no_backup_and_the_next_goes_on(tmp_path: Path) -> None:
    school = filled(8)
    with pytest.raises(Stopped):
        back_up(tmp_path, school, progress=stop_after(12))
    assert folders.find(tmp_path / "share") == []
    there = parts_in(tmp_path)
    assert len(there) >= 10
    made = back_up(tmp_path, school)
    assert there <= parts_in(tmp_path), "what was written is used"
    assert made.new_bytes == sum(path.stat().st_size for path in parts_in(tmp_path) - there)
    assert_holds(made.path, school)
    assert not (tmp_path / "journal").exists()


def test_an_interrupted_night_leaves_the_earlier_backup_whole(tmp_path: Path) -> None:
    school = filled()
    made = back_up(tmp_path, school)
    school.next_day()
    school.add_file(50)
    with pytest.raises(Stopped):
        back_up(tmp_path, school, progress=stop_after(5))
    assert [each.path for each in folders.find(tmp_path / "share")] == [made.path]
    folders.check(made.path, quiet, RECOVERY)


def test_a_part_that_was_damaged_meanwhile_is_written_again(tmp_path: Path) -> None:
    school = filled()
    first = back_up(tmp_path, school)
    victim = next(iter(parts_in(tmp_path)))
    data = victim.read_bytes()
    victim.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
    with pytest.raises(Damaged, match="damaged"):
        folders.check(first.path, quiet)
    school.next_day()
    second = back_up(tmp_path, school)
    assert_holds(second.path, school)


def test_a_check_finds_a_part_that_is_missing_cut_off_or_altered(tmp_path: Path) -> None:
    made = back_up(tmp_path, filled())
    for victim in sorted(parts_in(tmp_path))[:4]:
        data = victim.read_bytes()
        for damaged in (data[:-1], data + b"\0", data[:40] + bytes([data[40] ^ 1]) + data[41:], b""):
            victim.write_bytes(damaged)
            with pytest.raises(Damaged):
                folders.check(made.path, quiet)
        victim.unlink()
        with pytest.raises(Damaged, match="missing"):
            folders.check(made.path, quiet)
        victim.write_bytes(data)
    folders.check(made.path, quiet)


@pytest.mark.parametrize("kind", [PartKind.CHUNK, PartKind.MANIFESTS])
def test_a_part_that_holds_something_else_than_its_name_says_is_found_with_the_key(
    tmp_path: Path, kind: PartKind
) -> None:
    """Anybody can seal to the recovery key; the list is signed by a machine that makes backups."""
    school = filled()
    path = back_up(tmp_path, school).path
    backup = folders.read_list(path)
    victim = next(part for part in backup.parts if part.kind is kind)
    sealed = layout.seal_part(RECOVERY.public, CLUSTER, kind, victim.name, b"\x90")
    other = replace(victim, hash=layout.part_hash(sealed), size=len(sealed))
    place = folders.part_path(path.parent, other.hash)
    place.parent.mkdir(exist_ok=True)
    place.write_bytes(sealed)
    parts = [other if part == victim else part for part in backup.parts]
    folders.check(path, quiet, RECOVERY)
    path.write_bytes(layout.encode_list(backup.header, parts, school.key))
    folders.check(path, quiet)
    with pytest.raises(Damaged, match="does not hold what it should"):
        folders.check(path, quiet, RECOVERY)


def test_a_file_that_this_machine_lacks_is_counted_and_no_reason_to_have_no_backup(tmp_path: Path) -> None:
    school = filled()
    del school.chunks[next(iter(school.chunks))]
    made = back_up(tmp_path, school)
    assert made.header.counts.missing == 1
    folders.check(made.path, quiet)


def fail_writes(monkeypatch: pytest.MonkeyPatch, after: int, number: int) -> None:
    """The disk under the folder refuses writes after so many fsyncs, as the system reports it."""
    real, count = os.fsync, 0

    def fsync(descriptor: int) -> None:
        nonlocal count
        count += 1
        if count > after:
            raise OSError(number, os.strerror(number))
        real(descriptor)

    monkeypatch.setattr(os, "fsync", fsync)


@pytest.mark.parametrize(
    ("number", "error", "words"),
    [(errno.ENOSPC, FolderFull, "is full"), (errno.ENOTCONN, FolderGone, "cannot be used")],
)
def test_a_folder_that_fills_up_or_vanishes_on_the_way(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, error: type[BackupError], words: str
) -> None:
    school = filled(8)
    with monkeypatch.context() as patch:
        fail_writes(patch, 9, number)
        with pytest.raises(error, match=words):
            back_up(tmp_path, school)
    assert folders.find(tmp_path / "share") == []
    assert not list((tmp_path / "share").rglob("*.new"))
    there = parts_in(tmp_path)
    assert len(there) == 9
    back_up(tmp_path, school)
    assert there <= parts_in(tmp_path)


def test_a_folder_that_is_removed_in_mid_backup(tmp_path: Path) -> None:
    """A share that is unmounted leaves an empty folder, or none."""

    def vanish(done: int, total: int) -> None:
        if done:
            (tmp_path / "share").rename(tmp_path / "elsewhere")

    with pytest.raises(FolderGone):
        back_up(tmp_path, filled(), progress=vanish)


def test_a_folder_that_is_not_there_is_not_made(tmp_path: Path) -> None:
    with pytest.raises(FolderGone, match="cannot be used"):
        write_backup(tmp_path / "unmounted", filled(), tmp_path / "journal", quiet, keep=3)
    assert not (tmp_path / "unmounted").exists()
    with pytest.raises(FolderGone):
        folders.find(tmp_path / "unmounted")
    with pytest.raises(FolderGone):  # the system does not even say whether it is there: as of a closed one
        write_backup(tmp_path / ("x" * 300), filled(), tmp_path / "journal", quiet, keep=3)


def test_room_is_asked_for_before_anything_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    usage = type("Usage", (), {"free": writer.MARGIN_BYTES})()
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)
    with pytest.raises(FolderFull, match=re.escape(f"{writer.MARGIN_BYTES:,} are free")):
        back_up(tmp_path, filled())
    assert parts_in(tmp_path) == set()


def test_two_backups_at_once_are_refused(tmp_path: Path) -> None:
    school = filled()
    refused: list[str] = []

    def meanwhile(done: int, total: int) -> None:
        if not refused:
            with pytest.raises(FolderBusy) as caught:
                back_up(tmp_path, filled())
            refused.append(caught.value.what)

    made = back_up(tmp_path, school, progress=meanwhile)
    assert refused
    assert_holds(made.path, school)


def test_a_lock_of_a_process_that_died_holds_nobody_up(tmp_path: Path) -> None:
    code = f"""
import os
from pathlib import Path
from lms_desktop.backup import folder
lock = folder.writing(Path({str(tmp_path)!r}))
lock.__enter__()
os._exit(0)
"""
    subprocess.run([sys.executable, "-c", code], check=True)
    assert (tmp_path / folders.LOCK).exists()
    with folders.writing(tmp_path):
        pass
    assert not (tmp_path / folders.LOCK).exists()


def test_a_lock_of_another_machine_holds_until_it_is_silent_for_ten_minutes(tmp_path: Path) -> None:
    lock = tmp_path / folders.LOCK
    lock.write_text("another-machine 17 1700000000")
    with pytest.raises(FolderBusy), folders.writing(tmp_path):
        pass
    old = lock.stat().st_mtime - folders.LOCK_STALE_S - 5
    os.utime(lock, (old, old))
    with folders.writing(tmp_path):
        pass


def test_a_list_that_a_stranger_signed_vouches_for_no_part(tmp_path: Path) -> None:
    """Who can write into the folder could otherwise pass other bytes off as parts that are there already."""
    school = filled()
    made = back_up(tmp_path, school)
    backup = folders.read_list(made.path)
    stranger = School()
    stranger.key = type(school.key)(bytes([3]) * 32)
    forged = [
        layout.BackupPart(part.kind, part.name, backup.parts[0].hash, backup.parts[0].size)
        for part in backup.parts
    ]
    made.path.write_bytes(layout.encode_list(stranger.header, forged, stranger.key))
    school.next_day()
    assert_holds(back_up(tmp_path, school).path, school)


def test_parts_of_a_newer_formats_backups_are_left_alone(tmp_path: Path) -> None:
    school = filled()
    made = back_up(tmp_path, school)
    newer = made.path.with_name("backup-20990101T000000Z-00000000.list")
    newer.write_bytes(made.path.read_bytes().replace(b"LMS backup 1", b"LMS backup 2", 1))
    stray = next(iter(parts_in(tmp_path))).with_name("ab" * 32)
    stray.write_bytes(b"a part of the newer one")
    school.next_day()
    back_up(tmp_path, school, keep=1)
    assert stray.exists()
    assert newer.exists()
    with pytest.raises(OtherFormat, match="newer"):
        folders.read_list(newer)


def write(path: Path) -> None:
    path.parent.mkdir()
    path.write_text("hello")


@pytest.mark.parametrize("left", ["nothing", "text", "others"])
def test_a_folder_without_a_usable_backup_says_so(tmp_path: Path, left: str) -> None:
    school = folders.school_folder(tmp_path, CLUSTER)
    made: dict[str, Callable[[], Any]] = {
        "nothing": lambda: None,
        "text": lambda: write(school / "backup-x.list"),
        "others": lambda: (tmp_path / "holiday.jpg").write_bytes(b"jpg"),
    }
    made[left]()
    with pytest.raises(Damaged, match=r"no backup|not a backup"):
        folders.newest(tmp_path)


def test_a_folder_with_two_schools_asks_which(tmp_path: Path) -> None:
    made = back_up(tmp_path, filled())
    share = tmp_path / "share"
    other = share / f"{folders.PREFIX}ffff"
    other.mkdir()
    school = School()
    foreign = replace(school.header, cluster_id=bytes(32))
    (other / "backup-1.list").write_bytes(layout.encode_list(foreign, [], school.key))
    with pytest.raises(BackupError, match="more than one school"):
        folders.newest(share)
    assert folders.newest(made.path.parent) == made.path
