"""`lms-desktop admin`, typed by hand: a school is backed up, listed, checked, and brought back."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.machines import setup
from lms_desktop.client.machines.setup import Stage
from lms_desktop.demo.school import DemoSchool
from lms_desktop.demo.seats import make_seats
from tests.e2e.kit import recovery_key

pytestmark = [
    pytest.mark.slow,
    pytest.mark.real_kdf,
    pytest.mark.skipif(os.name != "posix", reason="elsewhere the console alone gives a passphrase"),
]


def admin(*words: str, typed: str = "", status: int = 0, user: Path | None = None) -> str:
    """All that the verb says. It has no terminal, so that it reads secrets where a test can type them; `user`
    is the folder that the app has for the person who types."""
    home = {} if user is None else {"LMS_DESKTOP_USER_DATA": str(user)}
    done = subprocess.run(
        [sys.executable, "-m", "lms_desktop", "admin", *words],
        input=typed,
        capture_output=True,
        text=True,
        check=False,
        start_new_session=True,
        env={**os.environ, "LANGUAGE": "en", **home},
    )
    assert done.returncode == status, done.stdout + done.stderr
    assert "Traceback" not in done.stderr
    return done.stdout + done.stderr


def test_a_school_is_backed_up_checked_and_brought_back_at_the_terminal(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path / "lab", ("A",))
    (new,) = make_seats(tmp_path / "new", ("N",))
    share = tmp_path / "share"
    asyncio.run(school.found())
    key, passphrase = recovery_key(school.folder / "recovery-kit.pdf"), school.people[0].passphrase
    (old,) = school.seats

    try:
        gone = admin("backup", str(share), "--data", str(old.data), status=1)
        assert "cannot be used" in gone, "a folder that is not there is not made"
        share.mkdir()
        made = admin("backup", str(share), "--data", str(old.data))
        assert "Verified. It covers" in made
        assert "1 people, 0 courses" in made
        assert "100 %" in made
    finally:
        school.close()

    assert "1 people, 0 courses" in admin("list", str(share))
    assert "as it was written" in admin("check", str(share), "--open", typed=key + "\n")

    secrets = "\n".join((key, "ines", passphrase, ""))
    mistyped = secrets.replace("ines", "nobody")
    assert "login" in admin("restore", str(share), "--data", str(new.data), typed=mistyped, status=1)
    assert "in epoch 2" in admin("restore", str(share), "--data", str(new.data), typed=secrets)

    async def run() -> None:
        new.start()
        await new.ready()
        assert (await setup.stage(new.link)).stage is Stage.READY
        await signin.sign_in(new.link, login="ines", passphrase=passphrase, user_data=new.user_data)

    try:
        asyncio.run(run())
    finally:
        new.close()
