"""Quizzes on paper: who can read them, moving them to paper, and their copies."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses.copy import copy_course, preview_copy
from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.coursework.corrections.comparison import Correction, Difference, list_copies
from lms_desktop.client.coursework.corrections.parts import ItemPart, load_copy_state
from lms_desktop.client.coursework.corrections.saving import CopyEdit, save_edit
from lms_desktop.client.coursework.on_paper import move_to_paper
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.coursework.unpublishing import unpublish_quiz
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.proctoring import start_sitting, withdraw_question
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions, load_student_questions
from lms_desktop.school.courses.courses import Course
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_imports import import_new
from tests.support.paper.paper_quizzes import PLAN_ID, find_test, publish_test
from tests.support.polling import eventually


@async_test
async def test_students_cannot_read_a_quiz_on_paper_even_if_it_was_scheduled(classroom: Classroom) -> None:
    teacher = classroom.instructor
    student = classroom.students[0]
    work = await publish_test(teacher, classroom.course)
    with pytest.raises(CannotDecryptError):
        await load_student_questions(student, await load_quiz(student, work.record))

    draft = await unpublish_quiz(teacher, work)
    assert not draft.was_readable
    await publish_quiz_draft(
        ItemBank(teacher, work.course), PLAN_ID, draft, None, await teacher.now_ms() + 500
    )

    async def published() -> object:
        return (await find_test(teacher, work.course)).row

    await eventually(published)
    quiz = await load_quiz(student, (await find_test(teacher, work.course)).record)
    assert quiz.is_on_paper
    with pytest.raises(CannotDecryptError):
        await load_student_questions(student, quiz)
    with pytest.raises(CannotDecryptError):
        await start_sitting(teacher, quiz, [student.person.number])


@async_test
async def test_moving_to_paper_keeps_the_questions_under_a_new_key(classroom: Classroom) -> None:
    teacher = classroom.instructor
    settings = QuizSettings(attempts=3, minutes=10)
    work = await publish_test(teacher, classroom.course, is_on_paper=False, settings=settings)
    old = await load_quiz(teacher, work.record)
    before = await load_staff_questions(teacher, old)
    await withdraw_question(teacher, old, 1)
    bank = ItemBank(teacher, work.course)
    await bank.load()
    await bank.change({number: replace(item, text="Edited since") for number, item in bank.items.items()})

    new = await load_quiz(teacher, await move_to_paper(teacher, work))
    after = await load_staff_questions(teacher, new)
    assert (new.is_on_paper, new.key, new.withdrawn, new.settings) == (True, None, (1,), QuizSettings())
    assert after.content.prompts == before.content.prompts
    assert after.content_key != before.content_key
    assert (await find_test(teacher, work.course)).stable_id == work.stable_id


@async_test
async def test_a_quiz_that_a_student_has_started_stays_on_computers(classroom: Classroom) -> None:
    work = await publish_test(classroom.instructor, classroom.course, is_on_paper=False)
    await start_attempt(classroom.students[0], work.record)
    with pytest.raises(InvalidInputError, match="has started"):
        await move_to_paper(classroom.instructor, work)
    assert await find_test(classroom.instructor, classroom.course) == work


@async_test
async def test_an_exam_was_readable_only_after_a_sitting(classroom: Classroom) -> None:
    teacher = classroom.instructor
    course = classroom.course
    work = await publish_test(teacher, course, is_on_paper=False, settings=QuizSettings(exam_mode=True))
    draft = await unpublish_quiz(teacher, work)
    assert not draft.was_readable
    quiz = await load_quiz(teacher, await publish_quiz_draft(ItemBank(teacher, course), PLAN_ID, draft))
    await start_sitting(teacher, quiz, [classroom.students[0].person.number])
    assert (await unpublish_quiz(teacher, await find_test(teacher, course))).was_readable


@async_test
async def test_copies_are_on_paper_and_a_correction_moves_only_unpublished_ones(classroom: Classroom) -> None:
    teacher = classroom.instructor
    home = classroom.course

    async def post(code: str, *, as_draft: bool = False) -> int:
        course = (await create_course(teacher, Course(code, code, ""))).record_id
        await post_to_course(teacher, course=home, item=PLAN_ID, target=PostTarget(course, as_draft=as_draft))
        return course

    work = await publish_test(teacher, home, is_on_paper=False)
    await post("8A")
    drafted = await post("8B", as_draft=True)
    await move_to_paper(teacher, work)
    correction = Correction(None, await load_copy_state(teacher, home, PLAN_ID), (ItemPart.QUIZ_MODE,))
    published, draft = await list_copies(teacher, correction)
    assert published.differences == {ItemPart.QUIZ_MODE: Difference.FIXED}
    assert draft.state is not None
    await save_edit(teacher, CopyEdit(correction, draft.state, list(draft.differences)))

    plan = await preview_copy(teacher, course=home, days=7)
    next_year, _skipped = await copy_course(teacher, plan=plan, content=Course("Next", "N", ""))
    for course in (drafted, await post("8C"), next_year):
        assert (await find_test(teacher, course)).content.kind.has_scripts


@async_test
async def test_an_exported_quiz_is_on_paper_when_it_is_imported(classroom: Classroom, tmp_path: Path) -> None:
    teacher = classroom.instructor
    path = tmp_path / "course.imscc"
    await move_to_paper(teacher, await publish_test(teacher, classroom.course, is_on_paper=False))
    await export_course(teacher, course=classroom.course, path=path)
    plan = await load_plan(teacher, await import_new(teacher, path))
    (item,) = [item for item in plan.items if item.title == "Planets test"]
    assert item.summary.is_on_paper
