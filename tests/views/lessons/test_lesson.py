"""The Lesson page, the projector and the student's bar, in real windows."""

import pytest
from PySide6.QtCore import QSize, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question, text_question
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.lessons.projector import ProjectorWindow
from lms_desktop.views.lessons.tiles import fit_tiles
from lms_desktop.views.screen.page import Route
from tests.support.courses.lessons import answer_poll, illustrated_question
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.accessibility import find_accessibility_problems, find_label_problems
from tests.views.navigation import go
from tests.views.sample_courses import load_course
from tests.views.school import open_session, without_quorum


def open_lesson(omar):
    course = omar.run(list_courses(omar.window.session))[0].course
    go(omar, Route("course", course))
    omar.press("course.lesson")
    return course


def tile_of(omar, name):
    return next(tile for tile in omar.page.tiles.tiles if tile.name.startswith(name))


def counts(chart):
    return [bar.count for bar in chart.bars]


def test_two_clicks_ask_one_click_answers_and_the_projector_waits_for_reveal(open_app):
    omar, mia = open_app("A").sign_in("omar"), open_app("B").sign_in("mia")
    open_lesson(omar)
    focus = mia.window.focusWidget()
    omar.press("live.ask")
    assert find_label_problems(omar.dialog("ask_room")) == []
    spoken = omar.find("ask_room.spoken.choice")
    spoken.click()
    spoken.click()
    QTest.mouseClick(mia.find("lesson_bar.option.1"), Qt.MouseButton.LeftButton)
    mia.wait_for_text("Answer sent")
    assert mia.window.focusWidget() is focus
    omar.wait_until(lambda: counts(omar.page.panel.chart) == [0, 1, 0, 0])
    correct = omar.find("live.correct")
    correct.setCurrentIndex(2)
    correct.activated.emit(2)
    omar.wait_until(lambda: tile_of(omar, "Mia").is_correct)
    assert find_accessibility_problems(omar.window) == find_accessibility_problems(mia.window) == []

    omar.window.toggle_projector()
    chart = omar.page.screen_view.chart
    omar.wait_for_text(f"1 of {len(omar.page.tiles.tiles)} answered")
    assert (counts(chart), omar.page.tiles.isVisible(), omar.page.panel.isVisible()) == ([], False, False)
    assert not any(text in omar.visible_text() for text in ("Mia", "\N{CHECK MARK}"))
    omar.press("live.reveal")
    omar.wait_until(lambda: counts(chart) == [0, 1, 0, 0])
    mia.wait_for_text("Correct")
    assert not mia.find("lesson_bar.option.0").isEnabled()

    omar.wait_until(lambda: not omar.page.tasks.is_running("act"))
    omar.press("live.again")
    mia.wait_for_text("asks again")
    mia.press_keys("F8")
    mia.press_keys("C")
    assert mia.window.focusWidget() is mia.find("lesson_bar.option.2")
    omar.window.toggle_projector()
    omar.wait_until(
        lambda: [(bar.count, bar.before) for bar in omar.page.panel.chart.bars][1:3] == [(0, 1), (1, 0)]
    )
    omar.press("live.history")
    history = omar.dialog("poll_history").table.rows
    omar.wait_until(lambda: [result.totals.correct for result in history.rows] == [0, 1])


def test_submitted_work_counts_as_started(open_app):
    omar = open_app("A").sign_in("omar")
    course = load_course(omar)
    (halves,) = (row for row in course.assignments if row.content.title == "Search by Halves")
    go(omar, Route("live", course.row.course, item=halves.assignment))
    submitted = sum(tile.status[0] == "Submitted" for tile in omar.page.tiles.tiles)
    assert submitted
    assert f"{submitted} started  ·  {submitted} submitted" in omar.visible_text()


def test_enter_leads_from_a_typed_question_to_its_button(open_app):
    omar = open_app("A").sign_in("omar")
    open_lesson(omar)
    omar.press("live.ask")
    dialog = omar.dialog("ask_room")
    omar.type("ask_room.text", "What is 6 x 7?")
    for kind, last in (("A choice", "ask_room.option.3"), ("A number", "ask_room.answer")):
        omar.find("ask_room.kind").setCurrentText(kind)
        omar.type(last, "42")
        QTest.keyClick(omar.find(last), Qt.Key.Key_Return)
        assert dialog.focusWidget() is dialog.submit_button


def test_a_second_key_press_does_not_take_the_lesson_a_step_further(open_app):
    omar = open_app("A").sign_in("omar")
    omar.run(teaching.ask(omar.window.session, open_lesson(omar), choice_question()))
    omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), 0))
    again = omar.find("live.again")
    for step in (omar.find("live.reveal"), again):
        omar.wait_until(lambda: again.isEnabled() and not omar.page.tasks.is_running("act"))
        step.setFocus()
        omar.press_keys("Space")
        omar.wait_until(lambda step=step: not step.isEnabled())
        assert omar.window.focusWidget() is omar.find("live.results")


