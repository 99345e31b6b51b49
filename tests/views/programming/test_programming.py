"""Writing tests, running programs and autograding, in real windows."""

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt, QUrl
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QScrollArea

from lms_desktop.assessment.code_tests import MAX_SUITE_BYTES, CaseKind, CodeTest, CodeTestSuite
from lms_desktop.assessment.rubrics import Criterion, CriterionKind, Rubric
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import copy, drafts
from lms_desktop.client.courses.course import edit_assignment, get_assignment
from lms_desktop.client.courses.staff import save_group, set_staff
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.points import format_points_with_unit
from lms_desktop.client.grading.rubrics.rubrics import save_criterion_scores, save_rubric
from lms_desktop.client.programming.running import choose_script
from lms_desktop.client.programming.suites import (
    CRITERION_IDS,
    check_suite,
    fit_rubric,
    load_suite,
    prepare_rubric,
    save_suite,
)
from lms_desktop.client.records import load_copyable_records, load_records
from lms_desktop.client.tutor.tutor import question_autosave_names
from lms_desktop.demo.content.programming import SAMPLE_SUITE, STARTER
from lms_desktop.school.courses.assignments import Assignment, GradingType, RequiredFile, list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.programming.code_tests import StaffCodeTests, VisibleCodeTests
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import has_blob, submit_file
from tests.support.files.programs import write_files
from tests.support.grades.autograding import expect, score_with_a_wrong_test
from tests.support.grades.gradebook import release
from tests.support.polling import eventually
from tests.support.small_school.programming import seed_programming
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.coursework.pages import choose_submission_type, switch_to
from tests.views.grading_page import GradingScenario, grader, intervals, scenario, school

__all__ = ["grader", "intervals", "scenario", "school"]

TEN_POINTS = Assignment("Loops", "", None, NO_DUE_DATE, "UTC", 1_000)


@pytest.fixture
def assignment(scenario: GradingScenario, run) -> int:
    room = scenario.classroom
    return run(seed_programming(room.instructor, room.students, room.course, NO_DUE_DATE, submit_file))


def open_page(actor: Actor, route: Route) -> None:
    actor.page.context.navigate(route)
    actor.settle()


def open_tests(grader: Actor) -> None:
    """Make the assignment that is being graded ask for a program, and open its tests."""
    session, assignment = grader.page.session, grader.page.assignment_id
    row = grader.run(get_assignment(session, assignment))
    if not row.content.required_files:
        content = replace(row.content, required_files=(RequiredFile(("*.py", "*.sql")),))
        grader.run(edit_assignment(session, assignment=assignment, replaces=row.revision, content=content))
        grader.settle()
    grader.choose_menu_item("grading.more", "grading.more.tests")


def autograde(grader: Actor, assignment: int) -> list[int | None]:
    """Autograde, leave the dialog open and return everybody's points."""
    open_page(grader, Route("grading", assignment))
    grader.choose_menu_item("grading.more", "grading.more.autograde")
    grader.wait_for_text("Submissions scored")
    grading_list = grader.run(load_grading_list(grader.page.session, assignment=assignment))
    return [row.latest_grade and row.latest_grade.points for row in grading_list.rows if row.versions]


@pytest.mark.slow
def test_tests_are_autosaved_validated_and_added_to_the_rubric(grader: Actor, tmp_path) -> None:
    open_tests(grader)
    grader.type("suite.text", "2")
    grader.type("suite.expected", "4")
    grader.press("suite.validate")
    grader.wait_for_text("Add a model solution")
    grader.choose_menu_item("suite.add", "suite.add.output")
    grader.press("suite.remove")
    assert find_label_problems(grader.dialog("suite")) == []
    grader.dialog("suite").close()
    open_tests(grader)
    grader.wait_for_text("unsaved changes were restored")
    (tmp_path / "main.py").write_text("print(2 * int(input()))")
    grader.choose_menu_item("suite.add", "suite.add.files")
    grader.choose_file(tmp_path / "main.py")
    grader.wait_for_text("File contents")
    grader.press("suite.validate")
    grader.wait_for_text("1 of 1 test passed")
    grader.press("validation.ok")
    grader.press("suite.ok")
    grader.wait_until_closed("suite")
    grader.wait_for_text("Visible tests")
    grading_list = grader.run(load_grading_list(grader.page.session, assignment=grader.page.assignment_id))
    assert grading_list.rubric.points == grading_list.row.content.points
    autograde(grader, grading_list.row.assignment)


