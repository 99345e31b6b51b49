"""The eight tasks of a first week in real windows under an X server of the test's own, by keyboard alone."""

import re
from pathlib import Path

import pytest

from tests.e2e.play_tasks import TASKS
from tests.e2e.windows import missing, play

pytestmark = pytest.mark.slow

PLAY_S = 500


@pytest.mark.skipif(bool(missing()), reason=missing() or "everything is there")
def test_a_first_week_by_the_keyboard_alone(tmp_path: Path) -> None:
    said = play("tests.e2e.play_tasks", tmp_path, timeout_s=PLAY_S)
    rows = re.findall(r"^\| (.+?) \| \d+ \| \d+ \|$", said, re.MULTILINE)
    assert rows == [title for title, _ in TASKS]
