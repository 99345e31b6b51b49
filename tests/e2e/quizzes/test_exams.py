"""Taking and proctoring exams on real nodes, including failures."""

import asyncio
import dataclasses
import time
from pathlib import Path

import pytest

from lms_desktop.assessment.prompts import Response
from lms_desktop.cli import verify
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses.copy import preview_copy
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.quizzes import proctoring
from lms_desktop.client.quizzes.attempt import (
    AttemptState,
    QuizAttempt,
    find_running_exam,
    resume_attempt,
    start_attempt,
)
from lms_desktop.client.quizzes.collecting import choose_version, collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.publishing import load_staff_questions
from lms_desktop.client.quizzes.submitting import (
    list_queued_attempts,
    read_response_file,
    upload_response_file,
    uploaded_blobs,
)
from lms_desktop.client.quizzes.timing import set_extra_time
from lms_desktop.client.submissions import receipts
from lms_desktop.client.submissions.submit import wait_for_submission
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.people.people import list_accounts
from tests.e2e.lab import Classroom, has_blob, sign_in
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import begin, essay, history_of, texts, wait_for_quorum
from tests.support.quizzes.exams import SkippingClock, open_exam, write_essay
from tests.support.timeouts import WAIT_S


def minutes_left(attempt: QuizAttempt) -> int:
    return -(-((attempt.remaining_ms or 0) - 2_000) // MINUTE)


@pytest.mark.parametrize("is_collected", [False, True])
@async_test
async def test_attempt_reaches_staff_with_its_files_and_one_valid_receipt(
    classroom: Classroom, tmp_path: Path, is_collected: bool
) -> None:
    drawing, receipt_file = tmp_path / "drawing.txt", tmp_path / "receipt.lms"
    drawing.write_bytes(b"a cell")
    quiz, student, attempt = await begin(classroom)
    staff = classroom.instructor
    file = await upload_response_file(student, quiz, drawing, ())
    attempt.answer(Response(attempt.prompts[-2].item, files=(file,)))
    await attempt.save()
    if is_collected:
        await collect_attempts(staff, quiz, [await history_of(classroom, quiz)])
    else:
        await wait_for_submission(student, item=await attempt.submit(), until=ItemState.ACCEPTED)
    history, question_set = await history_of(classroom, quiz), await load_staff_questions(staff, quiz)
    assert await collect_attempts(staff, quiz, [history]) == []
    assert (texts(history), history.prompts(question_set)) == (["tilt"], attempt.prompts)
    assert (await get_assignment(student, quiz.assignment)).content.points == 2200
    submission = history.versions[0].submission
    assert submission is not None
    assert submission.is_collected == is_collected
    assert await read_response_file(staff, file, submission) == b"a cell"
    assert await find_running_exam(student) is None
    with pytest.raises(CommandRejectedError, match="no attempts left"):
        await start_attempt(student, quiz.assignment)
    receipt = await receipts.load_receipt(student, version=submission)
    receipt_file.write_bytes(receipt.raw)
    arguments = [str(receipt_file), "--data", str(classroom.school.nodes[0].data)]
    assert await asyncio.to_thread(verify.main, arguments) == verify.EXIT_VALID


@async_test
async def test_staff_actions_reach_a_running_attempt(classroom: Classroom) -> None:
    quiz, student, attempt = await begin(classroom)
    staff, number = classroom.instructor, student.person.number
    await set_extra_time(staff, classroom.course, {number: 50})
    await proctoring.add_time(staff, quiz, [number], 5)
    await proctoring.withdraw_question(staff, quiz, attempt.prompts[0].item)
    attempt.set_away(True)
    await attempt.tick()
    assert minutes_left(attempt) == 50
    (live,) = await proctoring.load_live_attempts(staff, quiz)
    assert live.presence is not None
    assert (live.presence.answered, live.presence.total, live.presence.window_exits) == (1, 10, 1)
    interrupted = dataclasses.replace(live, silent_ms=150_000)
    for _click in range(2):
        await proctoring.give_back_time(staff, interrupted)
    await attempt.refresh()
    assert minutes_left(attempt) == 53
    await proctoring.end_sitting(staff, quiz, [number])
    await attempt.refresh()
    write_essay(attempt, "too late")
    await asyncio.wait_for(attempt.run(), WAIT_S)
    assert (attempt.state, essay(attempt)) == (AttemptState.SUBMITTED, "tilt")


@pytest.mark.parametrize("skew_s", [-3600, 3600])
@async_test
async def test_wrong_wall_clock_does_not_change_the_timer(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch, skew_s: int
) -> None:
    quiz, student, attempt = await begin(classroom)
    monkeypatch.setattr(time, "time", lambda: time.time_ns() / 1e9 + skew_s)
    await attempt.refresh()
    assert minutes_left(attempt) == minutes_left(await resume_attempt(student, quiz.assignment)) == 30


@async_test
async def test_second_window_takes_over_and_the_first_cannot_overwrite_it(classroom: Classroom) -> None:
    quiz, student, first = await begin(classroom)
    second = await start_attempt(student, quiz.assignment)
    write_essay(second, essay(second) + " of the axis")
    await second.tick()
    write_essay(first, "stale")
    await first.tick()
    assert first.state is AttemptState.TAKEN_OVER
    assert texts(await history_of(classroom, quiz)) == ["tilt of the axis"]


@async_test
async def test_attempt_continues_from_its_checkpoint_if_every_autosave_is_lost(classroom: Classroom) -> None:
    quiz, student, attempt = await begin(classroom)
    await attempt.checkpoint()
    for item in await student.pending():
        await student.wait_for_outcome(item, "")
    assert not (await resume_attempt(student, quiz.assignment)).is_autosave_missing
    (node,) = classroom.school.nodes
    node.kill()
    for path in node.data.glob("values-*"):
        path.unlink()
    await node.restart()
    await wait_for_quorum(student, True)
    resumed = await resume_attempt(student, quiz.assignment)
    assert (essay(resumed), resumed.is_autosave_missing) == ("tilt", True)


@async_test
async def test_attempt_continues_after_a_key_reset(classroom: Classroom) -> None:
    quiz, student, _attempt = await begin(classroom)
    await set_extra_time(classroom.instructor, classroom.course, {student.person.number: 100})
    (account,) = [row for row in await classroom.admin.query(list_accounts) if row.username == "mia"]
    invitation = await people.reinvite(classroom.admin, person=account)
    student = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    await Rewrapper(classroom.instructor).run()
    attempt = await resume_attempt(student, quiz.assignment)
    assert (essay(attempt), minutes_left(attempt)) == ("tilt", 60)
    assert (await attempt.save()).durable


@async_test
async def test_erasure_removes_every_version_of_the_answers(classroom: Classroom) -> None:
    quiz, student, attempt = await begin(classroom)
    await attempt.checkpoint()
    await collect_attempts(classroom.instructor, quiz, [await history_of(classroom, quiz)])
    content = await erasure.find_personal_content(classroom.admin, person=student.person.number)
    assert len(content.own) == 3
    await erasure.erase(classroom.admin, entries=content.own, reason="Asked", person=student.person.number)
    history = await history_of(classroom, quiz)
    assert not history.versions
    assert "erased" in str(history.error)


@pytest.mark.slow
@async_test
async def test_attempt_moves_to_another_computer_and_ends_on_time_without_a_quorum(
    lab: Classroom, tmp_path: Path
) -> None:
    drawing = tmp_path / "drawing.txt"
    drawing.write_bytes(b"a cell")

    a, b, c = lab.school.nodes
    quiz, student, first = await begin(lab)
    other_quiz = await open_exam(lab.instructor, lab.course, [student])
    b.kill()
    file = await upload_response_file(student, quiz, drawing, ())
    first.answer(Response(first.prompts[-2].item, files=(file,)))
    assert (await first.save(10)).durable
    assert has_blob(a, *uploaded_blobs(first.responses.values()))
    c.kill()
    student, clock = await sign_in(lab.school, "mia", a), SkippingClock()
    await wait_for_quorum(student, False)
    with pytest.raises(NodeRequestError, match="Your time has not started"):
        await start_attempt(student, other_quiz.assignment)
    second = await resume_attempt(student, quiz.assignment, clock)
    assert (second.prompts, second.responses) == (first.prompts, first.responses)
    write_essay(second, "axis")
    await second.close()  # The student has gone to another page.
    clock.skipped_s = 30 * 60
    assert await eventually(lambda: list_queued_attempts(student)) == {second.row.attempt}
    await asyncio.gather(b.restart(), c.restart())
    await wait_for_submission(student, item=await second.submit(), until=ItemState.ACCEPTED)
    assert texts(await history_of(lab, quiz)) == ["axis"]


@pytest.mark.slow
@async_test
async def test_both_versions_are_kept_when_two_computers_continue_one_attempt(lab: Classroom) -> None:
    quiz, _student, first = await begin(lab)
    student = await sign_in(lab.school, "mia", lab.school.nodes[0])
    second = await resume_attempt(student, quiz.assignment)
    write_essay(second, "second computer")
    await second.tick()
    write_essay(first, "first computer")
    await asyncio.wait_for(first.run(), WAIT_S)
    assert first.state is AttemptState.TAKEN_OVER
    await collect_attempts(lab.instructor, quiz, [await history_of(lab, quiz)])
    history = await history_of(lab, quiz)
    assert texts(history) == ["second computer", "first computer"]
    assert all(version.submission for version in history.versions)
    await choose_version(lab.instructor, quiz, history, history.versions[1])
    assert texts(await history_of(lab, quiz)) == ["first computer", "second computer"]


@async_test
async def test_answers_that_arrive_after_the_deadline_are_kept_with_both_times(classroom: Classroom) -> None:
    quiz, student, attempt = await begin(classroom)
    staff = classroom.instructor
    write_essay(attempt, "written while cut off")
    await proctoring.end_sitting(staff, quiz, [student.person.number])
    await collect_attempts(staff, quiz, [await history_of(classroom, quiz)])
    await wait_for_submission(student, item=await attempt.submit(), until=ItemState.ACCEPTED)
    (history,) = await load_attempt_histories(staff, quiz, grace_ms=0)
    assert texts(history) == ["tilt", "written while cut off"]
    collected, late = history.versions
    assert (collected.is_late, late.is_late) == (False, True)
    assert late.save.answers.time <= (history.deadline or 0) < (late.received or 0)


@async_test
async def test_course_copy_leaves_out_published_quizzes(classroom: Classroom) -> None:
    await open_exam(classroom.instructor, classroom.course)
    plan = await preview_copy(classroom.instructor, course=classroom.course, days=365)
    assert [copied.number for copied in plan.assignments] == [classroom.assignment]
