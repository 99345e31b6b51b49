"""`lms-desktop demo`: run a demo school interactively, or as a headless end-to-end scenario."""

import argparse
import asyncio
import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from types import FrameType
from typing import NoReturn

from lms_desktop.cli.prompts import can_ask, confirm, confirm_async
from lms_desktop.demo.console import report
from lms_desktop.demo.course import (
    DemoCourse,
    SingleCourseSchool,
    exported_course,
    folder_course,
    sample_course,
)
from lms_desktop.demo.default_model import DefaultModel
from lms_desktop.demo.encoder_download import DOWNLOAD_BYTES
from lms_desktop.demo.language_model import DemoModel, model_cache, share_model
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.nodes import DemoError, keep_logs
from lms_desktop.demo.school import NODE_NAMES, DemoSchool
from lms_desktop.demo.tutoring import encoder_advice, has_encoder
from lms_desktop.demo.week_six import WeekSixSchool
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.formats import is_export
from lms_desktop.system.qt_check import defer_signals, find_problem
from lms_desktop.trust.tutor_messages import MAX_QUESTION_LENGTH
from lms_desktop.tutor.model_catalog import RECOMMENDED_MODEL
from lms_desktop.views import load_qt

DEFAULT_OUTPUT = Path("demo-output")
NO_MODEL = "none"
INVISIBLE_PLATFORMS = ("offscreen", "minimal")

GuiRunner = Callable[[DemoSchool, LauncherOptions], int]
"""Shows the demo's windows, populates the school and returns the exit status."""


def _run_gui(school: DemoSchool, options: LauncherOptions) -> int:
    with defer_signals() as pending_signals:
        load_qt()
        from lms_desktop.app import run_demo

        return run_demo(school, options, pending_signals)


def main(arguments: Sequence[str], run_gui: GuiRunner = _run_gui) -> int:
    """Run the demo and return the exit status. Options are validated before any node starts."""
    options = _build_parser().parse_args(arguments)
    _exit_on_signals()
    try:
        with (
            _data_folder(options.keep) as folder,
            _logs_kept_on_error(folder),
            contextlib.ExitStack() as stack,
        ):
            return _run(options, folder, stack, run_gui)
    except (UserFacingError, OSError) as error:
        print(_("The demo failed. {error}").format(error=error), file=sys.stderr)
        return 1


def _run(options: argparse.Namespace, folder: Path, stack: contextlib.ExitStack, run_gui: GuiRunner) -> int:
    """Run the demo in `folder`. Closing `stack` stops every process that it started."""
    wants_default_model = options.model is None
    if options.model == NO_MODEL:
        options.model = None
    headless = _is_headless(options)
    is_scenario = headless and not options.web
    content = _load_content(options, stack, is_scenario)
    if not headless:
        stack.callback(report, _("The demo has ended, and its three computers are off."))
    options.download_encoder = _may_download_encoder(options, headless)
    school = stack.enter_context(contextlib.closing(_create_school(folder, content, is_scenario)))
    _prepare_tutor(options, school, stack, is_scenario)
    # Without its search models, the tutor could not use a language model.
    adds_model = wants_default_model and (options.download_encoder or has_encoder())
    default_model = _create_default_model(school) if adds_model and headless else None
    if options.web:
        from lms_desktop.demo import web

        url = stack.enter_context(web.start_gateway(school))
        if headless:
            asyncio.run(web.serve_without_windows(school, url, default_model))
        school.after_seed = lambda: web.enable_home_access(school, url)
    if headless:
        assert content is not None
        output = _new_run_folder(options.output)
        _run_headless(school, content, output, default_model, requires_model=bool(options.model))
        return 0
    launcher = LauncherOptions(adds_model=adds_model, prepares_sandbox=True)
    if content is not None:
        launcher = replace(
            launcher, course=content.title, question=content.question, homework=content.submission
        )
    school.nodes[0].start()  # starts up while Qt is being imported
    status = run_gui(school, launcher)
    if school.seed_error is not None:
        raise DemoError(str(school.seed_error) or repr(school.seed_error))
    return status