def test_the_bar_follows_a_student_but_never_into_an_exam(open_app):
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    course = open_lesson(omar)
    item = next(
        item for item in omar.run(load_plan(staff, course)).items if item.record and item.is_coursework
    )
    omar.choose_menu_item("live.show", f"live.show.{item.plan_id}")
    omar.run(teaching.ask(staff, course, text_question("Which sort is stable?", "Merge sort")))
    omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), "Heap sort"))

    mia = open_app("B").sign_in("mia")  # late, and on another computer
    field = mia.find("lesson_bar.answer")
    mia.wait_until(lambda: field.text() == "Heap sort")
    mia.press("lesson_bar.open")
    assert mia.page.assignment_id == item.record
    mia.type("lesson_bar.answer", "merge sort")
    mia.press("lesson_bar.send")
    omar.wait_until(lambda: tile_of(omar, "Mia").is_correct)

    bar = mia.find("lesson_bar")
    exam = omar.run(open_exam(staff, course, [mia.window.session]))
    go(mia, Route("assignment", exam.assignment))
    mia.press("quiz.start")
    mia.wait_until(bar.isHidden)


def test_a_student_who_waits_for_her_quiz_score_is_asked_too(open_app):
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    course = open_lesson(omar)
    quiz = omar.run(open_exam(staff, course, key=sample_quiz()))
    omar.run(teaching.ask(staff, course, text_question("Which sort is stable?", "Merge sort")))
    mia = open_app("B").sign_in("mia")
    field = mia.find("lesson_bar.answer")
    go(mia, Route("assignment", quiz.assignment))
    mia.press("quiz.start")
    mia.wait_until(lambda: not field.isVisible() and getattr(mia.page, "view", None) is not None)
    assert mia.find("lesson_bar.hand").isEnabled()
    mia.run(mia.page.view.attempt.submit())
    mia.wait_until(field.isVisible)
    assert mia.page.view.done.isVisible()


def test_a_second_screen_outlives_the_page_and_closes_on_lock(open_app):
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    course = open_lesson(omar)
    (question,), _sent = omar.run(ItemBank(staff, course).add([illustrated_question()]))
    projector = ProjectorWindow(omar.window.shell, omar.page.context, course)
    projector.show_on(omar.window.screen())
    closed = []
    projector.destroyed.connect(lambda: closed.append(True))
    omar.press("live.ask")
    omar.press(f"ask_room.bank.{question}")
    go(omar, Route("calendar"))
    omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), 0))
    omar.wait_until(lambda: "1 of " in omar.visible_text(projector))
    omar.run(teaching.ask(staff, course, choice_question("Next?")))
    omar.wait_until(lambda: "0 of " in omar.visible_text(projector))
    omar.lock()
    omar.wait_until(lambda: closed or not projector.isVisible())


def test_ask_holds_back_the_questions_of_graded_quizzes(open_app):
    omar = open_app("A").sign_in("omar")
    bank = ItemBank(omar.window.session, open_lesson(omar))
    item = illustrated_question()
    (secret, free), _sent = omar.run(bank.add([item, QuizItem("Which shape is round?", item.body)]))
    draft = QuizDraft("Final exam", plan=QuizPlan((FixedQuestion(secret),)))
    omar.run(save_quiz_draft(bank, random_id(), draft))
    omar.press("live.ask")
    omar.find(f"ask_room.bank.{free}")
    dialog = omar.dialog("ask_room")
    assert dialog.findChild(QWidget, f"ask_room.bank.{secret}") is None
    omar.find("ask_room.graded").click()
    omar.find(f"ask_room.bank.{secret}")
    assert "Final exam" in omar.find(f"ask_room.bank.{secret}").accessibleName()


def test_the_plan_can_be_projected_without_its_drafts(open_app):
    omar = open_app("A").sign_in("omar")
    course = omar.run(list_courses(omar.window.session))[0].course
    items = [item for item in omar.run(load_plan(omar.window.session, course)).items if not item.is_heading]
    go(omar, Route("course", course))
    omar.window.toggle_projector()
    omar.settle()
    lines = omar.visible_text().splitlines()
    assert {item.title in lines for item in items if item.record and not item.archived} == {True}
    assert {item.title in lines for item in items if not item.record} == {False}


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_without_a_quorum_the_page_says_what_waits_and_the_chart_fills(open_app):
    omar, mia = open_app("A").sign_in("omar"), open_app("D").sign_in("mia")
    course = open_lesson(omar)
    omar.run(teaching.ask(omar.window.session, course, choice_question(correct=0)))
    option = mia.find("lesson_bar.option.0")
    with without_quorum(omar.school):
        option.click()
        omar.wait_until(lambda: counts(omar.page.panel.chart) == [1, 0, 0, 0])
        omar.press("live.reveal", settle=False)
        omar.wait_for_text("Students do not have your last step yet")
    mia.wait_for_text("Correct")
    omar.wait_until(lambda: "your last step" not in omar.visible_text())


@pytest.mark.parametrize("count", [1, 25, 60])
def test_the_class_fits_beside_the_chart_on_a_small_screen(count):
    room = QSize(960, 500)
    tile = fit_tiles(count, room, line=17)
    assert (room.width() // tile.width()) * (room.height() // tile.height()) >= count
