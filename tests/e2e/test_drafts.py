"""Drafts on real machines: only staff read them, and what is planned appears at its time, whoever is on."""

import asyncio
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import NodeRefused, Refused
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.session import Session
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import NodeStatus, RaisedAlarm
from lms_desktop.school import limits
from lms_desktop.school.assignments import Assignment, AssignmentPublish, AssignmentRow
from lms_desktop.school.courses import Course
from lms_desktop.school.ledger import AuditRow, Filter
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, HOUR_MS, POINTS, Classroom, eventually, hand_in, only_file


async def essay(session: Session, title: str) -> Assignment:
    """What is to be done until tomorrow."""
    return Assignment(title, "Write.", None, await session.now_ms() + DAY_MS, session.zone, POINTS)


async def overdue(session: Session) -> int:
    """Return a scheduled time so long ago that staff apps stop waiting for the storage nodes."""
    return await session.now_ms() - drafts.PATIENCE_MS - 1


async def shown(session: Session, title: str) -> AssignmentRow | None:
    """An assignment as the machine of this person has it."""
    for one in await course.courses(session):
        for row in await session.query(AssignmentRow, "assignments", one.course):
            if row.content.title == title:
                return row
    return None


def test_a_draft_is_changed_and_published_and_taken_back(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        staff, student, where = room.instructor, room.students[0], room.course
        path = pdfs.unlike_any_other(tmp_path, "sheet.pdf", 3)
        await drafts.keep(
            staff, course=where, content=await essay(staff, "Frst"), files=await drafts.checked([path])
        )
        (draft,) = await drafts.drafts(staff, course=where)
        await drafts.keep(staff, course=where, content=replace(draft.content, title="First"), draft=draft)
        (draft,) = await drafts.drafts(staff, course=where)
        assert draft.content.title == "First"
        sent = await drafts.publish(staff, course=where, content=draft.content, draft=draft)
        assert await drafts.drafts(staff, course=where) == ()
        await eventually(lambda: shown(student, "First"))
        assert (
            await only_file(await course.open_assignment(student, assignment=sent.made)) == path.read_bytes()
        )

        await drafts.take_back(staff, course=where, thing=sent.made, content=draft.content)
        (draft,) = await drafts.drafts(staff, course=where)
        again = await drafts.publish(staff, course=where, content=draft.content, draft=draft)
        await eventually(lambda: shown(student, "First"))
        await hand_in(student, again.made, path)
        with pytest.raises(Refused, match="worked on this"):
            await drafts.take_back(staff, course=where, thing=again.made, content=draft.content)

    asyncio.run(run())


@pytest.mark.slow
def test_what_is_planned_appears_though_all_were_off_and_its_author_has_left(
    lab: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        staff, student, seats = lab.instructor, lab.students[0], lab.school.seats
        where = (await course.create_course(staff, Course("Planned", "P-1", ""))).made
        await course.enrol(staff, course=where, students=(student.person.number,))
        path = pdfs.unlike_any_other(tmp_path, "test.pdf", 3)
        content, at = await essay(staff, "Monday's test"), await staff.now_ms() + HOUR_MS
        await drafts.keep(staff, course=where, content=content, files=await drafts.checked([path]), at=at)
        await set_staff(staff, course=where, people=(lab.admin.person.number,))
        (draft,) = await drafts.drafts(lab.admin, course=where)
        assert draft.content.title == "Monday's test", "who took over opens it"
        assert await drafts.drafts(student, course=where) == ()
        assert await shown(staff, "Monday's test") is None
        for seat in seats:
            await lab.school.kill(seat)
        for seat in seats:  # two hours later
            seat.command = (sys.executable, "-m", "tests.node.launch", str(2 * HOUR_MS))
            await lab.school.restart(seat)
        row = await eventually(lambda: shown(student, "Monday's test"))
        assert row.published >= at
        for person in (student, lab.admin):
            files = await course.open_assignment(person, assignment=row.assignment)
            assert await only_file(files) == path.read_bytes()

    asyncio.run(run())


def test_staffs_apps_publish_what_no_keeper_can(room: Classroom, monkeypatch: pytest.MonkeyPatch) -> None:
    """All that had its key are gone."""
    monkeypatch.setattr(limits, "KEEPERS_TOLD", 0)

    async def run() -> None:
        staff, student = room.instructor, room.students[0]
        where = (await course.create_course(staff, Course("Late", "L-1", ""))).made
        await course.enrol(staff, course=where, students=(student.person.number,))
        content, at = await essay(staff, "Late"), await overdue(staff)
        await drafts.keep(staff, course=where, content=content, at=at)
        await course.archive_course(staff, course=where)
        await Rewrapper(staff).run()
        tried = Filter(staff.person.number, (AssignmentPublish.KIND, AssignmentPublish.KIND))
        rows = await staff.query(AuditRow, "audit", tried, limits.NUMBER, 100)
        assert not [row for row in rows if row.refused], "each refusal is news, at which it is tried again"
        await course.archive_course(staff, course=where, archived=False)
        await Rewrapper(staff).run()
        await eventually(lambda: shown(student, "Late"))

    asyncio.run(run())


def test_staffs_apps_publish_by_no_wrong_clock_and_pass_over_what_lacks_its_files(
    room: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "KEEPERS_TOLD", 0)

    async def run() -> None:
        staff = room.instructor
        where, at = (await course.create_course(staff, Course("Gone", "G-1", ""))).made, await overdue(staff)
        path = await drafts.checked([pdfs.unlike_any_other(tmp_path, "gone.pdf", 3)])
        await drafts.keep(staff, course=where, content=await essay(staff, "Gone"), files=path, at=at)
        await drafts.keep(staff, course=where, content=await essay(staff, "There"), at=at)
        right = staff.status

        async def astray() -> NodeStatus:
            return replace(await right(), alarms=(RaisedAlarm(Alarm.CLOCK, ()),))

        with monkeypatch.context() as clock:
            clock.setattr(staff, "status", astray)
            await drafts.publish_overdue(staff, course=where)
        assert len(await drafts.drafts(staff, course=where)) == 2

        async def gone(*_blob: object) -> bytes:
            raise NodeRefused("unreachable", "No machine has the file")

        monkeypatch.setattr(drafts, "copy_blob", gone)
        await drafts.publish_overdue(staff, course=where)
        assert [each.content.title for each in await drafts.drafts(staff, course=where)] == ["Gone"]

    asyncio.run(run())
