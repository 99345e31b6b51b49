"""What staff and administrators change after the first day, on real nodes, as the others then see it."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses.course import CourseDetails
from lms_desktop.client.errors import Refused, SignInFailed
from lms_desktop.client.home import today
from lms_desktop.client.home.search import find, gather
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses import Course
from lms_desktop.school.deadlines import Reason
from lms_desktop.school.materials import Material
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import (
    DAY_MS,
    POINTS,
    Classroom,
    eventually,
    hand_in,
    new_assignment,
    only_file,
)


async def page_of(session: Session, room: Classroom) -> CourseDetails:
    return await course.course_page(session, course=room.course)


async def card_of(session: Session, room: Classroom, assignment: int) -> AssignmentRow:
    page = await page_of(session, room)
    return next(card for card in page.assignments if card.assignment == assignment)


def test_a_course_is_edited_archived_and_taken_out_again(room: Classroom) -> None:
    async def run() -> None:
        staff, student = room.instructor, room.students[0]
        seen = await page_of(staff, room)
        await course.edit_course(
            staff, course=room.course, replaces=seen.row.revision, content=Course("Proving", "T-2", "New.")
        )
        page = await page_of(student, room)
        assert page.row.content == Course("Proving", "T-2", "New.")
        await course.archive_course(staff, course=room.course)
        assert room.course not in [card.course for card in await course.courses(student)]
        assert room.course in [card.course for card in await course.courses(staff, archived=True)]
        assert "Proving" in [found.entry.title for found in find(await gather(student), "proving")]
        await course.archive_course(staff, course=room.course, archived=False)
        assert room.course in [card.course for card in await course.courses(student)]

    asyncio.run(run())


def test_a_replaced_material_is_new_again_and_can_be_put_away(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        staff, student = room.instructor, room.students[0]
        made = await course.add_material(
            staff, course=room.course, content=Material("Notes"), paths=[pdfs.sample(tmp_path)]
        )
        await course.open_material(student, material=made.made)

        async def read() -> bool:
            (material,) = (await page_of(student, room)).materials
            return material.read == material.revision

        await eventually(read)
        (before,) = (await page_of(staff, room)).materials
        assert before.readers == 1
        newer = pdfs.unlike_any_other(tmp_path, "newer.pdf", 7)
        await course.edit_material(
            staff,
            material=made.made,
            replaces=before.revision,
            content=Material("Better notes"),
            paths=[newer],
        )
        (after,) = (await page_of(student, room)).materials
        assert after.content.title == "Better notes"
        (news,) = (await today.student_today(student)).materials
        assert (news.material, news.read) == (made.made, made.made)
        assert await only_file(await course.open_material(student, material=made.made)) == newer.read_bytes()

        async def no_news() -> bool:
            return not (await today.student_today(student)).materials

        await eventually(no_news)
        await course.archive_material(staff, material=made.made)
        assert not [one for one in (await page_of(student, room)).materials if not one.archived]

    asyncio.run(run())


def test_a_due_time_is_changed_for_all_and_extended_for_one(room: Classroom) -> None:
    async def run() -> None:
        staff, (first, second) = room.instructor, room.students
        assignment = await new_assignment(room)
        card = await card_of(staff, room, assignment)
        later = card.content.due + 2 * DAY_MS
        await course.edit_assignment(
            staff,
            assignment=assignment,
            replaces=card.revision,
            content=Assignment("Later work", "There is more time.", None, later, staff.zone, POINTS),
        )
        extended = later + DAY_MS
        await extensions.extend(
            staff, assignment=assignment, students=[second.person.number], due_ms=extended, reason="An exam."
        )
        for session, due_ms, reason in ((first, later, ""), (second, extended, "An exam.")):
            page = await assignment_page(session, assignment=assignment)
            assert (page.row.content.title, page.times.standing.due, page.extension_reason) == (
                "Later work",
                due_ms,
                reason,
            )
            due = next(d for d in (await today.student_today(session)).due if d.assignment == assignment)
            assert (due.due, due.reason is Reason.EXTENSION) == (due_ms, bool(reason))
        assert (await card_of(staff, room, assignment)).content.due == later

    asyncio.run(run())


def test_nothing_is_handed_in_to_an_archived_assignment(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        staff, student = room.instructor, room.students[0]
        assignment = await new_assignment(room)
        await course.archive_assignment(staff, assignment=assignment)
        assert not (await assignment_page(student, assignment=assignment)).times.takes_work
        with pytest.raises(Refused, match="archive"):
            await hand_in(student, assignment, pdfs.sample(tmp_path))

    asyncio.run(run())


def test_who_leaves_a_course_no_longer_sees_it_and_can_come_back(room: Classroom) -> None:
    async def run() -> None:
        staff, leaver = room.instructor, room.students[1]
        await course.unenrol(staff, course=room.course, student=leaver.person.number)
        assert room.course not in [card.course for card in await course.courses(leaver)]
        assert not (await today.student_today(leaver)).due
        (candidate,) = await course.candidates(staff, course=room.course)
        assert candidate.person == leaver.person.number
        await course.enrol(staff, course=room.course, students=(candidate.person,))
        assert room.course in [card.course for card in await course.courses(leaver)]

    asyncio.run(run())


def test_an_account_that_is_closed_signs_in_no_more_until_it_is_opened(room: Classroom) -> None:
    async def run() -> None:
        admin, student, seat = room.admin, room.students[1], room.school.seats[0]
        login, passphrase = student.person.login, room.passphrase(student.person.login)
        await people.set_active(admin, person=student.person.number, active=False)
        with pytest.raises(SignInFailed, match="switched off"):
            await signin.sign_in(seat.link, login=login, passphrase=passphrase, user_data=seat.user_data)
        with pytest.raises(Refused) as caught:
            await course.create_course(student, Course("Still signed in elsewhere", "X", ""))
        assert caught.value.code == Outcome.AUTHOR_INACTIVE
        await people.set_active(admin, person=student.person.number, active=True)
        again = await signin.sign_in(seat.link, login=login, passphrase=passphrase, user_data=seat.user_data)
        assert again.person.login == login

    asyncio.run(run())
