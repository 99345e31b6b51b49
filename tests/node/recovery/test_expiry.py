"""The copies that a machine has set aside expire, so that erased data leaves them too."""

import json
import os
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.node import image_records
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.recovery.archive import create_archive_folder, list_set_aside
from lms_desktop.node.recovery.expiry import AGES_FILE, KEPT_DAYS, Erasures, expire_copies, read_erasures
from lms_desktop.node.recovery.installation import STAGING_FOLDER
from lms_desktop.node.storage.database import connect_reader
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.transport.cluster_file import ClusterInfo, save_cluster_info
from lms_desktop.protocol.consensus import HardState
from lms_desktop.school.audit.audit import Purge
from tests.node.log_builder import LogBuilder


class Machine:
    """A data folder in epoch 2, whose school has one course."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.school = LogBuilder()
        self.course, _key = self.school.create_course(self.school.admin, [])
        self.cluster = ClusterInfo(self.school.cluster_id, 2, 2, {})
        self.day = 20_000
        self.store(folder)

    def store(self, folder: Path) -> None:
        with closing(LogStorage.open(folder)) as log:
            new = self.school.entries[log.last_index :]
            log.write(HardState(term=1, commit=len(self.school.entries)), None, new)
            with closing(Ledger(log.db, log)) as ledger:
                ledger.apply(new)
            log.commit()

    def archive(self, epoch: int = 1) -> Path:
        archive = create_archive_folder(self.folder)
        save_cluster_info(archive, ClusterInfo(self.school.cluster_id, epoch, 2, {}))
        self.store(archive)
        return archive

    def publish(self, title: str) -> None:
        self.school.publish_material(self.school.admin, self.course, title)

    def run_for(self, days: int) -> None:
        for _ in range(days):
            self.day += 1
            self.expire()

    def expire(self) -> None:
        with closing(connect_reader(self.folder / LEDGER_FILE)) as db:
            erasures = read_erasures(db)
        expire_copies(self.folder, self.cluster, self.day, erasures)

    def skip(self, days: int) -> None:
        """Like `run_for`, but run only the first and the last day."""
        self.run_for(1)
        ages = json.loads((self.folder / AGES_FILE).read_text())
        ages["counts"] = {key: count + days - 2 for key, count in ages["counts"].items()}
        (self.folder / AGES_FILE).write_text(json.dumps(ages))
        self.run_for(1)

    def has_on_disk(self, text: bytes) -> bool:
        return any(text in path.read_bytes() for path in self.folder.rglob("*") if path.is_file())


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_an_erasure_deletes_the_copies_that_were_made_before_it(machine: Machine) -> None:
    machine.publish("Private")
    archive = machine.archive()
    shutil.copy(archive / LEDGER_FILE, machine.folder / f"{LEDGER_FILE}.damaged-20270101-120000")
    evidence = machine.folder / "evidence-20270101-120000"
    evidence.mkdir()
    (evidence / "report.json").write_text("Private")
    machine.run_for(1)
    assert len(list_set_aside(machine.folder)) == 3
    machine.school.execute(machine.school.admin, Purge((len(machine.school.entries),), "Asked"))
    machine.store(machine.folder)
    machine.expire()
    assert not machine.has_on_disk(b"Private")

    machine.run_for(1)
    later = machine.archive()
    machine.run_for(KEPT_DAYS)
    assert list_set_aside(machine.folder) == [later]
    machine.run_for(1)
    assert not list_set_aside(machine.folder)


def test_an_erasure_spares_a_copy_until_its_unsent_work_has_arrived(machine: Machine) -> None:
    machine.publish("Private")
    machine.school.execute(machine.school.admin, Purge((len(machine.school.entries),), "Asked"))
    machine.store(machine.folder)
    machine.publish("Lost")
    with_work = machine.archive()
    machine.run_for(1)
    assert list_set_aside(machine.folder) == [with_work]
    machine.store(machine.folder)
    machine.run_for(1)
    assert not list_set_aside(machine.folder)


@pytest.mark.parametrize("epoch", [1, 2], ids=["repaired", "joined again"])
def test_unsent_work_keeps_the_archives_until_it_has_arrived(machine: Machine, epoch: int) -> None:
    without_work = machine.archive()
    machine.publish("Lost")
    with_work = machine.archive(epoch)
    machine.skip(10_000)
    assert list_set_aside(machine.folder) == [without_work, with_work]
    machine.store(machine.folder)
    machine.run_for(1)
    assert not list_set_aside(machine.folder)


def test_what_cannot_be_read_never_expires(machine: Machine) -> None:
    (machine.archive() / LEDGER_FILE).write_text("Private")
    for name in ("outbox.db", "values-1.db", "handoff/outbox.db", "blobs/small.db"):
        path = machine.folder / f"{name}.damaged-20270101-120000"
        path.parent.mkdir(exist_ok=True)
        path.write_text("Private")
    machine.skip(10_000)
    assert len(list_set_aside(machine.folder)) == 5


def test_restarts_and_jumps_of_the_clock_do_not_shorten_the_period(machine: Machine) -> None:
    archive = machine.archive()
    for day in (1, 1_000, *[20_000] * KEPT_DAYS):
        expire_copies(machine.folder, machine.cluster, day, Erasures())
    assert archive.exists()
    (machine.folder / AGES_FILE).write_text("damaged")
    machine.run_for(KEPT_DAYS)
    assert archive.exists()


def test_nothing_is_deleted_during_a_repair_or_from_another_school(machine: Machine) -> None:
    own = machine.archive()
    foreign = machine.archive()
    save_cluster_info(foreign, ClusterInfo(bytes(32), 1, 2, {}))
    (machine.folder / STAGING_FOLDER).mkdir()
    machine.run_for(KEPT_DAYS + 1)
    assert own.exists()
    (machine.folder / STAGING_FOLDER).rmdir()
    machine.skip(10_000)
    assert list_set_aside(machine.folder) == [foreign]


def test_changes_that_a_later_repair_adds_from_a_backup_get_the_whole_period(machine: Machine) -> None:
    outbox = machine.folder / outbox_db.FROM_BACKUPS_FOLDER / outbox_db.FILE_NAME
    outbox.parent.mkdir()
    outbox_db.connect(outbox).close()
    machine.run_for(KEPT_DAYS)
    os.utime(outbox, (0, 0))
    machine.run_for(KEPT_DAYS)
    assert outbox.exists()
    machine.run_for(1)
    assert not outbox.exists()


def test_unused_records_of_a_disk_image_expire(machine: Machine) -> None:
    (machine.folder / image_records.IMAGE_FOLDER).mkdir()
    image_records.set_aside(machine.folder)
    machine.skip(KEPT_DAYS)
    assert list_set_aside(machine.folder)
    machine.run_for(1)
    assert not list_set_aside(machine.folder)
