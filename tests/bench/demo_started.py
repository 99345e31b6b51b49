"""An instrumented `lms-desktop demo` that signs in on the first machine as soon as possible.

Prints JSON lines with Unix times: `chooser` (launcher painted), `whole` (school seeded), and the milestones
that the instrumented app reports. Exits after the last one.
"""

from __future__ import annotations

import json
import sys
import time
from typing import TYPE_CHECKING, Any

from lms_desktop.cli import demo
from lms_desktop.demo.school import DemoSchool

if TYPE_CHECKING:
    from PySide6.QtWidgets import QWidget

POLL_INTERVAL_MS = 5


class InstrumentedSchool(DemoSchool):
    """A demo school that reports when it has been seeded."""

    is_seeded = False

    async def seed(self, *arguments: Any) -> None:
        await super().seed(*arguments)
        self.is_seeded = True
        report_milestone("whole")


def report_milestone(name: str) -> None:
    """Print a milestone with the current time."""
    print(json.dumps({name: time.time()}), flush=True)


def run_gui(school: DemoSchool) -> int:
    """Open the demo launcher with instrumentation."""
    from lms_desktop.app import run_demo
    from lms_desktop.demo import launcher

    original = launcher.DemoLauncherWindow

    def create_window(school: DemoSchool) -> QWidget:
        window = original(school)
        _watch(window)
        return window

    vars(launcher)["DemoLauncherWindow"] = create_window
    vars(launcher)["subprocess_command"] = lambda *arguments: [
        sys.executable,
        "-m",
        "tests.bench.app_started",
        *arguments,
    ]
    return run_demo(school)


def _watch(window: Any) -> None:
    from PySide6.QtCore import QEvent, QObject, QTimer

    machine = window.cards[0]

    class Painted(QObject):
        def eventFilter(self, watched: QObject, event: QEvent) -> bool:  # noqa: N802, Qt's name
            if event.type() == QEvent.Type.Paint:
                window.removeEventFilter(self)
                QTimer.singleShot(0, self, on_painted)
            return False

    def on_painted() -> None:
        report_milestone("chooser")
        poll_timer.start()

    def on_poll() -> None:
        if machine.open_button.isEnabled() and window.school.people:
            poll_timer.stop()
            person = window.school.people[0]
            machine.open_button.click()
            machine.window_process.write(f"{person.username}\n{person.passphrase}\n\n".encode())
            machine.window_process.finished.connect(exit_timer.start)

    def on_end() -> None:
        if window.school.is_seeded:
            exit_timer.stop()
            window.close()

    poll_timer, exit_timer = (
        QTimer(window, interval=POLL_INTERVAL_MS),
        QTimer(window, interval=POLL_INTERVAL_MS),
    )
    poll_timer.timeout.connect(on_poll)
    exit_timer.timeout.connect(on_end)
    window.installEventFilter(Painted(window))


if __name__ == "__main__":
    vars(demo)["DemoSchool"] = InstrumentedSchool
    sys.exit(demo.main(sys.argv[1:], run_gui))
