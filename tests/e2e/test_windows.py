"""The story's steps 3 to 6, and classes whose work is a file, in real windows under an X server of the test's
own, by keyboard and pointer."""

from pathlib import Path

import pytest

from tests.e2e.windows import missing, play

PLAY_S = 500


pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(bool(missing()), reason=missing() or "everything is there"),
]


def test_the_story_in_real_windows(tmp_path: Path) -> None:
    said = play("tests.e2e.play_windows", tmp_path, timeout_s=PLAY_S)
    assert len(said.splitlines()) == 5


def test_a_scratch_class_and_a_python_class_from_starter_file_to_returned_file(tmp_path: Path) -> None:
    said = play("tests.e2e.play_class", tmp_path, timeout_s=PLAY_S)
    assert len(said.splitlines()) == 2
