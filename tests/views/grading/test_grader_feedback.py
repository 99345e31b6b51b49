"""Staff read an external grader's feedback as its student will."""

from pathlib import Path

from PySide6.QtGui import QTextTable

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.grading.offline.grader_import import ScoreOptions, import_scores, plan_scores
from lms_desktop.client.grading.offline.gradescope import literal_feedback
from tests.support.grades.graders import write_results
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.grading_page import GradingScenario, committed_rows, select_student, wait_for_commit
from tests.views.grading_page import grader as grader
from tests.views.grading_page import intervals as intervals
from tests.views.grading_page import scenario as scenario
from tests.views.grading_page import school as school

TESTS = [
    {"name": "empty_list", "score": 2, "max_score": 2},
    {"name": "sorted_list", "score": 2, "max_score": 2},
    {"name": "duplicates", "score": 0, "max_score": 3, "output": "expected [1, 1]\ngot [1]"},
]


def test_results_are_shown_as_a_table_and_stay_as_imported(
    grader: Actor, scenario: GradingScenario, tmp_path: Path
) -> None:
    session = scenario.classroom.instructor
    assignment = scenario.classroom.assignment
    scenario_points = grader.run(get_assignment(session, assignment)).content.points
    write_results(tmp_path / "results", "mia", 1, {"tests": TESTS})
    lines = grader.run(
        plan_scores(
            session, assignment=assignment, path=tmp_path / "results", options=ScoreOptions(scenario_points)
        )
    )
    grader.run(import_scores(session, assignment=assignment, lines=lines))
    wait_for_commit(grader, scenario, lambda rows: rows[0].saved_grade)
    mia, yusuf, _zofia = committed_rows(grader, scenario)
    form = grader.page.form
    grader.wait_until(lambda: form.feedback.toPlainText() == mia.saved_grade.feedback)

    preview = grader.find("grading.feedback_preview")
    (table,) = (frame for frame in preview.document().rootFrame().childFrames() if is_results(frame))
    assert table.cellAt(1, 0).firstCursorPosition().block().text() == "empty_list"
    assert not form.is_dirty
    assert form.value().feedback == mia.saved_grade.feedback
    assert find_accessibility_problems(grader.window) == []

    select_student(grader, yusuf)
    assert not preview.isVisible()
    form.feedback.setPlainText(literal_feedback("2 passed\n1 failed"))
    grader.wait_until(preview.isVisible)
    assert "```" not in preview.toPlainText()
    form.feedback.setPlainText("Well done")
    grader.wait_until(lambda: not preview.isVisible())


def test_scrolling_through_long_results_does_not_hide_the_next_students_notices(
    grader: Actor, scenario: GradingScenario
) -> None:
    mia, yusuf, _zofia = committed_rows(grader, scenario)
    form = grader.page.form
    for student in (yusuf, mia):
        select_student(grader, student)
        form.feedback.setPlainText(literal_feedback("passed\n" * 100))
    scroll_bar = form.details.verticalScrollBar()
    grader.wait_until(scroll_bar.maximum)
    scroll_bar.setValue(scroll_bar.maximum())
    select_student(grader, yusuf)
    assert scroll_bar.value() == 0


def is_results(frame: object) -> bool:
    return isinstance(frame, QTextTable) and frame.columns() == 3
