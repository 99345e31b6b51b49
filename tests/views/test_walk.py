"""The gate on every screen and dialog that there is a picture of, on a small display at 200 %.

The walk is that of `tests.screens`, which takes the pictures: what has none is not walked, and fails here.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtWidgets import QDialog, QWidget

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.frame.shell import SCREENS
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.focus import tab_order
from tests import screens
from tests.views.camera import Camera
from tests.views.gate import all_faults, cut_short
from tests.views.runner import Runner

SMALL = (960, 540)  # 1920x1080 at 200 %
LARGE = (1920, 1080)
WALK_S = 500.0


class Inspector(Camera):
    """Looks at each picture's widgets instead of writing it."""

    def __init__(self, size: tuple[int, int] = SMALL) -> None:
        super().__init__(Path(), [], size)
        self.problems: dict[str, str] = {}  # each fault once, and where it was seen first
        self.visited: set[str] = set()

    def look(self, shown: QWidget) -> list[str]:
        """What is wrong with it, one line each."""
        return [*all_faults(shown), *self._strays(shown)]

    def shoot(self, name: str, widget: QWidget, dialog: QDialog | None = None) -> None:
        if isinstance(widget, AppWindow) and widget.shell is not None:
            self.visited.add(widget.shell.page.objectName().removeprefix("page."))
        shown = dialog if dialog is not None else widget
        if not shown.isVisible():
            return
        for fault in self.look(shown):
            self.problems.setdefault(fault, name)
        if dialog is not None and (dialog.width() > widget.width() or dialog.height() > widget.height()):
            self.problems[f"{dialog.size()} is larger than the window"] = name

    def _strays(self, shown: QWidget) -> Iterator[str]:
        """What sends the keyboard off the screen, or out of the dialog, when it goes or is switched off."""
        page = shown.shell.page if isinstance(shown, AppWindow) and shown.shell is not None else shown
        before = shown.focusWidget()
        for widget in list(tab_order(page, None)):
            for switch in (widget.setVisible, widget.setEnabled):
                widget.setFocus()
                if shown.focusWidget() is not widget:
                    continue  # what it does on coming there gives the focus on
                switch(False)
                here = shown.focusWidget()
                if here is not None and here is not page and not page.isAncestorOf(here):
                    yield f"without {widget.objectName()} the keyboard is at {here.objectName()}"
                switch(True)
        if before is not None:
            before.setFocus()


class Reader(Inspector):
    """Looks for titles that are cut in a window that has room for them."""

    def look(self, shown: QWidget) -> list[str]:
        return cut_short(shown)


def told(inspector: Inspector) -> str:
    """What is wrong, a line each."""
    return "\n".join(f"{name}: {fault}" for fault, name in inspector.problems.items())


async def walk(inspector: Inspector, school: DemoSchool, folder: Path) -> None:
    """Go to every screen, and open every dialog, that there is a picture of."""
    await screens.before_sign_in(inspector, school)
    await screens.student(inspector, school)
    await screens.add_assistant(school)
    await screens.instructor(inspector, school)
    await screens.assistant(inspector, school)
    await screens.administrator(inspector, school, folder)
    await screens.chooser(inspector, school)


@pytest.mark.usefixtures("cluster", "tutor_host")
def test_every_screen_and_dialog_passes_the_gate_on_a_small_display(
    school: DemoSchool, run: Runner, tmp_path: Path
) -> None:
    inspector = Inspector()
    run(walk(inspector, school, tmp_path), timeout_s=WALK_S)
    assert not inspector.problems, told(inspector)
    assert set(SCREENS) == inspector.visited, "a screen without a picture"


@pytest.mark.slow
@pytest.mark.usefixtures("cluster", "tutor_host")
def test_no_title_is_cut_in_a_large_window(school: DemoSchool, run: Runner, tmp_path: Path) -> None:
    inspector = Reader(LARGE)
    run(walk(inspector, school, tmp_path), timeout_s=WALK_S)
    assert not inspector.problems, told(inspector)


def test_a_window_smaller_than_its_screen_is_scrolled(school: DemoSchool, run: Runner) -> None:
    """1366x768 at 200 %: nothing is lost, though not all is seen at once."""
    inspector = Inspector()
    inspector.size = (683, 384)

    async def look() -> None:
        window = screens.open_window(school, "C", inspector.size)
        await screens.sign_in(school, window, "omar")
        inspector.shoot("instructor", window)
        await inspector.screen("courses", window, Place("courses"))
        window.shell.show_keys()
        await inspector.opened("keyboard", window, "shortcuts")
        await window.finish()
        window.close()

    run(look(), timeout_s=WALK_S)
    assert not inspector.problems, told(inspector)
