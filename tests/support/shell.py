"""Runs the command line tools against a test school, as an administrator would."""

import asyncio
import csv
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.cli.main import main
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.client.signin.signin import open_invitation
from lms_desktop.system import filesystem
from tests.e2e.lab import Classroom

HEADER = "username,name,role,class\n"
ROSTER = HEADER + "zoe,Zoë Quist,student,7A\nlayla,ليلى حسن,student,7A\nravi,रवि शर्मा,student,7A\n"
IMPORT = "roster import roster.csv --invitations codes"


class Shell:
    """Runs command lines in a folder that has a roster, and the credentials of each role."""

    def __init__(self, room: Classroom, capsys: pytest.CaptureFixture[str]) -> None:
        self.room = room
        self._capsys = capsys
        Path("roster.csv").write_text(ROSTER, "utf-8")
        self.save_credentials("admin", room.admin)
        self.save_credentials("instructor", room.instructor)
        self.save_credentials("student", room.students[0])

    def save_credentials(self, name: str, session: Session) -> None:
        username = session.person.username
        filesystem.write_atomically(Path(name), f"{username}\n{self.room.passphrase(username)}\n".encode())

    def run(self, line: str, *more: str, user: str = "admin", status: int = 0) -> Any:
        """Return the JSON result, or the whole document of a failure."""
        credentials = ["--credentials", user] if user else []
        actual = main([*line.split(), *more, *credentials, "--json"])
        output = self._capsys.readouterr()
        assert actual == status, output
        document = json.loads(output.out)
        assert document["ok"] == (status == 0)
        assert bool(output.err) == bool(status)
        return document if status else document["result"]

    def run_without_writes(self, line: str, **options: Any) -> Any:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Session, "sign", lambda *arguments: pytest.fail("it wrote to the school"))
            return self.run(line, **options)

    def pupils(self) -> list[str]:
        accounts = asyncio.run(people.list_accounts(self.room.admin))
        return sorted(row.username for row in accounts if row.active and f"\n{row.username}," in ROSTER)

    def assert_newest_codes_work(self) -> None:
        rows = [row for path in sorted(Path("codes").glob("*.csv")) for row in read_csv(path)]
        codes = {row["username"]: row["code"] for row in rows}
        assert sorted(codes) == self.pupils() == ["layla", "ravi", "zoe"]
        for username, code in codes.items():
            invited = asyncio.run(open_invitation(self.room.admin.link, code=code, user_data=Path("user")))
            assert invited.username == username


def read_csv(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text("utf-8-sig").splitlines()))


def admin(*arguments: str, stdin: str = "", status: int = 0, user: Path | None = None) -> str:
    """Run an admin subcommand and return its output.

    It runs without a terminal, so that it reads secrets from stdin. `user` is the user data folder.
    """
    home = {} if user is None else {"LMS_DESKTOP_USER_DATA": str(user)}
    result = subprocess.run(
        [sys.executable, "-m", "lms_desktop", "admin", *arguments],
        input=stdin,
        capture_output=True,
        text=True,
        check=False,
        start_new_session=True,
        env={**os.environ, "LANGUAGE": "en", **home},
    )
    assert result.returncode == status, result.stdout + result.stderr
    assert "Traceback" not in result.stderr
    return result.stdout + result.stderr
