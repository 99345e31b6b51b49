"""Running, grading, regrading and reviewing a quiz in real windows."""

import asyncio
from collections.abc import Callable
from fractions import Fraction
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtGui import QAction
from shiboken6 import isValid

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.assessment.types.base import Evaluation
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.courses.course import (
    create_course,
    edit_assignment,
    enrol,
    get_assignment,
    list_courses,
)
from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.gradebook.change_history import load_change_history
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.quizzes import collecting
from lms_desktop.client.quizzes.attempt import resume_attempt, start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import build_key
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.quizzes.submitting import upload_response_file
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_grading_summaries
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.quizzes.items.item_dialog import ItemDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.tables import CELL_EXTRA_WIDTH
from tests.support.people.accounts import add_instructor, reset
from tests.support.quizzes.exams import EXAM, open_exam
from tests.support.quizzes.quiz_items import ITEMS, sample_quiz
from tests.support.small_school.quizzes import seed_quizzes
from tests.views.actor import Actor
from tests.views.coursework.pages import switch_to
from tests.views.gradebook_page import select
from tests.views.quizzes.results_page import answer, confirm, mias_row, previewed, released_points
from tests.views.school import open_session


@pytest.fixture
def omar(open_app: Callable[..., Actor]) -> Actor:
    return open_app("A").sign_in("omar")


@pytest.fixture
def mia(school, run) -> Session:
    return run(open_session(school, "mia"))


def publish(omar: Actor, *kinds: str, settings: QuizSettings | None = None) -> QuizRow:
    staff = omar.window.session
    quiz = omar.run(
        open_exam(staff, omar.run(list_courses(staff))[0].course, key=sample_quiz(*kinds, settings=settings))
    )
    omar.window.shell.navigate(Route("coursework", quiz.assignment))
    omar.settle()
    return quiz


def last_reason(omar: Actor, mia: Session, quiz: QuizRow) -> str:
    return omar.run(load_change_history(mia, course=quiz.course, student=mia.person.number))[0].reason


def column_texts(omar: Actor, title: str) -> list[str]:
    model = omar.page.results.students.table.rows
    (column,) = (column for column in model.columns if column.title == title)
    return [column.text(row) for row in model.rows]


def test_one_list_serves_exemptions_and_the_exam_and_the_questions_stay(omar: Actor, mia: Session) -> None:
    publish(omar, "short_answer", "essay", settings=EXAM)
    omar.press("monitor.view")
    omar.find("submission_list.table").select(mia.person.number)
    omar.choose_menu_item("monitor.more", "submission_list.exempt")
    omar.type("exemption_dialog.reason", "Away")
    confirm(omar, "exemption_dialog")
    assert column_texts(omar, "Details")[0] == "Away"
    omar.find("submission_list.show").setCurrentText("Not submitted")
    omar.press("monitor.start")
    assert mia.person.number not in omar.dialog("start_exam").students
    confirm(omar, "start_exam")
    assert column_texts(omar, "Status")[0] == "Not started"

    switch_to(omar, Tab.QUESTIONS)
    titles = [row.title for row in omar.find("published.questions").rows.rows]
    assert titles == [ITEMS["short_answer"].title, ITEMS["essay"].title]
    omar.type("item.0.answer", "Lisbon")
    omar.press("item.0.check")
    omar.wait_for_text("Correct: 2 / 2")


@pytest.mark.slow
def test_exam_is_started_extended_ended_and_collected(omar: Actor, mia: Session) -> None:
    quiz = publish(omar, "short_answer", "essay", settings=EXAM)
    table = omar.page.results.students.table
    table.select(mia.person.number)
    omar.press("monitor.extra_time")
    omar.find("extra_time.percent").setValue(50)
    confirm(omar, "extra_time")
    omar.press("monitor.start")
    confirm(omar, "start_exam")
    assert column_texts(omar, "Status") == ["Not started", "Not admitted", "Not admitted"]
    attempt = answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisbon")
    attempt.set_away(True)
    omar.run(attempt.tick())
    omar.press("monitor.add_time")
    confirm(omar, "add_time")
    row = mias_row(omar)
    assert (row.status[0], row.computer, row.progress) == ("Left the window", "A", "1 / 2")
    assert "Left the window: 1  ·  Not admitted: 2" in omar.visible_text()
    assert row.live.deadline - row.live.row.started == 50 * 60_000
    omar.run(attempt.close())
    omar.press("monitor.end")
    confirm(omar, "end_exam")
    omar.wait_until(lambda: (mias_row(omar).status[0], mias_row(omar).points) == ("Collected", "2"))


