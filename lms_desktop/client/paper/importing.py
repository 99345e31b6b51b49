"""Imports scanned files and photos into the pile, which holds all the scanned pages of an assignment."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.assessment.paper.readings import PageProblem
from lms_desktop.client.errors import file_read_error
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.session import Session
from lms_desktop.documents.paper.scan_file import MAX_SCAN_BYTES, ScanFile, ScannedPage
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
class ScanFileReport:
    """What an import did with one file.

    Attributes:
        added: The number of new pages.
        known: The number of pages that had been imported before, and were skipped.
        bilevel: How many of the new pages are black and white, which loses light pencil.
        unreadable: The 1-based numbers of the pages that could not be decoded.
        error: Why the file could not be opened. Its `location` is the file's name.
    """

    name: str
    added: int = 0
    known: int = 0
    bilevel: int = 0
    unreadable: list[int] = field(default_factory=list)
    error: UserFacingError | None = None


@dataclass(slots=True)
class ScanImportReport:
    """What an import did. Its properties combine those of its `files`.

    Attributes:
        is_stopped: The user stopped it before the last page.
    """

    files: list[ScanFileReport] = field(default_factory=list)
    is_stopped: bool = False

    @property
    def added(self) -> int:
        return sum(file.added for file in self.files)

    @property
    def known(self) -> int:
        return sum(file.known for file in self.files)

    @property
    def bilevel(self) -> int:
        return sum(file.bilevel for file in self.files)

    @property
    def unreadable(self) -> list[tuple[str, int]]:
        return [(file.name, page) for file in self.files for page in file.unreadable]

    @property
    def failed(self) -> list[UserFacingError]:
        return [file.error for file in self.files if file.error is not None]


async def import_scans(
    session: Session,
    paths: Sequence[Path],
    *,
    course: int,
    assignment: int,
    report: ScanImportReport | None = None,
    on_progress: Callable[[ScanProgress], None] = lambda progress: None,
    should_stop: Callable[[], bool] = lambda: False,
) -> ScanImportReport:
    """Read files one page at a time, and add the pages that the pile does not have yet.

    Nothing counts until it is confirmed. After an error, a cancellation or a crash, importing the same files
    again continues with the first page that was not stored.

    Args:
        report: Is filled as the import proceeds, so that the caller has it even after an error.
        should_stop: Asked before each page. Unlike cancelling the task, stopping returns a report.

    Raises:
        InvalidInputError: There is no quorum.
        CommandRejectedError: The user is not an instructor of the course, or the pile is full.
        NodeRequestError: The node's disk is full.
    """
    stager = await PageStager.start(session, course=course, assignment=assignment)
    importer = _ScanImporter(stager, report or ScanImportReport(), on_progress, should_stop)
    for file_index, path in enumerate(paths):
        if not importer.report.is_stopped:
            await importer.import_file(file_index, path)
    await stager.finish()
    return importer.report


class _ScanImporter:
    def __init__(
        self,
        stager: PageStager,
        report: ScanImportReport,
        on_progress: Callable[[ScanProgress], None],
        should_stop: Callable[[], bool],
    ) -> None:
        self.report = report
        self._stager = stager
        self._on_progress = on_progress
        self._should_stop = should_stop
        self._sequence = 0
        self._files: set[bytes] = set()

    @property
    def _file_report(self) -> ScanFileReport:
        return self.report.files[-1]

    async def import_file(self, file_index: int, path: Path) -> None:
        self.report.files.append(ScanFileReport(path.name))
        try:
            data = await asyncio.to_thread(_read_file, path)
        except UserFacingError as error:
            self._file_report.error = error
            return
        with closing(ScanFile(data, path.name)) as scan:
            try:
                total = await asyncio.to_thread(scan.open)
            except UserFacingError as error:
                self._file_report.error = error
                return
            await self._import_pages(scan, file_index, total)

    async def _import_pages(self, scan: ScanFile, file_index: int, total: int) -> None:
        file = await asyncio.to_thread(scan.digest, 0)
        if file in self._files:
            self._file_report.known += total
            return
        self._files.add(file)
        for index in range(total):
            self._on_progress(ScanProgress(scan.name, file_index, index, total))
            if self._should_stop():
                self.report.is_stopped = True
                return
            await self._import_image(scan, file, index)
        self._on_progress(ScanProgress(scan.name, file_index, total, total))

    async def _import_image(self, scan: ScanFile, file: bytes, index: int) -> None:
        """Import one page of a file. If it shows several, it is always read, as some may be new."""
        if self._stager.has(PageSource(scan.digest(index), file, scan.name, index, self._sequence)):
            self._file_report.known += 1
            self._sequence += 1
            return
        for page in await asyncio.to_thread(scan.read_page, index, self._stager.layouts):
            await self._import_page(page, PageSource(page.digest, file, scan.name, index, self._sequence))
            self._sequence += 1

    async def _import_page(self, page: ScannedPage, source: PageSource) -> None:
        if self._stager.has(source):
            self._file_report.known += 1
            return
        if page.reading.problem is PageProblem.UNREADABLE:
            self._file_report.unreadable.append(source.index + 1)
            return
        await self._stager.add(source, page.reading, page.image, page.thumbnail)
        self._file_report.added += 1
        if page.reading.is_bilevel and page.reading.problem is not PageProblem.BLANK:
            self._file_report.bilevel += 1


def _read_file(path: Path) -> bytes:
    """Read a scan file, stopping one byte past the size limit so that `ScanFile` can reject it."""
    try:
        with path.open("rb") as file:
            return file.read(min(path.stat().st_size, MAX_SCAN_BYTES + 1))
    except OSError as error:
        hint = _("Check that it has not been moved or deleted, or copy it to this computer first.")
        raise file_read_error(path.name, error, hint) from error
