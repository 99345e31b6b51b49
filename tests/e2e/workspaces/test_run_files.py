"""The files that Run writes follow the student, and never change what tests and autograding find."""

import asyncio
import hashlib
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.grading.partners import update_team
from lms_desktop.client.programming.autograding import autograde_student
from lms_desktop.client.programming.copies import TeamSubmission
from lms_desktop.client.programming.projects import WorkspaceProject
from lms_desktop.client.programming.running import ProgramRunner
from lms_desktop.client.programming.suites import prepare_rubric, save_suite
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.client.submissions.submit import (
    add_previous_files,
    prepare_submission,
    submit_contents,
    submit_files,
)
from lms_desktop.client.workspaces import storage
from lms_desktop.client.workspaces.collecting import collect_work
from lms_desktop.client.workspaces.import_export import prepare_workspace_submission
from lms_desktop.client.workspaces.manager import WorkspaceManager
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.trust.receipts import FileEntry
from tests.e2e.lab import DAY_MS, Classroom
from tests.e2e.workspaces.computers import Computers, set_up_computers
from tests.support.async_tests import async_test
from tests.support.courses.runs import APPEND, HeadlessEditor
from tests.support.courses.workspaces import contents, save, write

CHANGE_STARTER = f"{APPEND}print(open('data.txt').read())\nopen('data.txt', 'w').write('used')\n"


@pytest.fixture
def computers(classroom: Classroom, tmp_path: Path) -> Computers:
    return asyncio.run(set_up_computers(classroom, tmp_path))


def edit(workspace: Workspace) -> HeadlessEditor:
    return HeadlessEditor(WorkspaceProject(workspace))


async def submit(workspace: Workspace) -> None:
    session = workspace.session
    prepared = await prepare_workspace_submission(workspace)
    item = await submit_files(session, assignment=workspace.row.assignment, prepared=prepared)
    await session.wait_for_outcome(item, "")


async def list_versions(workspace: Workspace) -> list[dict[str, bytes]]:
    session = workspace.session
    for item in await session.pending():
        await session.wait_for_outcome(item, "")
    states = [await storage.read_checkpoint(session, version) for version in await workspace.history()]
    return [
        {name: await storage.read_file(session, file) for name, file in state.by_name.items()}
        for state in states
    ]


async def passes_autograding(computers: Computers) -> bool:
    """Return whether the submitted CHANGE_STARTER prints what it does on its very first run."""
    staff = computers.room.instructor
    row = await get_assignment(staff, computers.assignment)
    suite = CodeTestSuite((CodeTest(CaseKind.OUTPUT, "first run", expected="7\n1 2 3", hidden=True),))
    await save_suite(staff, suite, row.content, course=row.course, assignment=row.assignment)
    grading_list = await load_grading_list(staff, assignment=row.assignment)
    rubric = await prepare_rubric(staff, suite, grading_list)
    student = next(each for each in grading_list.rows if each.username == "mia")
    with ProgramRunner(suite, lambda _text: None) as runner:
        (result,) = (await autograde_student(staff, runner, student, rubric)).results
    return result.passed


@async_test
async def test_high_scores_follow_the_student_but_tests_and_autograding_start_afresh(
    computers: Computers,
) -> None:
    first = await computers.open("1")
    await save(first, {".gitignore": "scores.txt"})
    await edit(first).run(CHANGE_STARTER)
    await first.sync(wait_s=10)
    second = await computers.open("2")
    editor = edit(second)
    await editor.run()
    assert (editor.output, editor.message) == ("7 7 \nused\n", "Saved scores.txt.")
    assert await editor.tested_data() == {".gitignore": b"scores.txt", "data.txt": b"1 2 3"}

    prepared = await prepare_workspace_submission(second)
    assert "scores.txt" in [entry.file.name for entry in prepared.files]
    await submit(second)
    assert await passes_autograding(computers)

    home = await computers.sign_in("home")
    paths = write(computers.folder / "uploads", {"notes.txt": "added at home"})
    prepared = await prepare_submission(home, assignment=computers.assignment, paths=paths)
    prepared = await add_previous_files(
        home, version=prepared.previous, prepared=prepared, folder=computers.folder
    )
    await home.wait_for_outcome(
        await submit_files(home, assignment=computers.assignment, prepared=prepared), ""
    )
    assert await passes_autograding(computers)


