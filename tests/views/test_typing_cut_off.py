"""What is being typed into a form survives a kill of the app and the end of the person's session with the
computer, and is there at the form's next opening."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from pytestqt.qtbot import QtBot

from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.processes import child_environment
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from tests.e2e.lab import open_classroom
from tests.views.barrier import rendered
from tests.views.runner import Runner

WORDS = "The excursion leaves at eight from the harbour"


def kill_later(app: subprocess.Popen[str]) -> None:
    """Kill it as soon as something of the text lies on the disk."""
    assert app.stdout is not None
    assert app.stdout.readline().strip() == "kept"
    app.kill()


def end_session(app: subprocess.Popen[str]) -> None:
    """End it as the system does when the person logs off."""
    if os.name != "nt":
        app.terminate()
        assert app.wait(30) == 0
        return
    import win32con
    import win32gui
    import win32process

    windows: list[int] = []
    win32gui.EnumWindows(lambda window, _: windows.append(window), None)
    (window,) = (
        each
        for each in windows
        if win32process.GetWindowThreadProcessId(each)[1] == app.pid
        and win32gui.IsWindowVisible(each)
        and not win32gui.GetWindow(each, win32con.GW_OWNER)
    )
    for message in (win32con.WM_QUERYENDSESSION, win32con.WM_ENDSESSION):
        _, answer = win32gui.SendMessageTimeout(
            window, message, 1, win32con.ENDSESSION_LOGOFF, win32con.SMTO_NORMAL, 5_000
        )
        assert answer == 1 or message == win32con.WM_ENDSESSION, "the log-off goes on"
    app.kill()  # Windows gives no more time than that


@pytest.mark.parametrize("end", [kill_later, end_session])
def test_a_text_is_there_again_after_the_app_was_ended_in_the_middle_of_it(
    run: Runner, tmp_path: Path, qtbot: QtBot, end: Callable[[subprocess.Popen[str]], None]
) -> None:
    school = DemoSchool(tmp_path, ("A",))
    try:
        room = run(open_classroom(school), timeout_s=90)
        (seat,) = school.seats
        passphrase = room.passphrase(INSTRUCTOR.login)
        _type(seat.data, seat.user_data, (INSTRUCTOR.login, passphrase, str(room.course), WORDS), end)
        assert end is kill_later or not list(seat.user_data.glob("*.run")), "it ended well"
        drafts = [path.read_bytes() for path in seat.user_data.rglob("*.draft")]
        assert not any(b"excursion" in draft for draft in drafts), "sealed on the disk"

        window = AppWindow(seat.user_data, Preferences(seat.user_data), known=True)
        qtbot.addWidget(window)
        window.show()
        window.begin(seat.link)
        run.until(lambda: not window.tasks.running)
        window.sign_in_view.login.setText(INSTRUCTOR.login)
        window.sign_in_view.passphrase.setText(passphrase)
        window.sign_in_view.enter.click()
        run(rendered(window))
        assert window.shell is not None
        dialog = AnnouncementDialog(window, window.shell.context, room.course, None, lambda: None)
        dialog.open()
        run.until(lambda: dialog.text.toPlainText() == WORDS)
        run(window.finish())
    finally:
        school.close()


def _type(
    data: Path, user_data: Path, told: tuple[str, ...], end: Callable[[subprocess.Popen[str]], None]
) -> None:
    environment = {
        **child_environment(),
        "QT_QPA_PLATFORM": "windows" if os.name == "nt" else os.environ.get("QT_QPA_PLATFORM", "offscreen"),
        "LMS_DESKTOP_USER_DATA": str(user_data),
    }
    app = subprocess.Popen(
        [sys.executable, "-m", "tests.e2e.app_that_types", "--data", str(data), "--attach"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env=environment,
        text=True,
    )
    with app:
        try:
            assert app.stdin is not None
            assert app.stdout is not None
            app.stdin.write("\n".join(told))
            app.stdin.close()
            assert app.stdout.readline().strip() == "typed"
            end(app)
        finally:
            app.kill()
