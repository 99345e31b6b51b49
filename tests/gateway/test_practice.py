"""Which quizzes reach a phone, whatever its page asks for."""

import contextlib
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError, NodeUnreachableError
from lms_desktop.client.files.blobs import get_manifest
from lms_desktop.client.quizzes.publishing import find_practice_key, load_quiz, load_staff_questions
from lms_desktop.client.records import load_record, prepare_save, save_record
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.practice_results import load_histories
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import FetchChunk, FetchManifest
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.quizzes.practice_results import PracticeResults, list_practised_courses
from lms_desktop.school.quizzes.quiz_records import PracticeKey, QuizAnswerKey
from lms_desktop.school.quizzes.quizzes import get_quiz, list_practice_quizzes
from lms_desktop.school.records import RecordAddress, list_records
from tests.e2e.lab import Classroom
from tests.gateway.support import open_home, refusal_of
from tests.support.async_tests import async_test
from tests.support.courses.course_items import archive_assignment
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.practice import correct_question, practise, publish_practice, skill_question
from tests.support.quizzes.quiz_items import sample_quiz

QUESTION = skill_question("Half of 4?", "Fractions")
EVERYTHING = {
    "row",
    "correction",
    "published manifest",
    "published chunk",
    "corrected manifest",
    "corrected chunk",
}


class Probe:
    """Asks for each part of a quiz by its true IDs and hashes, which a student could note at school."""

    def __init__(self, staff: Session) -> None:
        self.staff = staff

    async def note(self, assignment: int) -> Probe:
        self.quiz = await load_quiz(self.staff, assignment)
        record = await load_record(self.staff, PracticeKey, course=self.quiz.course, assignment=assignment)
        assert record is not None
        self.files = {"published": self.quiz.manifest, "corrected": record.content.blob.manifest}
        self.chunks = {
            name: (await get_manifest(self.staff.link, digest)).hashes[0]
            for name, digest in self.files.items()
        }
        return self

    async def reached_by(self, phone: Session) -> set[str]:
        quiz = self.quiz
        now = await phone.now_ms()
        rows = await phone.query(get_quiz, quiz.assignment)
        for claimed_time in (now - 5 * DAY, now, now + 5 * DAY):
            rows += await phone.query(list_practice_quizzes, quiz.course, claimed_time)
        reached = {"row"} if any(row.assignment == quiz.assignment for row in rows) else set()
        for kind, name in ((PracticeKey, "correction"), (QuizAnswerKey, "staff's key")):
            with contextlib.suppress(NodeRequestError):
                if await phone.query(list_records, kind.TYPE, phone.person.number, quiz.course):
                    reached.add(name)
        for name, digest in self.files.items():
            if await refusal_of(phone.link.call(FetchManifest(digest))) is None:
                reached.add(f"{name} manifest")
            if await refusal_of(phone.link.call(FetchChunk(self.chunks[name]))) is None:
                reached.add(f"{name} chunk")
        return reached


async def edit(staff: Session, assignment: int, **changes: Any) -> None:
    row = await course.get_assignment(staff, assignment)
    content = replace(row.content, **changes)
    await course.edit_assignment(staff, assignment=assignment, replaces=row.revision, content=content)


async def publish_corrected(room: Classroom) -> Probe:
    assignment = await publish_practice(room.instructor, room.course, QUESTION)
    await correct_question(room.instructor, assignment, QUESTION, replace(QUESTION, feedback="Halve it."))
    return await Probe(room.instructor).note(assignment)


@async_test
async def test_a_phone_gets_a_practice_quiz_only_while_it_is_open_to_her(classroom: Classroom) -> None:
    staff = classroom.instructor
    student, classmate = classroom.students
    probe = await publish_corrected(classroom)
    assignment = probe.quiz.assignment
    now = await staff.now_ms()
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        assert await probe.reached_by(phone) == EVERYTHING
        assert await find_practice_key(phone, probe.quiz) == await find_practice_key(student, probe.quiz)

        await edit(staff, assignment, opens=now + DAY)
        assert await probe.reached_by(phone) == set(), "it opens tomorrow"
        await edit(staff, assignment, opens=None, due=now - 2 * DAY, closes=now - DAY)
        assert await probe.reached_by(phone) == set(), "it closed yesterday"
        await edit(staff, assignment, closes=None)
        assert await probe.reached_by(phone) == EVERYTHING

        await archive_assignment(staff, assignment=assignment)
        assert await probe.reached_by(phone) == set(), "it is archived"
        await archive_assignment(staff, assignment=assignment, archived=False)
        await assign_to(staff, assignment=assignment, students=[classmate.person.number])
        await load_overrides(phone)
        assert await probe.reached_by(phone) == set(), "it is for a classmate"
        other_phone = await home.pair(classmate)
        assert await probe.reached_by(other_phone) == EVERYTHING
        await course.unenrol(staff, course=classroom.course, student=classmate.person.number)
        assert await probe.reached_by(other_phone) == set(), "she has left the course"

        await assign_to(staff, assignment=assignment, students=None)
        assert await probe.reached_by(phone) == EVERYTHING
        await close_assignment(staff, assignment=assignment)
        assert await probe.reached_by(phone) == set(), "staff have closed it"


