"""The format of a year archive, which later releases must still read."""

import errno
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.backup.destination import write_part_file
from lms_desktop.backup.errors import UnsupportedBackupFormatError
from lms_desktop.backup.year_archive import ArchiveCopy, ArchivedChunk, ArchiveInventory, find_archive_copies
from lms_desktop.trust.manifest import Manifest, chunk_hash


def test_format_2_is_read_and_a_newer_one_is_reported(tmp_path: Path) -> None:
    folder = tmp_path / "lms-year-archive-0001020304050607-ff"
    (folder / "parts").mkdir(parents=True)
    digest = chunk_hash(b"ab")
    write_part_file(
        folder, b"LMS year archive 2\n\x91\x91\x92\x93\x02\x02\x91\xc4\x20" + digest + b"\xc4\x02ab"
    )
    copy = ArchiveCopy(tmp_path, bytes(range(32)), 255)
    (part,) = copy.list_parts()
    assert copy.read_part(part) == (ArchivedChunk(Manifest(2, 2, (digest,)), b"ab"),)

    part.unlink()
    write_part_file(folder, b"LMS year archive 3\n")
    with pytest.raises(UnsupportedBackupFormatError):
        copy.read_part(copy.list_parts()[0])


def test_an_archive_is_found_in_its_drive_or_in_its_own_folder(tmp_path: Path) -> None:
    copy = ArchiveCopy(tmp_path, bytes(range(32)), 255)
    copy.prepare("")
    for folder in (tmp_path, copy.path):
        assert [each.path for each in find_archive_copies(folder, bytes(range(32)))] == [copy.path]
        assert not find_archive_copies(folder, bytes(32))


def test_a_file_counts_only_with_all_of_its_own_chunks() -> None:
    manifest = Manifest(2, 1, (chunk_hash(b"a"), chunk_hash(b"b")))
    inventory = ArchiveInventory()
    inventory.add([ArchivedChunk(manifest, data) for data in (b"b", b"b", b"x")])
    assert not inventory.complete
    first = ArchivedChunk(manifest, b"a")
    inventory.add([first])
    assert inventory.complete == {first.file}


def test_an_unreadable_folder_hides_only_its_own_parts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy = ArchiveCopy(tmp_path, bytes(32), 1)
    copy.prepare("")
    for data in (b"a", b"b"):
        write_part_file(copy.path, data)
    damaged, intact = copy.list_parts()
    glob = Path.glob

    def fail(folder: Path, pattern: str) -> Iterator[Path]:
        if folder == damaged.parent:
            raise OSError(errno.EIO, "bad sector")
        return glob(folder, pattern)

    monkeypatch.setattr(Path, "glob", fail)
    assert copy.list_parts() == [intact]


def test_archive_in_an_unknown_format_is_refused_and_left_untouched(tmp_path: Path) -> None:
    old = ArchiveCopy(tmp_path, bytes(32), 1)
    old.prepare("Old")
    write_part_file(old.path, b"LMS year archive 1\n\x91\x90")
    before = {path: path.read_bytes() for path in old.path.rglob("*") if path.is_file()}
    for folder in (tmp_path, old.path):
        with pytest.raises(UnsupportedBackupFormatError, match="unknown format"):
            ArchiveCopy(folder, bytes(range(32)), 1).exists()
    new = ArchiveCopy(tmp_path, bytes(range(32)), 1)
    new.prepare("New")
    assert new.exists()
    assert {path: path.read_bytes() for path in before} == before
