"""The app marks the work that its node lacks, exactly while it lacks it."""

import asyncio
import os
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from unittest.mock import patch

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.marking import autosave_sheet, blank_sheet, load_unsaved_sheets
from lms_desktop.client.attendance.register import load_register, school_today
from lms_desktop.client.audit import erasure
from lms_desktop.client.autosaves.latest_values import read_values
from lms_desktop.client.autosaves.synced_autosaves import AutosaveSlot
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import CommandRejectedError, NodeRequestError, NodeUnreachableError
from lms_desktop.client.files import local_autosaves
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.grading.feedback.annotation_store import AnnotationStore
from lms_desktop.client.local_work import LocalWorkTracker
from lms_desktop.client.quizzes.autosaves import AttemptAnswers
from lms_desktop.client.recovery.unsent_work import UnsentWork
from lms_desktop.client.report_cards.drafts import DraftStore, ReportText
from lms_desktop.client.stranded_work import list_stranded_work
from lms_desktop.client.submissions import submit, working_copies
from lms_desktop.client.submissions.answer_autosaves import LocalAnswer, TypedAnswer
from lms_desktop.client.workspaces import workspace as workspaces
from lms_desktop.client.workspaces.buffers import UnwrittenCode, UnwrittenFile
from lms_desktop.client.workspaces.manager import WorkspaceManager
from lms_desktop.config import marker_folder
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.report_cards.term_reports import TermDraft, TutorComment
from lms_desktop.system.unsent_markers import list_markers
from tests.e2e.workspaces.computers import STARTER, set_up_computers, unpublish
from tests.support.async_tests import async_test
from tests.support.courses.workspaces import contents, save, write
from tests.support.grades.graders import submit_source
from tests.support.people.staff import add_colleague
from tests.support.polling import eventually
from tests.support.unsent_work import (
    STAFF_WORK,
    STUDENTS_WORK,
    TYPED,
    Desk,
    leave_typed_answer,
    open_workspace,
    refusing,
)

RETRIED_KINDS = (
    AutosaveKind.TYPED_ANSWER,
    AutosaveKind.QUIZ_ANSWERS,
    AutosaveKind.UNWRITTEN_CODE,
    AutosaveKind.WORKSPACE,
)


@pytest.fixture
def computers(classroom, tmp_path):
    return asyncio.run(set_up_computers(classroom, tmp_path))


def markers(computers):
    return list_markers(marker_folder(computers.room.school.nodes[0].link.data_dir))


def sweep(computers):
    data_dir = computers.room.school.nodes[0].link.data_dir
    working_copies.sweep(computers.folder / "1", lambda: None, marker_folder=marker_folder(data_dir))


async def sit_down(computers, refusal):
    session = await computers.sign_in("1")
    working_copies.restore(session)
    room = computers.room
    return Desk(
        session,
        WorkspaceManager(session, lambda: None),
        room.instructor,
        room.course,
        computers.assignment,
        session.person.number,
        lambda: refusal.enter_context(refusing(session.link)),
    )


async def leave_unsent(computers, leave):
    """Leave work behind as a killed app does, once its delayed writes are done."""
    with ExitStack() as refusal:
        desk = await sit_down(computers, refusal)
        await leave(desk)
        desk.workspaces.stop()
        for workspace in desk.workspaces.opened:
            workspace.buffers.by_name.clear()
        await desk.session.local_autosaves.flush()
        desk.session.sign_out()


async def list_unsent(session):
    return await UnsentWork(session).load(list_stranded_work(session))


async def discard_stranded_work(computers, session, labels):
    tracker = LocalWorkTracker(session, WorkspaceManager(session, lambda: None))
    assert (await tracker.save()).unsent
    assert markers(computers)
    items = await list_unsent(session)
    assert [item.what for item in items if TYPED in item.text] == labels
    await UnsentWork(session).discard(items)
    assert (await tracker.scan()).is_synced
    assert markers(computers) == []


async def return_to_desk(computers):
    desk = await sit_down(computers, None)
    tracker = LocalWorkTracker(desk.session, desk.workspaces)
    await tracker.recover()
    work = await tracker.save()
    desk.workspaces.stop()
    return desk, work


