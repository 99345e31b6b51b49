"""A dashboard's rows say in full which course an item is in, and lead to a page that says so too."""

from PySide6.QtWidgets import QLabel, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts
from lms_desktop.client.formatting import format_due, now_ms
from lms_desktop.demo.school import due_in_days
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from tests.views.actor import Actor
from tests.views.course_page import row_of
from tests.views.plan_page import fill, omar

__all__ = ["omar"]

LONG_TITLE = "Introduction to Algorithms and Data Structures for Year Eleven"


def test_a_row_shows_its_course_and_due_date_in_full(open_app) -> None:
    actor: Actor = open_app("A").sign_in("omar")
    actor.window.resize(1366, 768)
    session = actor.window.session
    course = actor.run(courses_api.create_course(session, Course(LONG_TITLE, "ALG", ""))).record_id
    students = actor.run(courses_api.list_students(session, course=course))
    actor.run(courses_api.enrol(session, course=course, students=(students[0].person,)))
    due = due_in_days(1, "00:30")
    content = Assignment("Sorting", "Sort.", None, due, session.zone, 1000)
    assignment = actor.run(drafts.publish(session, course=course, content=content)).record_id
    actor.settle()
    (row,) = actor.page.findChildren(QWidget, f"dashboard.grade.{assignment}")
    (subtitle,) = (text for text in row.findChildren(QLabel) if text.text().startswith("Introduction"))
    assert LONG_TITLE in subtitle.text()
    assert format_due(due, session.zone, now_ms()) in subtitle.text()
    assert subtitle.text().endswith("submitted")
    assert subtitle.height() >= subtitle.heightForWidth(subtitle.width())
    actor.press(row.objectName())
    back = actor.find("header.back")
    assert back.text().strip() == "Dashboard"
    assert back.width() >= back.sizeHint().width()


def test_a_material_shows_its_title_once_below_its_course(omar: Actor) -> None:
    fill(omar, "cells")
    omar.press(row_of(omar, "cells").name)
    lines = omar.visible_text().splitlines()
    assert lines.count("cells") == 1
    assert omar.window.shell._header.title.text() == "Science"
    assert omar.find("header.back").text() == "", "the arrow leads to that course"
