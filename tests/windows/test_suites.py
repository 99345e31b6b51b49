"""The suites that know no operating system, run by Python for Windows under Wine."""

import re
from pathlib import Path

import pytest

from tests.windows.computer import ROOT, Computer, path_on

pytestmark = pytest.mark.windows

SUITES = ("trust", "school", "protocol", "node", "client", "backup", "tutor")
SIDE_BY_SIDE = ("-n", "2", "--dist", "loadfile", "--max-worker-restart", "0")
TEST_S = 120
SUITES_S = 1_800


@pytest.mark.timeout(2 * SUITES_S)  # Longer than the subprocess timeout, which kills the child.
def test_they_pass_on_windows(tmp_path: Path) -> None:
    import windows

    computer = Computer(tmp_path / "windows")
    python = str(windows.prepare(None) / "python.exe")
    suites = (path_on(ROOT / "tests" / name) for name in SUITES)
    command = [
        *(python, "-P", "-m", "pytest", "-q", "-m", "not (slow or llm)", "--timeout", str(TEST_S)),
        *("-o", f"cache_dir={path_on(tmp_path / 'cache')}", "--rootdir", path_on(ROOT), *suites),
    ]
    with computer.on():
        done = computer.run(*command, *SIDE_BY_SIDE, timeout_s=SUITES_S, PYTHONPATH=path_on(ROOT))
    assert done.returncode == 0, done.stdout[-20_000:]
    assert re.search(r"\b\d{3,} passed", done.stdout)
