"""The staff page and the student's page of an assignment or quiz."""

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QPoint
from PySide6.QtGui import QAction
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.batch import offline_error
from lms_desktop.client.courses import announcements, course, drafts
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.courses.copier import Copier
from lms_desktop.client.courses.course import load_course_details
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.coursework import posting
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubrics.rubric_text import format_rubric
from lms_desktop.client.grading.rubrics.rubrics import save_rubric
from lms_desktop.client.plan.bulk_publishing import delete_draft
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.school.courses.assignments import Assignment, list_assignments, list_unseen_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.courses.posting import PostedItem, post_to_courses
from lms_desktop.views.coursework.assignment_editor import AssignmentEditor
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import DAY_MS, HOUR_MS
from tests.support.grades.rubrics import RUBRIC
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.course_page import trigger_menu_item
from tests.views.coursework.pages import (
    choose_submission_type,
    first_course,
    manage,
    omar,
    open_coursework,
    open_new,
    switch_to,
    tab_titles,
)

__all__ = ["omar"]


@pytest.mark.slow
def test_one_button_publishes_every_tab_and_a_failed_course_can_be_retried(omar: Actor) -> None:
    staff, run, home = omar.window.session, omar.run, first_course(omar)
    good, bad = (
        run(course.create_course(staff, Course("Science", code, ""))).record_id for code in ("8B", "8C")
    )
    editor = open_new(omar, home)
    switch_to(omar, Tab.RUBRIC)
    omar.find("rubric.criteria").set_criteria(format_rubric(RUBRIC))
    switch_to(omar, Tab.SETTINGS)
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
    assert [row.username for row in omar.page.submission_list.statuses if row.is_assigned] == ["mia"]

    run(course.archive_course(staff, course=bad, archived=False))
    omar.press("post.ok")
    omar.wait_until_closed("post")
    for days, number in enumerate((home, good, bad)):
        (row,) = (row for row in run(staff.query(list_assignments, number)) if row.content.title == "Lenses")
        assert row.content.due == due + days * DAY_MS
        assert run(load_rubric(staff, course=number, assignment=row.assignment)).points == RUBRIC.points

    switch_to(omar, Tab.SETTINGS)
    omar.press("coursework.everyone")
    omar.press("coursework.ok")
    assert all(row.status_at(row.due).is_outstanding for row in omar.page.submission_list.statuses)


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


@pytest.mark.slow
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
    switch_to(omar, Tab.RESULTS)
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
    zofia.choose_menu_item("workspace.more", "workspace.start")
    zofia.find("workspace.submit")
    assert not drop_zone.isVisible()
    zofia.press("submission.resubmit")
    assert drop_zone.isVisible()


def test_input_of_every_tab_survives_leaving_and_an_undone_discard(omar: Actor, tmp_path: Path) -> None:
    (sheet := tmp_path / "sheet.txt").write_text("Measure it.")
    open_new(omar, first_course(omar)).details.files.add_paths((sheet,))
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


LAB = Assignment("Lab", "", None, NO_DUE_DATE, "UTC", 1000)


def test_draft_that_changed_meanwhile_is_published_with_both_edits(omar: Actor) -> None:
    staff, home = omar.window.session, first_course(omar)
    sent = omar.run(drafts.save_draft(staff, course=home, content=LAB))
    omar.window.shell.navigate(Route("coursework", home, "", sent.record_id))
    draft = switch_to(omar, Tab.DETAILS).work.draft
    omar.type("coursework.title", "Mine")
    omar.run(drafts.save_draft(staff, course=home, content=replace(LAB, text="Theirs"), draft=draft))
    omar.press("coursework.ok")
    assert "changed while you were editing" in omar.visible_text()
    omar.press("coursework.ok")
    assert omar.page.work.row.content == replace(LAB, title="Mine", text="Theirs")


def test_quiz_draft_does_not_overwrite_a_newer_one(omar: Actor) -> None:
    bank, draft = ItemBank(omar.window.session, first_course(omar)), QuizDraft("Check", due=NO_DUE_DATE)
    omar.run(save_quiz_draft(bank, 7, draft))
    omar.window.shell.navigate(Route("coursework", bank.course, "", 7))
    switch_to(omar, Tab.DETAILS)
    omar.type("coursework.title", "Mine")
    omar.run(save_quiz_draft(bank, 7, replace(draft, text="Theirs")))
    for _try in range(2):
        omar.press("coursework.save_draft")
    assert omar.page.work.quiz_draft.content == replace(draft, title="Mine", text="Theirs")


