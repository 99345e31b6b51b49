"""The app as `python -m lms_desktop` starts it, with hands: signs in, types into a form, and waits.

`python -m tests.e2e.app_that_types APP-ARGUMENTS`. Reads login, passphrase, a course's number and a text, a
line each. An instructor begins an announcement; it says "typed" once that has been typed, key by key, and
"kept" once something of it lies on the disk. It never sends anything.
"""

import sys
from pathlib import Path
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtTest import QTest

import lms_desktop.app as app
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from tests.quick_keys import derive_quickly, use

LOOK_MS = 20


class Typing(AppWindow):
    """The app's window, which acts as soon as it can."""

    def __init__(self, user_data: Path, preferences: Preferences, *, known: bool) -> None:
        super().__init__(user_data, preferences, known=known)
        self._inputs = [line.strip() for line in sys.stdin]
        self._drafts = user_data / "drafts"
        self._step = 0
        self._look = QTimer(self, interval=LOOK_MS)
        self._look.timeout.connect(self._act)
        self._look.start()

    def _act(self) -> None:
        view = self.sign_in_view
        page: Any = self.shell.page if self.shell is not None else None
        if self._step == 0 and view.isVisible() and not self.tasks.running:
            self._step = 1
            view.login.setText(self._inputs[0])
            view.passphrase.setText(self._inputs[1])
            view.enter.click()
        elif self._step == 1 and page is not None and page.loaded and self.shell is not None:
            self._step = 2
            context = self.shell.context
            dialog = AnnouncementDialog(self, context, int(self._inputs[2]), None, lambda: None)
            dialog.open()
            QTest.keyClicks(dialog.text, self._inputs[3])
            print("typed", flush=True)
        elif self._step == 2 and list(self._drafts.rglob("*.draft")):
            self._look.stop()
            print("kept", flush=True)


if __name__ == "__main__":
    use(derive_quickly)
    vars(app)["AppWindow"] = Typing
    sys.exit(app.main(sys.argv[1:]))
