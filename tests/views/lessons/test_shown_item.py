"""The shown item decides what the projector and the tiles show."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QGuiApplication, QTextDocument
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.attendance.lesson_end import end_lesson
from lms_desktop.client.courses.course import add_assignment, edit_material, get_assignment, get_material
from lms_desktop.client.errors import NodeRequestError, NodeUnreachableError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question
from lms_desktop.client.overview.class_answers import Correctness
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.grading.grades import list_released_grade_history
from lms_desktop.views.lessons.projected_pages import break_into_screens
from lms_desktop.views.screen.page import Route
from tests.documents import office_files
from tests.support.courses.course_items import add_material, archive_material
from tests.support.courses.lessons import answer_poll
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, take
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.accessibility import find_accessibility_problems
from tests.views.lessons.shown_items import (
    COLOURS,
    choose,
    enter_lesson,
    find_tile,
    open_projector,
    projected_colour,
    projected_text,
    show,
    write_slides,
)
from tests.views.navigation import go
from tests.views.quizzes.results_page import answer
from tests.views.school import open_session


@pytest.fixture
def omar(open_app):
    omar = open_app("A").sign_in("omar")
    enter_lesson(omar)
    return omar


def publish(omar, content, *paths):
    add = add_material if isinstance(content, Material) else add_assignment
    sent = omar.run(add(omar.window.session, course=omar.page.course_id, content=content, paths=paths))
    return sent.record_id


def task(title, text="", **fields):
    return Assignment(title, text, None, now_ms() + 2 * DAY, "UTC", 100, **fields)


def test_a_remote_turns_slides_and_they_keep_their_place_on_a_lost_screen(omar, tmp_path):
    projector = open_projector(omar)
    item = projector.lesson.item
    show(omar, publish(omar, Material("Colours"), write_slides(tmp_path / "colours.pdf")))
    omar.wait_until(lambda: projected_colour(item) == COLOURS[0])
    omar.find("live.show").setFocus()
    for key, page in (("PgUp", 0), ("PgDown", 1), ("Right", 2), ("PgDown", 2), ("Left", 1)):
        omar.press_keys(key)
        omar.wait_until(lambda page=page: projected_colour(item) == COLOURS[page])
    assert find_accessibility_problems(omar.window) == []
    omar.page.tiles.setFocus()
    omar.press_keys("Right")
    assert (omar.page.tiles.currentIndex().row(), item.page_text) == (1, "Page 2 of 3")

    omar.run(teaching.ask(omar.window.session, omar.page.course_id, choice_question("Which colour?")))
    omar.wait_until(lambda: item.isHidden() and omar.page.feed.counter)
    omar.press_keys("PgDown")
    omar.press("live.close")
    omar.wait_until(lambda: projected_colour(item) == COLOURS[1])

    QGuiApplication.instance().screenRemoved.emit(omar.window.screen())
    assert not projector.isVisible()
    assert not omar.page.tiles.isVisible()
    omar.wait_until(lambda: projected_colour(omar.page.screen_view.item) == COLOURS[1])
    omar.press("live.next_page")
    omar.wait_until(lambda: projected_colour(omar.page.screen_view.item) == COLOURS[2])


@pytest.mark.slow
def test_slides_are_the_students_copy_and_turning_leads_to_the_next_file(omar, tmp_path):
    deck = tmp_path / "a.pptx"
    deck.write_bytes(office_files.pptx())
    page = tmp_path / "b.html"
    page.write_text("<p>The end</p>")
    omar.window.toggle_projector()
    item = omar.page.screen_view.item
    show(omar, publish(omar, Material("Bytes"), deck, page))
    omar.wait_until(lambda: item.page_text == "Part 1 of 2  ·  Page 1 of 2")  # The third slide is hidden.
    omar.press("live.next_page")
    omar.press("live.next_page")
    omar.wait_until(lambda: "The end" in projected_text(item))
    omar.press("live.previous")
    omar.wait_until(lambda: item.page_text == "Part 1 of 2  ·  Page 2 of 2")


def test_a_file_that_is_out_of_reach_is_projected_once_it_is_back(omar, tmp_path):
    item = open_projector(omar).lesson.item
    record = publish(omar, Material("Colours"), write_slides(tmp_path / "colours.pdf"))
    with patch.object(StoredFiles, "read", side_effect=NodeUnreachableError("The file's computer is off.")):
        show(omar, record)
        omar.wait_for_text("The file's computer is off.")
    assert projected_text(item).strip() == "Colours"
    item._retry.setInterval(0)
    omar.wait_until(lambda: projected_colour(item) == COLOURS[0])


def test_a_projected_page_follows_an_edit_and_goes_when_it_is_hidden(omar):
    staff = omar.window.session
    screen = open_projector(omar).lesson
    page = Material("Loops", text="\n\n".join(f"Step {number}" for number in range(40)))
    record = publish(omar, page)
    show(omar, record)
    omar.wait_until(lambda: "Step 39" in projected_text(screen.item))
    omar.press("live.next_page")
    place = screen.item.page_text
    assert place.startswith("Page 2 of")

    edited = replace(page, text=page.text.replace("Step", "Stage"))
    revision = omar.run(get_material(staff, record)).revision
    omar.run(edit_material(staff, material=record, replaces=revision, content=edited))
    omar.wait_until(lambda: "Stage 39" in projected_text(screen.item))
    assert screen.item.page_text == place

    omar.run(archive_material(staff, material=record))
    omar.wait_until(screen.item.isHidden)
    assert "Loops" not in omar.visible_text(screen)
    assert screen.item.text.view.plain_text() == ""


def test_only_work_that_is_open_to_the_class_is_projected_with_its_progress(omar):
    screen = open_projector(omar).lesson
    record = publish(omar, task("Halves", "Write `search`."))
    mia = omar.run(open_session(omar.school, "mia"))
    zofia = omar.run(open_session(omar.school, "zofia"))
    for student, tests in ((mia, (3, 3)), (zofia, (2, 3))):
        reporter = PresenceReporter(Workspace(student, omar.run(get_assignment(student, record))))
        reporter.tests = tests
        omar.run(reporter.report())
    show(omar, record)
    omar.wait_until(lambda: "1 of 3 passes the tests  ·  0 of 3 submitted" in omar.visible_text(screen))
    assert "Write search." in projected_text(screen.item)

    for content in (
        task("For Mia", "Secret", selected_only=True),
        task("Next", "Secret", opens=now_ms() + DAY),
    ):
        show(omar, publish(omar, content))
        assert screen.item.isHidden()
        assert "Secret" not in screen.item.text.view.plain_text()
        assert "Mia" not in omar.visible_text(screen)


def list_releases(omar, quiz, student):
    return omar.window.session.query(list_released_grade_history, quiz.assignment, student.person.number)


def test_a_shown_quiz_fills_the_tiles_and_stays_on_them_on_another_computer(omar, open_app):
    staff = omar.window.session
    quiz = omar.run(open_exam(staff, omar.page.course_id, key=sample_quiz("short_answer")))
    show(omar, quiz.assignment)
    choose(omar, "live.more", "live.automatic")
    mia = omar.run(open_session(omar.school, "mia"))
    attempt = omar.run(start_attempt(mia, quiz.assignment))
    omar.run(answer(attempt, "Lisbon").tick())
    omar.wait_until(
        lambda: [each.correctness for each in find_tile(omar, "Mia").answers] == [Correctness.RIGHT]
    )
    omar.run(attempt.submit())
    omar.run(eventually(lambda: list_releases(omar, quiz, mia)))

    show(omar, publish(omar, Material("Capitals", text="Lisbon")))
    other = open_app("B").sign_in("omar")
    enter_lesson(other)
    for teacher in (omar, other):
        teacher.wait_for_text("1 of 3 here  ·  1 started  ·  1 submitted  ·  Midterm exam")
        assert find_tile(teacher, "Mia").figure == "2 / 2"
    choose(other, "live.more", "live.follow.0")
    assert find_tile(other, "Mia").answers == ()


def test_the_lesson_opens_although_its_quiz_is_out_of_reach(omar):
    course_id = omar.page.course_id
    quiz = omar.run(open_exam(omar.window.session, course_id, key=sample_quiz("short_answer")))
    with patch.object(QuizScorer, "load", side_effect=NodeRequestError("unavailable", "The key is away.")):
        omar.window.shell.navigate(Route("live", course_id, item=quiz.assignment))
        omar.wait_for_text("The key is away.")
        omar.wait_until(lambda: not omar.page.tasks.is_running("load"))
    assert omar.page.tiles.isVisible()


def test_scores_are_released_on_any_page_and_after_unlocking(omar):
    quiz = omar.run(open_exam(omar.window.session, omar.page.course_id, key=sample_quiz("short_answer")))
    go(omar, Route("coursework", quiz.assignment))
    omar.press("monitor.automatic")
    go(omar, Route("calendar"))
    mia = omar.run(open_session(omar.school, "mia"))
    omar.run(take(mia, quiz, "Porto"))
    omar.run(eventually(lambda: list_releases(omar, quiz, mia)))
    omar.lock()
    zofia = omar.run(open_session(omar.school, "zofia"))
    omar.run(take(zofia, quiz, "Faro"))
    omar.unlock("omar")
    omar.run(eventually(lambda: list_releases(omar, quiz, zofia)))


def test_whoever_has_answered_is_here_until_the_lesson_ends(omar):
    staff = omar.window.session
    course_id = omar.page.course_id
    omar.run(teaching.ask(staff, course_id, choice_question("First?")))
    omar.run(answer_poll(omar.run(open_session(omar.school, "mia")), 0))
    omar.wait_for_text("1 of 3 here")
    omar.run(teaching.ask(staff, course_id, choice_question("Second?")))
    omar.settle()
    assert find_tile(omar, "Mia").is_here
    omar.press("live.close")
    go(omar, Route("calendar"))
    enter_lesson(omar)
    assert find_tile(omar, "Mia").is_here
    omar.run(end_lesson(staff, course=course_id))
    omar.wait_for_text("0 of 3 here")


def test_attempts_offers_its_other_actions_for_selected_students_without_moving_a_tile(omar):
    settings = QuizSettings(exam_mode=True, minutes=20)
    quiz = omar.run(open_exam(omar.window.session, omar.page.course_id, key=sample_quiz(settings=settings)))
    go(omar, Route("coursework", quiz.assignment))
    always = {"start", "add_time", "end"}
    others = {"collect", "reopen", "extra_time"}

    def offered():
        return {
            name for name in always | others if omar.page.findChild(QWidget, f"monitor.{name}").isVisible()
        }

    tiles = omar.find("monitor.tiles")
    place = tiles.geometry()
    assert offered() == always
    tiles.selectAll()
    omar.settle()
    assert offered() == always | others
    assert tiles.geometry() == place


@pytest.mark.usefixtures("qapp")
def test_a_screen_of_text_ends_between_lines():
    document = QTextDocument("\n".join(map(str, range(50))))
    document.setTextWidth(200)
    layout = document.documentLayout()
    lines = [layout.blockBoundingRect(document.findBlockByNumber(number)) for number in range(50)]
    tops = break_into_screens(document, 100)
    assert set(tops[1:]) <= {round(line.top()) for line in lines}
    assert all(any(top <= line.top() + 1 and line.bottom() <= top + 101 for top in tops) for line in lines)
