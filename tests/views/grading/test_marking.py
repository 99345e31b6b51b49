"""Marking typed and photographed answers with the keyboard, and reading them as a student."""

from dataclasses import replace

import pytest
from PySide6.QtCore import QPoint, QPointF, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QTableView

from lms_desktop.client.courses import course
from lms_desktop.client.grading.feedback.annotation_store import AnnotationStore
from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.client.submissions.student_assignment import load_released_annotations
from lms_desktop.client.workspaces.presence import PresenceReporter, list_raised_hands
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from tests.views.accessibility import find_accessibility_problems
from tests.views.grading.marking import ANSWER, hand_in, highlighted, photos, press, show_work
from tests.views.grading_page import QUICK_AUTOSAVE, committed_rows, points, wait_for_commit
from tests.views.grading_page import grader as grader
from tests.views.grading_page import scenario as scenario
from tests.views.grading_page import school as school


@pytest.fixture
def intervals() -> Intervals:
    return replace(QUICK_AUTOSAVE, hand_poll_ms=300)


def test_student_reads_the_marks_on_her_words(grader, scenario, open_app, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, {"answer.txt": ANSWER.encode()})
    assert "18 words" in grader.visible_text()
    view = grader.page.file.view
    press(grader, "V Ctrl+F", "hevy")
    press(grader, "Esc N", "Check the spelling")
    press(grader, "Esc Ctrl+End Home H")
    start = view.cursorRect().center()
    assert start.x() > view.width() / 2, "Arabic starts on the right"
    QTest.mouseClick(view.viewport(), Qt.MouseButton.LeftButton, pos=start - QPoint(10, 0))
    grader.settle()
    press(grader, "", "spel")
    press(grader, "Down Return Esc G", "9")
    marks = [(mark.words.quote, mark.text) for mark in grader.page.annotated.annotations]
    assert sorted(marks) == [("hevy", "Check the spelling"), ("تتبخر", "Check the spelling")]
    press(grader, "Esc R")
    assert len(grader.dialog("release").findChildren(QTableView)) == 1
    grader.press("release.ok")
    colleague = AnnotationStore(scenario.colleague, scenario.classroom.assignment)
    grader.run(colleague.load_comments())
    assert set(colleague.comments()) == {"Check the spelling"}

    mia = open_app("B").sign_in("mia")
    mia.window.resize(1366, 768)
    mia.window.shell.navigate(Route("assignment", scenario.classroom.assignment))
    mia.settle()
    assert highlighted(mia.find("marked.text")) == ["hevy", "تتبخر"]
    assert mia.find("annotations.list").item(0).text() == "“hevy” · Omar Haddad\n1. Check the spelling"
    assert find_accessibility_problems(mia.window) == []
    annotated = mia.page.marked_work.annotated
    annotated.layer.clicked.emit(next(mark for mark in annotated.annotations if mark.words.quote == "تتبخر"))
    assert annotated.card.isHidden(), "A card would cover the work"
    assert annotated.list.currentRow() == 1
    assert "answer.txt, version 2" not in mia.visible_text()
    mia.press("receipt.details")
    assert "answer.txt, version 2" in mia.visible_text()


def test_last_of_20_000_words_takes_a_comment(grader, scenario, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, {"answer.txt": ("المياه " * 19_999 + "تمطر").encode()})
    assert "20,000 words" in grader.visible_text()
    press(grader, "V Ctrl+End Shift+N", "At last")
    assert highlighted(grader.page.file.view) == ["تمطر"]


def test_thirty_photos_scroll_as_one_document(grader, scenario, tmp_path) -> None:
    files = photos(30)
    show_work(grader, scenario, tmp_path, files)
    page = grader.page
    canvas = page.reader.view
    assert page.reader.pages == 30
    assert canvas.paper_rect(0).width() > 0.9 * canvas.viewport().width()
    press(grader, "G PgDown PgDown")
    assert page.chooser.currentData().name == "02.jpg"
    assert grader.run(page.file.data()) == files["02.jpg"]
    press(grader, "Esc V PgDown Shift+N", "Label this")
    (mark,) = page.annotated.annotations
    assert (mark.path, mark.page) == (("03.jpg",), 0)
    assert canvas.paper_rect(2).contains(page.annotated.layer.bounds(mark))
    press(grader, "Esc Ctrl+R")
    grader.wait_until(lambda: canvas.sizes[2].width() > canvas.sizes[2].height())
    page.chooser.chosen.emit(page.chooser.select("20.jpg"))
    grader.settle()
    assert (page.reader.page, page.reader.pages) == (20, 30)
    press(grader, "J")
    grader.settle()
    assert page.file.path == ("1.pdf",)
    assert not page.file.photos.shown


def test_unreadable_photo_is_named(grader, scenario, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, photos(3) | {"02.jpg": b"Not a photo"})
    assert grader.page.reader.pages == 2
    assert "Not shown here: 02.jpg" in grader.visible_text()


def test_labelled_keys_work_and_earlier_feedback_is_offered(grader, scenario) -> None:
    press(grader, "C", "Name the three stages.")
    press(grader, "Esc G 8 Z 7 C", "name")
    grader.find("grading.feedback.suggestions")
    press(grader, "Return", "three")  # Enter alone does not accept a suggestion.
    press(grader, "Down Ctrl+Return")
    wait_for_commit(grader, scenario, lambda rows: points(rows) == [800, 700, None])
    assert committed_rows(grader, scenario)[1].saved_grade.feedback == "name\nName the three stages."
    press(grader, "Ctrl+/")
    grader.settle()
    assert not grader.find("bank.delete").isEnabled()
    grader.press("bank.ok")
    assert grader.page.form.feedback.toPlainText() == "Name the three stages."


