"""Imports scanners' files and photos into the pile."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.assessment.paper.readings import PageProblem
from lms_desktop.client.errors import file_read_error
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.session import Session
from lms_desktop.documents.paper.scan_file import MAX_SCAN_BYTES, ScanFile
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _


@dataclass(frozen=True, slots=True)
class ScanProgress:
    """How far an import is: `done` of the `total` pages of the file with the 0-based `file_index`."""

    file_name: str
    file_index: int
    done: int
    total: int


@dataclass(slots=True)
class ScanImportReport:
    """What an import did.

    Attributes:
        added: The number of new pages.
        known: The number of pages that had been imported before, and were skipped.
        bilevel: How many of the new pages have bubbles and are black and white, which loses light pencil.
        unreadable: The file name and 1-based number of each page that could not be decoded.
        failed: Why whole files could not be opened. Each error's `location` is the file's name.
        is_stopped: The user stopped it before the last page.
    """

    added: int = 0
    known: int = 0
    bilevel: int = 0
    unreadable: list[tuple[str, int]] = field(default_factory=list)
    failed: list[UserFacingError] = field(default_factory=list)
    is_stopped: bool = False


async def import_scans(
    session: Session,
    paths: Sequence[Path],
    *,
    course: int,
    assignment: int,
    pages_per_student: int | None = None,
    on_progress: Callable[[ScanProgress], None] = lambda progress: None,
    should_stop: Callable[[], bool] = lambda: False,
) -> ScanImportReport:
    """Read files one page at a time, and add the pages that the pile does not have yet.

    Nothing counts until it is confirmed. After an error, a cancellation or a crash, importing the same files
    again continues with the first page that was not stored.

    Args:
        pages_per_student: Splits pages without codes into stacks, counting through the files in this order.
        should_stop: Asked before each page. Unlike cancelling the task, stopping returns a report.

    Raises:
        InvalidInputError: There is no quorum.
        CommandRejectedError: The user is not an instructor of the course, or the pile is full.
        NodeRequestError: The node's disk is full.
    """
    stager = await PageStager.start(session, course=course, assignment=assignment)
    importer = _ScanImporter(stager, pages_per_student, on_progress, should_stop)
    for file_index, path in enumerate(paths):
        if not importer.report.is_stopped:
            await importer.import_file(file_index, path)
    await stager.finish()
    return importer.report


class _ScanImporter:
    def __init__(
        self,
        stager: PageStager,
        pages_per_student: int | None,
        on_progress: Callable[[ScanProgress], None],
        should_stop: Callable[[], bool],
    ) -> None:
        self.report = ScanImportReport()
        self._stager = stager
        self._pages_per_student = pages_per_student
        self._on_progress = on_progress
        self._should_stop = should_stop
        self._sequence = 0
        self._stack = 0
        self._files: set[bytes] = set()

    async def import_file(self, file_index: int, path: Path) -> None:
        try:
            data = await asyncio.to_thread(_read_file, path)
        except UserFacingError as error:
            self.report.failed.append(error)
            return
        with closing(ScanFile(data, path.name)) as scan:
            try:
                total = await asyncio.to_thread(scan.open)
            except UserFacingError as error:
                self.report.failed.append(error)
                return
            await self._import_pages(scan, file_index, total)

    async def _import_pages(self, scan: ScanFile, file_index: int, total: int) -> None:
        file = await asyncio.to_thread(scan.digest, 0)
        if file in self._files:  # A second copy of a photo must not shift the split.
            self.report.known += total
            return
        self._files.add(file)
        for index in range(total):
            self._on_progress(ScanProgress(scan.name, file_index, index, total))
            if self._should_stop():
                self.report.is_stopped = True
                return
            await self._import_page(
                scan, PageSource(scan.digest(index), file, scan.name, index, self._sequence)
            )
            self._sequence += 1
        self._on_progress(ScanProgress(scan.name, file_index, total, total))

    async def _import_page(self, scan: ScanFile, source: PageSource) -> None:
        """Skipped and unreadable pages count towards the split too, so that later pages stay in place."""
        if self._pages_per_student and source.sequence % self._pages_per_student == 0:
            self._stack = source.page
        if self._stager.has(source):
            self.report.known += 1
            return
        page = await asyncio.to_thread(scan.read_page, source.index, self._stager.layouts)
        if page.reading.problem is PageProblem.UNREADABLE:
            self.report.unreadable.append((scan.name, source.index + 1))
            return
        await self._stager.add(source, page.reading, page.image, page.thumbnail, stack=self._stack)
        self.report.added += 1
        if page.reading.is_bilevel and page.reading.bubbles:
            self.report.bilevel += 1


def _read_file(path: Path) -> bytes:
    """Read at most one byte more than `ScanFile` accepts."""
    try:
        with path.open("rb") as file:
            return file.read(min(path.stat().st_size, MAX_SCAN_BYTES + 1))
    except OSError as error:
        hint = _("Check that it has not been moved or deleted, or copy it to this computer first.")
        raise file_read_error(path.name, error, hint) from error
