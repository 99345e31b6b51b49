"""Decides whether overdue work, absences or a falling or failing total make a student a concern.

The rules are stated for teachers in `docs/guides/running-a-class.md`. Percentages are integer hundredths.
"""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import date
from typing import Final, NamedTuple

from lms_desktop.assessment.totals import Treatment
from lms_desktop.client.attendance.register import AttendanceSummary
from lms_desktop.client.gradebook.book import (
    Gradebook,
    GradebookCell,
    GradebookLine,
    GradeItem,
    GradeMark,
    total_line,
)
from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.deadlines import DAY, effective_deadline, to_local

WINDOW_MS: Final = 28 * DAY
"""How far back overdue work, lessons and results are considered."""
MIN_ABSENCES: Final = 2
MIN_FALL: Final = 1_000
BASELINE_RESULTS: Final = 3
"""How many of a student's first results always belong to the baseline from which a fall is measured.

A total of fewer results varies too much to compare with.
"""
FALL_PER_WEIGHT: Final = 500
"""A fall of the total by this many hundredths of a per cent ranks like one overdue assignment or absence."""
FAILING_WEIGHT: Final = 3
"""A total below the pass mark ranks like this many overdue assignments or absences."""
_LEFT_OUT: Final = GradebookCell(GradeMark(exempt=True), GradeMark(exempt=True))


class MissingWork(NamedTuple):
    """An assignment, and the student's own due date in Unix ms."""

    assignment: AssignmentRow
    due: int


class FallingTotal(NamedTuple):
    """A student's course total before and after their recent results, in hundredths of a per cent."""

    earlier: int
    current: int


@dataclass(frozen=True, slots=True)
class Concerns:
    """The reasons why a student needs attention in one course. The object is falsy if there are none.

    Attributes:
        absent: Unexcused absences from `lessons` recent lessons, or 0 if they are below `MIN_ABSENCES`.
        failing: The total, if it is below the course's pass mark.
    """

    overdue: int = 0
    absent: int = 0
    lessons: int = 0
    fall: FallingTotal | None = None
    failing: int | None = None

    def __bool__(self) -> bool:
        return self.weight > 0

    @property
    def weight(self) -> int:
        """The severity by which students are ranked. Each overdue assignment and each absence adds 1."""
        fall = (self.fall.earlier - self.fall.current) // FALL_PER_WEIGHT if self.fall else 0
        failing = 0 if self.failing is None else FAILING_WEIGHT
        return self.overdue + self.absent + fall + failing

    def describe(self) -> str:
        """Return the reasons as short phrases in the user's language."""
        reasons = []
        if self.failing is not None:
            reasons.append(_("failing with {total}").format(total=format_percent(self.failing)))
        if self.overdue:
            reasons.append(ngettext("{n} overdue", "{n} overdue", self.overdue).format(n=self.overdue))
        if self.absent:
            text = _("absent {absent} of the last {lessons} lessons")
            reasons.append(text.format(absent=self.absent, lessons=self.lessons))
        if self.fall:
            earlier, current = map(format_percent, self.fall)
            reasons.append(
                _("total fell from {earlier} to {current}").format(earlier=earlier, current=current)
            )
        return "  ·  ".join(reasons)


def first_recent_day(now: int, zone: str) -> date:
    """Return the first day whose lessons are considered at `now` (Unix ms)."""
    return to_local(now - WINDOW_MS, zone).date()


def list_missing_work(book: Gradebook, line: GradebookLine) -> list[MissingWork]:
    """Return the work that a student still owes, however old, with the latest due date first.

    Work that has a grade, even a draft, or that waits for staff to accept it, is not owed.
    """
    missing = [
        MissingWork(item.assignment, _due(item, cell))
        for item, cell in zip(book.items, line.cells, strict=False)
        if cell.status.is_missing and item.assignment and not item.archived
    ]
    return sorted(missing, key=lambda work: work.due, reverse=True)


def find_concerns(
    book: Gradebook, line: GradebookLine, attendance: AttendanceSummary | None, *, now: int, zone: str
) -> Concerns:
    """Return the concerns at `now` (Unix ms), given a fully loaded line whose total leaves out drafts."""
    if line.former or book.course.archived:
        return Concerns()
    overdue = sum(work.due >= now - WINDOW_MS for work in list_missing_work(book, line))
    fall = _find_fall(book, line, now)
    failing = line.percent if book.scheme.is_failing(line.percent) else None
    first_day = first_recent_day(now, zone)
    marks = [mark for key, mark in attendance.recent if key.day >= first_day] if attendance else []
    absent = marks.count(Mark.ABSENT)
    if absent < MIN_ABSENCES:
        return Concerns(overdue, fall=fall, failing=failing)
    return Concerns(overdue, absent, len(marks), fall, failing)


def _due(item: GradeItem, cell: GradebookCell) -> int:
    assert item.assignment is not None
    return effective_deadline(item.assignment.content.due, cell.extended).due


def _find_fall(book: Gradebook, line: GradebookLine, now: int) -> FallingTotal | None:
    if line.total is None or line.percent is None or line.override is not None:
        return None
    results = []  # (when it began to count, column)
    provisional = set()  # zeros for missing work that staff are already grading
    for column, part in enumerate(line.total.contributions):
        cell = line.cells[column]
        if part.treatment not in (Treatment.COUNTED, Treatment.DROPPED):
            continue
        if cell.status.is_counted:
            results.append((cell.released_at or 0, column))
        elif cell.status.is_provisional:
            provisional.add(column)
        else:
            results.append((_due(book.columns[column], cell), column))
    recent = {column for time, column in sorted(results)[BASELINE_RESULTS:] if time >= now - WINDOW_MS}
    if not recent:
        return None
    earlier = _total_without(book, line, recent | provisional)
    settled = _total_without(book, line, provisional) if provisional else line.percent
    if earlier is None or settled is None or earlier - max(settled, line.percent) < MIN_FALL:
        return None
    return FallingTotal(earlier, line.percent)


def _total_without(book: Gradebook, line: GradebookLine, columns: Collection[int]) -> int | None:
    cells = tuple(_LEFT_OUT if column in columns else cell for column, cell in enumerate(line.cells))
    return total_line(book, line._replace(cells=cells)).percent
