"""Project folders on a real node: submission, grading, returned files and starter files."""

import asyncio
import os
import zipfile
from pathlib import Path

from lms_desktop.cli import verify
from lms_desktop.client.courses import course
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.grading.duplicates import DuplicateIndex, load_distributed_files
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import bulk_download, returned_files
from lms_desktop.client.submissions import claims, my_submissions, receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.trust.receipts import MAX_FILES, FileReceipt
from tests.client.folders import write_tree
from tests.e2e.lab import Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test


def read_tree(root: Path) -> dict[Path, bytes]:
    return {path.relative_to(root): path.read_bytes() for path in root.rglob("*") if path.is_file()}


@async_test
async def test_a_project_of_2000_files_is_submitted_verified_and_saved(
    classroom: Classroom, tmp_path: Path
) -> None:
    # 1,000,000 bytes of content, so that the file list crosses a chunk boundary.
    project = write_tree(tmp_path / "game", {f"part{n % 40}/file{n}.py": f"{n:500}" for n in range(2000)})
    student, assignment, saved = classroom.students[0], classroom.assignment, tmp_path / "receipt.pdf"
    await submit_file(student, assignment, project)
    (version,) = (await load_assignment_details(student, assignment=assignment)).versions
    receipt = await receipts.load_receipt(student, version=version)
    saved.write_bytes(await receipts.render_receipt_pdf(student, receipt=receipt))
    assert (await submit.prepare_submission(student, assignment=assignment, paths=[project])).is_unchanged
    entries = (await my_submissions.load_submission_history(student)).entries
    await my_submissions.export_history_csv(student, entries=entries, destination=tmp_path / "list.csv")
    grading_list = await load_grading_list(classroom.instructor, assignment=assignment)
    assert len(grading_list.files[version.submission]) == 2000
    download = await bulk_download.download_submissions(
        classroom.instructor, assignment=assignment, folder=tmp_path
    )
    (copy,) = download.folder.glob("*/game")
    assert read_tree(copy) == read_tree(project)
    assert (tmp_path / "list.csv").read_bytes().count(b".py") == 2000
    last, data = project / "part9" / "file969.py", classroom.school.nodes[0].data
    arguments = [str(saved), "--file", str(last), "--data", str(data)]
    assert await asyncio.to_thread(verify.main, arguments) == verify.EXIT_VALID


@async_test
async def test_lost_work_is_recognised_without_its_file_list(classroom: Classroom, tmp_path: Path) -> None:
    project = write_tree(tmp_path / "game", {f"{n}.py": f"{n}" for n in range(MAX_FILES + 1)})

    student = classroom.students[0]
    await submit_file(student, classroom.assignment, project)
    (version,) = (await load_assignment_details(student, assignment=classroom.assignment)).versions
    _is_durable, raw, details = await receipts.fetch_raw_receipt(student, version)
    assert not FileReceipt.parse(raw).files
    await claims.save_claim_nonce(student, raw)
    files = (await submit.open_own_submission(student, version=version)).files
    assert await claims.find_claim_nonce(student, files) == details.nonce
    assert await claims.find_claim_nonce(student, (*files[1:], FileEntry("new.py", 1, bytes(32)))) is None


@async_test
async def test_a_folder_replaces_its_files_that_were_submitted_alone(
    classroom: Classroom, tmp_path: Path
) -> None:
    student, project = classroom.students[0], write_tree(tmp_path / "game", "src/main.py notes.txt")
    await submit_file(student, classroom.assignment, project / "src")
    write_tree(project, {"src/main.py": "fixed"})
    prepared = await submit.prepare_submission(student, assignment=classroom.assignment, paths=[project])
    assert (prepared.changed, prepared.removed, prepared.ambiguous) == (("game/src/main.py",), (), ())


