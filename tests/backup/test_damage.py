"""Backups survive damage to the drive, and keep what the computer has lost."""

import errno
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import BackupFolderUnavailableError, CorruptBackupError
from lms_desktop.backup.format import PartKind
from lms_desktop.backup.last_copies import FileTable
from lms_desktop.backup.reader import BackupReader
from lms_desktop.backup.writer import WrittenBackup, write_backup
from lms_desktop.trust.manifest import Manifest, manifest_hash
from lms_desktop.trust.primitives import SigningKey
from tests.backup.fake_source import GENESIS, RECOVERY, FakeSource, source_with_files
from tests.support.recovery.backups import flip_bit, last_part


def back_up(stick: Path, school: FakeSource, keep: int = 1) -> WrittenBackup:
    """The journal cannot be written, as on a full disk."""
    school.next_day()
    return write_backup(stick, school, stick / "absent" / "journal", lambda done, total: None, keep=keep)


def lost_files(path: Path, school: FakeSource) -> list[int]:
    """Return the positions of the school's files that cannot be read from a backup."""
    reader = BackupReader(path, RECOVERY)
    manifests = set(reader.manifests())
    return [
        position
        for position, raw in enumerate(school.raw_manifests)
        if raw not in manifests or not all(map(reader.chunk, Manifest.decode(raw).hashes))
    ]


def test_any_damaged_file_on_the_stick_costs_at_most_one_chunk(tmp_path: Path) -> None:
    school = source_with_files()
    path = back_up(tmp_path, school).path
    chunks = {part.hash.hex() for part in BackupReader(path, RECOVERY).parts(PartKind.CHUNK)}
    for victim in filter(Path.is_file, tmp_path.rglob("*")):
        original = victim.read_bytes()
        victim.write_bytes(flip_bit(original))
        reader = BackupReader(folders.latest_backup(tmp_path), RECOVERY)
        assert [entry for batch in reader.entries() for entry in batch.entries] == school.rows
        assert len(lost_files(path, school)) == (1 if victim.name in chunks else 0)
        victim.write_bytes(original)


def test_next_backup_mends_either_copy_of_a_shared_log_part(tmp_path: Path) -> None:
    school = source_with_files()
    path = back_up(tmp_path, school).path
    for victim in folders.part_paths(path.parent, folders.read_index(path).parts[0]):
        original = victim.read_bytes()
        victim.write_bytes(b"")
        back_up(tmp_path, school)
        assert victim.read_bytes() == original


def test_chunk_on_a_bad_sector_is_written_again_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    school = source_with_files()
    back_up(tmp_path, school)
    victim = last_part(tmp_path, PartKind.CHUNK)
    real_open = Path.open

    def failing_open(path: Path, *args: Any, **kwargs: Any) -> Any:
        if path == victim:
            raise OSError(errno.EIO, "Input/output error")
        return real_open(path, *args, **kwargs)

    monkeypatch.setattr(Path, "open", failing_open)
    assert lost_files(back_up(tmp_path, school, keep=5).path, school) == []
    assert back_up(tmp_path, school, keep=5).new_bytes == 0


@pytest.mark.parametrize("has_manifest", [True, False])
def test_last_copy_of_a_file_is_kept_until_it_is_erased(tmp_path: Path, has_manifest: bool) -> None:
    original = source_with_files()
    back_up(tmp_path, original)
    chunk = last_part(tmp_path, PartKind.CHUNK)
    survivor = source_with_files()
    survivor.key = SigningKey.generate()
    survivor.chunks.popitem()
    if not has_manifest:
        survivor.lost = [manifest_hash(survivor.raw_manifests.pop())]
    for seed in range(10, 13):
        survivor.add_file(seed)
        path = back_up(tmp_path, survivor).path
    assert lost_files(path, original) == []
    assert len(folders.read_index(path).carried) == (1 if has_manifest else 4)

    survivor.lost = []
    del survivor.raw_manifests[3:]
    index = folders.read_index(back_up(tmp_path, survivor).path)
    assert not chunk.exists()
    copied = [part for part in index.parts if part.kind is not PartKind.CHUNK]
    assert len(list(tmp_path.glob("*/copies/*"))) == len(copied) + 1


def test_damaged_backup_without_its_first_part_is_still_a_source(tmp_path: Path) -> None:
    school = source_with_files()
    school.is_damaged = True
    path = back_up(tmp_path, school).path
    first = folders.read_index(path).parts[0]
    for victim in folders.part_paths(path.parent, first):
        victim.unlink()
    reader = BackupReader(path, RECOVERY, GENESIS)
    assert [batch.first for batch in reader.entries()] == [5]
    assert {digest: reader.chunk(digest) for digest in school.chunks} == school.chunks
    assert reader.damaged == {first}


def test_unplugged_stick_is_not_mistaken_for_damage(tmp_path: Path) -> None:
    path = back_up(tmp_path, source_with_files()).path
    reader = BackupReader(path, RECOVERY)
    path.parent.rename(tmp_path / "unplugged")
    path.parent.mkdir()
    with pytest.raises(BackupFolderUnavailableError):
        list(reader.entries())


def test_index_whose_file_needs_an_unlisted_part_is_rejected() -> None:
    school = FakeSource()
    raw = layout.encode_index(school.header, [], school.key, files=[layout.BackedUpFile(bytes(32), (0,))])
    with pytest.raises(CorruptBackupError):
        layout.decode_index(raw)


def test_last_backup_of_a_former_kit_is_kept_for_90_days(tmp_path: Path) -> None:
    school = source_with_files(1)
    former = back_up(tmp_path, school)
    former.path.write_bytes(layout.encode_index(replace(former.header, kits=(bytes(32),)), [], school.key))
    for _day in range(89):
        school.next_day()
    back_up(tmp_path, school)
    assert former.path.exists()
    back_up(tmp_path, school)
    assert not former.path.exists()


def test_pruning_keeps_the_new_backup_and_an_unreadable_one(tmp_path: Path) -> None:
    ahead = back_up(tmp_path, source_with_files(6)).path
    unreadable = ahead.with_name("backup-20000101T000000Z-00000000.list")
    unreadable.write_bytes(flip_bit(ahead.read_bytes()))
    behind = source_with_files(2)
    behind.next_day()
    assert back_up(tmp_path, behind).path.exists()
    assert unreadable.exists()


def test_only_the_last_good_backup_of_a_former_kit_is_kept(tmp_path: Path) -> None:
    school = source_with_files(1)
    former = [back_up(tmp_path, school, keep=3) for _day in range(3)]
    for written in former:
        header = replace(written.header, kits=(bytes(32),), is_damaged=written is former[-1])
        written.path.write_bytes(layout.encode_index(header, [], school.key))
    back_up(tmp_path, school)
    assert [written.path.exists() for written in former] == [False, True, False]


def test_a_carried_file_lists_its_new_and_shared_parts_too() -> None:
    """A later backup takes over only what is listed for the file."""
    new, shared, lost = (
        layout.BackupPart(kind=PartKind.CHUNK, name=bytes([n]) * 32, hash=bytes([n]) * 32, size=1)
        for n in range(3)
    )
    table = FileTable()
    table.add(b"lacking", [new], is_complete=False)
    table.add(b"complete", [new], is_complete=True)
    files = [layout.BackedUpFile(name, (0, 1)) for name in (b"lacking", b"complete")]
    table.carry_from(Mock(all_parts=[shared, lost], files=files), {new.name: new, shared.name: shared})
    assert [file.parts for file in table.rows([new, shared])] == [(0, 1, 2), (0,)]
