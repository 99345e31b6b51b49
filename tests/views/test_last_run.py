"""A run that ended badly is told at the next start, and one that ended well is not."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.views.frame.crash import MAX_TOLD, LastRun

BEGIN = (
    "import os, sys; from pathlib import Path; from lms_desktop.views.frame.crash import LastRun;"
    "run = LastRun(Path(sys.argv[1]), 'app'); run.begin();"
)
APP = """
import sys
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QApplication
from lms_desktop import app
from lms_desktop.views.frame.crash import CrashDialog

SHUTDOWN_MS = {"time enough": 60_000, "no time": 0}

def look():
    for window in QApplication.topLevelWidgets():
        if isinstance(window, CrashDialog) and window.isVisible():
            details = window.findChild(object, "crash.details").toPlainText()
            print("told", "Segmentation fault" in details, flush=True)
            window.reject()
            quit()
        elif window.objectName() == "window" or type(window).__name__ == "AppWindow":
            if window.painted.is_set():
                print("painted", flush=True)
                if sys.argv[1] == "quiet":
                    quit()
                elif sys.argv[1] in SHUTDOWN_MS:
                    timer.stop()
                    QApplication.quit()

def quit():
    timer.stop()
    for window in QApplication.topLevelWidgets():
        window.close()

make = app._application
def application(*size):
    made = make(*size)
    global timer
    timer = QTimer()
    timer.timeout.connect(look)
    timer.start(20)
    return made
app._application = application
sys.exit(app.main(["--attach", "--data", sys.argv[2]], shutdown_ms=SHUTDOWN_MS.get(sys.argv[1], 60_000)))
"""


def end_with(code: str, folder: Path) -> None:
    subprocess.run([sys.executable, "-c", BEGIN + code, str(folder)], check=False, capture_output=True)


def test_a_run_that_ended_well_leaves_nothing(tmp_path: Path) -> None:
    end_with("run.end()", tmp_path)
    run = LastRun(tmp_path, "app")
    assert run.begin() is None
    run.end()
    assert list(tmp_path.iterdir()) == []


def test_what_the_interpreter_died_of_is_told_with_its_stack(tmp_path: Path) -> None:
    end_with("os.abort()", tmp_path)
    run = LastRun(tmp_path, "app")
    assert "Fatal Python error: Aborted" in (run.begin() or "")
    run.end()


@pytest.mark.skipif(sys.platform == "win32", reason="there is no such signal there")
def test_a_run_that_was_killed_is_known_by_its_empty_file(tmp_path: Path) -> None:
    end_with(f"os.kill(os.getpid(), {int(signal.SIGKILL)})" if os.name == "posix" else "", tmp_path)
    run = LastRun(tmp_path, "app")
    assert run.begin() == ""
    run.end()


def test_what_is_noted_is_told_once_and_bounded(tmp_path: Path) -> None:
    end_with(f"run.note('x' * {2 * MAX_TOLD}); os._exit(1)", tmp_path)
    run = LastRun(tmp_path, "app")
    assert run.begin() == "x" * MAX_TOLD
    run.end()
    again = LastRun(tmp_path, "app")
    assert again.begin() is None
    again.end()


def test_a_folder_that_cannot_be_written_costs_the_report_only(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"")
    run = LastRun(tmp_path / "file", "app")
    assert run.begin() is None
    run.note("lost")
    run.end()


@pytest.mark.parametrize(("given", "left"), [("time enough", []), ("no time", [b""])])
def test_the_app_ends_well_when_qt_is_told_to_stop(given: str, left: list[bytes], tmp_path: Path) -> None:
    """So Windows ends a session. A computer that is too slow for it was cut short, and has not crashed."""
    user = tmp_path / "user"
    subprocess.run(
        [sys.executable, "-c", APP, given, str(tmp_path / "data")],
        env={**os.environ, "LMS_DESKTOP_USER_DATA": str(user)},
        check=True,
        timeout=120,
    )
    assert (user / "app.ini").exists()
    assert [file.read_bytes() for file in user.glob("*.run")] == left


@pytest.mark.skipif(sys.platform == "win32", reason="a process is ended otherwise there")
def test_the_app_tells_a_crash_at_its_next_start_and_only_then(tmp_path: Path) -> None:
    environment = {**os.environ, "LMS_DESKTOP_USER_DATA": str(tmp_path / "user")}

    def start(mode: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [sys.executable, "-c", APP, mode, str(tmp_path / "data")],
            stdout=subprocess.PIPE,
            text=True,
            env=environment,
        )

    with start("wait") as first:
        assert first.stdout is not None
        assert first.stdout.readline() == "painted\n"
        first.send_signal(signal.SIGSEGV)
        first.wait(30)
    with start("wait") as second:
        said = second.communicate(timeout=60)[0]
        assert "told True\n" in said
        assert second.returncode == 0
    with start("quiet") as third:
        assert "told" not in third.communicate(timeout=60)[0]
