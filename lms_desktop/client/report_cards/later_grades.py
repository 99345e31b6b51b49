"""Finds the issued term grades that a later change has put in doubt, as when a laptop syncs after the term.

No computer can know what is on a laptop that is off, so nothing can stop a card from being signed without
it. Both teachers are told instead, until one of them acts (see `school.gradebook.later_grades`).

Only the course's staff can read whom an exemption or extension is for, so a signature does not end their
notice. The class teacher is told only that there is one, while she has cards to sign. She cannot tell it from
an override that was reissued for new keys, which must not leave her a notice that nobody can end.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.courses.overrides import DecryptedOverride, load_overrides
from lms_desktop.client.courses.scheme import load_default_scheme
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, UpdateRequiredError
from lms_desktop.client.gradebook.book import find_due_day, find_item_term
from lms_desktop.client.records import LoadedRecord, load_records
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.gradebook import CourseScheme, ManualColumn
from lms_desktop.school.gradebook.later_grades import (
    AssignmentEditRow,
    IssuedTermRow,
    ItemDateRow,
    LaterGradeRow,
    LaterItemRow,
    list_assignment_edits,
    list_issued_terms,
    list_item_dates,
    list_later_grades,
    list_later_items,
    list_later_overrides,
    list_setting_times,
)
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import RecordRow
from lms_desktop.school.years import CURRENT_COURSES

_DatedItem = LaterItemRow | ItemDateRow | AssignmentEditRow


@dataclass(frozen=True, slots=True)
class LaterGrades:
    """The students whose term grades from one course are older than a change to that term's grades.

    Attributes:
        is_unnamed: The change is an exemption or extension that the user cannot read. It may be anybody's.
    """

    course_id: int
    term: SchoolTerm
    students: Sequence[LaterGradeRow]
    is_unnamed: bool = False


class _Edit(NamedTuple):
    """When a setting was changed, and when that reached the school (Unix ms)."""

    made_at: int
    arrived_at: int


@dataclass(frozen=True, slots=True)
class _CourseHistory:
    """What decides how a course's work counts. Versions are oldest first."""

    terms: Sequence[SchoolTerm]
    default_scheme: GradingScheme
    schemes: Sequence[LoadedRecord[CourseScheme]]
    columns: Sequence[LoadedRecord[ManualColumn]]
    items: Sequence[ItemDateRow]
    assignment_edits: Sequence[AssignmentEditRow]
    edit_times: Mapping[int, int]

    @property
    def scheme(self) -> GradingScheme:
        return self.schemes[-1].content.scheme if self.schemes else self.default_scheme

    def is_in_term(self, row: _DatedItem, term_id: int, scheme: GradingScheme | None = None) -> bool:
        due_day = find_due_day(row.due, row.zone) if row.due is not None and row.zone else None
        term = find_item_term((scheme or self.scheme).rule_for(row.item), due_day, self.terms)
        return term is not None and term.id == term_id

    def last_edit(self, issued: IssuedTermRow) -> int:
        """Return when an edit of how the term's work counts last arrived, or 0.

        Closing a term protects its grades from later settings, so those edits are ignored.
        """
        edits = (*self._scheme_edits(issued), *self._item_edits(issued.term))
        closed_at = issued.closed_at
        arrivals = (edit.arrived_at for edit in edits if closed_at is None or edit.made_at <= closed_at)
        return max(arrivals, default=0)

    def _edit_of(self, row: RecordRow) -> _Edit:
        return _Edit(self.edit_times.get(row.item, row.timestamp), row.timestamp)

    def _counted_items(self, scheme: GradingScheme) -> list[ItemDateRow]:
        return [row for row in self.items if row.has_grades or scheme.missing_as_zero]

    def _scheme_edits(self, issued: IssuedTermRow) -> Iterator[_Edit]:
        old = self.default_scheme
        for record in self.schemes:
            new = record.content.scheme
            is_later = record.row.timestamp > issued.issued_at
            if is_later and self._term_rules(old, issued.term) != self._term_rules(new, issued.term):
                yield self._edit_of(record.row)
            old = new

    def _term_rules(self, scheme: GradingScheme, term_id: int) -> object:
        """Return the parts of a scheme that a term's totals depend on. Most edits concern the next term."""
        rules = {}
        for row in self._counted_items(scheme):
            rule = scheme.rule_for(row.item)
            if rule.category is not None and self.is_in_term(row, term_id, scheme):
                category = scheme.categories[rule.category]
                weight = category.weight if scheme.weighted else None
                rules[row.item] = (rule.category, rule.extra_credit, weight, category.drop_lowest)
        return (rules, scheme.late, scheme.missing_as_zero, scheme.scale) if rules else None

    def _item_edits(self, term_id: int) -> Iterator[_Edit]:
        counted = {row.item: row for row in self._counted_items(self.scheme)}
        for edit in self.assignment_edits:
            row = counted.get(edit.item)
            if row and (self.is_in_term(row, term_id) or self.is_in_term(edit, term_id)):
                yield _Edit(edit.timestamp, edit.timestamp)
        previous: dict[int, ManualColumn] = {}
        for record in self.columns:
            row = counted.get(record.row.slot)
            new = record.content
            old = previous.get(record.row.slot, new)
            if row and replace(old, title=new.title) != new and self.is_in_term(row, term_id):
                yield self._edit_of(record.row)
            previous[record.row.slot] = new


