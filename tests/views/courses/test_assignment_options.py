"""Grading types, typed answers, resubmission, sections, reuse and student view, in real windows."""

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses import copy, course, drafts, extensions, materials, staff
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.editing import parse_edit
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.feedback import comment_bank
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_type import check_grading_change
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubrics import rubrics
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.school.courses.assignments import Assignment, GradingType
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE, Timing
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.grading.grading_status import grading_badge
from lms_desktop.views.grading.resubmission import ResubmissionDialog
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import submit_file
from tests.support.grades.rubrics import RUBRIC
from tests.support.inbox import load_inbox
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.course_page import add_item
from tests.views.coursework.pages import choose_submission_type, manage, open_coursework, switch_to
from tests.views.grading_page import (
    GradingScenario,
    committed_rows,
    grader,
    intervals,
    release,
    scenario,
    school,
)

__all__ = ["grader", "intervals", "scenario", "school"]

JOURNAL = Assignment(
    "Journal", "Describe your week.", None, NO_DUE_DATE, "Europe/Oslo", 0, grading=GradingType.UNGRADED
)


def go(actor: Actor, page: str, key: int = 0) -> None:
    actor.window.shell.navigate(Route(page, key))
    actor.settle()


def choose(actor: Actor, menu: str, text: str) -> None:
    (action,) = (item for item in actor.find(menu).menu().actions() if text in item.text().replace("&", ""))
    action.trigger()
    actor.settle()


def inbox(actor: Actor) -> list[str]:
    return [item.title for item in actor.window.shell.inbox]


@pytest.mark.slow
def test_typed_answer_without_a_due_date_is_marked_complete(
    grader: Actor, scenario: GradingScenario, open_app
) -> None:
    room = scenario.classroom
    grader.run(materials.add_section(room.instructor, course=room.course, title="Week 1"))
    go(grader, "course", room.course)
    add_item(grader, "Assignment")
    grader.type("coursework.title", "Reflection")
    grader.find("coursework.due.none").click()
    switch_to(grader, Tab.DETAILS)
    QTest.keyClick(grader.find("coursework.grading"), Qt.Key.Key_Down)
    choose_submission_type(grader, "A typed answer")
    assert find_label_problems(grader.page) == []
    grader.press("coursework.ok")
    grader.settle()
    assignment = grader.page.work.record

    mia = open_app("B").sign_in("mia")
    assert "New assignment: “Reflection”" in inbox(mia)
    go(mia, "assignment", assignment)
    mia.wait_for_text("no due date  ·  complete/incomplete")
    mia.wait_until(lambda: "New assignment: “Reflection”" not in inbox(mia))
    mia.press("submission.submit_answer")
    mia.wait_for_text("Type your answer first")
    mia.type("submission.answer", "Unfinished")
    mia.press_keys("Tab")
    assert mia.find("submission.answer").hasFocus()
    mia.press_keys("Esc")
    assert mia.find("submission.submit_answer").hasFocus()
    mia.type("submission.answer", "Loops are neat")
    go(mia, "student")
    go(mia, "assignment", assignment)
    mia.wait_for_text("3 words")
    mia.press("submission.submit_answer")
    mia.find("submission.resubmit")

    go(grader, "grading", assignment)
    assert not grader.page.form.points.isVisible()
    row = committed_rows(grader, scenario)[0]
    with pytest.raises(InvalidInputError, match="complete or incomplete"):
        grader.run(save_grade_draft(room.instructor, assignment=assignment, row=row, points=1, feedback=""))
    QTest.keyClick(grader.find("grading.completion"), Qt.Key.Key_Down)
    release(grader)
    book = grader.run(load_gradebook(room.instructor, course=room.course))
    assert book.lines[0].percent == 100_00
    assert not any(line.cells[1].status.is_missing or line.cells[1].late for line in book.lines)
    assert [parse_edit(book, book.lines[0], 1, text).mark.points for text in "ci"] == [1000, 0]
    with pytest.raises(InvalidInputError, match="already have points"):
        grader.run(check_grading_change(room.instructor, book.items[1].assignment, JOURNAL))

    elsewhere = open_app("C").sign_in("mia")
    go(elsewhere, "assignment", assignment)
    elsewhere.wait_for_text("Complete")
    elsewhere.press("submission.resubmit")
    editor = elsewhere.find("submission.answer")
    elsewhere.wait_until(lambda: editor.toPlainText() == "Loops are neat")


