"""A lost passphrase, solved by any instructor at any seat: new work at once, past items with the staff."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.courses import course, extensions, staff
from lms_desktop.client.errors import CannotOpen, SignInFailed
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.grading import grading
from lms_desktop.client.grading.gradebook import my_grades
from lms_desktop.client.grading.rewrap import Rewrapper, awaited
from lms_desktop.client.home import today
from lms_desktop.client.people import people
from lms_desktop.client.questions import questions
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin import sign_in
from lms_desktop.client.work import submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.school import limits
from lms_desktop.school.rewrap import StaleItemRow
from tests.client import pdfs
from tests.e2e.lab import (
    DAY_MS,
    Classroom,
    classroom,
    eventually,
    hand_in,
    new_assignment,
    only_file,
)

pytestmark = pytest.mark.slow


async def grade(session: Session, assignment: int, points: int, *, release: bool) -> None:
    """Write a grade for the one student, and release it or not."""
    row = (await grading.grading_room(session, assignment=assignment)).rows[0]
    await grading.save_draft(session, assignment=assignment, row=row, points=points, feedback="As said.")
    if release:
        preview = await grading.release_preview(session, assignment=assignment)
        await grading.release(session, preview=preview)


async def colleague_of(room: Classroom) -> Session:
    """A second instructor of the course, at the last seat."""
    slip = await people.add_person(room.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR))
    colleague = await room.school.first_sign_in(room.school.seats[-1], slip)
    both = (room.instructor.person.number, colleague.person.number)

    async def known() -> bool:
        found = await staff.candidates(room.instructor, course=room.course)
        return any(one.login == "nora" and one.signed_in_before for one in found)

    await eventually(known)
    await staff.set_staff(room.instructor, course=room.course, people=both)

    async def teaches() -> bool:
        return room.course in [card.course for card in await course.courses(colleague) if card.is_staff]

    await eventually(teaches)
    return colleague


def test_any_instructor_at_another_seat_makes_a_slip_and_past_items_come_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "SLOTS_AT_ONCE", 4)  # two batches of the five

    async def run() -> None:
        async with classroom(tmp_path, ("A", "B", "C")) as room:
            before, seat = room.students[0], room.school.seats[0]
            released, drafted, file = room.assignment, await new_assignment(room), pdfs.sample(tmp_path)
            await hand_in(before, released, file)
            await hand_in(before, drafted, file)
            asked = await questions.ask_instructor(before, course=room.course, text="Why does it end?")
            await extensions.extend(
                room.instructor,
                assignment=drafted,
                students=[before.person.number],
                due_ms=(await course.course_page(room.instructor, course=room.course))
                .assignments[0]
                .content.due
                + 30 * DAY_MS,
                reason="A broken wrist",
            )

            async def arrived() -> bool:
                return bool(await questions.course_questions(room.instructor, course=room.course))

            await eventually(arrived)
            await questions.reply(room.instructor, question=asked.made, text="It halves.")
            await grade(room.instructor, released, 1500, release=True)
            await grade(room.instructor, drafted, 900, release=False)
            colleague = await colleague_of(room)

            old = room.passphrase(before.person.login)
            row = next(one for one in await people.people(colleague) if one.person == before.person.number)
            slip = await people.invite_again(colleague, person=row)
            student = await room.school.first_sign_in(seat, slip)
            with pytest.raises(SignInFailed):
                await sign_in(
                    seat.link,
                    login=student.person.login,
                    passphrase=old,
                    user_data=seat.user_data,
                )
            await hand_in(student, await new_assignment(room), pdfs.unlike_any_other(tmp_path, "new.pdf", 2))

            (waits,) = await awaited(student)
            assert (waits.course, waits.title) == (room.course, "Testing")
            assert set(waits.staff) == {room.instructor.person.name, colleague.person.name}
            assert waits.items == 5  # two versions, a grade, a question, a reply
            assert (await today.student_today(student)).awaited == [waits]
            version = (await assignment_page(student, assignment=released)).versions[0]
            with pytest.raises(CannotOpen):
                await submit.open_version(student, version=version)

            async def stale() -> list[StaleItemRow]:
                return await colleague.query(StaleItemRow, "stale_items", room.course, student.person.number)

            assert len(await eventually(stale)) == 5
            assert not (await assignment_page(student, assignment=drafted)).times.extension()
            rewrappers = [Rewrapper(one) for one in (room.instructor, colleague, room.admin)]
            await asyncio.gather(*(one.run() for one in rewrappers for _again in range(2)))

            async def back() -> bool:
                return not await awaited(student)

            await eventually(back)
            version = (await assignment_page(student, assignment=released)).versions[0]
            data = await only_file(await submit.open_version(student, version=version))
            assert data == file.read_bytes()
            points = {line.assignment: line.content.points for line in await my_grades(student)}
            assert points[released] == 1500
            assert points[drafted] is None, "what was not released stays closed"

            async def extended() -> bool:
                page = await assignment_page(student, assignment=drafted)
                return page.extension_reason == "A broken wrist"

            await eventually(extended)
            thread = await questions.thread(student, question=asked.made)
            assert [post.text for post in thread.posts] == ["Why does it end?", "It halves."]

            await grading.release(
                colleague, preview=await grading.release_preview(colleague, assignment=drafted)
            )

            async def told() -> bool:
                points = {line.assignment: line.content.points for line in await my_grades(student)}
                return points[drafted] == 900

            await eventually(told)
            assert not await awaited(student)
            await rewrappers[0].run()  # nothing is left to do

    asyncio.run(run())
