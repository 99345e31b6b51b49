"""Backups for two recovery kits."""

from contextlib import suppress
from pathlib import Path

import pytest

from lms_desktop.backup.folder import read_decrypted_part, read_index
from lms_desktop.backup.writer import write_backup
from lms_desktop.trust.primitives import EncryptionKey
from tests.backup.fake_source import RECOVERY, source_with_files


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_new_kit_opens_every_part_and_costs_one_full_backup(tmp_path: Path, is_interrupted: bool) -> None:
    def interrupt(done: int, total: int) -> None:
        if is_interrupted and done:
            raise KeyboardInterrupt

    school = source_with_files()
    journal = tmp_path / "journal"
    with suppress(KeyboardInterrupt):
        write_backup(tmp_path, school, journal, interrupt, keep=None)
    new = EncryptionKey.generate()
    for keys in ((RECOVERY, new), (new,)):
        school.kits = tuple(key.public for key in keys)
        written = write_backup(tmp_path, school, journal, lambda done, total: None, keep=None)
        for part in read_index(written.path).parts:
            for key in keys:
                read_decrypted_part(written.path.parent, written.header, part, key)
    assert written.new_bytes == 0
