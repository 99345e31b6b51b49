"""Staff actions that change grades, and forms that must not, in real windows."""

from typing import Any

from msgspec.structs import fields, replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.courses import copy, course, drafts
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule
from lms_desktop.client.coursework.posting import duplicate
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.gradebook.book import GradeItem
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft, save_quiz_draft
from lms_desktop.client.records import load_record
from lms_desktop.school.courses.assignments import Assignment, GradingType, RequiredFile, list_assignments
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.courses.submission_list import ExemptionDialog
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.e2e.gui.term.desk import read_table
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.coursework.pages import manage, open_coursework, save_and_return, switch_to
from tests.views.gradebook_page import enter, mia, omar, select

__all__ = ["omar"]


def graded(actor: Actor) -> GradeItem:
    cells = zip(actor.page.table.rows.book.columns, mia(actor).cells, strict=True)
    return next(item for item, cell in cells if cell.released.points)


def previewed(actor: Actor, table: str = "grade_changes.table") -> tuple[str, ...]:
    """Return Mia's grade before and after, then her total before and after."""
    return next(row[3:] for row in actor.find(table).rows.rows if row.name.startswith("Mia"))


def test_new_maximum_offers_both_choices_and_the_student_sees_why(omar, open_app) -> None:
    item = graded(omar)
    open_coursework(omar, item.assignment.assignment)
    omar.type("coursework.points", "40")
    omar.press("coursework.ok")
    assert previewed(omar)[1:] == ("36 / 40", "88% (B)", "88% (B)")
    assert find_label_problems(omar.dialog("grade_changes")) == []
    omar.press("grade_changes.cancel")
    assert (omar.page.work.row, omar.find("coursework.points").text()) == (item.assignment, "40")
    omar.press("coursework.ok")
    omar.press("grade_changes.keep")
    assert not omar.find("grade_changes.table").horizontalScrollBar().maximum()
    assert previewed(omar) == ("18 / 20", "18 / 40", "88% (B)", "52% (F)")
    omar.press("grade_changes.ok")
    omar.press("header.back")
    omar.wait_until(lambda: mia(omar).percent == 5200)

    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("course_grades", omar.page.course_id))
    student.find("course_grades.tabs").setCurrentIndex(1)
    student.wait_for_text("Points possible changed from 20 to 40")
    student.wait_for_text("Total: 88% (B) → 52% (F)")


def test_exemptions_releases_and_columns_are_previewed(omar) -> None:
    item = graded(omar)
    for answer, percent in (("cancel", 8800), ("ok", 8000)):
        select(omar, item.title)
        enter(omar, "EX")
        assert previewed(omar) == ("18 / 20", "Exempt", "88% (B)", "80% (B)")
        omar.press(f"grade_changes.{answer}")
        assert (mia(omar).percent, omar.page.table.rows.unsaved) == (percent, {})
    ExemptionDialog(
        omar.page, omar.page.context, item.id, lambda: None, exempt=False, students=[mia(omar).student]
    ).open()
    omar.press("exemption_dialog.ok")
    omar.press("grade_changes.ok")
    select(omar, item.title)
    enter(omar, "20")
    omar.press("gradebook.release")
    shown = {line[0]: line[1:5] for line in read_table(omar.find("release.lines"))}
    assert shown["Mia Larsen"] == ["18 / 20", "20 / 20", "88% (B)", "96% (A)"]
    omar.press("release.cancel")
    select(omar, "Participation")
    omar.choose_menu_item("gradebook.more", "gradebook.more.edit")
    omar.type("column_dialog.points", "5")
    omar.press("column_dialog.ok")
    omar.press("grade_changes.ok")
    omar.choose_menu_item("gradebook.more", "gradebook.more.delete")
    assert previewed(omar, "delete_column.changes") == ("4 / 5", "–", "88% (B)", "90% (A)")


def test_unchanged_saves_and_copies_keep_every_field_of_an_assignment(omar) -> None:
    session, number, run = omar.window.session, omar.page.course_id, omar.run
    content = Assignment(
        "Full",
        "Text",
        None,
        now_ms() // DAY * DAY + 9 * DAY + 7000,
        "Asia/Tokyo",
        700,
        required_files=(RequiredFile(("a.py",)),),
        required_files_only=True,
        max_bytes=1_234_567,
        grading=GradingType.COMPLETION,
        scale=PointScale(7, 2),
        selected_only=True,
        allows_partners=True,
        opens=now_ms() // DAY * DAY + 8 * DAY + 7000,
        closes=now_ms() // DAY * DAY + 10 * DAY + 7000,
    )
    defaults = [field.name for field in fields(content) if getattr(content, field.name) == field.default]
    assert defaults == ["submission_type", "topic_mode"], "give new fields a value here"
    work = run(course.add_assignment(session, course=number, content=content)).record_id
    run(save_item_rule(session, number, GradeItemRule(work, 1, True)))
    scheme = run(load_scheme(session, number))
    open_coursework(omar, work)
    save_and_return(omar)
    omar.choose_menu_item("gradebook.more", "gradebook.more.scheme")
    omar.settle()
    omar.press("scheme.ok")
    omar.wait_until_closed("scheme")
    assert (run(course.get_assignment(session, work)).content, run(load_scheme(session, number))) == (
        content,
        scheme,
    )

    plan = run(copy.preview_copy(session, course=number, days=0))
    new, _batch = run(copy.copy_course(session, plan=plan, content=plan.content))
    (copied,) = [row for row in run(session.query(list_assignments, new)) if row.content == content]
    run(duplicate(session, course=new, item=copied.assignment))
    (reused,) = [
        draft.row
        for draft in run(drafts.list_drafts(session, course=new))
        if draft.content == replace(content, title="Full (copy)")
    ]
    assert {GradeItemRule(row.stable_id, 1, True) for row in (copied, reused)} <= set(
        run(load_scheme(session, new)).rules
    )