def test_second_visit_replaces_the_points_and_continues_the_feedback(grader) -> None:
    form = grader.page.form
    press(grader, "G 1 C", "Good.")
    press(grader, "Esc G 2")
    assert form.points.text() == "2"
    press(grader, "J K 3 C", " Why?")
    assert (form.points.text(), form.feedback.toPlainText()) == ("3", "Good. Why?")
    press(grader, "Esc G", "ok")
    assert form.points.text() == "ok"
    press(grader, "G 3")


def test_long_suggestion_is_wrapped(grader) -> None:
    press(grader, "C", "Good retelling, but the ending is missing and the order of events is unclear. " * 3)
    press(grader, "Ctrl+Return C", "Good")
    suggestions = grader.find("grading.feedback.suggestions")
    row = suggestions.visualItemRect(suggestions.item(0))
    assert suggestions.viewport().rect().contains(row.adjusted(0, 0, -8, 0))  # without its padding
    assert row.height() > 5 * suggestions.fontMetrics().lineSpacing()


def test_marking_starts_where_the_answer_was_scrolled_to(grader, scenario, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, {"answer.txt": b"first " * 50 + b"later " * 2000})
    press(grader, "G PgDown PgDown V Shift+N", "Here")
    assert highlighted(grader.page.file.view) == ["later"]


def test_comment_on_a_blank_line_goes_to_a_nearby_word(grader, scenario, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, {"answer.txt": b"One\n\nTwo and three\n\n"})
    press(grader, "V Down Shift+N", "yes")
    press(grader, "Esc Ctrl+End Shift+N", "yes")
    assert highlighted(grader.page.file.view) == ["Two", "three"]


def test_small_photo_is_as_wide_as_a_large_one(grader, scenario, tmp_path) -> None:
    show_work(grader, scenario, tmp_path, photos(2) | photos(1, (400, 600)))
    canvas = grader.page.reader.view
    assert canvas.paper_rect(0).width() == pytest.approx(canvas.paper_rect(1).width(), abs=1)
    corner = canvas.page_transform(0).map(QPointF(*canvas.sizes[0].toTuple()))
    assert (corner - canvas.paper_rect(0).bottomRight()).manhattanLength() < 2


def test_invalid_points_are_reported_once(grader) -> None:
    form = grader.page.form
    student = form.row.student
    history = grader.window.messages.history
    press(grader, "G", "8x")
    grader.press("grading.save_next")
    press(grader, "Z")
    assert (form.row.student, form.points.selectedText()) == (student, "8x")
    assert grader.visible_text().count("8x") == 1
    assert not [message for message in history if "8x" in message.text]
    press(grader, "Esc J")
    assert len([message for message in history if "8x" in message.text]) == 1
    history.clear()


def test_top_bar_counts_raised_hands(grader, scenario) -> None:
    room = scenario.classroom
    row = grader.run(course.get_assignment(room.instructor, room.assignment))
    for student, is_present in zip(room.students, (True, False), strict=False):
        reporter = PresenceReporter(Workspace(student, row))
        grader.run(reporter.report(is_present=is_present))
        grader.run(reporter.set_hand(True))
    assert grader.run(list_raised_hands(room.admin)) == []
    assert len(grader.run(list_raised_hands(room.instructor))) == 1
    hands = grader.find("header.hands")
    assert hands.text() == "1 raised hand"
    grader.press("header.hands")
    grader.press("live.lower")
    grader.wait_until(hands.isHidden)


@pytest.mark.slow
def test_thirty_answers_are_marked_with_the_keyboard(scenario, open_app, run, tmp_path) -> None:
    room = scenario.classroom
    students = list(room.students)
    for number in range(27):
        person = people.NewPerson(f"pupil{number}", f"Pupil {number}", Role.STUDENT)
        invitation = run(people.add_person(room.admin, person=person))
        students.append(run(room.school.first_sign_in(room.school.nodes[0], invitation)))
    run(
        course.enrol(
            room.instructor, course=room.course, students=tuple(each.person.number for each in students[3:])
        )
    )
    for number, student in enumerate(students):
        files = photos(2) if number % 2 else {"answer.txt": ANSWER.encode()}
        run(hand_in(student, room.assignment, tmp_path, files))
    omar = open_app("A").sign_in("omar")
    omar.window.resize(1366, 768)
    omar.window.shell.navigate(Route("grading", room.assignment))
    for number in range(30):
        omar.settle()
        if omar.page.reader.pages:
            press(omar, "Esc V PgDown Shift+N", "Label this")
        else:
            press(omar, "Esc V Ctrl+F", "hevy")
            press(omar, "Esc N", "Spelling")
        press(omar, "Esc G", str(number % 10))
        press(omar, "Return", "We" if number else "Well explained.")
        press(omar, "Down Ctrl+Return")
    press(omar, "Esc R")
    omar.wait_for_text("30 will be released now")
    QTest.keyClick(omar.find("release.ok"), Qt.Key.Key_Space)
    omar.wait_until_closed("release")
    rows = committed_rows(omar, scenario)
    assert points(rows) == [number % 10 * 100 for number in range(30)]
    assert {row.released_grade.feedback for row in rows} == {"Well explained."}
    for number, student in enumerate(students):
        (mark,) = run(load_released_annotations(student, course=room.course, assignment=room.assignment))
        place = mark.words.quote if mark.words else mark.path[0]
        assert (place, mark.text) == (("02.jpg", "Label this") if number % 2 else ("hevy", "Spelling"))
