"""What staff still have to do with an assignment's scanned pages: the issues to review, and the next step."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from functools import cached_property

from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.assessment.paper.readings import PageProblem
from lms_desktop.client.courses.course import get_assignment, get_course
from lms_desktop.client.paper.pile import (
    Pile,
    PilePage,
    ScriptProblem,
    ScriptProblemKind,
    StudentPages,
    load_pile,
)
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.placements import UNASSIGNED
from lms_desktop.school.submissions.submission_status import list_assignment_statuses
from lms_desktop.school.submissions.work_status import ScriptState


class PileIssueKind(IntEnum):
    """The kinds of problem with scanned pages, in the order in which staff review them.

    Unidentified pages come before missing pages, because identifying one may supply a missing page.
    """

    BROKEN_SEQUENCE = auto()
    PHOTOCOPY = auto()
    UNASSIGNED = auto()
    SPARE = auto()
    UNKNOWN = auto()
    SEVERAL_PAGES = auto()
    OTHER_TEST = auto()
    REPEATED = auto()
    OTHER_COPY = auto()
    TOO_LONG = auto()
    ABSENT_WITH_PAGES = auto()
    MISSING = auto()
    BLANK = auto()
    NO_SCRIPT = auto()
    ABSENT = auto()


_STRAY_KINDS = {
    PageProblem.BLANK: PileIssueKind.BLANK,
    PageProblem.SEVERAL_PAGES: PileIssueKind.SEVERAL_PAGES,
    PageProblem.OTHER_TEST: PileIssueKind.OTHER_TEST,
}
_PROBLEM_KINDS = {
    ScriptProblemKind.MISSING: PileIssueKind.MISSING,
    ScriptProblemKind.REPEATED: PileIssueKind.REPEATED,
    ScriptProblemKind.OTHER_COPY: PileIssueKind.OTHER_COPY,
    ScriptProblemKind.ABSENT: PileIssueKind.ABSENT_WITH_PAGES,
    ScriptProblemKind.TOO_LONG: PileIssueKind.TOO_LONG,
}


@dataclass(frozen=True, slots=True)
class PileIssue:
    """One entry in the list of problems that staff review before they confirm scripts.

    Attributes:
        pages: The pages concerned. Repeated scans are oldest first.
        code: The printed page that is missing or repeated.
        is_open: It awaits a decision. Others are listed only so that they can be changed.
    """

    kind: PileIssueKind
    student: int = UNASSIGNED
    pages: tuple[PilePage, ...] = ()
    code: PageCode | None = None
    is_open: bool = True

    @property
    def page_ids(self) -> tuple[int, ...]:
        return tuple(page.id for page in self.pages)

    @property
    def identity(self) -> object:
        return self.kind, self.student, self.code, self.page_ids


class PaperStep(Enum):
    """What to do next with a test on paper."""

    PRINT = auto()
    IMPORT = auto()
    SPLIT = auto()
    ASSIGN = auto()
    REVIEW = auto()
    CONFIRM = auto()
    GRADE = auto()


@dataclass(frozen=True)
class PileReview:
    """An assignment's scanned pages, from which the issues to review and the next step are derived.

    Attributes:
        expected: The students who were set the test, and are not exempt.
        released: The students whose grade is released.
    """

    row: AssignmentRow
    is_archived: bool
    pile: Pile
    expected: frozenset[int]
    released: frozenset[int]

    @property
    def is_read_only(self) -> bool:
        """Whether nobody may change anything."""
        return self.is_archived or not self.row.content.kind.has_scripts

    @property
    def can_sort(self) -> bool:
        """Whether the user may import, arrange and confirm pages."""
        return self.pile.can_edit and not self.is_read_only

    @cached_property
    def has_codes(self) -> bool:
        """Whether any scan has a QR code. If so, an unassigned page without one is treated as a stray."""
        return any(page.scan.reading.code for page in self.pile.pages.values())

    @cached_property
    def unsplit_pages(self) -> list[PilePage]:
        """The pages of a pile without codes that have yet to be split into scripts."""
        return [page for page in self._loose_pages if not self._is_stray(page)]

    @cached_property
    def stray_pages(self) -> list[PilePage]:
        """The unassigned pages that seem to be part of no script."""
        return [page for page in self._loose_pages if self._is_stray(page)]

    @cached_property
    def stacks(self) -> list[tuple[PilePage, ...]]:
        """The groups of pages that still need a student: spares, photocopies and those made by splitting."""
        return [stack for stack in self.pile.stacks if stack[0].placement.stack or stack[0].copy]

    @cached_property
    def ready(self) -> list[StudentPages]:
        """The students whose pages are ready to be confirmed as scripts."""
        return [student for student in self.pile.students.values() if student.can_confirm]

    @cached_property
    def issues(self) -> list[PileIssue]:
        """All the problems with the scanned pages, starting with those that await a decision."""
        issues = [*self._find_unassigned(), *self._find_blank_sides()]
        for student in self.pile.students.values():
            issues += [_describe_problem(student.student, problem) for problem in student.problems]
        issues += self._find_students_without_pages()
        return sorted(issues, key=lambda issue: (not issue.is_open, issue.kind))

    @property
    def open_issues(self) -> list[PileIssue]:
        return [issue for issue in self.issues if issue.is_open]

    @property
    def step(self) -> PaperStep:
        """The next step. Students without a script never hold up grading."""
        if not self.pile.pages and not self._has_scripts:
            must_print = self.row.quiz is not None and not self.pile.runs
            return PaperStep.PRINT if must_print else PaperStep.IMPORT
        if len(self.unsplit_pages) > 1:
            return PaperStep.SPLIT
        if self.issues_of(PileIssueKind.BROKEN_SEQUENCE):
            return PaperStep.REVIEW
        if self._has_photocopies or (self.stacks and not self.has_codes):
            return PaperStep.ASSIGN
        if any(self.ready or issue.kind is not PileIssueKind.NO_SCRIPT for issue in self.open_issues):
            return PaperStep.REVIEW
        if self.ready:
            return PaperStep.CONFIRM
        return PaperStep.GRADE if self._has_scripts else PaperStep.IMPORT

    def stack_kind(self, stack: Sequence[PilePage]) -> PileIssueKind:
        """Classify one of `stacks`. A photocopy's sequence is broken unless it has each printed page once."""
        copy = stack[0].copy
        if copy is None:
            return PileIssueKind.UNASSIGNED
        if stack[0].id not in self.pile.photocopies:
            return PileIssueKind.SPARE
        numbers = sorted(page.code.page for page in stack if page.code and page.copy == copy)
        is_whole = numbers == list(range(1, self.pile.page_count(copy) + 1))
        return PileIssueKind.PHOTOCOPY if is_whole else PileIssueKind.BROKEN_SEQUENCE

    def issues_of(self, kind: PileIssueKind) -> list[PileIssue]:
        return [issue for issue in self.issues if issue.kind is kind]

    def missing_pages(self, number: int) -> dict[int, PageCode]:
        """Return the missing pages that have this printed number and await a decision, by student."""
        return {
            issue.student: issue.code
            for issue in self.issues_of(PileIssueKind.MISSING)
            if issue.code is not None and issue.code.page == number
        }

    def printed_pages(self, student: int) -> list[PageCode]:
        """Return the pages of the copy that a student wrote on, or else of the last one printed for them."""
        copies = [
            (run_id, number)
            for run_id, run in self.pile.runs.items()
            for number, owner in enumerate(run.record.students, 1)
            if owner == student
        ]
        copy = self.pile.students[student].copy or next(reversed(copies), None)
        if copy is None:
            return []
        run_id, number = copy
        count = len(self.pile.runs[run_id].layout.copies[number - 1].pages)
        return [PageCode(run_id, number, page) for page in range(1, count + 1)]

    def script_before(self, page: PilePage) -> Sequence[PilePage]:
        """Return the script, assigned or not, that has the closest page scanned before this one, if any."""
        scripts = [*self.stacks, *(student.pages for student in self.pile.students.values())]
        earlier = {
            other.import_order: script
            for script in scripts
            for other in script
            if other.import_order < page.import_order
        }
        return earlier[max(earlier)] if earlier else ()

    @property
    def _loose_pages(self) -> list[PilePage]:
        firsts = (stack[0] for stack in self.pile.stacks)
        return [page for page in firsts if not page.placement.stack and page.copy is None]

    def _is_stray(self, page: PilePage) -> bool:
        return self.has_codes or page.scan.reading.problem not in (PageProblem.NO_CODE, PageProblem.BLANK)

    @property
    def _has_photocopies(self) -> bool:
        return any(stack[0].id in self.pile.photocopies for stack in self.stacks)

    @property
    def _has_scripts(self) -> bool:
        return any(student.confirmed and not student.is_absent for student in self.pile.students.values())

    def _find_unassigned(self) -> Iterator[PileIssue]:
        for stack in self.stacks:
            yield PileIssue(self.stack_kind(stack), pages=stack)
        if self.unsplit_pages:
            yield PileIssue(PileIssueKind.UNASSIGNED, pages=tuple(self.unsplit_pages))
        for page in self.stray_pages:
            yield PileIssue(_stray_kind(page), pages=(page,))

    def _find_blank_sides(self) -> Iterator[PileIssue]:
        """Yield a notice for each blank page in the unconfirmed scripts of a test without QR codes.

        These need no decision: blank backs count when the pile is split by page count, and may stay.
        """
        if self.has_codes:
            return
        unconfirmed = [student.pages for student in self.ready if student.confirmed is None]
        for script in (*self.stacks, *unconfirmed):
            for page in script:
                if page.scan.reading.problem is PageProblem.BLANK:
                    yield PileIssue(PileIssueKind.BLANK, page.placement.student, (page,), is_open=False)

    def _find_students_without_pages(self) -> Iterator[PileIssue]:
        """Yield an issue for each student without pages who was absent or should have taken the test.

        A missing script needs a decision only once the scans have been imported and assigned.
        """
        is_assigning = not self.has_codes and bool(self.stacks or self.unsplit_pages)
        is_open = bool(self.pile.pages or self._has_scripts) and not (is_assigning or self._has_photocopies)
        for student in self.pile.students.values():
            if student.is_absent and not student.pages:
                yield PileIssue(PileIssueKind.ABSENT, student.student, is_open=False)
            elif student.student in self.expected and not student.pages and student.confirmed is None:
                yield PileIssue(PileIssueKind.NO_SCRIPT, student.student, is_open=is_open)