def test_category_on_the_assignment_form_is_previewed_and_saved(omar) -> None:
    open_coursework(omar, graded(omar).assignment.assignment)
    omar.find("coursework.category").setCurrentText("Not counted")
    omar.press("coursework.ok")
    assert previewed(omar) == ("", "", "88% (B)", "80% (B)")
    omar.press("grade_changes.ok")
    omar.press("header.back")
    omar.wait_until(lambda: mia(omar).percent == 8000)


def test_quiz_keeps_its_category_and_later_edits_in_a_course_copy(omar) -> None:
    session, number, run, slot = omar.window.session, omar.page.course_id, omar.run, 1 << 60
    bank = ItemBank(session, number)
    run(bank.load())
    question = next(key for key, item in bank.items.items() if item.points)
    questions = QuizPlan((FixedQuestion(question),), QuizSettings(attempts=3, counted_attempt="latest"))
    draft = QuizDraft("Check", "Text", now_ms() // DAY * DAY + 9 * DAY, questions, points=700)
    run(save_quiz_draft(bank, slot, draft))
    omar.window.shell.navigate(Route("coursework", number, item=slot))
    omar.settle()
    omar.find("coursework.category").setCurrentIndex(1)
    omar.press("coursework.ok")
    saved = run(load_record(session, QuizDraft, course=number, slot=slot)).content
    assert replace(saved, published_as=0) == draft
    row = run(course.get_assignment(session, saved.published_as))
    edited = replace(row.content, title="Renamed", points=5000)
    run(course.edit_assignment(session, assignment=row.assignment, replaces=row.revision, content=edited))

    plan = run(copy.preview_copy(session, course=number, days=0))
    new, _batch = run(copy.copy_course(session, plan=plan, content=plan.content))
    copied = run(load_record(session, QuizDraft, course=new, slot=slot)).content
    quiz = run(course.get_assignment(session, run(publish_quiz_draft(ItemBank(session, new), slot, copied))))
    assert (quiz.content, quiz.quiz) == (
        run(course.get_assignment(session, row.assignment)).content,
        row.quiz,
    )
    assert run(load_scheme(session, new)).rule_for(quiz.stable_id).category == 1


def test_archiving_is_previewed_and_graded_work_cannot_be_unpublished(omar) -> None:
    row = graded(omar).assignment
    assert row is not None
    open_coursework(omar, row.assignment, Tab.SETTINGS)
    manage(omar, "unpublish")
    omar.wait_for_text("already counts in students' grades")
    for answer, archived in (("cancel", False), ("ok", True)):
        manage(omar, "archive")
        assert previewed(omar) == ("18 / 20", "–", "88% (B)", "80% (B)")
        omar.press(f"grade_changes.{answer}")
        assert omar.run(course.get_assignment(omar.window.session, row.assignment)).archived == archived


def test_scheduling_work_after_its_due_date_is_previewed(omar) -> None:
    session, number, book = omar.window.session, omar.page.course_id, omar.page.table.rows.book
    scheme = GradingScheme(missing_as_zero=True)
    omar.run(save_scheme(session, course=number, scheme=scheme, replaces=book.scheme_record))
    content = Assignment("Later", "", None, (now_ms() // DAY + 2) * DAY, session.zone, 1000)
    omar.run(drafts.save_draft(session, course=number, content=content))

    def saved() -> drafts.Draft[Any]:
        rows = omar.run(drafts.list_drafts(session, course=number))
        return next(draft for draft in rows if draft.content.title == content.title)

    omar.window.shell.navigate(Route("coursework", number, item=saved().number))
    switch_to(omar, Tab.SETTINGS)
    omar.press("coursework.schedule")
    omar.find("coursework.schedule.at").set_timestamp(content.due + DAY)
    for answer, scheduled_at in (("cancel", None), ("ok", content.due + DAY)):
        omar.press("coursework.ok")
        assert previewed(omar)[:2] == ("–", "0 / 10 (missing)")
        omar.press(f"grade_changes.{answer}")
        assert saved().row.scheduled_at == scheduled_at
