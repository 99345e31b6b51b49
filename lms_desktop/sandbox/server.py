"""The sandbox subprocess. It holds no keys, and gives each run a new interpreter and one folder.

Do not set RLIMIT_AS here: each wasmtime store reserves 4 GiB of address space.
"""

import codecs
import errno
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from queue import SimpleQueue

import msgspec
from msgspec.structs import replace
from wasmtime import Store, WasiConfig
from wasmtime.component import Component, Linker

from lms_desktop.assessment.output_comparison import Comparison, sort_printed_sets
from lms_desktop.sandbox.drawing import DrawingLimitError
from lms_desktop.sandbox.engine import create_engine
from lms_desktop.sandbox.messages import PollRun, RunEvent, RunOutcome, RunUpdate, SpawnChild, StartRun
from lms_desktop.sandbox.window import GuestWindow
from lms_desktop.system.pipe_server import serve_requests

UPDATE_INTERVAL_S = 0.05
INTERACTIVE_UPDATE_INTERVAL_S = 0.02
"""Sets the frame rate of a drawing, and how long a key can wait."""
_STACK_BYTES = 16 << 20
_STARTUP_FUEL = 10**10
_MAX_REPORT_CHARS = 4 << 20
_EVENT_OVERHEAD = 100
_MIN_CHILD_OUTPUT = 1 << 20
_MOUNTS = {"/work": "work", "/tmp": "tmp", "/autograder/submission": "work", "/autograder/source": "work"}
"""Maps paths inside the sandbox to the run's subfolders. Tests for Gradescope expect /autograder."""


class _RunStoppedError(Exception):
    """Raised in a callback from WebAssembly to abort the sandboxed program, which cannot catch it."""


def _classify_difference(expected: str, actual: str) -> str:
    if Comparison().matches(expected, actual):
        return "digits"
    return "order" if sort_printed_sets(expected) == sort_printed_sets(actual) else ""


def _describe_zone(seconds: int) -> str:
    """Return this computer's offset from UTC at a time, whether it is summer time, and the zone's name."""
    try:
        local = time.localtime(seconds)
    except OSError, OverflowError, ValueError:  # Windows knows no time before 1970.
        local = time.localtime()
    return msgspec.json.encode([local.tm_gmtoff, local.tm_isdst, local.tm_zone]).decode()


def _join_output(events: list[RunEvent]) -> list[RunEvent]:
    """Merge consecutive lines of output, so that the app's work does not grow with their number."""
    joined = []
    for kind, group in groupby(events, lambda event: event.kind):
        if kind in ("stdout", "stderr"):
            joined.append(RunEvent(kind, "".join(event.text for event in group)))
        else:
            joined += group
    return joined


