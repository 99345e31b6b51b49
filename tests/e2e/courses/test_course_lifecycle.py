"""Changes to courses, assignments, enrolments and accounts, as other users see them."""

from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses.course import CourseDetails
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError, SignInError
from lms_desktop.client.files import blobs
from lms_desktop.client.overview import dashboard
from lms_desktop.client.overview.search import build_index, find_matches
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import DeadlineSource
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, POINTS, Classroom, new_assignment, read_single_file, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material, archive_assignment, archive_material
from tests.support.polling import eventually


async def page_of(session: Session, classroom: Classroom) -> CourseDetails:
    return await course.load_course_details(session, course=classroom.course)


async def card_of(session: Session, classroom: Classroom, assignment: int) -> AssignmentRow:
    page = await page_of(session, classroom)
    return next(card for card in page.assignments if card.assignment == assignment)


@async_test
async def test_course_can_be_edited_archived_and_unarchived(classroom: Classroom) -> None:
    staff, student = classroom.instructor, classroom.students[0]
    before = await page_of(staff, classroom)
    await course.edit_course(
        staff,
        course=classroom.course,
        replaces=before.row.revision,
        content=Course("Proving", "T-2", "New."),
    )
    page = await page_of(student, classroom)
    assert page.row.content == Course("Proving", "T-2", "New.")
    await course.archive_course(staff, course=classroom.course)
    assert classroom.course not in [card.course for card in await course.list_courses(student)]
    assert classroom.course in [card.course for card in await course.list_courses(staff, archived=True)]
    assert "Proving" in [hit.entry.title for hit in find_matches(await build_index(student), "proving")]
    await course.archive_course(staff, course=classroom.course, archived=False)
    assert classroom.course in [card.course for card in await course.list_courses(student)]


@async_test
async def test_replaced_material_becomes_unread_and_can_be_archived(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, student = classroom.instructor, classroom.students[0]
    created = await add_material(
        staff, course=classroom.course, content=Material("Notes"), paths=[pdfs.sample(tmp_path)]
    )
    await course.open_material(student, material=created.record_id)

    async def read() -> bool:
        (material,) = (await page_of(student, classroom)).materials
        return material.read == material.revision

    await eventually(read)
    (before,) = (await page_of(staff, classroom)).materials
    assert before.readers == 1
    newer = pdfs.unique(tmp_path, "newer.pdf", 7)
    await course.edit_material(
        staff,
        material=created.record_id,
        replaces=before.revision,
        content=Material("Better notes"),
        paths=[newer],
    )
    (after,) = (await page_of(student, classroom)).materials
    assert after.content.title == "Better notes"
    (news,) = (await dashboard.load_student_overview(student)).materials
    assert (news.material, news.read) == (created.record_id, created.record_id)
    assert (
        await read_single_file(await course.open_material(student, material=created.record_id))
        == newer.read_bytes()
    )

    async def no_news() -> bool:
        return not (await dashboard.load_student_overview(student)).materials

    await eventually(no_news)
    await archive_material(staff, material=created.record_id)
    assert not [
        material for material in (await page_of(student, classroom)).materials if not material.archived
    ]


@async_test
async def test_due_date_change_applies_to_all_and_extension_to_one(classroom: Classroom) -> None:
    staff, (first, second) = classroom.instructor, classroom.students
    assignment = await new_assignment(classroom)
    card = await card_of(staff, classroom, assignment)
    later = card.content.due + 2 * DAY_MS
    await course.edit_assignment(
        staff,
        assignment=assignment,
        replaces=card.revision,
        content=Assignment("Later work", "There is more time.", None, later, staff.zone, POINTS),
    )
    extended = later + DAY_MS
    await extensions.grant_extension(
        staff, assignment=assignment, students=[second.person.number], due_ms=extended, reason="An exam."
    )
    for session, due_ms, reason in ((first, later, ""), (second, extended, "An exam.")):
        page = await load_assignment_details(session, assignment=assignment)
        assert (page.row.content.title, page.deadline.status.due, page.extension_reason) == (
            "Later work",
            due_ms,
            reason,
        )
        due = next(
            d for d in (await dashboard.load_student_overview(session)).due if d.assignment == assignment
        )
        assert (due.due, due.reason is DeadlineSource.EXTENSION) == (due_ms, bool(reason))
    assert (await card_of(staff, classroom, assignment)).content.due == later


@async_test
async def test_archived_assignment_rejects_submissions(classroom: Classroom, tmp_path: Path) -> None:
    staff, student = classroom.instructor, classroom.students[0]
    assignment = await new_assignment(classroom)
    await archive_assignment(staff, assignment=assignment)
    assert not (await load_assignment_details(student, assignment=assignment)).deadline.accepts_submissions
    with pytest.raises(CommandRejectedError, match="archive"):
        await submit_file(student, assignment, pdfs.sample(tmp_path))


@async_test
async def test_unenrolled_student_loses_access_until_enrolled_again(classroom: Classroom) -> None:
    staff, leaver = classroom.instructor, classroom.students[1]
    await course.unenrol(staff, course=classroom.course, student=leaver.person.number)
    assert classroom.course not in [card.course for card in await course.list_courses(leaver)]
    assert not (await dashboard.load_student_overview(leaver)).due
    (candidate,) = await course.list_students(staff, course=classroom.course)
    assert candidate.person == leaver.person.number
    await course.enrol(staff, course=classroom.course, students=(candidate.person,))
    assert classroom.course in [card.course for card in await course.list_courses(leaver)]


@async_test
async def test_deactivated_account_cannot_sign_in_until_reactivated(classroom: Classroom) -> None:
    admin, student, machine = classroom.admin, classroom.students[1], classroom.school.nodes[0]
    username, passphrase = student.person.username, classroom.passphrase(student.person.username)
    student.on_access_ended = lambda _reason: None  # A modified app stays signed in.
    await people.set_active(admin, person=student.person.number, active=False)
    with pytest.raises(SignInError, match="deactivated"):
        await signin.sign_in(
            machine.link, username=username, passphrase=passphrase, user_data=machine.user_data
        )
    with pytest.raises(CommandRejectedError) as caught:
        await course.create_course(student, Course("Still signed in elsewhere", "X", ""))
    assert caught.value.code == Outcome.AUTHOR_INACTIVE
    await people.set_active(admin, person=student.person.number, active=True)
    again = await signin.sign_in(
        machine.link, username=username, passphrase=passphrase, user_data=machine.user_data
    )
    assert again.person.username == username


@async_test
async def test_material_that_cannot_be_downloaded_stays_unread(classroom: Classroom, tmp_path: Path) -> None:
    staff, student = classroom.instructor, classroom.students[0]
    created = await add_material(
        staff, course=classroom.course, content=Material("Lost"), paths=[pdfs.sample(tmp_path)]
    )
    error = NodeRequestError("unavailable", "No computer has the file.")
    with patch.object(blobs, "get_manifest", side_effect=error), pytest.raises(NodeRequestError):
        await course.open_material(student, material=created.record_id)
    assert not await student.pending()
    assert (await course.get_material(student, created.record_id)).read is None