@async_test
async def test_the_marker_is_in_place_before_the_work_is_written(computers):
    seen = []

    def watch(write_file):
        def watched(*arguments):
            seen.append(len(markers(computers)))
            write_file(*arguments)

        return watched

    workspace = await computers.open("1")
    workspace.buffers.edit("new.py", TYPED)
    with patch.object(working_copies, "replace_file", watch(working_copies.replace_file)):
        await workspace.buffers.flush()
    await workspace.sync()
    with patch.object(local_autosaves, "_write_file", watch(local_autosaves._write_file)):
        await workspace.session.local_autosaves.save("unsent-quiz/1", SavedText(TYPED))
    assert seen == [1, 1]


@async_test
async def test_work_that_the_node_has_is_not_marked_although_it_is_not_durable(computers):
    desk = await sit_down(computers, None)
    desk.refuse = lambda: None
    with patch.object(AutosaveSlot, "save", return_value=False):
        await leave_typed_answer(desk)
        await STUDENTS_WORK[AutosaveKind.WORKSPACE](desk)
        work = await LocalWorkTracker(desk.session, desk.workspaces).save()
        desk.workspaces.stop()
    sweep(computers)
    assert not work.is_synced
    assert not work.is_stalled
    assert markers(computers) == []


@pytest.mark.parametrize("kind", [AutosaveKind.TYPED_ANSWER, AutosaveKind.WORKSPACE])
@async_test
async def test_leaving_does_not_wait_for_a_stopped_service(computers, kind):
    desk = await sit_down(computers, None)
    workspace = await open_workspace(desk)
    answer = desk.workspaces.typed_answer(desk.assignment)
    await answer.load()
    if kind is AutosaveKind.WORKSPACE:
        workspace.buffers.edit("new.py", TYPED)
    else:
        answer.edit(TYPED)
    desk.workspaces.stop()
    link = desk.session.link
    with (
        patch.object(type(link), "connected", False),
        patch.object(link, "call", side_effect=NodeUnreachableError("Stopped")) as call,
    ):
        work = await LocalWorkTracker(desk.session, desk.workspaces).save()
        await desk.workspaces.suspend()
    call.assert_not_called()
    assert work.is_stalled
    assert len(markers(computers)) == 1


@async_test
async def test_a_file_saved_after_the_app_was_killed_is_marked_at_the_sign_in_form(computers):
    workspace = await computers.open("1")
    write(workspace.folder.path, {"main.py": TYPED})
    sweep(computers)
    assert len(markers(computers)) == 1
    await return_to_desk(computers)
    assert markers(computers) == []
    assert contents(await computers.open("2"))["main.py"] == TYPED


@pytest.mark.parametrize(("name", "count"), [("main.py", 1), (".git/HEAD", 0), ("__pycache__/a.pyc", 0)])
@async_test
async def test_edits_that_an_earlier_release_encrypted_are_marked_once(computers, name, count):
    workspace = await computers.open("1")
    await save(workspace, {})
    write(workspace.folder.path, {name: TYPED})
    computers.sweep("1")
    (sent,) = computers.folder.glob("1/vault/*/*/sent")
    sent.unlink()
    sweep(computers)
    assert len(markers(computers)) == count
    for marker in markers(computers):  # as when IT releases it
        marker.path.unlink()
    sweep(computers)
    assert markers(computers) == []


@async_test
async def test_autosaves_of_an_earlier_release_are_marked_when_their_owner_signs_in(computers):
    await leave_unsent(computers, leave_typed_answer)
    (marker,) = markers(computers)
    marker.path.rename(marker.path.with_name(marker.path.name + "stale"))
    session = await computers.sign_in("1")
    await session.local_autosaves.save("form/reply", SavedText("Half a message"))
    await session.local_autosaves.list_work()
    assert markers(computers) == [marker]