@pytest.mark.slow
@pytest.mark.parametrize(("action", "dialog"), [("collect", "collect"), ("end", "end_exam")])
def test_ending_an_attempt_that_counts_as_missing_is_previewed(
    omar: Actor, mia: Session, action: str, dialog: str
) -> None:
    quiz, staff = publish(omar, "short_answer"), omar.window.session
    row = omar.run(get_assignment(staff, quiz.assignment))
    overdue = replace(row.content, due=row.published - DAY)
    omar.run(edit_assignment(staff, assignment=row.assignment, replaces=row.revision, content=overdue))
    saved = omar.run(load_gradebook(staff, course=quiz.course)).scheme_record
    omar.run(
        save_scheme(staff, course=quiz.course, scheme=GradingScheme(missing_as_zero=True), replaces=saved)
    )
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisbon").close())
    omar.wait_until(lambda: mias_row(omar).is_disconnected)
    omar.page.results.students.table.select(mia.person.number)
    omar.press(f"monitor.{action}")
    omar.press(f"{dialog}.ok")
    assert previewed(omar) == [("0 / 2 (missing)", "–")]
    (change,) = omar.find("grade_changes.table").rows.rows
    omar.press("grade_changes.cancel")
    assert mias_row(omar).is_running
    omar.press(f"{dialog}.ok")
    confirm(omar, "grade_changes")
    omar.wait_until(lambda: mias_row(omar).is_submitted)
    assert (
        omar.run(load_change_history(staff, course=quiz.course, student=change.student))[0].change == change
    )