@pytest.mark.slow
def test_imported_tests_replace_the_blank_one_and_get_readable_names(grader: Actor, tmp_path) -> None:
    open_tests(grader)
    (tmp_path / "list_test.py").write_text("class TestList:\n    def test_empty_list(self): pass")
    grader.choose_menu_item("suite.add", "suite.add.files")
    grader.choose_file(tmp_path / "list_test.py")
    grader.wait_for_text("File contents")
    grader.choose_menu_item("suite.add", "suite.add.solution")
    grader.press("suite.validate")
    grader.wait_for_text("1 of 1 test passed")
    assert grader.find("tests.results").rows.index(0, 0).data() == "empty list"


def test_one_point_is_singular() -> None:
    assert [format_points_with_unit(points) for points in (100, 150)] == ["1 point", "1.5 points"]


@pytest.mark.slow
@pytest.mark.parametrize(("grading", "points"), [(GradingType.POINTS, 100), (GradingType.UNGRADED, 0)])
def test_tests_of_a_draft_are_published_with_it(grader: Actor, scenario, grading, points: int) -> None:
    room = scenario.classroom
    session, course = room.instructor, room.course
    content = Assignment("Loops", "", None, NO_DUE_DATE, session.zone, points, grading=grading)
    grader.run(drafts.save_draft(session, course=course, content=content))
    (draft,) = grader.run(drafts.list_drafts(session, course=course))
    grader.page.context.navigate(Route("coursework", course, item=draft.number))
    choose_submission_type(grader, "A Python program")
    switch_to(grader, Tab.TESTS)
    grader.type("suite.expected", "Hello")
    grader.press("coursework.ok")
    (case,) = grader.run(
        load_suite(room.students[0], course=course, assignment=grader.page.work.row.assignment)
    ).cases
    assert (case.expected, case.points) == ("Hello", points)


@pytest.mark.parametrize(
    "case",
    [
        CodeTest(CaseKind.OUTPUT, "taken"),
        CodeTest(CaseKind.UNIT, "main.py"),
        CodeTest(CaseKind.SUPPORT, "main.py"),
        CodeTest(CaseKind.SUPPORT, "../data"),
        CodeTest(CaseKind.OUTPUT, "large", "x" * MAX_SUITE_BYTES),
    ],
)
def test_unusable_tests_are_rejected(case: CodeTest) -> None:
    with pytest.raises(InvalidInputError):
        check_suite(CodeTestSuite((CodeTest(CaseKind.OUTPUT, "taken"), case)))


def test_students_get_only_visible_tests_and_copies_get_all(scenario, assignment: int, run) -> None:
    room = scenario.classroom
    mia, where = room.students[0], {"course": room.course, "assignment": assignment}
    assert run(load_suite(mia, **where)).cases == SAMPLE_SUITE.cases[:3]
    assert run(load_records(mia, StaffCodeTests, **where)) == []
    with pytest.raises(CommandRejectedError):
        run(save_suite(mia, CodeTestSuite(), TEN_POINTS, **where))
    assert run(load_suite(scenario.colleague, **where)) == SAMPLE_SUITE
    copied = {type(record.content) for record in run(load_copyable_records(room.instructor, **where))}
    assert {StaffCodeTests, VisibleCodeTests} <= copied


@pytest.mark.slow
def test_autograding_fills_drafts_and_replaces_automatic_scores(grader: Actor, assignment: int) -> None:
    session = grader.page.session

    def grading_list():
        grader.settle()
        return grader.run(load_grading_list(session, assignment=assignment))

    def points() -> list[int | None]:
        return [row.latest_grade.points for row in grading_list().rows if row.versions]

    before = grading_list()
    scores = dict.fromkeys(CRITERION_IDS.values(), (50, ""))
    grader.run(
        save_criterion_scores(
            session, assignment=assignment, row=before.rows[0], rubric=before.rubric, scores=scores
        )
    )
    open_page(grader, Route("grading", assignment))
    grader.choose_menu_item("grading.more", "grading.more.autograde")
    grader.wait_for_text("Submissions scored: 2 of 3")
    assert points() == [600, 1000, None]
    assert not any(row.released for row in grading_list().rows)