@pytest.mark.parametrize("kind", RETRIED_KINDS)
@pytest.mark.parametrize("is_erased", [False, True])
@async_test
async def test_what_a_killed_app_left_is_sent_unless_it_has_been_erased(computers, kind, is_erased):
    room = computers.room
    await computers.upload({"first.txt": "Something to erase"})
    await leave_unsent(computers, STUDENTS_WORK[kind])
    assert markers(computers)
    if is_erased:
        student = room.students[0].person.number
        content = await erasure.find_personal_content(room.admin, person=student)
        await erasure.erase(room.admin, entries=content.own, reason="Asked", person=student)
    desk, work = await return_to_desk(computers)
    assert work.is_synced
    assert markers(computers) == []

    elsewhere = await computers.open("2")
    answer = WorkspaceManager(elsewhere.session, lambda: None).typed_answer(desk.assignment)
    await answer.load()
    answer.stop()
    saves = await read_values(elsewhere.session, AttemptAnswers.TOPIC, 0, author=desk.student)
    has_arrived = bool(saves) or TYPED in (answer.answer.text, *contents(elsewhere).values())
    assert has_arrived != (is_erased and kind.value.is_erasable)


@async_test
async def test_an_erasure_covers_the_edits_that_a_stopped_service_never_saw(computers):
    room = computers.room
    workspace = await computers.open("1")
    write(workspace.folder.path, {"main.py": TYPED, "new.py": TYPED})
    (later,) = write(workspace.folder.path, {"later.py": "Written after the erasure"})
    os.utime(later, (time.time() + 600,) * 2)
    sweep(computers)
    student = workspace.session.person.number
    content = await erasure.find_personal_content(room.admin, person=student)
    await erasure.erase(room.admin, entries=content.own, reason="Asked", person=student)
    await return_to_desk(computers)
    assert contents(await computers.open("2")) == STARTER | {"later.py": "Written after the erasure"}


@async_test
async def test_only_her_own_erasure_empties_her_open_workspace(computers):
    room = computers.room
    workspace = await computers.open("1")
    await submit_source(room.students[1], room.assignment, "essay.txt", "An essay")
    write(workspace.folder.path, {"main.py": TYPED, "new.py": TYPED})
    await workspace.sync(checkpoint=True)

    async def erase(student):
        content = await erasure.find_personal_content(room.admin, person=student)
        await erasure.erase(room.admin, entries=content.own, reason="Asked", person=student)

    await erase(room.students[1].person.number)
    await workspace.sync()
    assert contents(workspace)["new.py"] == TYPED

    await erase(workspace.session.person.number)
    later = {"later.py": "Written after the erasure"}
    (path,) = write(workspace.folder.path, later)
    os.utime(path, (time.time() + 600,) * 2)
    await workspace.sync(checkpoint=True)
    assert contents(workspace) == later
    assert contents(await computers.open("2")) == STARTER | later


@async_test
async def test_an_erasure_covers_the_other_kinds_as_declared(computers):
    room = computers.room
    teacher = room.instructor
    await computers.upload({"first.txt": "Something to erase"})
    await leave_unsent(computers, STUDENTS_WORK[AutosaveKind.UPLOAD])
    desk = await sit_down(computers, None)
    await STAFF_WORK[AutosaveKind.ANNOTATIONS](replace(desk, session=teacher, refuse=lambda: None))
    comment_types = {AutosaveKind.TERM_DRAFT: TermDraft, AutosaveKind.TUTOR_COMMENT: TutorComment}
    for record_type in comment_types.values():
        comments = DraftStore(teacher, record_type, room.course, 1)
        await comments.load()
        comments.edit(desk.student, ReportText(comment=TYPED))
    register = await load_register(teacher, course=room.course)
    sheet = blank_sheet(register, LessonKey(await school_today(teacher)))
    autosave_sheet(teacher, room.course, sheet.with_marks({desk.student: Mark.LATE}))

    content = await erasure.find_personal_content(room.admin, person=desk.student)
    await erasure.erase(room.admin, entries=content.own, reason="Asked", person=desk.student)

    has_survived = {AutosaveKind.UPLOAD: False}
    (upload,) = await submit.list_pending_uploads(desk.session)
    with suppress(CommandRejectedError):
        await desk.session.wait_for_outcome(await submit.resume_upload(desk.session, upload=upload), "")
        has_survived[AutosaveKind.UPLOAD] = True
    annotations = AnnotationStore(teacher, desk.assignment)
    await annotations.load(desk.student)
    has_survived[AutosaveKind.ANNOTATIONS] = bool(annotations.annotations(desk.student))
    for kind, record_type in comment_types.items():
        comments = DraftStore(teacher, record_type, room.course, 1)
        await comments.load()
        has_survived[kind] = comments.text(desk.student) is not None
    (sheet,) = (await load_unsaved_sheets(teacher, await load_register(teacher, course=room.course))).values()
    has_survived[AutosaveKind.ATTENDANCE_SHEET] = bool(sheet.changes)

    kinds = {kind for kind in AutosaveKind if kind.value.is_erasable or kind.value.sender}
    assert has_survived == {kind: not kind.value.is_erasable for kind in kinds.difference(RETRIED_KINDS)}


