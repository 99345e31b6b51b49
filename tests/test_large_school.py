"""The limits that a busy school of 600 would reach within ten years. Most are scaled down here."""

import asyncio
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any, cast

import pytest

from lms_desktop.backup import format as layout
from lms_desktop.client.audit import audit
from lms_desktop.client.overview import search
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.snapshots import rows
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES
from lms_desktop.school.audit.audit import AuditFilter
from lms_desktop.school.people.people import Role
from lms_desktop.wire import MAX_ARRAY_ITEMS, encode
from tests.client.fake_session import FakeSession
from tests.school.world import ADMIN, Classroom, World
from tests.support.async_tests import async_test


def administrator(world: World) -> Any:
    session = cast(Any, FakeSession(world, ADMIN, Role.ADMINISTRATOR))
    session.zone = "UTC"
    return session


def test_backup_indexes_hold_the_documented_number_of_parts() -> None:
    row_bytes = len(encode(layout.BackupPart(layout.PartKind.CHUNK, bytes(32), bytes(32), 1 << 20)))
    assert 7_000_000 * row_bytes < layout.BackupIndex.MAX_BYTES


def test_files_may_fill_a_large_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    usage = shutil.disk_usage(tmp_path)._replace(free=10**12)
    monkeypatch.setattr(shutil, "disk_usage", lambda _path: usage)
    with closing(BlobStore(tmp_path, reserve_bytes=0)) as store:
        assert store.free_bytes() == usage.free


def test_large_snapshot_continues_in_larger_chunks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rows, "SMALL_CHUNKS", 1, raising=False)
    values = [(bytes([number]) * 65_000,) for number in range(39)]
    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE school_items (ciphertext BLOB)")
        db.executemany("INSERT INTO school_items VALUES (?)", values)
        chunks = list(rows.dump_chunks(db))
        rows.prepare_load(db)
        for chunk in chunks:
            rows.load_chunk(db, chunk)
        assert db.execute("SELECT * FROM school_items").fetchall() == values
    assert len(chunks[0]) < 14e9 / MAX_ARRAY_ITEMS < len(chunks[1]) < MAX_MESSAGE_BYTES


@async_test
async def test_full_search_index_still_has_people_and_courses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "MAX_INDEX_ENTRIES", 0)
    index = await search.build_index(administrator(Classroom().world))
    assert {item.entry.kind for item in index} == {search.SearchKind.COURSE, search.SearchKind.PERSON}


@pytest.mark.parametrize("count", [2_500, pytest.param(200_001, marks=pytest.mark.slow)])
def test_audit_export_is_complete(tmp_path: Path, count: int) -> None:
    world = Classroom().world
    latest = world.db.execute("SELECT * FROM school_audit ORDER BY position DESC").fetchone()
    world.db.execute("DELETE FROM school_audit")
    positions = range(count, 0, -1)
    sql = f"INSERT INTO school_audit VALUES ({', '.join('?' * len(latest))})"
    world.db.executemany(sql, ((position, *latest[1:]) for position in positions))
    path = asyncio.run(audit.export_csv(administrator(world), AuditFilter(), destination=tmp_path / "a.csv"))
    _headings, *lines = path.read_text("utf-8-sig").splitlines()
    assert [int(line.split('"')[1]) for line in lines] == list(positions)


@async_test
async def test_cancelled_audit_export_keeps_the_existing_file(tmp_path: Path) -> None:
    def cancel(_count: int) -> None:
        raise asyncio.CancelledError

    path = tmp_path / "exports" / "audit.csv"
    path.parent.mkdir()
    path.write_bytes(b"earlier")
    session = administrator(Classroom().world)
    with pytest.raises(asyncio.CancelledError):
        await audit.export_csv(session, AuditFilter(), destination=path, on_progress=cancel)
    assert [file.read_bytes() for file in path.parent.iterdir()] == [b"earlier"]
