"""One attempt that a student continues on computers that cannot reach each other."""

import dataclasses
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer, SharedScoringState
from lms_desktop.client.grading.release.automatic_release import release_arrived_scores, set_automatic_release
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.quizzes import collecting, proctoring, submitting
from lms_desktop.client.quizzes.attempt import QuizAttempt, resume_attempt, start_attempt
from lms_desktop.client.quizzes.collecting import choose_version, collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.session import Session
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.laptop import Laptop
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import history_of, wait_for_quorum
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.quiz_items import answers
from tests.support.recovery.orphans import abandoned_history
from tests.support.replication import catch_up


async def publish(room: Classroom, settings: QuizSettings | None = None) -> QuizRow:
    """Publish three questions of one point each, whose answer is "yes"."""
    bank = {number: QuizItem(f"Question {number}?", ShortAnswer(answers(yes=100))) for number in range(3)}
    plan = QuizPlan(tuple(map(FixedQuestion, bank)), settings or QuizSettings())
    return await open_exam(room.instructor, room.course, key=build_quiz(plan, bank, b"secret"))


async def write(attempt: QuizAttempt, *texts: str | None) -> None:
    """Answer the questions in order and save. None skips a question, and "" clears its answer."""
    for prompt, text in zip(attempt.prompts, texts, strict=False):
        if text is not None:
            attempt.answer(Response(prompt.item, (text,)))
    await attempt.save()


def shown(attempt: QuizAttempt) -> list[str]:
    return [attempt.responses.get(prompt.item, Response(prompt.item)).value() for prompt in attempt.prompts]


async def fork(student: Session, quiz: QuizRow) -> tuple[QuizAttempt, QuizAttempt]:
    """Open an attempt twice. Neither has seen a save of the other, so each writes to its own slot."""
    return await start_attempt(student, quiz.assignment), await resume_attempt(student, quiz.assignment)


async def submit(student: Session, attempt: QuizAttempt) -> None:
    await student.wait_for_outcome(await attempt.submit(), "")


async def draft_points(staff: Session, quiz: QuizRow) -> int | None:
    """Score the quiz, and return the points in the grade of the one student who took it."""
    scorer = QuizScorer(staff, quiz.assignment)
    await scorer.finish()
    (row,) = (await scorer.load()).active_rows
    assert row.saved_grade is not None
    return row.saved_grade.points


@async_test
async def test_answers_add_up_on_the_tile_in_the_attempt_and_in_the_score(classroom: Classroom) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    await write(first, "yes", "yes")
    await write(second, None, None, "yes")
    (live,) = await proctoring.load_live_attempts(staff, quiz)
    assert len(live.responses) == 3
    assert shown(await resume_attempt(mia, quiz.assignment)) == ["yes"] * 3

    await submit(mia, second)
    await set_automatic_release(staff, quiz, is_on=True)
    assert await draft_points(staff, quiz) == 300
    assert not (await history_of(classroom, quiz)).needs_choice
    await release_arrived_scores(staff, await QuizScorer(staff, quiz.assignment).load())
    assert [scored.points for scored in (await load_own_review(mia, quiz)).responses] == [100] * 3


@pytest.mark.slow
@pytest.mark.parametrize("is_submitted", [False, True])
@async_test
async def test_answers_from_a_laptop_that_lost_its_network_count(
    classroom: Classroom, laptop: Laptop, is_submitted: bool
) -> None:
    mia = classroom.students[0]
    quiz = await publish(classroom)
    await catch_up(laptop.node)
    first = await start_attempt(await sign_in(classroom.school, "mia", laptop.node), quiz.assignment)
    classroom.school.nodes[0].stop()
    await write(first, "yes", "yes")
    await laptop.leave()
    second = await resume_attempt(mia, quiz.assignment)
    await write(second, None, None, "yes")
    if is_submitted:
        await submit(mia, second)

    async def is_synced() -> bool:
        return (await laptop.node.status()).unsynced == 0

    await laptop.node.restart()
    await catch_up(laptop.node)
    await eventually(is_synced)
    if is_submitted:
        assert await draft_points(classroom.instructor, quiz) == 300
    else:
        assert (await resume_attempt(mia, quiz.assignment)).answered_count == 3


@async_test
async def test_two_answers_to_one_question_are_one_try_and_staff_choose(classroom: Classroom) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    await write(first, "yes", "yes")
    await write(second, "no", None, "yes")
    resumed = await resume_attempt(mia, quiz.assignment)
    assert shown(resumed) == ["no", "yes", "yes"]
    await submit(mia, resumed)
    assert await draft_points(staff, quiz) == 200
    history = await history_of(classroom, quiz)
    assert history.needs_choice
    await choose_version(staff, quiz, history, history.versions[1])
    assert await draft_points(staff, quiz) == 300
    chosen = await history_of(classroom, quiz)
    assert chosen.penalty_time(chosen.submitted) == history.penalty_time(history.submitted) is not None


