"""Opening another release's data either succeeds completely, or names a version and changes nothing."""

import asyncio
import shutil
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from lms_desktop import __version__
from lms_desktop.cli import admin
from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.doctor.checks import run_checks
from lms_desktop.node import upgrade
from lms_desktop.node.errors import DataVersionError, DiskFullError
from lms_desktop.node.ledger import tables
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.recovery.archive import count_unsynced_work
from lms_desktop.node.recovery.installation import STAGING_FOLDER
from lms_desktop.node.storage import database, migrations
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.storage.migrations import REPLAY, DerivedScript
from lms_desktop.node.table_check import compare_with_replay, replace_with_replay
from lms_desktop.node.transport.cluster_file import ClusterInfo, save_cluster_info
from lms_desktop.protocol.consensus import HardState
from lms_desktop.protocol.startup import read_startup_status, write_startup_status
from lms_desktop.school import rules
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRename
from tests.node.in_process import VOTERS, SeededSchool, in_process_cluster
from tests.node.log_builder import dump_tables
from tests.support.async_tests import async_test
from tests.support.updates.migrations import ledger_migrations

PREVIOUS = "0.0.9"
STATE = HardState(term=7, commit=150)
FILES = {pattern.replace("*", "0"): scripts for pattern, scripts in upgrade.STORES.items()}
NEW_TABLE = "CREATE TABLE added AS SELECT zeroblob(4000000)"  # too large for the page cache
ADD_INDEX = DerivedScript(
    next(sql for sql in rules.registered_table_statements() if "school_enrolments_student" in sql)
)
WRONG_NAMES = DerivedScript("UPDATE school_people SET name = hex(zeroblob(1000000))")


def execute(path: Path, script: str) -> None:
    with closing(sqlite3.connect(path)) as db:
        db.executescript(script)


def contents(folder: Path) -> dict[str, bytes]:
    assert not list(folder.rglob("*.damaged*"))
    for name in FILES:
        execute(folder / name, "PRAGMA wal_checkpoint")
    return {name: (folder / name).read_bytes() for name in FILES}


def update(folder: Path, on_progress: Callable[[int], Any] = lambda _: None) -> None:
    upgrade.check_versions(folder)
    asyncio.run(upgrade.open_storage(folder, 2000, on_progress)).close()


