"""When backups are made, what becomes of them, and a child process that hangs or is stopped."""

import asyncio
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import psutil
import pytest
from msgspec.structs import replace

from lms_desktop.doctor import live
from lms_desktop.node.backup import job as jobs
from lms_desktop.node.backup import plan as plans
from lms_desktop.node.backup.job import Job, JobFailed
from lms_desktop.node.backup.last import LastBackup
from lms_desktop.node.backup.nightly import Nightly
from lms_desktop.node.backup.plan import BackupPlan
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import BackupFound, BackupMade, BackupState, Covers, SetBackup
from tests.node.backup.test_last import close_tables as close_tables
from tests.node.backup.test_last import school_of

SHARE = str(Path("/share").absolute())
HOUR = 3_600_000
DAY = 24 * HOUR
COVERS = Covers(10, 5, 1, 2, 3, 4, 5, 6, 0)
MADE = BackupMade(0, "backup-1.list", COVERS, 7)


def at(hour: int, *, day: int = 15, minute: int = 0) -> int:
    """That hour of a day of July 2026 by this computer's zone, in UTC ms."""
    return int(time.mktime((2026, 7, day, hour, minute, 0, 0, 0, -1)) * 1000)


def made_at(ms: int) -> BackupMade:
    return replace(MADE, made_ms=ms)


@pytest.mark.parametrize(
    ("now", "last", "due"),
    [
        (at(1, minute=59), at(2, day=14, minute=5), False),
        (at(2), at(2, day=14, minute=5), True),
        (at(2, minute=30), at(2, minute=5), False),
        (at(9), at(2, day=14, minute=5), True),  # it was off at two
        (at(1), at(2, day=13, minute=5), True),  # it was off for a day and a half
        (at(23), at(9), False),  # made late, or by hand
    ],
)
def test_a_backup_is_due_once_its_hour_has_passed(now: int, last: int, due: bool) -> None:
    plan = BackupPlan(SHARE, 2, 3, made=made_at(last))
    assert plan.is_due(now) is due
    assert not BackupPlan("", 2, 3, made=made_at(last)).is_due(now)


def test_one_that_failed_is_tried_again_after_an_hour_not_each_second() -> None:
    plan = BackupPlan(SHARE, 2, 3, made=made_at(at(2, day=14))).failed_at(at(2), "full")
    assert not plan.is_due(at(2, minute=30))
    assert plan.is_due(at(3))


def test_a_folder_that_was_just_set_waits_for_its_hour() -> None:
    assert not BackupPlan(SHARE, 2, 3, since=at(12)).is_due(at(13))
    assert BackupPlan(SHARE, 2, 3, since=at(12)).is_due(at(2, day=16))


def test_a_clock_that_was_ahead_once_puts_off_no_backup() -> None:
    future = at(2) + 73 * 365 * DAY
    for plan in (
        BackupPlan(SHARE, 2, 3, made=made_at(future)),
        BackupPlan(SHARE, 2, 3, since=future),
        BackupPlan(SHARE, 2, 3, since=at(12, day=1)).failed_at(future, "full"),
    ):
        assert plan.is_due(at(3))


def test_two_days_without_a_success_are_too_many() -> None:
    plan = BackupPlan(SHARE, 2, 3, made=made_at(at(2, day=13)))
    assert not plan.is_overdue(at(1))
    assert plan.is_overdue(at(3))


@pytest.mark.parametrize("damage", ["", "[]", '{"hour": 99}', '{"made": [1]}', "\0"])
def test_a_plan_is_kept_and_a_damaged_one_is_asked_for_anew(tmp_path: Path, damage: str) -> None:
    plan = BackupPlan(SHARE, 5, 9, since=7, made=MADE, failed=3, words="why")
    plans.save(tmp_path, plan)
    assert plans.load(tmp_path) == plan
    (tmp_path / plans.FILE).write_text(damage)
    assert plans.load(tmp_path) == BackupPlan()


def child(monkeypatch: pytest.MonkeyPatch, code: str) -> None:
    """Let jobs run this Python instead of `lms-desktop admin`."""
    monkeypatch.setattr(jobs, "child_command", lambda *words: [sys.executable, "-c", code])


def run_job() -> object:
    async def run() -> object:
        return await Job("backup", []).run()

    return asyncio.run(run())


def test_a_job_gives_the_childs_result_or_its_words(monkeypatch: pytest.MonkeyPatch) -> None:
    child(monkeypatch, 'print(\'{"done": 1, "total": 2}\\nnonsense\\n{"result": 7}\')')
    assert run_job() == 7
    child(monkeypatch, 'print(\'{"error": ["backup_full", "It is full."]}\')')
    with pytest.raises(JobFailed, match="It is full") as caught:
        run_job()
    assert caught.value.code == "backup_full"
    child(monkeypatch, "raise SystemExit(3)")
    with pytest.raises(JobFailed, match="without a result"):
        run_job()


def test_a_share_that_stalls_is_given_up(monkeypatch: pytest.MonkeyPatch) -> None:
    child(monkeypatch, 'import time; print(\'{"done": 1, "total": 2}\', flush=True); time.sleep(60)')
    with pytest.raises(JobFailed) as caught:
        asyncio.run(Job("backup", []).run(stall_timeout_s=0.5))
    assert caught.value.code == "backup_stalled"


def nightly(folder: Path, now: int, alarms: Alarms | None = None, *, is_out: bool = False) -> Nightly:
    told = Alarms() if alarms is None else alarms
    server: Any = SimpleNamespace(on=lambda request, handler: None)
    return Nightly(folder, lambda: now, told, alone(folder, now), lambda: is_out, server)


