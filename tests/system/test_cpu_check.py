"""The check for CPUs without SSE4.2. Qt is never loaded on such a CPU."""

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.doctor.checks import run_checks
from lms_desktop.system import cpu_check

on_x86_linux = pytest.mark.skipif(
    (sys.platform, platform.machine()) != ("linux", "x86_64"), reason="uses glibc's x86 feature flags"
)


@pytest.fixture
def core_2(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cpu_check, "missing_features", lambda: ["SSE4.2", "POPCNT"])


@pytest.mark.usefixtures("core_2")
def test_doctor_reports_an_old_cpu_first(tmp_path: Path) -> None:
    finding = run_checks(tmp_path)[0]
    assert finding.state == "fault"
    assert "SSE4.2, POPCNT" in finding.what


@on_x86_linux
def test_app_explains_an_old_cpu_on_the_desktop_before_loading_qt(tmp_path: Path) -> None:
    zenity = tmp_path / "zenity"
    zenity.write_text(f'#!/bin/sh\necho "$@" > {tmp_path}/shown\n')
    zenity.chmod(0o755)
    variables = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-SSE4_2", "DISPLAY": ":0", "PATH": str(tmp_path)}
    command = [sys.executable, "-X", "importtime", "-m", "lms_desktop"]
    result = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=60)
    assert result.returncode == 1
    assert "does not support SSE4.2" in (tmp_path / "shown").read_text("utf-8")
    assert "PySide6" not in result.stderr
    assert "numpy" not in result.stderr


@pytest.mark.slow
@on_x86_linux
@pytest.mark.skipif(shutil.which("qemu-x86_64") is None, reason="qemu-user is not installed")
@pytest.mark.parametrize(("cpu", "missing"), [("Penryn", ["SSE4.2", "POPCNT"]), ("Nehalem", [])])
def test_features_of_an_emulated_cpu(cpu: str, missing: list[str]) -> None:
    script = "from lms_desktop.system.cpu_check import missing_features; print(*missing_features())"
    output = subprocess.check_output(["qemu-x86_64", "-cpu", cpu, sys.executable, "-c", script], text=True)
    assert output.split() == missing
