"""Builds the frozen program and its Debian packages for a test."""

import os
import shutil
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

BUILD = Path(__file__).parents[2] / "packaging" / "build.py"
BUILD_TIMEOUT_S = 1_800

BUILD_MARKS = [
    pytest.mark.installer,
    pytest.mark.timeout(2 * BUILD_TIMEOUT_S),
    pytest.mark.skipif(sys.platform != "linux", reason="the bundle is built and tested on Linux only"),
    pytest.mark.skipif(find_spec("PyInstaller") is None, reason="PyInstaller is not installed"),
    pytest.mark.skipif(shutil.which("objdump") is None, reason="PyInstaller needs binutils' objdump"),
]
"""The marks of a test module that calls `build`."""


def build(*arguments: str) -> Path:
    """Run `packaging/build.py`, and return the path of what it built."""
    environment = {**os.environ, "SOURCE_DATE_EPOCH": "1767225600"}
    command = [sys.executable, str(BUILD), *arguments]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=BUILD_TIMEOUT_S)
    assert result.returncode == 0, result.stdout + result.stderr
    return Path(result.stdout.splitlines()[-1])


def write_placeholder_addon(name: str, package: Path, staging: Path) -> Path:
    """Package the files in `staging` beside `package`. Like a real add-on, it needs exactly that version."""
    _, version, architecture = package.stem.split("_")
    (staging / "DEBIAN").mkdir(parents=True)
    (staging / "DEBIAN" / "control").write_text(
        f"Package: {name}\nVersion: {version}\nArchitecture: {architecture}\n"
        f"Depends: lms-desktop (= {version})\nMaintainer: Tests <root@localhost>\nDescription: placeholder\n"
    )
    addon = package.with_name(f"{name}_{version}_{architecture}.deb")
    subprocess.run(["dpkg-deb", "--build", staging, addon], check=True, capture_output=True)
    return addon
