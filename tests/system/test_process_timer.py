"""Timeouts end a stuck process, but not one that waits for a CPU."""

import os
import sys
import threading
from subprocess import TimeoutExpired
from types import SimpleNamespace

import pytest

from lms_desktop.system import process_timer
from lms_desktop.system.limited_process import ResourceLimits, ResourceMonitor
from lms_desktop.system.process_timer import SAMPLE_INTERVAL_S, ProcessTimer
from lms_desktop.system.subprocesses import run_subprocess, start_subprocess
from tests.support.machines.busy_cpu import busy_loops, needs_affinity
from tests.support.polling import until

LIMIT_S = 1.0
WORK = f"import time\nend = time.monotonic() + {2 * LIMIT_S}\nwhile time.monotonic() < end: pass"
IN_THREAD = "import threading; threading.Thread(target=exec, args=({!r}, dict())).start()"
IN_CHILD = "import subprocess, sys; subprocess.run([sys.executable, '-S', '-c', {!r}])"


def python(script: str) -> list[str]:
    return [sys.executable, "-S", "-c", script]


@needs_affinity
@pytest.mark.parametrize(
    "script", [WORK, IN_THREAD.format(WORK), IN_CHILD.format(WORK)], ids=["main thread", "thread", "child"]
)
def test_waiting_for_a_cpu_does_not_count(script: str) -> None:
    with busy_loops(8):
        assert run_subprocess(python(script), timeout_s=LIMIT_S).returncode == 0


@needs_affinity
def test_a_parser_that_waits_for_a_cpu_is_within_its_limits() -> None:
    with busy_loops(8), start_subprocess(python(WORK)) as process:
        monitor = ResourceMonitor(process.pid, ResourceLimits(LIMIT_S, 1 << 30), wall_clock_factor=1)
        until(lambda: monitor.exceeded_limit() or process.poll() is not None)
        assert monitor.exceeded_limit() == ""


@needs_affinity
@pytest.mark.parametrize(
    "script",
    ["exec sleep 900", "kill -STOP $$", "while :; do :; done", "while :; do (:); done"],
    ids=["blocked", "stopped", "spinning", "spinning in short-lived children"],
)
def test_a_stuck_process_is_ended_on_a_busy_computer(script: str) -> None:
    with busy_loops(2), pytest.raises(TimeoutExpired):
        run_subprocess(["sh", "-c", script], timeout_s=0.2)


def test_only_watched_time_since_the_last_progress_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    monkeypatch.setattr(process_timer, "time", SimpleNamespace(monotonic=lambda: now))
    monkeypatch.setattr(process_timer, "_runnable_threads", lambda _pids: {threading.get_native_id()})
    limit_s = 3 * SAMPLE_INTERVAL_S
    timer = ProcessTimer(os.getpid())
    now += 3_600  # the computer was suspended
    assert not timer.has_reached(limit_s)
    now += SAMPLE_INTERVAL_S
    timer.skip()
    assert not timer.has_reached(limit_s)
    now += SAMPLE_INTERVAL_S
    assert timer.has_reached(limit_s)
    timer.restart()
    assert not timer.has_reached(limit_s)


def test_a_large_request_reaches_a_process_that_is_slow_to_read_it() -> None:
    script = "import sys, time; time.sleep(0.3); print(len(sys.stdin.buffer.read()))"
    assert int(run_subprocess(python(script), timeout_s=60, request=bytes(1 << 20)).stdout) == 1 << 20