@async_test
async def test_a_choice_settles_only_the_versions_that_had_arrived(classroom: Classroom) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    third = await resume_attempt(mia, quiz.assignment)
    await write(first, "yes")
    await write(second, "no")
    await submit(mia, second)
    history = await history_of(classroom, quiz)
    assert history.awaits_choice
    await choose_version(staff, quiz, history, history.versions[1])
    assert not (await history_of(classroom, quiz)).awaits_choice
    await write(third, "perhaps")
    assert (await history_of(classroom, quiz)).awaits_choice


@async_test
async def test_changing_a_merged_answer_needs_no_choice_whichever_clock_is_ahead(
    classroom: Classroom,
) -> None:
    mia = classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    first._writer.takeover += 3_600_000
    await write(first, "no")
    await write(second, None, "no", "yes")
    resumed = await resume_attempt(mia, quiz.assignment)
    await write(resumed, "yes", "")
    await submit(mia, resumed)
    assert len((await history_of(classroom, quiz)).versions) == 1
    assert await draft_points(classroom.instructor, quiz) == 200


@async_test
async def test_an_answer_that_she_cleared_stays_blank(classroom: Classroom, laptop: Laptop) -> None:
    mia = classroom.students[0]
    quiz = await publish(classroom)
    await catch_up(laptop.node)
    first = await start_attempt(await sign_in(classroom.school, "mia", laptop.node), quiz.assignment)
    await write(first, "yes")
    assert (await first.save(10)).durable
    second = await resume_attempt(mia, quiz.assignment)
    await write(second, "")
    assert second.answered_count == 0
    await write(first, None, "yes")  # The laptop still has the first answer.
    assert (await first.save(10)).durable
    assert shown(await resume_attempt(mia, quiz.assignment)) == ["", "yes", ""]
    await submit(mia, second)
    assert await draft_points(classroom.instructor, quiz) == 100


@pytest.mark.parametrize("is_late", [False, True])
@async_test
async def test_only_answers_that_arrived_in_time_fill_blanks(classroom: Classroom, is_late: bool) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    await write(second, None, None, "yes")
    if not is_late:
        await write(first, "yes", "yes")
    await proctoring.end_sitting(staff, quiz, [mia.person.number])
    ended = await staff.now_ms()

    async def is_well_past_the_end() -> bool:  # Arrival times are only as exact as a read is fast.
        return await staff.now_ms() > ended + 2_000

    await eventually(is_well_past_the_end)
    if is_late:
        await write(first, "yes", "yes")
    await collect_attempts(staff, quiz, await load_attempt_histories(staff, quiz, grace_ms=1_000))
    (history,) = await load_attempt_histories(staff, quiz, grace_ms=1_000)
    assert history.submitted is not None
    assert len(history.responses(history.submitted)) == (1 if is_late else 3)
    assert (history.has_late_answers, history.needs_choice) == (is_late, False)


@async_test
async def test_answers_given_after_she_submitted_wait_for_staff(
    classroom: Classroom,
) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    left_open, second = await fork(mia, quiz)
    await write(second, "yes")
    await submit(mia, second)
    handed_in_at = await staff.now_ms()

    async def is_later() -> bool:
        return min(left_open.clock.now_ms(), await staff.now_ms()) > handed_in_at + 1_000

    await eventually(is_later)
    await write(left_open, None, "yes", "yes")
    assert await draft_points(staff, quiz) == 100
    history = await history_of(classroom, quiz)
    assert history.needs_choice
    await choose_version(staff, quiz, history, history.versions[1])
    assert await draft_points(staff, quiz) == 300


@async_test
async def test_a_draft_follows_new_answers_but_released_results_wait_for_staff(classroom: Classroom) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    third = await resume_attempt(mia, quiz.assignment)
    first.answer(Response(first.prompts[2].item, ("yes",)))
    second.answer(Response(second.prompts[1].item, ("yes",)))
    await write(third, "yes")
    await submit(mia, third)
    assert await draft_points(staff, quiz) == 100
    await second.save()
    assert await draft_points(staff, quiz) == 200
    await release_grades(staff, preview=await preview_release(staff, assignment=quiz.assignment))

    await first.save()
    assert await draft_points(staff, quiz) == 200
    staff.feature_state(SharedScoringState).checks.clear()  # as after signing in again
    assert await draft_points(staff, quiz) == 200
    scorer = QuizScorer(staff, quiz.assignment)
    results = await scorer.load()
    assert results.count_outdated() == 1
    assert not results.active_rows[0].has_unreleased_changes
    await scorer.accept_new_scores(results)
    assert await draft_points(staff, quiz) == 300
    assert [scored.points for scored in (await load_own_review(mia, quiz)).responses] == [100, 100, 0]