def test_changing_the_tests_points_out_the_scores_that_they_no_longer_support(grader, scenario) -> None:
    room = scenario.classroom
    grader.run(score_with_a_wrong_test(room))
    grader.run(release(room, room.assignment))
    open_tests(grader)
    grader.type("suite.expected", "42")
    grader.press("suite.ok")
    grader.wait_for_text("1 released grade for")


def test_a_withheld_grade_is_not_counted_as_one_to_release(grader: Actor, scenario) -> None:
    grader.run(score_with_a_wrong_test(scenario.classroom))
    grader.wait_for_text("1 to release")
    grader.run(expect(scenario.classroom, "42"))
    grader.wait_for_text("0 to release")


def test_a_tie_at_a_limit_is_left_to_staff_without_a_score(
    grader: Actor, scenario, assignment, tmp_path
) -> None:
    room = scenario.classroom
    best = "SELECT name FROM student ORDER BY score DESC"
    schema = "CREATE TABLE student(name, score); INSERT INTO student VALUES ('Bo', 80), ('Cy', 80)"
    cases = (
        CodeTest(CaseKind.OUTPUT, "best", expected="Bo", script="best.sql"),
        CodeTest(CaseKind.SUPPORT, "schema.sql", schema),
        CodeTest(CaseKind.SOLUTION, "best.sql", f"{best} LIMIT 1"),
    )
    where = {"course": room.course, "assignment": assignment}
    grader.run(save_suite(grader.page.session, CodeTestSuite(cases), TEN_POINTS, **where))
    for student, order in zip(room.students, (", name DESC", ""), strict=False):
        write_files(tmp_path, {"best.sql": f"{best}{order} LIMIT 1"})
        grader.run(submit_file(student, assignment, tmp_path / "best.sql"))
    tied, passed, *_others = autograde(grader, assignment)
    assert (tied, passed) == (None, 1_000)
    assert "rows that tie" in grader.find("autograde.message").toPlainText()


@pytest.mark.slow
def test_autograding_again_keeps_the_scores_edited_by_hand(grader: Actor, assignment: int) -> None:
    session = grader.page.session
    grading_list = grader.run(load_grading_list(session, assignment=assignment))
    scores = dict.fromkeys(CRITERION_IDS.values(), (50, ""))
    grader.run(
        save_criterion_scores(
            session,
            assignment=assignment,
            row=grading_list.rows[0],
            rubric=grading_list.rubric,
            scores=scores,
        )
    )
    open_page(grader, Route("grading", assignment, "", grading_list.rows[0].student))
    grader.type("grading.criterion.1.points", "1.25")
    grader.choose_menu_item("grading.more", "grading.more.autograde")
    grader.wait_for_text("Submissions scored: 1 of 3")
    grader.settle()
    assessment = grader.run(load_grading_list(session, assignment=assignment)).rows[0].latest_grade.rubric
    visible, hidden = map(assessment.score, grading_list.rubric.criteria)
    assert visible == 125
    assert hidden != 50


def test_autograding_replaces_automatic_scores_that_differ(grader: Actor, scenario, assignment) -> None:
    session = grader.page.session
    grading_list = grader.run(load_grading_list(session, assignment=assignment))
    where = {"assignment": assignment, "row": grading_list.rows[0], "rubric": grading_list.rubric}
    for staff, points in ((session, 50), (scenario.colleague, 75)):
        grader.run(save_criterion_scores(staff, scores={CRITERION_IDS[False]: (points, "")}, **where))
    assert autograde(grader, assignment) == [600, 1_000, None]


