"""What a machine reads of itself for a backup."""

import json
from pathlib import Path

import pytest

from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import BackedUpEntry, decode_entries
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine import identity
from lms_desktop.node.storage import storage
from lms_desktop.node.storage.compaction import compact, due
from lms_desktop.node.storage.segment_files import FolderFiles
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import HardState
from lms_desktop.school.machines import MachineSet
from lms_desktop.trust.primitives import SigningKey
from tests.node.ledger_kit import Replica, School
from tests.node.storage.kit import run


def test_only_keepers_and_the_machine_itself_vouch_for_parts_that_are_there(tmp_path: Path) -> None:
    school = School()
    seats = [school.add_machine(name, number) for number, name in ((4, "B"), (6, "C"), (8, "D"), (10, "E"))]
    second, third, fourth, retired = seats
    school.do(school.admin, MachineSet(retired.number, None, True, None, False))
    school.do(school.admin, MachineSet(retired.number, None, None, None, True))
    replica = Replica(str(tmp_path / storage.FILE))
    replica.apply(school.entries)
    Replica.close_all()
    (tmp_path / identity.FILE).write_text(json.dumps({"ed25519": fourth.key.seed.hex()}))
    source = LedgerSource(tmp_path, 0)
    try:
        assert source.header.machine == fourth.number
        for trusted in (school.machine_keys, second.key, third.key, fourth.key):
            assert source.trusts(trusted.public)
        assert not source.trusts(retired.key.public)
        assert not source.trusts(SigningKey.generate().public)
    finally:
        source.close()
    (tmp_path / identity.FILE).write_text(json.dumps({"ed25519": school.machine_keys.seed.hex()}))
    source = LedgerSource(tmp_path, 0)
    try:
        assert not source.trusts(fourth.key.public), "a seat that is no keeper"
    finally:
        source.close()


def test_a_log_in_two_tiers_is_backed_up_whole(tmp_path: Path) -> None:
    school = School()
    for number in range(20):
        school.add_machine(f"M{number}", 4 + 2 * number)
    log = Storage.open(tmp_path, 8)
    ledger = Ledger(log.db, log)
    log.write(HardState(term=1, commit=len(school.entries)), None, school.entries)
    ledger.apply(school.entries)
    ledger.close()
    while due(log, len(school.entries)):
        run(compact(log, ledger.configuration_of))
    assert log.base.index > 8
    log.close()
    (tmp_path / identity.FILE).write_text(json.dumps({"ed25519": school.machine_keys.seed.hex()}))
    source = LedgerSource(tmp_path, 0, segment_size=8)
    try:
        found = [entry for content in source.entries() for entry in decode_entries(content).entries]
        assert found == [
            BackedUpEntry(each.term, each.type, each.stamp, each.payload) for each in school.entries
        ]
        size = source.entries_bytes()
        assert size > sum(len(each.payload) for each in school.entries)
        folder = FolderFiles(tmp_path / "segments")
        folder.write(folder.draft("000009.bodies"), 0, bytes(100))
        assert source.entries_bytes() == size, "a draft is not looked at: the node may rename it meanwhile"
        (tmp_path / "segments" / "000001.bodies").unlink()
        with pytest.raises(BackupError, match="Segment 1"):
            list(source.entries())
    finally:
        source.close()
