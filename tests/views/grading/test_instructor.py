"""Instructor workflows: creating a course, grading by keyboard, releasing and correcting grades."""

from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QListWidgetItem, QPushButton

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.grade_revisions import load_grade_history
from lms_desktop.resources import resource
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.gradebook.grid import FIRST_ITEM_COLUMN
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.common import FillScrollArea
from tests.views.actor import Actor
from tests.views.course_page import add_item, course_details, open_tab
from tests.views.coursework.pages import open_coursework, save_and_return, switch_to
from tests.views.student_work import select_in_my_work

DAY_MS = 24 * 60 * 60 * 1000
MATERIAL = resource("courses", "reefs.pdf")


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("C").sign_in("omar")


def open_grading(actor: Actor, title: str) -> int:
    """Open the grading page of the assignment with this title and return its id."""
    for card in actor.run(courses_api.list_courses(actor.window.session)):
        page = actor.run(courses_api.load_course_details(actor.window.session, course=card.course))
        for assignment in page.assignments:
            if assignment.content.title == title:
                actor.window.shell.navigate(Route("grading", assignment.assignment, page.row.content.title))
                actor.settle()
                return assignment.assignment
    raise AssertionError(f"no assignment {title}")


def first_course(actor: Actor) -> CourseRow:
    """The demo's first course."""
    cards = actor.run(courses_api.list_courses(actor.window.session))
    return next(card for card in cards if card.content.title == "Introduction to Algorithms")


def select_student(actor: Actor, name: str) -> None:
    student = next(row for row in actor.page.list.rows.rows if row.name == name)
    actor.page.list.select(student.student)
    actor.settle()


def test_maximum_length_course_title_is_accepted(omar: Actor) -> None:
    omar.press("nav.courses")
    omar.press("courses.new", settle=False)
    omar.find("course_dialog.title").setText("T" * limits.MAX_TITLE_LENGTH)
    omar.type("course_dialog.code", "LONG-1")
    omar.press("course_dialog.ok", settle=False)
    omar.wait_until_closed("course_dialog")
    omar.wait_for_text("LONG-1")


def test_number_shortcuts_follow_sidebar_order(omar: Actor) -> None:
    pages = ("page.instructor", "page.staff_questions", "page.calendar", "page.course")
    for position, page in enumerate(pages, start=1):
        omar.press_keys(f"Ctrl+{position}")
        omar.settle()
        assert omar.window.shell.page.objectName() == page


def test_narrow_window_shows_sidebar_on_demand(omar: Actor) -> None:
    full_size, sidebar = omar.window.size(), omar.window.shell.sidebar
    omar.window.resize(910, 512)
    omar.wait_until(lambda: not sidebar.isVisible())
    omar.press("header.menu")
    omar.press("nav.courses")
    assert omar.page.objectName() == "page.courses"
    assert not sidebar.isVisible()
    omar.press_keys("F6")
    assert sidebar.isAncestorOf(omar.window.focusWidget())
    omar.press_keys("F6")
    assert not sidebar.isVisible()
    omar.window.resize(full_size)
    omar.wait_until(sidebar.isVisible)


@pytest.mark.parametrize("size", [(1092, 614), (910, 512)], ids=["125 %", "150 %"])
def test_grading_page_fits_small_scaled_display(omar: Actor, size) -> None:
    omar.window.resize(*size)
    open_grading(omar, "Search by Halves")
    scroll_area = next(
        area for area in omar.window.findChildren(FillScrollArea) if area.isAncestorOf(omar.page)
    )
    assert scroll_area.horizontalScrollBar().maximum() == 0


