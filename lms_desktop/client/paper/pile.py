"""Loads an assignment's scanned pages (the pile), and derives each student's script and its problems.

Instructors see every page. Teaching assistants see only the confirmed scripts of their groups, because an
unconfirmed page may be anyone's.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from itertools import groupby

from msgspec.structs import replace

from lms_desktop.assessment.paper.layout import PageCode, PrintLayout
from lms_desktop.assessment.paper.readings import BubbleReading, PageProblem, PageReading
from lms_desktop.assessment.paper.sorting import CopyId, SortedScans, sort_scans, split_photocopies
from lms_desktop.client.paper.print_runs import load_layout, load_print_runs
from lms_desktop.client.paper.scripts import load_scripts
from lms_desktop.client.records import LoadedRecord, load_records
from lms_desktop.client.session import Session
from lms_desktop.school.courses.courses import MemberRow, list_groups, list_members
from lms_desktop.school.paper.placements import UNASSIGNED, PageState, PlacementRow, list_placements
from lms_desktop.school.paper.print_runs import PrintRun
from lms_desktop.school.paper.scans import LostPage, StoredScan
from lms_desktop.school.paper.scripts import MAX_RESCANS, MAX_SCRIPT_PAGES, Script, ScriptPage


@dataclass(frozen=True, slots=True)
class PilePage:
    """A scanned page with its placement: whose it is, its position and rotation, and whether it is used."""

    scan: StoredScan
    placement: PlacementRow

    @property
    def id(self) -> int:
        return self.placement.page

    @property
    def import_order(self) -> tuple[int, int]:
        """Sorts pages in the order that they were scanned."""
        return self.scan.imported_at, self.scan.sequence

    @property
    def code(self) -> PageCode | None:
        """Which printed page this scan shows, or None for an extra sheet or an unidentified page."""
        return None if self.placement.is_extra else self.placement.code or self.scan.reading.code

    @property
    def is_identified_by_hand(self) -> bool:
        """Whether staff chose which printed page this is, and its QR code was unread or said otherwise."""
        return self.placement.code not in (None, self.scan.reading.code)

    @property
    def copy(self) -> CopyId | None:
        """The printed copy that it is a page of."""
        return None if self.code is None else CopyId(self.code.run, self.code.copy)


@dataclass(frozen=True, slots=True)
class LoadedRun:
    """A print run with its layout."""

    record: PrintRun
    layout: PrintLayout


class ScriptProblemKind(Enum):
    """A kind of problem with a student's scanned pages. The remedies are in `client.paper.arranging`."""

    MISSING = auto()
    """A printed page has no scan. Import one, or use `identify_page` or `accept_missing`."""
    REPEATED = auto()
    """A printed page has several scans. Use `choose_scan` or `separate_photocopies`.

    Staff always decide, because the app cannot tell a rescan from a classmate's work on a photocopy.
    """
    UNKNOWN = auto()
    """A page has no code of this test. Use `identify_page`, `attach_extra` or `discard_pages`."""
    OTHER_COPY = auto()
    """Pages are from another copy than the rest, which may have other questions. Move or attach them."""
    ABSENT = auto()
    """The student was marked absent. Move the pages, or use `mark_absent`."""
    TOO_LONG = auto()
    """There are more than `MAX_SCRIPT_PAGES` pages."""


@dataclass(frozen=True, slots=True)
class ScriptProblem:
    """Something to review in one student's pages.

    Attributes:
        pages: The pages concerned. Repeated scans are oldest first.
        code: The printed page that is missing or repeated.
    """

    kind: ScriptProblemKind
    pages: tuple[PilePage, ...] = ()
    code: PageCode | None = None


