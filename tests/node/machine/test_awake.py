"""A computer that holds work stays awake: a child holds the lock, ends with its reason or its node."""

import logging
import os
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.machine import awake as module
from lms_desktop.node.machine.awake import Awake
from tests.node.processes import until
from tests.node.stations import WAIT_S

FAKE = """#!/bin/sh
echo $$ "$@" > {told}
shift $(($# - 1))
exec "$@"
"""

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="systemd-inhibit is Linux's")


@pytest.fixture
def told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A program called systemd-inhibit: writes its process id and arguments, and runs what it was given.
    And a login manager."""
    monkeypatch.setattr(module, "SEATS", tmp_path)
    program = tmp_path / "systemd-inhibit"
    program.write_text(FAKE.format(told=tmp_path / "told"))
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    return tmp_path / "told"


def test_sleep_is_inhibited_while_held_and_only_then(told: Path) -> None:
    awake = Awake()
    awake.hold(False)
    awake.hold(True)
    awake.hold(True)
    until(told.exists)
    until(lambda: "--what=sleep" in told.read_text())
    assert "Work is being handed in" in told.read_text()
    child = psutil.Process(int(told.read_text().split()[0]))
    assert child.is_running()
    awake.hold(False)
    assert not child.is_running()
    awake.close()


def test_the_lock_goes_with_the_process_that_asked_for_it(told: Path) -> None:
    script = (
        "import os; from pathlib import Path; from lms_desktop.node.machine import awake; "
        "awake.SEATS = Path('/'); a = awake.Awake(); a.hold(True); "
        "print(a._child.pid, flush=True); os.read(0, 1)"
    )
    asker = subprocess.Popen(
        [sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    with asker:
        assert asker.stdout is not None
        child = psutil.Process(int(asker.stdout.readline()))
        until(told.exists)
        asker.kill()
    until(lambda: not child.is_running() or child.status() == psutil.STATUS_ZOMBIE)


def test_a_refusal_is_logged_once(told: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    (told.parent / "systemd-inhibit").write_text("#!/bin/sh\nexit 1\n")
    awake = Awake()
    for _ in range(2):
        awake.hold(True)
        assert awake._child is not None
        assert awake._child.wait(WAIT_S) == 1
        awake.hold(False)
    assert len(caplog.messages) == 1


def test_nobody_is_asked_where_there_is_no_login_manager(told: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "SEATS", told.parent / "seats")
    awake = Awake()
    awake.hold(True)
    assert awake._child is None
    awake.close()


def test_a_missing_program_is_no_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(module, "SEATS", tmp_path)
    awake = Awake()
    began = time.process_time()
    awake.hold(True)
    assert awake.held
    awake.hold(False)
    assert time.process_time() - began < 1
