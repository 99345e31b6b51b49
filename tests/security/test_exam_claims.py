"""The guarantees of the security document about quizzes and exams."""

import dataclasses
from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value, read_values
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.autosaves import AttemptAnswers, SignedAnswers
from lms_desktop.client.quizzes.collecting import choose_version, collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.proctoring import (
    end_sitting,
    load_live_attempts,
    load_taught_attempts,
    start_sitting,
)
from lms_desktop.client.quizzes.publishing import load_staff_questions, load_student_questions
from lms_desktop.client.quizzes.submitting import submit_answers
from lms_desktop.client.quizzes.timing import load_extra_time, set_extra_time
from lms_desktop.client.records import save_record
from lms_desktop.protocol.local import AskTutor
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint, ExtraTime
from lms_desktop.school.quizzes.quizzes import AttemptStart
from lms_desktop.school.records import list_records
from lms_desktop.trust.tutor_messages import TutorQuestion
from lms_desktop.wire import encode
from tests.e2e.lab import ONE_NODE, Classroom, copy_classroom
from tests.school.world import fake_encrypted_item
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.templates import Templates


@pytest.fixture
def room(templates: Templates) -> Iterator[Classroom]:
    with copy_classroom(templates, ONE_NODE) as copy:
        yield copy


@async_test
async def test_only_the_sitting_can_read_an_exam_and_only_staff_its_answer_key(room: Classroom) -> None:
    early, late = room.students
    quiz = await open_exam(room.instructor, room.course, [early])
    assert quiz.key is None
    question_set = await load_student_questions(early, quiz)
    assert question_set.answer_key is None
    assert b"SECRET" not in encode(question_set.content)
    with pytest.raises(CannotDecryptError):
        await load_staff_questions(early, quiz)
    with pytest.raises(CannotDecryptError, match="Ask your instructor to start it"):
        await start_attempt(late, quiz.assignment)
    await start_sitting(room.instructor, quiz, [late.person.number])
    attempt = await start_attempt(late, quiz.assignment)
    assert attempt.row.deadline(0) == attempt.row.started + 30 * 60_000


@async_test
async def test_answers_are_padded_and_encrypted_with_a_key_per_attempt(room: Classroom) -> None:
    quiz = await open_exam(room.instructor, room.course, room.students)
    for student, text in zip(room.students, ("", "MY OWN ANSWER " * 100), strict=True):
        attempt = await start_attempt(student, quiz.assignment)
        write_essay(attempt, text)
        await attempt.checkpoint()
        await attempt.submit()
    blank, full = await read_values(room.admin, AttemptAnswers.TOPIC, quiz.assignment)
    assert len(blank.value.raw) == len(full.value.raw)
    assert (
        len({access.key for access in (await load_taught_attempts(room.instructor, quiz)).access.values()})
        == 2
    )
    assert (await load_taught_attempts(room.admin, quiz)).access == {}
    room.school.nodes[0].kill()
    disk = b"".join(path.read_bytes() for path in room.school.folder.rglob("*") if path.is_file())
    assert b"Midterm exam" in disk
    assert [
        text for text in (b"MY OWN ANSWER", b"SECRET tilt", b"Why are there seasons") if text in disk
    ] == []


@async_test
async def test_staff_cannot_collect_answers_that_the_student_did_not_sign(room: Classroom) -> None:
    staff = room.instructor
    quiz = await open_exam(staff, room.course, room.students)
    await (await start_attempt(room.students[0], quiz.assignment)).save()
    (history,) = await load_attempt_histories(staff, quiz)
    (version,) = history.versions
    forged = replace(version.save.value, counter=9).sign(staff.cluster_id, staff.keys.signing)
    with pytest.raises(NodeRequestError) as refusal:
        await put_value(staff, forged)
    assert refusal.value.code == "bad_signature"
    save = dataclasses.replace(version.save, value=forged)
    await choose_version(staff, quiz, history, dataclasses.replace(version, save=save))
    (history,) = await load_attempt_histories(staff, quiz)
    assert history.submitted is None
    assert "not saved by the student" in str(history.error)


@async_test
async def test_ledger_does_not_show_who_has_extra_time(room: Classroom) -> None:
    entitled, other = room.students
    extra = {entitled.person.number: 200}
    await set_extra_time(room.instructor, room.course, extra)
    first, second = await other.query(list_records, ExtraTime.TYPE, 0, room.course)
    assert len(first.ciphertext) == len(second.ciphertext)
    assert [await load_extra_time(student, room.course) for student in room.students] == [extra, {}]


