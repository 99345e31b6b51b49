"""Page refreshes when changes arrive faster than the page loads."""

import asyncio
from types import SimpleNamespace
from typing import Any

from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.notifications import Notifier
from tests.views.runner import Runner


class SlowPage(Page):
    """A page whose load blocks until the test releases it."""

    reload_on = Changes.SUBMISSIONS

    def __init__(self, context: Any) -> None:
        super().__init__(context)
        self.loads_started = 0
        self.loads_finished = 0
        self.released = asyncio.Event()

    async def load(self) -> None:
        self.loads_started += 1
        await self.released.wait()
        self.loads_finished = self.loads_started


def test_changes_during_load_are_coalesced_into_one_reload(themed_app, qtbot, run: Runner) -> None:
    page = SlowPage(SimpleNamespace(session=None, messages=Notifier()))
    qtbot.addWidget(page)
    timeouts: list[int] = []
    page._reload_timer.timeout.connect(lambda: timeouts.append(page.loads_started))
    page.refresh()
    for change in range(1, 4):
        page.on_changes(ChangeSet.unscoped(Changes.SUBMISSIONS))
        run.until(lambda change=change: len(timeouts) >= change)
    assert page.loads_started == 1, "restarting the load would starve the page"
    page.released.set()
    run.until(lambda: page.loads_finished == 2)
    assert page.is_loaded
    run.until(lambda: not page.tasks.running)
    assert page.loads_started == 2, "the changes must cause a single reload"
    page.close_page()


def test_polling_lets_a_slow_load_finish(qtbot, run: Runner) -> None:
    page = SlowPage(SimpleNamespace(session=None, messages=Notifier()))
    qtbot.addWidget(page)
    page.refresh_if_idle()
    run.until(lambda: page.loads_started)
    page.refresh_if_idle()
    page.released.set()
    run.until(lambda: page.is_loaded)
    assert page.loads_started == 1
    page.close_page()