@async_test
async def test_work_for_an_unpublished_assignment_can_be_read_and_discarded(computers):
    room = computers.room
    kinds = AutosaveKind.TYPED_ANSWER, AutosaveKind.UPLOAD
    with ExitStack() as refusal:
        desk = await sit_down(computers, refusal)
        for kind in kinds:
            await STUDENTS_WORK[kind](desk)
            desk.workspaces.stop()
        assert await list_unsent(desk.session) == [], "it can still be sent"
    await unpublish(room.instructor, desk.assignment)
    tracker = LocalWorkTracker(desk.session, desk.workspaces)
    await desk.workspaces.typed_answer(desk.assignment).sync()
    assert (await tracker.scan()).is_stalled

    items = await list_unsent(desk.session)
    assert {item.what for item in items} == {kind.value.label for kind in kinds}
    assert all(TYPED in item.text or "essay.txt" in item.text for item in items)
    await UnsentWork(desk.session).discard(items)
    assert (await tracker.scan()).unsent == ()
    assert markers(computers) == []

    other = desk.workspaces.typed_answer(room.assignment)
    await other.load()
    other.edit("Healthy typing")
    assert not tracker.work.is_stalled
    desk.workspaces.stop()


@async_test
async def test_unwritten_code_and_a_synced_answer_of_an_assignment_that_has_gone_can_be_discarded(computers):
    session = await computers.sign_in("1")
    gone = computers.assignment + 1
    code = UnwrittenCode((UnwrittenFile("new.py", TYPED, None),))
    await session.local_autosaves.save(f"unwritten-code/{gone}", code)
    await session.local_autosaves.save(f"answer/{gone}", LocalAnswer(TypedAnswer(TYPED), True, 0))
    await discard_stranded_work(computers, session, ["Typed answer", "Code"])


@async_test
async def test_a_teacher_who_has_lost_a_course_can_read_and_discard_his_unsent_work(computers):
    room = computers.room
    teacher = room.instructor
    desk = replace(await sit_down(computers, None), session=teacher, refuse=lambda: None)
    for leave in STAFF_WORK.values():
        await leave(desk)
    assert await list_unsent(teacher) == [], "it can still be sent"
    colleague = await add_colleague(room)
    await set_staff(colleague, course=room.course, people=[colleague.person.number])
    await discard_stranded_work(computers, teacher, [kind.value.label for kind in STAFF_WORK])


@async_test
async def test_a_workspace_syncs_by_itself_once_a_disk_that_was_full_at_sign_in_has_room(computers):
    workspace = await computers.open("1")
    write(workspace.folder.path, {"main.py": TYPED})
    sweep(computers)
    desk = await sit_down(computers, None)
    with patch.object(workspaces, "upload_files", side_effect=NodeRequestError("full", "The disk is full.")):
        await LocalWorkTracker(desk.session, desk.workspaces).recover()
        assert markers(computers)
    await eventually(lambda: not markers(computers))
    desk.workspaces.stop()
    assert contents(await computers.open("2"))["main.py"] == TYPED
