"""Runs programs in the sandbox subprocess, and enforces the limits that WebAssembly lacks: time and disk."""

import os
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path, PureWindowsPath
from queue import Empty, SimpleQueue

import msgspec
import psutil

from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.file_changes import FileChanges, read_changes
from lms_desktop.sandbox.image import SandboxUnavailableError, prepare_image
from lms_desktop.sandbox.messages import (
    DRAWING_EVENTS,
    MAX_WINDOW_EVENTS,
    PollRun,
    RunEvent,
    RunLimits,
    RunMode,
    RunOutcome,
    RunUpdate,
    StartRun,
    WindowEvent,
)
from lms_desktop.sandbox.spare import take_process
from lms_desktop.system import filesystem
from lms_desktop.system.limited_process import LimitedProcess, ProcessCancelledError, ResourceLimitError
from lms_desktop.system.process_timer import ProcessTimer, find_process

ProgramFiles = Mapping[str, bytes]
"""A program's files: their contents, by relative POSIX path."""

MAX_PROGRAM_BYTES = 32 << 20
TEST_LIMITS = RunLimits()
INTERACTIVE_LIMITS = RunLimits(fuel=10**11, wall_s=300, output=16 << 20)
_FOLDER_PREFIX = "lms-sandbox-"
_MAX_REWRITES = 8
_DESCRIPTIONS = {
    RunOutcome.OK: N_("The program finished."),
    RunOutcome.ERROR: N_("The program stopped with an error."),
    RunOutcome.TIMEOUT: N_("The program ran for too long. Look for a loop that never ends."),
    RunOutcome.MEMORY: N_("The program used too much memory."),
    RunOutcome.OUTPUT_LIMIT: N_("The program printed too much. Look for a loop that never ends."),
    RunOutcome.DISK_LIMIT: N_("The program wrote too much to files."),
    RunOutcome.DRAWING_LIMIT: N_("The drawing has too many shapes, or its pictures are too large."),
    RunOutcome.UNSUPPORTED: N_("The program needs something that is not available here. It may be correct."),
    RunOutcome.NEEDS_INPUT: N_("The program kept asking for input after the input had ended."),
    RunOutcome.STACK_OVERFLOW: N_("The recursion is too deep. Check that it reaches its base case."),
}


def describe_outcome(outcome: RunOutcome) -> str:
    """Return a localised explanation for a student."""
    return _(_DESCRIPTIONS[outcome])


@dataclass(slots=True)
class RunResult:
    """How a run ended, and its events in order, except drawings and their pictures."""

    outcome: RunOutcome = RunOutcome.ERROR
    events: list[RunEvent] = field(default_factory=list)
    fuel_used: int = 0

    def text(self, *kinds: str) -> str:
        """Join the events of these kinds."""
        return "".join(event.text for event in self.events if event.kind in kinds)