def test_course_is_set_up_through_dialogs(omar: Actor, tmp_path: Path) -> None:
    omar.press("nav.courses")
    omar.press("courses.new", settle=False)
    omar.type("course_dialog.title", "Chemistry & Fire")
    omar.press("course_dialog.ok", settle=False)
    dialog = omar.dialog("course_dialog")
    omar.wait_until(dialog.error_banner.text)
    assert "Enter a code" in dialog.error_banner.text()
    omar.type("course_dialog.code", "CHE-1")
    QTest.keyClick(omar.find("course_dialog.code"), Qt.Key.Key_Return)
    omar.wait_until_closed("course_dialog")
    omar.wait_for_text("Chemistry & Fire")

    add_item(omar, "File")
    omar.press("material_dialog.file.choose", settle=False)
    omar.choose_file(tmp_path / "gone.pdf")
    dialog = omar.dialog("material_dialog")
    omar.wait_until(lambda: "gone.pdf" in dialog.error_banner.text())
    assert not omar.find("material_dialog.ok").isEnabled()
    omar.press("material_dialog.file.choose", settle=False)
    omar.choose_file(MATERIAL)
    assert omar.find("material_dialog.title.1").text() == "reefs"
    assert not dialog.error_banner.text()
    omar.type("material_dialog.title.1", "Reading 1")
    omar.press("material_dialog.ok", settle=False)
    omar.wait_until_closed("material_dialog")
    omar.wait_for_text("Reading 1")
    add_item(omar, "Assignment")
    omar.type("coursework.title", "Candle report")
    omar.type("coursework.points", "lots")
    omar.press("coursework.ok", settle=False)
    omar.wait_until(omar.page.editor.error_banner.text)
    omar.type("coursework.points", "12,5")
    save_and_return(omar)
    omar.wait_for_text("Candle report")
    (card,) = course_details(omar).assignments
    assert card.content.points == 1250

    open_tab(omar, "people")
    omar.press("course.enrol", settle=False)
    people = omar.find("enrol_dialog.list")
    omar.wait_until(lambda: people.findItems("Zofia", Qt.MatchFlag.MatchStartsWith))
    omar.type("enrol_dialog.search", "zof")
    omar.press("enrol_dialog.all", settle=False)
    checked = [
        item.text()
        for item in (people.item(number) for number in range(people.count()))
        if isinstance(item, QListWidgetItem) and item.checkState() == Qt.CheckState.Checked
    ]
    assert checked == ["Zofia Nowak  (zofia)  ·  10A"]
    omar.press("enrol_dialog.ok", settle=False)
    omar.wait_until_closed("enrol_dialog")
    omar.wait_until(lambda: "Zofia Nowak" in [row.name for row in omar.page.table.rows.rows])


def test_editing_title_preserves_due_date_and_points(omar: Actor) -> None:
    card = first_course(omar)
    omar.window.shell.navigate(Route("course", card.course, card.content.title))
    omar.settle()
    before = course_details(omar).assignments[0]
    open_coursework(omar, before.assignment)
    omar.type("coursework.title", before.content.title + " (again)")
    omar.press("coursework.ok", settle=False)
    omar.settle()
    omar.wait_for_text(before.content.title + " (again)")
    after = next(item for item in course_details(omar).assignments if item.assignment == before.assignment)
    assert after.content.due == before.content.due
    assert after.content.points == before.content.points


def test_student_sees_new_due_date_and_extension(omar: Actor, open_app) -> None:
    omar.window.shell.navigate(Route("course", first_course(omar).course))
    omar.settle()
    card = next(item for item in course_details(omar).assignments if item.content.points == 3000)
    open_coursework(omar, card.assignment)
    due = omar.find("coursework.due")
    due.setFocus()
    due.setDateTime(due.dateTime().addDays(2))
    omar.press("coursework.ok", settle=False)
    omar.settle()

    assert omar.page.work.content.due == card.content.due + 2 * DAY_MS
    switch_to(omar, Tab.SUBMISSIONS)
    omar.press("submission_list.extend")
    students = omar.find("extension_dialog.list")
    omar.wait_until(students.count)
    omar.type("extension_dialog.search", "zofia")
    omar.press("extension_dialog.all", settle=False)
    later = omar.find("extension_dialog.due")
    later.setDateTime(later.dateTime().addDays(1))
    omar.type("extension_dialog.reason", "A broken wrist")
    omar.press("extension_dialog.ok", settle=False)
    omar.wait_until_closed("extension_dialog")

    zofia: Actor = open_app("A").sign_in("zofia")
    zofia.wait_until(
        lambda: "extended for you" in zofia.visible_text() or "extended" in accessible_names(zofia)
    )
    zofia.window.shell.navigate(Route("assignment", card.assignment))
    zofia.wait_for_text("Reason: A broken wrist")
    assert zofia.page._details.deadline.status.due == card.content.due + 4 * DAY_MS
    mia: Actor = open_app("B").sign_in("mia")
    mia.window.shell.navigate(Route("assignment", card.assignment))
    mia.settle()
    mia.wait_until(lambda: mia.page._details.deadline.status.due == card.content.due + 2 * DAY_MS)
    assert "extension" not in mia.visible_text().lower()


def accessible_names(actor: Actor) -> str:
    """Return the accessible names of the page's buttons, one per line."""
    return "\n".join(row.accessibleName() for row in actor.page.findChildren(QPushButton))


