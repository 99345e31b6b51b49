"""A quiz in a lesson: first tries, answers as they are chosen, and scores as they arrive."""

import pytest
from PySide6.QtCore import QSize, Qt
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.overview.class_answers import Correctness
from lms_desktop.client.overview.dashboard import load_student_overview
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.lessons.tiles import fit_tiles
from lms_desktop.views.screen.page import Route
from tests.support.quizzes.exams import open_exam, take
from tests.support.quizzes.quiz_items import GUIDED, sample_quiz
from tests.views.accessibility import find_accessibility_problems
from tests.views.coursework.pages import switch_to
from tests.views.navigation import go
from tests.views.quizzes.results_page import answer, confirm, mias_row
from tests.views.school import open_session

PRACTICE = build_quiz(QuizPlan((FixedQuestion(1),), QuizSettings(practice=True)), {1: GUIDED}, b"secret")


@pytest.fixture
def omar(open_app):
    return open_app("A").sign_in("omar")


def publish(omar, key):
    staff = omar.window.session
    quiz = omar.run(open_exam(staff, omar.run(list_courses(staff))[0].course, key=key))
    go(omar, Route("coursework", quiz.assignment))
    return quiz


@pytest.mark.slow
def test_the_page_of_a_practice_quiz_reports_first_tries(omar, open_app, school):
    quiz = publish(omar, PRACTICE)
    mia = open_app("B").sign_in("mia")
    go(mia, Route("assignment", quiz.assignment))
    assert mia.page.findChild(QWidget, "quiz.start").isHidden()
    mia.press("quiz.practise")
    for typed in ("10", "7"):
        mia.type("item.0.answer", typed)
        mia.press("practice.check")
    go(mia, Route("assignment", quiz.assignment))
    mia.wait_for_text("Right the first time: 0 of 1")
    assert not mia.run(load_student_overview(mia.window.session)).practice
    omar.wait_until(lambda: (mias_row(omar).status[0], mias_row(omar).points) == ("Practised", "0 / 1"))

    # Attempts are how 0.5.0 could practise too. Mia's is not her first try, but Yusuf's is.
    for student in (mia.window.session, omar.run(open_session(school, "yusuf"))):
        omar.run(take(student, quiz, "7"))
    omar.wait_for_text("2 of 3 have practised")
    omar.settle()
    omar.find("submission_list.show").setCurrentText("Not started")
    assert [row.username for row in omar.page.results.students.table.rows.rows] == ["zofia"]
    switch_to(omar, Tab.RESULTS)
    assert omar.find("analysis.questions").rows.rows[0].average == "50%"
    assert [bar[:2] for bar in omar.find("analysis.chart.0").bars] == [("Correct", 1), ("Incorrect", 1)]


def test_answers_appear_as_they_are_chosen(omar, school):
    quiz = publish(omar, sample_quiz("short_answer", "essay", "true_false"))
    mia = omar.run(open_session(school, "mia"))
    attempt = omar.run(start_attempt(mia, quiz.assignment))
    for typed, expected in (("Porto", Correctness.WRONG), ("Lisbon", Correctness.RIGHT)):
        omar.run(answer(attempt, typed, "The tilt").tick())
        states = [expected, Correctness.UNMARKED, Correctness.BLANK]
        omar.wait_until(lambda states=states: [each.correctness for each in mias_row(omar).answers] == states)

    tiles = omar.find("monitor.tiles")
    tiles.setFocus()
    for key in ("End", "Home"):
        omar.press_keys(key)
    spoken = tiles.currentIndex().data(Qt.ItemDataRole.AccessibleTextRole)
    assert "1: Lisbon (Correct). 2: The tilt (Not marked). 3: No answer" in spoken
    assert find_accessibility_problems(omar.window) == []
    omar.press("monitor.view")
    assert [row.username for row in omar.find("submission_list.table").selected_rows()] == ["mia"]


@pytest.mark.parametrize("count", [1, 25, 36, 48])
def test_a_class_fits_the_tab_of_a_small_screen(count):
    area = QSize(1040, 370)
    tile = fit_tiles(count, area, line=17)
    assert (area.width() // tile.width()) * (area.height() // tile.height()) >= count


def test_every_column_of_tiles_is_used_at_any_width(omar):
    publish(omar, sample_quiz("short_answer"))
    tiles = omar.find("monitor.tiles")
    line = tiles.fontMetrics().height()
    for width in range(42 * line, 42 * line + 6):  # room for the three students side by side
        tiles.setFixedWidth(width)
        tiles.doItemsLayout()
        assert len({tiles.visualRect(tiles.model().index(row, 0)).top() for row in range(3)}) == 1


@pytest.mark.slow
def test_the_score_reaches_the_waiting_student_and_the_answers_follow_the_end(omar, open_app):
    quiz = publish(omar, sample_quiz("short_answer"))
    omar.press("monitor.automatic")
    mia = open_app("B").sign_in("mia")
    go(mia, Route("assignment", quiz.assignment))
    mia.press("quiz.start")
    attempt = mia.page.view.attempt
    attempt.answer(Response(attempt.prompts[0].item, ("Porto",)))
    mia.run(attempt.submit())
    assert mia.find("attempt.score").text() == "0 of 2"
    assert find_accessibility_problems(mia.window) == []
    mia.press("attempt.review")
    mia.wait_for_text("The correct answers appear when the quiz ends.")
    assert mia.page.findChild(QWidget, "item.0.feedback") is None

    omar.press("monitor.end_quiz")
    confirm(omar, "end_quiz")
    assert "Lisbon" in mia.find("item.0.feedback").toPlainText()
    mia.wait_until(lambda: "when the quiz ends" not in mia.visible_text())
