"""Grades and attendance that arrive under an old key wait for an instructor's decision."""

from datetime import date

import pytest

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import load_register
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.audit.rejections import load_author_notices
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.courses.terms import load_terms, save_terms
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.recovery.held_changes import (
    accept_held_changes,
    discard_held_changes,
    load_held_changes,
)
from lms_desktop.client.report_cards.figures import load_figures
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE, FinalOverride
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.quizzes.quiz_records import QuizMark
from lms_desktop.school.records import RecordContent
from lms_desktop.school.report_cards.term_reports import TermDraft
from tests.e2e.lab import Classroom
from tests.e2e.laptop import Laptop
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson
from tests.support.paper.script_grading import grade, grading_row
from tests.support.people.accounts import reset
from tests.support.people.held_changes import add_departed_colleague, hold_grade

LESSON = LessonKey(date(2026, 9, 1))


@async_test
async def test_a_laptops_work_is_held_after_a_reset(classroom: Classroom, laptop: Laptop) -> None:
    course = classroom.course
    colleague = classroom.admin
    mia = classroom.students[0].person
    staff = [classroom.instructor.person.number, colleague.person.number]
    await set_staff(classroom.instructor, course=course, people=staff)
    await laptop.leave()
    offline = await laptop.restart_offline()
    for points, mark in ((500, Mark.ABSENT), (700, Mark.LATE)):
        await grade(offline, classroom.assignment, mia.number, points)
        await mark_lesson(offline, course, LESSON, {mia.number: mark})
    await close_assignment(offline, assignment=classroom.assignment)
    await laptop.leave()
    invitation = await reset(colleague, "omar")
    await laptop.sync()

    omar = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    notices = await load_author_notices(omar)
    assert sum(notice.heading.startswith("Waiting for review") for notice in notices) == 2
    assert all(change.manual_reason for change in await load_held_changes(omar))
    assert not (await load_register(colleague, course=course)).lessons
    day = date.today().toordinal()
    await save_terms(colleague, [SchoolTerm(901, "Year", "Autumn", day - 9, day + 40)])
    (term,) = await load_terms(colleague)
    warning = (await load_figures(colleague, course=course, term=term)).notes[0]
    assert mia.name in warning
    assert "Attendance" in warning

    await set_staff(colleague, course=course, people=staff)
    *changes, closing = await load_held_changes(omar)
    assert [change.comparison.differences[0].held for change in changes] == ["Absent", "Late", "5", "7"]
    assert list(await accept_held_changes(omar, [*changes, closing])) == [closing.command_id.reference]
    assert (await load_register(omar, course=course)).lesson(LESSON).marks == {mia.number: Mark.LATE}
    saved = (await grading_row(omar, classroom.assignment, mia.number)).saved_grade
    assert saved is not None
    assert saved.points == 700
    await discard_held_changes(omar, [closing])
    assert await load_held_changes(colleague) == []
    assert await load_author_notices(omar) == []


@async_test
async def test_a_stale_preview_neither_replaces_a_grade_nor_undoes_an_erasure(classroom: Classroom) -> None:
    omar = classroom.instructor
    mia, yusuf = (student.person.number for student in classroom.students)
    departed = await add_departed_colleague(classroom, classroom.course)
    for student in (mia, yusuf):
        await hold_grade(departed, await grading_row(omar, classroom.assignment, student), 900)
    previewed = await load_held_changes(omar)
    await grade(omar, classroom.assignment, mia, 400)
    await erase(classroom.admin, entries=(), reason="Request", person=yusuf)

    assert len(await accept_held_changes(omar, previewed)) == 2
    (change,) = await load_held_changes(omar)
    assert change.is_outdated
    assert change.comparison.differences == (("Points", "4", "9"),)


@async_test
async def test_each_kind_of_grading_record_is_accepted_as_a_draft(classroom: Classroom) -> None:
    omar = classroom.instructor
    course = classroom.course
    mia = classroom.students[0].person.number
    day = date.today().toordinal()
    await save_terms(classroom.admin, [SchoolTerm(901, "Year", "Autumn", day - 9, day + 40)])
    departed = await add_departed_colleague(classroom, course)
    await save_record(omar, FinalOverride(6000), course=course, student=mia, slot=FINAL_OVERRIDE)
    pin = Annotation(1, 1, ("essay.pdf",), "Tom", AnnotationKind.COMMENT, text="Why?")
    records: list[tuple[RecordContent, int, int]] = [
        (FinalOverride(8500), 0, FINAL_OVERRIDE),
        (TermDraft("B", "Steady work"), 0, 901),
        (QuizMark(1, ResponseMark(200, "Close")), classroom.assignment, 5),
        (AnnotationBatch(1, (pin,)), classroom.assignment, 6),
    ]
    for content, assignment, slot in records:
        with pytest.raises(CommandRejectedError):
            await save_record(
                departed,
                content,
                course=course,
                assignment=assignment,
                student=mia,
                slot=slot,
                command_id=departed.new_command_id(),
            )

    changes = await load_held_changes(omar)
    assert {(change.comparison.subject, *change.comparison.differences[0]) for change in changes} == {
        ("", "Grade", "60%", "85%"),
        ("Autumn", "Grade", "", "B"),
        ("", "Points", "", "2"),
        ("", "Annotations", "", "1"),
    }
    assert await accept_held_changes(omar, changes) == {}
    assert await load_held_changes(omar) == []
    for content, assignment, slot in records:
        (saved,) = await load_records(
            omar, type(content), course=course, assignment=assignment, student=mia, slot=slot
        )
        assert saved.content == content
        assert not saved.row.is_released
