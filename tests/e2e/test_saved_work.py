"""Work that a student sees as saved survives the ordinary events of a school year."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.machines import machines
from lms_desktop.client.people import people
from lms_desktop.client.records import load_copyable_records, load_records
from lms_desktop.client.session import Role, Session
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.answer_autosaves import DIVIDER
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.school.workspaces.workspaces import RestoredKeys, WorkspaceCheckpoint
from tests.e2e.lab import COURSE, Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.courses.workspaces import save
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import wait_for_quorum
from tests.support.recovery.orphans import abandoned_history
from tests.support.recovery.saved_work import (
    TEXT,
    Events,
    Reader,
    erase,
    open_answer,
    open_workspace,
    quiz_answer,
    typed_answer,
    workspace_file,
)


@pytest.fixture
def events(classroom: Classroom, tmp_path: Path) -> Iterator[Events]:
    with ExitStack() as cleanup:
        yield Events(classroom, tmp_path, cleanup)


@pytest.mark.parametrize("work", [quiz_answer, typed_answer, workspace_file])
@pytest.mark.parametrize(
    "event",
    [
        Events.change_of_computer,
        Events.passphrase_reset,
        Events.restore_from_backup,
        Events.replacement_of_storage,
    ],
)
@async_test
async def test_saved_work_survives(
    events: Events,
    work: Callable[[Classroom], Awaitable[Reader]],
    event: Callable[[Events], Awaitable[Session]],
) -> None:
    read = await work(events.room)
    events.room.students[0].sign_out()
    assert await read(await event(events)) == TEXT


@async_test
async def test_unreadable_work_is_reported_and_kept_while_the_student_works_on(events: Events) -> None:
    room = events.room
    readers = await typed_answer(room), await workspace_file(room)
    student = await events.reinvite(room.admin)
    for read in readers:
        assert "before your passphrase was reset" in await read(student)
    await open_answer(room, student, "Meanwhile")
    workspace = await open_workspace(room, student)
    with pytest.raises(CannotDecryptError, match="restore your access"):  # noqa: PT012
        for number in range(WorkspaceCheckpoint.POLICY.versions):
            await save(workspace, {"new.py": "x" * number}, checkpoint=True)
    assert not workspace.unsynced
    student = await events.passphrase_reset()
    assert [await read(student) for read in readers] == [f"Meanwhile{DIVIDER}{TEXT}", TEXT]


@async_test
async def test_reset_by_an_outsider_opens_autosaves_only_after_approval(events: Events) -> None:
    room = events.room
    read = await typed_answer(room)
    invitation = await people.add_person(room.admin, person=people.NewPerson("eve", "Eve", Role.INSTRUCTOR))
    outsider = await room.school.first_sign_in(room.school.nodes[0], invitation)
    other = (await course.create_course(outsider, COURSE)).record_id
    await course.enrol(outsider, course=other, students=(room.students[0].person.number,))
    student, rewrapper = await events.reinvite(outsider), Rewrapper(room.instructor)
    await asyncio.gather(rewrapper.run(), Rewrapper(outsider).run())
    assert "cannot be opened yet" in await read(student)
    await rewrapper.approve(*await rewrapper.pending_approvals())
    assert await Rewrapper(room.instructor).pending_approvals() == ()
    assert await read(student) == TEXT


@async_test
async def test_erasure_covers_a_typed_answer_with_its_local_copy_and_restored_key(events: Events) -> None:
    room = events.room
    read, student = await typed_answer(room), await events.passphrase_reset()
    assert await read(student) == TEXT
    assert await load_copyable_records(room.instructor, course=room.course) == []
    await erase(room.admin, student)
    assert await read(student) == ""
    assert await load_records(room.instructor, RestoredKeys, course=room.course) == []


@pytest.mark.slow
@async_test
async def test_restored_access_survives_a_recovery_a_second_reset_and_a_restore(events: Events) -> None:
    room = events.room
    read = await typed_answer(room)
    await events.reinvite(room.admin)
    async with abandoned_history(room):
        await Rewrapper(room.instructor).run()
    await wait_for_quorum(room.admin, True)
    room.admin, room.instructor = [await sign_in(room.school, name) for name in ("ines", "omar")]
    await Rewrapper(room.instructor).run()
    await events.passphrase_reset()
    assert await read(await events.restore_from_backup()) == TEXT


@pytest.mark.slow
@async_test
async def test_work_outlives_every_storage_node_that_received_it(lab: Classroom, tmp_path: Path) -> None:
    with ExitStack() as cleanup:
        events = Events(lab, tmp_path, cleanup)
        a, b, c = lab.school.nodes
        b.stop()
        readers = [await work(lab) for work in (quiz_answer, typed_answer, workspace_file)]
        await b.restart()
        admin, voters = await sign_in(lab.school, "ines", b), [c, a, b]

        async def is_storage_complete() -> bool:
            members = (await machines.load_overview(admin, include_tutors=False)).members
            return sum(row.online and row.has_all_files for row in members) == 3

        for name in "DE":
            old = voters.pop(0)
            await eventually(is_storage_complete)
            await machines.remove_machine(admin, machine=(await old.link.hello()).machine or 0)
            voters.append(await events.join(admin, name))
            await wait_for_voters(tuple(voters))
            old.kill()
        b.kill()
        student = await sign_in(lab.school, "mia", voters[-1])
        assert [await read(student) for read in readers] == [TEXT] * 3


@async_test
async def test_workspace_that_was_never_closed_does_not_undo_an_erasure(classroom: Classroom) -> None:
    student = classroom.students[0]
    await workspace_file(classroom)
    working_copies.sweep(student.private_dir.parent.parent, lambda: None)
    await erase(classroom.admin, student)
    workspace = await open_workspace(classroom, student)
    assert "main.py" not in workspace.state.by_name
    assert workspace.is_complete


@async_test
async def test_local_answer_does_not_undo_an_erasure_in_a_shorter_history(classroom: Classroom) -> None:
    await workspace_file(classroom)
    async with abandoned_history(classroom):
        for _ in range(15):
            await course.create_course(classroom.instructor, COURSE)
        await open_answer(classroom, await sign_in(classroom.school, "mia"), TEXT)
    await wait_for_quorum(classroom.admin, True)
    admin, student = [await sign_in(classroom.school, name) for name in ("ines", "mia")]
    await erase(admin, student)
    assert (await open_answer(classroom, student)).answer.text == ""


@async_test
async def test_damaged_autosaves_raise_an_alarm(classroom: Classroom) -> None:
    (node,) = classroom.school.nodes

    async def is_reported() -> bool:
        return any(active.alarm is Alarm.BLOB_STORE_DAMAGED for active in (await node.status()).alarms)

    await typed_answer(classroom)
    node.stop()
    for path in node.data.glob("values-*"):
        path.write_bytes(b"damaged" * 1000)
    await node.restart()
    await eventually(is_reported)


@pytest.mark.parametrize("absence", ["archived", "unenrolled"])
@async_test
async def test_access_is_restored_after_the_student_has_left_the_course(events: Events, absence: str) -> None:
    room, person = events.room, events.room.students[0].person.number
    read = await workspace_file(room)
    if absence == "archived":
        await course.archive_course(room.instructor, course=room.course)
    else:
        await course.unenrol(room.instructor, course=room.course, student=person)
    student = await events.passphrase_reset()
    if absence == "unenrolled":
        await course.enrol(room.instructor, course=room.course, students=(person,))
    assert await read(student) == TEXT
