"""A little damage, on the only computer or on its stick, never costs the whole school."""

import asyncio
import errno
import os
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.backup.format import PartKind
from lms_desktop.cli import admin
from lms_desktop.client.recovery.unsent_work import UnsentWork
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.node.backup import last_backup
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.protocol.alarms import Alarm
from tests.e2e.lab import Classroom, has_blob, new_assignment, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.machines.drives import stick as stick
from tests.support.polling import eventually
from tests.support.recovery.backups import flip_bit, flip_log_bit, last_part


@pytest.fixture(autouse=True)
def answer_prompts(classroom: Classroom, monkeypatch: pytest.MonkeyPatch) -> None:
    key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
    monkeypatch.setattr("getpass.getpass", lambda _prompt: key)
    monkeypatch.setattr(
        "builtins.input", lambda prompt: classroom.admin.school if "confirm" in prompt else ""
    )


@pytest.fixture
def new(tmp_path: Path) -> Iterator[DemoNode]:
    (node,) = create_demo_nodes(tmp_path / "new", ("N",))
    with closing(node):
        asyncio.run(node.restart())
        yield node


@pytest.fixture
def submitted(classroom: Classroom, stick: Path, tmp_path: Path) -> list[bytes]:
    """Mia and then Yusuf submit a file, with a backup after each. Returns the manifest hashes."""
    (only,) = classroom.school.nodes

    manifests: list[bytes] = []
    for student in classroom.students:
        work = tmp_path / "work.bin"
        work.write_bytes(os.urandom(150_000))
        item = asyncio.run(submit_file(student, classroom.assignment, work))
        assert item.manifest is not None
        manifests.append(item.manifest)
        assert run_admin(only, "backup", stick) == 0
    return manifests


async def list_unsent(node: DemoNode, username: str, passphrase: str) -> list[str]:
    session = await sign_in(node.link, username=username, passphrase=passphrase, user_data=node.user_data)
    work = UnsentWork(session)

    async def is_loaded() -> bool:
        return not any(item.is_error for item in await work.load())

    await eventually(is_loaded)
    return [item.status for item in await work.load()]


def run_admin(node: DemoNode, *arguments: object) -> int:
    return admin.main([*map(str, arguments), "--data", str(node.data)])


def wait_for_alarm(node: DemoNode, *, is_active: bool) -> None:
    async def matches() -> bool:
        return (
            any(active.alarm is Alarm.BACKUP_DAMAGED for active in (await node.status()).alarms) == is_active
        )

    asyncio.run(eventually(matches))


