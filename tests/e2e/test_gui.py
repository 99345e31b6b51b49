"""Run the keyboard and mouse GUI scenarios on a private X server."""

from pathlib import Path

import pytest

from tests.e2e.gui.driver import missing_tools, run_gui_scenario
from tests.e2e.gui.paper.story import PaperStory

TIMEOUT_S = 500
STORY_TIMEOUT_S = 1800


pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(bool(missing_tools()), reason=missing_tools() or "everything is there"),
]


def test_submit_and_grade_in_real_windows(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.submit_and_grade", tmp_path, timeout_s=TIMEOUT_S)
    assert len(output.splitlines()) == 5


def test_a_scratch_class_and_a_python_class_from_starter_file_to_returned_file(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.starter_files", tmp_path, timeout_s=TIMEOUT_S)
    assert len(output.splitlines()) == 2


def test_python_lesson_on_five_nodes_survives_the_loss_of_a_computer(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.python_lesson", tmp_path, timeout_s=TIMEOUT_S)
    assert len(output.splitlines()) == 3


@pytest.mark.timeout(STORY_TIMEOUT_S + 60)
def test_report_cards_match_totals_computed_by_hand_after_two_weeks_of_school(tmp_path: Path) -> None:
    output = run_gui_scenario("tests.e2e.gui.term", tmp_path, timeout_s=STORY_TIMEOUT_S)
    steps = [line for line in output.splitlines() if not line.startswith("console: ")]
    assert len(steps) == 22, output  # An uncaught error on the web page would add a line.


@pytest.mark.timeout(STORY_TIMEOUT_S + 60)
def test_a_class_of_30_gets_its_own_scripts_and_scores_from_a_damaged_pile(tmp_path: Path) -> None:
    size = PaperStory.window_size
    output = run_gui_scenario("tests.e2e.gui.paper", tmp_path, timeout_s=STORY_TIMEOUT_S, size=size)
    steps = [line for line in output.splitlines() if not line.startswith("console: ")]
    assert len(steps) == 15, output
