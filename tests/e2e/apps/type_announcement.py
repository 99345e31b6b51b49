"""The real app, scripted to sign in, type an announcement without sending it, and wait.

Usage: `python -m tests.e2e.apps.type_announcement APP-ARGUMENTS`. Reads the username, passphrase,
course ID and text from stdin, one per line. Prints "typed" after the last keystroke and "kept" once a draft
is on disk.
"""

import sys
from pathlib import Path
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtTest import QTest

import lms_desktop.app as app
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from tests.support.fast_kdf import derive_quickly, use_kdf

POLL_INTERVAL_MS = 20


class ScriptedAnnouncementWindow(AppWindow):
    """A main window that performs each step as soon as the UI is ready."""

    def __init__(self, user_data: Path, preferences: Preferences, *, has_school: bool) -> None:
        super().__init__(user_data, preferences, has_school=has_school)
        self._inputs = [line.strip() for line in sys.stdin]
        self._drafts = user_data / "drafts"
        self._step = 0
        self._timer = QTimer(self, interval=POLL_INTERVAL_MS)
        self._timer.timeout.connect(self._advance)
        self._timer.start()

    def _advance(self) -> None:
        view = self.sign_in_view
        page: Any = self.shell.page if self.shell is not None else None
        if self._step == 0 and view.isVisible() and not self.tasks.running:
            self._step = 1
            view.username.setText(self._inputs[0])
            view.passphrase.setText(self._inputs[1])
            view.sign_in_button.click()
        elif self._step == 1 and page is not None and page.is_loaded and self.shell is not None:
            self._step = 2
            context = self.shell.context
            dialog = AnnouncementDialog(self, context, int(self._inputs[2]), None, lambda: None)
            dialog.open()
            QTest.keyClicks(dialog.text.field, self._inputs[3])
            print("typed", flush=True)
        elif self._step == 2 and list(self._drafts.rglob("*.draft")):
            self._timer.stop()
            print("kept", flush=True)


if __name__ == "__main__":
    use_kdf(derive_quickly)
    vars(app)["AppWindow"] = ScriptedAnnouncementWindow
    sys.exit(app.main(sys.argv[1:]))