def test_run_takes_input_links_tracebacks_and_stops(grader: Actor, assignment: int) -> None:
    open_page(grader, Route("grading", assignment))
    grader.press("grading.run", settle=False)
    for line in ("1 2", "two"):
        grader.wait_for_text("waiting for input")
        grader.type("run.input", line)
        QTest.keyClick(grader.find("run.input"), Qt.Key.Key_Return)
    grader.wait_for_text("stopped with an error")
    output = grader.find("run.output")
    assert output.toPlainText().startswith("Numbers: 1 2\nTarget: two\nTraceback")
    assert 'href="frame:0"' in output.toHtml()
    output.anchorClicked.emit(QUrl("frame:0"))
    grader.settle()
    assert "Target: " in grader.find("code.text").textCursor().block().text()
    grader.press("code.run", settle=False)
    grader.wait_for_text("waiting for input")
    grader.press("code.stop", settle=False)
    grader.wait_for_text("You stopped the program")


def test_student_sees_a_diff_and_takes_it_to_the_tutor(open_app, scenario, assignment: int, run) -> None:
    grading_list = run(load_grading_list(scenario.classroom.instructor, assignment=assignment))
    version = grading_list.rows[0].current_version
    mia = open_app("A").sign_in("mia")
    open_page(mia, Route("version", version.submission, "", version))
    mia.press("version.test")
    mia.wait_for_text("2 of 3 tests passed")
    assert mia.find("tests.expected").toPlainText() == "  Searching 3 numbers\n≠ Index: 2\n"
    assert mia.find("tests.actual").toPlainText() == "  Searching 3 numbers\n≠ Index: -1\n"
    course = scenario.classroom.course
    _question, draft = question_autosave_names(course, assignment)
    mia.run(mia.page.session.local_autosaves.save(draft, SavedText("My plan")))
    mia.press("code.ask")
    chats = mia.page.context.tutor_chats
    mia.wait_until(lambda: chats[course, assignment].states)
    (asked,) = chats[course, assignment].states
    assert "Last item" in asked.question
    assert "def search" in asked.attached_text
    assert "Index: -1" in asked.attached_text
    assert asked.attached_text.endswith("AssertionError: Last item")
    assert mia.find("ask.attachment").toPlainText() == "My plan"
    assert mia.find("code.text").isVisible()


def test_tests_are_copied_with_the_course_and_can_be_erased(scenario, assignment: int, run) -> None:
    room = scenario.classroom
    staff, original = room.instructor, {"course": room.course, "assignment": assignment}
    (record,) = run(load_records(staff, StaffCodeTests, **original))
    plan = run(copy.preview_copy(staff, course=room.course, days=365))
    course, _result = run(copy.copy_course(staff, plan=plan, content=Course("Next", "N", "")))

    def copied_suites() -> list[CodeTestSuite]:
        rows = run(staff.query(list_assignments, course))
        return [run(load_suite(staff, course=course, assignment=row.assignment)) for row in rows]

    async def is_deleted() -> bool:
        return not has_blob(room.school.nodes[0], record.content.blob.manifest)

    run(erasure.erase(room.admin, entries=[record.row.position], reason="Leaked"))
    assert run(load_records(staff, StaffCodeTests, **original)) == []
    assert SAMPLE_SUITE in copied_suites()
    content = run(erasure.find_personal_content(room.admin, person=staff.person.number))
    run(erasure.erase(room.admin, entries=content.own + content.published, reason="Left"))
    run(eventually(is_deleted))
    assert run(load_suite(room.students[0], **original)).cases == ()


@pytest.mark.parametrize(("style", "expected"), [(0, [333, 667]), (400, [200, 400]), (1_000, [100, 200])])
def test_tests_share_the_points_that_other_criteria_leave(style: int, expected: list[int]) -> None:
    suite = CodeTestSuite(tuple(CodeTest(CaseKind.OUTPUT, name, hidden=name != "a") for name in "abc"))
    manual = Rubric((Criterion(1, "Style", CriterionKind.POINTS, style),))
    rubric = fit_rubric(manual, suite, TEN_POINTS)
    assert [criterion.points for criterion in rubric.criteria] == [style, *expected]
    assert fit_rubric(rubric, suite, replace(TEN_POINTS, grading=GradingType.UNGRADED)) == manual


