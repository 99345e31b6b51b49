"""A correction of a practice quiz's key reaches students, and lasts as long as the quiz does."""

from contextlib import closing
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.assessment.items import PracticeHint, QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import copy
from lms_desktop.client.coursework.coursework import find_coursework
from lms_desktop.client.coursework.unpublishing import unpublish_quiz
from lms_desktop.client.people import people
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.publishing import (
    load_quiz,
    load_staff_questions,
    load_student_questions,
    replace_answer_key,
)
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.quizzes.quiz_records import PracticeKey
from lms_desktop.school.records import RecordRow, list_records
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.practice import KeepSharedQuestions, publish_practice, skill_question
from tests.support.recovery.backups import back_up, restore_latest
from tests.support.recovery.orphans import abandoned_history

PUBLISHED = skill_question("Half of 4?", "Fractions")
CORRECTED = replace(PUBLISHED, hints=(PracticeHint("Divide by 2."),))
SLOT = 77


async def correct(staff: Session, assignment: int) -> None:
    quiz = await load_quiz(staff, assignment)
    question_set = await load_staff_questions(staff, quiz)
    assert question_set.answer_key is not None
    item = replace(question_set.answer_key.items[0], hints=CORRECTED.hints)
    await replace_answer_key(staff, quiz, question_set, question_set.answer_key.corrected(0, item))


async def publish_corrected(room: Classroom) -> None:
    await correct(room.instructor, await publish_practice(room.instructor, room.course, PUBLISHED))


async def practice_items(student: Session, course: int) -> list[QuizItem]:
    return [question.item for question in await PracticeRound(student, course, "").load_quiz_questions()]


async def stored_keys(session: Session, course: int) -> list[RecordRow]:
    return await session.query(list_records, PracticeKey.TYPE, 0, course, None, None, None, True)


@async_test
async def test_correction_is_restored_from_a_backup(classroom: Classroom, tmp_path: Path) -> None:
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    with closing(machine):
        await publish_corrected(classroom)
        await back_up(classroom.admin, share)
        await machine.restart()
        key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
        await restore_latest(machine, share, key, classroom.passphrase("ines"))
        mia = await signin.sign_in(
            machine.link, username="mia", passphrase=classroom.passphrase("mia"), user_data=machine.user_data
        )
        assert await practice_items(mia, classroom.course) == [CORRECTED]


@async_test
async def test_correction_is_readable_at_once_after_a_key_reset(classroom: Classroom) -> None:
    await publish_corrected(classroom)
    number = classroom.students[0].person.number
    account = next(row for row in await people.list_accounts(classroom.admin) if row.person == number)
    invitation = await people.reinvite(classroom.admin, person=account)
    mia = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    assert await practice_items(mia, classroom.course) == [CORRECTED]


@async_test
async def test_correction_survives_a_disaster_recovery(classroom: Classroom) -> None:
    async with abandoned_history(classroom):
        await publish_corrected(classroom)
    await wait_for_voters(classroom.school.nodes)
    omar = await sign_in(classroom.school, "omar")
    await eventually(lambda: count_lost_changes(omar))
    assert await restore_changes(omar, (await load_lost_changes(omar)).own) == {}
    assert await practice_items(await sign_in(classroom.school, "mia"), classroom.course) == [CORRECTED]


@async_test
async def test_correction_is_not_copied_and_outlasts_a_students_erasure(classroom: Classroom) -> None:
    omar = classroom.instructor
    mia, yusuf = classroom.students
    await publish_corrected(classroom)
    plan = await copy.preview_copy(omar, course=classroom.course, days=7)
    copied, _batch = await copy.copy_course(omar, plan=plan, content=Course("Next", "N", ""))
    assert await stored_keys(omar, copied) == []
    content = await erasure.find_personal_content(classroom.admin, person=mia.person.number)
    await erasure.erase(classroom.admin, entries=content.own, reason="Asked", person=mia.person.number)
    assert await practice_items(yusuf, classroom.course) == [CORRECTED]


@async_test
async def test_correction_can_be_erased_from_the_audit_log_or_with_its_authors_content(
    classroom: Classroom,
) -> None:
    admin = classroom.admin
    await publish_corrected(classroom)
    (row,) = await stored_keys(admin, classroom.course)
    content = await erasure.find_personal_content(admin, person=classroom.instructor.person.number)
    assert row.position in content.published
    audit = await admin.query(list_audit_entries, AuditFilter(), 1 << 30, 10)
    assert row.position in [entry.position for entry in audit]
    await erasure.erase(admin, entries=[row.position], reason="Names a student")
    assert await practice_items(classroom.students[0], classroom.course) == [PUBLISHED]


@async_test
async def test_correction_does_not_bring_back_an_erased_quiz(classroom: Classroom) -> None:
    admin = classroom.admin
    (previous,) = await admin.query(list_audit_entries, AuditFilter(), 1 << 30, 1)
    await publish_corrected(classroom)
    audit = await admin.query(list_audit_entries, AuditFilter(), 1 << 30, 10)
    published_at = min(entry.position for entry in audit if entry.position > previous.position)
    await erasure.erase(admin, entries=[published_at], reason="Wrong course")
    assert await practice_items(classroom.students[0], classroom.course) == []


@async_test
async def test_practice_quiz_that_becomes_graded_leaves_no_key_or_hints(classroom: Classroom) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    bank = ItemBank(omar, classroom.course)
    (question,), _sent = await bank.add([PUBLISHED])
    plan = QuizPlan((FixedQuestion(question),), QuizSettings(practice=True))
    draft = QuizDraft("Warm-up", "", NO_DUE_DATE, plan)
    practice = await publish_quiz_draft(bank, SLOT, draft)
    await correct(omar, practice)
    unfinished = PracticeRound(mia, classroom.course, "", quiz=practice)
    await unfinished.load()
    assert unfinished.queue

    work = await find_coursework(omar, classroom.course, practice)
    assert work is not None
    await unpublish_quiz(omar, work)
    assert await mia.query(list_records, PracticeKey.TYPE, mia.person.number, classroom.course) == []
    draft = replace(draft, plan=QuizPlan(plan.entries))
    graded = await publish_quiz_draft(bank, SLOT, draft, review=KeepSharedQuestions())
    assert await stored_keys(omar, classroom.course) == []
    assert (await load_student_questions(mia, await load_quiz(mia, graded))).answer_key is None
    await unfinished.load()
    assert not unfinished.queue
