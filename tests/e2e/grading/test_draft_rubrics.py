"""The rubric and visible tests of a draft are unreadable until it is published."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.code_tests import CodeTestSuite
from lms_desktop.assessment.rubrics import Criterion, CriterionKind, Rubric
from lms_desktop.client.courses import copy, course, drafts
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubrics.rubrics import save_rubric
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.plan.bulk_publishing import publish_items
from lms_desktop.client.programming.suites import load_suite, save_suite
from lms_desktop.client.recovery import lost_changes, restorer
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment, AssignmentPublish
from lms_desktop.school.courses.drafts import DraftReference
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.grading.rubrics import AssignmentRubric
from lms_desktop.school.programming.code_tests import VisibleCodeTests
from lms_desktop.school.records import list_records
from tests.e2e.lab import COURSE, Classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.recovery.orphans import abandoned_history, session_at

TEST = Assignment("Test", "", None, NO_DUE_DATE, "UTC", 1000)
RUBRIC = Rubric((Criterion(1, "Finds that x is 17.25", CriterionKind.POINTS, 1000),))
SUITE = CodeTestSuite(script="answer.py")


async def save_draft_with_records(room: Classroom) -> int:
    staff = room.instructor
    number = (await drafts.save_draft(staff, course=room.course, content=TEST)).record_id
    await save_rubric(staff, course=room.course, assignment=number, rubric=RUBRIC)
    await save_suite(staff, SUITE, TEST, course=room.course, assignment=number)
    return number


async def disclosed_keys(student: Session, number: int) -> list[bytes | None]:
    """Ask for the instructors' view of a course's records, as a modified app could."""
    return [
        row.student_wrapped_key
        for kind in (AssignmentRubric, VisibleCodeTests)
        for row in await student.query(list_records, kind.TYPE, 0, number)
    ]


async def assert_readable(session: Session, number: int, assignment: int) -> None:
    assert await eventually(lambda: load_rubric(session, course=number, assignment=assignment)) == RUBRIC
    assert await load_suite(session, course=number, assignment=assignment) == SUITE


@pytest.mark.parametrize("is_scheduled", [False, True])
@async_test
async def test_publishing_an_edited_draft_discloses_its_records(
    classroom: Classroom, is_scheduled: bool
) -> None:
    staff, student, here = classroom.instructor, classroom.students[0], classroom.course
    number = await save_draft_with_records(classroom)
    (draft,) = await drafts.list_drafts(staff, course=here)
    await drafts.save_draft(staff, course=here, content=replace(TEST, title="Exam"), draft=draft)
    await assert_readable(staff, here, number)
    assert await load_rubric(student, course=here, assignment=number) is None
    assert await load_suite(student, course=here, assignment=number) == CodeTestSuite()
    assert await disclosed_keys(student, here) == [None, None]

    (draft,) = await drafts.list_drafts(staff, course=here)
    if is_scheduled:
        now = await staff.now_ms()
        await drafts.save_draft(staff, course=here, content=TEST, draft=draft, publish_at=now)
    else:
        await drafts.publish(staff, course=here, content=TEST, draft=draft)
    await assert_readable(student, here, number)


@async_test
async def test_edit_after_unpublishing_is_hidden_until_it_is_published_again(classroom: Classroom) -> None:
    staff, student, here = classroom.instructor, classroom.students[0], classroom.course
    number = await save_draft_with_records(classroom)
    (draft,) = await drafts.list_drafts(staff, course=here)
    sent = await drafts.publish(staff, course=here, content=TEST, draft=draft)
    await drafts.unpublish(staff, course=here, item_id=sent.record_id, content=TEST)
    await save_rubric(staff, course=here, assignment=number, rubric=RUBRIC)
    assert await load_rubric(student, course=here, assignment=number) is None
    assert (await disclosed_keys(student, here))[0] is None
    (draft,) = await drafts.list_drafts(staff, course=here)
    await drafts.publish(staff, course=here, content=TEST, draft=draft)
    assert None not in await disclosed_keys(student, here)


@async_test
async def test_copied_draft_keeps_its_records_hidden(classroom: Classroom) -> None:
    staff, student = classroom.instructor, classroom.students[0]
    await save_draft_with_records(classroom)
    plan = await copy.preview_copy(staff, course=classroom.course, days=0, setup_ms=None)
    copied, failures = await copy.copy_course(staff, plan=plan, content=COURSE)
    assert not failures
    await course.enrol(staff, course=copied, students=(student.person.number,))
    assert await disclosed_keys(student, copied) == [None, None]
    (draft,) = (each for each in await drafts.list_drafts(staff, course=copied) if each.content == TEST)
    items = await load_plan(staff, copied)
    await publish_items(staff, items, items.items, owner=items.items[-1])
    await assert_readable(student, copied, draft.row.stable_id)
    assert await disclosed_keys(student, classroom.course) == [None, None]


@async_test
async def test_records_restored_after_a_recovery_stay_hidden(classroom: Classroom) -> None:
    here = classroom.course
    async with abandoned_history(classroom):
        number = await save_draft_with_records(classroom)
    staff = await session_at(classroom.school, classroom.school.nodes[0], "omar")
    await eventually(lambda: lost_changes.count_lost_changes(staff))
    assert await restorer.restore_changes(staff, (await lost_changes.load_lost_changes(staff)).own) == {}
    assert await disclosed_keys(staff, here) == [None, None]
    (draft,) = await drafts.list_drafts(staff, course=here)
    await drafts.publish(staff, course=here, content=TEST, draft=draft)
    assert None not in await disclosed_keys(staff, here)
    await assert_readable(staff, here, number)


@async_test
async def test_staff_app_discloses_what_a_publication_with_a_wrong_secret_left_hidden(
    classroom: Classroom,
) -> None:
    staff, student, here = classroom.instructor, classroom.students[0], classroom.course
    number = await save_draft_with_records(classroom)
    (draft,) = await drafts.list_drafts(staff, course=here)
    await staff.send(
        AssignmentPublish(here, TEST, DraftReference(number, draft.payload.nonce, bytes(32))), label=""
    )
    assert await load_rubric(student, course=here, assignment=number) is None
    await Rewrapper(staff).run()
    await assert_readable(student, here, number)


@async_test
async def test_gradebook_opens_without_the_key_of_a_draft(classroom: Classroom) -> None:
    await save_draft_with_records(classroom)
    (account,) = (row for row in await people.list_accounts(classroom.admin) if row.username == "omar")
    invitation = await people.reinvite(classroom.admin, person=account)
    staff = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    assert len((await load_gradebook(staff, course=classroom.course)).items) == 1