@pytest.mark.slow
@pytest.mark.parametrize(("maxima", "partial"), [((300, 700), 550), ((100, 100), 600)])
def test_an_edited_rubric_is_kept_if_it_adds_up(grader: Actor, assignment: int, maxima, partial) -> None:
    session = grader.page.session
    grading_list = grader.run(load_grading_list(session, assignment=assignment))
    pairs = zip(grading_list.rubric.criteria, maxima, strict=True)
    rubric = Rubric(tuple(replace(criterion, points=points) for criterion, points in pairs))
    grader.run(save_rubric(session, course=grading_list.row.course, assignment=assignment, rubric=rubric))
    assert autograde(grader, assignment) == [partial, 1_000, None]


def test_an_assistant_autogrades_with_a_rubric_that_no_longer_adds_up(scenario, assignment, run) -> None:
    room, assistant = scenario.classroom, scenario.colleague
    omar, course = room.instructor, room.course
    members = {"students": [room.students[0].person.number], "assistants": [assistant.person.number]}
    run(set_staff(omar, course=course, people=[omar.person.number]))
    run(save_group(omar, course=course, group=None, title="Monday", **members))
    rubric = fit_rubric(Rubric(), SAMPLE_SUITE, replace(TEN_POINTS, points=500))
    run(save_rubric(omar, course=course, assignment=assignment, rubric=rubric, keep_shares=False))
    grading_list = run(load_grading_list(assistant, assignment=assignment))
    assert run(prepare_rubric(assistant, SAMPLE_SUITE, grading_list)) == rubric


@pytest.mark.slow
def test_an_overfull_rubric_is_reported_and_only_the_panes_scroll(grader, scenario, assignment) -> None:
    rubric = Rubric((Criterion(1, "Style", CriterionKind.POINTS, 1_000),))
    course = scenario.classroom.course
    grader.run(save_rubric(grader.page.session, course=course, assignment=assignment, rubric=rubric))
    grader.window.resize(1366, 700)
    autograde(grader, assignment)
    grader.wait_for_text("Correct the rubric")
    grader.find("autograde.students").selectRow(2)
    grader.settle()
    assert grader.find("autograde.message").isVisible()
    assert not grader.dialog("autograde").findChild(QScrollArea).verticalScrollBar().isVisible()


@pytest.mark.slow
def test_a_resubmission_replaces_only_an_automatic_grade(grader, scenario, assignment, tmp_path) -> None:
    session = grader.page.session
    autograde(grader, assignment)
    grader.press("autograde.ok")
    row = grader.run(load_grading_list(session, assignment=assignment)).rows[0]
    grader.run(save_grade_draft(session, assignment=assignment, row=row, points=900, feedback=""))
    (tmp_path / "main.py").write_text(STARTER)
    for student in scenario.classroom.students[:2]:
        grader.run(submit_file(student, assignment, tmp_path / "main.py"))
    open_page(grader, Route("course", scenario.classroom.course, "Course"))
    assert autograde(grader, assignment) == [900, 400, None]
    assert grader.run(load_grading_list(session, assignment=assignment)).rows[0].is_outdated


def test_editor_keeps_imports_intact_and_notices_a_colleagues_save(grader, scenario, tmp_path) -> None:
    where = {"course": scenario.classroom.course, "assignment": scenario.classroom.assignment}
    source = "price = '5\xa0€'\n"
    open_tests(grader)
    grader.choose_menu_item("suite.add", "suite.add.unit")
    assert [case.name for case in grader.find("suite.cases").cases] == ["test_1.py"]
    for name in ("test_1.py", "data.py"):
        (tmp_path / name).write_text(source, "utf-8")
        grader.choose_menu_item("suite.add", "suite.add.files")
        grader.choose_file(tmp_path / name)
    grader.wait_for_text("Students must submit: data.py")
    grader.find("suite.solution").click()
    grader.find("suite.hidden").click()
    grader.run(save_suite(grader.page.session, SAMPLE_SUITE, TEN_POINTS, **where))
    grader.press("suite.ok")
    grader.wait_for_text("Someone else changed these tests")
    grader.press("suite.ok")
    grader.wait_until_closed("suite")
    assert grader.run(load_suite(grader.page.session, **where)).cases == (
        CodeTest(CaseKind.UNIT, "test_1.py", source),
        CodeTest(CaseKind.SUPPORT, "data.py", source, points=0),
    )


