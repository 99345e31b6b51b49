"""Somebody at a seat: presses, types and reads what a person would, in a real window."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

from PySide6.QtCore import Qt, QTimer
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog, QFileDialog, QLabel, QLineEdit, QPlainTextEdit, QWidget

from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.entry.signin import LockView
from lms_desktop.views.frame.settings import PinDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.intervals import Intervals
from tests.views.barrier import rendered
from tests.views.runner import Runner
from tests.views.school import INTERVALS, open_window, page_of, person


class Actor:
    """One person's hands and eyes."""

    def __init__(self, school: DemoSchool, run: Runner, seat: str, intervals: Intervals = INTERVALS) -> None:
        self.school = school
        self.run = run
        self.left = False
        self.clock_s = 0.0
        """The clock of the window's idle timers. It moves only when the test advances it."""
        self.window: AppWindow = open_window(
            school, seat, intervals=intervals, clocks=lambda: (self.clock_s, self.clock_s)
        )
        run.until(self._is_in_front)

    def _is_in_front(self) -> bool:
        """Bring the window to the front, again where another one that just closed a dialog came before it."""
        if not self.window.isActiveWindow():
            self.window.activateWindow()
        return self.window.isActiveWindow()

    def sign_in(self, login: str) -> Actor:
        """Come in by login and passphrase."""
        view = self.window.sign_in_view
        self.run.until(lambda: view.isVisible() and not self.window.tasks.running)
        view.login.setText(login)
        view.passphrase.setText(person(self.school, login).passphrase)
        view.enter.click()
        self.settle()
        return self

    def lock(self) -> None:
        """Lock the seat, as it does by itself when nobody is there: no dialog stays over it."""
        self.window.lock()
        self.run.until(lambda: self.window.session.locked)
        assert not [dialog for dialog in self.window.findChildren(QDialog) if dialog.isVisible()]

    def unlock(self, login: str) -> Actor:
        """Come back from the lock."""
        lock = self.window.findChild(LockView)
        lock.passphrase.setText(person(self.school, login).passphrase)
        lock.enter.click()
        self.run.until(lambda: not self.window.session.locked)
        for offered in self.window.findChildren(PinDialog):
            offered.reject()
        self.settle()
        return self

    def settle(self) -> None:
        """Wait until the window has rendered everything that its node has committed."""
        self.run(rendered(self.window), timeout_s=None)

    @property
    def page(self) -> Any:
        """The screen."""
        return page_of(self.window)

    def still(self) -> Any:
        """The screen, which shows from now on what the test gives it: nothing is loaded any more."""
        page = self.page
        page.on_changes = lambda flags: None
        for timer in page.findChildren(QTimer):
            timer.stop()
        page.tasks.cancel()
        return page

    def find(self, name: str) -> Any:
        """The one visible widget of that name, waiting for it to come."""

        def seen() -> list[QWidget]:
            return [found for found in self.window.findChildren(QWidget, name) if found.isVisible()]

        self.run.until(seen)
        found = seen()
        assert len(found) == 1, f"{name}: {len(found)} visible"
        return found[0]

    def press(self, name: str, *, settle: bool = True) -> None:
        """Press a button, which must be there and enabled."""
        widget = self.find(name)
        self.run.until(widget.isEnabled)
        widget.click()
        if settle:
            self.settle()

    def choose(self, opener: str, action: str) -> None:
        """Choose an entry of the menu behind a button."""
        menu = self.find(opener).menu()
        (entry,) = [one for one in menu.actions() if one.objectName() == action]
        entry.trigger()

    def type(self, name: str, text: str) -> None:
        """Replace a field's text, key by key."""
        field = self.find(name)
        field.setFocus()
        assert isinstance(field, QLineEdit | QPlainTextEdit)
        field.selectAll()
        QTest.keyClicks(field, text) if text else QTest.keyClick(field, Qt.Key.Key_Delete)

    def keys(self, keys: str) -> None:
        """Press keys where the focus is."""

        def active() -> bool:
            """Asked for anew each time: another window that just opened or closed can come in between."""
            self.window.activateWindow()
            return self.window.isActiveWindow()

        self.run.until(active)
        QTest.keySequence(self.window.focusWidget() or self.window, keys)

    def dialog(self, name: str) -> QDialog:
        """The open dialog of that name."""
        return self.find(name)

    def closed(self, name: str) -> None:
        """Wait until no dialog of that name is open."""
        self.run.until(
            lambda: not [found for found in self.window.findChildren(QDialog, name) if found.isVisible()]
        )
        self.settle()

    def choose_file(self, path: Path) -> None:
        """Answer the file dialog that is open."""

        def dialogs() -> list[QFileDialog]:
            return [found for found in self.window.findChildren(QFileDialog) if found.isVisible()]

        self.run.until(dialogs)
        (asked,) = dialogs()
        asked.fileSelected.emit(str(path))
        asked.reject()

    def texts(self, root: QWidget | None = None) -> str:
        """Every visible sentence, joined."""
        labels = (root or self.window).findChildren(QLabel)
        return "\n".join(label.text() for label in labels if label.isVisible())

    def reads(self, text: str) -> None:
        """Wait until `text` is on the screen."""
        self.run.until(lambda: text in self.texts())

    def waits(self, condition: Callable[[], object]) -> None:
        """Wait for something."""
        self.run.until(condition)

    def leave(self) -> None:
        """Sign out and close the window."""
        self.left = True
        self.run(self.window.finish())
        self.window.close()
        self.window.deleteLater()
