"""`lms-desktop admin`, typed by hand: which backups stay, whose they are where root types it, and the node
that it starts."""

import asyncio
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from lms_desktop import admin
from lms_desktop.backup import folder as folders
from lms_desktop.backup.writer import write_backup
from lms_desktop.node.backup import plan
from lms_desktop.processes import child_command
from tests.backup.school import filled

NIGHTS = 15
UNNAMED = 47400
"""The number of an account that has no name here: of a disk from another computer."""
ADMIN = f"""
import sys
from lms_desktop import admin
from tests.backup.school import filled
school = filled(1)
for _ in range({NIGHTS}):
    school.next_day()
admin.LedgerSource = lambda data, now_ms: school
sys.exit(admin.main(["backup", *sys.argv[1:]]))
"""
"""The command, on a machine whose school is the tests' own."""


def back_up_by_hand(share: Path, data: Path, *, status: int = 0) -> str:
    """What the command says on standard error."""
    command = [sys.executable, "-c", ADMIN, str(share), "--data", str(data)]
    done = subprocess.run(command, capture_output=True, text=True, umask=0o077)  # as the service has it
    assert done.returncode == status, done.stderr
    return done.stderr


def test_as_many_stay_as_was_set_for_the_folder_and_all_in_another(tmp_path: Path) -> None:
    share, data = tmp_path / "share", tmp_path / "machine"
    share.mkdir()
    data.mkdir()
    school = filled(1)
    for _ in range(NIGHTS):
        write_backup(share, school, data / "journal", lambda done, total: None, keep=None)
        school.next_day()
    plan.save(data, plan.BackupPlan(str(tmp_path / "elsewhere"), keep=3))
    back_up_by_hand(share, data)
    assert len(folders.find(share)) == NIGHTS + 1
    plan.save(data, plan.BackupPlan(str(share), keep=3))
    back_up_by_hand(share, data)
    assert len(folders.find(share)) == 3


as_root = pytest.mark.skipif(
    not hasattr(os, "geteuid") or os.geteuid() != 0, reason="only root can be another account"
)


@as_root
def test_another_account_reads_the_backups_or_is_told_that_it_may_not() -> None:
    """The computer that made them has burned: on a new one the service has another number."""
    with tempfile.TemporaryDirectory() as name:  # pytest's own folders are closed to other accounts
        folder = Path(name)
        folder.chmod(0o755)
        share, data, new = folder / "share", folder / "machine", folder / "new"
        for path in (share, data, new):
            path.mkdir()
        os.chown(new, UNNAMED, UNNAMED)
        back_up_by_hand(share, data)

        def check() -> subprocess.CompletedProcess[str]:
            return subprocess.run(
                [sys.executable, "-m", "lms_desktop", "admin", "check", str(share)],
                env={**os.environ, "LMS_DESKTOP_DATA": str(new)},
                capture_output=True,
                text=True,
            )

        assert "as it was written" in check().stdout
        next(share.iterdir()).chmod(0o700)
        assert "chmod -R a+rX" in check().stderr, "not that there is no backup"


@as_root
def test_what_root_backs_up_belongs_to_the_account_of_the_node() -> None:
    import pwd

    service = pwd.getpwnam("nobody")
    with tempfile.TemporaryDirectory() as name:  # pytest's own folders are closed to other accounts
        folder = Path(name)
        folder.chmod(0o755)
        share, data = folder / "share", folder / "machine"
        share.mkdir(mode=0o700)
        data.mkdir()
        os.chown(data, UNNAMED, UNNAMED)
        assert f"{UNNAMED}, has no access ({share})" in back_up_by_hand(share, data, status=1)
        for path in (data, share):
            os.chown(path, service.pw_uid, service.pw_gid)
        back_up_by_hand(share, data)
        made = [*share.rglob("*"), *data.rglob("*")]
        assert made
        assert {(path.stat().st_uid, path.stat().st_gid) for path in made} == {service[2:4]}


@as_root
def test_a_node_that_root_starts_by_hand_leaves_nothing_that_the_service_cannot_use() -> None:
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        data = Path(name) / "machine"
        data.mkdir()
        os.chown(data, UNNAMED, UNNAMED)
        ports = ("--host", "127.0.0.1", "--port", "0", "--files-port", "0")
        node = [sys.executable, "-m", "lms_desktop", "node", "--embedded", "--data", str(data), *ports]
        done = subprocess.run(node, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
        assert (data / "machine.key").exists()
        assert {path.stat().st_uid for path in data.rglob("*")} == {UNNAMED}


def test_a_node_is_started_though_one_whose_power_was_cut_left_its_address(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def on_any_port(*words: str) -> list[str]:
        return child_command(*words, "--host", "127.0.0.1", "--port", "0", "--files-port", "0")

    def ask() -> bytes:
        with admin._node(tmp_path) as link:
            asyncio.run(link.hello(timeout_s=60))
            return address.read_bytes()

    monkeypatch.setattr(admin, "child_command", on_any_port)
    address = tmp_path / "link.json"
    left = ask()
    assert not address.exists()
    address.write_bytes(left)
    assert ask() != left
