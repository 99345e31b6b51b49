"""Saves and loads an assignment's print runs."""

from collections.abc import Sequence
from typing import Final

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.client.errors import as_update_required
from lms_desktop.client.records import LoadedRecord, load_records, read_blob, save_record, upload_blob
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.wire import decode, encode

_RUN_ID_BASE: Final = 36


async def save_print_run(  # noqa: PLR0913
    session: Session,
    layout: PrintLayout,
    *,
    course: int,
    assignment: int,
    students: Sequence[int],
    options: bytes = b"",
    questions: bytes = b"",
    has_withdrawn: bool = False,
) -> WriteResult:
    """Save a print run. Do so before printing: pages of a run that was not saved cannot be sorted.

    Args:
        students: The student of each of the layout's copies, or `SPARE`.
        options: See `PrintRun`, as for `questions` and `has_withdrawn`.

    Raises:
        CommandRejectedError: The user is not on the staff, or the assignment has too many runs.
    """
    assert len(students) == len(layout.copies)
    await session.require_supported(layout)
    blob = await upload_blob(session, encode(layout))
    run = PrintRun(layout.run, tuple(students), blob, options, questions, has_withdrawn=has_withdrawn)
    return await save_record(session, run, course=course, assignment=assignment, slot=run_slot(layout.run))


def run_slot(run: str) -> int:
    """Return the slot of the record of the print run with this ID."""
    return int(run, _RUN_ID_BASE)


async def load_print_runs(session: Session, *, course: int, assignment: int) -> list[LoadedRecord[PrintRun]]:
    """Return an assignment's print runs, oldest first. Raises like `load_records`."""
    return await load_records(session, PrintRun, course=course, assignment=assignment)


async def load_layout(session: Session, run: PrintRun) -> PrintLayout:
    """Return the positions of everything on a print run's pages. Raises like `read_blob`."""
    data = await read_blob(session, run.blob)
    with as_update_required():
        return decode(PrintLayout, data, limit=len(data))