class Sandbox:
    """Runs programs one at a time, replacing its subprocess when one has to be killed. Call `close`.

    Methods block. Other threads may use only `stop`, `lines` and `window_events`.

    Attributes:
        stop: Set it to cancel the current run and all later ones.
        lines: Input for an interactive run, with line endings. An empty string ends the input.
        window_events: Keys and clicks for an interactive run's turtle window.
    """

    def __init__(self, on_preparing: Callable[[str], object] = lambda _text: None) -> None:
        self.stop = threading.Event()
        self.lines: SimpleQueue[str] = SimpleQueue()
        self.window_events: deque[WindowEvent] = deque(maxlen=MAX_WINDOW_EVENTS)
        self._on_preparing = on_preparing
        self._process: LimitedProcess | None = None

    def close(self) -> None:
        """Kill the subprocess."""
        if self._process is not None:
            self._process.close()
            self._process.wait()  # until then it can still create files
            self._process = None

    def run(  # noqa: PLR0913
        self,
        files: ProgramFiles,
        script: str,
        *,
        mode: RunMode = "script",
        stdin: str = "",
        arguments: tuple[str, ...] = (),
        finished: tuple[str, ...] = (),
        provided: tuple[str, ...] = (),
        limits: RunLimits = TEST_LIMITS,
        on_events: Callable[[list[RunEvent]], object] = lambda _events: None,
        on_changes: Callable[[FileChanges], object] | None = None,
    ) -> RunResult:
        """Run `script` in a new interpreter, on a temporary copy of `files`. See `StartRun`.

        Args:
            files: A name that ends in a slash is an empty folder.
            on_changes: Gets what the program did to the copy, however the run ends.

        Raises:
            SandboxUnavailableError: This computer cannot run programs.
            ProcessCancelledError: `stop` was set.
        """
        process = self._start()
        result = RunResult()

        def receive(update: RunUpdate) -> None:
            result.events += (event for event in update.events if event.kind not in DRAWING_EVENTS)
            result.fuel_used = update.fuel_used
            on_events(update.events)

        try:
            with _scratch_folder(files, stdin) as folder:
                try:
                    start = StartRun(str(folder), mode, script, finished, limits, provided, arguments)
                    result.outcome = self._supervise(process, start, receive)
                except BaseException:
                    self.close()
                    raise
                finally:
                    if on_changes is not None:
                        on_changes(read_changes(folder / "work", files, provided, limits))
        except (OSError, ValueError, ResourceLimitError) as error:  # possibly the computer's fault
            result.outcome = RunOutcome.UNSUPPORTED
            receive(RunUpdate([RunEvent("stderr", str(error))]))
        return result

    def _start(self) -> LimitedProcess:
        if self._process is None or not self._process.is_alive:
            image = prepare_image(self._on_preparing, self.stop)
            remove_abandoned_folders()
            try:
                self._process = take_process(image)
                self._process.call(b"")
            except (OSError, ResourceLimitError) as error:
                raise SandboxUnavailableError(
                    _("The Python sandbox could not start."),
                    location=str(image),
                    hint=_("Close other programs and try again. If that fails, install LMS Desktop again."),
                ) from error
        return self._process

    def _supervise(
        self, process: LimitedProcess, start: StartRun, receive: Callable[[RunUpdate], None]
    ) -> RunOutcome:
        limits = start.limits
        timer = ProcessTimer(process.pid)
        initial_size, initial_count = _folder_usage(start.folder)
        # A file that is deleted while open still takes space, so count the subprocess's writes too.
        write_limit = _bytes_written(process.pid) + _MAX_REWRITES * limits.disk
        request: StartRun | PollRun = start
        while not self.stop.is_set():
            response = process.call(msgspec.msgpack.encode(request))
            update = msgspec.msgpack.decode(response, type=RunUpdate)
            receive(update)
            write_limit += len(response)
            size, count = _folder_usage(start.folder)
            is_full = size - initial_size > limits.disk or count - initial_count > limits.files
            if is_full or _bytes_written(process.pid) > write_limit:
                self.close()
                return RunOutcome.DISK_LIMIT
            if update.outcome:
                return update.outcome
            if update.has_used_window:
                timer.restart()
            if timer.has_reached(limits.wall_s):
                self.close()
                return RunOutcome.TIMEOUT
            line = None
            if any(event.kind == "read" for event in update.events):
                line = self._next_line()
                timer.skip()
            request = PollRun(
                line, tuple(self.window_events.popleft() for _n in range(len(self.window_events)))
            )
        raise ProcessCancelledError

    def _next_line(self) -> str:
        while not self.stop.is_set():
            with suppress(Empty):
                return self.lines.get(timeout=0.1)
        raise ProcessCancelledError


@contextmanager
def _scratch_folder(files: ProgramFiles, stdin: str) -> Iterator[Path]:
    folder = Path(tempfile.mkdtemp(prefix=f"{_FOLDER_PREFIX}{os.getpid()}-"))
    try:
        (folder / "stdin").write_bytes(stdin.encode())
        for name in ("work", "tmp"):
            (folder / name).mkdir()
        for name, data in files.items():
            parsed = PureWindowsPath(name)  # splits at either kind of slash
            if parsed.anchor or any(not part.strip(". ") for part in parsed.parts):
                raise ValueError(_("“{name}” is not a valid file name.").format(name=name))
            path = folder / "work" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if name.endswith("/"):
                path.mkdir(exist_ok=True)
            else:
                path.write_bytes(data)
        yield folder
    finally:
        _remove(folder)


def _remove(folder: Path) -> None:
    with suppress(RecursionError):  # very deeply nested folders
        filesystem.remove_folder(folder, ignore_errors=True)


def remove_abandoned_folders() -> None:
    """Delete the temporary folders, with students' unencrypted code, of apps that were killed in a run."""
    for folder in Path(tempfile.gettempdir()).glob(f"{_FOLDER_PREFIX}*"):
        with suppress(ValueError, OverflowError):
            if not psutil.pid_exists(int(folder.name.split("-")[2])):
                _remove(folder)


def _folder_usage(root: str) -> tuple[int, int]:
    """Return the bytes and entries under a folder, without following links."""
    size = 0
    count = 0
    pending = [root]
    while pending:
        with suppress(OSError), os.scandir(pending.pop()) as entries:
            for entry in entries:
                count += 1
                if entry.is_dir(follow_symlinks=False):
                    pending.append(entry.path)
                else:
                    size += os.lstat(entry).st_size  # on Windows, the listed size of an open file is stale
    return size, count


def _bytes_written(pid: int) -> int:
    try:
        counters = find_process(pid).io_counters()
    except psutil.Error, OSError, AttributeError, ValueError:  # not every system counts them
        return 0
    return int(getattr(counters, "write_chars", counters.write_bytes))
