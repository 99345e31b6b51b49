"""Background work yields the CPU to interactive programs."""

import subprocess
import sys

import pytest

from lms_desktop.system.subprocesses import subprocess_environment

SCRIPT = """
import os
from lms_desktop.system import limited_process
before = os.nice({increment})
limited_process.{function}()
print(before, os.nice(0))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="niceness is per thread only on Linux")
@pytest.mark.parametrize("function", ["lower_priority", "lower_thread_priority"])
@pytest.mark.parametrize("increment", [0, 15])
def test_priority_is_lowered_but_never_raised(function: str, increment: int) -> None:
    """Only root may raise it, so that would fail in a service that IT runs with `Nice=15`."""
    command = [sys.executable, "-c", SCRIPT.format(function=function, increment=increment)]
    before, after = map(int, subprocess.check_output(command, env=subprocess_environment()).split())
    assert after == max(before, 10)