def test_damaged_log_does_not_replace_the_last_good_backup(
    classroom: Classroom,
    stick: Path,
    submitted: list[bytes],
    new: DemoNode,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (only,) = classroom.school.nodes
    asyncio.run(new_assignment(classroom))
    only.stop()
    last_good = last_backup.load(only.data)
    flip_log_bit(only.data, 12)
    capsys.readouterr()
    assert run_admin(only, "backup", stick, "--keep", 1) == 1
    assert run_admin(only, "check", stick, "--open") == 1
    output = "".join(capsys.readouterr())
    assert "marked as damaged" in output
    assert "verified" not in output
    assert last_backup.load(only.data) == last_good

    assert run_admin(new, "repair", stick, "--offline") == 0
    assert "will be missing" not in capsys.readouterr().out, "the good backup has the damaged entry"
    assert all(has_blob(new, manifest) for manifest in submitted)


def test_intact_log_is_restored_although_the_state_was_damaged(
    classroom: Classroom,
    stick: Path,
    submitted: list[bytes],
    new: DemoNode,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (only,) = classroom.school.nodes
    asyncio.run(new_assignment(classroom))
    only.stop()
    with closing(sqlite3.connect(only.data / LEDGER_FILE)) as db, db:
        db.create_function("flip", 1, flip_bit)
        db.execute("UPDATE ledger_state SET digest = flip(digest)")
    assert run_admin(only, "backup", stick, "--keep", 1) == 0
    assert run_admin(new, "repair", stick, "--offline") == 0
    assert "may differ" in capsys.readouterr().out
    assert all(has_blob(new, manifest) for manifest in submitted)


@pytest.mark.usefixtures("submitted")
def test_unreadable_latest_backup_is_not_passed_over_in_silence(
    stick: Path, new: DemoNode, capsys: pytest.CaptureFixture[str]
) -> None:
    good = max(stick.glob("*/*.list"))
    damaged = flip_bit(good.read_bytes())
    good.with_name("backup-20000101T000000Z-00000000.list").write_bytes(damaged)
    assert run_admin(new, "check", stick) == 0
    good.with_name("backup-29990101T000000Z-00000000.list").write_bytes(damaged)
    assert run_admin(new, "check", stick) == 1
    assert run_admin(new, "repair", stick, "--offline") == 0
    output = capsys.readouterr().out
    assert "backup-29990101T000000Z-00000000.list: The backup index is damaged" in output
    assert "may differ" not in output


@async_test
async def test_only_computer_with_a_damaged_log_advises_a_restore(classroom: Classroom) -> None:
    (only,) = classroom.school.nodes
    only.stop()
    flip_log_bit(only.data, 12)
    await only.restart()

    async def is_reported() -> bool:
        return "no other storage computer" in (await only.status()).alarm_text

    await eventually(is_reported)
    status = await only.status()
    assert status.may_need_repair
    assert "rebuild" not in status.alarm_text
    assert "Repair the school" in status.alarm_text
    assert "stopped syncing" in status.offline_message


def test_alarm_survives_a_restart_and_ends_with_a_good_backup(classroom: Classroom, stick: Path) -> None:
    (only,) = classroom.school.nodes
    only.stop()
    flip_log_bit(only.data, 12)
    assert run_admin(only, "backup", stick) == 1
    flip_log_bit(only.data, 12)
    asyncio.run(only.restart())
    wait_for_alarm(only, is_active=True)
    assert run_admin(only, "backup", stick) == 0
    wait_for_alarm(only, is_active=False)


@pytest.mark.parametrize("kind", [PartKind.CHUNK, PartKind.MANIFESTS])
def test_damaged_part_costs_only_one_file_which_is_named(
    classroom: Classroom,
    stick: Path,
    submitted: list[bytes],
    new: DemoNode,
    capsys: pytest.CaptureFixture[str],
    kind: PartKind,
) -> None:
    part = last_part(stick, kind)
    (part.parents[2] / "copies" / part.name).unlink(missing_ok=True)
    part.write_bytes(flip_bit(part.read_bytes()))
    assert run_admin(new, "repair", stick, "--offline", "--lost", "A") == 0
    assert re.findall(r"Testing / Work \d+ / (.*)", capsys.readouterr().out) == ["Yusuf Demir"]
    assert has_blob(new, submitted[0])
    for username, statuses in (("mia", []), ("yusuf", ["Files missing"])):
        assert asyncio.run(list_unsent(new, username, classroom.passphrase(username))) == statuses


@pytest.mark.usefixtures("submitted")
def test_restore_skips_a_bad_sector_but_stops_if_the_stick_is_unusable(
    stick: Path, new: DemoNode, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    part = last_part(stick, PartKind.CHUNK)
    real_open = Path.open

    def restore_with_error(number: int, *, is_unplugged: bool = False) -> int:
        has_failed = False

        def failing_open(path: Path, *args: Any, **kwargs: Any) -> Any:
            nonlocal has_failed
            if path == part or (is_unplugged and has_failed and stick in path.parents):
                has_failed = True
                raise OSError(number, os.strerror(number))
            return real_open(path, *args, **kwargs)

        monkeypatch.setattr(Path, "open", failing_open)
        return run_admin(new, "repair", stick, "--offline")

    assert restore_with_error(errno.EIO, is_unplugged=True) == 1
    assert restore_with_error(errno.EACCES) == 1
    assert restore_with_error(errno.EIO) == 0
    assert "Yusuf Demir" in capsys.readouterr().out