@async_test
async def test_a_reopened_attempt_has_the_answers_of_every_computer(classroom: Classroom) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    third = await resume_attempt(mia, quiz.assignment)
    await write(second, None, "no")
    await write(third, "yes")
    await submit(mia, third)
    await proctoring.reopen_attempts(staff, quiz, [mia.person.number])
    reopened = await start_attempt(mia, quiz.assignment)
    assert shown(reopened) == ["yes", "no", ""]
    await write(reopened, None, "")

    await write(first, None, None, "yes")  # This computer syncs only now.
    (_before, live) = await proctoring.load_live_attempts(staff, quiz)
    assert sum(response.is_answered for response in live.responses) == 2
    assert shown(await resume_attempt(mia, quiz.assignment)) == ["yes", "", "yes"]
    await submit(mia, reopened)
    assert await draft_points(staff, quiz) == 200


@async_test
async def test_her_review_of_a_practice_attempt_adds_up_too(classroom: Classroom) -> None:
    mia = classroom.students[0]
    quiz = await publish(classroom, QuizSettings(practice=True))
    first, second = await fork(mia, quiz)
    await write(first, "yes")
    await write(second, None, "yes")
    await submit(mia, second)
    assert [scored.points for scored in (await load_own_review(mia, quiz)).responses] == [100, 100, 0]


@async_test
async def test_collected_answers_and_files_outlast_their_autosaves(
    classroom: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    (drawing := tmp_path / "drawing.txt").write_bytes(b"a cell")
    quiz = await open_exam(staff, classroom.course, [mia])
    first, second = await fork(mia, quiz)
    file = await submitting.upload_response_file(mia, quiz, drawing, ())
    first.answer(Response(first.prompts[-2].item, files=(file,)))
    await first.save()
    await submit(mia, second)
    await QuizScorer(staff, quiz.assignment).finish()

    unreachable = NodeRequestError("unavailable", "No computer has it.")
    monkeypatch.setattr(collecting, "read_autosaves", AsyncMock(return_value={}))
    monkeypatch.setattr(submitting, "_read_upload", AsyncMock(side_effect=unreachable))
    history = await history_of(classroom, quiz)
    assert history.submitted is not None
    assert [response.files for response in history.responses(history.submitted)] == [(file,)]
    assert await submitting.read_response_file(staff, file, history.submitted.submission) == b"a cell"

    reader = AsyncMock(side_effect=[history.submitted.save, unreachable])
    monkeypatch.setattr(collecting, "read_submitted_answers", reader)
    assert (await history_of(classroom, quiz)).submitted is None  # rather than a score without the fork


@async_test
async def test_a_quarantined_fork_fills_no_blank(classroom: Classroom) -> None:
    mia = classroom.students[0]
    quiz = await publish(classroom)
    first, second = await fork(mia, quiz)
    await write(first, "yes")
    await write(second, None, "yes")
    await submit(mia, second)
    history = await history_of(classroom, quiz)
    counted, other = history.versions
    quarantined = dataclasses.replace(other, save=dataclasses.replace(other.save, is_quarantined=True))
    history = dataclasses.replace(history, versions=(counted, quarantined))
    assert history.added_responses(counted) == []
    assert history.needs_choice


@pytest.mark.slow
@async_test
async def test_answers_that_sync_after_a_new_start_are_added(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    numbers = [classroom.students[0].person.number]
    quiz = await publish(classroom, QuizSettings(exam_mode=True))
    async with abandoned_history(classroom):
        await proctoring.start_sitting(classroom.instructor, quiz, numbers)
        lost = await start_attempt(classroom.students[0], quiz.assignment)
        await write(lost, "yes")
    await wait_for_quorum(classroom.admin, True)
    staff, mia = [await sign_in(classroom.school, name) for name in ("omar", "mia")]

    async def is_start_rejected() -> bool:  # It is sent again, and has no sitting now.
        return not await mia.uncommitted_ids()

    await eventually(is_start_rejected)
    await proctoring.start_sitting(staff, quiz, numbers)
    attempt = await start_attempt(mia, quiz.assignment)
    await write(attempt, None, "yes")

    await write(lost, None, None, "yes")
    (live,) = await proctoring.load_live_attempts(staff, quiz)
    assert len(live.responses) == 3
    assert shown(await resume_attempt(mia, quiz.assignment)) == ["yes"] * 3
    await submit(mia, attempt)
    assert await draft_points(staff, quiz) == 300
    monkeypatch.setattr(collecting, "read_autosaves", AsyncMock(return_value={}))  # They have expired.
    (history,) = await load_attempt_histories(staff, quiz)
    assert history.submitted is not None
    assert len(history.responses(history.submitted)) == 3
