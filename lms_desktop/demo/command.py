"""`lms-desktop demo`: a school on this computer, to look around in."""

import argparse
import contextlib
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import FrameType
from typing import NoReturn

from lms_desktop.client.timeouts import INTERACTIVE
from lms_desktop.demo.school import SEATS, DemoSchool
from lms_desktop.demo.seats import DemoError
from lms_desktop.qtcheck import find_problem
from lms_desktop.translation import _

Windows = Callable[[DemoSchool], int]
"""Opens the windows of a demo school, fills it meanwhile; returns the exit status once they are closed."""


def main(arguments: Sequence[str], windows: Windows) -> int:
    """Run the verb; returns the exit status. What cannot work is refused before the first machine starts."""
    options = _parser().parse_args(arguments)
    _end_on_signals()
    try:
        if (problem := find_problem()) is not None:
            raise DemoError(problem.what, next_step=problem.next_step)
        with _folder(options.keep) as folder:
            return _run(folder, windows)
    except DemoError as error:
        print(_("The demo cannot go on. {error}").format(error=error), file=sys.stderr)
        return 1


def _run(folder: Path, windows: Windows) -> int:
    """The windows fill the school while people look around."""
    school = DemoSchool(folder, timeouts=INTERACTIVE)
    try:
        school.seats[0].start()  # it gets ready while the windows' libraries are loaded
        return windows(school)
    finally:
        school.close()


@contextlib.contextmanager
def _folder(keep: Path | None) -> Iterator[Path]:
    """A folder for the machines: the one to keep, which must hold no school, or one that goes at the end."""
    if keep is None:
        with tempfile.TemporaryDirectory(prefix="lms-demo-", ignore_cleanup_errors=True) as name:
            yield Path(name)
        return
    try:
        keep.mkdir(parents=True, exist_ok=True)
        holds_a_school = any((keep / name).exists() for name in SEATS)
        if not holds_a_school:
            tempfile.TemporaryFile(dir=keep).close()
    except OSError as error:
        raise DemoError(
            _("Nothing can be written there: {strerror}.").format(strerror=error.strerror or error),
            where=str(keep),
            next_step=_("Choose another place."),
        ) from error
    if holds_a_school:
        raise DemoError(
            _("The folder holds a school already."),
            where=str(keep),
            next_step=_("Choose an empty folder, or remove it."),
        )
    yield keep.resolve()


def _end_on_signals() -> None:
    """Let a signal that ends the program end it in good order, with the machines and their folder."""

    def end(number: int, _: FrameType | None) -> NoReturn:
        raise SystemExit(128 + number)

    for name in ("SIGTERM", "SIGHUP"):
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), end)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="lms-desktop demo",
        description=_("A school on this computer: three machines, two courses, people of each role."),
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help=_("keep the machines' data in this folder"))
    return parser