def test_leaving_the_page_while_it_scores_reports_no_error(
    omar: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish(omar, "short_answer")
    page, passes, page_deleted = omar.page, [], asyncio.Event()

    async def score(*_args: object, **_options: object) -> None:
        passes.append(asyncio.current_task())
        try:
            await asyncio.Event().wait()
        finally:
            await page_deleted.wait()

    monkeypatch.setattr(QuizScorer, "score", score)
    page.refresh()
    omar.wait_until(lambda: passes)
    omar.window.shell.navigate(Route("settings"))
    omar.wait_until(lambda: not isValid(page))
    page_deleted.set()
    omar.wait_until(passes[0].done)
    assert passes[0].cancelled()


@pytest.mark.slow
def test_essay_and_upload_are_graded_released_and_reviewed(
    omar: Actor, mia: Session, open_app: Callable[..., Actor], tmp_path: Path
) -> None:
    quiz = publish(omar, "short_answer", "essay", "file_upload")
    attempt = answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisbon", "The tilt")
    (drawing := tmp_path / "cell.txt").write_text("a cell")
    upload = attempt.prompts[2].item
    attempt.answer(Response(upload, files=(omar.run(upload_response_file(mia, quiz, drawing, ())),)))
    omar.run(attempt.submit())
    omar.wait_until(lambda: mias_row(omar).points == "To grade")
    omar.settle()
    assert mias_row(omar).grading.needs_grading
    omar.press("coursework.grade")
    omar.wait_for_text("1 to grade  ·  0 to release")
    omar.press(f"item.{upload}.file.1.open")
    assert not omar.dialog("upload_preview").error_banner.text()
    confirm(omar, "upload_preview")
    omar.type("grading.mark.2.points", "3")
    omar.type("grading.mark.2.comment", "Say more")
    omar.wait_for_text("exceeds the maximum")
    omar.type("grading.mark.2.points", "1.5")
    omar.type("grading.mark.3.points", "1")
    omar.press("grading.release")
    omar.wait_for_text("the correct answers when the quiz ends")
    with pytest.raises(InvalidInputError, match="not available yet"):
        omar.run(load_own_review(mia, quiz))
    confirm(omar, "release")
    assert released_points(omar, mia, quiz) == 450
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", quiz.assignment))
    student.find("quiz.review")
    assert "Rubric" not in student.visible_text()
    assert "No written feedback" not in student.visible_text()
    student.press("quiz.review")
    student.find("quiz_review.explain.2").setFocus()
    student.settle()
    for text in ("4.5 of 6 points", "Partly correct: 1.5 / 2", "Say more"):
        assert text in student.visible_text()


@pytest.mark.slow
def test_corrected_key_is_previewed_and_keeps_an_adjustment(omar: Actor, mia: Session) -> None:
    quiz = publish(omar, "short_answer", "true_false", "numeric")
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisboa").submit())
    omar.wait_until(lambda: mias_row(omar).grading.saved_grade)
    omar.press("coursework.grade")
    omar.type("grading.points", "0.5")
    omar.press("grading.release")
    confirm(omar, "release")
    omar.press("grading.quiz")
    omar.page.tabs.setCurrentIndex(Tab.RESULTS)
    assert omar.find("analysis.chart.0").bars[0][:2] == ("Lisboa", 1)
    omar.press("analysis.correct")
    omar.type("item_dialog.answers.1.text", "Lisboa")
    for choice, points in (("cancel", "0.5"), ("ok", "2.5")):
        omar.press("item_dialog.ok", settle=False)
        assert previewed(omar) == [("0.5 / 6", "2.5 / 6")]
        omar.press(f"grade_changes.{choice}")
        assert mias_row(omar).points == points
    omar.page.results.questions.table.selectRow(1)
    omar.press("analysis.withdraw")
    omar.press("withdraw_question.ok", settle=False)
    assert previewed(omar) == [("0.5 / 6", "4.5 / 6")]
    confirm(omar, "grade_changes")
    assert released_points(omar, mia, quiz) == 50
    assert omar.run(load_own_review(mia, quiz)).responses[0].points == 0
    omar.press("monitor.release")
    confirm(omar, "release")
    assert released_points(omar, mia, quiz) == 450
    assert [scored.points for scored in omar.run(load_own_review(mia, quiz)).responses] == [200, 200, 0]
    assert last_reason(omar, mia, quiz).startswith("Answer key corrected · Question withdrawn")


def open_correction(omar: Actor, kind: str) -> ItemDialog:
    publish(omar, kind)
    omar.page.tabs.setCurrentIndex(Tab.RESULTS)
    omar.press("analysis.correct")
    return omar.find("item_dialog")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "fixed", "editable"),
    [
        ("single_choice", ("options.1.text", "shuffle"), ("options.1.correct", "options.1.feedback")),
        ("numeric", ("significant_figures",), ("answers.1.tolerance", "percent", "units.1.name")),
        ("algebraic", ("variables", "form"), ("answers.1.text",)),
        ("blanks", ("blank.3.options.1.text",), ("blank.2.answers.1.text", "blank.3.options.1.credit")),
        ("matching", ("pairs.1.prompt",), ("pairs.1.answer",)),
        ("categorisation", ("items.1.prompt",), ("items.1.answer",)),
    ],
)
def test_correcting_a_key_disables_what_students_see(
    omar: Actor, kind: str, fixed: tuple[str, ...], editable: tuple[str, ...]
) -> None:
    open_correction(omar, kind)
    enabled = {name for name in ("text", *fixed, *editable) if omar.find(f"item_dialog.{name}").isEnabled()}
    assert enabled == set(editable)


def test_the_toolbar_cannot_change_the_text_of_a_published_question(omar: Actor) -> None:
    dialog = open_correction(omar, "numeric")
    dialog.findChild(QAction, "item_dialog.text.style.rule").trigger()
    assert dialog.item().text == ITEMS["numeric"].text


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "rows"), [("matching", "pairs"), ("categorisation", "items")])
def test_a_prompt_can_be_given_another_of_the_published_options(omar: Actor, kind: str, rows: str) -> None:
    dialog = open_correction(omar, kind)
    before = dialog.item()
    first = omar.find(f"item_dialog.{rows}.1.answer")
    first.set_value(next(text for text in before.prompt().fields[0].options if text != first.value()))
    after = dialog.item()
    assert after.prompt() == before.prompt()
    assert after.body.solution() != before.body.solution()


def submit_before_an_update(
    omar: Actor, mia: Session, monkeypatch: pytest.MonkeyPatch, *values: str
) -> QuizRow:
    """Release a grade for which every short answer was right, then let this build score again."""
    with monkeypatch.context() as earlier:
        earlier.setattr(ShortAnswer, "evaluate", lambda _body, _response: Evaluation(Fraction(1)))
        quiz = publish(omar, "short_answer", "true_false")
        omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), *values).submit())
        omar.wait_until(lambda: mias_row(omar).grading.saved_grade)
        omar.press("monitor.release")
        confirm(omar, "release")
    omar.press("coursework.grade")
    return quiz


