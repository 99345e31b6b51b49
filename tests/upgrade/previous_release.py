"""Run the previous release from the repository's history. The test process is the new app."""

import asyncio
import pickle
import shutil
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from subprocess import PIPE
from typing import Concatenate, Final, ParamSpec, TypeVar

import wine

from tests.bench.against import environment
from tests.support.fast_kdf import active_kdf
from tests.upgrade.next_release import ROOT, Release
from tests.upgrade.old_app import App

P = ParamSpec("P")
T = TypeVar("T")

COMMIT: Final = "dcd75fdd"
PREVIOUS_VERSION: Final = "0.2.0"
PREVIOUS_RULES: Final = 2
BUILD_FOLDER: Final = ROOT / "build" / f"release-{COMMIT}"


def _unpack(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    archive = folder / "source.zip"
    subprocess.run(("git", "archive", "-0", "--output", str(archive), COMMIT), cwd=ROOT, check=True)
    shutil.unpack_archive(archive, folder)
    archive.unlink()


def build_installers(command: str) -> list[Path]:
    """Return what that release's `packaging/build.py COMMAND` builds, the app first. It runs only once."""
    output = BUILD_FOLDER / "build"
    log = output / f"{command}.log"
    if not output.exists():
        _unpack(BUILD_FOLDER)
        output.mkdir()
        (output / "wine").symlink_to(wine.UNPACKED)
    if not log.exists():
        if command == "windows" and wine.installed_version() < wine.MIN_VERSION:
            wine.ensure_unpacked()
        # -S hides our packages, so the script sets up a .venv with that release's versions and models.
        script = (sys.executable, "-S", "packaging/build.py", command)
        log.write_bytes(subprocess.check_output(script, cwd=BUILD_FOLDER, env=environment(BUILD_FOLDER)))
    lines = log.read_text("utf-8").splitlines()
    return [output / Path(line).name for line in lines if line.endswith((".deb", ".msi"))]


def check_out(folder: Path) -> Release:
    """Unpack `COMMIT` with its own tests."""
    _unpack(folder)
    # MathJax is downloaded at set-up, so it is not in the history.
    shutil.copytree(ROOT / "resources" / "mathjax", folder / "resources" / "mathjax")
    shutil.copy(Path(__file__).with_name("old_app.py"), folder / "tests" / "upgrade")
    command = (sys.executable, "-m", "compileall", "-q", "lms_desktop")
    subprocess.run(command, cwd=folder, env=environment(folder), check=True)
    return Release.from_source(folder)


class OldApp:
    """An `App` in a process of the previous release. Make one call at a time."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self._calls = process.stdin
        self._results = process.stdout

    async def call(
        self, method: Callable[Concatenate[App, P], Awaitable[T]], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run a method. Arguments and the result are pickled.

        Raises:
            EOFError: It failed. Its traceback is in the captured stderr.
        """
        pickle.dump((method.__name__, args, kwargs), self._calls)
        self._calls.flush()
        result: T = await asyncio.to_thread(pickle.load, self._results)
        return result


@contextmanager
def open_old_app(release: Release) -> Iterator[OldApp]:
    command = release.module_command("tests.upgrade.old_app", active_kdf())
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, env=environment(release.folder)) as process:
        try:
            yield OldApp(process)
        finally:
            process.kill()
