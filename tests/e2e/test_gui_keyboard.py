"""Run the keyboard-only GUI scenario on a private X server."""

import re
from pathlib import Path

import pytest

from tests.e2e.gui.driver import missing_tools, run_gui_scenario
from tests.e2e.gui.keyboard_tasks import TASKS

pytestmark = pytest.mark.slow

TIMEOUT_S = 500


@pytest.mark.skipif(bool(missing_tools()), reason=missing_tools() or "everything is there")
def test_first_week_tasks_work_by_keyboard_only(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.keyboard_tasks", tmp_path, timeout_s=TIMEOUT_S)
    rows = re.findall(r"^\| (.+?) \| \d+ \| \d+ \|$", output, re.MULTILINE)
    assert rows == [title for title, _ in TASKS]
