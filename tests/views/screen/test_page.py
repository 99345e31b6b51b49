"""The loading and error states that all pages share."""

import asyncio
from types import SimpleNamespace
from typing import Any

from PySide6.QtWidgets import QLabel

from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.notifications import Notifier
from tests.views.runner import Runner, find


class ScriptedPage(Page):
    """A page whose loads succeed or fail as queued in `results`."""

    def __init__(self) -> None:
        context: Any = SimpleNamespace(session=None, messages=Notifier())
        super().__init__(context)
        self.results: asyncio.Queue[Exception | None] = asyncio.Queue()
        self.set_content(label("The content"))

    async def load(self) -> None:
        if (error := await self.results.get()) is not None:
            raise error

    def texts(self) -> list[str]:
        return [child.text() for child in self.findChildren(QLabel) if child.isVisible() and child.text()]


def test_page_shows_loading_then_error_and_can_retry(qtbot, run: Runner) -> None:
    page = ScriptedPage()
    qtbot.addWidget(page)
    page.show()
    page.refresh()
    assert page.texts() == []
    run.until(lambda: page.texts() == ["Loading ..."])
    page.results.put_nowait(NodeUnreachableError("Nobody answers.", hint="Try again in a moment."))
    run.until(lambda: page.texts() == ["Nobody answers.", "Try again in a moment."])
    page.activateWindow()
    run.until(page.isActiveWindow)
    find(page, "page.retry").setFocus()
    find(page, "page.retry").click()
    run.until(lambda: page.texts() == ["Loading ..."])
    page.results.put_nowait(NodeUnreachableError("Still nobody."))
    run.until(lambda: page.texts() == ["Still nobody."] and find(page, "page.retry").hasFocus())
    page.results.put_nowait(None)
    find(page, "page.retry").click()
    run.until(lambda: page.texts() == ["The content"])
