"""Chooses the tutor group of a class, and names the people who receive its reports."""

from collections.abc import Iterable

from msgspec.structs import replace

from lms_desktop.client.cohorts.memberships import load_dated_members
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.people.namesakes import distinct_names
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.membership_dates import MAX_PERIODS
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.cards import ClassDays
from lms_desktop.school.report_cards.closed_terms import list_names_at_closing
from lms_desktop.school.report_cards.tutor_groups import (
    TuteeRow,
    list_moved_students,
    list_term_tutees,
)


async def load_closing_names(session: Session, term: SchoolTerm, owners: Iterable[int]) -> dict[int, str]:
    """Return `list_names_at_closing` by the ID of the person or course."""
    rows = await session.query(list_names_at_closing, term.id, tuple(set(owners)))
    return {row.owner: row.name for row in rows}


async def load_tutees(session: Session, course: int, term: SchoolTerm) -> list[TuteeRow]:
    """Return a course's current and former students, with `distinct_names` and their classes for a term."""
    rows = await session.query(list_term_tutees, course, term.id)
    earlier = await load_closing_names(session, term, (row.student for row in rows))
    names = distinct_names([replace(row, name=earlier.get(row.student, row.name)) for row in rows])
    return [replace(row, name=names[row.student]) for row in rows]


async def load_days_in_class(
    session: Session, course: int, term: SchoolTerm
) -> dict[int, tuple[ClassDays, ...]]:
    """Return `CardText.days_in_class` for each student of a tutor group who changed class during a term."""
    moved = {row.student for row in await session.query(list_moved_students, course, term.first, term.last)}
    days = {}
    for member in await load_dated_members(session, course):
        if member.student in moved:
            spans = (
                ClassDays(
                    max(first.toordinal(), term.first), min((last or term.last_day).toordinal(), term.last)
                )
                for first, last in member.days
            )
            days[member.student] = tuple(span for span in spans if span.first <= span.last)[-MAX_PERIODS:]
    return days


async def instructor_names(session: Session, course: int) -> str:
    """Return the names of a course's instructors, separated by commas."""
    return ", ".join(member.name for member in await session.query(list_members, course) if member.staff)


async def describe_tutor_group(session: Session, course: int) -> str:
    """Return a tutor group's title with everyone who can read what is issued to it."""
    title = (await get_course(session, course)).content.title
    return _("{course} ({names})").format(course=title, names=await instructor_names(session, course))
