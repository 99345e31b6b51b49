"""The sleep inhibitor's subprocess holds the lock until it is released or the node exits."""

import logging
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from lms_desktop.node.machine import sleep_inhibitor
from lms_desktop.node.machine.sleep_inhibitor import SleepInhibitor
from tests.support.polling import until
from tests.support.timeouts import WAIT_S

FAKE = """#!/bin/sh
echo $$ "$@" > {log}
shift $(($# - 1))
exec "$@"
"""

pytestmark = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="systemd-inhibit is Linux's")


@pytest.fixture
def inhibit_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Fake a login manager and systemd-inhibit, and return the file that records its PID and arguments."""
    monkeypatch.setattr(sleep_inhibitor, "LOGIND_SEATS_DIR", tmp_path)
    program = tmp_path / "systemd-inhibit"
    program.write_text(FAKE.format(log=tmp_path / "log"))
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    return tmp_path / "log"


def test_sleep_is_inhibited_while_held_and_only_then(inhibit_log: Path) -> None:
    inhibitor = SleepInhibitor()
    inhibitor.set_inhibited(False)
    inhibitor.set_inhibited(True)
    inhibitor.set_inhibited(True)
    until(inhibit_log.exists)
    until(lambda: "--what=sleep" in inhibit_log.read_text())
    assert "Submitting work" in inhibit_log.read_text()
    child = psutil.Process(int(inhibit_log.read_text().split()[0]))
    assert child.is_running()
    inhibitor.set_inhibited(False)
    assert not child.is_running()
    inhibitor.close()


def test_lock_is_released_when_the_parent_process_dies(inhibit_log: Path) -> None:
    script = (
        "import os; from pathlib import Path; from lms_desktop.node.machine import sleep_inhibitor; "
        "sleep_inhibitor.LOGIND_SEATS_DIR = Path('/'); "
        "inhibitor = sleep_inhibitor.SleepInhibitor(); inhibitor.set_inhibited(True); "
        "print(inhibitor._process.pid, flush=True); os.read(0, 1)"
    )
    parent = subprocess.Popen(
        [sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    with parent:
        assert parent.stdout is not None
        child = psutil.Process(int(parent.stdout.readline()))
        until(inhibit_log.exists)
        parent.kill()
    until(lambda: not child.is_running() or child.status() == psutil.STATUS_ZOMBIE)


def test_a_refusal_is_logged_once(inhibit_log: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    (inhibit_log.parent / "systemd-inhibit").write_text("#!/bin/sh\nexit 1\n")
    inhibitor = SleepInhibitor()
    for _ in range(2):
        inhibitor.set_inhibited(True)
        assert inhibitor._process is not None
        assert inhibitor._process.wait(WAIT_S) == 1
        inhibitor.set_inhibited(False)
    assert len(caplog.messages) == 1


def test_nothing_is_started_without_logind(inhibit_log: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sleep_inhibitor, "LOGIND_SEATS_DIR", inhibit_log.parent / "seats")
    inhibitor = SleepInhibitor()
    inhibitor.set_inhibited(True)
    assert inhibitor._process is None
    inhibitor.close()


def test_a_missing_program_is_no_error(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sleep_inhibitor, "LOGIND_SEATS_DIR", tmp_path)
    inhibitor = SleepInhibitor()
    started_at = time.process_time()
    inhibitor.set_inhibited(True)
    assert inhibitor._process is None
    inhibitor.set_inhibited(False)
    assert time.process_time() - started_at < 1


def test_package_permits_each_lock_that_is_requested(inhibit_log: Path) -> None:
    rules = (Path(__file__).parents[3] / "packaging/debian/polkit.rules").read_text("utf-8")
    inhibitor = SleepInhibitor()
    inhibitor.set_inhibited(True)
    until(lambda: inhibit_log.exists() and "--what=" in inhibit_log.read_text())
    inhibitor.close()
    assert re.findall(r"--what=(\S+)", inhibit_log.read_text()) == re.findall(r"inhibit-block-(\w+)", rules)