def _load_content(
    options: argparse.Namespace, stack: contextlib.ExitStack, is_scenario: bool
) -> DemoCourse | None:
    """Return the single course to publish, or None for the bundled school."""
    if options.materials is None:
        return sample_course(options.question) if is_scenario or options.question else None
    if is_export(options.materials):
        scratch = stack.enter_context(tempfile.TemporaryDirectory(prefix="lms-course-"))
        return exported_course(options.materials, options.question, Path(scratch), options.chapters)
    return folder_course(options.materials, options.question, exclude=options.output)


def _may_download_encoder(options: argparse.Namespace, headless: bool) -> bool:
    """Offer to download missing search models, and return whether the user has agreed.

    The launcher makes the offer itself, except with `--model`, which needs them before the launcher opens.
    """
    if options.download_encoder:
        return True
    if has_encoder() or not (headless or options.model):
        return False
    notice = _("The tutor needs its search models, a download of {size:.0f} MB from Hugging Face.")
    report(notice.format(size=DOWNLOAD_BYTES / 1e6))
    if not can_ask():
        report(_("To download them, run the demo with --download-encoder."))
        return False
    return confirm(_("Download them now?"))


def _prepare_tutor(
    options: argparse.Namespace, school: DemoSchool, stack: contextlib.ExitStack, is_scenario: bool
) -> None:
    if options.download_encoder:
        if not has_encoder():
            notice = _("Downloading the tutor's models (up to {size:.0f} MB) in the background.")
            report(notice.format(size=DOWNLOAD_BYTES / 1e6))
        stack.enter_context(school.encoder_download.in_background())
    elif not (is_scenario or has_encoder()):
        report(encoder_advice())
    if options.model:
        asyncio.run(school.encoder_download.wait(report))
        share_model(_prepare_model(options.model), school.nodes)


def _create_default_model(school: DemoSchool) -> DefaultModel:
    return DefaultModel(DemoModel(RECOMMENDED_MODEL.name, school.nodes), confirm_async if can_ask() else None)


def _prepare_model(source: str) -> Path:
    """Download or import a model into the user's cache, unless it is there, and return its folder."""
    from lms_desktop.cli.tutor import get_model
    from lms_desktop.tutor.llm import model_setup, model_store

    if not has_encoder():
        raise DemoError(encoder_advice())
    cache = model_cache()
    report(_("The demo keeps its language models in {folder}").format(folder=cache))
    try:
        if Path(source).exists():
            info = model_store.add_model(Path(source), cache)
        else:
            info = get_model(source, cache)
        model_setup.check_runnable(info)
    except model_store.ModelError as error:
        raise DemoError(str(error)) from error
    engine = "llama.cpp" if info.is_gguf else "transformers"
    report(_("{name} runs on {engine}.").format(name=info.name, engine=engine))
    return model_store.models_folder(cache) / info.name


def _is_headless(options: argparse.Namespace) -> bool:
    """Choose the mode, saying why if it falls back to headless. Raises DemoError if Qt cannot run in it."""
    problem = None
    invisible = os.environ.get("QT_QPA_PLATFORM", "").startswith(INVISIBLE_PLATFORMS)
    if options.windowed or not (options.headless or invisible):
        problem = find_problem()
        if problem is None:
            return False
    if fatal := problem if options.windowed else find_problem(offscreen=True):
        raise DemoError(fatal.message, hint=fatal.hint)
    if problem is not None:
        report(str(problem))
    return True


def _create_school(folder: Path, content: DemoCourse | None, is_scenario: bool) -> DemoSchool:
    if is_scenario:
        return DemoSchool(folder)
    if content is None:
        return WeekSixSchool(folder)
    return SingleCourseSchool(folder, content)


