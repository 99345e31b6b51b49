"""Adds pages that have been read to the pile, and proposes whose they are."""

from collections import defaultdict, deque
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

from lms_desktop.assessment.paper.layout import PageCode, PrintLayout
from lms_desktop.assessment.paper.readings import PageReading
from lms_desktop.assessment.paper.sorting import CopyId
from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.paper.pile import Pile, PilePage, load_pile
from lms_desktop.client.records import save_record, upload_blob
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import UNASSIGNED, PageEdit, PageState, PileEdit, list_placements
from lms_desktop.school.paper.print_runs import SPARE
from lms_desktop.school.paper.scans import MAX_FILE_NAME_LENGTH, StoredScan
from lms_desktop.trust.item_encryption import encrypted_size

MAX_UNCOMMITTED_PAGES: Final = 16
"""Reading pauses while this many pages are waiting to be replicated."""


@dataclass(frozen=True, slots=True)
class PageSource:
    """Where a page comes from.

    Attributes:
        digest: `ScannedPage.digest`.
        file: Identifies the content of its file.
        index: Its 0-based position in that file.
        sequence: Its 0-based position among all the pages of the import.
    """

    digest: bytes
    file: bytes
    file_name: str
    index: int
    sequence: int

    @property
    def page(self) -> int:
        """The page's ID, which is the same whenever the file is imported, and under any name."""
        return _derive_id(self.digest)


def _derive_id(digest: bytes) -> int:
    return (int.from_bytes(digest[:8]) >> 2) + 1


class PageStager:
    """Stores the pages of one import. Create it with `start`, and call `finish` after the last page."""

    def __init__(
        self, session: Session, pile: Pile, stored: set[int], owners: dict[CopyId, int], imported_at: int
    ) -> None:
        self._session = session
        self._pile = pile
        self._stored = stored
        self._owners = owners
        self._imported_at = imported_at
        self._uncommitted: deque[WriteResult] = deque()

    @classmethod
    async def start(cls, session: Session, *, course: int, assignment: int) -> Self:
        """Wait for what an interrupted import left in the outbox, and look up what the pile has.

        Raises:
            InvalidInputError: There is no quorum.
            CommandRejectedError: The user is not an instructor of the course.
        """
        await settle_outbox(session)
        pile = await load_pile(session, course=course, assignment=assignment)
        if not pile.can_edit:
            raise CommandRejectedError(Outcome.NOT_STAFF, Outcome.NOT_STAFF.message)
        stored = {row.page for row in await session.query(list_placements, assignment) if row.is_stored}
        members = await session.query(list_members, course, None, True)
        students = {member.person for member in members if not member.staff}
        return cls(session, pile, stored, _copy_owners(pile, students), await session.edit_time())

    @property
    def layouts(self) -> list[PrintLayout]:
        """The layouts of the assignment's print runs."""
        return [run.layout for run in self._pile.runs.values()]

    def has(self, source: PageSource) -> bool:
        """Return whether the page was imported before, and should be skipped.

        Discarded and erased pages count as imported. Pages that staff deleted permanently do not.
        """
        return source.page in self._stored

    async def add(self, source: PageSource, reading: PageReading, jpeg: bytes, thumbnail: bytes) -> None:
        """Put a page in the outbox, which delivers it even if the app crashes.

        Raises:
            InvalidInputError: The quorum was lost.
            CommandRejectedError: It or an earlier page was rejected, for example because the pile is full.
            NodeRequestError: The node's disk is full.
        """
        session = self._session
        pile = self._pile
        scan = StoredScan(
            blob=await upload_blob(session, jpeg),
            thumbnail=await upload_blob(session, thumbnail),
            reading=reading,
            file=_derive_id(source.file),
            file_name=source.file_name[:MAX_FILE_NAME_LENGTH],
            index=source.index,
            imported_at=self._imported_at,
            sequence=source.sequence,
        )
        # The placement commits first, so that an erasure finds every scan that has a student.
        edit = PileEdit(pile.assignment, (self._propose(source, reading.code),), is_import=True)
        await commit(session, await session.send(edit, label=_("Sort scanned pages")))
        sent = await save_record(
            session,
            scan,
            course=pile.course,
            assignment=pile.assignment,
            slot=source.page,
            linked_blobs={scan.thumbnail.manifest: encrypted_size(scan.thumbnail.size)},
            wait_s=0,
        )
        self._stored.add(source.page)
        self._uncommitted.append(sent)
        if len(self._uncommitted) >= MAX_UNCOMMITTED_PAGES:
            await commit(session, self._uncommitted.popleft())

    async def finish(self) -> None:
        """Wait until every page has been replicated and committed. Raises like `add`."""
        while self._uncommitted:
            await commit(self._session, self._uncommitted.popleft())

    def _propose(self, source: PageSource, code: PageCode | None) -> PageEdit:
        if code is None:
            return PageEdit(source.page, rank=source.sequence)
        copy = CopyId(code.run, code.copy)
        if copy in self._owners and self._may_be_photocopy(copy, code):
            del self._owners[copy]  # The pages that follow may be of the same photocopy.
        return PageEdit(source.page, student=self._owners.get(copy, UNASSIGNED), rank=code.page)

    def _may_be_photocopy(self, copy: CopyId, code: PageCode) -> bool:
        """Return whether this repeats a page of a spare. As a rescan, it could replace a classmate's work."""
        run = self._pile.runs.get(copy.run)
        if run is None or run.record.students[copy.copy - 1] != SPARE:
            return False
        return any(page.code == code for page in self._pile.copy_pages(copy))


def _copy_owners(pile: Pile, students: set[int]) -> dict[CopyId, int]:
    """Return the student to whom new scans of each printed copy should go.

    That is the student who has the copy's pages now, or else had its discarded pages, or else for whom it was
    printed. A copy whose pages are with several students has no owner.
    """
    owners = {
        CopyId(run_id, number): student
        for run_id, run in pile.runs.items()
        for number, student in enumerate(run.record.students, 1)
        if student in students
    }
    in_use = [page for page in pile.pages.values() if page.placement.state is PageState.IN_USE]
    return owners | _copy_holders(pile.discarded) | _copy_holders(in_use)


def _copy_holders(pages: Iterable[PilePage]) -> dict[CopyId, int]:
    holders: defaultdict[CopyId, set[int]] = defaultdict(set)
    for page in pages:
        if page.copy is not None:
            holders[page.copy].add(page.placement.student)
    return {copy: holding.pop() if len(holding) == 1 else UNASSIGNED for copy, holding in holders.items()}