def add_migration(monkeypatch: pytest.MonkeyPatch, script: str = NEW_TABLE) -> None:
    monkeypatch.setattr(database, "MIGRATIONS", (*database.MIGRATIONS, script))
    for pattern, scripts in upgrade.STORES.items():
        monkeypatch.setitem(upgrade.STORES, pattern, (*scripts, NEW_TABLE))


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The data of a previous release, which lacked one index. Its last entry is not committed."""
    data, school = tmp_path / "A" / "machine", SeededSchool()
    data.mkdir(parents=True)
    while len(school.entries) < STATE.commit - 1:
        school.execute(school.admin, PersonRename(school.bob.number, f"Bob {len(school.entries)}", "bob"))
    school.execute(school.admin, Purge((30,), "Misspelt"))
    school.execute(school.admin, PersonRename(school.bob.number, "Uncommitted", "bob"))
    with closing(LogStorage.open(data)) as storage, closing(Ledger(storage.db, storage)) as ledger:
        storage.write(STATE, None, school.entries)
        assert not any(outcome.code for outcome in ledger.apply(school.entries[:-1]))
        storage.db.execute("DROP INDEX school_enrolments_student")
    for name, scripts in FILES.items():
        (data / name).parent.mkdir(exist_ok=True)
        with closing(sqlite3.connect(data / name)) as db, db:
            db.execute("PRAGMA journal_mode=WAL")
            migrations.migrate(db, data / name, scripts)
            db.execute("UPDATE written_by SET program = ?", (PREVIOUS,))
    return data


def test_update_migrates_every_store_and_reproduces_the_tables(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with migrations.connect_read_only(folder / "ledger.db") as db:
        before = dump_tables(db)
    add_migration(monkeypatch)
    monkeypatch.setattr(database, "STARTUP_CHECK_BYTES", 0)
    percents: list[int] = []
    assert upgrade.check_versions(folder)
    update(folder, percents.append)
    assert percents[0] < percents[-1] == 100
    assert not upgrade.check_versions(folder)
    with closing(LogStorage.open(folder)) as storage:
        assert dump_tables(storage.db) == before
        assert (storage.hard_state(), storage.last_index) == (STATE, STATE.commit + 1)
    for name in FILES:
        execute(folder / name, "SELECT 1 FROM added")
    monkeypatch.undo()
    with pytest.raises(DataVersionError, match=f"Install version {__version__} or later"):
        update(folder)


def test_changed_rule_undoes_the_replay_and_all_migrations(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, apply_command = contents(folder), rules.apply_command

    def stricter(db: Any, kind: int, body: bytes, context: rules.CommandContext) -> rules.ApplyResult:
        if kind == AssignmentPublish.KIND:
            return rules.rejection_result(context, kind, Outcome.INVALID)
        return apply_command(db, kind, body, context)

    monkeypatch.setattr(rules, "apply_command", stricter)
    add_migration(monkeypatch)
    with pytest.raises(DataVersionError, match=f"would change.*Install version {PREVIOUS} again"):
        update(folder)
    assert contents(folder) == before


@pytest.mark.parametrize(
    ("script", "error"),
    [
        (f"{NEW_TABLE}; DROP TABLE absent", DataVersionError),
        (f"PRAGMA max_page_count=1; {NEW_TABLE}", DiskFullError),
        (f"{NEW_TABLE}; PRAGMA max_page_count=1", DiskFullError),
    ],
    ids=["bad script", "full during migration", "full during replay"],
)
def test_failed_update_changes_nothing(
    folder: Path, monkeypatch: pytest.MonkeyPatch, script: str, error: type[Exception]
) -> None:
    before = contents(folder)
    add_migration(monkeypatch, script)
    with pytest.raises(error, match=f"version {PREVIOUS}"):
        update(folder)
    assert contents(folder) == before


def test_disk_too_full_to_open_a_database_names_the_version(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    update(folder)
    before, usage = contents(folder), shutil.disk_usage(folder)._replace(free=20_000)
    add_migration(monkeypatch)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with pytest.raises(DiskFullError, match=f"version {__version__}"):
        update(folder)
    assert contents(folder) == before


def test_migration_is_undone_if_the_disk_has_no_room_for_its_checkpoint(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = contents(folder)
    usage = shutil.disk_usage(folder)._replace(free=3_000_000)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    with (
        ledger_migrations(ADD_INDEX, NEW_TABLE),
        pytest.raises(DiskFullError, match=f"version {PREVIOUS}"),
    ):
        update(folder, forbid_replay)
    assert contents(folder) == before


def test_failed_migration_of_another_store_names_the_version_of_the_ledger(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The release that last migrated the outbox may be too old for the ledger."""
    with ledger_migrations(ADD_INDEX):
        update(folder)
        before = contents(folder)
        monkeypatch.setitem(upgrade.STORES, outbox_db.FILE_NAME, (*outbox_db.MIGRATIONS, "DROP TABLE absent"))
        with pytest.raises(DataVersionError, match=f"Install version {__version__} again"):
            update(folder)
    assert contents(folder) == before


def test_next_start_resumes_the_archives_and_replays_a_refused_one_only_once(
    folder: Path, tmp_path: Path
) -> None:
    intact, diverged = (
        shutil.copytree(folder, folder / name, ignore=shutil.ignore_patterns("before-*"))
        for name in ("before-1", "before-2")
    )
    execute(diverged / "ledger.db", "UPDATE ledger_state SET digest = head")
    update(folder)  # The power fails here.
    with migrations.connect_read_only(folder / "ledger.db") as db:
        save_cluster_info(folder, ClusterInfo(get_school(db)[0].cluster_id, 1, 99, {}))
    with closing(create_demo_nodes(tmp_path, ("A",))[0]) as node:
        asyncio.run(node.restart())
    assert (upgrade.check_versions(intact), upgrade.check_versions(diverged)) == (False, True)
    asyncio.run(upgrade.update_archives(folder, lambda _: pytest.fail("replayed again")))