@pytest.mark.slow
def test_score_that_an_update_changes_is_kept_until_its_preview_is_accepted(
    omar: Actor, mia: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    quiz = submit_before_an_update(omar, mia, monkeypatch, "Porto", "1")
    omar.wait_for_text("Its saved points are shown")
    assert "Incorrect" not in omar.visible_text()
    omar.press("grading.quiz")
    omar.wait_for_text("1 attempt would score differently now")
    for choice, points in (("cancel", "4"), ("ok", "2")):
        assert mias_row(omar).points == "4"
        omar.press("monitor.regrade", settle=False)
        assert previewed(omar) == [("4 / 4", "2 / 4")]
        omar.press(f"grade_changes.{choice}")
        omar.wait_until(lambda points=points: mias_row(omar).points == points)
    assert "would score differently" not in omar.visible_text()
    assert released_points(omar, mia, quiz) == 400


@pytest.mark.slow
def test_corrected_key_previews_and_applies_the_scores_of_an_update_too(
    omar: Actor, mia: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit_before_an_update(omar, mia, monkeypatch, "Porto", "1")
    omar.press("grading.quiz")
    switch_to(omar, Tab.RESULTS)
    omar.press("analysis.correct")
    omar.type("item_dialog.answers.1.text", "Lisboa")
    omar.press("item_dialog.ok", settle=False)
    assert previewed(omar) == [("4 / 4", "2 / 4")]
    confirm(omar, "grade_changes")
    omar.wait_until(lambda: mias_row(omar).points == "2")


@pytest.mark.slow
@pytest.mark.parametrize("is_edited", [False, True])
def test_corrected_key_reaches_the_bank_unless_that_was_edited(omar: Actor, is_edited: bool) -> None:
    staff = omar.window.session
    bank = ItemBank(staff, omar.run(list_courses(staff))[0].course)
    (question,), _sent = omar.run(bank.add([ITEMS["algebraic"]]))
    key = omar.run(build_key(bank, QuizPlan((FixedQuestion(question),))))
    omar.window.shell.navigate(
        Route("coursework", omar.run(open_exam(staff, bank.course, key=key)).assignment)
    )
    if is_edited:
        omar.run(bank.change({question: replace(ITEMS["algebraic"], text="Another question")}))
    omar.settle()
    omar.page.tabs.setCurrentIndex(Tab.RESULTS)
    omar.press("analysis.correct")
    omar.type("item_dialog.answers.1.text", "2(x+3)")
    confirm(omar, "item_dialog")
    omar.run(bank.load())
    assert bank.items[question].body.solution() == ("(x+1)(x+2)" if is_edited else "2(x+3)",)


@pytest.mark.slow
def test_returned_quiz_can_be_started_again(omar: Actor, mia: Session, open_app) -> None:
    quiz = publish(omar, "short_answer")
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "Porto").submit())
    omar.wait_until(lambda: mias_row(omar).grading.saved_grade)
    omar.press("coursework.grade")
    omar.type("grading.feedback", "Try again")
    omar.press("grading.resubmit", settle=False)
    assert not omar.page.form.is_dirty, "an autosave during the release would make it fail"
    omar.wait_for_text("one more attempt")
    confirm(omar, "resubmission")
    assert not omar.run(load_own_review(mia, quiz)).responses[0].result.review.solution
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", quiz.assignment))
    student.wait_for_text("Attempts used: 1 of 2")
    student.press("quiz.start")
    assert student.find("item.0.answer").text() == ""


