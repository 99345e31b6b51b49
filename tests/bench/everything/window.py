"""Times one role's steps in a real window, and prints a JSON line for each selected one."""

import asyncio
import atexit
import gc
import json
import os
import resource
import signal
import sys
import time
from collections import Counter
from collections.abc import Collection
from contextlib import closing, suppress
from importlib.util import find_spec
from inspect import isawaitable
from pathlib import Path
from types import CodeType, FrameType
from typing import Any

import psutil
from PySide6.QtCore import Qt, QTimer

from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.views.screen import page as page_module
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.sidebar import PAGES
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets import tasks
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import make_application, theme
from tests.bench.everything.steps import ROLES, Action, Step, open_dialogs, with_prerequisites
from tests.bench.school_year.school import SchoolYear
from tests.support.fast_kdf import derive_quickly, use_kdf

POLL_S = 0.1
IDLE_CPU_S = 0.004
"""What an idle window may use in `POLL_S`."""
SAMPLE_INTERVAL_S = 0.004


class Sampler:
    """Adds up the Qt thread's CPU time by function, if LMS_BENCH_PROFILE names a folder."""

    def __init__(self) -> None:
        self._totals = Counter[CodeType]()
        self._turn = Counter[CodeType]()
        self._longest_turn = Counter[CodeType]()
        self._last = time.thread_time()
        self._folder = os.environ.get("LMS_BENCH_PROFILE")
        if self._folder:
            signal.signal(signal.SIGPROF, self._sample)
            signal.setitimer(signal.ITIMER_PROF, SAMPLE_INTERVAL_S, SAMPLE_INTERVAL_S)
            atexit.register(signal.setitimer, signal.ITIMER_PROF, 0)

    def _sample(self, _signal: int, frame: FrameType | None) -> None:
        now = time.thread_time()
        codes = set()
        while frame:
            codes.add(frame.f_code)
            frame = frame.f_back
        for code in codes:
            self._turn[code] += now - self._last
        self._last = now

    def start_step(self) -> None:
        self._totals = Counter()
        self._turn = Counter()

    def end_turn(self, *, is_longest: bool) -> None:
        """Call this after each turn of the event loop."""
        turn = self._turn
        self._turn = Counter()
        self._totals.update(turn)
        if is_longest:
            self._longest_turn = turn

    def save(self, name: str, requests: Counter[str]) -> None:
        """Write a step's requests and profile to NAME, and the profile of its longest stall to NAME.stall."""
        if self._folder:
            Path(self._folder).mkdir(parents=True, exist_ok=True)
            Path(self._folder, name).write_text(f"{requests.most_common()}\n{_format_profile(self._totals)}")
            Path(self._folder, f"{name}.stall").write_text(_format_profile(self._longest_turn))


def _format_profile(seconds: Counter[CodeType]) -> str:
    return "".join(
        f"{1000 * total:7.0f} {'/'.join(Path(code.co_filename).parts[-2:])}:{code.co_qualname}\n"
        for code, total in seconds.most_common(150)
    )