@pytest.mark.slow
def test_returned_work_is_reopened_privately_until_resubmitted(
    grader: Actor, scenario: GradingScenario, open_app
) -> None:
    room = scenario.classroom
    grader.run(extensions.close_assignment(room.instructor, assignment=room.assignment))
    grader.settle()
    grader.type("grading.feedback", "Show your working")
    grader.press("grading.resubmit")
    grader.press("resubmission.ok")
    grader.wait_for_text("The assignment is closed")
    grader.find("resubmission.due").set_timestamp(grader.page.form.row.due + DAY)
    grader.press("resubmission.ok")
    grader.wait_until_closed("resubmission")
    row = committed_rows(grader, scenario)[0]
    assert (grading_badge(row)[0], row.released_grade.points) == ("Returned", None)
    assert grader.run(load_accommodations(room.students[1])) == ()

    mia = open_app("B").sign_in("mia")
    assert any(title.startswith("Resubmission requested") for title in inbox(mia))
    mia.press(f"dashboard.due.{room.assignment}")
    mia.wait_for_text("asked you to revise")
    mia.press("notices.more")
    mia.wait_for_text("Late work is not accepted")
    mia.run(submit_file(mia.window.session, room.assignment, scenario.submitted_files[1]))
    assert grading_badge(committed_rows(grader, scenario)[0])[0] == "Resubmitted"
    assert not any("Resubmission" in item.title for item in mia.run(load_inbox(mia.window.session)))


def test_assistant_reads_an_ungraded_assignment_and_uses_the_comment_bank(
    scenario: GradingScenario, run, open_app
) -> None:
    room, mia = scenario.classroom, [scenario.classroom.students[0].person.number]
    omar, assistants = room.instructor, [scenario.colleague.person.number]
    lab = run(course.create_course(omar, Course("Lab", "L", ""))).record_id
    run(course.enrol(omar, course=lab, students=tuple(mia)))
    run(staff.save_group(omar, course=lab, group=None, title="Monday", students=mia, assistants=assistants))
    run(comment_bank.save_comment(omar, course=lab, text="Say more", points=-50))
    journal = run(course.add_assignment(omar, course=lab, content=JOURNAL)).record_id
    nora = open_app("B").sign_in("nora")
    go(nora, "grading", journal)
    nora.choose_menu_item("grading.more", "grading.more.bank")
    nora.press("bank.ok")
    release(nora)
    released = committed_rows(nora, scenario)[0].released_grade
    assert (released.points, released.feedback) == (None, "Say more")
    assert run(load_gradebook(omar, course=lab)).items == ()
    run(comment_bank.save_comment(nora.window.session, course=lab, text="Well put"))
    assert len(run(comment_bank.list_comments(omar, course=lab))) == 2
    nora.choose_menu_item("grading.more", "grading.more.assignment")
    assert "Describe your week." in nora.find("assignment.instructions").toPlainText()


def test_duplicated_assignment_is_a_draft_with_its_rubric(grader: Actor, scenario: GradingScenario) -> None:
    room, omar, run = scenario.classroom, scenario.classroom.instructor, grader.run
    run(rubrics.save_rubric(omar, course=room.course, assignment=room.assignment, rubric=RUBRIC))
    original = open_coursework(grader, room.assignment, Tab.SETTINGS).work.content
    manage(grader, "duplicate")
    (draft,) = run(drafts.list_drafts(omar, course=room.course))
    assert draft.content.title == f"{original.title} (copy)"
    assert run(load_rubric(omar, course=room.course, assignment=draft.number)) == RUBRIC


def test_course_copy_keeps_absent_due_dates(scenario: GradingScenario, run) -> None:
    omar, source = scenario.classroom.instructor, scenario.classroom.course
    run(course.add_assignment(omar, course=source, content=JOURNAL))
    plan = run(copy.preview_copy(omar, course=source, days=180))
    copied, _batch = run(copy.copy_course(omar, plan=plan, content=plan.content))
    details = run(course.load_course_details(omar, course=copied))
    assert details.assignments[-1].content == JOURNAL


def test_student_view_hides_drafts_and_cannot_submit(grader: Actor, scenario: GradingScenario) -> None:
    room = scenario.classroom
    grader.run(drafts.save_draft(room.instructor, course=room.course, content=JOURNAL))
    go(grader, "course", room.course)
    grader.wait_for_text("Journal")
    grader.press("course.student_view")
    assert "Journal" not in grader.visible_text()
    for name in ("course.add", "course.tutor", "course.more"):
        assert not grader.window.shell.page.findChild(QWidget, name).isVisible()
    assert [grader.find("course.tabs").isTabVisible(tab) for tab in range(6)] == [True] * 2 + [False] * 4
    grader.press(f"course.assignment.{room.assignment}")
    assert not grader.find("submission.drop").isEnabled()
    assert grader.visible_text().count("Europe/Oslo") == 1, "the due date appears once"


def test_returning_late_work_warns_that_its_penalty_ends(grader: Actor) -> None:
    for timing in (Timing.ON_TIME, Timing.LATE):
        row = grader.page.form.row
        row = replace(row, versions=tuple(replace(version, timing=timing) for version in row.versions))
        dialog = ResubmissionDialog(grader.page, row, GradeContent(feedback="Show your working"))
        dialog.open()
        grader.settle()
        assert ("removes any late penalty" in grader.visible_text(dialog)) == (timing is Timing.LATE)
        dialog.reject()
