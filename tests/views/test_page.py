"""What every screen shows until it is loaded: nothing, then that it loads, or why it cannot."""

import asyncio
from types import SimpleNamespace
from typing import Any

from PySide6.QtWidgets import QLabel

from lms_desktop.client.errors import NodeUnreachable
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.widgets import label
from tests.views.runner import Runner, find


class Waiting(Page):
    """Each load ends as it is told: by an error, or well."""

    def __init__(self) -> None:
        context: Any = SimpleNamespace(session=None, messages=Messages())
        super().__init__(context)
        self.ends: asyncio.Queue[Exception | None] = asyncio.Queue()
        self.set_content(label("The content"))

    async def load(self) -> None:
        if (error := await self.ends.get()) is not None:
            raise error

    def texts(self) -> list[str]:
        return [each.text() for each in self.findChildren(QLabel) if each.isVisible() and each.text()]


def test_a_screen_says_that_it_loads_and_why_it_cannot_and_is_tried_again(qtbot, run: Runner) -> None:
    page = Waiting()
    qtbot.addWidget(page)
    page.show()
    page.refresh()
    assert page.texts() == []
    run.until(lambda: page.texts() == ["Loading ..."])
    page.ends.put_nowait(NodeUnreachable("Nobody answers.", next_step="Wait a moment."))
    run.until(lambda: page.texts() == ["Nobody answers.", "Wait a moment."])
    page.activateWindow()
    run.until(page.isActiveWindow)
    find(page, "page.retry").setFocus()
    find(page, "page.retry").click()
    run.until(lambda: page.texts() == ["Loading ..."])
    page.ends.put_nowait(NodeUnreachable("Still nobody."))
    run.until(lambda: page.texts() == ["Still nobody."] and find(page, "page.retry").hasFocus())
    page.ends.put_nowait(None)
    find(page, "page.retry").click()
    run.until(lambda: page.texts() == ["The content"])
