"""A school's only computer with a damaged disk, or with work that has not synced."""

import asyncio
import os
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.backup.folder import latest_backup, read_index
from lms_desktop.cli import admin
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines.machines import dismiss_missing_files, load_overview
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.node.blobs.small_objects import DATABASE_FILE
from lms_desktop.node.latest_values.store import ValueQuota, ValueStore, read_snapshot
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import EntryType
from lms_desktop.protocol.local import GetAbandonedSubmission
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.people.people import PersonSetActive, get_person_keys
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, decode_payload
from lms_desktop.trust.latest_value import LatestValue
from tests.e2e.lab import Classroom, has_blob, new_assignment, sign_in, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.recovery.backups import flip_log_bit, lose_sector, restore_latest


async def back_up(data: Path, stick: Path) -> int:
    await asyncio.to_thread(stick.mkdir, exist_ok=True)
    return await asyncio.to_thread(admin.main, ["backup", str(stick), "--keep", "1", "--data", str(data)])


async def alarms(node: DemoNode) -> set[Alarm]:
    return {active.alarm for active in (await node.status()).alarms}


async def submit(classroom: Classroom, folder: Path) -> bytes:
    work = folder / "work.bin"
    work.write_bytes(os.urandom(150_000))
    item = await submit_file(classroom.students[0], classroom.assignment, work)
    assert item.manifest is not None
    return item.manifest


def return_to_outbox(data: Path, *, after: int) -> None:
    """Make the commands after a log index wait in the outbox, as they would without a quorum."""
    with closing(LogStorage.open(data)) as log, closing(outbox_db.connect(data / outbox_db.FILE_NAME)) as db:
        for entry in log.entries_of_types(EntryType.COMMAND):
            if entry.index > after:
                envelope = Envelope.parse(decode_payload(entry.payload)[0])
                db.execute(
                    outbox_db.INSERT_ITEM, outbox_db.Item(envelope, None, "", entry.timestamp).to_row()
                )


@async_test
async def test_damaged_table_is_rebuilt_and_a_damaged_log_keeps_its_alarm(classroom: Classroom) -> None:
    (only,) = classroom.school.nodes
    only.stop()
    lose_sector(only.data, "school_assignments")
    await only.restart()
    assert await classroom.instructor.query(get_assignment, classroom.assignment)
    await new_assignment(classroom)
    assert Alarm.TABLES_REBUILT in await alarms(only)
    await dismiss_missing_files(await sign_in(classroom.school, "ines"))

    only.stop()
    lose_sector(only.data, "raft_log")
    for _boot in range(2):
        await only.restart()
        assert Alarm.SOLE_LEDGER_CORRUPT in await alarms(only)
        assert "Repair the school" in (await only.status()).alarm_text
        only.stop()


@async_test
async def test_halted_computer_refuses_changes_and_reports_damage(classroom: Classroom) -> None:
    (only,) = classroom.school.nodes
    only.stop()
    flip_log_bit(only.data, 12)
    await only.restart()
    (machine,) = (await load_overview(await sign_in(classroom.school, "ines"))).machines
    assert machine.is_damaged
    with pytest.raises(NodeRequestError, match="records are damaged"):
        await new_assignment(classroom)


@async_test
async def test_repair_offers_waiting_changes_with_files_that_only_the_stick_has(
    classroom: Classroom, tmp_path: Path
) -> None:
    (only,) = classroom.school.nodes
    applied = (await only.status()).applied
    only.stop()
    earlier_ledger = (only.data / "ledger.db").read_bytes()
    await only.restart()
    await new_assignment(classroom)
    manifest = await submit(classroom, tmp_path)
    only.stop()
    return_to_outbox(only.data, after=applied)
    (only.data / "ledger.db").write_bytes(earlier_ledger)
    stick = tmp_path / "stick"
    assert await back_up(only.data, stick) == 0
    first = latest_backup(stick)
    (only.data / "blobs" / DATABASE_FILE).write_bytes(b"damaged" * 1000)
    first.rename(first.with_name("backup-0.list"))  # Both backups may be made within a second.
    await back_up(only.data, stick)
    (remaining,) = stick.glob("*/*.list")
    assert read_index(remaining).header.counts.missing

    (new,) = create_demo_nodes(tmp_path / "new", ("N",))
    with closing(new):
        await new.restart()
        key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
        await restore_latest(new, stick, key, classroom.passphrase("ines"))
        teacher = await sign_in(classroom.school, classroom.instructor.person.username, new)
        await eventually(lambda: count_lost_changes(teacher))
        assert (await load_lost_changes(teacher)).pending
        assert await new.link.call(GetAbandonedSubmission(classroom.students[0].person.number, 0))
        assert has_blob(new, manifest)


@async_test
async def test_outbox_and_autosaves_survive_a_rebuild(classroom: Classroom) -> None:
    (only,) = classroom.school.nodes
    session = classroom.admin
    author = session.person.number
    student = classroom.students[0].person.number
    key = session.keys.signing
    now_ms = await session.now_ms()
    command = PersonSetActive(student, False)
    envelope = Envelope(author, b"s" * CLIENT_SESSION_BYTES, 0, command.KIND, command.body())
    item = outbox_db.Item(envelope.sign(session.cluster_id, key), None, "", now_ms)
    value = LatestValue("text", 1, author, b"", 0, 1, now_ms, 3600, b"x").sign(session.cluster_id, key)
    only.stop()
    with closing(outbox_db.connect(only.data / outbox_db.FILE_NAME)) as db:
        db.execute(outbox_db.INSERT_ITEM, item.to_row())
    values = ValueStore(only.data, session.cluster_id, lambda: now_ms, ValueQuota())
    await values.put(value, key.public, is_local=True)
    await values.close()
    lose_sector(only.data, "school_assignments")
    await only.restart()

    async def is_sent() -> bool:
        return not (await session.query(get_person_keys, student))[0].active

    await eventually(is_sent)
    assert Alarm.TABLES_REBUILT in await alarms(only)
    assert value.raw in dict(read_snapshot(only.data, session.cluster_id))
