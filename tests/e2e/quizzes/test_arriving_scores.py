"""Scores that are released as they arrive, and correct answers that wait for the end of the quiz."""

import asyncio
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.client.audit.erasure import erase, find_personal_content
from lms_desktop.client.audit.rejections import list_own_rejections, load_author_notices
from lms_desktop.client.courses import copy
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.extensions import close_assignment, grant_extension
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, NodeRequestError
from lms_desktop.client.grading.grade_drafts import EnteredGrade, save_grade_drafts
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.held_answers import send_held_answers
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer, SharedScoringState
from lms_desktop.client.grading.release import arriving_scores, automatic_release
from lms_desktop.client.grading.release.arriving_scores import ArrivingScores
from lms_desktop.client.grading.release.automatic_release import release_arrived_scores, set_automatic_release
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.proctoring import withdraw_question
from lms_desktop.client.quizzes.release_state import load_release_state
from lms_desktop.client.records import load_records
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.grades import list_released_grade_history
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.quizzes.quiz_records import QuizReleaseState, QuizReview
from tests.e2e.lab import DAY_MS, sign_in
from tests.support.async_tests import async_test
from tests.support.grades.terms import define_terms
from tests.support.people.newcomers import enrol_newcomer
from tests.support.people.staff import add_assistant, add_co_teacher, save_group
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, take
from tests.support.quizzes.quiz_items import sample_quiz
from tests.support.timeouts import WAIT_S


async def run_page(staff, quiz):
    """Score a quiz as its page does, and release what has arrived."""
    scorer = QuizScorer(staff, quiz.assignment)
    assert await scorer.score()
    await release_arrived_scores(staff, await scorer.load())


async def run_job(staff, standby_s=0.01):
    """Do what the app does on any page after signing in, and return the errors that it shows."""
    errors = []
    job = ArrivingScores(staff, errors.append, standby_s)
    job.note(ChangeSet.unscoped(Changes.SUBMISSIONS))
    await job.run()
    return errors


def failing_once(function, error):
    """Return a stand-in for a coroutine function, whose first call raises `error`."""
    errors = [error]

    async def call(*args, **kwargs):
        if errors:
            raise errors.pop()
        return await function(*args, **kwargs)

    return call


async def decryptable(student, quiz):
    """Return every version of the student's results that their keys open, whatever the screen shows."""
    records = await load_records(student, QuizReview, course=quiz.course, history=True, skip_locked=True)
    return b"".join(record.content.inline for record in records)


async def wait_for_result(student, quiz, text):
    async def has_text():
        return text in await decryptable(student, quiz)

    await eventually(has_text)


async def count_releases(staff, student, quiz):
    return len(await staff.query(list_released_grade_history, quiz.assignment, student.person.number))


@async_test
async def test_scores_arrive_one_by_one_and_the_key_follows_the_last(classroom):
    staff = classroom.instructor
    first, last = classroom.students
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await take(first, quiz, "Porto")
    await run_page(staff, quiz)
    assert await count_releases(staff, first, quiz) == 0

    await set_automatic_release(staff, quiz, is_on=True)
    await run_page(staff, quiz)
    await wait_for_result(first, quiz, b"Porto")
    assert b"Lisbon" not in await decryptable(first, quiz)

    await take(last, quiz, "Faro")
    elsewhere = await sign_in(classroom.school, "omar", classroom.school.nodes[-1])
    await run_page(elsewhere, quiz)
    for student in (first, last):
        await wait_for_result(student, quiz, b"Lisbon")
        assert await count_releases(staff, student, quiz) == 1
    assert (await preview_release(staff, assignment=quiz.assignment)).release_count == 0


@async_test
async def test_a_release_by_hand_holds_the_key_until_nobody_can_take_the_quiz(classroom):
    staff = classroom.instructor
    first, absent = classroom.students
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await take(first, quiz, "Porto")
    await run_page(staff, quiz)
    await release_grades(staff, preview=await preview_release(staff, assignment=quiz.assignment))
    await wait_for_result(first, quiz, b"Porto")
    due = (await get_assignment(staff, quiz.assignment)).content.due
    students = (absent.person.number,)
    await grant_extension(
        staff, assignment=quiz.assignment, students=students, due_ms=due + DAY_MS, reason=""
    )
    await close_assignment(staff, assignment=quiz.assignment)
    await run_page(staff, quiz)
    assert await QuizScorer(staff, quiz.assignment, students={first.person.number}).score()
    assert (await preview_release(staff, assignment=quiz.assignment)).holds_answers
    assert b"Lisbon" not in await decryptable(first, quiz)

    await take(absent, quiz, "Faro")
    await run_page(staff, quiz)
    await wait_for_result(first, quiz, b"Lisbon")
    assert await decryptable(absent, quiz) == b""


