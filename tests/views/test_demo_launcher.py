"""The demo launcher while its school is still being created."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import psutil
import pytest

from lms_desktop.client import signin
from lms_desktop.demo import encoder_download
from lms_desktop.demo import school as demo
from lms_desktop.demo.launcher import SEED_TASK, DemoLauncherWindow
from lms_desktop.demo.school import DemoSchool
from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment
from lms_desktop.trust import kdf_subprocess, keyring
from tests.views.runner import Runner, find


@pytest.fixture
def launcher(themed_app, qtbot, run: Runner, tmp_path: Path):
    """The launcher window for a one-machine school."""
    window = DemoLauncherWindow(DemoSchool(tmp_path, ("A",)))
    qtbot.addWidget(window)
    window.show()
    window.seed_school()
    yield window
    window.shutdown()
    run.until(lambda: not window.tasks.running)
    window.school.close()
    assert not window.cards[0].machine.is_alive


def test_launcher_can_close_during_school_creation(launcher: DemoLauncherWindow, run: Runner) -> None:
    run.until(lambda: launcher.cards[0].machine.is_alive)
    assert "Creating the school" in launcher.banner.text()
    assert not find(launcher, "machine.A.open").isEnabled(), "sign-in must wait until the school exists"


def test_users_can_sign_in_during_seeding(launcher: DemoLauncherWindow, run: Runner) -> None:
    open_button = find(launcher, "machine.A.open")
    run.until(open_button.isEnabled)
    assert launcher.people.rows.rowCount(), "no demo users are listed"
    first, machine = launcher.school.people[0], launcher.cards[0].machine
    session = run(
        signin.sign_in(
            machine.link, username=first.username, passphrase=first.passphrase, user_data=machine.user_data
        )
    )
    session.sign_out()
    assert launcher.tasks.is_running(SEED_TASK), "seeding finished before sign-in was possible"
    assert not find(launcher, "machine.A.power").isEnabled(), "power-off must be disabled during seeding"


def test_launcher_fits_a_laptop_screen_during_the_download(launcher: DemoLauncherWindow, run: Runner) -> None:
    launcher.school.encoder_download.status = "40 %"
    launcher.school.people += [demo.DemoPerson(name, name, demo.Role.STUDENT, "") for name in "abcdef"]
    run.until(lambda: launcher.people.rows.rowCount() and launcher.tutor_banner.isVisible())
    launcher.layout().activate()
    assert launcher.height() <= 690  # 768 without a title bar and a taskbar


@pytest.mark.skipif(sys.platform == "win32", reason="requires POSIX process groups")
@pytest.mark.parametrize(
    "marker_file", ["A/machine", "B/machine/link.json"], ids=["no window yet", "during seeding"]
)
def test_ctrl_c_stops_all_demo_processes_and_cleans_up(tmp_path: Path, marker_file: str) -> None:
    """A terminal sends SIGINT to the whole process group."""
    demo = subprocess.Popen(
        subprocess_command("demo", "--windowed"),
        env={**subprocess_environment(), "QT_QPA_PLATFORM": "offscreen", "TMPDIR": str(tmp_path)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )
    with demo, ExitStack() as cleanup:
        cleanup.callback(demo.kill)
        while not list(tmp_path.glob(f"lms-demo-*/{marker_file}")):
            assert demo.poll() is None
            time.sleep(0.01)
        children = psutil.Process(demo.pid).children(recursive=True)
        os.killpg(demo.pid, signal.SIGINT)
        output, _ = demo.communicate(timeout=60)
    assert "Traceback" not in output
    assert not psutil.wait_procs(children, timeout=30)[1]
    assert not list(tmp_path.glob("lms-demo-*")), "the demo folder was not deleted"


def test_killed_key_derivation_is_explained_without_a_traceback(
    launcher: DemoLauncherWindow, run: Runner, monkeypatch, caplog
) -> None:
    """Ctrl+C or a shortage of memory can end the subprocess while the app waits for it."""
    monkeypatch.setattr(kdf_subprocess, "kdf_command_line", lambda: [sys.executable, "-c", "exit(1)"])
    monkeypatch.setattr(keyring, "derive_key_in_subprocess", kdf_subprocess.derive_key_in_subprocess)
    run.until(lambda: not launcher.tasks.is_running(SEED_TASK))
    assert "Close other programs" in launcher.banner.text()
    assert "Traceback" not in caplog.text


def test_launcher_shows_the_progress_and_failure_of_the_download(
    launcher: DemoLauncherWindow, run: Runner, monkeypatch, tmp_path: Path
) -> None:
    failed = tmp_path / "failed"
    script = (
        "import os, sys, time; print('40 %', flush=True)\n"
        "while not os.path.exists(sys.argv[1]): time.sleep(0.05)\n"
        "sys.exit('The disk is full.')"
    )
    monkeypatch.setattr(
        encoder_download, "subprocess_command", lambda *_: [sys.executable, "-c", script, failed]
    )
    assert not launcher.tutor_banner.isVisible()
    with launcher.school.encoder_download.in_background():
        run.until(lambda: "after its download. 40 %" in launcher.tutor_banner.text())
        run.until(find(launcher, "machine.A.open").isEnabled)
        failed.touch()
        run.until(lambda: "Restart the demo to add it. The disk is full." in launcher.tutor_banner.text())