def test_grade_release_and_correct_by_keyboard(omar: Actor, open_app) -> None:
    assignment = open_grading(omar, "Reading a Depth Profile")
    form = omar.page.form
    select_student(omar, "Mia Larsen")
    omar.wait_until(lambda: omar.page.reader.pages > 0)
    omar.page.list.setFocus()
    omar.press_keys("G")
    assert form.points.hasFocus()
    QTest.keyClicks(form.points, "99")
    assert "exceeds the maximum of 25 points" in form.error_banner.text()
    form.points.selectAll()
    QTest.keyClicks(form.points, "21.5")
    assert not form.error_banner.text()
    QTest.keyClick(form.points, Qt.Key.Key_Return)
    assert form.feedback.hasFocus()
    QTest.keyClicks(form.feedback, "jk zg: typed letters are text")
    assert form.feedback.toPlainText() == "jk zg: typed letters are text"
    QTest.keyClick(form.feedback, Qt.Key.Key_Escape)
    assert omar.page.list.hasFocus()
    omar.press_keys("C")
    omar.press_keys("Ctrl+Return")
    omar.settle()
    assert omar.page._row.name == "Yusuf Demir"
    assert form.points.hasFocus(), "focus must move to the next student's points"
    QTest.keyClick(form.points, Qt.Key.Key_Escape)
    omar.wait_until(lambda: omar.page.list.rows.rows[0].has_draft_grade)
    omar.press_keys("K")
    omar.settle()
    assert form.points.text() == "21.5"
    assert form.feedback.toPlainText() == "jk zg: typed letters are text"

    mia: Actor = open_app("B").sign_in("mia")
    mia.press("nav.grades")
    select_in_my_work(mia, assignment)
    line = mia.page.table.selected_row()
    assert line.content.points is None, "students must not see draft grades"

    select_student(omar, "Zofia Nowak")
    omar.page.list.setFocus()
    omar.press_keys("G")
    QTest.keyClicks(form.points, "0")
    QTest.keyClick(form.points, Qt.Key.Key_Escape)
    omar.find("grading.release").setFocus()
    omar.press_keys("Return")
    dialog = omar.dialog("release")
    assert "2 will be released now. 1 student has no grade." in omar.visible_text(dialog)
    omar.press("release.ok", settle=False)
    omar.wait_until_closed("release")
    omar.window.activateWindow()
    omar.wait_until(omar.page.list.hasFocus)  # Release is now disabled, so focus returns to the student list.
    mia.wait_until(
        lambda: any(
            row.assignment == assignment and row.content.points == 2150 for row in mia.page.table.rows.rows
        )
    )
    mia.wait_until(lambda: mia.window.shell.sidebar.badges["grades"].text() != "0")

    select_student(omar, "Mia Larsen")
    omar.wait_until(lambda: omar.page._row.released is not None)
    omar.type("grading.points", "23")
    omar.press("grading.correct", settle=False)
    correction = omar.dialog("correction")
    assert "21.5" in omar.visible_text(correction)
    assert "23" in omar.visible_text(correction)
    omar.press("correction.ok", settle=False)
    omar.wait_until_closed("correction")
    mia.wait_until(
        lambda: any(
            row.assignment == assignment and row.content.points == 2300 for row in mia.page.table.rows.rows
        )
    )
    mia.page.table.select(assignment)
    mia.wait_for_text("21.5 points")
    mia.wait_for_text("23 points")
    history = omar.run(
        load_grade_history(
            omar.window.session, assignment=assignment, student=mia.window.session.person.number
        )
    )
    assert [entry.value.points for entry in history if entry.row.released] == [2300, 2150]


def test_draft_grade_survives_app_crash(open_app) -> None:
    first: Actor = open_app("C").sign_in("omar")
    assignment = open_grading(first, "Sorting by Hand")
    select_student(first, "Yusuf Demir")
    first.type("grading.points", "11")
    first.type("grading.feedback", "half a thought")
    first.wait_until(lambda: not first.page.session.local_autosaves._pending)
    first.window.shell.shutdown()  # Simulate a crash by skipping the orderly save.
    restarted: Actor = open_app("C").sign_in("omar")
    restarted.window.shell.navigate(Route("grading", assignment))
    restarted.settle()
    select_student(restarted, "Yusuf Demir")
    assert restarted.page.form.points.text() == "11"
    assert restarted.page.form.feedback.toPlainText() == "half a thought"


def test_next_ungraded_reports_when_none_remain(omar: Actor) -> None:
    open_grading(omar, "Sorting by Hand")
    assert not omar.page._next_button.isEnabled()
    omar.page.next_ungraded()
    omar.wait_for_text("No more submissions to grade")


def test_gradebook_page_matches_client_data(omar: Actor) -> None:
    card = first_course(omar)
    omar.window.shell.navigate(Route("gradebook", card.course, card.content.title))
    omar.settle()
    book = omar.run(load_gradebook(omar.window.session, course=card.course))
    displayed = omar.page.table.rows.rows
    assert [line.name for line in displayed] == [line.name for line in book.lines]
    header = omar.page.table.rows.headerData(FIRST_ITEM_COLUMN, Qt.Orientation.Horizontal)
    assert book.columns[0].title in header
