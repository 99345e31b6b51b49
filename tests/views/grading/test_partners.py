"""A student names a partner, and the instructor confirms it while grading."""

from pathlib import Path

from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.grading.rubrics.rubrics import hide_names
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.support.grades.partners import submit_pair_work
from tests.views.coursework.pages import switch_to


def test_a_named_partner_is_confirmed_and_gets_the_draft(open_app, tmp_path: Path) -> None:
    omar = open_app("A").sign_in("omar")
    mia = open_app("A").sign_in("mia")
    yusuf = open_app("A").sign_in("yusuf")
    staff = omar.window.session
    partner = yusuf.window.session.person
    course = omar.run(list_courses(staff))[0].course
    work = omar.run(submit_pair_work(staff, course, mia.window.session, partner.number, tmp_path))
    omar.run(work.grade(work.submitter, 800))
    omar.window.shell.navigate(Route("grading", work.assignment, item=work.submitter))
    for student in (mia, yusuf):
        student.window.shell.navigate(Route("assignment", work.assignment))

    classmates = mia.find("partners.classmate")
    QTest.keyClick(classmates, Qt.Key.Key_Down)
    assert classmates.view().isVisible(), "an arrow key opens the list instead of naming someone"
    classmates.view().keyboardSearch(partner.name)
    QTest.keyClick(classmates.view(), Qt.Key.Key_Return)
    mia.wait_for_text("not confirmed by staff")
    yusuf.wait_for_text("only once staff confirm")
    omar.press("grading.confirm_partner")
    yusuf.wait_for_text("submitted for you")
    omar.wait_for_text("2 to release")
    omar.page.list.select(partner.number)
    omar.wait_for_text("Submitted by a partner")
    assert omar.page.form.value().points == 800

    page = omar.freeze_page()
    page.show_grading_list(hide_names(page.menu.grading_list))
    omar.wait_for_text("worked with Student")
    assert mia.window.session.person.name not in omar.visible_text()


def test_the_editor_allows_partners(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    course_id = omar.run(list_courses(omar.window.session))[0].course
    omar.window.shell.navigate(Route("new_assignment", course_id))
    switch_to(omar, Tab.DETAILS)
    omar.type("coursework.title", "Poster")
    switch_to(omar, Tab.SETTINGS)
    omar.find("coursework.partners").click()
    omar.press("coursework.ok")
    omar.wait_until(lambda: omar.page.work is not None and omar.page.work.content.allows_partners)
