"""Children that open files of strangers."""

import ctypes
import os
import sys

import pytest

from lms_desktop import processes

pytestmark = pytest.mark.real_subprocesses

TAKE = "import sys; sys.stdin.readline(); print(len(bytearray(400 << 20)))"


def _bounds_memory() -> bool:
    return os.name == "nt" and not hasattr(getattr(ctypes, "windll").ntdll, "wine_get_version")  # noqa: B009


@pytest.mark.skipif(not _bounds_memory(), reason="only Windows itself bounds what a child may hold")
def test_a_child_cannot_hold_more_than_it_may(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(processes, "child_command", lambda *_: [sys.executable, "-c", TAKE])
    for memory, answer in ((800 << 20, str(400 << 20)), (200 << 20, "")):
        with processes.start_bounded(memory, "any") as child:
            assert child.communicate(b"\n", timeout=60)[0].decode().strip() == answer
