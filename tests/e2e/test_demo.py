"""`lms-desktop demo`, by the command that people run."""

import signal
import subprocess
import time
from pathlib import Path

import psutil
import pytest

from lms_desktop.processes import child_command, child_environment

pytestmark = pytest.mark.slow


def test_what_cannot_work_is_refused_in_plain_words_before_anything_starts(tmp_path: Path) -> None:
    file, school = tmp_path / "a file", tmp_path / "school"
    file.touch()
    (school / "A").mkdir(parents=True)
    for words, folder, platform in (
        ("Nothing can be written there", file / "below it", "offscreen"),
        ("holds a school already", school, "offscreen"),
        ("Qt does not start here", tmp_path / "new", "no such platform"),
    ):
        refused = subprocess.run(
            child_command("demo", "--keep", str(folder)),
            env=child_environment() | {"QT_QPA_PLATFORM": platform},
            capture_output=True,
            text=True,
            timeout=100,
        )
        assert refused.returncode == 1, words
        assert words in refused.stderr
        assert len(refused.stderr.splitlines()) == 1
        assert not refused.stdout


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_the_machines_end_with_the_demo_however_it_ends(tmp_path: Path, number: signal.Signals) -> None:
    environment = child_environment() | {"TMPDIR": str(tmp_path), "QT_QPA_PLATFORM": "offscreen"}
    with subprocess.Popen(child_command("demo"), env=environment) as demo:
        deadline = time.monotonic() + 180
        while len(list(tmp_path.glob("lms-demo-*/*/machine/link.json"))) < 3 and time.monotonic() < deadline:
            assert demo.poll() is None
            time.sleep(0.05)
        nodes = psutil.Process(demo.pid).children(recursive=True)
        assert len(nodes) >= 3
        demo.send_signal(number)
    _, alive = psutil.wait_procs(nodes, 90)
    assert not alive
    if number is not signal.SIGKILL:
        assert demo.returncode == 0
        assert not list(tmp_path.iterdir())