def _stray_kind(page: PilePage) -> PileIssueKind:
    return _STRAY_KINDS.get(page.scan.reading.problem, PileIssueKind.UNKNOWN)


def _describe_problem(student: int, problem: ScriptProblem) -> PileIssue:
    is_stray = problem.kind is ScriptProblemKind.UNKNOWN
    kind = _stray_kind(problem.pages[0]) if is_stray else _PROBLEM_KINDS[problem.kind]
    return PileIssue(kind, student, problem.pages, problem.code)


async def load_review(session: Session, *, assignment: int, previous: Pile | None = None) -> PileReview:
    """Load an assignment's pile for review. Raises like `get_assignment` and `load_pile`."""
    row = await get_assignment(session, assignment)
    course = await get_course(session, row.course)
    pile = await load_pile(session, course=row.course, assignment=assignment, previous=previous)
    statuses = await session.query(list_assignment_statuses, assignment, session.person.number)
    return PileReview(
        row,
        course.archived,
        pile,
        expected=frozenset(status.student for status in statuses if status.is_assigned and not status.exempt),
        released=frozenset(status.student for status in statuses if status.released is not None),
    )


async def has_scripts(session: Session, assignment: int) -> bool:
    """Return whether any of the user's students has a confirmed script with pages."""
    statuses = await session.query(list_assignment_statuses, assignment, session.person.number)
    return any(status.script_state in (ScriptState.TO_GRADE, ScriptState.GRADED) for status in statuses)
