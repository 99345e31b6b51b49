"""A round of questions, and the hand in the student's bar, in real windows."""

from PySide6.QtWidgets import QLabel, QPushButton

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question, text_question
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer
from lms_desktop.client.lessons.steps import load_step
from lms_desktop.client.workspaces.presence import list_raised_hands
from lms_desktop.views.lessons.projector import ProjectorWindow
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from tests.support.courses.lessons import (
    answer_poll,
    numbered_questions,
    plan_last_quiz,
    save_practice_draft,
    start_round,
)
from tests.views.accessibility import find_accessibility_problems, find_label_problems
from tests.views.barrier import wait_for_layout
from tests.views.lessons.shown_items import show
from tests.views.navigation import go
from tests.views.sample_courses import load_course
from tests.views.school import open_session


def open_lesson(omar):
    course = omar.run(list_courses(omar.window.session))[0].course
    go(omar, Route("live", course))
    return course


def mias_tile(omar):
    return next(tile for tile in omar.page.tiles.tiles if tile.name.startswith("Mia"))


def press_round_key(omar):
    omar.wait_until(
        lambda: omar.page._poll_buttons.round.is_settled and not omar.page.tasks.is_running("act")
    )
    omar.press_keys("PgDown")


def test_one_key_plays_a_draft_and_the_projector_has_only_the_classs_result(open_app):
    omar, mia = open_app("A").sign_in("omar"), open_app("B").sign_in("mia")
    course = open_lesson(omar)
    items = [*numbered_questions(2), QuizItem("Discuss it.", Essay())]
    omar.run(save_practice_draft(omar.window.session, course, items, "Secret recap"))
    projector = ProjectorWindow(omar.window.shell, omar.page.context, course)
    projector.show_on(omar.window.screen())
    omar.press("live.ask")
    omar.press("ask_room.round")
    dialog = omar.dialog("round")
    quizzes = omar.find("round.quiz")
    omar.wait_until(quizzes.count)
    quizzes.setCurrentText("Secret recap (draft)")
    omar.wait_until(lambda: "Discuss it." in omar.visible_text(dialog))
    assert find_label_problems(dialog) == []
    omar.press("round.ok")

    for number, answer, total in ((1, "Yes", "1 of 1"), (2, "No", "1 of 2")):
        mia.wait_for_text(f"Question {number} of 2")
        press_round_key(omar)  # Nobody has answered, so it gives nothing away.
        options = [mia.find(f"lesson_bar.option.{position}") for position in (0, 1)]
        next(option for option in options if answer in option.accessibleName()).click()
        omar.wait_until(lambda: mias_tile(omar).answer)
        assert omar.page.feed.step.poll.is_open
        press_round_key(omar)
        mia.wait_for_text(f"Your total: {total}")
        omar.wait_until(lambda total=total: mias_tile(omar).total == total)
        assert find_accessibility_problems(omar.window) == find_accessibility_problems(mia.window) == []
        press_round_key(omar)

    mia.wait_for_text("The round is over")
    omar.wait_for_text("Teach again")
    assert [tile.total for tile in omar.page.tiles.tiles if not tile.is_here] == ["", ""]
    assert omar.page.panel.round_result.description.endswith("Teach again, 2. Question 2? 0%")
    omar.wait_until(lambda: "The class got 50% right" in omar.visible_text(projector))
    assert not any(text in omar.visible_text(projector) for text in ("Mia", "Secret recap"))


def test_the_result_is_not_cut_off_when_the_projector_opens_after_the_round(open_app):
    omar = open_app("A").sign_in("omar")
    course = open_lesson(omar)
    omar.run(start_round(omar.window.session, course, 1))
    omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), 0))
    omar.wait_until(lambda: mias_tile(omar).answer)
    press_round_key(omar)
    omar.wait_for_text("Revealed")
    press_round_key(omar)
    omar.wait_for_text("Teach again")

    omar.press_keys("F9")
    omar.wait_for_text("The hardest questions")
    omar.run(wait_for_layout())

    labels = [label for label in omar.find("live.screen").findChildren(QLabel) if label.isVisible()]
    assert [label.text() for label in labels if label.height() < label.fontMetrics().height()] == []


def test_a_countdown_reveals_by_itself_and_a_closed_round_can_be_continued(open_app):
    omar, mia = open_app("A").sign_in("omar"), open_app("B").sign_in("mia")
    staff = omar.window.session
    course = open_lesson(omar)
    omar.run(start_round(staff, course, 2, seconds=1))
    mia.wait_for_text("Correct answer: B")
    omar.run(teaching.close_poll(staff, omar.run(load_step(staff, course)).poll))
    omar.press("live.ask")
    omar.press("ask_room.round")
    omar.press("round.continue")
    mia.wait_for_text("Question 2 of 2")


