"""Signs in and opens one role's pages in a real window, and prints the metrics of `pages` as JSON."""

import asyncio
import json
import os
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import psutil

from lms_desktop.demo.content.people import PASSPHRASE
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.views.screen import page as page_module
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import make_application, theme

USERNAMES = {"student": "mia", "teacher": "omar", "administrator": "ines"}
DASHBOARDS = {"student": "student", "teacher": "instructor", "administrator": "administrator"}
POLL_S = 0.1
TIMEOUT_S = 600


def plan_visit(role: str, course: int, assignment: int) -> dict[str, Route]:
    """Return the pages to open, by the name of their metrics."""
    if role == "administrator":
        return {"people": Route("people")}
    if role == "teacher":
        keys = {"course": course, "gradebook": course, "grading": assignment, "attendance": course}
        return {name: Route(name, key) for name, key in (keys | {"staff_questions": 0}).items()}
    repeated = [Route("course", course), Route("assignment", assignment), Route("grades")]
    routes = [*repeated, Route("ask", course), Route("questions"), Route("calendar")]
    return {route.name: route for route in routes} | {f"{route.name}_again": route for route in repeated}


class CountingWindow:
    """A window whose requests to the node are counted."""

    def __init__(self, node: DemoNode, node_pid: int) -> None:
        self.metrics: dict[str, float] = {}
        self._requests = 0
        self._node_process = psutil.Process(node_pid)
        self._call = node.link.call
        self.window = AppWindow(node.user_data, Preferences(node.user_data), has_school=True)
        self.window.resize(1366, 768)
        self.window.show()

    async def call(self, *args: Any, **kwargs: Any) -> object:
        self._requests += 1
        return await self._call(*args, **kwargs)

    async def sign_in(self, username: str) -> None:
        view = self.window.sign_in_view
        await self._wait_until(lambda: view.isVisible() and not self.window.tasks.running)
        view.username.setText(username)
        view.passphrase.setText(PASSPHRASE.text)
        await self._measure("sign_in", view.sign_in_button.click)

    async def open_page(self, name: str, route: Route) -> None:
        assert self.window.shell is not None
        await self._measure(name, partial(self.window.shell.navigate, route))

    async def _measure(self, name: str, action: Callable[[], object]) -> None:
        requests = self._requests
        started = self._cpu_ms()
        action()
        await self._wait_until(self._is_idle)
        self.metrics[f"{name}_ms"] = self._cpu_ms() - started
        self.metrics[f"{name}_requests"] = self._requests - requests

    def _cpu_ms(self) -> float:
        return 1000 * (time.process_time() + sum(self._node_process.cpu_times()[:2]))

    def _is_idle(self) -> bool:
        shell = self.window.shell
        if shell is None or shell.page is None:
            return False
        page = shell.page.innermost
        is_busy = any(owner.tasks.running for owner in (self.window, shell, shell.page, page))
        is_reload_due = shell._refresh_debouncer.isActive() or page._reload_timer.isActive()
        return page.is_loaded and page.isVisible() and not is_busy and not is_reload_due

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        """Wait until `condition` holds at both ends of an interval without a request."""
        while True:
            requests = self._requests
            held_before = condition()
            await asyncio.sleep(POLL_S)
            if held_before and condition() and self._requests == requests:
                return


async def measure(role: str, folder: Path, node_pid: int, course: int, assignment: int) -> dict[str, float]:
    routes = plan_visit(role, course, assignment)
    with closing(DemoNode(folder.name, folder, 0, 0, ())) as node:  # Only its client is used.
        app = CountingWindow(node, node_pid)
        with (
            patch.object(node.link, "call", app.call),
            # The indicator's animation would cost more on a busy computer.
            patch.object(page_module, "LOADING_INDICATOR_DELAY_MS", 1000 * TIMEOUT_S),
        ):
            app.window.start(node.link)
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    await app.sign_in(USERNAMES[role])
                    for name, route in routes.items():
                        await app.open_page(name, route)
                await app.open_page("dashboard", Route(DASHBOARDS[role]))
                errors = [message.text for message in app.window.messages.history if message.is_persistent]
            finally:
                await app.window.shutdown()
    assert not errors, errors
    return app.metrics | {
        f"pages_{unit}": sum(app.metrics[f"{name}_{unit}"] for name in routes) for unit in ("ms", "requests")
    }


def main() -> None:
    role, folder, *numbers = sys.argv[1:]
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
    loop = QtEventLoop(make_application())
    theme.apply("light")
    asyncio.set_event_loop(loop)
    with loop:
        print(json.dumps(loop.run_until_complete(measure(role, Path(folder), *map(int, numbers)))))


if __name__ == "__main__":
    main()
