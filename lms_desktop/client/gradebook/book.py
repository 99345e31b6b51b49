"""A decrypted gradebook. Points and percentages are integer hundredths."""

from dataclasses import dataclass
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import HUNDRED_PERCENT, GradeItemRule, GradingScheme
from lms_desktop.assessment.scaling import UNSCALED, PointScale
from lms_desktop.assessment.totals import CourseTotal, GradeEntry, compute_total
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school import deadlines
from lms_desktop.school.courses.assignments import AssignmentRow, GradingType, RequiredFile
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE
from lms_desktop.school.lateness import NO_GRANTED_TIME, GrantedTime

MAX_OVERRIDE = 2 * HUNDRED_PERCENT


@dataclass(frozen=True, slots=True)
class GradeItem:
    """A gradebook column: an assignment, a manual column or the final override.

    Archived and deleted columns count for nothing, and are loaded only for previews and histories.
    """

    title: str
    points: int
    rule: GradeItemRule
    assignment: AssignmentRow | None = None
    scale: PointScale = UNSCALED
    archived: bool = False

    @property
    def is_visible(self) -> bool:
        return not self.archived and self.grading is not GradingType.UNGRADED

    @property
    def id(self) -> int:
        """An assignment's stable ID, or the slot of the column's manual grades."""
        return self.rule.item

    @property
    def grading(self) -> GradingType:
        return GradingType.POINTS if self.assignment is None else self.assignment.content.grading

    @property
    def is_override(self) -> bool:
        return self.id == FINAL_OVERRIDE


class GradeMark(NamedTuple):
    """One version of a grade. `calculate_line` derives `points` and `days_late` from `score`."""

    points: int | None = None
    exempt: bool = False
    days_late: int = 0
    unreadable: bool = False
    score: Score | None = None


class GradebookCell(NamedTuple):
    """One student's state in one column.

    Attributes:
        latest: The draft if there is one, otherwise the released grade.
        record: The ID of `latest`.
        missing: Overdue and not submitted.
        missing_files: Required files that the submission lacks.
        extended: The end of the student's extension, in Unix ms.
        has_conflict: It is a manual draft that replaced a colleague's grade unseen.
        is_held: Work arrived after the closing date or was rejected, and staff have yet to accept it.
        is_held_rejected: That work was rejected.
    """

    latest: GradeMark = GradeMark()
    released: GradeMark = GradeMark()
    record: int | None = None
    is_draft: bool = False
    submitted: bool = False
    needs_grading: bool = False
    late: bool = False
    missing: bool = False
    missing_files: tuple[RequiredFile, ...] = ()
    extended: int | None = None
    absences: deadlines.Absences = ()
    has_conflict: bool = False
    granted: GrantedTime = NO_GRANTED_TIME
    is_held: bool = False
    is_held_rejected: bool = False


class GradebookLine(NamedTuple):
    """A student's row. Until it is fully loaded, `total` is None and `cells` has only leading columns.

    Attributes:
        read: The number of materials read.
        unreadable: A grade that would count cannot be decrypted, so `total` must not be shown.
    """

    student: int
    name: str
    username: str
    cells: tuple[GradebookCell, ...] = ()
    total: CourseTotal | None = None
    override: int | None = None
    read: int = 0
    unreadable: bool = False
    former: bool = False

    @property
    def percent(self) -> int | None:
        """The final override if there is one, otherwise the calculated total."""
        if self.override is not None:
            return self.override
        return None if self.total is None or self.unreadable else self.total.percent


@dataclass(frozen=True, slots=True)
class Gradebook:
    """A course's grades.

    Attributes:
        scheme_record: The ID of the saved scheme, or None for the default.
        columns: Assignments by due date, then manual columns, then the final override.
        include_drafts: Totals count unreleased grades.
    """

    course: CourseRow
    scheme: GradingScheme
    scheme_record: int | None
    columns: tuple[GradeItem, ...]
    lines: tuple[GradebookLine, ...]
    include_drafts: bool = False

    @property
    def title(self) -> str:
        return self.course.content.title

    @property
    def items(self) -> tuple[GradeItem, ...]:
        """The columns without the final override, in the order of a total's contributions."""
        return self.columns[:-1]

    def can_edit(self, item: GradeItem) -> bool:
        """Return whether the user may change grades in this column."""
        course = self.course
        return not course.archived and (course.is_staff if item.is_override else course.teaches)


def is_missing(cell: GradebookCell, due: int, now: int) -> bool:
    """Return whether work with the effective due date `due` is missing at `now` (Unix ms)."""
    return not cell.submitted and not cell.released.exempt and deadlines.has_passed(due, now)


def calculate_line(book: Gradebook, line: GradebookLine, now: int) -> GradebookLine:
    """Derive a line's points, lateness and, if it has all its cells, total at `now` (Unix ms).

    The gradebook, previews and histories all use this, so they agree.
    """
    cells = tuple(
        _calculate_cell(book.scheme, item, cell, now)
        for item, cell in zip(book.columns, line.cells, strict=False)
    )
    if len(cells) < len(book.columns):
        return line._replace(cells=cells)
    marks = [
        (cell.latest if book.include_drafts else cell.released) if item.is_visible else GradeMark(exempt=True)
        for item, cell in zip(book.columns, cells, strict=True)
    ]
    entries = [
        GradeEntry(item.rule, item.points, mark.points, mark.exempt, cell.missing, mark.days_late)
        for item, cell, mark in zip(book.items, cells, marks, strict=False)
    ]
    return line._replace(
        cells=cells,
        total=compute_total(book.scheme, entries),
        override=marks[-1].points,
        unreadable=any(mark.unreadable and not mark.exempt for mark in marks),
    )


def _calculate_cell(scheme: GradingScheme, item: GradeItem, cell: GradebookCell, now: int) -> GradebookCell:
    due = deadlines.NO_DUE_DATE
    if item.assignment is not None and item.assignment.content.expects_work:
        due = deadlines.effective_deadline(item.assignment.content.due, cell.extended).due
        due = deadlines.enforced_due(due, cell.absences)

    def calculate(mark: GradeMark) -> GradeMark:
        if mark.score is None:
            return GradeMark(exempt=mark.exempt, unreadable=mark.unreadable)
        points, days = mark.score.counted(item.scale, item.points, due, scheme.late, cell.granted)
        is_unknown = mark.score.has_unknown_deduction(due, scheme.late, cell.granted)
        return GradeMark(points, mark.exempt, days, is_unknown, mark.score)

    released = calculate(cell.released)
    latest = released if cell.latest == cell.released else calculate(cell.latest)
    return cell._replace(latest=latest, released=released, missing=is_missing(cell, due, now))
