"""The subprocess launcher, and memory limits for subprocesses that parse untrusted files."""

import ctypes
import os
import sys
from subprocess import TimeoutExpired

import psutil
import pytest

from lms_desktop.system import subprocesses

pytestmark = pytest.mark.real_subprocesses

ALLOCATE_SCRIPT = "import sys; sys.stdin.readline(); print(len(bytearray(400 << 20)))"


def test_run_passes_the_request_and_variables_and_returns_the_output() -> None:
    script = "import os, sys; print(input(), os.environ['GREETING']); sys.exit('failed')"
    result = subprocesses.run_subprocess(
        [sys.executable, "-c", script], timeout_s=60, request=b"hello\n", variables={"GREETING": "class"}
    )
    assert result.returncode == 1
    assert result.stdout.strip() == b"hello class"
    assert result.stderr.strip() == b"failed"


def test_run_kills_a_program_that_times_out() -> None:
    before = set(psutil.Process().children())
    with pytest.raises(TimeoutExpired):
        subprocesses.run_subprocess([sys.executable, "-c", "import time; time.sleep(900)"], timeout_s=0.1)
    assert set(psutil.Process().children()) <= before


def _has_job_limits() -> bool:
    return os.name == "nt" and not hasattr(getattr(ctypes, "windll").ntdll, "wine_get_version")  # noqa: B009


@pytest.mark.skipif(not _has_job_limits(), reason="job memory limits require real Windows")
def test_subprocess_cannot_exceed_its_memory_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        subprocesses, "subprocess_command", lambda *_: [sys.executable, "-c", ALLOCATE_SCRIPT]
    )
    for memory, expected in ((800 << 20, str(400 << 20)), (200 << 20, "")):
        with subprocesses.start_limited_subprocess(memory, "any") as process:
            assert process.communicate(b"\n", timeout=60)[0].decode().strip() == expected
