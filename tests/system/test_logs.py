"""Log redaction, rotation and permissions."""

import logging
import os
import subprocess
import sys
from collections.abc import Iterator
from logging.handlers import RotatingFileHandler
from pathlib import Path

import pytest

from lms_desktop.system import logs
from lms_desktop.system.logs import configure_logging


@pytest.fixture
def log(tmp_path: Path) -> Iterator[Path]:
    """Redirect the root logger to a file."""
    root = logging.getLogger()
    before, level = list(root.handlers), root.level
    root.handlers = []
    yield logs.configure_logging(tmp_path, "app.log")
    for handler in root.handlers:
        handler.close()
    root.handlers, root.level = before, level


def test_exception_messages_are_omitted(log: Path) -> None:
    try:
        try:
            raise KeyError("Mia Larsen's essay")
        except KeyError as error:
            raise ValueError("a secret question") from error
    except ValueError:
        logging.getLogger("lms_desktop.views").exception("a view failed")
    text = log.read_text()
    assert "a view failed" in text
    assert "ValueError" in text
    assert "KeyError" in text
    assert "test_logs.py" in text
    assert "Mia" not in text
    assert "secret" not in text


def test_third_party_records_are_truncated_and_home_is_redacted(log: Path) -> None:
    logging.getLogger("asyncio").error("a task failed\nfuture: <Task exception=ValueError('Mia Larsen')>")
    logging.getLogger("lms_desktop.x").warning("quarantined as %s", Path.home() / "file.db")
    text = log.read_text()
    assert "a task failed" in text
    assert "Mia" not in text
    assert str(Path.home()) not in text
    assert str(Path("~/file.db")) in text


def test_files_are_rotated_and_readable(log: Path) -> None:
    handlers = logging.getLogger().handlers
    (handler,) = [candidate for candidate in handlers if isinstance(candidate, RotatingFileHandler)]
    handler.maxBytes = 2_000
    for number in range(200):
        logging.getLogger("lms_desktop").warning("line %d", number)
    files = sorted(log.parent.iterdir())
    assert [file.name for file in files] == ["app.log", "app.log.1", "app.log.2"]
    assert all(file.stat().st_size <= 2_000 for file in files)
    if os.name == "posix":
        assert {file.stat().st_mode & 0o777 for file in files} == {0o644}


@pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")
def test_a_full_disk_prints_no_traceback(tmp_path: Path) -> None:
    script = f"""
import logging, pathlib
from {configure_logging.__module__} import configure_logging
configure_logging(pathlib.Path({str(tmp_path)!r}), "node.log")
logging.root.handlers[0].setStream(open("/dev/full", "w"))
logging.error("lost")
"""
    assert subprocess.run([sys.executable, "-c", script], capture_output=True, check=True).stderr == b""


def run_with_stderr_copy(*statements: str) -> subprocess.Popen[str]:
    """Start a process that logs through `log`. Nothing reads its standard error until the caller does."""
    script = [
        "import logging, os",
        "from lms_desktop.system.logs import copy_warnings_to_stderr",
        "log = logging.getLogger('lms_desktop.test')",
        "log.setLevel(logging.INFO)",
        *statements,
    ]
    return subprocess.Popen([sys.executable, "-c", "\n".join(script)], stderr=subprocess.PIPE, text=True)


@pytest.mark.parametrize("is_journal", [False, True])
def test_warnings_reach_stderr_as_single_redacted_lines(is_journal: bool) -> None:
    stream = "f'{os.fstat(2).st_dev}:{os.fstat(2).st_ino}'" if is_journal else "'0:1'"
    process = run_with_stderr_copy(
        f"os.environ['JOURNAL_STREAM'] = {stream}",
        "with copy_warnings_to_stderr():",
        "    log.info('routine')",
        "    log.warning('disk low')",
        "    log.error('failed', exc_info=ValueError('Zebedee'))",
    )
    lines = process.communicate(timeout=60)[1].splitlines()
    expected = ["WARNING lms_desktop.test: disk low", "ERROR lms_desktop.test: failed | builtins.ValueError"]
    assert lines == ([f"<4>{expected[0]}", f"<3>{expected[1]}"] if is_journal else expected)
    assert all(map(logs.is_warning_line, expected))


def test_a_stderr_that_nobody_reads_does_not_stop_the_process() -> None:
    with run_with_stderr_copy(
        "with copy_warnings_to_stderr():", "    for _ in range(2000): log.warning('x' * 1000)"
    ) as process:
        assert process.wait(60) == 0