@async_test
async def test_closing_does_not_show_the_key_while_a_student_is_working(classroom):
    staff = classroom.instructor
    first, slow = classroom.students
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await take(first, quiz, "Porto")
    await start_attempt(slow, quiz.assignment)
    await close_assignment(staff, assignment=quiz.assignment)
    await run_page(staff, quiz)
    assert (await preview_release(staff, assignment=quiz.assignment)).holds_answers


@async_test
async def test_an_attempt_that_a_person_marks_waits_for_release(classroom):
    staff = classroom.instructor
    student = classroom.students[0]
    await add_co_teacher(classroom)
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer", "essay"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(student, quiz, "Porto", "The tilt")
    await run_page(staff, quiz)
    assert await count_releases(staff, student, quiz) == 0

    scorer = QuizScorer(staff, quiz.assignment)
    attempt = (await scorer.load()).counted(student.person.number)
    await scorer.save_mark(attempt, attempt.responses[1].response, ResponseMark(100))
    await run_page(classroom.admin, quiz)  # The mark may be the autosaved "1" of "10".
    assert await count_releases(staff, student, quiz) == 0


@async_test
async def test_a_draft_that_is_being_edited_waits_for_release(classroom):
    staff = classroom.instructor
    commented, untouched = classroom.students
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    for student in classroom.students:
        await take(student, quiz, "Porto")
    await run_job(staff)
    assert await count_releases(staff, untouched, quiz) == 0

    await QuizScorer(staff, quiz.assignment).score()
    rows = (await load_grading_list(staff, assignment=quiz.assignment)).rows
    (row,) = (row for row in rows if row.student == commented.person.number)
    draft = EnteredGrade(row, replace(row.saved_grade, feedback="You should have"))
    assert not await save_grade_drafts(staff, assignment=quiz.assignment, grades=[draft])
    await set_automatic_release(staff, quiz, is_on=True)
    await run_job(staff)
    assert await count_releases(staff, untouched, quiz) == 1
    assert await count_releases(staff, commented, quiz) == 0


@async_test
async def test_colleagues_stand_by_while_one_app_releases_and_take_over_from_it(classroom):
    staff = classroom.instructor
    first, second = classroom.students
    await add_co_teacher(classroom)
    assistant = await add_assistant(classroom)
    await save_group(classroom, staff, [first, second], [assistant])
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(first, quiz, "Porto")
    standing_by = asyncio.create_task(run_job(classroom.admin, standby_s=3600))
    await asyncio.wait_for(run_job(staff, standby_s=3600), WAIT_S)
    standing_by.cancel()
    (row,) = (
        row for row in (await load_grading_list(staff, assignment=quiz.assignment)).rows if row.released
    )
    assert [score.grader for score in row.released_grade.scores] == [staff.person.number]

    await take(second, quiz, "Faro")  # The teacher's computer is off, and the other two race.
    await asyncio.gather(run_job(classroom.admin), run_job(assistant))
    assert await count_releases(staff, second, quiz) == 1


@async_test
async def test_changed_scores_wait_and_two_teachers_release_once(classroom):
    staff = classroom.instructor
    student = classroom.students[0]
    await add_co_teacher(classroom)
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(student, quiz, "Porto")
    scorer = QuizScorer(staff, quiz.assignment)
    attempt = (await scorer.load()).counted(student.person.number)
    await scorer.score()
    await asyncio.gather(run_page(staff, quiz), run_page(classroom.admin, quiz))
    await run_page(staff, quiz)
    assert await count_releases(staff, student, quiz) == 1

    await withdraw_question(staff, quiz, attempt.responses[0].prompt.item)
    await run_page(staff, quiz)
    rows = (await load_grading_list(staff, assignment=quiz.assignment)).rows
    (row,) = (row for row in rows if row.has_submitted)
    assert (row.released_grade.points, row.saved_grade.points) == (0, 200)


@async_test
async def test_an_assistant_whose_group_has_finished_does_not_release_the_key(classroom):
    staff = classroom.instructor
    first, other_group = classroom.students
    assistant = await add_assistant(classroom)
    await save_group(classroom, staff, [first], [assistant])
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await take(first, quiz, "Porto")
    await run_page(assistant, quiz)
    await release_grades(assistant, preview=await preview_release(assistant, assignment=quiz.assignment))
    await wait_for_result(first, quiz, b"Porto")
    assert b"Lisbon" not in await decryptable(first, quiz)

    await take(other_group, quiz, "Faro")
    await run_page(staff, quiz)
    await wait_for_result(first, quiz, b"Lisbon")


@async_test
async def test_scores_with_the_key_wait_for_a_person_while_a_reopened_quiz_runs(classroom):
    staff = classroom.instructor
    first, absent = classroom.students
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(first, quiz, "Porto")
    await close_assignment(staff, assignment=quiz.assignment)
    await run_page(staff, quiz)
    await wait_for_result(first, quiz, b"Lisbon")

    await close_assignment(staff, assignment=quiz.assignment, closed=False)
    await enrol_newcomer(classroom.admin, classroom.course)
    await take(absent, quiz, "Faro")
    await run_page(staff, quiz)
    assert await count_releases(staff, absent, quiz) == 0
    assert (await preview_release(staff, assignment=quiz.assignment)).shows_answers_early


