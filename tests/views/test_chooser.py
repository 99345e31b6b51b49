"""The demo's window opens on a school that is still being made."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from lms_desktop.client import signin
from lms_desktop.demo import school as demo
from lms_desktop.demo.school import DemoSchool
from lms_desktop.processes import child_command, child_environment
from lms_desktop.views.machines.chooser import ChooserWindow
from tests.views.runner import Runner, find


@pytest.fixture
def chooser(dressed, qtbot, run: Runner, tmp_path: Path):
    """The window on a school of one machine, as the demo shows it."""
    window = ChooserWindow(DemoSchool(tmp_path, ("A",)))
    qtbot.addWidget(window)
    window.show()
    window.fill()
    yield window
    window.finish()
    run.until(lambda: not window.tasks.running)
    window.school.close()
    assert not window.seats[0].seat.alive


def test_it_closes_while_the_school_is_founded(chooser: ChooserWindow, run: Runner) -> None:
    run.until(lambda: chooser.seats[0].seat.alive)
    assert "Founding the school" in chooser.banner.text()
    assert not find(chooser, "seat.A.open").isEnabled(), "a machine without a school takes nobody"


def test_people_sign_in_while_the_school_is_filled(chooser: ChooserWindow, run: Runner) -> None:
    sit_down = find(chooser, "seat.A.open")
    run.until(sit_down.isEnabled)
    assert chooser.people.rows.rowCount(), "nobody is named who could sign in"
    first, seat = chooser.school.people[0], chooser.seats[0].seat
    session = run(
        signin.sign_in(seat.link, login=first.login, passphrase=first.passphrase, user_data=seat.user_data)
    )
    session.sign_out()
    assert chooser.tasks.runs("fill"), "the school was whole before anybody could sign in"
    assert not find(chooser, "seat.A.power").isEnabled(), "what is being filled cannot be killed"


def test_the_demo_does_not_wait_for_a_tutor_that_cannot_run(run: Runner, monkeypatch) -> None:
    async def down(student, course: int) -> SimpleNamespace:
        return SimpleNamespace(state="down")

    monkeypatch.setattr(demo.tutor, "state", down)
    assert run(demo._ask_tutor(None, 1, 1, indexing_s=0.5)) == (None, ())


@pytest.mark.skipif(sys.platform == "win32", reason="a process is interrupted otherwise there")
@pytest.mark.parametrize(
    "moment", ["A/machine", "B/machine/link.json"], ids=["no window yet", "being filled"]
)
def test_ctrl_c_ends_the_demo_whole(tmp_path: Path, moment: str) -> None:
    """A terminal interrupts all processes of the command at once."""
    demo = subprocess.Popen(
        child_command("demo", "--windowed"),
        env={**child_environment(), "QT_QPA_PLATFORM": "offscreen", "TMPDIR": str(tmp_path)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )
    with demo:
        deadline = time.monotonic() + 60
        while not list(tmp_path.glob(f"lms-demo-*/{moment}")):
            assert demo.poll() is None
            assert time.monotonic() < deadline, "the demo does not come so far"
            time.sleep(0.01)
        children = psutil.Process(demo.pid).children(recursive=True)
        os.killpg(demo.pid, signal.SIGINT)
        said, _ = demo.communicate(timeout=60)
    assert "Traceback" not in said
    assert not psutil.wait_procs(children, timeout=30)[1]
    assert not list(tmp_path.glob("lms-demo-*")), "the machines' folder is left behind"