def _run_headless(
    school: DemoSchool,
    content: DemoCourse,
    output: Path,
    default_model: DefaultModel | None,
    *,
    requires_model: bool,
) -> None:
    report(_("Running the end-to-end scenario without a display. Press Ctrl+C to stop."))
    with defer_signals() as signals, contextlib.closing(school):  # a second Ctrl+C must not interrupt this
        load_qt()
        from lms_desktop.demo.scenario import DemoScenario
        from lms_desktop.views.shell.offscreen import run_offscreen

        scenario = DemoScenario(school, content, output, default_model, requires_model=requires_model)
        run_offscreen(scenario.run, signals)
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
            _("Cannot write to this folder: {strerror}.").format(strerror=error.strerror or error),
            location=str(output),
            hint=_("Choose another folder with --output."),
        ) from error


@contextlib.contextmanager
def _data_folder(keep: Path | None) -> Iterator[Path]:
    """Yield `keep`, which must not contain a school, or a temporary folder."""
    if keep is None:
        with tempfile.TemporaryDirectory(prefix="lms-demo-", ignore_cleanup_errors=True) as name:
            yield Path(name)
        return
    try:
        keep.mkdir(parents=True, exist_ok=True)
        has_school = any((keep / name).exists() for name in NODE_NAMES)
        if not has_school:
            tempfile.TemporaryFile(dir=keep).close()
    except OSError as error:
        raise DemoError(
            _("Cannot write to this folder: {strerror}.").format(strerror=error.strerror or error),
            location=str(keep),
            hint=_("Choose another folder."),
        ) from error
    if has_school:
        raise DemoError(
            _("The folder already contains a school."),
            location=str(keep),
            hint=_("Choose an empty folder, or remove it."),
        )
    yield keep.resolve()


@contextlib.contextmanager
def _logs_kept_on_error(folder: Path) -> Iterator[None]:
    try:
        yield
    except Exception:
        with contextlib.suppress(OSError):  # a full disk must not hide the first error
            for line in keep_logs(folder):
                print(line, file=sys.stderr)
        raise


def _exit_on_signals() -> None:
    """Convert termination signals to SystemExit, so that nodes and folders are cleaned up."""

    def on_signal(number: int, _: FrameType | None) -> NoReturn:
        raise SystemExit(128 + number)

    for name in ("SIGTERM", "SIGHUP"):
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), on_signal)


def _parse_question(text: str) -> str:
    if not 0 < len(text.strip()) <= MAX_QUESTION_LENGTH:
        raise argparse.ArgumentTypeError(
            _("must have 1 to {limit} characters").format(limit=MAX_QUESTION_LENGTH)
        )
    return text.strip()


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="lms-desktop demo",
        description=_("Run a demo school with three computers, two courses and sample users."),
        epilog=_(
            "Without a display, it runs a scenario: publish, submit, kill the leader, grade, ask the tutor."
        ),
    )
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--headless", action="store_true", help=_("run the scenario even with a display"))
    mode.add_argument("--windowed", action="store_true", help=_("open the app; never run the scenario"))
    parser.add_argument(
        "--web", action="store_true", help=_("serve the students' web page and print a pairing link")
    )
    parser.add_argument(
        "--materials",
        type=Path,
        metavar="PATH",
        help=_("build the course from a folder, a book or a course export"),
    )
    parser.add_argument(
        "--chapters",
        action="append",
        default=[],
        metavar="WORDS",
        help=_("read only the chapters or lessons that have these words; can be repeated"),
    )
    parser.add_argument(
        "--model",
        metavar="MODEL",
        help=_(
            "generate answers with smollm3 (the default, 1.9 GB), smollm2, gpt2, a Hugging Face repository "
            "or a GGUF file; none only quotes the course"
        ),
    )
    parser.add_argument(
        "--download-encoder", action="store_true", help=_("download the tutor's encoder if it is missing")
    )
    parser.add_argument("--question", type=_parse_question, metavar="TEXT", help=_("what to ask the tutor"))
    parser.add_argument(
        "--output",
        type=Path,
        default=DEFAULT_OUTPUT,
        metavar="DIR",
        help=_("save the scenario's files in a new subfolder of DIR (default: {folder})").format(
            folder=DEFAULT_OUTPUT
        ),
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help=_("keep the demo's data in this folder"))
    return parser
