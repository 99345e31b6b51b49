"""The real app, scripted to sign in, type a grade and wait to be killed.

Usage: `python -m tests.e2e.apps.type_grade APP-ARGUMENTS`. Reads the username, passphrase,
assignment ID, points and feedback from stdin, one per line. Prints "typed" once the draft is on disk.
"""

import sys
from pathlib import Path
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtTest import QTest

import lms_desktop.app as app
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from tests.support.fast_kdf import derive_quickly, use_kdf

POLL_INTERVAL_MS = 10
NEVER_MS = 10 * 60 * 1000  # the draft on the disk must be the only copy


class ScriptedGradingWindow(AppWindow):
    """A main window that performs each step as soon as the UI is ready."""

    def __init__(self, user_data: Path, preferences: Preferences, *, has_school: bool) -> None:
        super().__init__(
            user_data, preferences, has_school=has_school, intervals=Intervals(grade_autosave_ms=NEVER_MS)
        )
        self._inputs = [line.strip() for line in sys.stdin]
        self._signed_in = self._typed = False
        self._timer = QTimer(self, interval=POLL_INTERVAL_MS)
        self._timer.timeout.connect(self._advance)
        self._timer.start()

    def _advance(self) -> None:
        view = self.sign_in_view
        page: Any = self.shell.page if self.shell is not None else None
        if not self._signed_in and view.isVisible() and not self.tasks.running:
            self._signed_in = True
            view.username.setText(self._inputs[0])
            view.passphrase.setText(self._inputs[1])
            view.sign_in_button.click()
        elif page is not None and page.objectName() != "page.grading":
            if page.is_loaded and self.shell is not None:
                self.shell.navigate(Route("grading", int(self._inputs[2])))
        elif page is not None and page.is_loaded and not self._typed:
            self._typed = True
            row = next(row for row in page.list.rows.rows if row.current_version is not None)
            page.list.select(row.student)
            QTest.keyClicks(page.form.points, self._inputs[3])
            QTest.keyClicks(page.form.feedback, self._inputs[4])
        elif self._typed and not page.session.local_autosaves._pending:
            self._timer.stop()
            print("typed", flush=True)


if __name__ == "__main__":
    use_kdf(derive_quickly)
    vars(app)["AppWindow"] = ScriptedGradingWindow
    sys.exit(app.main(sys.argv[1:]))
