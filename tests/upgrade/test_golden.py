"""This build opens, replays and restores the golden school of every release.

Clocks are set relative to when a school was written, so the results do not depend on today's date.
"""

import asyncio
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.cli import verify
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.years import load_years
from lms_desktop.client.gradebook.year_setup import confirm_years, preview_years
from lms_desktop.client.home_access.devices import open_device_session
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.node import upgrade
from lms_desktop.node.ledger import tables
from lms_desktop.node.outbox.orphan_reader import read_orphans, read_submissions
from lms_desktop.node.transport.cluster_file import load_cluster_info
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.school.home_access.devices import get_grant
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.devices import DeviceKey
from tests.e2e.lab import read_single_file
from tests.support.backups import restore_latest
from tests.support.polling import eventually
from tests.upgrade.golden.opening import another_computer, assert_exports, unpack
from tests.upgrade.golden.release import (
    ARCHIVE_FILE,
    RELEASES,
    UNSENT_TEXT,
    GoldenSchool,
    find_uncovered,
    observe,
)
from tests.upgrade.golden.writer import write_golden_school

every_release = pytest.mark.parametrize(
    "release", sorted(RELEASES.glob("[0-9]*")), ids=lambda path: path.name
)


async def assert_unchanged(node: DemoNode, golden: GoldenSchool) -> None:
    await wait_for_voters((node,))
    seen = await observe(node, golden)
    assert {key: seen.get(key) for key in golden.seen} == golden.seen
    for document in (node.folder.parent / "documents").iterdir():
        assert (
            await asyncio.to_thread(verify.main, [str(document), "--data", str(node.data)])
            == verify.EXIT_VALID
        )
    assert not [active for active in (await node.status()).alarms if active.alarm.suggests_corruption]
    assert not list(node.folder.rglob("*.damaged*"))


async def assert_opens(release: Path, folder: Path, days_later: int) -> None:
    golden = unpack(release, folder)
    with another_computer(folder, golden.written_ms + days_later * DAY) as node:
        await node.wait_until_ready()
        student = await golden.sign_in(node, "mia")
        (version,) = await eventually(
            lambda: student.query(list_submission_versions, golden.ids["unsent"], student.person.number)
        )
        assert version.timestamp >= golden.written_ms + days_later * DAY
        assert await read_single_file(await open_own_submission(student, version=version)) == UNSENT_TEXT
        await assert_unchanged(node, golden)
        if days_later == 1:  # Grants and synced drafts expire.
            device = DeviceKey(golden.device_secret)
            (grant,) = await student.query(get_grant, device.public)
            phone = await open_device_session(node.link, device, grant, folder / "phone")
            typed = AnswerAutosave(phone, golden.ids["typed"])
            await typed.load()
            typed.stop()
            await phone.local_autosaves.flush()
            assert [typed.answer.text] == golden.seen["typed answers"]
            await assert_exports(node, golden, folder)


@every_release
@pytest.mark.real_kdf
@pytest.mark.parametrize("days_later", [1, 3653])
def test_school_opens_on_another_computer(release: Path, days_later: int, tmp_path: Path) -> None:
    asyncio.run(assert_opens(release, tmp_path / "École #2", days_later))


@every_release
@pytest.mark.real_kdf
def test_backup_restores_ten_years_later(release: Path, tmp_path: Path) -> None:
    async def restore(node: DemoNode) -> None:
        await node.wait_until_ready()
        await restore_latest(node, tmp_path / "backup", golden.recovery_key, golden.passphrases["ines"])
        await assert_unchanged(node, golden)

    golden = unpack(release, tmp_path)
    shutil.rmtree(tmp_path / "A" / "machine")
    with another_computer(tmp_path, golden.written_ms + 3653 * DAY) as node:
        asyncio.run(restore(node))


@every_release
def test_replay_reproduces_the_tables_and_covers_the_release(release: Path, tmp_path: Path) -> None:
    """The state digest does not cover table contents, so compare every column that both releases have."""
    golden, data = unpack(release, tmp_path), tmp_path / "A" / "machine"
    original = shutil.copy(data / "ledger.db", tmp_path)
    for path in data.rglob("ledger.db"):  # Also the archived one, which has the orphans.
        with closing(sqlite3.connect(path)) as db:
            db.execute("DROP TABLE school_assignments")
    with (
        closing(asyncio.run(upgrade.open_storage(data, 2000, lambda _: None))) as storage,
        closing(sqlite3.connect(original)) as old,
    ):
        # 0.1.0 kept a second copy of each exchange. `assert_unchanged` reads them from the log.
        old.execute(
            "UPDATE school_items SET ciphertext = x'' WHERE type = 'exchange' AND ciphertext <> x'00'"
        )
        for table in set(tables.table_names(old)) & set(tables.table_names(storage.db)):
            before, after = (
                {name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))}
                for db in (old, storage.db)
            )
            select = f"SELECT [{'], ['.join(sorted(before & after))}] FROM {table}"
            assert sorted(storage.db.execute(select), key=repr) == sorted(old.execute(select), key=repr), (
                table
            )
        assert not find_uncovered(storage, golden)
    asyncio.run(upgrade.update_archives(data, lambda _: None))
    cluster = load_cluster_info(data)
    assert cluster is not None
    assert read_orphans(data, cluster)


@every_release
def test_archived_submissions_are_read_once_the_archive_is_updated(release: Path, tmp_path: Path) -> None:
    """Until then, reading them must not raise, or the node would stop collecting orphans."""
    unpack(release, tmp_path)
    data = tmp_path / "A" / "machine"
    cluster = load_cluster_info(data)
    assert cluster is not None
    read_submissions(data, cluster)
    asyncio.run(upgrade.update_archives(data, lambda _: None))
    assert read_submissions(data, cluster)


def test_this_build_writes_a_small_complete_golden_school(tmp_path: Path) -> None:
    asyncio.run(write_golden_school(tmp_path / "release"))
    assert (tmp_path / "release" / ARCHIVE_FILE).stat().st_size < 3 << 20
    asyncio.run(assert_opens(tmp_path / "release", tmp_path / "school", 1))


@pytest.mark.real_kdf
def test_confirming_school_years_changes_nothing_that_users_see(tmp_path: Path) -> None:
    async def confirm(node: DemoNode) -> None:
        await node.wait_until_ready()
        await wait_for_voters((node,))
        admin = await golden.sign_in(node, "ines")

        async def has_new_rules() -> bool:
            await admin.refresh_settings()
            return admin.supports(CalendarSave)

        await eventually(has_new_rules)
        await confirm_years(admin, await preview_years(admin))
        (year,) = await load_years(admin)
        assert {row.years for row in await list_courses(admin)} == {(year.id,)}
        assert {row.year for row in await admin.query(list_cohorts)} <= {year.id}
        await assert_unchanged(node, golden)

    golden = unpack(RELEASES / "0.2.0", tmp_path)
    with another_computer(tmp_path, golden.written_ms + DAY) as node:
        asyncio.run(confirm(node))