@async_test
async def test_returned_files_are_added_and_replace_only_by_name(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, assignment = classroom.instructor, classroom.assignment

    await submit_file(classroom.students[0], assignment, write_tree(tmp_path / "work", "a.py b.py"))
    username = classroom.students[0].person.username
    batches = (
        {"a.py": "one", "b.py": "two"},
        {"c.py": "two", "__pycache__/a.pyc": "x"},
        {"a.py": "three"},
    )
    for number, files in enumerate(batches):
        write_tree(tmp_path / str(number) / f"Student ({username})", files)
    previews = [
        await returned_files.preview_returns(staff, assignment=assignment, path=tmp_path / str(number))
        for number in range(len(batches))
    ]
    for preview in previews:
        assert await returned_files.return_matched_files(
            staff, preview=preview
        ) == returned_files.BulkReturnResult(1, ())
    rows = (await load_grading_list(staff, assignment=assignment)).rows
    (returned,) = [
        row.latest_grade.returned for row in rows if row.latest_grade and row.latest_grade.returned
    ]
    stored = await open_returned_files(staff, returned)
    contents = {file.name: await stored.read(file) for file in stored.files}
    assert contents == {"a.py": b"three", "b.py": b"two", "c.py": b"two"}


@async_test
async def test_project_settings_are_not_reported_as_duplicates(classroom: Classroom, tmp_path: Path) -> None:
    project = write_tree(tmp_path / "p", ".classpath gradlew Assets/A.cs.meta Assets/A.cs")
    for student in classroom.students:
        await submit_file(student, classroom.assignment, project)
    grading_list = await load_grading_list(classroom.instructor, assignment=classroom.assignment)
    assert [
        duplicate.own.name for duplicate in DuplicateIndex(grading_list).find_duplicates(grading_list.rows[0])
    ] == ["p/Assets/A.cs"]
    unpacked = next(iter(grading_list.files.values()))
    assert DuplicateIndex(grading_list, unpacked).find_duplicates(grading_list.rows[0]) == ()


@async_test
async def test_starter_files_keep_empty_folders_and_executable_bits(
    classroom: Classroom, tmp_path: Path
) -> None:
    starter = write_tree(tmp_path / "lab", "main.py check.sh Helper.class .git/HEAD")
    (starter / "results" / "plots").mkdir(parents=True)
    (starter / "check.sh").chmod(0o755)
    assignment = await new_assignment(classroom, paths=[starter])
    workspace = Workspace(classroom.students[0], await get_assignment(classroom.instructor, assignment))
    await workspace.open()
    assert "lab/Helper.class" in workspace.listing.files
    copy = workspace.folder.path / "lab"
    assert {path.name for path in copy.iterdir()} == {"main.py", "check.sh", "Helper.class", "results"}
    assert (copy / "results" / "plots").is_dir()
    if os.name == "posix":
        assert [os.access(copy / name, os.X_OK) for name in ("check.sh", "main.py")] == [True, False]


@async_test
async def test_starter_files_of_earlier_revisions_are_not_duplicates(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, project = classroom.instructor, tmp_path / "p"
    project.mkdir()
    for name in ("plain.py", "zipped.py", "latest.py", "copied.py"):
        (project / name).write_text(f"# {name}")
    with zipfile.ZipFile(tmp_path / "starter.zip", "w") as archive:
        archive.write(project / "zipped.py", "zipped.py")
    assignment = await new_assignment(classroom, paths=[project / "plain.py", tmp_path / "starter.zip"])
    row = await course.get_assignment(staff, assignment)
    await course.edit_assignment(
        staff,
        assignment=assignment,
        replaces=row.revision,
        content=row.content,
        paths=[project / "latest.py"],
    )
    for student in classroom.students:
        await submit_file(student, assignment, project)
    grading_list = await load_grading_list(staff, assignment=assignment)
    index = DuplicateIndex(grading_list, await load_distributed_files(staff, assignment))
    assert [duplicate.own.name for duplicate in index.find_duplicates(grading_list.rows[0])] == [
        "p/copied.py"
    ]
