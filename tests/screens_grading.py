"""Pictures of what the grading room opens: comments, all work to a folder and back, grades as CSV."""

from __future__ import annotations

import tempfile
import zipfile
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.grading import bank, bulk, grade_sheets, grading
from lms_desktop.client.grading.grading import Clash, SameFile
from lms_desktop.client.sealed import GradeContent, Returned
from lms_desktop.school.grades import GradeRow
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.grading.alike import SameFilesDialog
from lms_desktop.views.grading.bank import BankDialog, KeepDialog
from lms_desktop.views.grading.bulk import BulkDialog
from lms_desktop.views.grading.grade_import import GradeImportDialog
from lms_desktop.views.grading.release import CorrectionDialog
from lms_desktop.views.grading.returns import ReturnsDialog
from lms_desktop.views.widgets.formats import now_ms
from tests.client import pdfs
from tests.views.barrier import rendered
from tests.views.camera import Camera
from tests.views.school import page_of

COMMENTS = (
    ("Good: every step is shown.", None),
    ("Say why the loop must end.", -100),
    ("The units are missing.", -50),
    ("A clear drawing, well labelled.", 100),
)


async def grading_screens(camera: Camera, window: AppWindow) -> None:
    """What the grading room that is shown opens."""
    page: Any = page_of(window)
    session, context, assignment = page.session, page.context, page._assignment
    room = await grading.grading_room(session, assignment=assignment)
    graded = next(row for row in room.rows if row.shown is not None)
    file = Returned(1, (WorkFile("essay.pdf", 812_000, bytes(32)),), bytes(32))
    content = GradeContent(1900, "Part B is right after all.", file)
    await camera.dialog("correction", window, CorrectionDialog(window, context, assignment, graded, content))
    kept = {comment.text for comment in await bank.bank(session, course=room.row.course)}
    for text, points in (comment for comment in COMMENTS if comment[0] not in kept):
        await bank.keep_comment(session, course=room.row.course, text=text, points=points)
    dialog = BankDialog(window, context, room.row.course, "")
    dialog.filter.setText("the")
    await camera.dialog("bank", window, dialog)
    await camera.dialog("keep-comment", window, KeepDialog(window, context, room.row.course, COMMENTS[0][0]))
    await camera.dialog("same-file", window, await _same(window, page, room))
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        await camera.dialog("bulk", window, BulkDialog(window, context, room, folder))
        await camera.dialog("returns", window, await _returns(window, page, room, folder))
        await camera.dialog("grade-import", window, await _import(window, page, folder))
    page.form.set_returned(file)
    grade, *_older = await session.query(GradeRow, "assignment_grades", assignment)
    sam = replace(grade, author_name="Sam Second", stamp=now_ms())
    page.form.update_row(replace(page._row, colleagues=sam))
    mine, theirs = GradeContent(2000, ""), GradeContent(1850, "")
    page.form.show_clash(Clash(1, "Sam Second", theirs, mine))
    await rendered(window)
    camera.shoot("grading-two-at-once", window)
    page.form.show_clash(None)
    page.form.set_returned(None)


async def _same(window: AppWindow, page: Any, room: grading.GradingRoom) -> SameFilesDialog:
    """Two students' files, as if they were the same."""
    found = []
    for row in room.rows:
        if row.counting is not None:
            found.append((row, (await grading.open_work(page.session, version=row.counting)).files[0]))
    (student, own), *others = found
    return SameFilesDialog(window, page.context, student, (SameFile(own, tuple(others)),))


async def _returns(window: AppWindow, page: Any, room: grading.GradingRoom, folder: Path) -> ReturnsDialog:
    path = folder / "annotated.zip"
    work = [row for row in room.rows if row.counting is not None]
    with zipfile.ZipFile(path, "w") as archive:
        for number, row in enumerate(work):
            new = pdfs.unlike_any_other(folder, f"{number}.pdf", number)
            archive.write(new, f"{bulk.folder_name(row, row.versions[0])}/essay.pdf")
        archive.writestr("notes for the lesson.pdf", b"")
        archive.writestr("../climbs (zofia).pdf", b"")
        archive.writestr("Participant_17_assignsubmission_file_essay.pdf", b"")
    dialog = ReturnsDialog(window, page.context, room.row.assignment, lambda: None)
    dialog.look(path)
    return dialog


async def _import(window: AppWindow, page: Any, folder: Path) -> GradeImportDialog:
    path = folder / "grades.csv"
    await grade_sheets.save_list(page.session, assignment=page._assignment, path=path)
    text = path.read_text(encoding="utf-8-sig").replace("zofia,Zofia Nowak,", "zofia,Zofia Nowak,12.5")
    path.write_text(text + "nobody,Nobody,3\n", encoding="utf-8")
    return GradeImportDialog(window, page.context, page._assignment, path, lambda: None)