class _GuestRun:
    """Collects the events of one run, within its limits.

    Attributes:
        store: Holds the interpreter and its remaining fuel, while it runs.
    """

    stdin_name = "stdin"
    store: Store

    def __init__(self, request: StartRun) -> None:
        self.request = request
        self.events: SimpleQueue[RunEvent] = SimpleQueue()
        self.lines: SimpleQueue[str] = SimpleQueue()
        self.outcome: RunOutcome | None = None
        self.overflow_outcome = RunOutcome.STACK_OVERFLOW
        self.fuel_used = self.children = 0
        self.is_interactive = request.mode == "interactive"
        self.arguments = msgspec.structs.asdict(request)
        self.arguments |= {"folder": "/work", "has_local_time": self.is_interactive}
        self.window = GuestWindow(self.events.put)
        self.has_used_window = False
        self.done = threading.Event()
        self._output_left = request.limits.output
        self._reports_left = _MAX_REPORT_CHARS

    def stream(self, kind: str) -> Callable[[bytes], int | None]:
        decoder = codecs.getincrementaldecoder("utf-8")("replace")

        def write(data: bytes) -> int | None:
            if self._output_left > 0 and data:
                self.events.put(RunEvent(kind, decoder.decode(data[: self._output_left])))
            self._output_left -= len(data)
            if self._output_left >= 0:
                return None
            self.outcome = RunOutcome.OUTPUT_LIMIT
            return -errno.EIO

        return write

    def call(self, kind: str, text: str) -> str:
        match kind:
            case "difference":
                expected, actual = msgspec.json.decode(text, type=tuple[str, str])
                return _classify_difference(expected, actual)
            case "read" if self.is_interactive:
                self.events.put(RunEvent(kind, ""))
                return self.lines.get()
            case "prompt":
                self.stream(kind)(text.encode())
            case "deep_recursion":
                self.overflow_outcome = RunOutcome.UNSUPPORTED
            case "stop":
                self.outcome = self.outcome or RunOutcome(text)
            case "zone" if self.arguments["has_local_time"]:
                return _describe_zone(int(text))
            case "drawing" | "picture" | "window" if self.is_interactive and not self.outcome:
                return self._use_window(kind, text)
            case "collected" | "started" | "result" | "ties" | "unavailable" | "different" | "ignored":
                self._report(kind, text)
        if self.outcome:
            raise _RunStoppedError
        return ""

    def _report(self, kind: str, text: str) -> None:
        self._reports_left -= len(text) + _EVENT_OVERHEAD
        if self._reports_left < 0:
            self.outcome = RunOutcome.OUTPUT_LIMIT
        else:
            self.events.put(RunEvent(kind, text))

    def _use_window(self, kind: str, text: str) -> str:
        # A game runs for as long as someone plays it, and the user can see that it is not stuck.
        self.store.set_fuel(self.request.limits.fuel)
        self.has_used_window = True
        try:
            return self.window.call(kind, text)
        except DrawingLimitError:
            self.outcome = RunOutcome.DRAWING_LIMIT
            raise _RunStoppedError from None


class _ChildRun(_GuestRun):
    """A Python subprocess that the sandboxed program started.

    It shares the parent's folder and instruction budget, and its output is returned to the parent.
    """

    stdin_name = "child-stdin"

    def __init__(self, parent: _GuestRun, spawn: SpawnChild) -> None:
        limits = replace(parent.request.limits, fuel=parent.store.get_fuel())
        super().__init__(replace(parent.request, mode="child", limits=limits))
        self.arguments |= {"child": replace(spawn, stdin=""), "seed": parent.children}
        self.arguments["has_local_time"] = parent.is_interactive
        self.stdout = bytearray()
        self.stderr = bytearray()
        self.status = 1
        self._parent = parent
        self._merge_stderr = spawn.merge_stderr

    def stream(self, kind: str) -> Callable[[bytes], int | None]:
        output = self.stderr if kind == "stderr" and not self._merge_stderr else self.stdout

        def write(data: bytes) -> int | None:
            if len(output) + len(data) > max(self.request.limits.output, _MIN_CHILD_OUTPUT):
                self.outcome = RunOutcome.OUTPUT_LIMIT
                return -errno.EIO
            output.extend(data)
            return None

        return write

    def call(self, kind: str, text: str) -> str:
        if kind in ("unavailable", "different"):
            return self._parent.call(kind, text)
        if kind == "exit":
            self.status = int(text) % 256
        return super().call(kind, text)