@pytest.mark.slow
def test_student_is_told_of_a_late_attempt_and_its_deduction(
    omar: Actor, mia: Session, open_app, monkeypatch
) -> None:
    # Mia has only just enrolled, which would waive any past due date.
    monkeypatch.setattr(SubmissionStatusRow, "enforced_due", property(lambda status: status.due))
    quiz, staff = publish(omar, "algebraic"), omar.window.session
    book = omar.run(load_gradebook(staff, course=quiz.course))
    scheme = GradingScheme(late=LatePolicy(2500, 2500))
    omar.run(save_scheme(staff, course=quiz.course, scheme=scheme, replaces=book.scheme_record))
    row = omar.run(get_assignment(staff, quiz.assignment))
    overdue = replace(row.content, due=row.content.due - 2 * DAY)
    omar.run(edit_assignment(staff, assignment=row.assignment, replaces=row.revision, content=overdue))
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", quiz.assignment))
    student.wait_for_text("will be marked late")
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "(x+1)(x+2)").submit())
    omar.wait_until(lambda: mias_row(omar).points == "2")
    omar.press("monitor.release")
    confirm(omar, "release")
    student.wait_for_text("1.5 of 2 after the late deduction")


@pytest.mark.slow
def test_reopened_attempt_continues_with_its_answers(omar: Actor, mia: Session, open_app) -> None:
    quiz = publish(omar, "algebraic")
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "(x+1)").submit())
    omar.wait_until(lambda: mias_row(omar).points == "0")
    omar.page.results.students.table.select(mia.person.number)
    omar.press("monitor.reopen")
    confirm(omar, "reopen")
    assert mias_row(omar).status[0] == "Reopened"
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", quiz.assignment))
    student.wait_for_text("Your instructor reopened your attempt")
    student.press("quiz.start")
    assert student.find("item.0.answer").text() == "(x+1)"
    student.type("item.0.answer", "(2+x)(x+1)")
    student.run(student.page.view.attempt.submit())
    omar.wait_until(lambda: mias_row(omar).points == "2")
    omar.press("coursework.grade")
    versions = omar.find("grading.attempt")
    assert (versions.itemText(0), versions.currentText()) == ("Attempt 1, before reopening", "Attempt 1")


@pytest.mark.slow
def test_release_leaves_out_a_student_whose_computers_disagree_until_staff_choose(
    omar: Actor, mia: Session
) -> None:
    quiz = publish(omar, "short_answer")
    first = omar.run(start_attempt(mia, quiz.assignment))
    second = omar.run(resume_attempt(mia, quiz.assignment))
    omar.run(answer(first, "Lisbon").save())
    omar.run(answer(second, "Porto").submit())
    omar.wait_until(lambda: "Several versions" in mias_row(omar).notes and mias_row(omar).grading.saved_grade)
    omar.press("monitor.release")
    omar.wait_for_text("which version should count for Mia")
    assert omar.dialog("release").submit_button.text() == "&Release 0 grades"
    omar.press("release.cancel")

    def release_from_gradebook() -> str:
        omar.window.shell.navigate(Route("gradebook", quiz.course))
        omar.settle()
        select(omar, quiz.title)
        omar.press("gradebook.release")
        text = omar.dialog("release").submit_button.text()
        omar.press("release.cancel")
        return text

    assert release_from_gradebook() == "&Release 0 grades"
    staff = omar.window.session
    (history,) = omar.run(collecting.load_attempt_histories(staff, quiz))
    omar.run(collecting.choose_version(staff, quiz, history, history.versions[1]))
    omar.run(QuizScorer(staff, quiz.assignment).finish())
    assert release_from_gradebook() == "&Release 1 grade"


def test_staff_choose_between_forked_versions_and_marks_follow(omar: Actor, mia: Session) -> None:
    quiz = publish(omar, "short_answer", "essay")
    first, second = (
        omar.run(start_attempt(mia, quiz.assignment)),
        omar.run(resume_attempt(mia, quiz.assignment)),
    )
    omar.run(answer(first, "Lisbon", "The tilt").save())
    omar.run(answer(second, "Porto", "The tilt").submit())
    omar.wait_until(lambda: "Several versions" in mias_row(omar).notes)
    omar.settle()
    omar.press("coursework.grade")
    omar.wait_for_text("Another version has a different answer to question 1.")
    omar.type("grading.mark.2.points", "1")
    versions = omar.find("grading.attempt")
    versions.setCurrentIndex(1)
    versions.activated.emit(1)
    omar.wait_for_text("Received:")
    omar.press("grading.use_version")
    omar.wait_until(lambda: omar.page.form.points.text() == "3")


