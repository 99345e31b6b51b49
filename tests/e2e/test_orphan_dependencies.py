"""Students' work survives a recovery, whichever orphaned commands it depends on."""

import asyncio
from pathlib import Path

from lms_desktop.client.courses import course, drafts, extensions
from lms_desktop.client.recovery import restoring
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.materials import Material, MaterialRow, Solutions
from lms_desktop.school.tutor import TutorMode, TutorSet, TutorSettingRow
from tests.e2e.lab import DAY_MS, WAIT_S, Classroom, classroom, eventually, hand_in
from tests.e2e.test_orphans import listed
from tests.orphans import abandoned_history, session_at


async def essay(staff: Session) -> Assignment:
    return Assignment("Essay", "Write.", None, await staff.now_ms() + DAY_MS, staff.zone, 2000)


async def submit_essay(room: Classroom, assignment: int) -> OutboxItem:
    path = room.school.folder / "essay.txt"
    path.write_text("my essay")
    return await hand_in(room.students[0], assignment, path)


async def assert_resubmitted(room: Classroom, item: OutboxItem) -> None:
    student = room.students[0]
    (current,) = (other for other in await student.outbox() if other.key == item.key)
    assert (await student.follow(current, until=ItemState.ACCEPTED, timeout_s=WAIT_S)).code == 0


def test_a_scheduled_test_returns_with_its_work_solutions_and_tutor_setting(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as room:
            staff = room.instructor
            async with abandoned_history(room):
                content = await essay(staff)
                first = (await drafts.keep(staff, course=room.course, content=content)).made
                await staff.send(
                    TutorSet(room.course, first, None, TutorMode.OFF, None, None, None, ""), label=""
                )
                (draft,) = await drafts.drafts(staff, course=room.course)
                now = await staff.now_ms()
                test = (
                    await drafts.keep(staff, course=room.course, content=content, at=now, draft=draft)
                ).made
                copied = (await drafts.keep_copy(staff, course=room.course, content=content, at=now)).made
                await eventually(lambda: staff.query(AssignmentRow, "assignment", copied))
                items = [await submit_essay(room, assignment) for assignment in (test, copied)]
                await extensions.extend(
                    staff,
                    assignment=copied,
                    students=[items[0].author],
                    due_ms=content.due + DAY_MS,
                    reason="Ill",
                )
                answers = Material("Answers", text="42", solutions=Solutions(copied))
                await drafts.publish(staff, course=room.course, content=answers)
                (draft,) = await drafts.drafts(staff, course=room.course)
                await drafts.publish(staff, course=room.course, content=answers, draft=draft)

            own = await listed(staff, 7)
            assert own[1].summary == "Tutor settings were changed."
            assert await restoring.restore(staff, [own[5]]), "solutions need their assignment"
            assert await restoring.restore(staff, own, resubmission_s=WAIT_S) == {}
            for item in items:
                await assert_resubmitted(room, item)
            (setting,) = await staff.query(TutorSettingRow, "stored_tutor_settings", room.course)
            assert (setting.assignment, setting.mode) == (test, TutorMode.OFF)
            (material,) = await staff.query(MaterialRow, "materials", room.course, staff.person.number)
            assert material.content.solutions == Solutions(
                (await course.assignment_row(staff, copied)).stable_id
            )

    asyncio.run(scenario())


def test_work_waits_for_the_reopening_of_its_assignment(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as room:
            staff = room.instructor
            other = (await course.add_assignment(staff, course=room.course, content=await essay(staff))).made
            await extensions.close_assignment(staff, assignment=room.assignment)
            async with abandoned_history(room):
                await extensions.close_assignment(staff, assignment=room.assignment, closed=False)
                item, later = await submit_essay(room, room.assignment), await submit_essay(room, other)
            await assert_resubmitted(room, later)
            assert await restoring.restore(staff, await listed(staff, 1)) == {}
            await assert_resubmitted(room, item)

    asyncio.run(scenario())


def test_an_assignment_that_fails_to_restore_keeps_its_id_for_the_next_attempt(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path) as room:
            staff = await session_at(room.school, room.school.seats[0])
            async with abandoned_history(room):
                first, _second = [
                    await course.add_assignment(staff, course=room.course, content=await essay(staff))
                    for _ in range(2)
                ]
                item = await submit_essay(room, first.made)
            own = await listed(staff, 2)
            await restoring.restore(staff, own[1:])
            assert await restoring.restore(staff, own) == {}
            await assert_resubmitted(room, item)

    asyncio.run(scenario())
