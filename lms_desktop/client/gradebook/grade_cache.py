"""The calculated grades that all of a signed-in user's pages share.

A stale total is worse than a slow one, so a cell is reused only while both of these hold:

- No change event has named its student or its column. The node sends a change's event before the reply to
  any query that could see the change, even if it is the user's own edit that waits in the outbox. After one
  query, every such event has therefore arrived. A gateway delays its events, so the web page has no cache.
- Its column is calculated from the same inputs, such as the assignment, its extensions, the late policy and
  the dates that have passed. Time raises no event, and a page may still hold an outdated setup.

Totals need no invalidation: they are remembered together with the cells from which they were added up.

Whatever is exported, issued or signed is loaded afresh.
"""

import asyncio
from dataclasses import dataclass, field, replace
from typing import Any, Final

from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.connection.link import Event
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeItem
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import Changed
from lms_desktop.school.changes import ChangeScope
from lms_desktop.school.outcomes import Changes

MAX_COURSES: Final = 100
MAX_MARKS: Final = 250_000
MAX_SETUPS: Final = 4
"""For how many sets of options, such as with and without drafts, a course's totals are remembered."""
_UNRELATED_AREAS: Final = (
    Changes.ANNOUNCEMENTS
    | Changes.ATTENDANCE
    | Changes.AUDIT
    | Changes.DRAFTS
    | Changes.LESSON
    | Changes.MACHINES
    | Changes.MATERIALS
    | Changes.MESSAGES
    | Changes.PROGRESS
    | Changes.TUTOR
)
_CELL_AREAS: Final = int(~(_UNRELATED_AREAS | Changes.ASSIGNMENTS))
"""A change to an assignment alone shows in its column's inputs, so publishing one keeps the other columns."""

ColumnCells = dict[tuple[int, bool], GradebookCell]
"""Calculated cells by (student, whether they have left the course)."""
TotalledLines = dict[int, tuple[GradebookLine, GradebookLine]]
"""By student: a line with its cells, and the same line with its totals."""


@dataclass(slots=True)
class _CachedColumn:
    ids: tuple[int, ...]  # A change names an assignment by its current ID or by its stable ID.
    inputs: object
    cells: ColumnCells = field(default_factory=dict)


class CachedCourse:
    """One course's calculated grades. Hold `lock` from `drop_outdated` until the last write.

    A change that arrives during a load then waits, and drops what that load has stored.

    Attributes:
        marks: Decrypted grades. Their keys identify the content, so they outlast the cells.
        issued_totals: By student.
    """

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.marks: dict[Any, Any] = {}
        self.issued_totals: dict[int, tuple[IssuedTotal, ...]] = {}
        self._columns: dict[tuple[int, bool], _CachedColumn] = {}
        self._totals: list[tuple[Gradebook, TotalledLines]] = []
        self._outdated: set[tuple[int | None, int | None]] = set()

    def mark_outdated(self, item_id: int | None, student_id: int | None) -> None:
        """Make the next load calculate a cell again. None stands for all. Any thread may call this."""
        self._outdated.add((item_id, student_id))

    def drop_outdated(self) -> None:
        """Forget the cells that have been marked."""
        if len(self.marks) > MAX_MARKS:
            self.marks.clear()
        while self._outdated:
            item_id, student_id = self._outdated.pop()
            for column in self._columns.values():
                if item_id is None or item_id in column.ids:
                    _drop_student(column.cells, student_id)
            if item_id is not None:
                continue
            if student_id is None:
                self.issued_totals.clear()
            else:
                self.issued_totals.pop(student_id, None)

    def cells(self, item: GradeItem, inputs: object, *, complete: bool) -> ColumnCells:
        """Return the cells that were calculated for a column from equal `inputs`. The caller adds the rest.

        Args:
            complete: See `GradebookLoader.open`. Such cells have more details, so they are kept apart.
        """
        column = self._columns.get((item.id, complete))
        if column is None or column.inputs != inputs:
            ids = (item.id, item.assignment.assignment) if item.assignment else (item.id,)
            column = self._columns[item.id, complete] = _CachedColumn(ids, inputs)
        return column.cells

    def totals(self, book: Gradebook) -> TotalledLines:
        """Return the lines that were totalled in the same way as `book`'s. The caller adds the rest."""
        setup = replace(book, lines=())
        lines = next((lines for other, lines in self._totals if other == setup), {})
        others = [entry for entry in self._totals if entry[1] is not lines]
        self._totals = [(setup, lines), *others[: MAX_SETUPS - 1]]
        return lines


def _drop_student(cells: ColumnCells, student_id: int | None) -> None:
    if student_id is None:
        cells.clear()
        return
    for is_former in (False, True):
        cells.pop((student_id, is_former), None)


class GradeCache:
    """A session's `CachedCourse` objects. Get it from `Session.feature_state`."""

    def __init__(self) -> None:
        self._courses: dict[int, CachedCourse] = {}
        self._is_watching = False

    def course(self, session: Session, course_id: int) -> CachedCourse:
        """Return a course's grades. Run a query with the session first, so that all events have arrived.

        Raises:
            SignedOutError: The session is locked, so nothing may be stored.
        """
        _ = session.keys
        if not self._is_watching:
            self._is_watching = True
            session.subscribe(self._on_event)
            session.on_lock(self.clear)
        if len(self._courses) >= MAX_COURSES and course_id not in self._courses:
            self.clear()
        return self._courses.setdefault(course_id, CachedCourse())

    def clear(self) -> None:
        """Forget everything. A load that is still running stores its results where nobody finds them."""
        self._courses = {}

    def _on_event(self, event: Event) -> None:
        """Runs on the I/O thread. A reconnect and a lost event also arrive as a change to everything."""
        if not isinstance(event, Changed):
            return
        if event.flags & Changes.ERASED:
            self.clear()
        for scope in map(ChangeScope._make, event.scopes) if event.scopes else [ChangeScope(event.flags)]:
            if not scope.areas & _CELL_AREAS:
                continue
            for course_id, course in self._courses.copy().items():
                if scope.course in (None, course_id):
                    course.mark_outdated(scope.assignment, scope.student)