@pytest.mark.slow
def test_highest_attempt_gives_the_grade_until_the_settings_change(omar: Actor, mia: Session) -> None:
    quiz = publish(omar, "short_answer", settings=QuizSettings(attempts=2))
    for city in ("Lisbon", "Porto"):
        item = omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), city).submit())
        omar.run(mia.wait_for_outcome(item, ""))
    omar.press("monitor.release")
    confirm(omar, "release")
    assert (released_points(omar, mia, quiz), omar.run(load_own_review(mia, quiz)).number) == (200, 1)
    assert not mias_row(omar).grading.is_outdated
    switch_to(omar, Tab.SETTINGS)
    omar.find("coursework.counted").setCurrentIndex(1)
    omar.find("coursework.show_answers").setChecked(False)
    omar.press("coursework.ok", settle=False)
    assert previewed(omar) == [("2 / 2", "0 / 2")]
    confirm(omar, "grade_changes")
    omar.press("monitor.release")
    confirm(omar, "release")
    assert released_points(omar, mia, quiz) == 0
    assert not omar.run(load_own_review(mia, quiz)).responses[0].result.review.solution
    assert last_reason(omar, mia, quiz).startswith("Rule for which attempt counts changed")


def test_practice_attempt_is_collected_by_hand_and_never_graded(omar: Actor, mia: Session) -> None:
    quiz = publish(omar, "short_answer", "essay", settings=QuizSettings(practice=True))
    omar.run(answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisbon", "The tilt").close())
    omar.page.results.students.table.select(mia.person.number)
    omar.press("monitor.collect")
    confirm(omar, "collect")
    row = mias_row(omar)
    assert (row.points, row.grading.saved_grade) == ("1 / 1", None)
    staff = omar.window.session
    summaries = omar.run(staff.query(list_grading_summaries, staff.person.number))
    assert not any(summary.to_grade for summary in summaries if summary.assignment == quiz.assignment)


def test_release_warns_about_answers_that_cannot_be_rescored(
    omar: Actor, mia: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    quiz = publish(omar, "short_answer")
    attempt = answer(omar.run(start_attempt(mia, quiz.assignment)), "Lisbon")
    omar.run(attempt.submit())
    omar.wait_until(lambda: mias_row(omar).grading.saved_grade)
    unreachable = AsyncMock(side_effect=NodeRequestError("unavailable", "No computer has it."))
    monkeypatch.setattr(collecting, "read_submitted_answers", unreachable)
    monkeypatch.setattr(collecting, "read_autosaves", AsyncMock(return_value={}))
    omar.press("monitor.release")
    omar.wait_for_text("their grades may be out of date")


def test_demo_has_a_practice_quiz_and_its_titles_fit_my_work(school, run, mia: Session, open_app) -> None:
    staff, *students = [run(open_session(school, name)) for name in ("omar", "yusuf", "zofia")]
    course = next(row.course for row in run(list_courses(staff)) if "Algorithms" in row.content.title)
    run(seed_quizzes(staff, students, course, NO_DUE_DATE))
    (row,) = [row for row in run(mia.query(list_assignments, course)) if "Practice:" in row.content.title]
    assert run(start_attempt(mia, row.assignment)).question_set.answer_key is not None
    yusuf = open_app("A").sign_in("yusuf")
    yusuf.window.resize(1366, 768)
    yusuf.press("nav.grades")
    table = yusuf.page.table
    width, flags = (
        table.columnWidth(0) - CELL_EXTRA_WIDTH,
        Qt.TextFlag.TextWordWrap if table.wordWrap() else 0,
    )
    needed = table.fontMetrics().boundingRect(0, 0, width, 0, flags, row.content.title)
    assert needed.width() <= width
    assert needed.height() <= table.rowHeight(0)


def test_start_exam_names_a_student_whose_key_another_teacher_may_know(
    omar: Actor, mia: Session, school
) -> None:
    async def reset_in_another_course() -> None:
        eve = await add_instructor(school, await open_session(school, "ines"), "eve")
        club = (await create_course(eve, Course("Club", "", ""))).record_id
        await enrol(eve, course=club, students=(mia.person.number,))
        await school.first_sign_in(school.nodes[0], await reset(eve, "mia"))

    name = mia.person.name
    omar.run(reset_in_another_course())
    publish(omar, "essay", settings=EXAM)
    omar.press("monitor.start")
    dialog = omar.dialog("start_exam")
    omar.wait_until(lambda: f"{name} cannot open the exam" in omar.visible_text(dialog))