@async_test
async def test_an_assistants_app_does_not_release_the_key_of_a_reopened_quiz(classroom):
    staff = classroom.instructor
    first, absent = classroom.students
    assistant = await add_assistant(classroom)
    await save_group(classroom, staff, [absent], [assistant])
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(first, quiz, "Porto")
    await run_job(staff)
    await close_assignment(staff, assignment=quiz.assignment)
    await send_held_answers(staff)

    await close_assignment(staff, assignment=quiz.assignment, closed=False)
    await enrol_newcomer(classroom.admin, classroom.course)  # The assistant does not see this student.
    await take(absent, quiz, "Faro")
    await run_job(assistant)
    assert b"Lisbon" not in await decryptable(absent, quiz)
    assert await count_releases(staff, absent, quiz) == 0


@pytest.mark.parametrize(
    ("owner", "name", "error"),
    [
        (QuizScorer, "score", NodeRequestError("unavailable", "The computer with the questions is off.")),
        (QuizScorer, "score", CannotDecryptError("A colleague has yet to share the key.")),
        (arriving_scores, "load_records", NodeRequestError("timeout", "The service is busy.")),
    ],
    ids=["file", "key", "listing"],
)
@async_test
async def test_the_last_score_is_released_after_a_passing_failure(classroom, owner, name, error):
    staff = classroom.instructor
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(classroom.students[0], quiz, "Porto")
    with patch.object(owner, name, failing_once(getattr(owner, name), error)):
        await run_job(staff)
    assert await count_releases(staff, classroom.students[0], quiz) == 1


@async_test
async def test_a_quiz_that_cannot_be_scored_is_reported_and_holds_up_no_other(classroom):
    staff = classroom.instructor
    student = classroom.students[0]
    quizzes = [
        await open_exam(staff, classroom.course, key=sample_quiz("short_answer")) for _each in range(2)
    ]
    for quiz in quizzes:
        await set_automatic_release(staff, quiz, is_on=True)
        await take(student, quiz, "Porto")
    error = InvalidInputError("The grade is too large.")
    with patch.object(QuizScorer, "score", failing_once(QuizScorer.score, error)):
        assert await run_job(staff) == [error]
    assert sorted([await count_releases(staff, student, quiz) for quiz in quizzes]) == [0, 1]


@async_test
async def test_an_app_that_loses_the_race_leaves_no_notice_and_releases_the_rest(classroom):
    staff = classroom.instructor
    await add_co_teacher(classroom)
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    for student in classroom.students:
        await take(student, quiz, "Porto")

    async def release_after_colleague(session, *, preview):
        if preview.release_count == 2:
            await release_grades(classroom.admin, preview=preview.only_for({student.person.number}))
        return await release_grades(session, preview=preview)

    with patch.object(automatic_release, "release_grades", release_after_colleague):
        await run_job(staff)
    assert [await count_releases(staff, student, quiz) for student in classroom.students] == [1, 1]
    assert await list_own_rejections(staff)
    assert await load_author_notices(staff) == []


@async_test
async def test_no_quiz_score_outlives_the_lock(classroom):
    staff = classroom.instructor
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await take(classroom.students[0], quiz, "Porto")
    await run_page(staff, quiz)
    checks = staff.feature_state(SharedScoringState).checks
    assert checks
    staff.lock()
    assert not checks


@async_test
async def test_the_key_follows_the_closing_without_the_quizs_page(classroom):
    staff = classroom.instructor
    first = classroom.students[0]
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(first, quiz, "Porto")
    await run_page(staff, quiz)
    await send_held_answers(staff)
    await wait_for_result(first, quiz, b"Porto")
    assert b"Lisbon" not in await decryptable(first, quiz)

    await close_assignment(staff, assignment=quiz.assignment)
    await send_held_answers(staff)
    await wait_for_result(first, quiz, b"Lisbon")


@async_test
async def test_the_release_state_survives_an_erasure_and_the_years_end_but_is_not_copied(classroom):
    await define_terms(classroom.admin)
    staff = classroom.instructor
    student = classroom.students[0]
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("short_answer"))
    await set_automatic_release(staff, quiz, is_on=True)
    await take(student, quiz, "Porto")
    await run_page(staff, quiz)

    content = await find_personal_content(classroom.admin, person=student.person.number)
    await erase(classroom.admin, entries=content.own, reason="Request", person=student.person.number)
    plan = await copy.preview_copy(staff, course=classroom.course, days=0)
    new, failures = await copy.copy_course(staff, plan=plan, content=Course("Next year", "N", ""))
    assert not failures
    assert await load_records(staff, QuizReleaseState, course=new) == []
    (year,) = await load_years(classroom.admin)
    await finish_year(classroom.admin, year.id)
    await send_held_answers(staff)
    assert await load_release_state(staff, quiz) == QuizReleaseState(is_automatic=True, answers="held")
