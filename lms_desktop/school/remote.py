"""The policies under which a student may run queries from home, through the gateway.

A query is refused unless it is declared with ``@query(remote=Remote(...))``. The `Remote` policy states its
`Scope`: which of the query's arguments and row fields identify a student, a course or an assignment. The node
compares their values with what the student may see (`Viewer`) and drops every other row; see
`run_remote_query` in ``home_access/gateway.py``.

Each policy is validated when its query is declared. Renaming a field that a scope relies on therefore fails
on import, instead of silently turning the check off.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import KW_ONLY, dataclass, field
from enum import Flag, auto
from functools import cached_property, partial
from sqlite3 import Connection
from typing import Any, Final

from msgspec.structs import replace

from lms_desktop.wire import Record

MAX_LIST_ITEMS: Final = 2_000
"""The maximum length of a list in one argument of a remote query.

Lists of IDs become part of the SQL text, which the node keeps in its statement cache.
"""


@dataclass
class Viewer:
    """What one student may see in one state of the ledger.

    Attributes:
        now: Unix time in ms, by the gateway's clock and never the student's.
        selected: Some assignments are only for selected students, and that selection is encrypted. These are
            the IDs of those for which the student has presented a valid permit.
    """

    db: Connection
    student: int
    now: int
    selected: Collection[int] = ()

    def exists(self, rows: str, key: int | bytes | None) -> bool:
        """Return whether ``SELECT 1 FROM rows`` finds any, given ``:student`` and ``:key``."""
        parameters = {"student": self.student, "key": key}
        return self.db.execute(f"SELECT 1 FROM {rows}", parameters).fetchone() is not None

    @cached_property
    def courses(self) -> frozenset[int]:
        """The IDs of the courses in which the student is currently enrolled."""
        sql = "SELECT course FROM school_enrolments WHERE student = ? AND active"
        return frozenset(course for (course,) in self.db.execute(sql, (self.student,)))

    def sees_assignment(self, assignment: int) -> bool:
        """Return whether the work with this current or stable ID is assigned to them, submitted or graded."""
        return assignment in self._running_assignments or assignment in self._archived_assignments

    @cached_property
    def _running_assignments(self) -> frozenset[int]:
        return self._select_assignments(is_course_archived=False)

    @cached_property
    def _archived_assignments(self) -> frozenset[int]:
        return self._select_assignments(is_course_archived=True)

    def _select_assignments(self, *, is_course_archived: bool) -> frozenset[int]:
        sql = """
            SELECT a.assignment, a.stable_id, e.active AND NOT a.archived, r.selected_only,
                t.submission NOT NULL OR t.released NOT NULL
            FROM school_enrolments e CROSS JOIN school_courses k ON k.course = e.course
            CROSS JOIN school_assignments a ON a.course = e.course
            CROSS JOIN school_revisions r ON r.revision = a.revision
            LEFT JOIN school_submission_status t ON t.student = e.student AND t.assignment = a.assignment
            WHERE e.student = ? AND k.archived = ?"""
        rows = self.db.execute(sql, (self.student, is_course_archived))
        visible: set[int] = set()
        for number, stable_id, is_listed, selected_only, has_work in rows:
            if has_work or (is_listed and (not selected_only or number in self.selected)):
                visible.update((number, stable_id))
        return frozenset(visible)

    def sees(self, course: int | None, assignment: int | None) -> bool:
        """Return whether the student may see something that belongs to this course and assignment.

        If there is an assignment, it alone decides, so former students keep the work that they submitted.
        Otherwise the student must be enrolled in the course. If both IDs are 0 or None, the item belongs to
        the whole school and is visible.
        """
        return self.sees_assignment(assignment) if assignment else not course or course in self.courses


class Scope(Flag):
    """Which IDs in a query's rows, or among its arguments, limit who may see them. Combine with ``|``."""

    NONE = 0
    """There is no such ID. The data is school-wide, or another part of the policy limits it."""
    STUDENT = auto()
    """The row's ``student`` must be the viewer, or 0 for nobody. For an argument, use `Remote.caller`."""
    COURSE = auto()
    """``course`` must pass `Viewer.sees`."""
    ASSIGNMENT = auto()
    """``assignment`` must pass `Viewer.sees`."""
    ANY_COURSE = auto()
    """``course`` and ``assignment`` are deliberately not checked, as for data that former students keep."""
    OWN_WORK = STUDENT | COURSE | ASSIGNMENT
    """The row is about the viewer, and about an assignment or course that they may see."""


