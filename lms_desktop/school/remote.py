"""The policies under which a student may run queries through the gateway.

A query is refused unless it is declared with ``@query(remote=Remote(...))``.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from sqlite3 import Connection
from typing import Any, Final

from msgspec.structs import replace

from lms_desktop.wire import Record

MAX_LIST_ITEMS: Final = 2_000
"""In one argument. Lists of IDs become part of a statement, which the node keeps in its cache."""


@dataclass
class Viewer:
    """What one student may see in one state of the ledger.

    Attributes:
        selected: The assignments for which they have proved that they were selected.
    """

    db: Connection
    student: int
    selected: Collection[int] = ()

    def exists(self, rows: str, key: int | bytes | None) -> bool:
        """Return whether ``SELECT 1 FROM rows`` finds any, given ``:student`` and ``:key``."""
        parameters = {"student": self.student, "key": key}
        return self.db.execute(f"SELECT 1 FROM {rows}", parameters).fetchone() is not None

    @cached_property
    def courses(self) -> frozenset[int]:
        """The courses in which they are enrolled."""
        sql = "SELECT course FROM school_enrolments WHERE student = ? AND active"
        return frozenset(course for (course,) in self.db.execute(sql, (self.student,)))

    @cached_property
    def assignments(self) -> frozenset[int]:
        """The current and stable IDs of work that is assigned to them, submitted by them or graded."""
        sql = """
            SELECT a.assignment, a.stable_id, e.active AND NOT a.archived, r.selected_only,
                t.submission NOT NULL OR t.released NOT NULL
            FROM school_enrolments e CROSS JOIN school_assignments a ON a.course = e.course
            CROSS JOIN school_revisions r ON r.revision = a.revision
            LEFT JOIN school_submission_status t ON t.student = e.student AND t.assignment = a.assignment
            WHERE e.student = ?"""
        visible: set[int] = set()
        for number, stable_id, is_listed, selected_only, has_work in self.db.execute(sql, (self.student,)):
            if has_work or (is_listed and (not selected_only or number in self.selected)):
                visible.update((number, stable_id))
        return frozenset(visible)

    def sees(self, course: int | None, assignment: int | None) -> bool:
        """Return whether they see the assignment, or without one the course. 0 is the whole school."""
        return assignment in self.assignments if assignment else not course or course in self.courses


@dataclass(frozen=True, slots=True)
class Remote:
    """Lets students run a query through the gateway.

    Whatever the policy, a row whose ``student`` is someone else is dropped, and keys that are wrapped for
    staff are blanked.

    Attributes:
        caller: The argument that must be the student's ID, or a list of only that.
        allows: A further condition on the arguments, by name.
        scoped: Arguments and row fields named ``course`` and ``assignment`` must pass `Viewer.sees`.
        where: A further condition on each row.
        blank: Replacements for fields that must not leave the school.
    """

    caller: str | None = None
    allows: Callable[[Mapping[str, Any]], bool] = lambda _arguments: True
    scoped: bool = True
    where: Callable[[Viewer, Any], object] = lambda _viewer, _row: True
    blank: Mapping[str, object] = field(default_factory=dict)

    def accepts(self, student: int, arguments: Mapping[str, Any]) -> bool:
        """Return whether the student may pass these arguments."""
        is_own = self.caller is None or arguments[self.caller] in (student, (student,))
        return is_own and self.allows(arguments)

    def redact(self, viewer: Viewer, row: Record) -> Record | None:
        """Return the row as the student may see it, or None if they may not."""
        if getattr(row, "student", 0) not in (0, viewer.student):
            return None
        if self.scoped and not viewer.sees(getattr(row, "course", 0), getattr(row, "assignment", 0)):
            return None
        if not self.where(viewer, row):
            return None
        if hasattr(row, "staff_wrapped_key"):
            row = replace(row, staff_wrapped_key=b"")
        return replace(row, **self.blank)


def is_author(viewer: Viewer, row: Any) -> bool:
    """A `Remote.where` for rows that only their author may see."""
    return bool(row.author == viewer.student)
