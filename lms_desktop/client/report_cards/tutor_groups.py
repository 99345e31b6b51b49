"""Chooses the tutor group of a class, and names the people who receive its reports."""

from msgspec.structs import replace

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.people.namesakes import distinct_names
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import list_members
from lms_desktop.school.report_cards.tutor_groups import TuteeRow, TutorGroupSet, list_tutees


async def set_tutor_group(session: Session, *, cohort: int, course: int | None) -> WriteResult:
    """Make a course the tutor group of a class, and enrol the class in it.

    Raises:
        CommandRejectedError: The user is not an administrator, or the course is archived.
    """
    return await session.send(TutorGroupSet(cohort, course), label=_("Tutor group"))


async def load_tutees(session: Session, course: int) -> list[TuteeRow]:
    """Return a course's current and former students, with `distinct_names`."""
    rows = await session.query(list_tutees, course)
    names = distinct_names(rows)
    return [replace(row, name=names[row.student]) for row in rows]


async def instructor_names(session: Session, course: int) -> str:
    """Return the names of a course's instructors, separated by commas."""
    return ", ".join(member.name for member in await session.query(list_members, course) if member.staff)


async def describe_tutor_group(session: Session, course: int) -> str:
    """Return a tutor group's title with everyone who can read what is issued to it."""
    title = (await get_course(session, course)).content.title
    return _("{course} ({names})").format(course=title, names=await instructor_names(session, course))