def test_a_typed_question_is_asked_again_and_kept(open_app):
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    course = open_lesson(omar)
    omar.press("live.ask")
    omar.type("ask_room.text", "What is printed?")
    omar.find("ask_room.code").setPlainText("print(6 * 7)")
    omar.find("ask_room.kind").setCurrentText("A number")
    omar.type("ask_room.answer", "42")
    omar.press("ask_room.ok")
    first = omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), "42"))
    assert first.text.endswith("```\nprint(6 * 7)\n```")
    omar.run(teaching.ask(staff, course, choice_question()))
    omar.press("live.history")
    history = omar.dialog("poll_history")
    omar.wait_until(lambda: len(history.table.rows.rows) == 2)
    history.table.selectRow(1)
    omar.choose_menu_item("poll_history.keep", "poll_history.keep.0")
    omar.wait_until(lambda: "was added" in omar.visible_text(history))
    assert [item.text for item in omar.run(plan_last_quiz(staff, course)).items] == [first.text]
    omar.press("poll_history.again")
    omar.wait_until(lambda: omar.page.feed.step.poll.content.repeats == first.id)


def test_the_hand_is_in_the_bar_on_every_page_of_a_lesson_and_on_the_assignment_outside_one(open_app):
    omar = open_app("A").sign_in("omar")
    mia = open_app("B", Intervals(sidebar_debounce_ms=60, hand_poll_ms=300)).sign_in("mia")
    staff = omar.window.session
    (halves,) = (row for row in load_course(omar).assignments if row.content.title == "Search by Halves")
    go(omar, Route("live", halves.course))
    omar.run(teaching.ask(staff, halves.course, choice_question()))
    hand = mia.find("lesson_bar.hand")
    mia.press("lesson_bar.hand")
    omar.wait_until(lambda: mias_tile(omar).hand == 1)
    omar.run(teaching.close_poll(staff, omar.run(load_step(staff, halves.course)).poll))
    mia.wait_until(lambda: mia.window.shell.lesson_bar.bar.step.poll is None)
    assert (hand.isVisible(), hand.accessibleName()) == (True, "Lower hand")
    omar.press("live.lower")
    omar.wait_until(lambda: not mias_tile(omar).hand)
    mia.wait_until(lambda: not hand.isVisible())

    go(mia, Route("assignment", halves.assignment))
    on_page = mia.find("workspace.hand")
    omar.run(teaching.ask(staff, halves.course, choice_question()))
    mia.wait_until(lambda: hand.isVisible() and not on_page.isVisible())
    mia.press("lesson_bar.hand")
    mia.wait_for_text("You are in the queue")
    assert [each.assignment for each in omar.run(list_raised_hands(staff))] == [halves.assignment]
    go(mia, Route("calendar"))
    mia.press("lesson_bar.hand")
    mia.wait_until(lambda: hand.accessibleName() == "Raise hand")
    assert omar.run(list_raised_hands(staff)) == []


def test_a_students_keyboard_stays_with_the_questions_of_a_round(open_app, announcements):
    omar, mia = open_app("A").sign_in("omar"), open_app("B").sign_in("mia")
    staff = omar.window.session
    course = open_lesson(omar)
    player = RoundPlayer(staff, course)
    typed = QuizItem("Capital of Portugal?", text_question("", "Lisbon").key)
    first, last = numbered_questions(2)
    omar.run(player.start(RoundPlan("Recap", (first, typed, last)), 0))
    mia.wait_for_text("Question 1 of 3")
    mia.press_keys("F8")
    mia.press_keys("B")
    omar.wait_for_text("1 of 3 answered")
    for number, control in ((2, "lesson_bar.answer"), (3, "lesson_bar.option.0")):
        poll = omar.run(load_step(staff, course)).poll
        omar.run(teaching.reveal(staff, poll))
        mia.settle()
        assert not isinstance(mia.window.focusWidget(), QPushButton)  # A late Space would press it.
        omar.wait_for_text("Revealed")
        omar.run(player.go_on(poll))
        mia.wait_for_text(f"Question {number} of 3")
        mia.settle()
        assert mia.window.focusWidget() is mia.find(control)
    for spoken in (
        "Question 3 of 3: Question 2?",  # Without the hint, because F8 would now leave the bar.
        "Question 3 of 3: Question 2? 0 of 3 answered, A: 0, B: 0",
        "Revealed. Correct answer: B. 1 of 3 answered, A: 0, B: 1",
    ):
        mia.wait_until(lambda spoken=spoken: spoken in announcements)


def test_showing_an_item_replaces_a_rounds_result_but_not_its_question(open_app):
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    course = open_lesson(omar)
    first, second = (row.assignment for row in load_course(omar).assignments[:2])
    player = omar.run(start_round(staff, course, 1))
    poll = omar.run(load_step(staff, course)).poll
    omar.run(teaching.reveal(staff, poll))
    show(omar, first)
    assert omar.page.feed.step.poll.id == poll.id
    omar.run(player.go_on(poll))
    omar.wait_for_text("The round is over")
    show(omar, second)
    assert (omar.page.feed.step.poll, omar.page.feed.step.item.record) == (None, second)
