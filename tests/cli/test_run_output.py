"""Graders outside the app start without the files that a student's Run wrote, as the app's tests do."""

import asyncio
import json
from pathlib import Path

from lms_desktop.cli import autograde
from lms_desktop.client.grading.offline.bulk_download import download_submissions
from lms_desktop.client.grading.offline.returned_files import preview_returns
from lms_desktop.client.programming.projects import WorkspaceProject
from tests.e2e.lab import COURSE
from tests.e2e.workspaces.computers import Computers, set_up_computers
from tests.support.courses.runs import APPEND, HeadlessEditor
from tests.support.courses.workspaces import write
from tests.support.shell import Shell, read_csv

PROGRAM = f"{APPEND}print(open('data.txt').read())\nopen('data.txt', 'w').write('used')\n"


async def run_and_collect(shell: Shell, folder: Path) -> Computers:
    computers = await set_up_computers(shell.room, folder)
    workspace = await computers.open("1")
    await HeadlessEditor(WorkspaceProject(workspace)).run(PROGRAM)
    await workspace.sync(wait_s=10)
    await computers.collect()
    return computers


def read_folder(folder: Path) -> dict[str, str]:
    return {path.name: path.read_text() for path in folder.iterdir()}


def passes_autograde(submissions: Path) -> bool:
    write(Path("cases"), {"first.in": "", "first.out": "7\n1 2 3"})
    assert autograde.main(["cases", str(submissions), "--json", "out.json"]) == 0
    return list(json.loads(Path("out.json").read_text()).values()) == [{"first": "passed"}]


def test_autograde_starts_afresh_although_the_teachers_download_has_every_file(shell: Shell, tmp_path: Path):
    assignment = asyncio.run(run_and_collect(shell, tmp_path)).assignment
    staff = shell.room.instructor
    done = asyncio.run(download_submissions(staff, assignment=assignment, folder=tmp_path / "saved"))
    (saved,) = done.submissions
    assert read_folder(saved.folder) == {"main.py": PROGRAM, "data.txt": "used", "scores.txt": "7 "}
    assert passes_autograde(done.folder)
    preview = asyncio.run(preview_returns(staff, assignment=assignment, path=done.folder))
    assert {line.name.rpartition("/")[2] for line in preview.lines} == set(read_folder(saved.folder))

    (done.folder / ".run-output.json").write_text("{")
    assert autograde.main(["cases", str(done.folder)]) == 2


def test_another_grader_gets_the_files_that_tests_start_with(shell: Shell, tmp_path: Path):
    assignment = asyncio.run(run_and_collect(shell, tmp_path)).assignment
    command = f"grading download {COURSE.code} {assignment}"
    asyncio.run(download_submissions(shell.room.instructor, assignment=assignment, folder=Path("used")))
    for folder in ("new", "used"):
        result = shell.run(command, folder, user="instructor")
        (submission,) = result["submissions"]
        assert read_folder(Path(submission["folder"])) == {"main.py": PROGRAM, "data.txt": "1 2 3"}
        assert sorted(submission["files"]) == ["data.txt", "main.py"]
        assert sorted(submission["run_output"]) == ["data.txt", "scores.txt"]
        assert sum(bool(row["file"]) for row in read_csv(Path(result["folder"], "index.csv"))) == 2
        assert shell.run(command, folder, user="instructor")["written"] == 0
    assert passes_autograde(Path(result["folder"]))
