"""Memory limits for subprocesses that parse untrusted files."""

import ctypes
import os
import sys

import pytest

from lms_desktop.system import subprocesses

pytestmark = pytest.mark.real_subprocesses

ALLOCATE_SCRIPT = "import sys; sys.stdin.readline(); print(len(bytearray(400 << 20)))"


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
