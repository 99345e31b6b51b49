"""Drafts are visible only to staff, and scheduled drafts are published on time without their author."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.session import Session
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import ActiveAlarm, NodeStatus
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentPublish,
    AssignmentRow,
    list_assignments,
)
from lms_desktop.school.courses.courses import Course
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, HOUR_MS, POINTS, Classroom, read_single_file, submit_file
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.polling import eventually


async def essay(session: Session, title: str) -> Assignment:
    """Return an assignment that is due tomorrow."""
    return Assignment(title, "Write.", None, await session.now_ms() + DAY_MS, session.zone, POINTS)


async def overdue(session: Session) -> int:
    """Return a scheduled time so long ago that staff apps stop waiting for the storage nodes."""
    return await session.now_ms() - drafts.PUBLISH_GRACE_MS - 1


async def find_assignment(session: Session, title: str) -> AssignmentRow | None:
    """Look up a published assignment on the session's machine."""
    for enrolled in await course.list_courses(session):
        for row in await session.query(list_assignments, enrolled.course):
            if row.content.title == title:
                return row
    return None


@async_test
async def test_draft_can_be_edited_published_and_unpublished(classroom: Classroom, tmp_path: Path) -> None:
    staff, student, course_id = classroom.instructor, classroom.students[0], classroom.course
    path = pdfs.unique(tmp_path, "sheet.pdf", 3)
    await drafts.save_draft(
        staff,
        course=course_id,
        content=await essay(staff, "Frst"),
        files=await drafts.validate_files([path]),
    )
    (draft,) = await drafts.list_drafts(staff, course=course_id)
    await drafts.save_draft(
        staff, course=course_id, content=replace(draft.content, title="First"), draft=draft
    )
    (draft,) = await drafts.list_drafts(staff, course=course_id)
    assert draft.content.title == "First"
    sent = await drafts.publish(staff, course=course_id, content=draft.content, draft=draft)
    assert await drafts.list_drafts(staff, course=course_id) == ()
    await eventually(lambda: find_assignment(student, "First"))
    assert (
        await read_single_file(await course.open_assignment(student, assignment=sent.record_id))
        == path.read_bytes()
    )

    await drafts.unpublish(staff, course=course_id, item_id=sent.record_id, content=draft.content)
    (draft,) = await drafts.list_drafts(staff, course=course_id)
    republished = await drafts.publish(staff, course=course_id, content=draft.content, draft=draft)
    await eventually(lambda: find_assignment(student, "First"))
    await submit_file(student, republished.record_id, path)
    with pytest.raises(CommandRejectedError, match="student activity"):
        await drafts.unpublish(staff, course=course_id, item_id=republished.record_id, content=draft.content)


@pytest.mark.slow
@async_test
async def test_scheduled_draft_is_published_after_outage_and_author_removal(
    lab: Classroom, tmp_path: Path
) -> None:
    staff, student, machines = lab.instructor, lab.students[0], lab.school.nodes
    course_id = (await course.create_course(staff, Course("Planned", "P-1", ""))).record_id
    await course.enrol(staff, course=course_id, students=(student.person.number,))
    path = pdfs.unique(tmp_path, "test.pdf", 3)
    content, publish_at = await essay(staff, "Monday's test"), await staff.now_ms() + HOUR_MS
    await drafts.save_draft(
        staff,
        course=course_id,
        content=content,
        files=await drafts.validate_files([path]),
        publish_at=publish_at,
    )
    await set_staff(staff, course=course_id, people=(lab.admin.person.number,))
    (draft,) = await drafts.list_drafts(lab.admin, course=course_id)
    assert draft.content.title == "Monday's test", "new staff must be able to decrypt it"
    assert await drafts.list_drafts(student, course=course_id) == ()
    assert await find_assignment(staff, "Monday's test") is None
    for machine in machines:
        await lab.school.kill(machine)
    for machine in machines:  # two hours later
        machine.command = node_command(ahead_ms=2 * HOUR_MS)
        await lab.school.restart(machine)
    row = await eventually(lambda: find_assignment(student, "Monday's test"))
    assert row.published >= publish_at
    for person in (student, lab.admin):
        files = await course.open_assignment(person, assignment=row.assignment)
        assert await read_single_file(files) == path.read_bytes()


@async_test
async def test_staff_app_publishes_when_no_storage_node_has_the_key(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "MAX_SCHEDULE_RECIPIENTS", 0)

    staff, student = classroom.instructor, classroom.students[0]
    course_id = (await course.create_course(staff, Course("Late", "L-1", ""))).record_id
    await course.enrol(staff, course=course_id, students=(student.person.number,))
    content, publish_at = await essay(staff, "Late"), await overdue(staff)
    await drafts.save_draft(staff, course=course_id, content=content, publish_at=publish_at)
    await course.archive_course(staff, course=course_id)
    await Rewrapper(staff).run()
    attempts = AuditFilter(staff.person.number, (AssignmentPublish.KIND, AssignmentPublish.KIND))
    rows = await staff.query(list_audit_entries, attempts, limits.MAX_NUMBER, 100)
    assert not [row for row in rows if row.is_rejected], "a rejection would trigger endless retries"
    await course.archive_course(staff, course=course_id, archived=False)
    await Rewrapper(staff).run()
    await eventually(lambda: find_assignment(student, "Late"))


@async_test
async def test_staff_app_skips_publishing_on_clock_alarm_or_missing_files(
    classroom: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "MAX_SCHEDULE_RECIPIENTS", 0)

    staff = classroom.instructor
    course_id, publish_at = (
        (await course.create_course(staff, Course("Gone", "G-1", ""))).record_id,
        await overdue(staff),
    )
    path = await drafts.validate_files([pdfs.unique(tmp_path, "gone.pdf", 3)])
    await drafts.save_draft(
        staff, course=course_id, content=await essay(staff, "Gone"), files=path, publish_at=publish_at
    )
    await drafts.save_draft(
        staff, course=course_id, content=await essay(staff, "There"), publish_at=publish_at
    )
    real_status = staff.status

    async def status_with_clock_alarm() -> NodeStatus:
        return replace(await real_status(), alarms=(ActiveAlarm(Alarm.CLOCK_SKEW, ()),))

    with monkeypatch.context() as clock:
        clock.setattr(staff, "status", status_with_clock_alarm)
        await drafts.publish_overdue(staff, course=course_id)
    assert len(await drafts.list_drafts(staff, course=course_id)) == 2

    async def unavailable(*_blob: object) -> bytes:
        raise NodeRequestError("unreachable", "No machine has the file")

    monkeypatch.setattr(drafts, "copy_blob", unavailable)
    await drafts.publish_overdue(staff, course=course_id)
    assert [draft.content.title for draft in await drafts.list_drafts(staff, course=course_id)] == ["Gone"]