async def load_later_grades(session: Session, course_id: int | None = None) -> list[LaterGrades]:
    """Return those of the user's courses and classes, or of one course."""
    person = session.person.number
    issued = [
        row for row in await session.query(list_issued_terms, person) if course_id in (None, row.course)
    ]
    if not issued:
        return []
    terms = {term.id: term for term in await load_terms(session)}
    later_items = await session.query(list_later_items, person)
    teaches = any(row.is_own for row in issued)
    overrides = (await load_overrides(session, CURRENT_COURSES)).history if teaches else ()
    found = []
    for course, group in groupby(issued, key=lambda row: row.course):
        rows = [row for row in group if row.term in terms]
        since = min((row.issued_at for row in rows), default=0)
        history = await _load_history(session, course, list(terms.values()), since)
        for row in rows:
            if students := await _find_students(session, row, history, later_items, overrides):
                found.append(LaterGrades(course, terms[row.term], students))
            if students := await _find_possibly_overridden(session, row, history):
                found.append(LaterGrades(course, terms[row.term], students, is_unnamed=True))
    return found


async def load_later_students(session: Session, course_id: int, term: SchoolTerm) -> frozenset[int]:
    """Return the IDs of the students that `load_later_grades` finds in one course and term."""
    found = await load_later_grades(session, course_id)
    return frozenset(row.student for later in found if later.term.id == term.id for row in later.students)


async def _load_history(
    session: Session, course_id: int, terms: Sequence[SchoolTerm], since: int
) -> _CourseHistory:
    """One course's unreadable scheme must not hide the user's other notifications. Due dates then decide."""
    schemes: list[LoadedRecord[CourseScheme]] = []
    columns: list[LoadedRecord[ManualColumn]] = []
    items = await session.query(list_item_dates, course_id)
    with suppress(CannotDecryptError, UpdateRequiredError):
        schemes = await load_records(session, CourseScheme, course=course_id, history=True, skip_locked=True)
        if any(row.assignment is None for row in items):
            columns = await load_records(session, ManualColumn, course=course_id, history=True)
    default_scheme = await load_default_scheme(session, course_id)
    if len(schemes) >= CourseScheme.POLICY.versions:  # Older versions may have been discarded.
        default_scheme = schemes[0].content.scheme
    edits = await session.query(list_assignment_edits, course_id, since)
    time_rows = await session.query(list_setting_times, course_id) if schemes or columns else []
    edit_times = {row.item: row.edited_at for row in time_rows}
    return _CourseHistory(terms, default_scheme, schemes, columns, items, edits, edit_times)


async def _find_students(
    session: Session,
    issued: IssuedTermRow,
    history: _CourseHistory,
    later_items: Sequence[LaterItemRow],
    overrides: Sequence[DecryptedOverride],
) -> list[LaterGradeRow]:
    """Return the students of one course and term, each with the time of their latest change."""
    item_ids = tuple(
        row.item
        for row in later_items
        if (row.course, row.term) == (issued.course, issued.term) and history.is_in_term(row, issued.term)
    )
    edited_at = history.last_edit(issued)
    overridden_at = _last_overrides(overrides, history, issued.term) if issued.is_own else {}
    if not item_ids and max((edited_at, *overridden_at.values())) <= issued.issued_at:
        return []
    students = []
    person = session.person.number
    for row in await session.query(list_later_grades, person, issued.course, issued.term, item_ids):
        changed_at = row.changed_at
        if edited_at > row.seen_at:
            changed_at = max(changed_at, edited_at)
        if overridden_at.get(row.student, 0) > row.issued_at:
            changed_at = max(changed_at, overridden_at[row.student])
        if changed_at:
            students.append(replace(row, changed_at=changed_at))
    return students


async def _find_possibly_overridden(
    session: Session, issued: IssuedTermRow, history: _CourseHistory
) -> list[LaterGradeRow]:
    """Return a class teacher's students with unsigned cards, if an override is newer than their grades."""
    if issued.is_own or issued.closed_at is not None:
        return []
    assignments = {row.assignment for row in history.items if history.is_in_term(row, issued.term)}
    overrides = await session.query(list_later_overrides, issued.course, issued.term)
    arrived_at = max((row.timestamp for row in overrides if row.assignment in assignments), default=0)
    if not arrived_at:
        return []
    rows = await session.query(list_later_grades, session.person.number, issued.course, issued.term, ())
    return [replace(row, changed_at=arrived_at) for row in rows if row.seen_at == row.issued_at]


def _last_overrides(
    overrides: Sequence[DecryptedOverride], history: _CourseHistory, term_id: int
) -> dict[int, int]:
    """Return when each student's exemptions or extensions in a term last changed.

    An override that is only reissued, for new keys or with another reason, is no change.
    """
    assignments = {row.assignment for row in history.items if history.is_in_term(row, term_id)}
    granted: dict[tuple[int, int], tuple[bool, int | None]] = {}
    changed_at = {}
    for override in overrides:
        content = override.content
        grant = (content.exempt, content.until)
        if override.row.assignment in assignments and grant != granted.get(override.target, (False, None)):
            granted[override.target] = grant
            changed_at[content.student] = override.row.timestamp
    return changed_at
