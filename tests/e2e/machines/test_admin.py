"""`lms-desktop admin`: create, list, check and restore a backup."""

import asyncio
import os
from pathlib import Path

import pytest

from lms_desktop.client.machines import setup
from lms_desktop.client.machines.setup import SetupStage
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import SCHOOL, DemoSchool
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.shell import admin

pytestmark = [
    pytest.mark.slow,
    pytest.mark.real_kdf,
    pytest.mark.skipif(os.name != "posix", reason="other systems read passphrases only from the console"),
]


def test_backup_check_and_restore_from_the_command_line(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path / "lab", ("A",))
    (new,) = create_demo_nodes(tmp_path / "new", ("N",))
    share = tmp_path / "share"
    asyncio.run(school.create_cluster())
    key, passphrase = read_recovery_key(school.folder / "recovery-kit.pdf"), school.people[0].passphrase
    (old,) = school.nodes

    try:
        error_output = admin("backup", str(share), "--data", str(old.data), status=1)
        assert "Cannot access the backup folder" in error_output, "a missing folder must not be created"
        share.mkdir()
        output = admin("backup", str(share), "--data", str(old.data))
        assert "Backup verified. It contains" in output
        assert "1 people, 0 courses" in output
        assert "100 %" not in output, "logs get no progress"
    finally:
        school.close()

    assert "1 people, 0 courses" in admin("list", str(share))
    assert "is intact" in admin("check", str(share), "--open", stdin=key + "\n")

    secrets = "\n".join((key, "ines", passphrase, SCHOOL, ""))
    mistyped = secrets.replace("ines", "nobody")
    assert "username" in admin("repair", str(share), "--data", str(new.data), stdin=mistyped, status=1)
    assert "has been repaired" in admin("repair", str(share), "--data", str(new.data), stdin=secrets)

    async def run() -> None:
        new.start()
        await new.wait_until_ready()
        assert (await setup.get_setup_status(new.link)).stage is SetupStage.READY
        await signin.sign_in(new.link, username="ines", passphrase=passphrase, user_data=new.user_data)

    try:
        asyncio.run(run())
    finally:
        new.close()


def test_restore_and_appoint_with_the_kit_alone(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path / "lab", ("A",))
    (new,) = create_demo_nodes(tmp_path / "new", ("N",))
    share = tmp_path / "share"
    share.mkdir()
    try:
        asyncio.run(school.create_cluster())
        admin("backup", str(share), "--data", str(school.nodes[0].data))
    finally:
        school.close()
    key = read_recovery_key(school.folder / "recovery-kit.pdf")

    output = admin("repair", str(share), "--data", str(new.data), stdin=f"{key}\n\n{SCHOOL}\n")
    assert "repeat that after the repair" in output
    output = admin("appoint", "--data", str(new.data), stdin=f"{key}\nNia\nnia\n")
    passphrase = output.split("Your passphrase: ")[1].splitlines()[0]

    async def run() -> None:
        new.start()
        await new.wait_until_ready()
        await signin.sign_in(new.link, username="nia", passphrase=passphrase, user_data=new.user_data)

    try:
        asyncio.run(run())
    finally:
        new.close()
