"""Taking attendance in real windows."""

from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from pytestqt.qtbot import QtBot

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.marking import blank_sheet, save_marks
from lms_desktop.client.attendance.register import Register, load_register, school_today
from lms_desktop.client.courses.course import archive_course, list_courses
from lms_desktop.client.files.csv_export import parse_exported_csv
from lms_desktop.i18n import set_language
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.views.attendance.grid import BUTTON_SIZE, PADDING, RollEntry, RollGrid
from lms_desktop.views.screen.page import Route
from tests.support.courses.attendance import enrol_class, mark_lesson
from tests.views.actor import Actor
from tests.views.attendance.grid_buttons import button_centre
from tests.views.school import open_session

OpenApp = Callable[..., Actor]
LEFT = Qt.MouseButton.LeftButton


@pytest.fixture
def omar(open_app: OpenApp) -> Actor:
    return open_app("A").sign_in("omar")


@pytest.fixture
def course(omar: Actor) -> int:
    """A course of three students."""
    return next(row.course for row in omar.run(list_courses(omar.page.session)) if row.students == 3)


def go(actor: Actor, name: str, course: int) -> None:
    actor.window.shell.navigate(Route(name, course))
    actor.settle()


def register(actor: Actor, course: int) -> Register:
    return actor.run(load_register(actor.page.session, course=course))


def shown(actor: Actor) -> list[Mark | None]:
    return [entry.mark for entry in actor.page.grid.entries]


def click_mark(actor: Actor, position: int, mark: Mark) -> None:
    grid = actor.page.grid
    point = button_centre(grid, position, mark)
    assert grid.viewport().rect().contains(point), "it needs no scrolling"
    QTest.mouseClick(grid.viewport(), LEFT, pos=point)


def type_keys(actor: Actor, keys: str) -> None:
    actor.wait_until(lambda: actor.window.focusWidget() is actor.page.grid)
    QTest.keyClicks(actor.page.grid, keys)


def test_thirty_students_with_three_absences_take_seven_clicks_and_one_command(
    omar: Actor, course: int
) -> None:
    omar.run(enrol_class(omar.run(open_session(omar.school, "ines")), course, 27))
    omar.window.resize(1366, 768)
    omar.settle()
    menu = omar.find("dashboard.attendance").menu()
    (action,) = (each for each in menu.actions() if each.objectName().endswith(str(course)))
    absent = (3, 16, 29)
    clicks = [
        lambda: QTest.mouseClick(omar.find("dashboard.attendance"), LEFT),
        lambda: QTest.mouseClick(menu, LEFT, pos=menu.actionGeometry(action).center()),
        lambda: QTest.mouseClick(omar.find("lesson.all_present"), LEFT),
        *(lambda position=position: click_mark(omar, position, Mark.ABSENT) for position in absent),
        lambda: QTest.mouseClick(omar.find("lesson.save"), LEFT),
    ]
    for click in clicks:
        click()
        omar.settle()
    omar.wait_for_text("Attendance saved.")

    saved = register(omar, course)
    (lesson,) = saved.lessons
    marks = [lesson.mark_of(attendee.student) for attendee in saved.attendees]
    assert len(clicks) == 7
    assert Counter(marks) == {Mark.PRESENT: 27, Mark.ABSENT: 3}
    assert {marks[position] for position in absent} == {Mark.ABSENT}
    assert (lesson.key, len(lesson.versions)) == (LessonKey(omar.run(school_today(omar.page.session))), 1)


def test_keys_mark_in_turn_and_leaving_saves(omar: Actor, course: int) -> None:
    go(omar, "lesson", course)
    type_keys(omar, "lA")
    omar.press("lesson.all_present")
    assert shown(omar) == [Mark.LATE, Mark.ABSENT, Mark.PRESENT]
    omar.press_keys("Up")
    omar.press_keys("Del")
    omar.press("lesson.discard")
    assert shown(omar) == 3 * [Mark.UNMARKED]
    omar.press("toast.action")
    assert register(omar, course).lessons == []

    omar.press("lesson.overview")
    omar.wait_for_text("Attendance saved.")
    go(omar, "lesson", course)
    assert shown(omar) == [Mark.LATE, Mark.UNMARKED, Mark.PRESENT]
    omar.press("lesson.next")
    omar.wait_for_text(", lesson 2")
    type_keys(omar, "e")
    omar.lock()
    omar.unlock("omar")
    omar.settle()
    assert shown(omar)[0] is Mark.EXCUSED
    assert [lesson.key.number for lesson in register(omar, course).lessons] == [1, 2]


def test_a_roll_call_continues_after_saving(omar: Actor, course: int) -> None:
    go(omar, "lesson", course)
    type_keys(omar, "p")
    omar.press_keys("Ctrl+S")
    omar.wait_for_text("Attendance saved.")
    omar.settle()
    assert omar.window.focusWidget() is omar.page.grid
    type_keys(omar, "a")
    assert shown(omar) == [Mark.PRESENT, Mark.ABSENT, Mark.UNMARKED]


