"""Importing real files into the pile."""

import asyncio
import re
from io import BytesIO
from pathlib import Path

import pytest
from PIL import Image

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.importing import ScanImportReport, ScanProgress, import_scans
from lms_desktop.client.paper.pile import Pile
from lms_desktop.client.paper.print_runs import save_print_run
from lms_desktop.client.records import read_blob
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.school.paper.scans import StoredScan
from lms_desktop.school.records import list_records
from tests.e2e.paper.room import PaperRoom
from tests.support.async_tests import async_test
from tests.support.paper.paper import print_bubble_test
from tests.support.paper.scripts import page_jpeg


def write_pdf(path: Path, page_count: int) -> Path:
    first, *rest = (Image.open(BytesIO(page_jpeg(seed))) for seed in range(page_count))
    first.save(path, "PDF", save_all=True, append_images=rest)
    return path


async def import_files(room: PaperRoom, *paths: Path) -> ScanImportReport:
    return await import_scans(room.teacher, paths, course=room.course, assignment=room.assignment)


def unassigned_sources(pile: Pile) -> list[tuple[str, int]]:
    return [(page.scan.file_name, page.scan.index) for stack in pile.stacks for page in stack]


@async_test
async def test_files_are_imported_in_order_and_bad_ones_are_reported(room: PaperRoom, tmp_path: Path) -> None:
    scan = write_pdf(tmp_path / "scan.pdf", 3)
    photo = tmp_path / "photo.jpg"
    photo.write_bytes(page_jpeg(9))
    damaged = tmp_path / "damaged.pdf"
    damaged.write_bytes(b"%PDF-1.7\n")

    report = await import_files(room, scan, damaged, tmp_path / "gone.pdf", scan, photo)
    assert (report.added, report.known) == (4, 3)
    assert [error.location for error in report.failed] == ["damaged.pdf", "gone.pdf"]
    pile = await room.pile()
    assert unassigned_sources(pile) == [("scan.pdf", 0), ("scan.pdf", 1), ("scan.pdf", 2), ("photo.jpg", 0)]
    page = pile.stacks[0][0]
    thumbnail = Image.open(BytesIO(await read_blob(room.teacher, page.scan.thumbnail)))
    assert thumbnail.height < Image.open(BytesIO(await read_blob(room.teacher, page.scan.blob))).height


@async_test
async def test_a_damaged_page_is_reported_and_the_others_are_imported(
    room: PaperRoom, tmp_path: Path
) -> None:
    scan = write_pdf(tmp_path / "scan.pdf", 4)
    data = scan.read_bytes()
    second_page = re.findall(rb"\d+ 0 R", data[data.index(b"/Kids") :])[1]
    scan.write_bytes(data.replace(b" " + second_page, b" 0 0 R"))

    report = await import_files(room, scan)
    assert (report.added, report.unreadable) == (3, [("scan.pdf", 2)])
    assert unassigned_sources(await room.pile()) == [("scan.pdf", 0), ("scan.pdf", 2), ("scan.pdf", 3)]


@pytest.mark.slow
@async_test
async def test_a_thousand_pages_add_little_to_the_log(room: PaperRoom, tmp_path: Path) -> None:
    scan = tmp_path / "scan.pdf"
    blank = Image.new("L", (60, 85), "white")
    blank.save(scan, "PDF", save_all=True, append_images=999 * [blank])
    before = (await room.teacher.status()).applied
    assert (await import_files(room, scan)).added == 1_000
    assert len((await room.pile()).pages) == 1_000
    rows = await room.teacher.query(list_records, StoredScan.TYPE, 0, room.course)
    assert max(len(row.ciphertext) for row in rows) < 1_200
    assert (await import_files(room, scan)).known == 1_000
    assert (await room.teacher.status()).applied - before < 2_020


@async_test
async def test_an_interrupted_import_continues_without_duplicates(room: PaperRoom, tmp_path: Path) -> None:
    teacher = room.teacher
    scan = write_pdf(tmp_path / "scan.pdf", 6)

    def cancel_after_three(progress: ScanProgress) -> None:
        if progress.done == 3:
            task.cancel()

    task = asyncio.create_task(
        import_scans(
            teacher, [scan], course=room.course, assignment=room.assignment, on_progress=cancel_after_three
        )
    )
    with pytest.raises(asyncio.CancelledError):
        await task
    (node,) = room.classroom.school.nodes
    node.kill()
    await node.restart()
    await wait_for_voters((node,))
    await settle_outbox(teacher)
    pile = await room.pile()
    first, second, _third = pile.pages
    pile = await arranging.assign_pages(teacher, pile, [first], room.mia)
    pile = await arranging.discard_pages(teacher, pile, [second])
    await arranging.confirm_scripts(teacher, pile)

    report = await import_files(room, scan.rename(tmp_path / "new.pdf"))
    assert (report.added, report.known) == (3, 3)
    pile = await room.pile()
    assert unassigned_sources(pile) == [("scan.pdf", 2), ("new.pdf", 3), ("new.pdf", 4), ("new.pdf", 5)]
    assert [page.id for page in pile.discarded] == [second]
    assert await room.scripts() == {room.mia: [first]}


@async_test
async def test_each_sheet_of_a_shared_scan_is_imported_once(room: PaperRoom, tmp_path: Path) -> None:
    test = await asyncio.to_thread(print_bubble_test, 4, 2, answer_sheet=True, sheets_per_page=4)
    students = (room.mia, room.yusuf)
    await save_print_run(
        room.teacher, test.layout, course=room.course, assignment=room.assignment, students=students
    )
    scan = tmp_path / "scan.pdf"
    scan.write_bytes(test.copies)
    assert (await import_files(room, scan)).added == 2
    pile = await room.pile()
    (page,) = pile.students[room.yusuf].pages
    pile = await arranging.discard_pages(room.teacher, pile, [page.id])
    await arranging.delete_pages(room.teacher, pile, [page.id])

    report = await import_files(room, scan)
    assert (report.added, report.known) == (1, 1)
    pile = await room.pile()
    assert [len(pile.students[student].pages) for student in students] == [1, 1]
