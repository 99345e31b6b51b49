"""Waits of the app: however long, and for a date, over which the computer may sleep or have its clock set."""

import asyncio
import time
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from PySide6.QtWidgets import QWidget

from lms_desktop.school.deadlines import DAY, MINUTE, over_at
from lms_desktop.views.frame import loop as app_loop
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.formats import follow_class, now_ms
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tasks import Until
from tests.views.runner import Runner, running_loop

CENTURY_S = 100 * 366 * 86_400.0


@pytest.fixture
def loop(dressed: Any, request: pytest.FixtureRequest) -> Iterator[asyncio.AbstractEventLoop]:
    with running_loop(dressed, longest_s=getattr(request, "param", app_loop.LONGEST_S)) as loop:
        yield loop


def test_a_wait_of_a_century_is_one(run: Runner) -> None:
    """qasync's own loop ends one of 25 days with an OverflowError."""

    async def main() -> None:
        sleeping = asyncio.create_task(asyncio.sleep(CENTURY_S))
        async with asyncio.timeout(CENTURY_S):
            await asyncio.sleep(0.01)
        assert not sleeping.done()
        sleeping.cancel()

    run(main())


@pytest.mark.parametrize("loop", [0.02], indirect=True, ids=["timers of 20 ms"])
def test_a_long_wait_ends_in_its_time(run: Runner) -> None:
    async def main() -> None:
        began = time.monotonic()
        asyncio.get_running_loop().call_later(0.05, pytest.fail, "it was cancelled").cancel()
        assert await asyncio.sleep(0.15, "over") == "over"
        assert time.monotonic() - began >= 0.14

    run(main())


def test_a_date_comes_when_the_clock_says_so(dressed: Any, qtbot: Any, run: Runner) -> None:
    """The computer slept, or its clock was set: no timer knows of it."""
    parent, came = QWidget(), []
    qtbot.addWidget(parent)
    until = Until(parent, lambda: came.append(now_ms()), poll_ms=10)
    date = now_ms() + 100 * 366 * DAY
    until.wait(date)
    run(asyncio.sleep(0.05))
    assert not came
    assert until.isActive()
    follow_class(100 * 366 * DAY)
    run.until(lambda: came)
    assert came[0] >= date
    assert not until.isActive()


class DuePage(Page):
    """Shows what is due."""

    def __init__(self, due: int) -> None:
        super().__init__(SimpleNamespace(session=None, messages=Messages()))
        self.due = due
        self.loads = 0

    async def load(self) -> None:
        self.loads += 1
        self.refresh_after([self.due, self.due + DAY, self.due - DAY])


def test_a_page_loads_again_once_something_on_it_is_overdue(dressed: Any, qtbot: Any, run: Runner) -> None:
    due = now_ms() + 10 * MINUTE
    page = DuePage(due)
    qtbot.addWidget(page)
    page.refresh()
    run.until(lambda: page.loaded)
    assert page.loads == 1
    follow_class(over_at(due) - now_ms() - 200)
    page.refresh()
    run.until(lambda: page.loads == 3)
    assert now_ms() >= over_at(due)
    page.close_page()
