"""Two students share one OS account with real Thonny and LibreOffice, and neither loses a save."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from lms_desktop.client.submissions import working_copies
from tests.e2e.gui.driver import x_server
from tests.views.actor import Actor, OpenApp
from tests.views.forms import write
from tests.views.navigation import sign_out
from tests.views.sample_courses import publish
from tests.views.student_work import start_working

PROGRAMS = ("Xvfb", "xdotool", "thonny", "lowriter")
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not all(map(shutil.which, PROGRAMS)), reason=f"needs {', '.join(PROGRAMS)}"),
]

ZOFIAS_PROGRAM = "open('ran.txt', 'w')"
EMPTY_DOCUMENT = """<?xml version="1.0" encoding="UTF-8"?>
<office:document xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0" office:version="1.2"
 office:mimetype="application/vnd.oasis.opendocument.text"><office:body><office:text/></office:body>
</office:document>"""
NO_TIPS = """<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Office.Common/Misc">
<prop oor:name="ShowTipOfTheDay"><value>false</value></prop></item></oor:items>"""


class Desktop:
    """The shared account's home folder and display. The app keeps running while this waits."""

    def __init__(self, app: Actor, home: Path, display: str) -> None:
        self.app, self.home = app, home
        self._environment = {"HOME": str(home), "DISPLAY": display, "PATH": os.defpath, "LC_ALL": "C.UTF-8"}
        self._program: psutil.Process
        for name, text in {
            "Thonny/configuration.ini": "[general]\nsingle_instance = False\n[file]\navoid_zenity = True\n",
            "libreoffice/4/user/registrymodifications.xcu": NO_TIPS,
        }.items():
            (home / ".config" / name).parent.mkdir(parents=True)
            write(home / ".config" / name, text)

    @contextlib.contextmanager
    def running(self, *command: str | Path) -> Iterator[subprocess.Popen[bytes]]:
        """Run a program, and kill it at the end unless it has quit."""
        with subprocess.Popen(
            command, env=self._environment, cwd=self.home, start_new_session=True
        ) as process:
            self._program = psutil.Process(process.pid)
            try:
                yield process
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    def type(self, title: str, text: str, key: str) -> None:
        """Wait for a window, then type a text and press a key in it."""
        find = "search", "--onlyvisible", "--name", title
        self.app.wait_until(lambda: self._is_idle() and self._xdotool(*find))
        self._send(*find, "windowraise", "%1", "mousemove", "--window", "%1", "200", "150", "windowfocus")
        if title.startswith("^Thonny"):  # Put the cursor in its editor.
            self._send("click", "1")
        self._send("type", text)
        self._send("key", key)

    def _send(self, *arguments: str) -> None:
        """A window drops keys while it is being set up or is taking the focus, so wait for that."""
        self.app.wait_until(self._is_idle)
        assert self._xdotool(*arguments)

    def _is_idle(self) -> bool:
        """Whether the latest program stays asleep during several round trips to the X server."""
        with contextlib.suppress(psutil.NoSuchProcess):
            processes = [self._program, *self._program.children(recursive=True)]
            asleep = psutil.STATUS_SLEEPING, psutil.STATUS_ZOMBIE
            return all(
                self._xdotool("getmouselocation") and all(process.status() in asleep for process in processes)
                for _round_trip in range(5)
            )
        return False

    @contextlib.contextmanager
    def saving_new_program(self, text: str) -> Iterator[None]:
        """Save main.py in whichever folder Thonny offers."""
        with self.running("thonny"):
            self.type("^Thonny.*untitled", text, "ctrl+s")
            self.type("^Save As", "main.py", "Return")
            yield

    def _xdotool(self, *arguments: str) -> bool:
        return not subprocess.run(
            ["xdotool", *arguments], env=self._environment, capture_output=True
        ).returncode


@pytest.fixture
def desktop(open_app: OpenApp, tmp_path: Path) -> Iterator[Desktop]:
    with x_server() as display:
        yield Desktop(open_app("A"), tmp_path / "home", display)


def edited_files(app: Actor) -> dict[str, str]:
    return {file.name: file.path.read_text() for file in working_copies.list_edited_files(app.window.session)}


def test_two_students_lose_nothing(
    desktop: Desktop, open_app: OpenApp, tmp_path: Path, opened: list[Path]
) -> None:
    app = desktop.app.sign_in("zofia")
    assignment = publish(
        app, [write(tmp_path / "main.py", "\n"), write(tmp_path / "report.fodt", EMPTY_DOCUMENT)]
    )
    folder = start_working(app, assignment)
    report = folder / "report.fodt"
    with desktop.running("thonny", folder / "main.py") as thonny:
        desktop.type("^Thonny.*main.py", ZOFIAS_PROGRAM, "F5")
        app.wait_until((folder / "ran.txt").exists)
        desktop.type("^Thonny", "", "ctrl+q")  # It now stores its last folder.
        app.wait_until(lambda: thonny.poll() is not None)

    # Zofia leaves her report open, which keeps her folder in place, and saves it after signing out.
    with desktop.running("lowriter", "--nologo", report):
        desktop.type("^report.fodt", "Jupiter", "ctrl+s")
        app.wait_until(lambda: "Jupiter" in report.read_text())
        sign_out(app, "Still open in another program: report.fodt")
        assert not (folder / "main.py").exists()
        desktop.type("^report.fodt", " Saturn", "ctrl+s")
        app.wait_for_text("saved in the folder of someone who has signed out")
        app.sign_in("mia")
        with desktop.saving_new_program("first = 1"):
            app.wait_for_text("Saved in someone else's folder: main.py")
            app.wait_until(lambda: not (folder / "main.py").exists())
            assert edited_files(app) == {"main.py": "first = 1"}

    # LibreOffice was killed and has left its lock file. The folder still goes, and is no longer offered.
    app.wait_until(lambda: not folder.exists())
    with desktop.saving_new_program("second = 2"):
        app.wait_until(lambda: [path.read_text() for path in desktop.home.glob("main.py")] == ["second = 2"])
    sign_out(app, "Edited on this computer only: main.py")

    files = app.sign_in("zofia").dialog("edited").list
    files.clearSelection()
    files.item(list(edited_files(app)).index("report.fodt")).setSelected(True)
    app.press("edited.accept")
    app.wait_for_text("Added to your work: report.fodt")
    elsewhere = start_working(open_app("B").sign_in("zofia"), assignment)
    assert (elsewhere / "main.py").read_text().strip() == ZOFIAS_PROGRAM
    assert all(word in (elsewhere / report.name).read_text() for word in ("Jupiter", "Saturn"))