def test_run_prefers_the_program_to_backups_and_tests() -> None:
    assert choose_script({"backup/main.py": b"", "a.py": b"", "main.py": b""}, "main.py") == "main.py"
    assert choose_script({"test_words.py": b"", "words.py": b""}, "main.py") == "words.py"


@pytest.mark.slow
def test_a_folder_is_previewed_and_saved_byte_for_byte(grader: Actor, scenario, tmp_path) -> None:
    where = {"course": scenario.classroom.course, "assignment": scenario.classroom.assignment}
    support = {"data/a.csv": b"a\r\nb\r\n", "data/large.bin": bytes(range(256)) * 20_000}
    write_files(
        tmp_path / "course", {**support, "1.ans": "YES 1.0", "2.in": "", "main.py": "print('yes 1.04')"}
    )

    def import_folder() -> None:
        grader.choose_menu_item("suite.add", "suite.add.folder")
        grader.choose_file(tmp_path / "course")
        grader.press("suite_import.ok")

    open_tests(grader)
    import_folder()
    grader.dialog("suite").close()
    open_tests(grader)
    grader.wait_for_text("Add them again: data/large.bin")
    import_folder()
    grader.find("suite.list").selectRow(0)
    grader.find("suite.hidden").click()
    grader.find("suite.tabs").setCurrentIndex(1)
    grader.find("suite.ignore_case").click()
    grader.type("suite.tolerance", "a little")
    grader.press("suite.validate")
    grader.wait_for_text("Enter a tolerance")
    grader.type("suite.tolerance", "0,05")
    grader.press("suite.validate")
    grader.wait_for_text("1 of 1 test passed")
    grader.press("validation.ok")
    grader.press("suite.ok")
    grader.wait_until_closed("suite")
    suite = grader.run(load_suite(grader.page.session, **where))
    assert (len(suite.cases), suite.files(CaseKind.SUPPORT)) == (4, support)
    visible = grader.run(load_suite(scenario.classroom.students[0], **where))
    assert (len(visible.cases), visible.comparison.tolerance) == (1, 0.05)


@pytest.mark.slow
def test_a_query_gets_its_rows_from_the_model_solution(grader: Actor, scenario, tmp_path) -> None:
    room = scenario.classroom
    write_files(tmp_path, {"answer.sql": "select n + n from t"})
    grader.run(submit_file(room.students[0], room.assignment, tmp_path / "answer.sql"))
    open_tests(grader)
    grader.choose_menu_item("suite.add", "suite.add.query")
    grader.type("suite.text", "create table t(n); insert into t values (21)")
    grader.choose_menu_item("suite.add", "suite.add.solution")
    grader.press("suite.ok")
    grader.wait_for_text("gives no expected rows")
    grader.type("suite.text", "select 2 * n from t")
    grader.press("suite.ok")
    grader.wait_until_closed("suite")
    grading_list = grader.run(load_grading_list(room.instructor, assignment=room.assignment))
    assert autograde(grader, room.assignment)[0] == grading_list.row.content.points


@pytest.mark.slow
def test_an_unsupported_test_does_not_inherit_an_earlier_score(grader: Actor, assignment: int) -> None:
    session = grader.page.session
    grading_list = grader.run(load_grading_list(session, assignment=assignment))
    row = [row for row in grading_list.rows if row.versions][2]
    full = {criterion.id: (criterion.points, "") for criterion in grading_list.rubric.criteria}
    grader.run(
        save_criterion_scores(
            session, assignment=assignment, row=row, rubric=grading_list.rubric, scores=full
        )
    )
    autograde(grader, assignment)
    grader.wait_for_text("has no grade yet")
    cells = [grader.find("autograde.students").rows.index(2, column).data() for column in (1, 2)]
    assert cells == ["0 of 5 passed, 5 for staff to check", "0\N{EN DASH}10"]
    (row,) = grader.run(load_grading_list(session, assignment=assignment, students=[row.student])).rows
    assert row.latest_grade.points is None
