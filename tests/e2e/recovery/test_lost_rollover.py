"""A new school year, and the work done in it, survives a recovery, a restored backup and a reset."""

import shutil
from datetime import timedelta
from pathlib import Path

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import load_attendance, school_today
from lms_desktop.client.class_setup.class_teachers import (
    find_tutor_group,
    is_records_keeper,
    set_class_teachers,
    set_records_keeper,
)
from lms_desktop.client.cohorts.cohorts import load_cohorts, save_cohort
from lms_desktop.client.cohorts.memberships import correct_dates, load_dated_members
from lms_desktop.client.courses.staff import provision_course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grading_list import open_submission
from lms_desktop.client.key_sharing.hand_over import can_open_keys, hand_over
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.client.report_cards.closing import close_terms, count_unissued
from lms_desktop.client.rollover.course_setup import set_up_courses
from lms_desktop.client.rollover.planning import Progression, RolloverChoices
from lms_desktop.client.rollover.starting import preview_rollover, start_next_year
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.lost_submissions import LostSubmissionMonitor
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.courses import Course, list_members
from lms_desktop.school.report_cards.class_teachers import list_class_teachers
from lms_desktop.school.rollover.provisioning import list_successors
from lms_desktop.school.submissions.submissions import list_student_submissions
from tests.e2e.lab import Classroom, read_single_file, sign_in, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.e2e.report_cards.year import add_instructor, start_year
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson
from tests.support.grades.rollover import LEVELS, class_lists, publish_drafts, reach_last_day
from tests.support.paper.returned_scripts import wait_for_sync
from tests.support.people.accounts import reset
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_latest
from tests.support.recovery.orphans import abandoned_history


async def restore_all(author: Session) -> list[str]:
    """Restore a person's lost changes, and return the errors."""
    await eventually(lambda: count_lost_changes(author))
    return list((await restore_changes(author, (await load_lost_changes(author)).own)).values())


async def start_with_mia_in_7a(room: Classroom) -> tuple[int, int]:
    """Start the next year, and return the IDs of the new course and of 7A's tutor group."""
    mia = room.students[0].person.number
    plan = await preview_rollover(
        room.admin, RolloverChoices(students={mia: Progression.REPEATS}, levels=LEVELS)
    )
    assert await start_next_year(room.admin, plan) == []
    (successor,) = await room.admin.query(list_successors, plan.year.id)
    seven, _eight = await load_cohorts(room.admin)
    group = await find_tutor_group(room.admin, seven.cohort)
    assert group is not None
    first_day = await school_today(room.admin) - timedelta(days=3)
    await correct_dates(room.admin, owner=seven.cohort, student=mia, days=[(first_day, None)])
    return successor.course, group


@async_test
async def test_work_in_the_courses_of_a_lost_rollover_is_restored(
    classroom: Classroom, tmp_path: Path
) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    essay = tmp_path / "essay.txt"
    essay.write_text("My essay")
    await reach_last_day(classroom)
    async with abandoned_history(classroom):
        course_id, group = await start_with_mia_in_7a(classroom)
        assert await set_up_courses(omar) == []
        await publish_drafts(omar, course_id)
        (copied,) = await omar.query(list_assignments, course_id)
        await submit_file(mia, copied.assignment, essay)
        await LostSubmissionMonitor(mia).run()
        await mark_lesson(omar, group, LessonKey(await school_today(omar)), {mia.person.number: Mark.ABSENT})
        dates = await load_dated_members(omar, group)

    ines, omar, mia = [await sign_in(classroom.school, name) for name in ("ines", "omar", "mia")]
    await eventually(lambda: count_lost_changes(ines))
    with pytest.raises(InvalidInputError, match="recovery"):
        await start_next_year(ines, await preview_rollover(ines))
    assert await restore_all(ines) == []
    assert await class_lists(ines) == {"7A": ["mia"], "8A": []}
    assert await load_dated_members(omar, group) == dates
    await set_up_courses(omar)
    assert await restore_all(omar) == []
    assert await set_up_courses(omar) == []
    assert [row.assignment for row in await omar.query(list_assignments, course_id)] == [copied.assignment]
    assert (await load_attendance(omar, course=group))[mia.person.number].absent == 1
    for _sign_in in range(2):
        await wait_for_sync(mia)
        await LostSubmissionMonitor(mia).run()
    versions = await mia.query(list_student_submissions, mia.person.number, ())
    (current,) = (version for version in versions if version.is_current)
    assert await read_single_file(await open_submission(omar, version=current)) == b"My essay"