@async_test
async def test_playing_on_after_submitting_keeps_the_newer_scores(computers: Computers) -> None:
    workspace = await computers.open("1")
    editor = edit(workspace)
    await editor.run(CHANGE_STARTER)
    await submit(workspace)
    await editor.run()
    await workspace.open()
    assert await editor.data() == {"data.txt": b"used", "scores.txt": b"7 7 "}
    assert await editor.tested_data() == {"data.txt": b"1 2 3"}


@async_test
async def test_output_stays_output_when_it_is_uploaded_again_without_the_workspace(
    computers: Computers,
) -> None:
    """The web page and an exported folder both send plain files."""
    workspace = await computers.open("1")
    await edit(workspace).run(CHANGE_STARTER)
    await submit(workspace)
    await computers.upload(contents(workspace) | {"main.py": f"{CHANGE_STARTER}# edited at home"})
    assert await passes_autograding(computers)


@async_test
async def test_output_stays_output_in_a_workspace_that_continues_from_a_submission(
    computers: Computers,
) -> None:
    """As when the computer that has her workspace is off."""
    session = await computers.sign_in("off")
    output = {"data.txt": b"used", "scores.txt": b"7 "}
    files = [
        (FileEntry(name, len(data), hashlib.sha256(data).digest()), data)
        for name, data in (output | {"main.py": CHANGE_STARTER.encode()}).items()
    ]
    item = await submit_contents(
        session,
        computers.assignment,
        session.person.number,
        files,
        saved_at=await session.now_ms(),
        replaces=None,
        run_marks=[content_mark(name, data) for name, data in output.items()],
    )
    await session.wait_for_outcome(item, "")
    editor = edit(await computers.open("1"))
    assert await editor.data() == output
    assert await editor.tested_data() == {"data.txt": b"1 2 3"}


@async_test
async def test_tests_get_neither_version_of_output_from_two_computers(computers: Computers) -> None:
    workspaces = [await computers.open(name) for name in ("1", "2")]
    await save(
        workspaces[0], {"main.py": "import random\nopen('scores.txt', 'w').write(str(random.random()))"}
    )
    await workspaces[1].open()
    for workspace in workspaces:
        await edit(workspace).run()
        await workspace.sync(wait_s=10)
    await workspaces[0].open()
    assert len(workspaces[0].conflicts) == 1
    assert await edit(workspaces[0]).tested_data() == {"data.txt": b"1 2 3"}


@async_test
async def test_a_partner_tests_the_teams_work_as_autograding_does(computers: Computers) -> None:
    await computers.edit(allows_partners=True)
    workspace = await computers.open("1")
    await edit(workspace).run(CHANGE_STARTER)
    await submit(workspace)
    partner = computers.room.students[1]
    row = (await computers.preview()).row
    await update_team(computers.room.instructor, row, add=[partner.person.number])
    copy = await TeamSubmission(computers.assignment, row.current_submission).load(partner)
    assert await HeadlessEditor(copy.project).tested_data() == {"data.txt": b"1 2 3"}


@async_test
async def test_a_half_updated_school_is_told_that_output_is_not_kept(computers: Computers) -> None:
    workspace = await computers.open("1")
    editor = edit(workspace)
    session = workspace.session
    with patch.object(session, "rules_version", 3), patch.object(session, "refresh_settings"):
        await editor.run(CHANGE_STARTER)
        assert editor.message.startswith("The change to data.txt, scores.txt was not kept. This option")
        assert await editor.data() == {"data.txt": b"1 2 3"}
        await editor.type("mine.txt", "a")
        await editor.run("open('mine.txt', 'a').write('b')")
        assert editor.message == "Saved mine.txt."
        await submit(workspace)
    assert contents(await computers.open("2"))["mine.txt"] == "ab"


