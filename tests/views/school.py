"""A real, seeded school for the views: three node processes, two courses, people of each role."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from PySide6.QtWidgets import QAbstractButton, QFileDialog

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.reading.pdf_pages import PdfPages
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.preferences import Preferences

SEED_S = 300.0
SIZE = (1280, 800)


@contextmanager
def seeded_school(run: Callable[..., Any], folder: Path) -> Iterator[DemoSchool]:
    """The demo's school, alive until the block ends."""
    school = DemoSchool(folder)
    try:
        run(school.seed(lambda _: None), timeout_s=SEED_S)
        yield school
    finally:
        school.close()


def open_window(school: DemoSchool, seat_name: str, size: tuple[int, int] = SIZE) -> AppWindow:
    """The app's window at one seat, as `app.py` opens it."""
    seat = school.seat(seat_name)
    window = AppWindow(seat.user_data, Preferences(seat.user_data), known=True)
    window.resize(*size)
    window.show()
    window.begin(seat.link)
    return window


def person(school: DemoSchool, login: str) -> Any:
    """Somebody of the school, with their passphrase."""
    return next(person for person in school.people if person.login == login)


def page_of(window: AppWindow) -> Page:
    """The screen that a signed-in window shows."""
    assert window.shell is not None
    assert window.shell.page is not None
    return window.shell.page


def settled(window: AppWindow) -> bool:
    """True once the screen is loaded and nothing more is under way in the window."""
    if window.tasks.running or window.shell is None or _click_is_due(window):
        return False
    page = page_of(window)
    drawn = all(view.drawn for view in window.findChildren(PdfPages) if view.isVisible())
    return drawn and page.loaded and not page.tasks.running and not window.shell.tasks.running


def _click_is_due(window: AppWindow) -> bool:
    """Alt and its letter hold a button down for 100 ms, then click it. A file dialog has one always down."""
    buttons = window.findChildren(QAbstractButton)
    return any(button.isDown() and not isinstance(button.window(), QFileDialog) for button in buttons)


async def quiet(condition: Callable[[], bool], *, timeout_s: float = 60.0) -> None:
    """Wait until `condition()` holds at three looks in a row, so that late refreshes are in."""
    seen = 0
    async with asyncio.timeout(timeout_s):
        while True:
            seen = seen + 1 if condition() else 0
            if seen == 3:
                return
            await asyncio.sleep(0.05)


async def sign_in(school: DemoSchool, window: AppWindow, login: str) -> None:
    """Sign in by the form."""
    view = window.sign_in_view
    view.login.setText(login)
    view.passphrase.setText(person(school, login).passphrase)
    view.enter.click()
    await quiet(lambda: settled(window))
