"""Reading a machine's ledger as the source of a backup."""

import json
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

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
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import Role
from lms_desktop.trust.envelope import ErasedPayload
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import encode
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.node.storage.helpers import run_steps
from tests.support.recovery.backups import flip_bit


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


def store(folder: Path, school: LogBuilder) -> None:
    """Apply the new entries to a data folder, and compact all that can be into segments of 8."""
    with closing(LogStorage.open(folder, 8)) as log:
        ledger = Ledger(log.db, log)
        new = school.entries[log.last_index :]
        log.write(HardState(term=1, commit=len(school.entries)), None, new)
        ledger.apply(new)
        ledger.close()
        while is_compaction_due(log, len(school.entries)):
            run_steps(compact(log, ledger.configuration_of))
        log.commit()
        assert log.base.index > 8
    (folder / identity.KEY_FILE).write_text(json.dumps({"ed25519": school.machine_keys.seed.hex()}))


@pytest.fixture
def school(tmp_path: Path) -> LogBuilder:
    """A school in `tmp_path`. Entry 7 is a submission."""
    school = LogBuilder()
    student = school.add_person("mia", Role.STUDENT, 3)
    course, key = school.create_course(school.admin, [student])
    assignment = school.publish_assignment(school.admin, course)
    school.execute(student, school.submission(student, course, assignment, key, b"details", 2))
    assert len(school.entries) == 7
    for number in range(30):
        school.publish_material(school.admin, course, f"Notes {number}")
    store(tmp_path, school)
    return school


def read_log(folder: Path) -> tuple[bool, set[int]]:
    """Return whether a backup would be marked as damaged, and the indexes that it would lack."""
    with closing(LedgerSource(folder, 0, segment_size=8)) as source:
        source.entries_bytes()
        lacking = set(range(1, source.header.index + 1))
        for batch in map(decode_entries, source.entries()):
            lacking -= set(range(batch.first, batch.first + len(batch.entries)))
        return source.header.is_damaged, lacking


def test_backup_includes_segments_and_database_entries(tmp_path: Path, school: LogBuilder) -> None:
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
        assert not source.header.is_damaged
    finally:
        source.close()


@pytest.mark.usefixtures("school")
@pytest.mark.parametrize(
    ("change", "is_damaged", "lacking"),
    [
        ("UPDATE raft_log SET payload = x'00'", True, set()),
        ("UPDATE raft_log SET timestamp = timestamp + 1", True, set()),
        ("UPDATE raft_log SET term = -1", True, {35}),
        ("DELETE FROM raft_log", True, {35}),
        ("UPDATE raft_log SET head = zeroblob(32)", False, set()),  # A restore recomputes the heads.
    ],
)
def test_entries_around_a_damaged_row_are_saved(
    tmp_path: Path, change: str, is_damaged: bool, lacking: set[int]
) -> None:
    with closing(sqlite3.connect(tmp_path / log_storage.LEDGER_FILE)) as db, db:
        assert db.execute(f"{change} WHERE idx = 35").rowcount == 1
    assert read_log(tmp_path) == (is_damaged, lacking)


@pytest.mark.usefixtures("school")
def test_entries_around_a_damaged_segment_are_saved(tmp_path: Path) -> None:
    segment = tmp_path / "segments" / "000001.data"
    segment.write_bytes(flip_bit(segment.read_bytes()))
    assert read_log(tmp_path) == (True, set())
    segment.unlink()
    assert read_log(tmp_path) == (True, set(range(9, 17)))


@pytest.mark.usefixtures("school")
def test_segments_are_saved_despite_a_bad_sector_in_the_log_table(tmp_path: Path) -> None:
    path = tmp_path / log_storage.LEDGER_FILE
    with closing(sqlite3.connect(path)) as db:
        rows = {index for (index,) in db.execute("SELECT idx FROM raft_log")}
        (page,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = 'raft_log'").fetchone()
        (size,) = db.execute("PRAGMA page_size").fetchone()
    with path.open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(bytes(size))
    assert read_log(tmp_path) == (True, rows)


def test_erased_entry_is_checked_beyond_the_hash_chain(tmp_path: Path, school: LogBuilder) -> None:
    school.execute(school.admin, Purge((7,), "On request"))
    store(tmp_path, school)
    assert read_log(tmp_path) == (False, set())
    with closing(LogStorage.open(tmp_path, 8)) as log:
        erased = ErasedPayload.parse(log.entries(7, 8, 1)[0].payload)
        assert erased is not None
        log.erase(7, encode(replace(erased, effects=flip_bit(erased.effects))))
        log.commit()
    assert read_log(tmp_path) == (True, set())


def test_backup_never_has_an_erased_entry_without_its_purge(tmp_path: Path, school: LogBuilder) -> None:
    with closing(LedgerSource(tmp_path, 0, segment_size=8)) as source:
        school.execute(school.admin, Purge((7,), "On request"))
        store(tmp_path, school)
        with pytest.raises(BackupError, match="being erased"):
            list(source.entries())


@pytest.mark.parametrize("is_only_voter", [True, False])
def test_backup_after_a_crash_has_the_committed_entries_that_the_tables_lack(
    tmp_path: Path, school: LogBuilder, is_only_voter: bool
) -> None:
    applied = len(school.entries)
    school.create_course(school.admin, [])
    school.create_course(school.admin, [])
    with closing(LogStorage.open(tmp_path, 8)) as log:
        log.write(HardState(term=1, commit=applied + 1), None, school.entries[applied:])
        if not is_only_voter:
            log.db.execute("UPDATE ledger_voters SET voters = ?", (encode((2, 4, 6)),))
    with closing(LedgerSource(tmp_path, 0, is_stopped=True, segment_size=8)) as source:
        saved = sum(len(decode_entries(content).entries) for content in source.entries())
        assert saved == (len(school.entries) if is_only_voter else applied + 1)
        assert not source.header.is_damaged
        assert source.header.digest is None
