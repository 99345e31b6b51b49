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

from tests.bench.against import environment
from tests.upgrade.next_release import ROOT, Release
from tests.upgrade.old_app import App

P = ParamSpec("P")
T = TypeVar("T")

COMMIT: Final = "43ee79cd"
PREVIOUS_RULES: Final = 1
DROPPED_DEPENDENCIES: Final = ("latex2mathml", "ziamath")


def check_out(folder: Path) -> Release:
    """Unpack `COMMIT` with its own tests, and install beside it the packages that only it needs."""
    archive = folder / "source.zip"
    subprocess.run(("git", "archive", "-0", "--output", str(archive), COMMIT), cwd=ROOT, check=True)
    shutil.unpack_archive(archive, folder)
    archive.unlink()
    shutil.copy(Path(__file__).with_name("old_app.py"), folder / "tests" / "upgrade")
    for arguments in (
        ("pip", "install", "-q", "--target", ".", "-c", "packaging/constraints.txt", *DROPPED_DEPENDENCIES),
        ("compileall", "-q", "lms_desktop"),
    ):
        subprocess.run((sys.executable, "-m", *arguments), cwd=folder, env=environment(folder), check=True)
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
    command = release.module_command("tests.upgrade.old_app")
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, env=environment(release.folder)) as process:
        try:
            yield OldApp(process)
        finally:
            process.kill()
