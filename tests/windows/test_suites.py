"""Run the platform-independent test suites with Python for Windows under Wine."""

import re
from pathlib import Path

import pytest

from tests.windows.computer import ROOT, Computer, windows_path

pytestmark = pytest.mark.windows

SUITES = ("trust", "assessment", "school", "protocol", "node", "client", "backup", "tutor")
PARALLEL = ("-n", "2", "--dist", "loadfile", "--max-worker-restart", "0")
TEST_TIMEOUT_S = 120
TOTAL_TIMEOUT_S = 1_800


@pytest.mark.timeout(2 * TOTAL_TIMEOUT_S)  # Longer than the subprocess timeout, which kills the child.
def test_suites_pass_under_wine(tmp_path: Path) -> None:
    import windows

    computer = Computer(tmp_path / "windows")
    python = str(windows.prepare(None) / "python.exe")
    suites = (windows_path(ROOT / "tests" / name) for name in SUITES)
    command = [
        *(python, "-P", "-m", "pytest", "-q", "-m", "not (slow or llm)", "--timeout", str(TEST_TIMEOUT_S)),
        *("-o", f"cache_dir={windows_path(tmp_path / 'cache')}", "--rootdir", windows_path(ROOT), *suites),
    ]
    with computer.running():
        result = computer.run(*command, *PARALLEL, timeout_s=TOTAL_TIMEOUT_S, PYTHONPATH=windows_path(ROOT))
    assert result.returncode == 0, result.stdout[-20_000:]
    assert re.search(r"\b\d{3,} passed", result.stdout)