class TimedWindow:
    """The app's window, with counters for what it does.

    Attributes:
        ids: The IDs of the school's records, by the names that its builder or a step gave them.
        figures: Further results of the current step.
    """

    def __init__(self, folder: Path, node: DemoNode, node_pid: int, role: str) -> None:
        self.folder = folder
        self.ids: dict[object, Any] = json.loads((folder / "ids.json").read_text())
        self.figures: dict[str, int] = {}
        self._role = role
        self._node = psutil.Process(node_pid)
        self._own = psutil.Process()
        self._requests = Counter[str]()
        self._unwraps = 0
        self._tasks: list[asyncio.Task[Any]] = []
        self._timers: list[tasks.ReloadTimer] = []
        self._stall_s = 0.0
        self._last_beat = time.thread_time()
        self._gc_s = self._gc_started = 0.0
        self._sampler = Sampler()
        gc.callbacks.append(self._on_gc)
        self._count_work(node)
        self._watch_tasks()
        self.window = AppWindow(node.user_data, Preferences(node.user_data), has_school=True)
        self.window.resize(1366, 768)
        self.window.show()
        self._heartbeat = QTimer(interval=10, timerType=Qt.TimerType.PreciseTimer)
        self._heartbeat.timeout.connect(self._beat)
        self._heartbeat.start()

    @property
    def page(self) -> Any:
        return self.window.shell.page.innermost

    @property
    def session(self) -> Session:
        return self.window.shell.session

    def _count_work(self, node: DemoNode) -> None:
        call = node.link.call
        decrypt_box = EncryptionKey.decrypt_box

        async def count_request(request: Any, **options: Any) -> object:
            self._requests[getattr(request, "name", type(request).__name__)] += 1
            return await call(request, **options)

        def count_unwrap(key: EncryptionKey, box: bytes) -> bytes:
            self._unwraps += 1
            return decrypt_box(key, box)

        node.link.call = count_request
        EncryptionKey.decrypt_box = count_unwrap

    def _watch_tasks(self) -> None:
        start = tasks.TaskScope.start
        start_latest = tasks.LatestTask.start
        schedule = tasks.ReloadTimer.schedule
        tasks.TaskScope.start = lambda *a, **k: self._tasks.append(task := start(*a, **k)) or task
        tasks.LatestTask.start = lambda own, work: start_latest(own, work) or self._tasks.append(own._task)
        tasks.ReloadTimer.schedule = lambda timer: self._timers.append(timer) or schedule(timer)
        page_module.LOADING_INDICATOR_DELAY_MS = 10**8  # Its animation would cost more on a busy computer.

    def _on_gc(self, phase: str, _info: object) -> None:
        if phase == "start":
            self._gc_started = time.thread_time()
        else:
            self._gc_s += time.thread_time() - self._gc_started

    def _beat(self) -> None:
        now = time.thread_time()
        self._sampler.end_turn(is_longest=now - self._last_beat > self._stall_s)
        self._stall_s = max(self._stall_s, now - self._last_beat)
        self._last_beat = now

    def _cpu_seconds(self) -> dict[str, float]:
        app = time.process_time()
        children = sum(self._own.cpu_times()[2:4])
        for child in self._own.children(recursive=True):
            with suppress(psutil.Error):
                children += sum(child.cpu_times()[:4])
        return {"app_ms": app, "node_ms": sum(self._node.cpu_times()[:2]), "children_ms": children}

    def _is_busy(self) -> bool:
        self._tasks[:] = [task for task in self._tasks if not task.done()]
        self._timers[:] = [timer for timer in self._timers if tasks.isValid(timer) and timer.isActive()]
        return bool(self._tasks or self._timers)

    async def _run_until_idle(self, action: Action, quiet_s: float) -> None:
        if isawaitable(result := action(self)):
            await result
        active_at = time.monotonic()
        while time.monotonic() < active_at + quiet_s:
            requests = self._requests.total()
            was_busy = self._is_busy()
            used = time.process_time()
            await asyncio.sleep(POLL_S)
            if self._requests.total() != requests or time.process_time() > used + IDLE_CPU_S:
                active_at = time.monotonic()
            elif not (was_busy or self._is_busy()):
                return
        self._tasks.clear()

    async def time(self, step: Step) -> dict[str, int]:
        """Run a step until the window is idle, and return its figures. Raises if it displays an error."""
        for dialog in open_dialogs() if step.page else ():
            dialog.reject()
        if step.prepare is not None:
            await self._run_until_idle(step.prepare, step.quiet_s)
        earlier_messages = len(self.window.messages.history)
        before = self._cpu_seconds()
        self._sampler.start_step()
        self._requests.clear()
        self.figures.clear()
        self._unwraps = 0
        self._stall_s = self._gc_s = 0.0
        self._last_beat = time.thread_time()
        for _number in range(step.times):
            await self._run_until_idle(step.action, step.quiet_s)
        stall_s = self._stall_s
        after = self._cpu_seconds()
        self._sampler.save(f"{self._role}_{step.name}", self._requests)
        messages = list(self.window.messages.history)[earlier_messages:]
        assert not any(message.is_persistent for message in messages), (step.name, messages)
        assert not step.page or self.window.shell.page.is_loaded, step.name
        parts = {name: round(1000 * (after[name] - before[name]) / step.times) for name in after}
        return {
            "ms": sum(parts.values()),
            **parts,
            **self.figures,
            "stall_ms": round(1000 * stall_s),
            "gc_ms": round(1000 * self._gc_s / step.times),
            "requests": self._requests.total() // step.times,
            "unwraps": self._unwraps // step.times,
            "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024,
        }

    async def enter_credentials(self, username: str) -> None:
        view = self.window.sign_in_view
        while not view.isVisible() or self.window.tasks.running:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        view.username.setText(username)
        view.passphrase.setText(SchoolYear.load(self.folder).passphrases[username])


async def measure(role: str, folder: Path, node_pid: int, selected: Collection[str]) -> None:
    with closing(DemoNode("leader", folder / "leader", 0, 0, ())) as node:  # Only its client is used.
        app = TimedWindow(folder, node, node_pid, role)
        app.window.start(node.link)
        has_page = True
        try:
            for step in with_prerequisites(ROLES[role], selected):
                if step.page:
                    has_page = step.page in PAGES  # An earlier build may lack it.
                if has_page and (not step.needs or find_spec(f"lms_desktop.client.{step.needs}")):
                    figures = await app.time(step)
                    if step.name in selected:
                        print(json.dumps({"step": step.name, **figures}), flush=True)
        finally:
            await app.window.shutdown()


if __name__ == "__main__":
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
    use_kdf(derive_quickly)
    loop = QtEventLoop(make_application())
    theme.apply("light")
    asyncio.set_event_loop(loop)
    with loop:
        loop.run_until_complete(measure(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]))
