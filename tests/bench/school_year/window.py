"""Measures one user's real window on the guest, in a new process, and prints the metrics as JSON."""

import asyncio
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from PySide6.QtWidgets import QTableView

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.signin import signin
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.shell import Shell
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import make_application, theme
from tests.bench.school_year.school import TIMEOUT_S, SchoolYear, YearCourse, commit, cpu_ms, sign_submission
from tests.support.fast_kdf import derive_quickly, use_kdf

SUBMISSIONS = 5
POLL_S = 0.05


class MeasuredWindow:
    def __init__(self, folder: Path, guest_pid: int) -> None:
        self._folder = folder
        self._guest_pid = guest_pid
        self._year = SchoolYear.load(folder)
        user_data = folder / "guest" / "user"
        self.window = AppWindow(user_data, Preferences(user_data), has_school=True)
        self.window.resize(1366, 768)
        self.window.show()

    async def measure_student(self, leader_pid: int) -> dict[str, float]:
        leader_ms = cpu_ms(leader_pid)
        sign_in_ms = await self._sign_in("pupil0")
        return {"sign_in_ms": sign_in_ms, "sign_in_leader_ms": cpu_ms(leader_pid) - leader_ms}

    async def measure_day(self, username: str, page: str) -> dict[str, float]:
        """Return the CPU time of signing in, with its background work, and then of opening `page`."""
        await _until(lambda: self.window.sign_in_view.isVisible() and not self.window.tasks.running)
        started = self._cpu_ms()
        await self._sign_in(username)
        signed_in = self._cpu_ms()
        self._shell.navigate(Route(page, self._year.courses[-1].course if page == "gradebook" else 0))
        await _until(lambda: self._page.is_loaded)
        await self._settle()
        return {"sign_in": signed_in - started, page: self._cpu_ms() - signed_in}

    async def measure_gradebook(self) -> dict[str, float]:
        own = self._year.courses[-1]
        await self._sign_in(own.instructor)
        started = self._cpu_ms()
        self._shell.navigate(Route("gradebook", own.course))
        await _until(lambda: any(map(_shows_grades, self._shell.findChildren(QTableView))), poll_s=0.01)
        self.window.repaint()
        return {"gradebook_first_screen_ms": self._cpu_ms() - started}

    async def measure_lecturer(self) -> dict[str, float]:
        unrelated, *_, own = self._year.courses
        metrics, started = await self.measure_gradebook(), self._cpu_ms()
        await self._settle()
        metrics["gradebook_complete_ms"] = metrics["gradebook_first_screen_ms"] + self._cpu_ms() - started
        with closing(NodeClient(self._folder / "leader" / "machine", UNATTENDED)) as leader:
            leader.start()
            metrics |= await self._receive_submissions("gradebook", own, leader)
            metrics |= await self._receive_submissions("unrelated", unrelated, leader)
            self._shell.navigate(Route("course", own.course))
            return metrics | await self._receive_submissions("course", own, leader)

    @property
    def _shell(self) -> Shell:
        assert self.window.shell is not None
        return self.window.shell

    @property
    def _page(self) -> Page:
        assert self._shell.page is not None
        return self._shell.page.innermost

    def _cpu_ms(self) -> float:
        return 1000 * time.process_time() + cpu_ms(self._guest_pid)

    async def _sign_in(self, username: str) -> float:
        """Return the CPU time until Today is painted, after also waiting for background work."""
        window, view = self.window, self.window.sign_in_view
        await _until(lambda: view.isVisible() and not window.tasks.running)
        view.username.setText(username)
        view.passphrase.setText(self._year.passphrases[username])
        started = self._cpu_ms()
        view.sign_in_button.click()
        await _until(
            lambda: window.shell and (page := window.shell.page) and page.is_loaded and page.isVisible()
        )
        window.repaint()
        elapsed = self._cpu_ms() - started
        await self._settle()
        return elapsed

    async def _settle(self) -> None:
        """Wait until the window is idle. The UI tests' barrier would cost more CPU time than an update."""
        shell, page = self._shell, self._page
        timers = shell._refresh_debouncer, page._reload_timer
        await _until(
            lambda: (
                not (shell.tasks.running or page.tasks.running or any(timer.isActive() for timer in timers))
            )
        )
        await asyncio.sleep(POLL_S)  # painting

    async def _receive_submissions(
        self, name: str, course: YearCourse, leader: NodeClient
    ) -> dict[str, float]:
        machine, session, commands = (await leader.hello()).machine or 0, self._shell.session, []
        for username in course.roster[:SUBMISSIONS]:
            student = await signin.sign_in(
                leader,
                username=username,
                passphrase=self._year.passphrases[username],
                user_data=self._folder / "leader" / "user",
            )
            staff = await student.decryptor.staff_recipient(course.course, student.person.number)
            commands.append(sign_submission(student, course, staff, machine))
            student.sign_out()
        await self._settle()
        page = self._page
        with (
            patch.object(session.link, "query", wraps=session.link.query) as query,
            patch.object(page, "load", wraps=page.load) as load,
        ):
            started = self._cpu_ms()
            for command in commands:
                index = await commit(leader, self._folder, [command])
                while (await session.status()).applied < index:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
                await self._settle()
            return {
                f"{name}_submission_ms": (self._cpu_ms() - started) / SUBMISSIONS,
                f"{name}_submission_queries": query.call_count / SUBMISSIONS,
                f"{name}_submission_reloads": load.call_count,
            }


async def _until(condition: Callable[[], object], poll_s: float = POLL_S) -> None:
    await asyncio.sleep(poll_s)
    while not condition():  # noqa: ASYNC110
        await asyncio.sleep(poll_s)


def _shows_grades(table: QTableView) -> bool:
    """Return whether the first and last rows on screen both show a score."""
    model = table.model()
    if not table.isVisible() or not model.rowCount():
        return False
    return all(
        any(str(model.index(row, column).data())[:1].isdigit() for column in range(model.columnCount()))
        for row in (0, table.rowAt(table.viewport().height() - 1))
    )


async def _measure(folder: Path, role: str, guest_pid: int, leader_pid: int) -> dict[str, float]:
    with closing(NodeClient(folder / "guest" / "machine", UNATTENDED)) as link:
        link.start()
        guest = MeasuredWindow(folder, guest_pid)
        guest.window.start(link)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                if role == "gradebook":
                    return await guest.measure_gradebook()
                return await (
                    guest.measure_student(leader_pid) if role == "student" else guest.measure_lecturer()
                )
        finally:
            await guest.window.shutdown()


def print_metrics(measurement: Awaitable[dict[str, float]]) -> None:
    """Run a measurement on Qt's event loop, and print its result as JSON."""
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
    use_kdf(derive_quickly)
    loop = QtEventLoop(make_application())
    theme.apply("light")
    asyncio.set_event_loop(loop)
    with loop:
        print(json.dumps(loop.run_until_complete(measurement)))


if __name__ == "__main__":
    print_metrics(_measure(Path(sys.argv[1]), sys.argv[2], *map(int, sys.argv[3:])))
