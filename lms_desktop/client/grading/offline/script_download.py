"""Saves every script of an assignment as a PDF with its annotations.

    Biology - Test 1/
        Larsen, Mia (mia).pdf

Annotations change, so each download has a new folder and never replaces a file.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.errors import CannotDecryptError, NodeUnreachableError, SignedOutError
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.download import create_unique_folder, save_bytes
from lms_desktop.client.files.file_names import portable_name, portable_paths
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.offline.bulk_download import DownloadProgress, DownloadResult, load_surnames
from lms_desktop.client.paper.annotations import load_script_annotations
from lms_desktop.client.paper.documents import export_script, open_script
from lms_desktop.client.people.names import surname_first
from lms_desktop.client.session import Session
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _


async def download_scripts(
    session: Session,
    *,
    assignment: int,
    folder: Path,
    on_progress: Callable[[DownloadProgress], None] = lambda progress: None,
) -> DownloadResult:
    """Save the confirmed scripts in a new subfolder of `folder`. Raises like `download_submissions`."""
    grading_list = await load_grading_list(session, assignment=assignment)
    title = f"{grading_list.course.content.title} - {grading_list.row.content.title}"
    target = folder / portable_name(title, fallback=_("Assignment"))
    target = await asyncio.to_thread(create_unique_folder, target)
    rows = [row for row in grading_list.rows if row.has_script]
    surnames = await load_surnames(session)
    names = [
        portable_name(
            surname_first(row.name, surnames.get(row.student, "")) or row.username,
            suffix=f" ({row.username}).pdf",
        )
        for row in rows
    ]
    failed = []
    for done, (row, name) in enumerate(zip(rows, portable_paths(names), strict=True), 1):
        try:
            pdf = await _annotated_pdf(session, row)
        except NodeUnreachableError, SignedOutError:
            raise
        except UserFacingError as error:
            failed.append((row.name, str(error)))
        else:
            await finish_in_thread(save_bytes, target, name, pdf)
            await remember_export(session, target / name, folder=target)
        on_progress(DownloadProgress(done, len(rows), row.name))
    missing = sum(not (row.has_script or row.exempt) for row in grading_list.rows)
    return DownloadResult(target, len(rows) - len(failed), 0, 0, missing, tuple(failed))


async def _annotated_pdf(session: Session, row: GradingRow) -> bytes:
    if row.script.record is None:
        raise CannotDecryptError(row.script.error)
    annotations = await load_script_annotations(
        session, course=row.course, assignment=row.assignment, student=row.student
    )
    return await export_script(await open_script(session, row.script.record), annotations)
