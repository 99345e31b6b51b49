"""Practice results follow the student, only they and their staff can read them, and none is lost."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import msgspec
import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import copy, course, staff
from lms_desktop.client.errors import CannotDecryptError, CommandRejectedError, NodeUnreachableError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.quizzes import proctoring
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.records import decrypt_records, prepare_save, save_record
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.client.session import CommandRef, Role, Session
from lms_desktop.client.signin import signin
from lms_desktop.client.tutor.mastery import AnswerTally
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.tutor.practice_queue import QuizQuestion
from lms_desktop.client.tutor.practice_results import load_own_history, send_results
from lms_desktop.client.tutor.reviews import load_class_skills, load_due_reviews, load_own_skills
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.quizzes.practice_results import PracticeResult, PracticeResults
from lms_desktop.school.records import RecordAddress, RecordRow, list_records
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.courses.course_items import archive_assignment
from tests.support.polling import eventually
from tests.support.quizzes.practice import practise, publish_practice, skill_question
from tests.support.recovery.backups import back_up, restore_latest
from tests.support.recovery.orphans import abandoned_history

QUESTIONS = (skill_question("Half of 4?", "Fractions"), skill_question("2 cubed?", "Powers"))
MISSED, RIGHT = AnswerTally(0, 1), AnswerTally(1, 1)


@contextmanager
def clock_moved(days: int) -> Iterator[None]:
    """Move the apps' clock, but not the nodes'."""
    with patch("time.time", lambda: time.time_ns() / 1e9 + days * DAY / 1000):
        yield


async def miss_fractions(room: Classroom) -> Session:
    await publish_practice(room.instructor, room.course, *QUESTIONS)
    await practise(room.students[0], room.course, "Fractions", is_correct=False)
    return room.students[0]


async def own_tallies(student: Session, course: int) -> dict[str, AnswerTally]:
    return {state.skill: state.checked for state in (await load_own_skills(student, course)).skills}


async def class_tallies(teacher: Session, course: int) -> dict[str, AnswerTally]:
    return {row.skill: row.checked for row in (await load_class_skills(teacher, course)).skills}


async def due_skills(student: Session, days_later: int) -> list[str]:
    with clock_moved(days_later):
        return [skill for review in await load_due_reviews(student) for skill in review.skills]


async def stored_rows(room: Classroom) -> list[RecordRow]:
    return await room.admin.query(list_records, PracticeResults.TYPE, 0, room.course)


async def can_decrypt(session: Session, rows: list[RecordRow]) -> list[bool]:
    contents = await decrypt_records(session, rows, PracticeResults)
    return [not isinstance(content, CannotDecryptError) for content in contents]


@async_test
async def test_only_skills_with_an_available_question_are_offered(classroom: Classroom) -> None:
    omar, mia = classroom.instructor, classroom.students[0]
    first, second = [await publish_practice(omar, classroom.course, item) for item in QUESTIONS]
    await practise(mia, classroom.course, "Fractions", is_correct=True)
    await practise(mia, classroom.course, "Powers", is_correct=False)
    assert await due_skills(mia, 0) == []
    assert await due_skills(mia, 3) == ["Powers", "Fractions"]
    await archive_assignment(omar, assignment=first)
    assert await due_skills(mia, 3) == ["Powers"]
    await proctoring.withdraw_question(omar, await load_quiz(omar, second), 0, withdrawn=True)
    assert await due_skills(mia, 3) == []


@async_test
async def test_a_review_takes_a_few_questions_of_each_skill_from_the_whole_pool(classroom: Classroom) -> None:
    more = [skill_question(f"{number} squared?", "Squares") for number in range(20)]
    await publish_practice(classroom.instructor, classroom.course, *QUESTIONS, *more, draw=1)
    review = PracticeRound(classroom.students[0], classroom.course, "", skills=("Squares", "Fractions"))
    await review.load()
    skills = [question.skills for question in review.queue if isinstance(question, QuizQuestion)]
    assert sorted(skills) == [("Fractions",), *[("Squares",)] * 3]
    assert not review.has_more


@async_test
async def test_skips_and_retries_are_left_out_and_self_marking_is_kept_apart(classroom: Classroom) -> None:
    omar, mia = classroom.instructor, classroom.students[0]
    await publish_practice(omar, classroom.course, *QUESTIONS, QuizItem("Why?", Essay("")))
    for user in (mia, omar):
        practice = PracticeRound(user, classroom.course, "", skills=("Fractions", "Powers", "Warm-up"))
        await practice.load()
        while practice.queue:
            question = practice.queue[0]
            assert isinstance(question, QuizQuestion)
            practice.enter(Response(question.prompt.item, ("1",)))
            outcomes = {"Fractions": question in practice.missed, "Powers": None, "Warm-up": True}
            practice.advance(is_correct=outcomes[question.skills[0]])
        await send_results(user)
    assert len((await load_own_history(mia, classroom.course)).results) == 2
    skills = (await load_class_skills(omar, classroom.course)).skills
    assert [(row.skill, row.checked, row.self_marked) for row in skills] == [
        ("Fractions", MISSED, AnswerTally()),
        ("Warm-up", AnswerTally(), RIGHT),
    ]
    assert len(await stored_rows(classroom)) == 1


@async_test
async def test_nodes_and_classmates_learn_neither_skills_nor_results(classroom: Classroom) -> None:
    mia, yusuf = classroom.students
    long_name = "é" * 200
    await publish_practice(
        classroom.instructor, classroom.course, *QUESTIONS, skill_question("Why?", long_name, "Other")
    )
    audit = await classroom.admin.query(list_audit_entries, AuditFilter(), 1 << 30, 10)
    for skill, is_correct in (("Powers", True), ("Powers", False), (long_name, False)):
        await practise(mia, classroom.course, skill, is_correct=is_correct)
    rows = await stored_rows(classroom)
    assert len({row.slot for row in rows}) == 3
    assert len({len(row.ciphertext) for row in rows}) == 1
    assert {row.assignment for row in rows} == {0}
    assert await classroom.admin.query(list_audit_entries, AuditFilter(), 1 << 30, 10) == audit
    hers = await mia.query(list_records, PracticeResults.TYPE, mia.person.number, classroom.course)
    assert await can_decrypt(mia, hers) == [True] * 3
    assert await can_decrypt(yusuf, hers) == await can_decrypt(classroom.admin, rows) == [False] * 3
    for forger in (yusuf, classroom.instructor):
        with pytest.raises(CommandRejectedError):
            await save_record(forger, PracticeResults(()), course=classroom.course, student=mia.person.number)


@async_test
async def test_results_move_with_the_student_to_another_group(classroom: Classroom) -> None:
    async def add_assistant(name: str) -> Session:
        invitation = await people.add_person(
            classroom.admin, person=people.NewPerson(name, name.title(), Role.INSTRUCTOR)
        )
        return await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)

    async def assign(assistant: Session, *students: Session) -> None:
        omar, title = classroom.instructor, assistant.person.name
        groups = (await course.load_course_details(omar, course=classroom.course)).groups
        await staff.save_group(
            omar,
            course=classroom.course,
            group=next((group for group in groups if group.title == title), None),
            title=title,
            students=[student.person.number for student in students],
            assistants=[assistant.person.number],
        )
        await Rewrapper(omar).run()

    mia, yusuf = classroom.students
    tom, una = await add_assistant("tom"), await add_assistant("una")
    await assign(tom, mia)
    await assign(una, yusuf)
    await miss_fractions(classroom)
    assert await class_tallies(tom, classroom.course) == {"Fractions": MISSED}
    assert await class_tallies(una, classroom.course) == {}
    assert await can_decrypt(una, await stored_rows(classroom)) == [False]
    await assign(tom)
    await assign(una, yusuf, mia)
    await practise(mia, classroom.course, "Powers", is_correct=True)
    assert await class_tallies(una, classroom.course) == {"Fractions": MISSED, "Powers": RIGHT}
    # Keys are never removed, so Tom keeps what he could already read, but gets nothing new.
    assert await can_decrypt(tom, await stored_rows(classroom)) == [True, False]
    assert await class_tallies(tom, classroom.course) == {}


@async_test
async def test_results_are_reported_as_unreadable_until_a_key_reset_is_complete(classroom: Classroom) -> None:
    mia = await reset_keys(classroom, await miss_fractions(classroom))
    (review,) = await load_due_reviews(mia)
    assert "cannot be read" in review.problems[0]
    await practise(mia, classroom.course, "Powers", is_correct=True)
    await Rewrapper(classroom.instructor).run()
    assert await own_tallies(mia, classroom.course) == {"Fractions": MISSED, "Powers": RIGHT}
    assert await load_due_reviews(mia) == ()


@async_test
async def test_a_malformed_record_is_reported_and_hides_nobody_else(classroom: Classroom) -> None:
    await miss_fractions(classroom)
    yusuf = classroom.students[1]
    malformed = PracticeResults((1,))  # type: ignore[arg-type]
    await save_record(yusuf, malformed, course=classroom.course, student=yusuf.person.number)
    loaded = await load_class_skills(classroom.instructor, classroom.course)
    assert [row.person for row in loaded.unreadable] == [yusuf.person.number]
    assert [row.skill for row in loaded.skills] == ["Fractions"]


@async_test
async def test_results_are_not_copied_with_the_course_and_are_erased_with_the_student(
    classroom: Classroom,
) -> None:
    omar, mia = classroom.instructor, await miss_fractions(classroom)
    plan = await copy.preview_copy(omar, course=classroom.course, days=7)
    copied, _batch = await copy.copy_course(omar, plan=plan, content=Course("Next", "N", ""))
    assert await omar.query(list_records, PracticeResults.TYPE, 0, copied) == []
    assert await stored_rows(classroom)
    content = await erasure.find_personal_content(classroom.admin, person=mia.person.number)
    await erasure.erase(classroom.admin, entries=content.own, reason="Asked", person=mia.person.number)
    assert await stored_rows(classroom) == []
    own = await load_own_skills(mia, classroom.course)
    assert (own.skills, own.problems) == ((), ())


@async_test
async def test_results_are_restored_from_a_backup(classroom: Classroom, tmp_path: Path) -> None:
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    with closing(machine):
        await miss_fractions(classroom)
        await back_up(classroom.admin, share)
        await machine.restart()
        key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
        await restore_latest(machine, share, key, classroom.passphrase("ines"))
        mia = await signin.sign_in(
            machine.link, username="mia", passphrase=classroom.passphrase("mia"), user_data=machine.user_data
        )
        assert await due_skills(mia, 2) == ["Fractions"]


@async_test
async def test_results_survive_a_disaster_recovery(classroom: Classroom) -> None:
    await publish_practice(classroom.instructor, classroom.course, *QUESTIONS)
    async with abandoned_history(classroom):
        await practise(classroom.students[0], classroom.course, "Fractions", is_correct=False)
    await wait_for_voters(classroom.school.nodes)
    mia = await sign_in(classroom.school, "mia")
    await practise(mia, classroom.course, "Powers", is_correct=True)
    await eventually(lambda: count_lost_changes(mia))
    assert await restore_changes(mia, (await load_lost_changes(mia)).own) == {}
    await eventually(lambda: has_tallies(mia, classroom.course, {"Fractions": MISSED, "Powers": RIGHT}))


async def has_tallies(student: Session, course: int, expected: dict[str, AnswerTally]) -> bool:
    return await own_tallies(student, course) == expected


@async_test
async def test_an_offline_computer_and_another_keep_each_others_results(lab: Classroom) -> None:
    first, second, third = lab.school.nodes
    offline = lab.students[0]
    await publish_practice(lab.instructor, lab.course, *QUESTIONS)

    async def has_questions() -> bool:
        return bool(await PracticeRound(offline, lab.course, "").load_quiz_questions())

    await eventually(has_questions)
    first.stop()
    second.stop()
    with patch.object(offline.link, "timeouts", replace(offline.link.timeouts, commit_s=0)):
        await practise(offline, lab.course, "Fractions", is_correct=False)
    assert await own_tallies(offline, lab.course) == {"Fractions": MISSED}
    third.stop()
    await asyncio.gather(first.restart(), second.restart())
    online = await sign_in(lab.school, "mia", first)
    await practise(online, lab.course, "Powers", is_correct=True)
    assert await own_tallies(online, lab.course) == {"Powers": RIGHT}
    await third.restart()
    both = {"Fractions": MISSED, "Powers": RIGHT}
    await eventually(lambda: has_tallies(online, lab.course, both))
    await eventually(lambda: has_tallies(offline, lab.course, both))


@pytest.mark.parametrize("days", [-3650, 3650])
@async_test
async def test_a_wrong_clock_does_not_move_a_review(classroom: Classroom, days: int) -> None:
    mia = classroom.students[0]
    await publish_practice(classroom.instructor, classroom.course, *QUESTIONS)
    with clock_moved(days):
        await practise(mia, classroom.course, "Powers", is_correct=True)
    assert await due_skills(mia, 0) == []
    assert await due_skills(mia, 3) == ["Powers"]


@async_test
async def test_a_result_that_could_not_be_sent_is_sent_at_the_next_sign_in(classroom: Classroom) -> None:
    mia = classroom.students[0]
    failing = patch.object(mia, "enqueue", side_effect=NodeUnreachableError("No reply"))
    with failing, pytest.raises(NodeUnreachableError):
        await miss_fractions(classroom)
    assert await own_tallies(mia, classroom.course) == {"Fractions": MISSED}
    await mia.local_autosaves.flush()
    again = await sign_in(classroom.school, "mia")
    await asyncio.gather(send_results(again), send_results(again))
    assert len(await stored_rows(classroom)) == 1
    assert await class_tallies(classroom.instructor, classroom.course) == {"Fractions": MISSED}


@async_test
async def test_a_rejected_result_is_reported_once(classroom: Classroom) -> None:
    mia = await miss_fractions(classroom)
    await course.unenrol(classroom.instructor, course=classroom.course, student=mia.person.number)
    with pytest.raises(CommandRejectedError):
        await practise(mia, classroom.course, "Powers", is_correct=True)
    await send_results(mia)
    assert await class_tallies(classroom.instructor, classroom.course) == {}


async def reset_keys(room: Classroom, student: Session) -> Session:
    account = next(
        row for row in await people.list_accounts(room.admin) if row.person == student.person.number
    )
    invitation = await people.reinvite(room.admin, person=account)
    return await room.school.first_sign_in(room.school.nodes[0], invitation)


@async_test
async def test_an_unsent_result_survives_a_key_reset(classroom: Classroom) -> None:
    mia = await miss_fractions(classroom)
    assert list(mia.user_data.rglob("*.copy")) == []
    practice = PracticeRound(mia, classroom.course, "", skills=("Powers",))
    await practice.load()
    practice.advance(is_correct=True)
    await mia.local_autosaves.flush()
    await eventually(lambda: list(mia.user_data.rglob("*.copy")))

    mia = await reset_keys(classroom, mia)
    with patch("lms_desktop.client.tutor.practice_copies.delete_copies"):  # as after a power cut
        await send_results(mia)
    await send_results(mia)
    await Rewrapper(classroom.instructor).run()
    assert await own_tallies(mia, classroom.course) == {"Fractions": MISSED, "Powers": RIGHT}
    assert len(await stored_rows(classroom)) == 2
    assert list(mia.user_data.rglob("*.copy")) == []
    assert await mia.local_autosaves.list_locked() == {}


@async_test
async def test_a_planted_copy_is_not_sent_after_a_key_reset(classroom: Classroom) -> None:
    mia, yusuf = classroom.students
    batch = PracticeResults((PracticeResult("Powers", 1, 0, 1, True),))
    address = RecordAddress(classroom.course, 0, mia.person.number, 1)
    build = await prepare_save(mia, batch, address, None, release=False)
    command_id = mia.new_command_id()
    command = build(command_id)
    other_type = msgspec.structs.replace(command, type="workspace")
    folder = mia.user_data / "practice" / mia.cluster_id.hex()[:16] / str(mia.person.number)
    folder.mkdir(parents=True)
    (folder / "classmate.copy").write_bytes(mia.sign(yusuf.keys, command_id, command).raw)
    (folder / "thief.copy").write_bytes(mia.sign(mia.keys, command_id, other_type).raw)
    with_files = msgspec.structs.replace(command, linked_bytes=limits.STUDENT_QUOTA_BYTES)
    (folder / "quota.copy").write_bytes(mia.sign(mia.keys, command_id, with_files).raw)
    later_id = CommandRef(mia.person.number, mia.client_session, 1)
    (folder / "sequence.copy").write_bytes(mia.sign(mia.keys, later_id, command).raw)
    (folder / "damaged.copy").write_bytes(b"?")

    mia = await reset_keys(classroom, mia)
    with patch.object(mia, "send") as send:
        await send_results(mia)
    send.assert_not_called()
    assert list(folder.iterdir()) == []
