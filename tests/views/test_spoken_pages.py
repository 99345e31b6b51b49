"""What whole pages say to a screen reader. The screen tour checks that no text is left out."""

from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.reading_order import tab_order
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.accessibility import spoken_at
from tests.views.actor import Actor
from tests.views.gradebook_page import omar, select

__all__ = ["omar"]


def test_quiz_says_its_title_time_limit_and_each_question(
    omar: Actor, open_app, announcements: list[str]
) -> None:
    key = sample_quiz("short_answer", "essay", settings=QuizSettings(minutes=9))
    quiz = omar.run(open_exam(omar.window.session, omar.page.course_id, key=key))
    mia = open_app("B").sign_in("mia")
    mia.window.shell.navigate(Route("assignment", quiz.assignment, "The course"))
    mia.wait_for_text("9 minutes")
    assert mia.page.accessibleName() == "Midterm exam"
    stops = list(tab_order(mia.page, None))
    assert "9 minutes" in spoken_at(stops[stops.index(mia.find("quiz.start")) - 1])
    mia.press("quiz.start")
    mia.wait_until(lambda: spoken_at(mia.window.focusWidget()).startswith("Question 1 of 2"))
    mia.press_keys("Ctrl+PgDown")
    mia.wait_until(lambda: any(text.startswith("Question 2 of 2") for text in announcements))


def test_rows_of_the_gradebook_and_of_search_results_are_named(omar: Actor, announcements: list[str]) -> None:
    select(omar, "Participation")
    table = omar.page.table
    cells = map(table.currentIndex().siblingAtColumn, range(table.rows.columnCount()))
    shown = [cell for cell in cells if table.visualRect(cell).intersects(table.viewport().rect())]
    assert sum("Mia" in cell.data(Qt.ItemDataRole.AccessibleTextRole) for cell in shown) == 1
    omar.press_keys("Ctrl+K")
    palette = omar.dialog("palette")
    QTest.keyClick(palette.field, Qt.Key.Key_Down)
    omar.wait_until(lambda: palette.list.item(1).text() in announcements)
