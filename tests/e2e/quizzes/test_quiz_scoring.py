"""Marks and reviews on a real node: key resets, erasure and disaster recovery."""

from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.audit import erasure
from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.grading.quizzes import response_sources
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.overview.dashboard import load_instructor_overview
from lms_desktop.client.people import people
from lms_desktop.client.quizzes import collecting
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions, replace_answer_key
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.records import load_records
from lms_desktop.client.recovery import lost_changes, restorer
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import MAX_BATCH_COMMANDS
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import list_accounts
from lms_desktop.school.quizzes.quiz_records import QuizMark, QuizReview
from lms_desktop.school.quizzes.quizzes import QuizItemWithdraw, QuizRow
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.quizzes.quiz_items import answers, sample_quiz
from tests.support.recovery.orphans import abandoned_history, session_at


async def submit_essay(room: Classroom) -> QuizRow:
    quiz = await open_exam(room.instructor, room.course, key=sample_quiz("essay"))
    attempt = await start_attempt(room.students[0], quiz.assignment)
    write_essay(attempt, "tilt")
    await room.students[0].wait_for_outcome(await attempt.submit(), "")
    return quiz


async def grade_and_release(room: Classroom, quiz: QuizRow) -> QuizScorer:
    staff, scorer = room.instructor, QuizScorer(room.instructor, quiz.assignment)
    (attempt,) = (await scorer.load()).all_counted().values()
    await scorer.save_mark(attempt, attempt.responses[0].response, ResponseMark(150, "Why?"))
    assert await scorer.score()
    await release_grades(staff, preview=await preview_release(staff, assignment=quiz.assignment))
    await eventually(lambda: load_records(room.students[0], QuizReview, course=room.course))
    return scorer


async def reviewed(student: Session, quiz: QuizRow) -> tuple[int | None, str]:
    (essay,) = (await load_own_review(student, quiz)).responses
    return essay.points, essay.result.comment


@async_test
async def test_results_follow_a_key_reset_and_stay_erased(classroom: Classroom) -> None:
    quiz, admin = await submit_essay(classroom), classroom.admin
    scorer = await grade_and_release(classroom, quiz)
    (account,) = [row for row in await admin.query(list_accounts) if row.username == "mia"]
    student = await classroom.school.first_sign_in(
        classroom.school.nodes[0], await people.reinvite(admin, person=account)
    )
    await Rewrapper(classroom.instructor).run()
    assert await reviewed(student, quiz) == (150, "Why?")
    assert [attempt.total for attempt in (await scorer.load(reread=True)).all_counted().values()] == [150]
    content = await erasure.find_personal_content(admin, person=account.person)
    await erasure.erase(admin, entries=content.own, reason="Asked", person=account.person)
    await scorer.score()
    assert not (await scorer.load()).all_counted()
    assert not await load_records(classroom.instructor, QuizMark, course=quiz.course)
    assert not await load_records(classroom.instructor, QuizReview, course=quiz.course)


@async_test
async def test_results_lost_in_a_disaster_recovery_are_restored(classroom: Classroom) -> None:
    quiz, school = await submit_essay(classroom), classroom.school
    async with abandoned_history(classroom):
        await grade_and_release(classroom, quiz)
    staff = await session_at(school, school.nodes[0], classroom.instructor.person.username)
    await eventually(lambda: lost_changes.count_lost_changes(staff))
    assert await restorer.restore_changes(staff, (await lost_changes.load_lost_changes(staff)).own) == {}
    assert await load_records(staff, QuizMark, course=quiz.course)
    assert await reviewed(await session_at(school, school.nodes[0], "mia"), quiz) == (150, "Why?")


