"""A shell on a school's first computer. Parametrise it with "lab" for three storage computers."""

import os
from pathlib import Path

import pytest

from tests.e2e.conftest import classroom as classroom
from tests.e2e.conftest import lab as lab
from tests.e2e.lab import Classroom
from tests.support.shell import Shell


@pytest.fixture
def shell(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Shell:
    room: Classroom = request.getfixturevalue(getattr(request, "param", "classroom"))
    monkeypatch.setenv("LMS_DESKTOP_DATA", str(room.school.nodes[0].data))
    monkeypatch.setenv("LMS_DESKTOP_USER_DATA", str(tmp_path / "user"))
    monkeypatch.setenv("LANGUAGE", "en")
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    return Shell(room, capsys)
