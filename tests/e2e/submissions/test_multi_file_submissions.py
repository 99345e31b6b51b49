"""Submitting, replacing, downloading and returning multiple files on a real node."""

import asyncio
from pathlib import Path

import pytest
from pypdf import PdfReader

from lms_desktop.cli import verify
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.grading.duplicates import DuplicateIndex
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import bulk_download, returned_files
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.protocol.local import ItemState
from lms_desktop.trust.item_encryption import CHUNK_BYTES
from tests.e2e.lab import Classroom, new_assignment
from tests.support.async_tests import async_test


def write_project(folder: Path, own: bytes = b"mine") -> dict[str, bytes]:
    """Write a small project under `folder`. One file spans two chunks."""
    files = {
        "game/__init__.py": b"",
        "game/data/level.bin": bytes(range(256)) * (CHUNK_BYTES // 200),
        "game/main.py": b"print('hello')",
        "game/own.txt": own,
    }
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    return files


async def contents(stored: StoredFiles) -> dict[str, bytes]:
    """Read all files in reverse order, to exercise random access."""
    return {file.name: await stored.read(file) for file in reversed(stored.files)}


async def submit_and_open(
    session: Session, assignment: int, prepared: submit.PreparedSubmission
) -> StoredFiles:
    """Submit the files and open the resulting current version."""
    item = await submit.submit_files(session, assignment=assignment, prepared=prepared)
    await submit.wait_for_submission(session, item=item, until=ItemState.ACCEPTED)
    page = await load_assignment_details(session, assignment=assignment)
    assert page.current_version is not None
    return await submit.open_own_submission(session, version=page.current_version)


@async_test
async def test_folder_is_submitted_and_one_file_replaced(classroom: Classroom, tmp_path: Path) -> None:
    student, assignment, files = (
        classroom.students[0],
        await new_assignment(classroom),
        write_project(tmp_path),
    )
    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[tmp_path / "game"])
    assert await contents(await submit_and_open(student, assignment, prepared)) == files
    assert (
        await submit.prepare_submission(student, assignment=assignment, paths=[tmp_path / "game"])
    ).is_unchanged

    (tmp_path / "game" / "main.py").write_bytes(b"print('better')")
    await asyncio.to_thread((tmp_path / "game" / "own.txt").unlink)
    partial = await submit.prepare_submission(student, assignment=assignment, paths=[tmp_path / "game"])
    assert [file.name for file in partial.removed] == ["game/own.txt"]
    assert partial.changed == ("game/main.py",)
    page = await load_assignment_details(student, assignment=assignment)
    assert page.current_version is not None
    merged = await submit.add_previous_files(
        student, version=page.current_version, prepared=partial, folder=tmp_path / "game"
    )
    assert not merged.removed
    newer = await submit_and_open(student, assignment, merged)
    assert await contents(newer) == files | {"game/main.py": b"print('better')"}

    page = await load_assignment_details(student, assignment=assignment)
    receipt = await receipts.load_receipt(student, version=page.versions[0])
    assert receipt.details.files == newer.files
    saved = tmp_path / "receipt.pdf"
    saved.write_bytes(await receipts.render_receipt_pdf(student, receipt=receipt))
    printed = PdfReader(saved).pages[0].extract_text().split()
    assert set(newer.files[0].sha256.hex(" ", 8).split()) <= set(printed)
    for name, status in (("game/main.py", verify.EXIT_VALID), ("receipt.pdf", verify.EXIT_INVALID)):
        arguments = [
            str(saved),
            "--file",
            str(tmp_path / name),
            "--data",
            str(classroom.school.nodes[0].data),
        ]
        assert await asyncio.to_thread(verify.main, arguments) == status


@async_test
async def test_project_is_downloaded_annotated_and_returned_with_original_names(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, starter = classroom.instructor, tmp_path / "given"
    write_project(starter)
    assignment = await new_assignment(classroom, paths=[starter / "game" / "data"])
    for number, student in enumerate(classroom.students):
        own = tmp_path / str(number)
        write_project(own, own=b"of %d" % number)
        prepared = await submit.prepare_submission(student, assignment=assignment, paths=[own / "game"])
        assert prepared.unmodified_starter_files == ("game/data/level.bin",)
        await submit_and_open(student, assignment, prepared)
    grading_list = await load_grading_list(staff, assignment=assignment)
    index = DuplicateIndex(grading_list)
    first, second = (row for row in grading_list.rows if row.current_version is not None)
    duplicates = {duplicate.own.name: duplicate.others for duplicate in index.find_duplicates(first)}
    assert list(duplicates) == ["game/main.py"], "starter files are not duplicates"
    assert [(row.student, file.name) for row, file in duplicates["game/main.py"]] == [
        (second.student, "game/main.py")
    ]

    result = await bulk_download.download_submissions(staff, assignment=assignment, folder=tmp_path / "saved")
    assert (result.written, result.failed) == (8, ())
    (copy,) = (path for path in result.folder.glob("*/game/main.py") if f"({first.username})" in str(path))
    copy.write_bytes(b"print('hello')  # say whom")
    (copy.parent / "notes.md").write_bytes(b"See line 1.")
    preview = await returned_files.preview_returns(staff, assignment=assignment, path=result.folder)
    assert await returned_files.return_matched_files(
        staff, preview=preview
    ) == returned_files.BulkReturnResult(1, ())
    await preview.close()
    row = next(
        row
        for row in (await load_grading_list(staff, assignment=assignment)).rows
        if row.student == first.student
    )
    assert row.saved_grade is not None
    assert row.saved_grade.returned is not None
    assert await contents(await open_returned_files(staff, row.saved_grade.returned)) == {
        "game/main.py": b"print('hello')  # say whom",
        "game/notes.md": b"See line 1.",
    }


@async_test
async def test_oversized_submission_is_rejected(classroom: Classroom, tmp_path: Path) -> None:
    student, large = classroom.students[0], []
    for number in range(2):
        path = tmp_path / f"{number}.mov"
        with path.open("wb") as file:
            file.truncate(12_000_000)
        large.append(path)
    with pytest.raises(InvalidInputError, match=r"total 24\.0 MB\. The maximum is 20 MB"):
        await submit.prepare_submission(student, assignment=classroom.assignment, paths=large)