def test_quiz_is_unpublished_edited_and_scheduled_on_its_page(omar: Actor) -> None:
    staff = omar.window.session
    quiz = omar.run(open_exam(staff, first_course(omar), key=sample_quiz("numeric", "essay")))
    open_coursework(omar, quiz.assignment, Tab.SETTINGS)
    manage(omar, "unpublish")
    omar.wait_until(lambda: omar.page.work.quiz_draft)
    editor = switch_to(omar, Tab.QUESTIONS)
    assert len(editor.questions.entries) == 2
    assert not omar.page.tabs.isTabVisible(Tab.ATTEMPTS)
    assert "to release" not in omar.visible_text()

    switch_to(omar, Tab.SETTINGS)
    omar.press("coursework.schedule")
    publish_at = omar.run(staff.now_ms()) // HOUR_MS * HOUR_MS + 2 * HOUR_MS
    editor.audience.schedule.at.set_timestamp(publish_at)
    omar.press("coursework.ok")
    omar.wait_for_text("copied when this quiz was scheduled")
    switch_to(omar, Tab.SETTINGS)
    assert omar.page.work.scheduled_at == publish_at

    switch_to(omar, Tab.SETTINGS)
    omar.press("coursework.schedule")
    omar.press("coursework.ok")
    omar.wait_until(lambda: omar.page.work.row)
    switch_to(omar, Tab.ATTEMPTS)
    assert omar.page.work.stable_id == quiz.assignment


def test_saved_edit_can_be_changed_back_before_it_syncs(omar: Actor) -> None:
    staff = omar.window.session
    work = omar.run(drafts.publish(staff, course=first_course(omar), content=LAB)).record_id
    open_coursework(omar, work)
    omar.freeze_page().refresh = lambda: None  # as without a quorum
    for points in ("100", "10"):
        omar.type("coursework.points", points)
        omar.press("coursework.ok")
    assert omar.run(course.get_assignment(staff, work)).content == LAB


def test_input_stays_with_a_new_assignment_that_was_saved_in_part(omar: Actor) -> None:
    home = first_course(omar)
    open_new(omar, home)
    omar.type("coursework.title", "Lenses")
    switch_to(omar, Tab.RUBRIC)
    omar.find("rubric.criteria").set_criteria(format_rubric(RUBRIC))
    with patch("lms_desktop.views.grading.rubric_editor.save_rubric", side_effect=offline_error()):
        omar.press("coursework.ok")
    route = Route("coursework", home, "", omar.page.work.plan_id)
    omar.press("header.back")
    omar.window.shell.navigate(route)
    switch_to(omar, Tab.RUBRIC)
    assert omar.find("rubric.1.title").text() == RUBRIC.criteria[0].title
    assert not open_new(omar, home).has_changes


def test_published_quiz_can_be_reused_as_a_draft(omar: Actor) -> None:
    staff, home = omar.window.session, first_course(omar)
    other = omar.run(course.create_course(staff, Course("Science", "8B", ""))).record_id
    quiz = omar.run(open_exam(staff, home, key=sample_quiz("short_answer"))).assignment
    post_to_courses(omar.page.context, PostedItem(home, quiz, "Exam", NO_DUE_DATE))
    for name in (f"courses.{other}", f"courses.{other}.draft", "ok"):
        omar.press(f"post.{name}")
    omar.wait_until_closed("post")
    assert [item.record for item in omar.run(load_plan(staff, other)).items] == [0]


def test_opening_selected_work_clears_its_notification_without_naming_the_student(
    omar: Actor, open_app
) -> None:
    staff, mia = omar.window.session, open_app("B").sign_in("mia")
    student, shell = mia.window.session.person.number, mia.window.shell
    work = omar.run(drafts.publish(staff, course=first_course(omar), content=LAB)).record_id
    omar.run(assign_to(staff, assignment=work, students=[student]))
    mia.settle()
    assert any("“Lab”" in item.title for item in shell.inbox)
    shell.navigate(Route("assignment", work))
    mia.settle()
    assert work in {row.assignment for row in omar.run(staff.query(list_unseen_assignments, student))}
    assert not any("“Lab”" in item.title for item in shell.inbox)


def test_unpublishing_reports_no_error(omar: Actor) -> None:
    sent = omar.run(drafts.publish(omar.window.session, course=first_course(omar), content=LAB))
    open_coursework(omar, sent.record_id, Tab.SETTINGS)
    manage(omar, "unpublish")
    assert not any("not on this computer" in message.text for message in omar.window.messages.history)


def test_draft_that_was_deleted_meanwhile_can_be_restored_with_the_input(omar: Actor) -> None:
    staff, home = omar.window.session, first_course(omar)
    omar.run(drafts.save_draft(staff, course=home, content=replace(LAB, text="Saved")))
    omar.run(save_quiz_draft(ItemBank(staff, home), 7, QuizDraft("Check", "Saved", NO_DUE_DATE)))
    for item in omar.run(load_plan(staff, home)).items[-2:]:
        omar.window.shell.navigate(Route("coursework", home, "", item.plan_id))
        editor = switch_to(omar, Tab.DETAILS)
        omar.type("coursework.title", "Mine")
        omar.run(delete_draft(staff, item))
        omar.press("coursework.save_draft")
        assert "was deleted" in editor.error_banner.text()
        omar.press("coursework.restore")
        omar.press("coursework.save_draft")
        assert (omar.page.work.content.title, omar.page.work.content.text) == ("Mine", "Saved")
        assert "was deleted" not in omar.visible_text()