@async_test
async def test_collected_work_is_autograded_afresh_and_a_run_is_no_new_work(computers: Computers) -> None:
    workspace = await computers.open("1")
    editor = edit(workspace)
    await editor.run(CHANGE_STARTER)
    await workspace.sync(wait_s=10)
    assert (await computers.collect())["scores.txt"] == "7 "
    assert await passes_autograding(computers)
    await editor.run()
    await workspace.sync(wait_s=10)
    assert (await computers.preview()).skip_reason == "Already collected"


@async_test
async def test_a_run_after_the_due_date_neither_makes_saved_work_late_nor_adds_to_it(
    computers: Computers,
) -> None:
    """Otherwise a program that writes its input to a file would hand in an essay on time."""
    workspace = await computers.open("1")
    await save(workspace, {"main.py": CHANGE_STARTER}, checkpoint=True)
    # A later clock also dates the autosaves later, so only the checkpoint is in time.
    with patch.object(computers.room.instructor, "now_ms", return_value=workspace.row.content.due + DAY_MS):
        await edit(workspace).run()
        await workspace.sync(wait_s=10)
        work = await computers.preview()
    assert "scores.txt" in [file.entry.name for file in work.files]
    staff = computers.room.instructor
    await staff.wait_for_outcome(await collect_work(staff, work), "")
    stored = await open_submission(staff, version=(await computers.preview()).row.current_version)
    assert [file.name for file in stored.files] == ["main.py"]
    assert work.note == "Files that Run wrote after the due date are not collected"
    assert await passes_autograding(computers)


@async_test
async def test_tests_get_a_file_once_the_student_has_made_it_herself(computers: Computers) -> None:
    workspace = await computers.open("1")
    await edit(workspace).run(APPEND)
    workspace = await computers.open("1")  # after a power cut, before the file was synced
    editor = edit(workspace)
    assert "scores.txt" not in await editor.tested_data()
    await workspace.delete_file("scores.txt")
    await editor.type("scores.txt", "7 ")
    assert (await editor.tested_data())["scores.txt"] == b"7 "


@async_test
async def test_what_a_run_overwrites_is_in_the_history_which_further_runs_do_not_flood(
    computers: Computers,
) -> None:
    workspace = await computers.open("1")
    editor = edit(workspace)
    await editor.type("data.txt", "typed by hand")
    await editor.run("import random; open('data.txt', 'w').write(str(random.random()))")
    versions = await list_versions(workspace)
    assert versions[0]["data.txt"] == b"typed by hand"
    await editor.run()
    assert editor.message == "Saved data.txt."
    assert await list_versions(workspace) == versions


@async_test
async def test_a_file_is_not_overwritten_if_no_version_can_be_stored(
    computers: Computers, monkeypatch
) -> None:
    workspace = await computers.open("1")
    editor = edit(workspace)
    monkeypatch.setattr(storage, "save_checkpoint", AsyncMock(side_effect=NodeUnreachableError("off")))
    await editor.run("open('data.txt', 'w').write('new')")
    data = await editor.data()
    assert data.pop("data.txt") == b"1 2 3"
    assert list(data.values()) == [b"new"]


@async_test
async def test_typing_during_a_run_is_kept_beside_what_the_program_wrote(computers: Computers) -> None:
    editor = edit(await computers.open("1"))

    async def type_on() -> None:
        await editor.type("main.py", "print('next')")
        await editor.type("data.txt", "typed")

    await editor.run("open('data.txt', 'w').write('written'); input()", type_on)
    files = await editor.project.read_all()
    assert (files.pop("main.py"), files.pop("data.txt")) == (b"print('next')", b"typed")
    assert list(files.values()) == [b"written"]
    assert "The change to data.txt was not kept. It was edited while" in editor.message


@async_test
async def test_signing_out_during_a_run_syncs_its_files(computers: Computers) -> None:
    session = await computers.sign_in("1")
    manager = WorkspaceManager(session, lambda: None)
    await manager.open(computers.assignment)
    run = await edit(manager.opened[0]).start(f"{APPEND}input()")
    run.cancel()
    await manager.suspend()
    assert contents(await computers.open("2"))["scores.txt"] == "7 "