def test_power_cut_leaves_the_old_data_and_the_update_can_be_repeated(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, images = contents(folder), list[Path]()

    def cut_power(percent: int) -> None:
        images.append(folder.with_name(str(percent)))
        shutil.copytree(folder, images[-1], ignore=shutil.ignore_patterns("*-shm"))

    add_migration(monkeypatch)
    update(folder, cut_power)
    assert (images[-1] / "ledger.db-wal").stat().st_size
    assert contents(images.pop()) == before
    update(images[0])
    assert contents(images[0]) == contents(folder)


def test_counting_unsynced_work_migrates_nothing(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`node --reset-identity` counts it, and may then refuse."""
    before = contents(folder)
    monkeypatch.setattr(outbox_db, "MIGRATIONS", (*outbox_db.MIGRATIONS, NEW_TABLE))
    assert count_unsynced_work(folder) == 0
    assert contents(folder) == before


def test_cancelled_update_changes_nothing(folder: Path) -> None:
    before = contents(folder)
    with pytest.raises(asyncio.CancelledError):
        update(folder, lambda _: [task.cancel() for task in asyncio.all_tasks()])
    assert contents(folder) == before


@pytest.mark.parametrize(
    ("name", "script", "message"),
    [
        *((name, "PRAGMA user_version=999", f"version {PREVIOUS} or later") for name in FILES),
        *((name, "PRAGMA user_version=1", "unknown format") for name in FILES),
        ("ledger.db", "UPDATE school_settings SET rules_version = 99", f"version {PREVIOUS} or later"),
        ("ledger.db", "UPDATE raft_log SET payload = x'00' WHERE idx = 9", "damaged"),
        ("ledger.db", "DELETE FROM raft_log WHERE idx = 9", "damaged"),
    ],
)
def test_unusable_data_is_refused_untouched(folder: Path, name: str, script: str, message: str) -> None:
    execute(folder / name, script)
    before = contents(folder)
    with pytest.raises(DataVersionError, match=message):
        update(folder)
    assert contents(folder) == before


@pytest.mark.parametrize("script", ["PRAGMA user_version=999", "UPDATE ledger_state SET digest = head"])
def test_service_app_doctor_and_admin_commands_name_the_version(
    folder: Path,
    tmp_path: Path,
    script: str,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    execute(folder / "ledger.db", script)
    before, advice = contents(folder), f"Install version {PREVIOUS}"
    with closing(create_demo_nodes(tmp_path, ("A",))[0]) as node:
        node.start()
        assert node.process is not None
        assert node.process.wait() == DataVersionError.exit_status
        with pytest.raises(NodeUnreachableError, match=advice):
            asyncio.run(node.link.hello(timeout_s=0.01))
    assert any(advice in str(finding) for finding in run_checks(folder) if finding.state is Health.FAULT)
    assert admin.main(["join", "--data", str(folder), "file"]) == 1
    assert advice in capsys.readouterr().err
    assert admin.main(["backup", "--data", str(folder), str(tmp_path)]) == 1
    assert "version" in capsys.readouterr().err
    assert contents(folder) == before
    assert not (folder / "machine.key").exists()


def test_progress_is_reported_only_while_the_node_lives(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_startup_status(folder, "40% done.")
    assert "40% done." in str(run_checks(folder))
    with closing(NodeClient(folder)) as link:
        link.start()
        with pytest.raises(NodeUnreachableError, match="40% done"):
            asyncio.run(link.hello(timeout_s=0.01))
    monkeypatch.setattr("psutil.pid_exists", lambda _: False)
    assert read_startup_status(folder) is None


@async_test
async def test_the_update_covers_every_versioned_database_that_a_node_creates(tmp_path: Path) -> None:
    def is_versioned(path: Path) -> bool:
        with migrations.connect_read_only(path) as db:
            return db.execute("SELECT 1 FROM sqlite_master WHERE name = 'written_by'").fetchone() is not None

    async with in_process_cluster(tmp_path) as nodes:
        await nodes.follower()
    data = tmp_path / str(VOTERS[0])
    listed = {path for pattern in upgrade.STORES for path in data.glob(pattern)}
    assert set(filter(is_versioned, data.rglob("*.db"))) == listed
    assert len(listed) == len(upgrade.STORES)


# Derived tables


def forbid_replay(_percent: int) -> None:
    pytest.fail("the log was replayed")


def differing_tables(folder: Path) -> list[str]:
    return [difference.table for difference in compare_with_replay(folder, lambda _: None)]


def test_altered_and_renamed_tables_need_no_replay(folder: Path) -> None:
    execute(folder / "ledger.db", "ALTER TABLE school_erased RENAME TO school_old")
    execute(folder / "ledger.db", "ALTER TABLE school_enrolments DROP COLUMN [group]")
    script = DerivedScript("""ALTER TABLE school_old RENAME TO school_erased;
        ALTER TABLE school_enrolments ADD COLUMN "group"  INTEGER NOT NULL DEFAULT 0""")
    with ledger_migrations(script, ADD_INDEX):
        update(folder, forbid_replay)
        assert differing_tables(folder) == []
    with pytest.raises(DataVersionError, match=f"Install version {__version__} or later"):
        update(folder)


def test_replay_corrects_an_earlier_migration_and_replaces_the_pending_ones(folder: Path) -> None:
    with ledger_migrations(ADD_INDEX, WRONG_NAMES):
        update(folder, forbid_replay)
        assert differing_tables(folder) == ["school_people"]
        failing = DerivedScript("DROP TABLE school_absent")
        with ledger_migrations(failing, REPLAY, failing, NEW_TABLE):
            update(folder)
            assert differing_tables(folder) == []
    execute(folder / "ledger.db", "SELECT 1 FROM added")


def test_new_database_skips_derived_scripts(tmp_path: Path) -> None:
    with ledger_migrations(ADD_INDEX, NEW_TABLE), closing(LogStorage.open(tmp_path)) as storage:
        assert tables.table_names(storage.db) == []
        assert migrations.has_table(storage.db, "added")


@pytest.mark.parametrize(
    ("script", "error"),
    [
        ("UPDATE school_people SET name = NULL", DataVersionError),
        ("UPDATE school_people SET person = 'text'", DataVersionError),
        ("PRAGMA max_page_count=1; UPDATE school_people SET surname = name", DiskFullError),
    ],
)
def test_failed_derived_script_changes_nothing(folder: Path, script: str, error: type[Exception]) -> None:
    before = contents(folder)
    with (
        ledger_migrations(ADD_INDEX, WRONG_NAMES, DerivedScript(script)),
        pytest.raises(error, match=f"version {PREVIOUS}"),
    ):
        update(folder)
    assert contents(folder) == before


def test_power_cut_after_a_derived_script_leaves_the_old_data(folder: Path) -> None:
    before = contents(folder)
    with ledger_migrations(ADD_INDEX, WRONG_NAMES), closing(LogStorage.open(folder)):
        image = shutil.copytree(folder, folder.with_name("image"), ignore=shutil.ignore_patterns("*-shm"))
    assert (image / "ledger.db-wal").stat().st_size
    assert contents(image) == before


@async_test
async def test_only_a_confirmed_repair_is_updated_before_its_installation(
    folder: Path, tmp_path: Path
) -> None:
    staging = folder.rename(tmp_path / STAGING_FOLDER)
    await upgrade.update_staged_repair(tmp_path, forbid_replay)
    save_cluster_info(staging, ClusterInfo(SeededSchool().cluster_id, 2, 2, {}))
    await upgrade.update_staged_repair(tmp_path, lambda _: None)
    assert differing_tables(staging) == []


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        ("UPDATE school_erased SET author = 0", "school_erased first differs at row 1."),
        ("DELETE FROM school_erased", "school_erased first differs at row 1."),
        ("INSERT INTO school_erased VALUES (31, x'', 0, 0, 0)", "school_erased first differs at row 2."),
    ],
)
def test_check_reports_a_wrong_row_and_rebuilds_only_on_request(
    folder: Path, capsys: pytest.CaptureFixture[str], damage: str, message: str
) -> None:
    update(folder)
    execute(folder / "ledger.db", damage)
    before = contents(folder)
    command = ["check", "--tables", "--data", str(folder)]
    assert admin.main(command) == 1
    assert capsys.readouterr().out.splitlines() == [message]
    assert contents(folder) == before
    assert admin.main([*command, "--rebuild"]) == 0
    assert admin.main(command) == 0


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        ("UPDATE raft_log SET payload = x'00' WHERE idx = 9", "Repair the school"),
        ("DELETE FROM raft_log WHERE idx = 9", "Repair the school"),
        ("UPDATE ledger_state SET digest = head", "other results"),
        ("INSERT INTO raft_snapshot VALUES (9, 1, x'', 0)", "on a storage computer"),
        ("PRAGMA user_version=999", "newer version"),
    ],
)
def test_check_rebuilds_nothing_from_a_log_that_it_cannot_verify(
    folder: Path, capsys: pytest.CaptureFixture[str], damage: str, message: str
) -> None:
    update(folder)
    execute(folder / "ledger.db", damage)
    before = contents(folder)
    assert admin.main(["check", "--tables", "--rebuild", "--data", str(folder)]) == 1
    assert message in capsys.readouterr().err
    assert contents(folder) == before


def test_check_ignores_what_the_node_writes_meanwhile(folder: Path) -> None:
    update(folder)
    assert not compare_with_replay(
        folder, lambda _: execute(folder / "ledger.db", "DELETE FROM school_erased")
    )


def test_interrupted_rebuild_changes_nothing(folder: Path) -> None:
    update(folder)
    before = contents(folder)

    def interrupt(_percent: int) -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        replace_with_replay(folder, interrupt)
    assert contents(folder) == before


@pytest.mark.parametrize("arguments", ["", "drive --tables", "--tables --open", "drive --rebuild"])
def test_check_takes_either_a_backup_or_the_tables(arguments: str) -> None:
    with pytest.raises(SystemExit, match="2"):
        admin.main(["check", *arguments.split()])
