"""The source and the installers of the previous release, from Git's history."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
import wine

from tests.bench.against import environment
from tests.upgrade.next_release import ROOT, Release

OLD_COMMIT: Final = "0e619ba9"
OLD_VERSION: Final = "0.6.0"
BUILD_FOLDER: Final = ROOT / "build" / "previous-release"


def _unpack(folder: Path, *paths: str) -> None:
    archive = folder / "source.zip"
    command = ("git", "archive", "-0", "--output", str(archive), OLD_COMMIT, *paths)
    if shutil.which("git") is None or subprocess.run(command, cwd=ROOT, capture_output=True).returncode:
        pytest.skip(f"needs a Git clone that has commit {OLD_COMMIT}: run `git fetch --unshallow`")
    shutil.unpack_archive(archive, folder)
    archive.unlink()


def unpack_release(folder: Path) -> Release:
    """Make the release runnable in `folder`, with this build's Python and packages."""
    folder.mkdir(exist_ok=True)
    _unpack(folder, "lms_desktop", "resources", "tests")
    return Release.from_source(folder)


def build_installer(command: str) -> Path:
    """Return what the release's own `packaging/build.py COMMAND` builds. It runs only once."""
    output = BUILD_FOLDER / "build"
    log = output / f"{command}.log"
    marker = BUILD_FOLDER / OLD_COMMIT
    if not marker.exists():
        shutil.rmtree(BUILD_FOLDER, ignore_errors=True)
        output.mkdir(parents=True)
        (output / "wine").symlink_to(wine.UNPACKED)
        _unpack(BUILD_FOLDER)
        marker.touch()
    if not log.exists():
        if command == "windows" and wine.installed_version() < wine.MIN_VERSION:
            wine.ensure_unpacked()
        # -S hides our packages, so the script sets up a .venv with that release's versions and models.
        script = (sys.executable, "-S", "packaging/build.py", command)
        log.write_bytes(subprocess.check_output(script, cwd=BUILD_FOLDER, env=environment(BUILD_FOLDER)))
    return output / Path(log.read_text("utf-8").splitlines()[-1]).name
