"""A decrypted gradebook. Points and percentages are integer hundredths."""

from dataclasses import dataclass
from typing import NamedTuple

from lms_desktop.assessment.grading_scheme import HUNDRED_PERCENT, GradeItemRule, GradingScheme
from lms_desktop.assessment.totals import CourseTotal
from lms_desktop.school.courses.assignments import AssignmentRow, GradingType, RequiredFile
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE

MAX_OVERRIDE = 2 * HUNDRED_PERCENT


@dataclass(frozen=True, slots=True)
class GradeItem:
    """A gradebook column: an assignment, a manual column or the final override."""

    title: str
    points: int
    rule: GradeItemRule
    assignment: AssignmentRow | None = None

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
    """One version of a grade. `days_late` refers to the submission that was graded."""

    points: int | None = None
    exempt: bool = False
    days_late: int = 0
    unreadable: bool = False


class GradebookCell(NamedTuple):
    """One student's state in one column.

    Attributes:
        latest: The draft if there is one, otherwise the released grade.
        record: The ID of `latest`.
        missing: Overdue and not submitted.
        missing_files: Required files that the submission lacks.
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
