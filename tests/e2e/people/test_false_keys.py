"""Keys that do not open, and keys that the wrong person knows."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from unittest.mock import AsyncMock, patch

import pytest

from lms_desktop.client.courses import course, staff
from lms_desktop.client.courses.key_rotation import load_group_predecessor, rotate_exposed_keys
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.key_sharing import rewrap
from lms_desktop.client.key_sharing.hand_over import hand_over
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.keys.encryption import GradeContent, Recipient, create_key_generation
from lms_desktop.client.passphrases.forgotten_passphrases import approve_reset
from lms_desktop.client.people.people import set_active
from lms_desktop.client.records import save_record
from lms_desktop.client.report_cards.closing import close_terms
from lms_desktop.client.report_cards.own_cards import load_own_cards
from lms_desktop.client.rollover import course_setup
from lms_desktop.client.rollover.course_setup import set_up_courses
from lms_desktop.client.rollover.planning import RolloverChoices
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.school.courses.courses import MAX_RECOVERED_GROUP_KEYS, Course, CourseSetGroup, list_groups
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading.grades import GradeRelease, GradeWrappedKey, list_assignment_grades
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey, list_items_outside_group
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.records import list_records
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.trust.item_encryption import CourseKey
from lms_desktop.trust.primitives import EncryptionKey
from tests.e2e.lab import Classroom
from tests.e2e.report_cards.term_totals import autumn_totals
from tests.e2e.report_cards.year import start_year
from tests.e2e.rollover.next_year import start
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import paste, release
from tests.support.grades.rollover import reach_last_day
from tests.support.people.accounts import add_instructor, reset
from tests.support.people.staff import add_assistant, add_colleague, save_group


@contextmanager
def keeping_new_keys(session: Session) -> Iterator[None]:
    """Act as a modified app that remembers each course key that it generates."""
    create = CourseKey.create

    def keep(cluster_id: bytes, owner: int, number: int) -> Any:
        published, key = create(cluster_id, owner, number)
        session.decryptor._staff_keys[owner, number] = key
        return published, key

    with patch.object(CourseKey, "create", keep):
        yield


async def count_readable_drafts(session: Session, course_id: int) -> int:
    rows = await session.query(list_records, QuizDraft.TYPE, 0, course_id)
    return sum(
        isinstance(each, QuizDraft) for each in await session.decryptor.decrypt_all_as_staff(rows, QuizDraft)
    )


@async_test
async def test_a_false_rewrap_does_not_erase_a_closed_terms_grade(classroom: Classroom) -> None:
    omar = classroom.instructor
    year = await start_year(classroom)
    await year.issue()
    await close_terms(classroom.admin, [year.term])
    await paste(classroom, "4")
    await release(classroom, classroom.assignment)
    group = await staff.save_group(
        omar, course=classroom.course, group=None, title="Set 1", students=[], assistants=[]
    )
    target = classroom.course, classroom.students[0].person.number, group.record_id
    rows = await omar.query(list_items_outside_group, *target)
    await omar.send(
        GroupRewrap(*target, tuple(ItemWrappedKey(row.item, WrappedKey(1, b"\0")) for row in rows)), label=""
    )
    assert await autumn_totals(classroom) == {"90%"}


@async_test
async def test_false_keys_hide_nothing_and_are_wrapped_again_after_a_reset(classroom: Classroom) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    thief = await add_colleague(classroom)
    tom = await add_assistant(classroom)
    await paste(classroom, "18")
    await save_group(classroom, omar, [mia], [tom])
    (group,) = await omar.query(list_groups, classroom.course)
    (grade,) = await omar.query(list_assignment_grades, classroom.assignment)
    false_key = WrappedKey(1, bytes(80))
    await thief.send(
        GroupRewrap(classroom.course, grade.student, group.group, (ItemWrappedKey(grade.grade, false_key),)),
        label="",
    )
    await thief.send(GradeRelease(classroom.assignment, (GradeWrappedKey(grade.grade, false_key),)), label="")
    (grade,) = await omar.query(list_assignment_grades, classroom.assignment)
    for reader in (omar, tom):
        assert (await reader.decryptor.decrypt_as_staff(grade, GradeContent)).points == 1800
    with pytest.raises(CannotDecryptError):
        mia.decryptor.decrypt_as_student(grade, GradeContent)

    await reset(classroom.admin, "nora")
    target = classroom.course, grade.student, group.group
    with patch.object(rewrap, "rotate_exposed_keys", AsyncMock()):
        await Rewrapper(omar).run()
    assert await omar.query(list_items_outside_group, *target), "the thief still knows the group's key"
    await Rewrapper(omar).run()
    assert not await omar.query(list_items_outside_group, *target)
    (grade,) = await omar.query(list_assignment_grades, classroom.assignment)
    assert mia.decryptor.decrypt_as_student(grade, GradeContent).points == 1800


@async_test
async def test_a_report_card_waits_until_a_new_key_is_confirmed(classroom: Classroom) -> None:
    year = await start_year(classroom)
    mia = classroom.students[0].person.number
    eve = await add_instructor(classroom.school, classroom.admin, "eve")
    club = (await course.create_course(eve, Course("Club", "", ""))).record_id
    await course.enrol(eve, course=club, students=(mia,))
    taken = await approve_reset(
        eve.link,
        student_id=mia,
        username="eve",
        passphrase=classroom.passphrase("eve"),
        user_data=eve.user_data,
    )
    await course.unenrol(eve, course=club, student=mia)
    await year.issue()
    await year.release()
    rewrapper = Rewrapper(year.tom)
    await rewrapper.run()
    (card,) = await load_own_cards(taken.session)
    assert not isinstance(card.content, ReportCard)

    await rewrapper.approve(*await rewrapper.pending_approvals())
    (card,) = await load_own_cards(taken.session)
    assert isinstance(card.content, ReportCard)


@async_test
async def test_a_teacher_who_hands_over_reads_nothing_new(classroom: Classroom) -> None:
    omar = classroom.instructor
    nora = await add_instructor(classroom.school, classroom.admin, "nora")
    with keeping_new_keys(omar):
        await hand_over(omar, successors={classroom.course: nora.person.number}, leaver=omar.person.number)
    await Rewrapper(nora).run()
    await save_record(nora, QuizDraft("Final exam"), course=classroom.course, slot=7)
    assert await count_readable_drafts(omar, classroom.course) == 0


@async_test
async def test_drafts_are_not_copied_under_an_exposed_key(classroom: Classroom) -> None:
    omar = classroom.instructor
    await reach_last_day(classroom)
    await save_record(omar, QuizDraft("Final exam"), course=classroom.course, slot=7)
    pat = await add_instructor(classroom.school, classroom.admin, "pat")
    new = await start(
        classroom, RolloverChoices(teachers={classroom.course: (omar.person.number, pat.person.number)})
    )
    await set_up_courses(omar)  # Omar is asked whether Pat may read the drafts, and never agrees.
    classroom.admin.decryptor._staff_keys[new, 2] = await pat.decryptor.course_key(new, 2)
    students = (classroom.students[0].person.number,)
    await course.enrol(pat, course=new, students=students)

    def unopenable_group(command_id: CommandRef) -> CourseSetGroup:
        parent = Recipient(2, EncryptionKey.generate().public)
        key = create_key_generation(
            pat.cluster_id, command_id.reference, 1, {}, parent, author=pat.keys.signing
        )
        return CourseSetGroup(new, None, "Set 1", students, key)

    await pat.send(unopenable_group, label="")
    await set_active(classroom.admin, person=pat.person.number, active=False)
    with patch.object(course_setup, "rotate_exposed_keys", AsyncMock()):
        await set_up_courses(omar)
        (pending,) = await course_setup.load_pending_copies(omar)
        with pytest.raises(CannotDecryptError, match="still knows its key"):
            await course_setup.copy_content(omar, pending)
    assert await set_up_courses(omar) == []
    assert await count_readable_drafts(omar, new) == 1
    assert await count_readable_drafts(classroom.admin, new) == 0


@pytest.mark.parametrize("opens", [False, True])
@async_test
async def test_a_new_assistant_opens_work_from_before_a_forged_group_key(
    classroom: Classroom, opens: bool
) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    thief = await add_colleague(classroom)
    tom = await add_assistant(classroom)
    await save_group(classroom, omar, [mia], [])
    await paste(classroom, "18")
    (group,) = await omar.query(list_groups, classroom.course)
    wrong = EncryptionKey.generate()
    parent = await thief.decryptor.staff_recipient(classroom.course)
    if not opens:
        parent = Recipient(parent.key, wrong.public)
    forged = create_key_generation(
        thief.cluster_id, group.group, group.generation + 1, {}, parent, wrong, author=thief.keys.signing
    )
    await thief.send(
        CourseSetGroup(classroom.course, group.group, "Set 1", (mia.person.number,), forged), label=""
    )
    if opens:
        await reset(classroom.admin, "nora")
        await Rewrapper(omar).run()
    await save_group(classroom, omar, [mia], [tom])
    (grade,) = await omar.query(list_assignment_grades, classroom.assignment)
    assert (await tom.decryptor.decrypt_as_staff(grade, GradeContent)).points == 1800


@async_test
async def test_each_rotation_passes_on_the_oldest_cut_off_group_keys(classroom: Classroom) -> None:
    omar = classroom.instructor
    course_id = classroom.course
    mia = classroom.students[0]
    await save_group(classroom, omar, [mia], [])
    parent = await omar.decryptor.staff_recipient(course_id)
    (group,) = await omar.query(list_groups, course_id)
    for number in range(2, MAX_RECOVERED_GROUP_KEYS + 3):
        wrong = EncryptionKey.generate()
        forged = create_key_generation(
            omar.cluster_id, group.group, number, {}, parent, wrong, author=omar.keys.signing
        )
        await omar.send(CourseSetGroup(course_id, group.group, "Set", (mia.person.number,), forged), label="")

    async def list_cut_off() -> list[bytes]:
        (row,) = await omar.query(list_groups, course_id)
        return [key.public for key in (await load_group_predecessor(omar, course_id, row)).cut_off]

    genuine = await omar.decryptor.course_key(course_id, 1, group.group)
    assert genuine.public in await list_cut_off()
    await add_colleague(classroom)
    assert len(await list_cut_off()) == 1
    await reset(classroom.admin, "nora")
    await rotate_exposed_keys(omar)
    assert await list_cut_off() == []