@async_test
async def test_autosaves_expire_only_after_their_attempt_is_submitted(room: Classroom) -> None:
    quiz = await open_exam(room.instructor, room.course, room.students)
    for student in room.students:
        attempt = await start_attempt(student, quiz.assignment)
        writer = ValueWriter(session=student, topic="test", subject=1, ttl_s=1, attempt=attempt.row.attempt)
        await put_value(student, await writer.sign(b"answers"))
    await student.wait_for_outcome(await attempt.submit(), "")

    async def are_old() -> bool:
        return all(value.age_ms > 1000 for value in await read_values(room.admin, "test", 1))

    async def only_open_attempt_remains() -> bool:
        authors = [received.value.author for received in await read_values(room.admin, "test", 1)]
        return authors == [room.students[0].person.number]

    await eventually(are_old)
    room.school.nodes[0].kill()
    await room.school.nodes[0].restart()  # A node sweeps its store as it starts.
    await eventually(only_open_attempt_remains)


@async_test
async def test_node_refuses_tutor_questions_during_an_exam(room: Classroom) -> None:
    student = room.students[0]
    await start_attempt(student, (await open_exam(room.instructor, room.course, [student])).assignment)
    now = await student.now_ms()
    question = TutorQuestion(student.person.number, room.course, 0, bytes(16), now, "Why are there seasons?")
    with pytest.raises(NodeRequestError, match="until you submit your exam"):
        await student.link.call(AskTutor(question.sign(student.cluster_id, student.keys.signing).raw))


@async_test
async def test_an_unreadable_key_neither_hides_an_attempt_nor_passes_for_a_recovery(room: Classroom) -> None:
    quiz = await open_exam(room.instructor, room.course, room.students)
    await room.students[0].send(
        AttemptStart(quiz.assignment, 1, fake_encrypted_item(student=1)), label="Start"
    )
    (live,) = await load_live_attempts(room.instructor, quiz)
    (history,) = await load_attempt_histories(room.instructor, quiz)
    assert (live.is_start_missing, history.is_start_missing) == (False, False)


@async_test
async def test_a_checkpoint_cannot_backdate_answers(room: Classroom) -> None:
    student = room.students[0]
    quiz = await open_exam(room.instructor, room.course, [student])
    attempt = await start_attempt(student, quiz.assignment, lambda: 0.0)
    await end_sitting(room.instructor, quiz, [student.person.number])
    write_essay(attempt, "looked up afterwards")
    await attempt.checkpoint()
    for item in await student.pending():
        await student.wait_for_outcome(item, "")
    (history,) = await load_attempt_histories(room.instructor, quiz)
    (checkpoint,) = await student.query(list_records, AttemptCheckpoint.TYPE, 0, room.course)
    (version,) = history.versions
    assert version.received == checkpoint.timestamp > version.save.answers.time


@pytest.mark.parametrize(
    ("trick", "expected"),
    [
        ("none", [("last", False), ("first", True)]),
        ("choose", [("first", True), ("last", False)]),
        ("overwrite", [("first", True)]),
        ("collect", [("first", True)]),
        ("checkpoint", [("first", True)]),
    ],
)
@async_test
async def test_only_the_last_save_received_in_time_is_on_time(
    room: Classroom, trick: str, expected: list[tuple[str, bool]]
) -> None:
    staff, student = room.instructor, room.students[0]
    quiz = await open_exam(staff, room.course, [student])
    row = (await start_attempt(student, quiz.assignment)).row
    key = (await load_taught_attempts(staff, quiz)).access[row.attempt].key

    async def save(slot: bytes, text: str, counter: int = 0, attempt: int = row.attempt) -> SignedAnswers:
        everything = ((b"1", 9, 9), (b"2", 9, 9))  # Each claims to continue the other.
        answers = AttemptAnswers(1, row.started, 0, 1, (Response(0, (text,)),), ancestors=everything)
        writer = ValueWriter(session=student, topic=answers.TOPIC, subject=quiz.assignment, ttl_s=600)
        value = await dataclasses.replace(writer, slot=slot, counter=counter, attempt=attempt).sign(
            answers.encrypt(key)
        )
        await put_value(student, value)
        return SignedAnswers(value, key, answers)

    first = await save(b"1", "first", counter=1)
    if trick == "checkpoint":
        checkpoint = AttemptCheckpoint(first.value.raw)
        await save_record(
            student, checkpoint, course=row.course, assignment=row.assignment, student=row.student
        )
    last = await save(b"2", "last")
    await end_sitting(staff, quiz, [row.student])
    ended = await staff.now_ms()

    async def is_well_past_the_end() -> bool:  # Arrival times are only as exact as a read is fast.
        return await staff.now_ms() > ended + 1_500

    await eventually(is_well_past_the_end)
    if trick not in ("none", "choose"):
        await save(b"2", "hidden", counter=5, attempt=0)
    if trick == "checkpoint":
        first = await save(b"1", "first", counter=5)
    if trick == "collect":
        await collect_attempts(staff, quiz, await load_attempt_histories(staff, quiz, grace_ms=100))
    else:
        await student.wait_for_outcome(
            await submit_answers(student, quiz, last if trick == "none" else first), ""
        )
    (history,) = await load_attempt_histories(staff, quiz, grace_ms=100)
    assert history.submitted is not None
    assert [
        (version.save.answers.responses[0].value(), version.is_late) for version in history.versions
    ] == expected