def alone(folder: Path, now: int) -> LastBackup:
    """What a machine that hears no other knows of the school's last backup."""
    db = school_of({1: "A"}, keepers=(1,))
    links: Any = SimpleNamespace(serve=lambda verb, handler: None, online=list, timeouts=DEFAULT_TIMEOUTS)
    return LastBackup(folder, 1, db, links, lambda: now)


def test_a_machine_that_is_out_of_the_school_backs_the_past_up_no_more(tmp_path: Path) -> None:
    plans.save(tmp_path, BackupPlan(SHARE, 2, 3, made=made_at(at(2, day=12))))
    alarms = Alarms()
    alarms.set(Alarm.BACKUP, reason="")
    made = nightly(tmp_path, at(9), alarms, is_out=True)
    made.tick()
    assert (made.running, len(alarms)) == (None, 0)


def test_the_doctor_calls_no_backup_whole_that_lacks_files_or_lies_beside_the_records(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = int(time.time() * 1000)
    folder = f"{tmp_path.anchor}share"
    share, own = SimpleNamespace(mountpoint=folder), SimpleNamespace(mountpoint=tmp_path.anchor)

    def told(missing: int, *mounted: SimpleNamespace) -> list[str]:
        plans.save(
            tmp_path,
            BackupPlan(
                f"{folder}/school", 2, 3, made=replace(made_at(now), covers=replace(COVERS, missing=missing))
            ),
        )

        async def call(_: object, timeout_s: float) -> BackupState:
            return nightly(tmp_path, now).state()

        monkeypatch.setattr(psutil, "disk_partitions", lambda **_: mounted)
        link: Any = SimpleNamespace(data=tmp_path, call=call)
        return [f"{each.state}: {each.what}" for each in asyncio.run(live.backup(link))]

    made = "The last backup is 0 days old."
    assert told(0, own, share) == [f"ok: {made}"]
    assert told(2, own, share) == [f"note: {made} 2 files are not in it."]
    assert told(0, own) == [f"note: {made} It lies on the same disk as this machine's own records."]


def test_what_was_missed_while_the_machine_was_off_is_made_at_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    child(monkeypatch, f"print({msgspec.json.encode({'result': made_at(at(9))}).decode()!r})")
    plans.save(tmp_path, BackupPlan(SHARE, 2, 3, made=made_at(at(2, day=12))))

    async def run() -> Nightly:
        alarms = Alarms()
        made = nightly(tmp_path, at(9), alarms)
        made.tick()
        assert "two days" in alarms[Alarm.BACKUP].words
        with pytest.raises(NodeError, match="under way"):
            made.start_backup()
        assert made.state().running is not None
        async with asyncio.timeout(120):
            await made.ended()
        made.tick()
        assert Alarm.BACKUP not in alarms
        assert made.state().running is None, "the next one is due the next night"
        await made.close()
        return made

    made = asyncio.run(run())
    assert made.plan.made == made_at(at(9))
    assert plans.load(tmp_path) == made.plan


def test_one_that_is_stopped_is_no_failure_and_the_folder_may_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    child(monkeypatch, "import time; time.sleep(60)")

    async def run() -> None:
        made = nightly(tmp_path, at(9))
        assert made.state().warns, "the first keeper asks for a folder"
        with pytest.raises(NodeError, match="No backup folder"):
            made.start_backup()
        made.set(SetBackup(str(tmp_path), 2, 3, False))
        made.start_backup()
        await asyncio.sleep(0)
        await made.close()
        assert (made.running, made.plan.failed, made.plan.words) == (None, 0, "")
        made.set(SetBackup("", 2, 3, True))
        assert not made.state().warns

    asyncio.run(run())


def test_one_child_looks_into_the_folder_for_all_who_ask(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started = tmp_path / "started"
    found = BackupFound("backup-1.list", "", "Hill School", 2, 7, 1, COVERS)
    code = (
        f"open({str(started)!r}, 'a').write('x'); import time; time.sleep(0.5);"
        f"print({msgspec.json.encode({'result': [found]}).decode()!r})"
    )
    child(monkeypatch, code)
    plans.save(tmp_path, BackupPlan(SHARE, 2, 3))

    async def run() -> None:
        made = nightly(tmp_path, at(1))
        assert await asyncio.gather(*(made.find() for _ in range(9))) == [(found,)] * 9
        assert started.read_text() == "x"
        assert await made.find() == (found,)
        assert started.read_text() == "xx", "what was found is not kept"
        asked = asyncio.get_running_loop().create_task(made.find())
        await asyncio.sleep(0)
        await made.close()
        with pytest.raises(asyncio.CancelledError):
            await asked

    asyncio.run(run())


@pytest.mark.parametrize(
    ("folder", "hour", "keep"), [("share", 2, 3), (SHARE, 24, 3), (SHARE, 2, 0), (SHARE * 400, 2, 3)]
)
def test_settings_that_cannot_be_used(tmp_path: Path, folder: str, hour: int, keep: int) -> None:
    with pytest.raises(NodeError):
        nightly(tmp_path, at(9)).set(SetBackup(folder, hour, keep, False))
    assert plans.load(tmp_path) == BackupPlan()


@pytest.mark.parametrize("name", ["../x.list", "a/b.list", "..\\x"])
def test_a_check_names_a_backup_of_the_folder(tmp_path: Path, name: str) -> None:
    made = nightly(tmp_path, at(9))
    made.set(SetBackup(str(tmp_path), 2, 3, False))
    with pytest.raises(NodeError, match="no such backup"):
        made.start_check(name)
