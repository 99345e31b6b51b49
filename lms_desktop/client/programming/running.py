"""Uses the sandbox from the app's event loop."""

import asyncio
import posixpath
import shlex
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Self

from msgspec.structs import astuple

from lms_desktop.assessment.code_tests import CaseKind, CodeTestSuite, is_program, is_safe_path
from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.i18n import _
from lms_desktop.sandbox.autograder import (
    Autograder,
    CaseResult,
    calibrate,
    describe_other_language,
    run_limits,
)
from lms_desktop.sandbox.file_changes import FileChanges
from lms_desktop.sandbox.folders import check_program_size
from lms_desktop.sandbox.layout import overlay
from lms_desktop.sandbox.messages import RunEvent, RunLimits, RunOutcome, WindowEvent
from lms_desktop.sandbox.process import INTERACTIVE_LIMITS, ProgramFiles, Sandbox
from lms_desktop.school.courses.assignments import RequiredFile


class ProgramRunner:
    """A context manager that owns a sandbox and its thread. Leaving it stops the program and all callbacks.

    Methods raise `InvalidInputError` if the sandbox is unavailable.
    """

    def __init__(self, suite: CodeTestSuite, on_preparing: Callable[[str], object]) -> None:
        self._loop = asyncio.get_running_loop()
        self._thread = ThreadPoolExecutor(1, "sandbox")
        self._sandbox: Sandbox = Sandbox(self._on_loop(on_preparing))
        self.suite = suite
        self._autograder = Autograder(self._sandbox, suite)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self._sandbox.stop.set()
        self._thread.submit(self._sandbox.close)
        self._thread.shutdown(wait=False)

    async def test(self, files: ProgramFiles) -> list[CaseResult]:
        """Run the suite's tests."""
        return await self._call(lambda: self._autograder.grade(files))

    async def calibrate(self, on_progress: Callable[[str], object]) -> tuple[CodeTestSuite, list[str]]:
        """Run the model solution. See `sandbox.autograder.calibrate`."""
        return await self._call(lambda: calibrate(self._sandbox, self.suite, self._on_loop(on_progress)))

    async def run(
        self,
        files: ProgramFiles,
        script: str,
        on_events: Callable[[list[RunEvent]], object],
        *,
        arguments: tuple[str, ...] = (),
        on_changes: Callable[[FileChanges], object] | None = None,
    ) -> RunOutcome:
        """Run a program with the visible support files. Answer each "read" event with `send`.

        `on_changes` is called in another thread before this ends, even if it is cancelled.
        """
        notify = self._on_loop(on_events)
        support = self.suite.for_students().files(CaseKind.SUPPORT)
        provided = {posixpath.join(posixpath.dirname(script), name): data for name, data in support.items()}
        provided.pop(script, None)
        limits = RunLimits(*map(max, astuple(INTERACTIVE_LIMITS), astuple(run_limits(self.suite))))
        result = await self._call(
            lambda: self._sandbox.run(
                overlay(files, provided),
                script,
                mode="interactive",
                arguments=arguments,
                provided=tuple(provided),
                limits=limits,
                on_events=notify,
                on_changes=on_changes,
            )
        )
        return result.outcome

    def send(self, line: str) -> None:
        """Send a line, with its line ending, to the running program's input. "" ends the input."""
        self._sandbox.lines.put(line)

    def send_window_event(self, event: WindowEvent) -> None:
        """Pass a key or a click to the running program's turtle window."""
        self._sandbox.window_events.append(event)

    async def _call[T](self, work: Callable[[], T]) -> T:
        future = self._thread.submit(work)
        try:
            with as_input_error():
                return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            self._sandbox.stop.set()
            if future.running():  # It may have files to report.
                await finish_in_thread(wait, [future])
            raise

    def _on_loop[T](self, callback: Callable[[T], object]) -> Callable[[T], object]:
        def deliver(value: T) -> None:
            if not self._sandbox.stop.is_set():
                callback(value)

        return lambda value: self._loop.call_soon_threadsafe(deliver, value)


def split_arguments(text: str) -> tuple[str, ...]:
    """Split a command line at spaces outside quotes. Raises `InvalidInputError` for an open quote."""
    words = shlex.shlex(text, posix=True)
    words.whitespace_split = True
    words.commenters = ""
    words.escape = ""  # A backslash is part of a Windows path or a regular expression.
    try:
        return tuple(words)
    except ValueError as error:
        raise InvalidInputError(
            _("The command-line arguments have a quotation mark that is not closed."),
            hint=_("Close it, or put the argument in the other kind of quotation marks."),
        ) from error


def choose_script(files: Collection[str], preferred: str) -> str:
    """Return the outermost file named `preferred`, or else the likeliest other program."""

    def rank(path: str) -> tuple[bool, bool, bool, int, str]:
        name = path.rpartition("/")[2]
        return (
            name != preferred,
            name.startswith(("test_", "__init__")),
            not name.endswith(".py"),
            path.count("/"),
            path,
        )

    return min(filter(is_program, files), key=rank)


def choose_first_file(names: Collection[str], suite: CodeTestSuite, required: Sequence[RequiredFile]) -> str:
    """Return the program to open in the editor. If there is none yet, return the name that it should get."""
    asked = (name for each in required for name in each.names if is_program(name) and is_safe_path(name))
    wanted = next(asked, suite.script or "main.py")
    return choose_script(names, wanted) if any(map(is_program, names)) else wanted


def check_program(sizes: dict[str, int]) -> None:
    """Raise `InvalidInputError` unless files with these names and sizes in bytes can be run."""
    if not any(map(is_program, sizes)):
        raise InvalidInputError(_("There is no program to run."), hint=describe_other_language())
    with as_input_error():
        check_program_size(sum(sizes.values()))


async def read_stored_program(stored: StoredFiles) -> ProgramFiles:
    """Read a submission's files. Raises like `check_program` and `StoredFiles.read`."""
    check_program({file.name: file.size for file in stored.files})
    return {file.name: await stored.read(file) for file in stored.files}