@async_test
async def test_a_new_account_inherits_no_id_class_or_course_of_a_lost_one(classroom: Classroom) -> None:
    admin = classroom.admin
    omar = classroom.instructor.person.number
    async with abandoned_history(classroom):
        ana = (await add_instructor(classroom, "Ana")).person.number
        await save_cohort(admin, title="Choir", added=[ana, omar])
        course_id = await provision_course(admin, Course("Art", "", ""), [ana, omar], year=0)
    classroom.admin = admin = await sign_in(classroom.school, "ines")
    assert (await add_instructor(classroom, "Eve")).person.number != ana
    assert await restore_all(admin) == []
    assert await class_lists(admin) == {"Choir": ["omar"]}
    assert [row.person for row in await admin.query(list_members, course_id)] == [omar]


@async_test
async def test_a_lost_records_keeper_is_reported_and_does_not_become_a_class_teacher(
    classroom: Classroom,
) -> None:
    admin = classroom.admin
    omar = classroom.instructor.person.number
    await save_cohort(admin, title="7A")
    (seven,) = await load_cohorts(admin)
    async with abandoned_history(classroom):
        await set_records_keeper(admin, person=admin.person.number)
        group = await set_class_teachers(admin, cohort=seven.cohort, teachers=[omar])
    admin = await sign_in(classroom.school, "ines")
    assert await restore_all(admin) == []
    assert [row.person for row in await admin.query(list_class_teachers)] == [omar]
    assert not await can_open_keys(admin, course=group)
    (change,) = (await load_lost_changes(admin)).own
    assert "records keeper" in change.summary
    assert "Redo" in change.manual_reason


@async_test
async def test_a_lost_closing_waits_for_the_grades_that_were_issued_before_it(classroom: Classroom) -> None:
    year = await start_year(classroom)
    async with abandoned_history(classroom):
        await year.issue()
        await close_terms(classroom.admin, [year.term])
    ines, omar = [await sign_in(classroom.school, name) for name in ("ines", "omar")]
    (error,) = await restore_all(ines)
    assert "term grades" in error
    assert await restore_all(omar) == []
    assert await restore_all(ines) == []
    assert await count_unissued(ines, year.term) == {}
    assert (await year.grades(omar)).is_closed


@pytest.mark.slow
@async_test
async def test_a_new_year_is_set_up_after_a_reset_and_a_restored_backup(
    classroom: Classroom, tmp_path: Path
) -> None:
    admin = classroom.admin
    kit = read_recovery_key(classroom.school.folder / "recovery-kit.pdf")
    await set_records_keeper(admin, person=admin.person.number)
    await reach_last_day(classroom)
    course_id, group = await start_with_mia_in_7a(classroom)
    dates = await load_dated_members(admin, group)
    teachers = await admin.query(list_class_teachers)
    await classroom.school.first_sign_in(classroom.school.nodes[0], await reset(admin, "omar"))
    await back_up(admin, tmp_path)

    (node,) = classroom.school.nodes
    node.stop()
    shutil.rmtree(node.data)
    await node.restart()
    await restore_latest(node, tmp_path, kit, classroom.passphrase("ines"))
    await wait_for_voters((node,))

    ines, omar = [await sign_in(classroom.school, name) for name in ("ines", "omar")]
    assert await is_records_keeper(ines)
    assert await load_dated_members(ines, group) == dates
    assert await ines.query(list_class_teachers) == teachers
    assert not await can_open_keys(omar, course=group)
    successors = dict.fromkeys((classroom.course, course_id, group), omar.person.number)
    await hand_over(ines, successors=successors, recovery_key=kit)
    assert await set_up_courses(omar) == []
    await publish_drafts(omar, course_id)
    assert len(await omar.query(list_assignments, course_id)) == 1
    assert await can_open_keys(omar, course=group)