class SandboxServer:
    """Runs one program at a time on a thread, and answers polls meanwhile."""

    _run: _GuestRun

    def __init__(self, image: str) -> None:
        self._engine = create_engine()
        if os.name == "nt":  # Wine refuses the file mapping, and only Unix uses it for copy-on-write
            self._python = Component.deserialize(self._engine, Path(image).read_bytes())
        else:
            self._python = Component.deserialize_file(self._engine, image)
        self._linker = Linker(self._engine)
        self._linker.add_wasip2()
        with self._linker.root() as root:
            root.add_func("call", lambda _store, kind, text: self._on_call(kind, text))
        self._child: _ChildRun | None = None

    def handle(self, message: bytes) -> bytes:
        """Answer a `StartRun` or `PollRun` with a `RunUpdate`. An empty message checks for readiness."""
        if not message:
            return b"ready"
        request = msgspec.msgpack.decode(message, type=StartRun | PollRun)
        if isinstance(request, StartRun):
            self._run = _GuestRun(request)
            threading.Thread(target=self._execute, args=(self._run,), daemon=True).start()
        else:
            self._run.window.post(request.window_events)
            if request.line is not None:
                self._run.lines.put(request.line)
        run = self._run
        is_done = run.done.wait(INTERACTIVE_UPDATE_INTERVAL_S if run.is_interactive else UPDATE_INTERVAL_S)
        events = _join_output([run.events.get() for _event in range(run.events.qsize())])
        update = RunUpdate(events, run.outcome if is_done else None, run.fuel_used, run.has_used_window)
        run.has_used_window = False
        return msgspec.msgpack.encode(update)

    def _on_call(self, kind: str, text: str) -> str:
        if kind == "spawn":
            with ThreadPoolExecutor(1) as thread:  # a second interpreter needs its own stack
                return thread.submit(self._spawn, text).result()
        return (self._child or self._run).call(kind, text)

    def _spawn(self, request: str) -> str:
        if self._child is not None:
            return self._child.call("stop", RunOutcome.UNSUPPORTED)
        parent = self._run
        spawn = msgspec.json.decode(request, type=SpawnChild)
        parent.children += 1
        child = _ChildRun(parent, spawn)
        Path(parent.request.folder, child.stdin_name).write_bytes(spawn.stdin.encode("latin-1"))
        self._child = child
        try:
            self._execute(child)
        finally:
            self._child = None
        parent.store.set_fuel(parent.store.get_fuel() - child.fuel_used)
        outputs = (output.decode("latin-1") for output in (child.stdout, child.stderr))
        return msgspec.json.encode([child.outcome, child.status, *outputs]).decode()

    def _call_runner(self, store: Store, fuel: int, arguments: str) -> str:
        store.set_fuel(_STARTUP_FUEL)  # the cost of instantiating depends on the operating system
        function = self._linker.instantiate(store, self._python).get_func(store, "run")
        assert function is not None
        store.set_fuel(fuel)
        return str(function(store, arguments))

    def _execute(self, run: _GuestRun) -> None:
        request = run.request
        outcome = RunOutcome.ERROR
        with Store(self._engine) as store:
            run.store = store
            wasi = WasiConfig()  # grants no network, environment or other folders
            wasi.stdin_file = Path(request.folder, run.stdin_name)
            wasi.stdout_custom, wasi.stderr_custom = run.stream("stdout"), run.stream("stderr")
            for mount, name in _MOUNTS.items():
                wasi.preopen_dir(str(Path(request.folder, name)), mount)
            store.set_wasi(wasi)
            store.set_limits(memory_size=request.limits.memory)
            arguments = msgspec.json.encode(run.arguments).decode()
            try:
                answer = self._call_runner(store, request.limits.fuel, arguments)
                with suppress(ValueError):
                    outcome = RunOutcome(answer)
            except Exception as trap:
                if not store.get_fuel():
                    outcome = RunOutcome.TIMEOUT
                elif "stack exhausted" in str(trap):
                    outcome = run.overflow_outcome
            run.fuel_used = request.limits.fuel - store.get_fuel()
        run.outcome = run.outcome or outcome
        run.done.set()


def main(image: str) -> int:
    """Serve until stdin closes."""
    threading.stack_size(_STACK_BYTES)  # the main thread's stack is smaller than the guest's on Windows
    thread = threading.Thread(target=lambda: serve_requests(SandboxServer(image).handle))
    thread.start()
    thread.join()
    return 1