@dataclass(frozen=True, slots=True)
class StudentPages:
    """The scanned pages that are assigned to one student, and the script that they would form.

    Attributes:
        pages: In order, with one scan of each printed page.
        copy: The printed copy that most of them are from.
        proposed: What confirming would save.
        confirmed: The newest saved version, which may say that they were absent.
    """

    member: MemberRow
    pages: tuple[PilePage, ...]
    copy: CopyId | None
    problems: tuple[ScriptProblem, ...]
    proposed: Script
    confirmed: LoadedRecord[Script] | None

    @property
    def student(self) -> int:
        return self.member.person

    @property
    def name(self) -> str:
        return self.member.name

    @property
    def username(self) -> str:
        return self.member.username

    @property
    def is_absent(self) -> bool:
        return self.confirmed is not None and self.confirmed.content.is_absent

    @property
    def is_confirmed(self) -> bool:
        """Whether the student has a confirmed script, and their pages have not changed since."""
        if self.confirmed is None or self.is_absent:
            return False
        return not self.pages or (self.confirmed.content == self.proposed and not self.is_blocked)

    @property
    def is_blocked(self) -> bool:
        """Whether a problem prevents confirming."""
        return bool(self.problems)

    @property
    def can_confirm(self) -> bool:
        """Whether there is something new to confirm, and nothing prevents it."""
        return bool(self.pages) and not self.is_blocked and not self.is_confirmed

    @property
    def older_scans(self) -> list[PilePage]:
        """The earlier scans of pages that were scanned more than once. They are not in `pages`."""
        repeated = [problem for problem in self.problems if problem.kind is ScriptProblemKind.REPEATED]
        return [page for problem in repeated for page in problem.pages[:-1]]


@dataclass(frozen=True)
class Pile:
    """An assignment's scanned pages, including those of confirmed scripts.

    Attributes:
        can_edit: The user is an instructor.
        runs: The print runs by ID, oldest first.
        pages: Every page, by ID and in order.
        students: The students whom the user teaches, and former ones who have pages, sorted by name.
    """

    course: int
    assignment: int
    can_edit: bool
    runs: Mapping[str, LoadedRun]
    pages: Mapping[int, PilePage]
    students: Mapping[int, StudentPages]

    @cached_property
    def stacks(self) -> list[tuple[PilePage, ...]]:
        """The pages without a student, in groups that each seem to be one student's work.

        A group is the pages of one printed copy or of one photocopy of it, pages that staff grouped by
        splitting, or a single page.
        """
        stacks: defaultdict[object, list[PilePage]] = defaultdict(list)
        for page in self.pages.values():
            if page.placement.student == UNASSIGNED and page.placement.state is PageState.IN_USE:
                proposed = self.photocopies.get(page.id) or page.copy or ("single", page.id)
                stacks[page.placement.stack or proposed].append(page)
        return sorted(map(tuple, stacks.values()), key=lambda stack: min(page.import_order for page in stack))

    @cached_property
    def photocopies(self) -> dict[int, tuple[int, ...]]:
        """For each page of a copy with repeated pages, the IDs of the pages in its proposed stack.

        Assigned and discarded pages take part, so that dealing with one stack never regroups the others.
        """
        by_copy: defaultdict[CopyId, list[PilePage]] = defaultdict(list)
        for page in sorted(self.pages.values(), key=lambda page: page.import_order):
            if page.copy is not None and page.copy.run in self.runs:
                by_copy[page.copy].append(page)
        stacks = []
        for copy, pages in by_copy.items():
            if len({page.code for page in pages}) < len(pages):
                for _time, imported in groupby(pages, lambda page: page.scan.imported_at):
                    stacks += _propose_stacks(list(imported), self.page_count(copy))
        return {page_id: stack for stack in stacks for page_id in stack}

    def page_count(self, copy: CopyId) -> int:
        """Return the number of pages with which a copy was printed."""
        return len(self.runs[copy.run].layout.copies[copy.copy - 1].pages)

    @cached_property
    def discarded(self) -> list[PilePage]:
        """The pages that were discarded or replaced by another scan. They can be restored."""
        return [page for page in self.pages.values() if page.placement.state is not PageState.IN_USE]

    def copy_pages(self, copy: CopyId) -> list[PilePage]:
        """Return the pages of a printed copy that are in use, wherever they are."""
        in_use = (page for page in self.pages.values() if page.placement.state is PageState.IN_USE)
        return [page for page in in_use if page.copy == copy]


def _propose_stacks(pages: Sequence[PilePage], page_count: int) -> list[tuple[int, ...]]:
    images = groupby(pages, lambda page: (page.scan.file, page.scan.index))
    numbers = [[page.code.page for page in image if page.code] for _source, image in images]
    return [tuple(pages[index].id for index in stack) for stack in split_photocopies(numbers, page_count)]


