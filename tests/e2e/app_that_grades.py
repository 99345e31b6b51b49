"""The app as `python -m lms_desktop` starts it, with hands: signs in, types a grade, says "typed" and waits.

`python -m tests.e2e.app_that_grades APP-ARGUMENTS`. Reads login, passphrase, the assignment's number, points
and feedback, a line each. It says "typed" once what was typed is on the disk, and then does nothing more.
"""

import sys
from pathlib import Path
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtTest import QTest

import lms_desktop.app as app
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.preferences import Preferences
from tests.quick_keys import derive_quickly, use

LOOK_MS = 10
NEVER_MS = 10 * 60 * 1000  # the draft on the disk must be the only copy


class Grading(AppWindow):
    """The app's window, which acts as soon as it can."""

    def __init__(self, user_data: Path, preferences: Preferences, *, known: bool) -> None:
        super().__init__(user_data, preferences, known=known, intervals=Intervals(grade_autosave_ms=NEVER_MS))
        self._inputs = [line.strip() for line in sys.stdin]
        self._signed_in = self._typed = False
        self._look = QTimer(self, interval=LOOK_MS)
        self._look.timeout.connect(self._act)
        self._look.start()

    def _act(self) -> None:
        view = self.sign_in_view
        page: Any = self.shell.page if self.shell is not None else None
        if not self._signed_in and view.isVisible() and not self.tasks.running:
            self._signed_in = True
            view.login.setText(self._inputs[0])
            view.passphrase.setText(self._inputs[1])
            view.enter.click()
        elif page is not None and page.objectName() != "page.grading":
            if page.loaded and self.shell is not None:
                self.shell.go(Place("grading", int(self._inputs[2])))
        elif page is not None and page.loaded and not self._typed:
            self._typed = True
            row = next(row for row in page.list.rows.rows if row.counting is not None)
            page.list.select(row.student)
            QTest.keyClicks(page.form.points, self._inputs[3])
            QTest.keyClicks(page.form.feedback, self._inputs[4])
        elif self._typed and page.drafts.kept:
            self._look.stop()
            print("typed", flush=True)


if __name__ == "__main__":
    use(derive_quickly)
    vars(app)["AppWindow"] = Grading
    sys.exit(app.main(sys.argv[1:]))
