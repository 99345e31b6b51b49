"""A student who is reset after a year has finished can still get everything of that year."""

import contextlib
from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.client.audit import erasure
from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.course import archive_course, create_course, enrol
from lms_desktop.client.courses.extensions import set_exemption
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.key_sharing.hand_over import hand_over
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.key_sharing.rewrap_requests import request_rewraps
from lms_desktop.client.overview.dashboard import load_access_overview, load_student_overview
from lms_desktop.client.people.people import set_active
from lms_desktop.client.report_cards.own_cards import load_own_card
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.rewrap import REQUEST_LIFETIME_MS, list_due_past_rewraps
from lms_desktop.school.years import CURRENT_COURSES, CourseScope
from tests.e2e.lab import Classroom, new_assignment
from tests.e2e.recovery_kit import read_recovery_key
from tests.e2e.report_cards.year import Year, play, start_year
from tests.support.async_tests import async_test
from tests.support.people.accounts import reset
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_latest


async def finish(room: Classroom) -> CourseScope:
    (year,) = await load_years(room.admin)
    await finish_year(room.admin, year.id)
    return CourseScope(year=year.id)


async def request(student: Session, scope: CourseScope) -> None:
    await request_rewraps(student, scope)
    await settle_outbox(student)


async def points(student: Session, scope: CourseScope) -> list[int | None]:
    return [entry.earned for entry in await load_own_grades(student, scope) if entry.released]


@async_test
async def test_cards_return_at_once_and_other_work_on_request_after_each_reset(classroom: Classroom) -> None:
    year = await start_year(classroom)
    teacher = classroom.instructor
    mia = classroom.students[0]
    other = await new_assignment(classroom)
    await set_exemption(teacher, assignment=other, students=[mia.person.number], exempt=True, reason="")
    await year.issue()
    card, _other = await year.release()
    past = await finish(classroom)
    for _reset in range(2):
        mia = await year.reset(mia)
        await Rewrapper(teacher).run()
        await Rewrapper(year.tom).run()
        assert await load_own_card(mia, year.term.id) == card
        assert await points(mia, past) == [None]
        assert not (await load_student_overview(mia)).pending_rewraps

        await request(mia, past)
        with patch.object(mia, "send") as send:
            await request(mia, past)
        send.assert_not_called()
        await Rewrapper(teacher).run()
        assert await points(mia, past) == [1800]
        assert [entry.exempt for entry in await load_accommodations(mia, past)] == [True]


@async_test
async def test_a_course_that_is_unarchived_for_a_resit_needs_no_request(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await finish(classroom)
    mia = await year.reset(classroom.students[0])
    assert await points(mia, CURRENT_COURSES) == []
    await archive_course(classroom.instructor, course=classroom.course, archived=False)
    resit = await new_assignment(classroom)
    await Rewrapper(classroom.instructor).run()
    assert await points(mia, CURRENT_COURSES) == [1800]
    assert resit in [row.assignment for row in (await load_student_overview(mia)).due]


@async_test
async def test_a_request_waits_for_the_successor_of_a_departed_teacher(classroom: Classroom) -> None:
    year = await start_year(classroom)
    admin = classroom.admin
    leaver = classroom.instructor.person.number
    successor = year.tom.person.number
    past = await finish(classroom)
    await set_active(admin, person=leaver, active=False)
    mia = await year.reset(classroom.students[0])
    await request(mia, past)
    assert [row.course for row in (await load_access_overview(admin)).without_holder] == [classroom.course]

    key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
    await hand_over(admin, successors={classroom.course: successor}, leaver=leaver, recovery_key=key)
    much_later = await admin.now_ms() + 2 * REQUEST_LIFETIME_MS
    assert await admin.query(list_due_past_rewraps, successor, much_later)
    await Rewrapper(year.tom).run()
    assert await points(mia, past) == [1800]
    assert not await admin.query(list_due_past_rewraps, successor, much_later)


@async_test
async def test_a_request_after_another_teachers_reset_still_needs_approval(classroom: Classroom) -> None:
    year = await start_year(classroom)
    past = await finish(classroom)
    student = classroom.students[0].person
    art = (await create_course(year.tom, Course("Art", "", ""))).record_id
    await enrol(year.tom, course=art, students=(student.number,))
    invitation = await reset(year.tom, student.username)
    mia = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    rewrapper = Rewrapper(classroom.instructor)
    assert not await rewrapper.pending_approvals()

    await request(mia, past)
    await rewrapper.run()
    assert await points(mia, past) == [None]
    (approval,) = await rewrapper.pending_approvals()
    await rewrapper.approve(approval)
    assert await points(mia, past) == [1800]


@pytest.mark.slow
def test_a_request_survives_a_restore_and_restores_nothing_that_was_erased(
    classroom: Classroom, tmp_path: Path
) -> None:
    (node,) = create_demo_nodes(tmp_path / "new", ("N",))
    drive = tmp_path / "drive"
    drive.mkdir()

    async def scenario(year: Year) -> None:
        admin = classroom.admin
        teacher = classroom.instructor.person
        past = await finish(classroom)
        mia = await year.reset(classroom.students[0])
        student_id = mia.person.number
        await request(mia, past)
        await back_up(admin, drive)

        await node.restart()
        key = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
        await restore_latest(node, drive, key, classroom.passphrase("ines"))
        passphrase = classroom.passphrase(teacher.username)
        restored = await signin.sign_in(
            node.link, username=teacher.username, passphrase=passphrase, user_data=node.user_data
        )

        async def has_quorum() -> bool:
            return (await restored.status()).quorum

        await eventually(has_quorum)
        much_later = await admin.now_ms() + 2 * REQUEST_LIFETIME_MS
        (due,) = await restored.query(list_due_past_rewraps, teacher.number, much_later)
        assert due.student == student_id
        await Rewrapper(restored).run()
        assert not await restored.query(list_due_past_rewraps, teacher.number, much_later)

        # In the original school, the request is still open.
        content = await erasure.find_personal_content(admin, person=student_id)
        await erasure.erase(admin, entries=content.own, reason="Request", person=student_id)
        await Rewrapper(classroom.instructor).run()
        assert 1800 not in await points(mia, past)
        assert not await admin.query(list_due_past_rewraps, teacher.number, much_later)

    with contextlib.closing(node):
        play(classroom, scenario)
