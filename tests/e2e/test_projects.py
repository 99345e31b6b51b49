"""Project folders on a real node: submitted, graded, returned and handed out."""

import asyncio
import os
from pathlib import Path

from lms_desktop import verify
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.grading import bulk, grading, returns
from lms_desktop.client.work import claims, mywork, receipts, submit
from lms_desktop.client.work.assignment import assignment_page, take_copy
from lms_desktop.trust.receipts import MAX_FILES, FileReceipt
from tests.client.folders import write_tree
from tests.e2e.lab import Classroom, hand_in, new_assignment


def read_tree(root: Path) -> dict[Path, bytes]:
    return {path.relative_to(root): path.read_bytes() for path in root.rglob("*") if path.is_file()}


def test_a_project_of_2000_files_is_submitted_verified_and_saved(room: Classroom, tmp_path: Path) -> None:
    # 1,000,000 bytes of content, so that the file list crosses a chunk boundary.
    project = write_tree(tmp_path / "game", {f"part{n % 40}/file{n}.py": f"{n:500}" for n in range(2000)})
    student, assignment, saved = room.students[0], room.assignment, tmp_path / "receipt.pdf"

    async def run() -> Path:
        await hand_in(student, assignment, project)
        (version,) = (await assignment_page(student, assignment=assignment)).versions
        receipt = await receipts.receipt(student, version=version)
        saved.write_bytes(await receipts.receipt_pdf(student, receipt=receipt))
        assert (await submit.check(student, assignment=assignment, paths=[project])).identical
        pieces = (await mywork.my_work(student)).pieces
        await mywork.save_list(student, pieces=pieces, destination=tmp_path / "list.csv")
        grader = await grading.grading_room(room.instructor, assignment=assignment)
        assert len(grader.files[version.submission]) == 2000
        return (await bulk.download_work(room.instructor, assignment=assignment, folder=tmp_path)).folder

    (copy,) = asyncio.run(run()).glob("*/game")
    assert read_tree(copy) == read_tree(project)
    assert (tmp_path / "list.csv").read_bytes().count(b".py") == 2000
    last, data = project / "part9" / "file969.py", room.school.seats[0].data
    assert verify.main([str(saved), "--file", str(last), "--data", str(data)]) == verify.TRUE


def test_lost_work_is_recognised_without_its_file_list(room: Classroom, tmp_path: Path) -> None:
    project = write_tree(tmp_path / "game", {f"{n}.py": f"{n}" for n in range(MAX_FILES + 1)})

    async def run() -> None:
        student = room.students[0]
        await hand_in(student, room.assignment, project)
        (version,) = (await assignment_page(student, assignment=room.assignment)).versions
        _safe, raw, details = await receipts.receipt_of(student, version)
        assert not FileReceipt.parse(raw).files
        await claims.keep_proof(student, raw)
        files = (await submit.open_version(student, version=version)).files
        assert await claims.nonce_of(student, files) == details.nonce
        assert await claims.nonce_of(student, (*files[1:], WorkFile("new.py", 1, bytes(32)))) is None

    asyncio.run(run())


def test_a_folder_replaces_its_files_that_were_submitted_alone(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        student, project = room.students[0], write_tree(tmp_path / "game", "src/main.py notes.txt")
        await hand_in(student, room.assignment, project / "src")
        write_tree(project, {"src/main.py": "fixed"})
        checked = await submit.check(student, assignment=room.assignment, paths=[project])
        assert (checked.changed, checked.dropped, checked.ambiguous) == (("game/src/main.py",), (), ())

    asyncio.run(run())


def test_returned_files_are_added_and_replace_only_by_name(room: Classroom, tmp_path: Path) -> None:
    staff, assignment = room.instructor, room.assignment

    async def run() -> None:
        await hand_in(room.students[0], assignment, write_tree(tmp_path / "work", "a.py b.py"))
        login = room.students[0].person.login
        batches = (
            {"a.py": "one", "b.py": "two"},
            {"c.py": "two", "__pycache__/a.pyc": "x"},
            {"a.py": "three"},
        )
        for number, files in enumerate(batches):
            write_tree(tmp_path / str(number) / f"Student ({login})", files)
        previews = [
            await returns.preview_returns(staff, assignment=assignment, path=tmp_path / str(number))
            for number in range(len(batches))
        ]
        for preview in previews:
            assert await returns.return_all(staff, preview=preview) == returns.ReturnedAll(1, ())
        rows = (await grading.grading_room(staff, assignment=assignment)).rows
        (returned,) = [row.value.returned for row in rows if row.value and row.value.returned]
        stored = await returns.open_returned(staff, returned)
        contents = {file.name: await stored.read(file) for file in stored.files}
        assert contents == {"a.py": b"three", "b.py": b"two", "c.py": b"two"}

    asyncio.run(run())


def test_project_settings_are_not_reported_as_duplicates(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        project = write_tree(tmp_path / "p", ".classpath gradlew Assets/A.cs.meta Assets/A.cs")
        for student in room.students:
            await hand_in(student, room.assignment, project)
        grader = await grading.grading_room(room.instructor, assignment=room.assignment)
        assert [same.own.name for same in grading.SameFiles(grader).of(grader.rows[0])] == ["p/Assets/A.cs"]

    asyncio.run(run())


def test_starter_files_keep_empty_folders_and_executable_bits(room: Classroom, tmp_path: Path) -> None:
    starter = write_tree(tmp_path / "lab", "main.py check.sh Helper.class .git/HEAD")
    (starter / "results" / "plots").mkdir(parents=True)
    (starter / "check.sh").chmod(0o755)

    async def run() -> Path:
        assignment = await new_assignment(room, paths=[starter])
        return await take_copy(room.students[0], assignment=assignment, where=tmp_path) / "lab"

    copy = asyncio.run(run())
    assert {path.name for path in copy.iterdir()} == {"main.py", "check.sh", "Helper.class", "results"}
    assert (copy / "results" / "plots").is_dir()
    if os.name == "posix":
        assert [os.access(copy / name, os.X_OK) for name in ("check.sh", "main.py")] == [True, False]
