"""Finds the issued term grades that a later grade has put in doubt, as when a laptop syncs after the term.

No computer can know what is on a laptop that is off, so nothing can stop a card from being signed without
it. Both teachers are told instead, until one of them acts (see `school.gradebook.later_grades`).
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, UpdateRequiredError
from lms_desktop.client.gradebook.book import find_due_day, find_item_term
from lms_desktop.client.records import load_record
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.gradebook import CourseScheme
from lms_desktop.school.gradebook.later_grades import (
    LaterGradeRow,
    LaterItemRow,
    list_later_grades,
    list_later_items,
)
from lms_desktop.school.gradebook.terms import SchoolTerm


@dataclass(frozen=True, slots=True)
class LaterGrades:
    """The students whose term grades from one course are older than one of their grades in that term."""

    course_id: int
    term: SchoolTerm
    students: Sequence[LaterGradeRow]


async def load_later_grades(session: Session, course_id: int | None = None) -> list[LaterGrades]:
    """Return those of the user's courses and classes, or of one course."""
    person = session.person.number
    rows = [row for row in await session.query(list_later_items, person) if course_id in (None, row.course)]
    terms = await load_terms(session) if rows else []
    found = []
    for course, course_rows in groupby(rows, key=lambda row: row.course):
        scheme = await _load_scheme(session, course)
        items: dict[SchoolTerm, list[int]] = {}
        for row in course_rows:
            if term := _find_own_term(row, scheme, terms):
                items.setdefault(term, []).append(row.item)
        for term, item_ids in items.items():
            if students := await session.query(list_later_grades, person, course, term.id, tuple(item_ids)):
                found.append(LaterGrades(course, term, students))
    return found


async def _load_scheme(session: Session, course_id: int) -> GradingScheme:
    """One course's unreadable scheme must not hide the user's other notifications. Due dates then decide."""
    with suppress(CannotDecryptError, UpdateRequiredError):
        if saved := await load_record(session, CourseScheme, course=course_id):
            return saved.content.scheme
    return GradingScheme()


def _find_own_term(
    row: LaterItemRow, scheme: GradingScheme, terms: Sequence[SchoolTerm]
) -> SchoolTerm | None:
    """Return the term of the row's term grade, if the row's item counts towards it."""
    due_day = find_due_day(row.due, row.zone) if row.due is not None and row.zone else None
    term = find_item_term(scheme.rule_for(row.item), due_day, terms)
    return term if term and term.id == row.term else None
