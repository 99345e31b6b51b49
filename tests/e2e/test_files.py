"""Hand-ins of several files of any kind, on a real node: as they were made, each alone, and one replaced."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop import verify
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.files import StoredFiles
from lms_desktop.client.grading import bulk, grading, returns
from lms_desktop.client.grading.grading import SameFiles
from lms_desktop.client.session import Session
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.protocol.local import ItemState
from lms_desktop.trust.sealing import CHUNK_BYTES
from tests.e2e.lab import Classroom, new_assignment


def game(folder: Path, own: bytes = b"mine") -> dict[str, bytes]:
    """A small project below `folder`; one of its files lies in two chunks."""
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


async def contents(work: StoredFiles) -> dict[str, bytes]:
    """Every file, the last first, so that none is found by the one before it."""
    return {file.name: await work.read(file) for file in reversed(work.files)}


async def hand_in(session: Session, assignment: int, checked: submit.CheckedWork) -> StoredFiles:
    """Hand in what was checked; the version that counts then."""
    item = await submit.submit(session, assignment=assignment, checked=checked)
    await submit.follow(session, item=item, until=ItemState.ACCEPTED)
    page = await assignment_page(session, assignment=assignment)
    assert page.standing is not None
    return await submit.open_version(session, version=page.standing)


def test_a_folder_goes_in_and_one_file_of_it_is_replaced(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        student, assignment, files = room.students[0], await new_assignment(room), game(tmp_path)
        checked = await submit.check(student, assignment=assignment, paths=[tmp_path / "game"])
        assert await contents(await hand_in(student, assignment, checked)) == files
        assert (await submit.check(student, assignment=assignment, paths=[tmp_path / "game"])).identical

        (tmp_path / "game" / "main.py").write_bytes(b"print('better')")
        await asyncio.to_thread((tmp_path / "game" / "own.txt").unlink)
        less = await submit.check(student, assignment=assignment, paths=[tmp_path / "game"])
        assert [file.name for file in less.dropped] == ["game/own.txt"]
        assert less.changed == ("game/main.py",)
        page = await assignment_page(student, assignment=assignment)
        assert page.standing is not None
        whole = await submit.keep_others(
            student, version=page.standing, checked=less, folder=tmp_path / "game"
        )
        assert not whole.dropped
        newer = await hand_in(student, assignment, whole)
        assert await contents(newer) == files | {"game/main.py": b"print('better')"}

        page = await assignment_page(student, assignment=assignment)
        receipt = await receipts.receipt(student, version=page.versions[0])
        assert receipt.details.files == newer.files
        saved = tmp_path / "receipt.pdf"
        saved.write_bytes(await receipts.receipt_pdf(student, receipt=receipt))
        for name, status in (("game/main.py", verify.TRUE), ("receipt.pdf", verify.FALSE)):
            words = [str(saved), "--file", str(tmp_path / name), "--data", str(room.school.seats[0].data)]
            assert await asyncio.to_thread(verify.main, words) == status

    asyncio.run(run())


def test_work_of_many_files_is_saved_written_on_and_comes_back_by_its_names(
    room: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        staff, given = room.instructor, tmp_path / "given"
        game(given)
        assignment = await new_assignment(room, paths=[given / "game" / "data"])
        for number, student in enumerate(room.students):
            own = tmp_path / str(number)
            game(own, own=b"of %d" % number)
            checked = await submit.check(student, assignment=assignment, paths=[own / "game"])
            assert checked.untouched == ("game/data/level.bin",)
            await hand_in(student, assignment, checked)
        found = await grading.grading_room(staff, assignment=assignment)
        alike = SameFiles(found)
        first, second = (row for row in found.rows if row.counting is not None)
        same = {each.own.name: each.others for each in alike.of(first)}
        assert list(same) == ["game/main.py"], "what the assignment brought along is no news"
        assert [(row.student, file.name) for row, file in same["game/main.py"]] == [
            (second.student, "game/main.py")
        ]

        done = await bulk.download_work(staff, assignment=assignment, folder=tmp_path / "saved")
        assert (done.written, done.failed) == (8, ())
        (copy,) = (path for path in done.folder.glob("*/game/main.py") if f"({first.login})" in str(path))
        copy.write_bytes(b"print('hello')  # say whom")
        (copy.parent / "notes.md").write_bytes(b"See line 1.")
        preview = await returns.preview_returns(staff, assignment=assignment, path=done.folder)
        assert await returns.return_all(staff, preview=preview) == returns.ReturnedAll(1, ())
        await preview.close()
        row = next(
            row
            for row in (await grading.grading_room(staff, assignment=assignment)).rows
            if row.student == first.student
        )
        assert row.written is not None
        assert row.written.returned is not None
        assert await contents(await returns.open_returned(staff, row.written.returned)) == {
            "game/main.py": b"print('hello')  # say whom",
            "game/notes.md": b"See line 1.",
        }

    asyncio.run(run())


def test_more_than_fits_is_told_and_nothing_is_sent(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        student, large = room.students[0], []
        for number in range(2):
            path = tmp_path / f"{number}.mov"
            with path.open("wb") as file:
                file.truncate(12_000_000)
            large.append(path)
        with pytest.raises(BadInput, match=r"24\.0 MB together, more than the limit of 20 MB"):
            await submit.check(student, assignment=room.assignment, paths=large)

    asyncio.run(run())
