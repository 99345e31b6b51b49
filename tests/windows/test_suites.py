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
REPLACE_ARCHIVE = """
import pathlib, runpy, sys

archive = pathlib.Path(__file__).with_name("app.pkg")
modules = runpy.run_path(sys.argv[1])["mapped"](str(archive))
archive.rename(archive.with_suffix(".rbf"))
archive.write_text("new")
print(modules[:])
"""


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


def test_an_installer_can_move_the_modules_of_a_running_program(computer: Computer, tmp_path: Path) -> None:
    """Otherwise the new executable would run the old modules until Windows restarts."""
    import windows

    (tmp_path / "pyimod01_archive.py").touch()
    (tmp_path / "app.pkg").write_text("old", "ascii")
    program = tmp_path / "program.py"
    program.write_text(REPLACE_ARCHIVE, "ascii")
    hook = windows_path(ROOT / "packaging" / "frozen" / "archive.py")
    result = computer.run(str(windows.prepare(None) / "python.exe"), windows_path(program), hook)
    assert result.stdout.strip() == "b'old'"