_SCOPE_NAMES: Final = {Scope.STUDENT: "student", Scope.COURSE: "course", Scope.ASSIGNMENT: "assignment"}


def _is_in_scope(viewer: Viewer, scope: Scope, value_of: Callable[[str], int | None]) -> bool:
    ids = {part: value_of(name) for part, name in _SCOPE_NAMES.items() if part in scope}
    if Scope.STUDENT in scope and ids[Scope.STUDENT] not in (0, viewer.student):
        return False
    return viewer.sees(ids.get(Scope.COURSE), ids.get(Scope.ASSIGNMENT))


def _validate_scope(scope: Scope, names: Collection[str], subject: str) -> None:
    """Raise `TypeError` if `scope` needs an ID that is not in `names`, or overlooks one that is."""
    for part, name in _SCOPE_NAMES.items():
        is_waived = Scope.ANY_COURSE in scope and part is not Scope.STUDENT
        if part in scope and name not in names:
            raise TypeError(f"{subject} have no {name!r}, which {part} checks")
        if name in names and part not in scope and not is_waived:
            raise TypeError(f"{subject} have {name!r}, so add {part} to their scope")


@dataclass(frozen=True, slots=True)
class Remote:
    """Lets students run a query through the gateway, and limits what they get.

    Attributes:
        caller: The name of an argument that must be the student's own ID, or a list of only that ID.
        rows: The IDs to check in each row. A row that fails the check is dropped.
        arguments: The IDs to check among the arguments. A call that fails the check returns no rows.
        allows: A further condition on the arguments, which it receives by name.
        where: A further condition on each row.
        blank: Replacement values, by name, for row fields that must not leave the school.
    """

    caller: str | None = None
    _: KW_ONLY
    rows: Scope
    arguments: Scope = Scope.NONE
    allows: Callable[[Mapping[str, Any]], bool] = lambda _arguments: True
    where: Callable[[Viewer, Any], object] = lambda _viewer, _row: True
    blank: Mapping[str, object] = field(default_factory=dict)

    def validate(self, query: str, parameters: Collection[str], row: type[Record]) -> None:
        """Check that this policy fits the parameter names and the row type of the query named `query`.

        Raises:
            TypeError: The policy names an argument or field that does not exist, or leaves a ``student``,
                ``course`` or ``assignment`` out of its scope.
        """
        if self.caller is not None and self.caller not in parameters:
            raise TypeError(f"the arguments of {query} have no {self.caller!r} to identify the caller")
        for name in self.blank:
            if name not in row.__struct_fields__:
                raise TypeError(f"the rows of {query} have no {name!r} to blank")
        _validate_scope(self.rows, dir(row), f"the rows of {query}")  # An ID may be a property.
        _validate_scope(self.arguments, set(parameters) - {"student"}, f"the arguments of {query}")

    def accepts(self, student: int, arguments: Mapping[str, Any]) -> bool:
        """Return whether the arguments satisfy `caller` and `allows`. This needs no database."""
        is_own = self.caller is None or arguments[self.caller] in (student, (student,))
        return is_own and self.allows(arguments)

    def covers(self, viewer: Viewer, arguments: Mapping[str, Any]) -> bool:
        """Return whether the student may see the course or assignment that the arguments ask about."""
        return _is_in_scope(viewer, self.arguments, arguments.__getitem__)

    def redact(self, viewer: Viewer, row: Record) -> Record | None:
        """Return the row as the student may see it, or None if they may not see it at all."""
        if not _is_in_scope(viewer, self.rows, partial(getattr, row)):
            return None
        if not self.where(viewer, row):
            return None
        return replace(row, **self.blank)


def is_author(viewer: Viewer, row: Any) -> bool:
    """A `Remote.where` for rows that only their author may see."""
    return bool(row.author == viewer.student)