async def load_pile(session: Session, *, course: int, assignment: int, previous: Pile | None = None) -> Pile:
    """Load what the user may see of an assignment's pile. Raises like `load_records` and `read_blob`.

    Args:
        previous: An earlier result, whose layouts are reused.
    """
    members = await session.query(list_members, course, None, True)
    scripts = await load_scripts(session, course=course, assignment=assignment)
    enrolled = {member.person for member in await session.query(list_members, course)}
    is_instructor = any(member.staff and member.person == session.person.number for member in members)
    runs: dict[str, LoadedRun] = {}
    pages: dict[int, PilePage] = {}
    lost: defaultdict[int, set[PageCode]] = defaultdict(set)
    if is_instructor:
        runs = await _load_runs(session, course, assignment, previous.runs if previous else {})
        pages = await _load_pages(session, course, assignment)
        for record in await load_records(session, LostPage, course=course, assignment=assignment):
            lost[record.row.student].add(record.content.code)
    else:
        members = await _assisted_members(session, course, members)
    placed = _pages_by_student(pages.values())
    shown = enrolled | placed.keys() | scripts.keys()
    students = {
        member.person: _review(
            member, placed[member.person], runs, lost[member.person], scripts.get(member.person), pages.keys()
        )
        for member in members
        if not member.staff and member.person in shown
    }
    return Pile(course, assignment, is_instructor, runs, pages, students)


async def _assisted_members(session: Session, course: int, members: Sequence[MemberRow]) -> list[MemberRow]:
    groups = await session.query(list_groups, course)
    assisted = {group.group for group in groups if session.person.number in group.assistants}
    return [member for member in members if member.group in assisted]


async def _load_runs(
    session: Session, course: int, assignment: int, known: Mapping[str, LoadedRun]
) -> dict[str, LoadedRun]:
    runs = {}
    for record in await load_print_runs(session, course=course, assignment=assignment):
        run = record.content
        runs[run.run] = known.get(run.run) or LoadedRun(run, await load_layout(session, run))
    return runs


async def _load_pages(session: Session, course: int, assignment: int) -> dict[int, PilePage]:
    scans = await load_records(session, StoredScan, course=course, assignment=assignment)
    placements = {row.page: row for row in await session.query(list_placements, assignment)}
    pages = [
        PilePage(scan.content, placements.get(scan.row.slot) or PlacementRow(scan.row.slot)) for scan in scans
    ]
    pages.sort(key=lambda page: (page.placement.rank, page.import_order))
    return {page.id: page for page in pages}


def _pages_by_student(pages: Iterable[PilePage]) -> defaultdict[int, list[PilePage]]:
    by_student: defaultdict[int, list[PilePage]] = defaultdict(list)
    for page in pages:
        if page.placement.state is not PageState.DISCARDED:
            by_student[page.placement.student].append(page)
    return by_student


def _review(
    member: MemberRow,
    placed: Sequence[PilePage],
    runs: Mapping[str, LoadedRun],
    lost: set[PageCode],
    confirmed: LoadedRecord[Script] | None,
    existing: Container[int],
) -> StudentPages:
    """Derive a student's script and its problems from the pages that are placed with them, in order."""
    in_use = [page for page in placed if page.placement.state is PageState.IN_USE]
    scans = sorted(in_use, key=lambda page: page.import_order)
    result = sort_scans([page.code for page in scans], [run.layout for run in runs.values()])
    repeats = _find_repeats(result, scans)
    older = {page.id for repeat in repeats for page in repeat.pages[:-1]}
    pages = tuple(page for page in in_use if page.id not in older)
    copy = max(result.copies, key=lambda each: result.copies[each].page_count, default=None)
    gaps = [] if copy is None else [PageCode(*copy, number) for number in result.copies[copy].missing]

    problems = [ScriptProblem(ScriptProblemKind.MISSING, code=code) for code in gaps if code not in lost]
    problems += repeats
    problems += _find_strays(pages, {scans[index].id for index in result.unknown}, copy, runs)
    if pages and confirmed is not None and confirmed.content.is_absent:
        problems.append(ScriptProblem(ScriptProblemKind.ABSENT, pages))
    if len(pages) > MAX_SCRIPT_PAGES:
        problems.append(ScriptProblem(ScriptProblemKind.TOO_LONG, pages[MAX_SCRIPT_PAGES:]))
    script_pages = [_script_page(page, copy, runs, placed) for page in pages]
    if confirmed is not None:
        script_pages = _keep_deleted_scans(script_pages, confirmed.content, existing)
    proposed = _build_script(script_pages, copy, runs, gaps)
    return StudentPages(member, pages, copy, tuple(problems), proposed, confirmed)