@pytest.mark.usefixtures("themed_app")
def test_a_line_separates_marks_from_the_name_in_the_next_column(qtbot: QtBot) -> None:
    grid = RollGrid()
    qtbot.addWidget(grid)
    grid.set_entries([RollEntry(number, "Name", Mark.UNMARKED) for number in range(20)])
    grid.resize(980, 500)
    grid.show()
    picture = grid.viewport().grab().toImage()
    button = button_centre(grid, 1, Mark.EXCUSED)
    gutter = range(button.x() + BUTTON_SIZE // 2 + 2, grid.columnViewportPosition(1) + PADDING)
    assert len({picture.pixel(x, button.y()) for x in gutter}) > 1


@pytest.mark.usefixtures("themed_app")
def test_french_keys_call_a_roll_of_300_in_order(qtbot: QtBot) -> None:
    set_language("fr")
    grid = RollGrid()
    qtbot.addWidget(grid)
    grid.set_entries([RollEntry(number, f"Student {number}", Mark.UNMARKED) for number in range(300)])
    grid.resize(1060, 500)
    grid.show()
    marked = []
    grid.marked.connect(lambda entry, mark: marked.append((entry.student, mark)))
    QTest.keyClicks(grid, 75 * "prae")
    assert marked == list(enumerate(75 * [Mark.PRESENT, Mark.LATE, Mark.ABSENT, Mark.EXCUSED]))
    assert grid.viewport().rect().contains(button_centre(grid, 299, Mark.EXCUSED))


def test_a_past_lesson_is_added_exported_deleted_and_restored(
    omar: Actor, course: int, tmp_path: Path
) -> None:
    day = omar.run(school_today(omar.page.session)) - timedelta(40)
    go(omar, "attendance", course)
    omar.press("attendance.add")
    field = omar.find("add_lesson.day")
    field.setDate(field.date().addDays(-40))
    omar.press("add_lesson.ok")
    omar.find("lesson.students")
    type_keys(omar, "pae")
    omar.press_keys("Ctrl+S")
    omar.wait_for_text("Attendance saved.")

    go(omar, "attendance", course)
    omar.press("attendance.export")
    omar.choose_file(tmp_path / "attendance.csv")
    omar.wait_for_text("Exported attendance.csv")
    rows = parse_exported_csv((tmp_path / "attendance.csv").read_text("utf-8-sig"))
    assert [row[-2:] for row in rows] == [
        ["Attendance (%)", day.isoformat()],
        ["100.00", "Present"],
        ["0.00", "Absent"],
        ["", "Excused"],
    ]
    omar.find("attendance.lessons").selectRow(0)
    omar.press("attendance.delete")
    omar.wait_for_text("No lessons yet")
    omar.press("toast.action")
    assert [row.summary.percent for row in omar.find("attendance.students").rows.rows] == [10_000, 0, None]

    omar.run(archive_course(omar.page.session, course=course))
    omar.settle()
    omar.find("attendance.lessons").selectRow(0)
    omar.press("attendance.open")
    omar.wait_for_text("its attendance cannot be changed")
    click_mark(omar, 0, Mark.ABSENT)
    assert shown(omar) == [Mark.PRESENT, Mark.ABSENT, Mark.EXCUSED]


def test_a_disagreement_is_announced_until_it_is_resolved(omar: Actor, course: int) -> None:
    session = omar.page.session
    key = LessonKey(omar.run(school_today(session)) - timedelta(1))
    before = register(omar, course)
    student = before.attendees[0]
    omar.run(mark_lesson(session, course, key, {student.student: Mark.LATE}))
    omar.run(save_marks(session, before, blank_sheet(before, key).with_marks({student.student: Mark.ABSENT})))
    go(omar, "lesson", course)
    omar.wait_for_text("are unresolved.")
    omar.press("lesson.open_other")
    omar.wait_for_text(f"{student.name}: Late ({session.person.name}), Absent ({session.person.name})")
    omar.press("lesson.all_present")
    assert shown(omar) == [None, Mark.PRESENT, Mark.PRESENT]
    click_mark(omar, 0, Mark.LATE)
    omar.press("lesson.save")
    omar.wait_for_text("Attendance saved.")
    assert register(omar, course).lesson(key).mark_of(student.student) is Mark.LATE


def test_a_student_is_suggested_only_while_signed_in(open_app: OpenApp, omar: Actor, course: int) -> None:
    mia = open_app("B").sign_in("mia")
    mia.settle()
    go(omar, "lesson", course)
    assert omar.find("lesson.signed_in").text() == "Mark 1 signed-in student present"
    assert shown(omar) == 3 * [Mark.UNMARKED]
    omar.press("lesson.signed_in")
    assert shown(omar) == [Mark.PRESENT, Mark.UNMARKED, Mark.UNMARKED]
    mia.lock()
    omar.page.refresh()
    omar.wait_until(lambda: not any(entry.note for entry in omar.page.grid.entries))
    omar.press_keys("Alt+Return")
    omar.wait_until(lambda: omar.page.objectName() == "page.student_page")
