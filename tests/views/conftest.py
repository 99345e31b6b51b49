"""What the tests of the views share: the dressed app, one asyncio loop on Qt's, and small helpers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from typing import TypeVar

import pytest
from PySide6.QtWidgets import QApplication, QWidget
from pytestqt import plugin
from pytestqt.qtbot import QtBot

from lms_desktop.demo import school as demo
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.frame.loop import Loop
from lms_desktop.views.widgets.theme import make_application, theme
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.school import seeded_school

T = TypeVar("T")

# Between a test's phases pytest-qt would let tasks of the app go on outside of their loop, where they fail.
plugin._process_events = lambda: None


@pytest.fixture(scope="session")
def qapp() -> QApplication:
    return make_application()


@pytest.fixture(scope="session")
def dressed(qapp: QApplication) -> QApplication:
    """The application in the light theme."""
    theme.apply("light")
    return qapp


@pytest.fixture
def qtbot(qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> QtBot:
    """pytest-qt's; a part that a test shows by itself looks as it would in the app's window."""
    add = qtbot.addWidget

    def add_dressed(widget: QWidget) -> None:
        if not widget.styleSheet():
            theme.dress(widget)
        add(widget)

    monkeypatch.setattr(qtbot, "addWidget", add_dressed)
    return qtbot


class _Loop(Loop):
    """qasync runs what is left in Qt's queue once more after the loop has stopped: inside of it still."""

    def run_forever(self) -> int:
        try:
            return super().run_forever()
        finally:
            asyncio._set_running_loop(self)

    def run_until_complete(self, future: Awaitable[T]) -> T:
        try:
            return super().run_until_complete(future)
        finally:
            asyncio._set_running_loop(None)


_loops: list[asyncio.AbstractEventLoop] = []


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Tests elsewhere call `asyncio.run`, which leaves the thread without a current loop."""
    for loop in _loops:
        asyncio.set_event_loop(loop)


@pytest.fixture(scope="session")
def loop(dressed: QApplication) -> Iterator[asyncio.AbstractEventLoop]:
    """The asyncio loop on Qt's, as in the app."""
    loop = _Loop(dressed)
    asyncio.set_event_loop(loop)
    _loops.append(loop)
    yield loop
    _loops.remove(loop)
    asyncio.set_event_loop(None)
    loop.close()


@pytest.fixture
def run(loop: asyncio.AbstractEventLoop) -> Runner:
    return Runner(loop)


@pytest.fixture(scope="package")
def school(loop: asyncio.AbstractEventLoop, tmp_path_factory: pytest.TempPathFactory) -> Iterator[DemoSchool]:
    """A real seeded school: three node processes, alive for all tests of the views. Its tutor reads on while
    they run."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(demo, "READ_S", 0.0)
        with seeded_school(Runner(loop), tmp_path_factory.mktemp("school")) as school:
            yield school


@pytest.fixture
def seat(school: DemoSchool, run: Runner) -> Iterator[Callable[[str], Actor]]:
    """Sit down at a machine: `seat("B")`; the window is left at the end of the test."""
    actors: list[Actor] = []

    def sit(name: str) -> Actor:
        actors.append(Actor(school, run, name))
        return actors[-1]

    yield sit
    for actor in actors:
        if not actor.left:
            actor.leave()