def _find_repeats(result: SortedScans, scans: Sequence[PilePage]) -> list[ScriptProblem]:
    problems = []
    for copy, sorted_copy in result.copies.items():
        for number, indexes in sorted_copy.repeated.items():
            pages = tuple(scans[index] for index in indexes)
            code = PageCode(*copy, number)
            problems.append(ScriptProblem(ScriptProblemKind.REPEATED, pages, code))
    return problems


def _find_strays(
    pages: Sequence[PilePage], unknown: set[int], copy: CopyId | None, runs: Mapping[str, LoadedRun]
) -> list[ScriptProblem]:
    """Find the pages that are neither extra nor part of the student's copy."""
    is_quiz = any(printed.seed for run in runs.values() for printed in run.layout.copies)
    expects_codes = is_quiz or copy is not None
    problems = []
    foreign = []
    for page in pages:
        if page.id not in unknown:
            if page.copy != copy:
                foreign.append(page)
        elif not page.placement.is_extra and (expects_codes or _shows_codes(page)):
            problems.append(ScriptProblem(ScriptProblemKind.UNKNOWN, (page,)))
    if foreign:
        problems.append(ScriptProblem(ScriptProblemKind.OTHER_COPY, tuple(foreign)))
    return problems


def _shows_codes(page: PilePage) -> bool:
    return page.scan.reading.problem not in (PageProblem.NO_CODE, PageProblem.BLANK)


def _build_script(
    pages: Sequence[ScriptPage], copy: CopyId | None, runs: Mapping[str, LoadedRun], gaps: Sequence[PageCode]
) -> Script:
    if copy is None:
        return Script(pages=tuple(pages))
    return Script(
        pages=tuple(pages),
        seed=runs[copy.run].layout.copies[copy.copy - 1].seed,
        missing=tuple(code.page for code in gaps),
        questions=runs[copy.run].record.questions,
    )


def _script_page(
    page: PilePage, copy: CopyId | None, runs: Mapping[str, LoadedRun], placed: Sequence[PilePage]
) -> ScriptPage:
    """Convert a page of the pile to a page of a script.

    Only a page of the student's own printed copy gets a layout and bubble readings, so that no other page is
    ever scored.
    """
    reading = page.scan.reading
    code = page.code
    printed = runs[code.run].layout.page(code) if code and copy and page.copy == copy else None
    if printed is None:
        reading = PageReading(None, reading.problem or PageProblem.NO_CODE, is_bilevel=reading.is_bilevel)
    elif code != reading.code:
        unclear = tuple(BubbleReading((), needs_review=True) for _group in printed.bubbles)
        reading = PageReading(code, is_bilevel=reading.is_bilevel, bubbles=unclear)
    replaces = _aligned_scans(page, placed) if reading.is_straightened else ()
    return ScriptPage(page.id, page.scan.blob, reading, page.placement.quarter_turns, printed, replaces)


def _aligned_scans(page: PilePage, placed: Sequence[PilePage]) -> tuple[int, ...]:
    """Return the IDs of the student's other straightened scans of the same printed page."""
    same = [other for other in placed if other.code == other.scan.reading.code == page.code]
    aligned = [other for other in same if other.id != page.id and other.scan.reading.is_straightened]
    return tuple(other.id for other in sorted(aligned, key=lambda scan: scan.import_order)[-MAX_RESCANS:])


def _keep_deleted_scans(
    pages: Sequence[ScriptPage], confirmed: Script, existing: Container[int]
) -> list[ScriptPage]:
    """Return `pages` with their links to replaced scans kept, even if those scans have been deleted.

    A rescan inherits annotations through these links, and would lose them otherwise.
    """
    inherited = {page.id: page.replaces for page in confirmed.pages}
    kept = []
    for page in pages:
        earlier = inherited.get(page.id, ())
        is_only_deletion = tuple(scan for scan in earlier if scan in existing) == page.replaces
        kept.append(replace(page, replaces=earlier) if is_only_deletion else page)
    return kept
