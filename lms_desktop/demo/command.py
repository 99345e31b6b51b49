"""`lms-desktop demo`: a school on this computer to explore, or without a display an end-to-end scenario."""

import argparse
import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import FrameType
from typing import NoReturn

from lms_desktop.client.errors import ClientError
from lms_desktop.client.timeouts import INTERACTIVE
from lms_desktop.demo.console import report
from lms_desktop.demo.course import DemoCourse, SingleCourseSchool, folder_course, sample_course
from lms_desktop.demo.school import SEATS, DemoSchool
from lms_desktop.demo.seats import DemoError
from lms_desktop.demo.tutoring import encoder_advice, has_encoder
from lms_desktop.qtcheck import find_problem, signals_wait
from lms_desktop.translation import _
from lms_desktop.trust.asks import QUESTION_LENGTH
from lms_desktop.views import load_qt

DEFAULT_OUTPUT = Path("demo-output")
INVISIBLE_PLATFORMS = ("offscreen", "minimal")

Windows = Callable[[DemoSchool], int]
"""Opens the windows of a demo school, fills it meanwhile; returns the exit status once they are closed."""


def main(arguments: Sequence[str], windows: Windows) -> int:
    """Run the verb; returns the exit status. What cannot work is refused before the first machine starts."""
    options = _parser().parse_args(arguments)
    _end_on_signals()
    try:
        with _folder(options.keep) as folder:
            headless = _is_headless(options)
            content = None
            if options.materials is not None:
                content = folder_course(options.materials, options.question, exclude=options.output)
            elif headless or options.question:
                content = sample_course(options.question)
            if headless:
                assert content is not None
                _run_headless(folder, content, _new_run_folder(options.output))
                return 0
            return _run_windowed(folder, content, windows)
    except (ClientError, OSError) as error:
        print(_("The demo cannot go on. {error}").format(error=error), file=sys.stderr)
        return 1


def _is_headless(options: argparse.Namespace) -> bool:
    """Choose the mode, saying why if it falls back to headless. Raises DemoError if Qt cannot run in it."""
    problem = None
    invisible = os.environ.get("QT_QPA_PLATFORM", "").startswith(INVISIBLE_PLATFORMS)
    if options.windowed or not (options.headless or invisible):
        problem = find_problem()
        if problem is None:
            return False
    if fatal := problem if options.windowed else find_problem(offscreen=True):
        raise DemoError(fatal.what, next_step=fatal.next_step)
    if problem is not None:
        report(str(problem))
    return True


def _run_windowed(folder: Path, content: DemoCourse | None, windows: Windows) -> int:
    """The windows fill the school while people look around."""
    if not has_encoder():
        report(encoder_advice())
    school = (
        DemoSchool(folder, timeouts=INTERACTIVE) if content is None else SingleCourseSchool(folder, content)
    )
    try:
        school.seats[0].start()  # it gets ready while the windows' libraries are loaded
        return windows(school)
    finally:
        school.close()


def _run_headless(folder: Path, content: DemoCourse, output: Path) -> None:
    report(_("Running the end-to-end scenario without a display. Press Ctrl+C to stop."))
    with signals_wait() as signals, contextlib.closing(DemoSchool(folder)) as school:
        load_qt()
        from lms_desktop.demo.scenario import DemoScenario
        from lms_desktop.views.frame.offscreen import run_offscreen

        run_offscreen(DemoScenario(school, content, output).run, signals)
    report("\n" + _("Done. The screenshots and the receipt are in {folder}").format(folder=output))


def _new_run_folder(output: Path) -> Path:
    """Create the first of run-1, run-2, ... that does not exist, so that no file is ever overwritten."""
    number = 1
    try:
        output.mkdir(parents=True, exist_ok=True)
        while True:
            folder = output.absolute() / f"run-{number}"
            with contextlib.suppress(FileExistsError):
                folder.mkdir()
                return folder
            number += 1
    except OSError as error:
        raise DemoError(
            _("Nothing can be written there: {strerror}.").format(strerror=error.strerror or error),
            where=str(output),
            next_step=_("Choose another folder with --output."),
        ) from error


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


def _question(text: str) -> str:
    if not 0 < len(text.strip()) <= QUESTION_LENGTH:
        raise argparse.ArgumentTypeError(_("must have 1 to {most} characters").format(most=QUESTION_LENGTH))
    return text.strip()


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="lms-desktop demo",
        description=_("A school on this computer: three machines, two courses, people of each role."),
        epilog=_(
            "Without a display, it runs a scenario: publish, submit, kill the leader, grade, ask the tutor."
        ),
    )
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--headless", action="store_true", help=_("run the scenario even with a display"))
    mode.add_argument("--windowed", action="store_true", help=_("open the app; never run the scenario"))
    parser.add_argument(
        "--materials", type=Path, metavar="FOLDER", help=_("build the course from your own files")
    )
    parser.add_argument("--question", type=_question, metavar="TEXT", help=_("what to ask the tutor"))
    parser.add_argument(
        "--output",
        type=Path,
        default=DEFAULT_OUTPUT,
        metavar="DIR",
        help=_("save the scenario's files in a new subfolder of DIR (default: {folder})").format(
            folder=DEFAULT_OUTPUT
        ),
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help=_("keep the machines' data in this folder"))
    return parser