@async_test
async def test_an_unpublished_quiz_no_longer_reaches_a_phone(classroom: Classroom) -> None:
    staff = classroom.instructor
    probe = await publish_corrected(classroom)
    quiz = probe.quiz
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        assert await probe.reached_by(phone) == EVERYTHING
        size = (await get_manifest(staff.link, quiz.manifest)).total_size
        await drafts.unpublish(
            staff,
            course=quiz.course,
            item_id=quiz.assignment,
            content=(await course.get_assignment(staff, quiz.assignment)).content,
            quiz=QuizDefinition(quiz.settings, quiz.manifest, size, quiz.key),
        )
        assert await probe.reached_by(phone) == set()


@async_test
async def test_no_part_of_a_graded_quiz_or_an_exam_reaches_a_phone(classroom: Classroom) -> None:
    staff = classroom.instructor
    kinds = QuizSettings(), QuizSettings(exam_mode=True), QuizSettings(practice=True, exam_mode=True)
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        for settings in kinds:
            quiz = await open_exam(staff, classroom.course, key=sample_quiz("true_false", settings=settings))
            scope: dict[str, Any] = {"course": quiz.course, "assignment": quiz.assignment}
            key = await load_record(staff, QuizAnswerKey, **scope)
            assert key is not None
            assert (await load_staff_questions(staff, quiz)).answer_key is not None
            await save_record(staff, PracticeKey(key.content.blob), **scope)  # as a faulty app might
            probe = await Probe(staff).note(quiz.assignment)
            assert await probe.reached_by(phone) == set(), settings


@async_test
async def test_a_phone_reads_and_writes_only_her_own_results(classroom: Classroom) -> None:
    student, classmate = classroom.students
    own, other = student.person.number, classmate.person.number
    await publish_practice(classroom.instructor, classroom.course, QUESTION)
    await practise(classmate, classroom.course, "Fractions", is_correct=True)
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        assert await phone.query(list_practised_courses, own) == []
        await save_record(phone, PracticeResults(()), course=classroom.course, student=own, slot=1)

        assert list(await load_histories(phone, classroom.course)) == [own]
        assert [row.batches for row in await phone.query(list_practised_courses, own)] == [1]
        for refused in (
            phone.query(list_practised_courses, other),
            phone.query(list_records, PracticeResults.TYPE, other, classroom.course),
            phone.query(list_records, PracticeResults.TYPE, 0, classroom.course),
        ):
            assert await refusal_of(refused) == Refusal.NOT_ALLOWED


@async_test
async def test_a_phone_cannot_add_to_a_classmates_results(classroom: Classroom) -> None:
    student, classmate = classroom.students
    address = RecordAddress(classroom.course, 0, classmate.person.number, 1)
    # Encrypting it needs only public keys, which she could note at school.
    build = await prepare_save(classmate, PracticeResults(()), address, None, release=False)
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        with pytest.raises(CommandRejectedError) as rejection:
            await phone.send(build, label="Forged")
    assert rejection.value.code == Outcome.NOT_OWNER
    assert await load_histories(classroom.instructor, classroom.course) == {}


@async_test
async def test_no_part_of_open_practice_reaches_a_phone_during_her_exam(classroom: Classroom) -> None:
    student, classmate = classroom.students
    probe = await publish_corrected(classroom)
    async with open_home(classroom) as home:
        phone = await home.pair(student)
        other_phone = await home.pair(classmate)
        assert await probe.reached_by(phone) == EVERYTHING
        await open_exam(classroom.instructor, classroom.course, [student])

        async def is_refused() -> bool:
            with contextlib.suppress(NodeUnreachableError):  # The gateway has just ended the connection.
                return (
                    await refusal_of(phone.query(list_practice_quizzes, classroom.course, 0)) == Refusal.EXAM
                )
            return False

        await eventually(is_refused)
        assert await refusal_of(phone.link.call(FetchChunk(probe.chunks["corrected"]))) == Refusal.EXAM
        assert await probe.reached_by(other_phone) == EVERYTHING