def test_python_tests_are_offered_only_once_the_instructor_asks_for_a_program(omar: Actor) -> None:
    content = replace(LAB, title="Python in the history of computing", text="Discuss main.py and its tests.")
    essay = omar.run(
        drafts.publish(omar.window.session, course=first_course(omar), content=content)
    ).record_id
    omar.window.shell.navigate(Route("grading", essay))
    omar.settle()
    assert not any(action.isVisible() for action in omar.page.findChildren(QAction, "grading.more.tests"))
    open_coursework(omar, essay)
    assert tab_titles(omar) == ["Submissions", "Details", "Rubric", "Settings"]

    choose_submission_type(omar, "A Python program")
    assert "Python tests" in tab_titles(omar)
    choose_submission_type(omar, "Files")
    assert "Python tests" not in tab_titles(omar)
    assert not omar.page.editor.has_changes

    choose_submission_type(omar, "A Python program")
    omar.press("coursework.ok")
    omar.press("header.back")
    assert omar.page.findChild(QAction, "grading.more.tests").isVisible()
    open_coursework(omar, essay)
    assert "Python tests" in tab_titles(omar)


def test_an_ordinary_quiz_has_five_tabs_and_no_exam_controls(omar: Actor) -> None:
    quiz = omar.run(open_exam(omar.window.session, first_course(omar), key=sample_quiz("numeric")))
    open_coursework(omar, quiz.assignment, Tab.ATTEMPTS)
    assert tab_titles(omar) == ["Attempts", "Results", "Details", "Questions", "Settings"]
    for name in ("start", "collect", "end"):
        assert not omar.page.findChild(QWidget, f"monitor.{name}").isVisible()
    manage(omar, "history")
    assert len(omar.find("versions.table").rows.rows) == 1


def test_the_header_of_a_draft_says_when_it_opens(omar: Actor) -> None:
    staff, home = omar.window.session, first_course(omar)
    content = replace(LAB, opens=omar.run(staff.now_ms()) + 30 * DAY_MS)
    sent = omar.run(drafts.save_draft(staff, course=home, content=content))
    omar.window.shell.navigate(Route("coursework", home, "", sent.record_id))
    omar.wait_for_text("·  opens ")


def test_typed_tests_stay_in_view_when_the_submission_type_changes(omar: Actor) -> None:
    lab = omar.run(drafts.publish(omar.window.session, course=first_course(omar), content=LAB)).record_id
    open_coursework(omar, lab)
    omar.type("coursework.points", "37")
    assert "Python tests" not in tab_titles(omar)
    choose_submission_type(omar, "A Python program")
    switch_to(omar, Tab.TESTS)
    omar.type("suite.expected", "42")
    choose_submission_type(omar, "Files")
    assert "Python tests" in tab_titles(omar)
    omar.press("coursework.ok")
    assert len(omar.page.editor.data.suite.cases) == 1


def test_a_slow_duplicate_shows_progress_and_can_be_cancelled(omar: Actor, monkeypatch) -> None:
    course = first_course(omar)
    lab = omar.run(drafts.publish(omar.window.session, course=course, content=LAB)).record_id
    has_synced = asyncio.Event()
    monkeypatch.setattr(posting, "settle_outbox", lambda _session: has_synced.wait())
    open_coursework(omar, lab)
    before = len(omar.run(drafts.list_drafts(omar.window.session, course=course)))

    def start() -> None:
        omar.find("coursework.more").menu().aboutToShow.emit()
        omar.choose_menu_item("coursework.more", "coursework.duplicate")
        omar.wait_for_text("Duplicating")
        assert omar.dialog("duplicate").isModal(), "a second click must not start another"

    start()
    omar.press("duplicate.cancel")
    start()
    has_synced.set()
    omar.wait_until_closed("duplicate")
    assert len(omar.run(drafts.list_drafts(omar.window.session, course=course))) == before + 1
    assert omar.page.work.content.title == f"{LAB.title} (copy)"


def test_a_course_copy_names_everything_that_it_left_out(omar: Actor, monkeypatch) -> None:
    async def lack_files(_copier: Copier, _item: object) -> int:
        raise NodeRequestError("unavailable", "No computer has its files.")

    course = first_course(omar)
    details = omar.run(load_course_details(omar.window.session, course=course))
    monkeypatch.setattr(Copier, "add_item", lack_files)
    omar.window.shell.navigate(Route("course", course))
    trigger_menu_item(omar, "course.more", "Copy course")
    omar.press("copy_dialog.ok")
    omar.press("toast.details")
    report = omar.find("toast.details_text").toPlainText()
    assert len(details.materials) > 1
    assert all(row.content.title in report for row in details.materials)


def test_a_reload_replaces_an_editor_that_is_half_built(omar: Actor) -> None:
    add_parts = AssignmentEditor._add_parts
    editors = []

    def add_parts_and_reload(editor: AssignmentEditor) -> None:
        add_parts(editor)
        editors.append(editor)
        if len(editors) == 1:
            asyncio.get_running_loop().call_soon(editor.page.refresh)

    with patch.object(AssignmentEditor, "_add_parts", add_parts_and_reload):
        editor = open_new(omar, first_course(omar))
    assert editors[1:] == [editor]
    assert tab_titles(omar) == ["Details", "Rubric", "Settings"]
