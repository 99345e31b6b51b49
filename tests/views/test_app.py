"""The process around the window: one app a data folder, a node that cannot start, faults shown once."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtWidgets import QFileDialog

from lms_desktop.app import EmbeddedNode, SingleInstance
from lms_desktop.client.link import Link
from lms_desktop.processes import child_command
from lms_desktop.views.entry.signin import PassphraseView
from lms_desktop.views.entry.welcome import KitView, WelcomeView
from lms_desktop.views.frame.crash import CrashReports, fault_dialog, group_of
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.widgets.preferences import Preferences
from tests.views.gate import faults
from tests.views.runner import Runner, find


def failing() -> BaseException:
    try:
        raise LookupError("no such thing")
    except LookupError as error:
        return error


def test_all_is_shown_as_large_as_the_person_chose() -> None:
    script = "from lms_desktop import app; print(app._application(150).primaryScreen().devicePixelRatio())"
    shown = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert float(shown.stdout) == 1.5


def test_a_second_app_on_the_same_data_knocks_and_goes(run: Runner, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("LMS_DESKTOP_USER_DATA", str(tmp_path))
    first = SingleInstance(tmp_path / "a")
    knocks: list[bool] = []
    first.asked_for.connect(lambda: knocks.append(True))
    assert first.begin()
    first.listen()
    other = SingleInstance(tmp_path / "b")
    assert other.begin(), "other data is another app"
    assert not SingleInstance(tmp_path / "a").begin()
    run.until(lambda: knocks)


@pytest.mark.skipif(os.name != "nt", reason="only Windows numbers the sessions of its people")
def test_the_same_person_signed_in_twice_has_two_apps(run: Runner, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("LMS_DESKTOP_USER_DATA", str(tmp_path))
    first = SingleInstance(tmp_path / "a")
    assert first.begin()
    monkeypatch.setattr("lms_desktop.windows.session.number", lambda: 77)
    assert SingleInstance(tmp_path / "a").begin()


def test_a_place_that_a_crash_left_behind_is_taken_over(dressed, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("LMS_DESKTOP_USER_DATA", str(tmp_path))
    script = (
        "import os, sys; from pathlib import Path; from PySide6.QtCore import QCoreApplication;"
        "from lms_desktop.app import SingleInstance; app = QCoreApplication([]);"
        "print(SingleInstance(Path(sys.argv[1])).begin(), flush=True); os.kill(os.getpid(), 9)"
    )
    done = subprocess.run([sys.executable, "-c", script, str(tmp_path / "a")], capture_output=True, text=True)
    assert done.stdout == "True\n", done.stderr
    assert SingleInstance(tmp_path / "a").begin()


@pytest.mark.skipif(sys.platform == "win32", reason="a process is ended otherwise there")
def test_the_demos_chooser_ends_in_good_order_on_a_signal(dressed, tmp_path: Path) -> None:
    script = (
        "import signal, sys, threading, time; from pathlib import Path;"
        "from lms_desktop.app import run_demo; from lms_desktop.demo.school import DemoSchool\n"
        "def tell():\n"
        "    end = time.monotonic() + 20\n"
        "    while signal.getsignal(signal.SIGTERM) is signal.SIG_DFL and time.monotonic() < end:\n"
        "        time.sleep(0.05)\n"
        "    print('ready', flush=True)\n"
        "threading.Thread(target=tell, daemon=True).start()\n"
        "status = run_demo(DemoSchool(Path(sys.argv[1]), ('A',)))\n"
        "print('ended', status, flush=True)"
    )
    demo = subprocess.Popen([sys.executable, "-c", script, str(tmp_path)], stdout=subprocess.PIPE, text=True)
    with demo:
        assert demo.stdout is not None
        assert demo.stdout.readline() == "ready\n"
        demo.terminate()
        assert demo.communicate(timeout=30)[0] == "ended 0\n"


def test_one_fault_is_shown_once_however_often_it_comes(run: Runner) -> None:
    shown: list[BaseException] = []
    reports = CrashReports(shown.append)
    for _ in range(3):
        error = failing()
        reports.take(type(error), error, error.__traceback__)
    other = ZeroDivisionError()
    reports.take(type(other), other, None)
    run.until(lambda: len(shown) >= 2)
    assert [type(error) for error in shown] == [LookupError, ZeroDivisionError]


def test_faults_group_by_place_not_by_text() -> None:
    assert group_of(failing()) == group_of(failing())
    assert group_of(failing()) != group_of(LookupError("no such thing"))


def test_the_fault_dialog_has_details_to_copy(dressed, qtbot) -> None:
    dialog = fault_dialog(None, failing())
    qtbot.addWidget(dialog)
    dialog.open()
    assert "LookupError: no such thing" in find(dialog, "crash.details").toPlainText()
    assert faults(dialog) == []


@pytest.fixture
def link(tmp_path: Path) -> Iterator[Link]:
    link = Link(tmp_path)
    link.start()
    yield link
    link.close()


def test_a_node_that_cannot_start_tells_its_last_sentence(
    run: Runner, link: Link, tmp_path: Path, monkeypatch
) -> None:
    script = tmp_path / "node.py"
    script.write_text("import sys; print('The port 47400 is in use.', file=sys.stderr); sys.exit(3)")
    monkeypatch.setattr("lms_desktop.app.child_command", lambda *words: [sys.executable, str(script), *words])
    node = EmbeddedNode(tmp_path, link)
    reasons: list[str] = []
    node.failed.connect(reasons.append)
    node.find_or_start()
    run.until(lambda: reasons)
    assert reasons == ["The port 47400 is in use."]


def test_an_embedded_node_is_stopped_by_the_end_of_its_input(
    run: Runner, tmp_path: Path, monkeypatch
) -> None:
    script = tmp_path / "node.py"
    mark = tmp_path / "stopped in order"
    script.write_text(f"import sys, pathlib; sys.stdin.read(); pathlib.Path({str(mark)!r}).touch()")
    monkeypatch.setattr("lms_desktop.app.child_command", lambda *words: [sys.executable, str(script), *words])
    node = EmbeddedNode(tmp_path, link)
    failures: list[str] = []
    node.failed.connect(failures.append)
    node.find_or_start()
    run.until(lambda: node._process.processId())
    node.stop()
    assert mark.exists()
    assert not failures


def test_no_node_is_started_on_the_folder_of_a_service(
    run: Runner, link: Link, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr("lms_desktop.app.service_data", lambda: tmp_path)
    node = EmbeddedNode(tmp_path, link)
    reasons: list[str] = []
    node.failed.connect(reasons.append)
    node.find_or_start()
    run.until(lambda: reasons)
    assert "ask IT to start it" in reasons[0]
    assert not node._process.processId()


def test_a_node_that_dies_later_is_started_again(
    run: Runner, link: Link, tmp_path: Path, monkeypatch
) -> None:
    script = tmp_path / "node.py"
    script.write_text("import sys; sys.stdin.read()")
    monkeypatch.setattr("lms_desktop.app.child_command", lambda *words: [sys.executable, str(script), *words])
    node = EmbeddedNode(tmp_path, link, steady_s=0.0)
    failures: list[str] = []
    node.failed.connect(failures.append)
    node.find_or_start()
    run.until(node._process.processId)
    first = node._process.processId()
    node._process.kill()
    run.until(lambda: node._process.processId() not in (0, first))
    node.stop()
    assert not failures


def test_a_machine_without_a_node_gets_one_founds_a_school_and_stops_it_at_the_end(
    run: Runner, link: Link, tmp_path: Path, monkeypatch, qtbot
) -> None:
    """The whole first run: a real embedded node, the welcome, the kit, the passphrase, Today."""

    def on_any_port(*words: str) -> list[str]:
        return child_command(*words, "--host", "127.0.0.1", "--port", "0", "--files-port", "0")

    monkeypatch.setattr("lms_desktop.app.child_command", on_any_port)
    node = EmbeddedNode(tmp_path, link)
    failures: list[str] = []
    node.failed.connect(failures.append)
    window = AppWindow(tmp_path / "user", Preferences(tmp_path / "user"), known=False)
    qtbot.addWidget(window)
    window.show()
    assert window.screen().availableGeometry().contains(window.rect())
    run.until(window.painted.is_set)
    node.find_or_start()
    window.begin(link)
    try:
        run.until(lambda: failures or window.findChild(WelcomeView))
        assert not failures
        welcome = window.findChild(WelcomeView)
        find(window, "welcome.create").click()
        welcome.school.setText("Harbour School")
        welcome.name.setText("Ines Dahl")
        welcome.login.setText("ines")
        find(window, "welcome.create_now").click()
        run.until(lambda: window.findChildren(QFileDialog))
        (dialog,) = window.findChildren(QFileDialog)
        dialog.fileSelected.emit(str(tmp_path / "kit.pdf"))
        dialog.reject()
        run.until(lambda: window.findChild(KitView))
        assert (tmp_path / "kit.pdf").read_bytes().startswith(b"%PDF")
        find(window, "kit.continue").click()
        run.until(lambda: window.findChild(PassphraseView))
        assert len(window.findChild(PassphraseView)._passphrase.split()) == 7
        find(window, "passphrase.written").click()
        find(window, "passphrase.continue").click()
        run.until(lambda: window.shell is not None and window.shell.page.loaded)
        assert window.session.person.login == "ines"
    finally:
        run(window.finish())
        node.stop()
    assert not (tmp_path / "link.json").exists() or not node._answers()
    assert node._process.exitCode() == 0


@pytest.mark.parametrize("module", ["pypdfium2", "reportlab", "pypdf"])
def test_starting_the_app_does_not_load_what_it_does_not_need_yet(module: str) -> None:
    code = f"import sys, lms_desktop.app; sys.exit({module!r} in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code]).returncode == 0
