"""The school of the UI tests: the demo's courses and people on real nodes, and windows on it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from lms_desktop.client import signin
from lms_desktop.client.courses.course import courses
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.questions import tutor
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.demo.seats import make_seats
from lms_desktop.views.frame.idle import system_clocks
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.preferences import Preferences
from tests.templates import Template
from tests.views.barrier import rendered

SEED_S = 300.0
SIZE = (1280, 800)
INTERVALS = Intervals(frame_debounce_ms=60)


async def _seed(school: DemoSchool) -> None:
    """Seed the school and let the tutor index it, so that a copy starts no worker to catch up."""
    school.indexing_s = SEED_S
    await school.seed(lambda _step: None)
    session = await session_of(school, "omar")
    for row in await courses(session):
        while (await tutor.state(session, course=row.course)).state != "ready":  # noqa: ASYNC110
            await asyncio.sleep(0.1)


SEEDED = Template("seeded", _seed)


async def session_of(school: DemoSchool, login: str) -> Session:
    """Sign somebody in on the first node, without a window."""
    seat, passphrase = school.seats[0], person(school, login).passphrase
    return await signin.sign_in(seat.link, login=login, passphrase=passphrase, user_data=seat.user_data)


async def add_nodes(school: DemoSchool, names: tuple[str, ...]) -> None:
    """Let new nodes join the school, and wait until all are voters."""
    seats = make_seats(school.folder, names)
    school.seats += seats
    await asyncio.gather(*(seat.restart() for seat in seats))
    session = await session_of(school, "ines")
    file = await machines.make_provisioning(session, destination=school.folder / "join.json")
    for seat in seats:
        await setup.join_school(seat.link, provisioning=file, timeout_s=SEED_S)
    await wait_for_voters(school.seats)


def open_window(
    school: DemoSchool,
    seat_name: str,
    size: tuple[int, int] = SIZE,
    intervals: Intervals = INTERVALS,
    clocks: Callable[[], tuple[float, float]] = system_clocks,
) -> AppWindow:
    """Open the app's window as `app.py` does. A seat without a node of its own shares the first one."""
    if any(seat.name == seat_name for seat in school.seats):
        seat = school.seat(seat_name)
        user_data = seat.user_data
    else:
        seat, user_data = school.seats[0], school.folder / seat_name / "user"
    window = AppWindow(user_data, Preferences(user_data), known=True, intervals=intervals, clocks=clocks)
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


async def sign_in(school: DemoSchool, window: AppWindow, login: str) -> None:
    """Sign in by the form, and wait until the window shows what any of the nodes had committed."""
    index = max([(await seat.status()).commit for seat in school.seats])
    view = window.sign_in_view
    view.login.setText(login)
    view.passphrase.setText(person(school, login).passphrase)
    view.enter.click()
    await rendered(window, index=index)