@async_test
async def test_a_mark_never_applies_to_another_question(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(response_sources, "derive_mark_slot", lambda *_parts: 0)

    student = classroom.students[0]
    quiz = await open_exam(classroom.instructor, classroom.course, key=sample_quiz("essay", "numeric"))
    await student.wait_for_outcome(await (await start_attempt(student, quiz.assignment)).submit(), "")
    results = await (await grade_and_release(classroom, quiz)).load()
    assert [attempt.total for attempt in results.all_counted().values()] == [150]


@async_test
async def test_a_rejected_fork_does_not_stop_scoring(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    staff = classroom.instructor
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("essay"))
    attempt = await start_attempt(classroom.students[0], quiz.assignment)
    await attempt.save()
    await collecting.collect_attempts(staff, quiz, await collecting.load_attempt_histories(staff, quiz))
    write_essay(attempt, "afterwards")
    await attempt.save()
    submit = AsyncMock(side_effect=CommandRejectedError(Outcome.QUOTA_EXCEEDED, "Full"))
    monkeypatch.setattr(collecting, "submit_answers", submit)
    assert await (await grade_and_release(classroom, quiz)).score(reread=True)
    assert submit.await_count == 1


@pytest.mark.parametrize("length", [3_000, 30_000])
@async_test
async def test_reviews_of_any_size_are_released_and_hide_the_score(classroom: Classroom, length: int) -> None:
    staff, key = classroom.instructor, sample_quiz("short_answer")
    key = key.corrected(0, replace(key.items[0], correct_feedback="!" * length))
    quiz = await open_exam(staff, classroom.course, key=key)
    for student, city in zip(classroom.students, ("Lisbon", "Madrid"), strict=True):
        attempt = await start_attempt(student, quiz.assignment)
        attempt.answer(Response(0, (city,)))
        await student.wait_for_outcome(await attempt.submit(), "")
    assert await QuizScorer(staff, quiz.assignment).score()
    records = await load_records(staff, QuizReview, course=quiz.course)
    assert len({len(record.row.ciphertext) for record in records}) == 1
    assert {record.content.blob is None for record in records} == {length == 3_000}
    await release_grades(staff, preview=await preview_release(staff, assignment=quiz.assignment))
    await eventually(lambda: load_records(classroom.students[0], QuizReview, course=quiz.course))
    assert [(await reviewed(student, quiz))[0] for student in classroom.students] == [200, 0]


@async_test
async def test_a_batch_commits_in_order_around_a_rejected_command(classroom: Classroom) -> None:
    staff, count = classroom.instructor, MAX_BATCH_COMMANDS + 2
    quiz = await open_exam(staff, classroom.course, key=sample_quiz("essay"))
    commands = [QuizItemWithdraw(quiz.assignment, 0, number == count - 1) for number in range(count)]
    commands[7] = QuizItemWithdraw(classroom.assignment, 0, True)
    batch = await send_all(staff, [BatchWrite(command, "", str(n)) for n, command in enumerate(commands)])
    assert (len(batch.sent), batch.pending_count) == (count, 0)
    assert [name for name, _reason in batch.rejected] == ["7"]
    assert (await load_quiz(staff, quiz.assignment)).withdrawn == (0,)


@async_test
async def test_an_answer_that_needs_review_after_a_correction_is_to_grade_again(classroom: Classroom) -> None:
    staff = classroom.instructor
    student = classroom.students[0]

    async def score_and_count(quiz: QuizRow) -> dict[str, int]:
        await QuizScorer(staff, quiz.assignment).score()
        summaries = (await load_instructor_overview(staff)).to_grade
        (summary,) = (row for row in summaries if row.assignment == quiz.assignment)
        return {"to grade": summary.to_grade, "drafts": summary.drafts}

    key = sample_quiz("short_answer")
    quiz = await open_exam(staff, classroom.course, key=key)
    attempt = await start_attempt(student, quiz.assignment)
    attempt.answer(Response(0, ("Olisipo.",)))
    await student.wait_for_outcome(await attempt.submit(), "")
    assert await score_and_count(quiz) == {"to grade": 0, "drafts": 1}
    await release_grades(staff, preview=await preview_release(staff, assignment=quiz.assignment))
    corrected = key.corrected(0, replace(key.items[0], body=ShortAnswer(answers(Olisipo=100))))
    await replace_answer_key(staff, quiz, await load_staff_questions(staff, quiz), corrected)
    assert await score_and_count(quiz) == {"to grade": 1, "drafts": 0}
