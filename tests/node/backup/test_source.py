"""Reading a machine's ledger as the source of a backup."""

import json
from pathlib import Path

import pytest

from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import BackedUpEntry, decode_entries
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine import identity
from lms_desktop.node.storage import database, log_storage
from lms_desktop.node.storage.compaction import compact, is_compaction_due
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.segment_files import SegmentDirectory
from lms_desktop.protocol.consensus import HardState
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.trust.primitives import SigningKey
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.node.storage.helpers import run_steps


def test_only_storage_nodes_and_self_are_trusted_signers(tmp_path: Path) -> None:
    school = LogBuilder()
    machines = [
        school.add_machine(name, number) for number, name in ((4, "B"), (6, "C"), (8, "D"), (10, "E"))
    ]
    second, third, fourth, retired = machines
    school.execute(school.admin, MachineUpdate(retired.number, None, True, None, False))
    school.execute(school.admin, MachineUpdate(retired.number, None, None, None, True))
    database.connect(tmp_path / log_storage.LEDGER_FILE).close()
    replica = LedgerReplica(str(tmp_path / log_storage.LEDGER_FILE))
    replica.apply(school.entries)
    LedgerReplica.close_all()
    (tmp_path / identity.KEY_FILE).write_text(json.dumps({"ed25519": fourth.key.seed.hex()}))
    source = LedgerSource(tmp_path, 0)
    try:
        assert source.header.machine == fourth.number
        for trusted in (school.machine_keys, second.key, third.key, fourth.key):
            assert source.trusts(trusted.public)
        assert not source.trusts(retired.key.public)
        assert not source.trusts(SigningKey.generate().public)
    finally:
        source.close()
    (tmp_path / identity.KEY_FILE).write_text(json.dumps({"ed25519": school.machine_keys.seed.hex()}))
    source = LedgerSource(tmp_path, 0)
    try:
        assert not source.trusts(fourth.key.public), "not a storage node"
    finally:
        source.close()


def test_backup_includes_segments_and_database_entries(tmp_path: Path) -> None:
    school = LogBuilder()
    for number in range(20):
        school.add_machine(f"M{number}", 4 + 2 * number)
    log = LogStorage.open(tmp_path, 8)
    ledger = Ledger(log.db, log)
    log.write(HardState(term=1, commit=len(school.entries)), None, school.entries)
    ledger.apply(school.entries)
    ledger.close()
    while is_compaction_due(log, len(school.entries)):
        run_steps(compact(log, ledger.configuration_of))
    assert log.base.index > 8
    log.close()
    (tmp_path / identity.KEY_FILE).write_text(json.dumps({"ed25519": school.machine_keys.seed.hex()}))
    source = LedgerSource(tmp_path, 0, segment_size=8)
    try:
        entries = [entry for content in source.entries() for entry in decode_entries(content).entries]
        assert entries == [
            BackedUpEntry(entry.term, entry.type, entry.timestamp, entry.payload) for entry in school.entries
        ]
        size = source.entries_bytes()
        assert size > sum(len(entry.payload) for entry in school.entries)
        folder = SegmentDirectory(tmp_path / "segments")
        folder.write(folder.create_temp("000009.data"), 0, bytes(100))
        assert source.entries_bytes() == size, "temporary files are skipped: the node may rename them"
        (tmp_path / "segments" / "000001.data").unlink()
        with pytest.raises(BackupError, match="segment 1"):
            list(source.entries())
    finally:
        source.close()
