"""Very long timers, and wall-clock timers across suspend and clock changes."""

import asyncio
import time
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from PySide6.QtCore import QEventLoop, QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.formatting import now_ms, set_cluster_clock_offset
from lms_desktop.school.deadlines import DAY, MINUTE, end_of_minute
from lms_desktop.views.screen.page import Page
from lms_desktop.views.shell import event_loop as app_loop
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.tasks import DeadlineTimer, TaskScope
from tests.views.runner import Runner, running_loop

CENTURY_S = 100 * 366 * 86_400.0


@pytest.fixture
def loop(themed_app: Any, request: pytest.FixtureRequest) -> Iterator[asyncio.AbstractEventLoop]:
    with running_loop(themed_app, longest_s=getattr(request, "param", app_loop.MAX_TIMER_S)) as loop:
        yield loop


def test_century_long_sleep_does_not_overflow(run: Runner) -> None:
    """The plain qasync loop raises OverflowError for a 25-day timer."""

    async def main() -> None:
        sleeping = asyncio.create_task(asyncio.sleep(CENTURY_S))
        async with asyncio.timeout(CENTURY_S):
            await asyncio.sleep(0.01)
        assert not sleeping.done()
        sleeping.cancel()

    run(main())


@pytest.mark.parametrize("loop", [0.02], indirect=True, ids=["timers of 20 ms"])
def test_chunked_timer_fires_on_time_and_can_be_cancelled(run: Runner) -> None:
    async def main() -> None:
        started_at = time.monotonic()
        asyncio.get_running_loop().call_later(0.05, pytest.fail, "a cancelled timer fired").cancel()
        assert await asyncio.sleep(0.15, "over") == "over"
        assert time.monotonic() - started_at >= 0.14

    run(main())


def test_tasks_that_wake_during_a_native_dialog_resume_in_order(run: Runner) -> None:
    """Like Windows' print dialog, the nested loop delivers timers while a task is in the middle of a step."""
    order = []

    async def note(name: str) -> None:
        order.append(name)

    async def main() -> None:
        others = [asyncio.create_task(note(name)) for name in ("first", "second")]
        dialog = QEventLoop()
        QTimer.singleShot(50, dialog.quit)
        dialog.exec()
        order.append("closed")
        await asyncio.gather(*others)

    run(main())
    assert order == ["closed", "first", "second"]


def test_a_task_stops_counting_as_running_with_its_last_step(run: Runner) -> None:
    """Otherwise a request that comes just afterwards is left for a task that has already ended."""

    async def main() -> bool:
        tasks = TaskScope(Notifier())
        ended = asyncio.Event()

        async def work() -> None:
            ended.set()

        tasks.start(work(), key="work")
        await ended.wait()
        return tasks.is_running("work")

    assert run(main()) is False


def test_wall_clock_timer_fires_after_clock_jump(themed_app: Any, qtbot: Any, run: Runner) -> None:
    """A monotonic timer would miss a suspend or a clock change."""
    parent, fired_at = QWidget(), []
    qtbot.addWidget(parent)
    timer = DeadlineTimer(parent, lambda: fired_at.append(now_ms()), poll_ms=10)
    date = now_ms() + 100 * 366 * DAY
    timer.set_deadline(date)
    run(asyncio.sleep(0.05))
    assert not fired_at
    assert timer.isActive()
    set_cluster_clock_offset(100 * 366 * DAY)
    run.until(lambda: fired_at)
    assert fired_at[0] >= date
    assert not timer.isActive()


class DuePage(Page):
    """A page that counts its loads and schedules a refresh at its due dates."""

    def __init__(self, due: int) -> None:
        super().__init__(SimpleNamespace(session=None, messages=Notifier()))
        self.due = due
        self.loads = 0

    async def load(self) -> None:
        self.loads += 1
        self.refresh_after([self.due, self.due + DAY, self.due - DAY])


def test_page_reloads_when_due_date_passes(themed_app: Any, qtbot: Any, run: Runner) -> None:
    due = now_ms() + 10 * MINUTE
    page = DuePage(due)
    qtbot.addWidget(page)
    page.refresh()
    run.until(lambda: page.is_loaded)
    assert page.loads == 1
    set_cluster_clock_offset(end_of_minute(due) - now_ms() - 200)
    page.refresh()
    run.until(lambda: page.loads == 3)
    assert now_ms() >= end_of_minute(due)
    page.close_page()
