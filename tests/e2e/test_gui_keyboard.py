"""Run the keyboard-only GUI scenario on a private X server."""

import re
import shutil
from pathlib import Path

import pytest

from tests.e2e.gui.driver import missing_tools, run_gui_scenario
from tests.e2e.gui.keyboard_tasks import TASKS

pytestmark = pytest.mark.slow

TIMEOUT_S = 500
TASKS_TIMEOUT_S = 1800


@pytest.mark.timeout(TASKS_TIMEOUT_S + 60)
@pytest.mark.skipif(bool(missing_tools()), reason=missing_tools() or "everything is there")
def test_first_week_tasks_work_by_keyboard_only(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.keyboard_tasks", tmp_path, timeout_s=TASKS_TIMEOUT_S)
    rows = re.findall(r"^\| (.+?) \| \d+ \| \d+ \|$", output, re.MULTILINE)
    assert rows == [title for title, _ in TASKS]


needs_orca = pytest.mark.skipif(
    bool(missing_tools()) or not shutil.which("orca"), reason="needs Xvfb, xdotool and Orca"
)


def listen_to(module: str, folder: Path) -> str:
    # A private bus and settings keep Orca away from the developer's desktop.
    wrapper = ("env", f"XDG_RUNTIME_DIR={folder}", "GSETTINGS_BACKEND=memory", "dbus-run-session")
    return run_gui_scenario(module, folder, timeout_s=TIMEOUT_S, wrapper=wrapper)


@needs_orca
def test_blind_teacher_asks_the_room_and_blind_student_answers_and_programs(tmp_path: Path) -> None:
    assert "3 of 3 tests passed" in listen_to("tests.e2e.gui.screen_reader_lesson", tmp_path)


@needs_orca
def test_blind_student_reads_a_week_takes_a_timed_quiz_and_hears_the_grade(tmp_path: Path) -> None:
    speech = listen_to("tests.e2e.gui.screen_reader", tmp_path)
    assert "Your answers have been received" in speech
    assert not re.search(r"[$\\]", speech)
