"""The staff page and the student's page of an assignment or quiz."""

from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QPoint
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.courses import announcements, course
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubric_text import format_rubric
from lms_desktop.client.grading.rubrics import save_rubric
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import DAY_MS
from tests.support.exams import open_exam
from tests.support.quiz_items import sample_quiz
from tests.support.rubrics import RUBRIC
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.coursework.pages import open_coursework, open_new, switch_to


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("A").sign_in("omar")


def first_course(actor: Actor) -> int:
    return actor.run(course.list_courses(actor.window.session))[0].course


def test_one_button_publishes_every_tab_and_a_failed_course_can_be_retried(omar: Actor) -> None:
    staff, run, home = omar.window.session, omar.run, first_course(omar)
    good, bad = (
        run(course.create_course(staff, Course("Science", code, ""))).record_id for code in ("8B", "8C")
    )
    editor = open_new(omar, home)
    switch_to(omar, Tab.RUBRIC)
    omar.find("rubric.criteria").set_criteria(format_rubric(RUBRIC))
    switch_to(omar, Tab.ASSIGN)
    omar.press("coursework.selected")
    omar.wait_for_text("not secret")
    omar.type("coursework.students.search", "mia")
    omar.press("coursework.students.all")
    due = editor.details.due.timestamp()
    for days, number in enumerate((good, bad), 1):
        omar.press(f"coursework.courses.{number}")
        omar.find(f"coursework.courses.{number}.due").set_timestamp(due + days * DAY_MS)
    assert find_label_problems(omar.window) == []
    omar.press("coursework.ok")
    assert omar.page.tabs.currentIndex() == Tab.DETAILS
    omar.type("coursework.title", "Lenses")
    run(course.archive_course(staff, course=bad))
    omar.press("coursework.ok")
    omar.wait_for_text("Not posted to Science (8C)")
    assert [row.username for row in omar.page.roster.statuses if row.is_assigned] == ["mia"]

    run(course.archive_course(staff, course=bad, archived=False))
    omar.press("post.ok")
    omar.wait_until_closed("post")
    for days, number in enumerate((home, good, bad)):
        (row,) = (row for row in run(staff.query(list_assignments, number)) if row.content.title == "Lenses")
        assert row.content.due == due + days * DAY_MS
        assert run(load_rubric(staff, course=number, assignment=row.assignment)).points == RUBRIC.points

    switch_to(omar, Tab.ASSIGN)
    omar.press("coursework.everyone")
    omar.press("coursework.ok")
    assert all(row.is_outstanding for row in omar.page.roster.statuses)


def test_grading_form_shows_a_long_rubric_in_full(omar: Actor) -> None:
    staff, home = omar.window.session, first_course(omar)
    row, *_others = omar.run(staff.query(list_assignments, home))
    criteria = tuple(replace(RUBRIC.criteria[0], id=number) for number in range(1, 21))
    omar.run(save_rubric(staff, course=home, assignment=row.assignment, rubric=Rubric(criteria)))
    omar.window.shell.navigate(Route("grading", row.assignment))
    omar.settle()
    panel, last = omar.page.form.rubric, omar.find("grading.criterion.20")
    assert panel.rect().contains(last.mapTo(panel, last.rect().bottomLeft()))


def test_announcement_form_posts_to_another_course(omar: Actor) -> None:
    home, other = (row.course for row in omar.run(course.list_courses(omar.window.session))[:2])
    AnnouncementDialog(omar.page, omar.page.context, home, None, lambda: None).open()
    omar.type("announcement_dialog.title", "Trip")
    omar.press(f"announcement_dialog.courses.{other}")
    omar.press("announcement_dialog.ok")
    omar.wait_for_text("is now also in")
    assert omar.run(announcements.list_announcements(omar.window.session, other))[0].content.title == "Trip"


def test_rescaled_quiz_is_reviewed_in_its_new_points(omar: Actor, open_app) -> None:
    quiz = omar.run(
        open_exam(omar.window.session, first_course(omar), key=sample_quiz("short_answer"))
    ).assignment
    open_coursework(omar, quiz, Tab.SETTINGS)
    assert omar.page.findChild(QWidget, "coursework.requirements") is None
    switch_to(omar, Tab.DETAILS)
    omar.type("coursework.points", "20")
    omar.press("coursework.ok")
    mia = open_app("B").sign_in("mia")
    attempt = mia.run(start_attempt(mia.window.session, quiz))
    attempt.answer(Response(attempt.prompts[0].item, ("Lisbon",)))
    mia.run(attempt.submit())
    omar.press("monitor.release")
    omar.press("release.ok")
    switch_to(omar, Tab.SCORES)
    omar.wait_for_text("Mean 20 and median 20, out of 20 points")
    mia.window.shell.navigate(Route("quiz_review", quiz))
    mia.wait_for_text("Attempt 1: 20 of 20 points")
    mia.wait_for_text("Correct: 20 / 20")


def test_student_sees_instructions_first_and_one_way_to_submit(open_app, opened) -> None:
    zofia = open_app("A").sign_in("zofia")
    row, *_others = zofia.run(zofia.window.session.query(list_assignments, first_course(zofia)))
    zofia.window.shell.navigate(Route("assignment", row.assignment))
    zofia.settle()
    drop_zone = zofia.find("submission.drop")
    tops = [
        widget.mapTo(zofia.page, QPoint()).y()
        for widget in (zofia.find("assignment.instructions"), drop_zone)
    ]
    assert tops == sorted(tops)
    zofia.press("workspace.open")
    zofia.find("workspace.submit")
    assert not drop_zone.isVisible()
    zofia.press("submission.resubmit")
    assert drop_zone.isVisible()


def test_input_of_every_tab_survives_leaving_and_an_undone_discard(omar: Actor, tmp_path: Path) -> None:
    (sheet := tmp_path / "sheet.txt").write_text("Measure it.")
    open_new(omar, first_course(omar)).details.files.set_paths((sheet,))
    switch_to(omar, Tab.RUBRIC)
    omar.type("rubric.1.title", "Method")

    def typed() -> tuple[object, str]:
        return switch_to(omar, Tab.RUBRIC).details.files.paths, omar.find("rubric.1.title").text()

    omar.press("header.back")
    open_new(omar, first_course(omar))
    assert typed() == ((sheet,), "Method")
    omar.press("coursework.discard")
    assert typed() == ((), "")
    omar.press("toast.action")
    assert typed() == ((sheet,), "Method")
