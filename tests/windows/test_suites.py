"""Run the platform-independent test suites with Python for Windows under Wine."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.windows.computer import ROOT, Computer, windows_path

pytestmark = pytest.mark.windows

SUITES = ("trust", "assessment", "school", "protocol", "node", "client", "backup", "tutor")
PARALLEL = ("-n", "2", "--dist", "loadfile", "--max-worker-restart", "0")
SUITE_TIMEOUT_S = 2_400


@pytest.fixture(scope="module")
def computer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Computer]:
    computer = Computer(tmp_path_factory.mktemp("suites") / "windows")
    with computer.running():
        yield computer


@pytest.mark.timeout(2 * SUITE_TIMEOUT_S)  # Longer than the subprocess timeout, which kills the child.
@pytest.mark.parametrize("suite", SUITES)
def test_suite_passes_under_wine(computer: Computer, tmp_path: Path, suite: str) -> None:
    import windows

    python = str(windows.prepare(None) / "python.exe")
    command = [
        *(python, "-P", "-m", "pytest", "-q", "-m", "not (slow or llm)"),
        *("-o", f"cache_dir={windows_path(tmp_path / 'cache')}", "--rootdir", windows_path(ROOT)),
        *(*PARALLEL, windows_path(ROOT / "tests" / suite)),
    ]
    result = computer.run(*command, timeout_s=SUITE_TIMEOUT_S, PYTHONPATH=windows_path(ROOT))
    assert result.returncode == 0, result.stdout[-20_000:]
    assert re.search(r"\b\d+ passed", result.stdout)
